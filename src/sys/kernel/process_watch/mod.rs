//! Which processes run (`vrrp_track_process`).
//!
//! In: the blocks of the configuration. Out: [`ProcessFact`]s, one whenever a count changes. The work is done by a
//! thread of its own, which wakes at every fork and exec of the host: the thread of the adverts must not.
//! Never here: what a count means.

mod connector;
mod table;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use connector::{Connector, Notice};
use table::Table;
use tokio::sync::mpsc;
use tracing::{info, warn};
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::config::{ReceiveBuffer, TrackProcess};
use vrrpd_model::units::Instant;

use crate::kernel::{now, rest_until};

/// How often processes are counted where the kernel tells of none, and how soon the thread notices that it may end.
const PERIOD: Duration = Duration::from_secs(1);
/// Time for the kernel to say that it will tell; it does so at once.
const PATIENCE: Duration = Duration::from_secs(1);
/// Counts that may wait for the worker.
const WAITING: usize = 256;
/// The thread reads one small file at a time.
const STACK: usize = 256 * 1024;

/// How many processes run that a block asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessFact {
    /// The block.
    pub of: Arc<TrackProcess>,
    /// How many.
    pub count: u32,
}

/// Follows the processes that the blocks of one configuration ask for; ends when it is dropped.
pub struct ProcessWatch {
    facts: mpsc::Receiver<ProcessFact>,
    ended: Arc<AtomicBool>,
    /// The work of a thread that could not be created yet, and when to retry.
    postponed: Option<(Instant, Job)>,
}

type Job = Box<dyn FnOnce() + Send>;

impl ProcessWatch {
    /// Subscribes to the kernel's process connector, with `room` for its notices, then counts; without the connector, which
    /// works in the initial namespaces only, processes are counted each second.
    ///
    /// While the thread cannot be created, the counts stay as they are returned here.
    pub fn start(blocks: &[TrackProcess], room: ReceiveBuffer) -> (Self, Vec<ProcessFact>) {
        let (sender, facts) = mpsc::channel(WAITING);
        let ended = Arc::new(AtomicBool::new(false));
        if blocks.is_empty() {
            return (Self { facts, ended, postponed: None }, Vec::new());
        }
        let connector = Connector::open(room).inspect_err(count_instead);
        let mut table = Table::new(blocks);
        table.scan();
        let counts = if table.is_stale() { Vec::new() } else { table.counts().collect() };
        table.changed().clear();
        let (over, connector) = (Arc::clone(&ended), connector.ok());
        let mut watch = Self { facts, ended, postponed: None };
        watch.spawn(Box::new(move || follow(connector, table, &sender, &over)));
        (watch, counts)
    }

    fn spawn(&mut self, job: Job) {
        let builder = thread::Builder::new().name("processes".to_owned()).stack_size(STACK);
        if let Err((job, error)) = blocking::spawn_dedicated(builder, job, |job| job()) {
            shortage::report("track_process: cannot create a thread, keeping the last counts", &error);
            self.postponed = Some((now() + shortage::RETRY_INTERVAL, job));
        }
    }

    /// Waits for the next fact; for ever when there is nothing to follow. Cancel-safe.
    pub async fn next(&mut self) -> ProcessFact {
        while let Some((retry_at, _)) = self.postponed {
            rest_until(retry_at).await;
            if let Some((_, job)) = self.postponed.take() {
                self.spawn(job);
            }
        }
        match self.facts.recv().await {
            Some(fact) => fact,
            None => std::future::pending().await,
        }
    }
}

impl Drop for ProcessWatch {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
    }
}

/// The log says why a process that ends is noticed later than elsewhere.
fn count_instead(error: &io::Error) {
    info!("track_process: the kernel does not tell of processes here ({error}); counting them each second");
}

