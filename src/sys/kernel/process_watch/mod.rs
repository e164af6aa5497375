//! Counts the running processes for `vrrp_track_process`.
//!
//! A dedicated thread does the work, because it wakes on every fork and exec on the host, which must not
//! delay adverts.

mod connector;
mod table;

use std::io;
use std::thread;
use std::time::Duration;

use connector::{Connector, ProcessEvent};
pub use table::ProcessCount;
use table::Table;
use tokio::sync::mpsc;
use tracing::{info, warn};
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::config::{ReceiveBuffer, TrackProcess};
use vrrpd_model::units::Instant;

use crate::kernel::{now, sleep_until};

/// Interval for scanning `/proc` without the process connector, and for checking whether the thread should
/// end.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// How long the kernel may take to acknowledge a process connector subscription. It normally does so at once.
const ACK_TIMEOUT: Duration = Duration::from_secs(1);
/// Capacity of the channel that carries counts to the VRRP event loop.
const CHANNEL_CAPACITY: usize = 256;
/// Stack size of the process tracking thread, which only reads small files in `/proc`.
const STACK: usize = 256 * 1024;

/// Counts the processes that match each `vrrp_track_process` block, on a thread that ends when this is dropped.
pub struct ProcessWatch {
    counts: mpsc::Receiver<ProcessCount>,
    /// If the process tracking thread could not be created: when to try again, and the job that it must run.
    postponed: Option<(Instant, Job)>,
}

type Job = Box<dyn FnOnce() + Send>;

impl ProcessWatch {
    /// Starts the thread that counts processes for `blocks`, and returns the initial counts. It uses the kernel's
    /// process connector, or scans `/proc` each second outside the initial namespaces, where that is unavailable.
    ///
    /// If the thread cannot be created, the counts are not updated until a retry succeeds.
    pub fn start(blocks: &[TrackProcess], buffer_size: ReceiveBuffer) -> (Self, Vec<ProcessCount>) {
        let (sender, receiver) = mpsc::channel(CHANNEL_CAPACITY);
        let mut watch = Self { counts: receiver, postponed: None };
        if blocks.is_empty() {
            return (watch, Vec::new());
        }
        let connector = Connector::open(buffer_size).inspect_err(log_fallback);
        let mut table = Table::new(blocks);
        table.scan();
        let counts = if table.is_stale() { Vec::new() } else { table.counts().collect() };
        table.changed().clear();
        watch.spawn(Box::new(move || follow(connector.ok(), table, &sender)));
        (watch, counts)
    }

    fn spawn(&mut self, job: Job) {
        let builder = thread::Builder::new().name("processes".to_owned()).stack_size(STACK);
        if let Err((job, error)) = blocking::spawn_dedicated(builder, job, |job| job()) {
            shortage::report("track_process: cannot create a thread, keeping the last counts", &error);
            self.postponed = Some((now() + shortage::RETRY_INTERVAL, job));
        }
    }

    /// Waits until the number of processes for a `vrrp_track_process` block changes; forever if nothing is
    /// tracked. Cancel-safe.
    pub async fn next(&mut self) -> ProcessCount {
        while let Some((retry_at, _)) = self.postponed {
            sleep_until(retry_at).await;
            if let Some((_, job)) = self.postponed.take() {
                self.spawn(job);
            }
        }
        match self.counts.recv().await {
            Some(update) => update,
            None => std::future::pending().await,
        }
    }
}

/// Logs the fallback to polling, which explains why an exit is detected up to a second late.
fn log_fallback(error: &io::Error) {
    info!("track_process: process events are unavailable ({error}); polling /proc every second");
}

fn follow(connector: Option<Connector>, mut table: Table, sender: &mpsc::Sender<ProcessCount>) {
    let is_acknowledged =
        |connector: &Connector| connector.await_ack(ACK_TIMEOUT).inspect_err(log_fallback).is_ok();
    let mut connector = connector.filter(is_acknowledged);
    // Events since the first scan may have been discarded while waiting for the acknowledgement.
    table.scan();
    while !sender.is_closed() {
        match connector.as_ref().map(|connector| connector.wait(SCAN_INTERVAL)) {
            None => {
                thread::sleep(SCAN_INTERVAL);
                table.scan();
            }
            Some(Ok(())) if table.is_stale() => table.scan(),
            Some(Ok(())) => {}
            Some(Err(error)) => {
                warn!("track_process: process events failed, so /proc is now polled every second: {error}");
                connector = None;
            }
        }
        while let Some(event) = connector.as_ref().and_then(Connector::receive) {
            apply_event(&mut table, event);
        }
        for update in table.changed().drain(..) {
            if sender.blocking_send(update).is_err() {
                return;
            }
        }
    }
}

fn apply_event(table: &mut Table, event: ProcessEvent) {
    match event {
        ProcessEvent::Forked { parent, child } => table.copy(parent, child),
        ProcessEvent::Changed(pid) => table.refresh(pid),
        ProcessEvent::Exited(pid) => table.forget(pid),
        ProcessEvent::Lost => table.scan(),
        ProcessEvent::Acknowledged { .. } | ProcessEvent::Other => {}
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
        tokio::time::timeout(LIMIT, watch.next()).await.expect("an update before the timeout").count
    }

    /// A copy of `sleep` with a unique name, so that concurrent test runs are not counted.
    struct Sleeper {
        directory: tempfile::TempDir,
        name: String,
    }

    impl Sleeper {
        fn new(name: &str) -> Self {
            let directory = tempfile::TempDir::new().unwrap();
            let name = format!("{name}{}", std::process::id());
            // Copy in a separate process. Another test's child could inherit a descriptor open for writing,
            // which would make `exec` fail with ETXTBSY.
            let copied =
                Command::new("cp").arg("/bin/sleep").arg(directory.path().join(&name)).status().unwrap();
            assert!(copied.success());
            Self { directory, name }
        }

        fn spawn(&self) -> Child {
            let child = Command::new(self.directory.path().join(&self.name)).arg("100").spawn().unwrap();
            // `spawn` returns during the child's `exec`, possibly before the kernel has set the new process name.
            let (comm, until) = (format!("/proc/{}/comm", child.id()), now() + LIMIT);
            while std::fs::read_to_string(&comm).unwrap().trim_end() != self.name {
                assert!(now() < until, "the child keeps its old name");
                thread::yield_now();
            }
            child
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
        let (mut watch, initial) = ProcessWatch::start(&[block(&sleeper.name)], ReceiveBuffer::default());
        assert_eq!(initial.iter().map(|update| update.count).collect::<Vec<_>>(), [1]);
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
        let (sender, receiver) = mpsc::channel(CHANNEL_CAPACITY);
        let mut watch = ProcessWatch { counts: receiver, postponed: None };
        let mut table = Table::new(&[block(&sleeper.name)]);
        table.scan();
        table.changed().clear();
        thread::spawn(move || follow(None, table, &sender));
        let child = sleeper.spawn();
        assert_eq!(count(&mut watch).await, 1);
        end(child);
        assert_eq!(count(&mut watch).await, 0);
    }

    #[test]
    fn forks_are_counted_and_lost_events_cause_a_recount() {
        let sleeper = Sleeper::new("tkc");
        let process = sleeper.spawn();
        let parent = process.id();
        let mut table = Table::new(&[block(&sleeper.name)]);
        for event in [
            ProcessEvent::Changed(parent),
            ProcessEvent::Forked { parent, child: u32::MAX },
            ProcessEvent::Forked { parent: 1, child: u32::MAX - 1 },
            ProcessEvent::Lost,
        ] {
            apply_event(&mut table, event);
        }
        end(process);
        assert_eq!(table.changed().iter().map(|update| update.count).collect::<Vec<_>>(), [1, 2, 1]);
    }
}