fn follow(
    connector: Option<Connector>,
    mut table: Table,
    sender: &mpsc::Sender<ProcessFact>,
    ended: &AtomicBool,
) {
    let answers = |connector: &Connector| connector.await_answer(PATIENCE).inspect_err(count_instead).is_ok();
    let mut connector = connector.filter(answers);
    // What changed since the first count may have been told before the answer.
    table.scan();
    while !ended.load(Ordering::Relaxed) {
        match connector.as_ref().map(|connector| connector.wait(PERIOD)) {
            None => {
                thread::sleep(PERIOD);
                table.scan();
            }
            Some(Ok(())) if table.is_stale() => table.scan(),
            Some(Ok(())) => {}
            Some(Err(error)) => {
                warn!("track_process: counting processes each second from now on: {error}");
                connector = None;
            }
        }
        while let Some(notice) = connector.as_ref().and_then(Connector::receive) {
            take(&mut table, notice);
        }
        for fact in table.changed().drain(..) {
            if sender.blocking_send(fact).is_err() {
                return;
            }
        }
    }
}

fn take(table: &mut Table, notice: Notice) {
    match notice {
        Notice::Forked { parent, child } => table.copy(parent, child),
        Notice::Changed(pid) => table.look_at(pid),
        Notice::Ended(pid) => table.forget(pid),
        Notice::Lost => table.scan(),
        Notice::Answered { .. } | Notice::Other => {}
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command};

    use vrrpd_model::units::Weight;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);

    fn block(process: &str) -> TrackProcess {
        TrackProcess {
            name: "p".into(),
            weight: Weight::FAULT,
            reverse: false,
            process: process.into(),
            parameters: Vec::new(),
            parameter_match: None,
            full_command: false,
            quorum: 1,
            quorum_max: None,
            terminate_delay: Duration::ZERO,
            fork_delay: Duration::ZERO,
        }
    }

    async fn count(watch: &mut ProcessWatch) -> u32 {
        tokio::time::timeout(LIMIT, watch.next()).await.expect("a fact in time").count
    }

    /// `sleep` under a name of its own, so that others who run these tests do not count.
    struct Sleeper {
        folder: tempfile::TempDir,
        name: String,
    }

    impl Sleeper {
        fn new(name: &str) -> Self {
            let folder = tempfile::TempDir::new().unwrap();
            let name = format!("{name}{}", std::process::id());
            // By another process: a child of another test may hold what we write open, and could then not be executed.
            let copied =
                Command::new("cp").arg("/bin/sleep").arg(folder.path().join(&name)).status().unwrap();
            assert!(copied.success());
            Self { folder, name }
        }

        fn spawn(&self) -> Child {
            Command::new(self.folder.path().join(&self.name)).arg("100").spawn().unwrap()
        }
    }

    fn end(mut child: Child) {
        child.kill().unwrap();
        child.wait().unwrap();
    }

    #[tokio::test]
    async fn processes_are_counted_as_they_come_and_go() {
        let sleeper = Sleeper::new("tka");
        let first = sleeper.spawn();
        let (mut watch, told) = ProcessWatch::start(&[block(&sleeper.name)], ReceiveBuffer::default());
        assert_eq!(told.iter().map(|fact| fact.count).collect::<Vec<_>>(), [1]);
        let second = sleeper.spawn();
        assert_eq!(count(&mut watch).await, 2);
        end(first);
        assert_eq!(count(&mut watch).await, 1);
        end(second);
        assert_eq!(count(&mut watch).await, 0);
    }

    #[tokio::test]
    async fn without_the_connector_processes_are_counted_each_second() {
        let sleeper = Sleeper::new("tkb");
        let (sender, facts) = mpsc::channel(WAITING);
        let ended = Arc::new(AtomicBool::new(false));
        let mut watch = ProcessWatch { facts, ended: ended.clone(), postponed: None };
        let mut table = Table::new(&[block(&sleeper.name)]);
        table.scan();
        table.changed().clear();
        thread::spawn(move || follow(None, table, &sender, &ended));
        let child = sleeper.spawn();
        assert_eq!(count(&mut watch).await, 1);
        end(child);
        assert_eq!(count(&mut watch).await, 0);
    }
}
