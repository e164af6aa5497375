//! The main loop of a check client process.
//!
//! It has no log, and keeps all signals blocked: it exits only with the checker process, or when that kills it.

use std::io;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use caps::Capability;
use nix::sys::prctl;
use nix::sys::signal::Signal;
use rustc_hash::FxHashMap;
use vrrpd_model::units::Instant;
use vrrpd_sys::checker::{TlsFileRequests, TlsFileSource};
use vrrpd_sys::seccomp::Profile;
use vrrpd_sys::{kernel, process_settings};

use crate::cli::ProgramName;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::check_client::{
    FromCheckClient, Job, MAX_RESULTS_PER_MESSAGE, RunId, RunReport, RunRequest, Setup, ToCheckClient,
};
use crate::daemon::subprocess::role;
use crate::daemon::subprocess::supervised::sleep_until;
use crate::daemon::workers::checker::executor::Executor;
use crate::exit::Exit;

/// Minimum time between two messages with results, each of which wakes the checker process.
const BATCH_INTERVAL: Duration = Duration::from_millis(5);
/// Maximum time between two messages while runs are in progress.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
/// If one turn of the event loop takes this long despite the heartbeats, the process has not been running.
const STALL_THRESHOLD: Duration = Duration::from_secs(1);

/// Runs a check client until the checker process closes its socket. Returns the exit status.
pub(crate) fn run(name: ProgramName, setup: &Setup) -> Exit {
    if work(name, setup).is_ok() { Exit::Success } else { Exit::Failure }
}

fn work(name: ProgramName, setup: &Setup) -> io::Result<()> {
    let mut checker = role::supervisor()?;
    if let Err(error) = prepare(name, setup) {
        channel::write(&mut checker, &FromCheckClient::CannotStart(error.to_string()))?;
        return Err(error);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { Client::new(checker)?.run().await })
}

/// Applies the scheduling settings and drops the privileges. The limit on descriptors is inherited.
fn prepare(name: ProgramName, setup: &Setup) -> io::Result<()> {
    prctl::set_name(name.process_name())?;
    // A client that hangs would not notice that its socket has been closed.
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    process_settings::apply_scheduling("checker", &setup.scheduling);
    let mut capabilities = setup.needs.capabilities();
    if setup.scheduling.no_swap {
        // Without it, allocations would fail beyond `RLIMIT_MEMLOCK`.
        capabilities.insert(Capability::CAP_IPC_LOCK);
    }
    setup.confinement.apply(&capabilities, Profile::CheckClient)
}

struct Client {
    receiver: Receiver<ToCheckClient>,
    sender: Sender<FromCheckClient>,
    executor: Executor,
    /// The checks of real servers that are in progress and have not been restarted after a stall.
    restartable: FxHashMap<RunId, Job>,
    /// The results that wait for the next message.
    reports: Vec<RunReport>,
    last_sent: Instant,
    next_heartbeat: Instant,
    tls_requests: TlsFileRequests,
}

impl Client {
    fn new(checker: UnixStream) -> io::Result<Self> {
        let (receiver, sender) = channel::open(checker)?;
        let (tls_files, tls_requests) = TlsFileSource::delegated();
        Ok(Self {
            receiver,
            sender,
            executor: Executor::new(tls_files),
            restartable: FxHashMap::default(),
            reports: Vec::new(),
            last_sent: Instant::ZERO,
            next_heartbeat: Instant::ZERO,
            tls_requests,
        })
    }

    async fn run(mut self) -> io::Result<()> {
        self.sender.send(&FromCheckClient::Reports(Vec::new()))?;
        let mut now = kernel::now();
        loop {
            let (was_idle, deadline) = (self.executor.is_idle(), self.deadline());
            let (mut message, mut ended) = (None, Vec::new());
            tokio::select! {
                received = self.receiver.next() => match received? {
                    Some(received) => message = Some(received),
                    None => return Ok(()),
                },
                reports = self.executor.next() => ended = reports,
                paths = self.tls_requests.next() => self.sender.send(&FromCheckClient::ReadTlsFiles(paths))?,
                result = self.sender.flush(), if self.sender.is_waiting() => result?,
                () = sleep_until(deadline) => {}
            }
            let previous = std::mem::replace(&mut now, kernel::now());
            if was_idle {
                self.next_heartbeat = now + HEARTBEAT_INTERVAL;
            } else if now.since(previous) >= STALL_THRESHOLD {
                self.restart_after_stall(&mut ended);
            }
            for (id, _) in &ended {
                self.restartable.remove(id);
            }
            self.reports.append(&mut ended);
            if let Some(message) = message {
                self.handle(message);
            }
            if self.deadline().is_some_and(|due| due <= now) {
                self.send_reports(now)?;
            }
        }
    }

    /// Returns when to send the next results or heartbeat.
    fn deadline(&self) -> Option<Instant> {
        if self.reports.is_empty() {
            (!self.executor.is_idle()).then_some(self.next_heartbeat)
        } else {
            Some(self.last_sent + BATCH_INTERVAL)
        }
    }

    fn send_reports(&mut self, now: Instant) -> io::Result<()> {
        self.last_sent = now;
        self.next_heartbeat = now + HEARTBEAT_INTERVAL;
        loop {
            let count = self.reports.len().min(MAX_RESULTS_PER_MESSAGE);
            self.sender.send(&FromCheckClient::Reports(self.reports.drain(..count).collect()))?;
            if self.reports.is_empty() {
                return Ok(());
            }
        }
    }

    /// Restarts the checks of real servers, whose timeouts may have expired through no fault of the servers. Each is
    /// restarted only once, so that an overloaded host still detects a dead server. For the probes of `vrrp_script`
    /// blocks, their schedule does the same.
    fn restart_after_stall(&mut self, ended: &mut Vec<RunReport>) {
        ended.retain(|(id, _)| !self.restartable.contains_key(id));
        for (id, job) in self.restartable.drain() {
            self.executor.start(id, job);
        }
    }

    fn handle(&mut self, message: ToCheckClient) {
        match message {
            ToCheckClient::Configure(tls, vips) => self.executor.configure(tls, vips),
            ToCheckClient::Runs(requests) => {
                for request in requests {
                    self.handle_request(request);
                }
            }
            ToCheckClient::TlsFiles(paths, files) => self.tls_requests.respond(&paths, &files),
        }
    }

    fn handle_request(&mut self, request: RunRequest) {
        match request {
            RunRequest::Start(id, job) => {
                if matches!(job, Job::RealServer(_)) {
                    self.restartable.insert(id, job.clone());
                }
                self.executor.start(id, job);
            }
            RunRequest::Cancel(id) => {
                self.restartable.remove(&id);
                self.executor.cancel(id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::net::UdpSocket;
    use vrrpd_proto::balancer::{ProbeKind, ServerProbe, Target};

    use super::*;
    use crate::daemon::ipc::check_client::RunOutcome;

    #[tokio::test]
    async fn a_check_is_restarted_after_a_stall() {
        let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = server.local_addr().unwrap();
        let target = Target {
            address: address.ip(),
            port: address.port(),
            source: None,
            source_port: 0,
            interface: None,
            fwmark: 0,
            timeout: Duration::from_secs(60),
        };
        let kind =
            ProbeKind::Udp { payload: Vec::new(), reply: Some(Vec::new()), min_reply: 0, max_reply: 9 };
        let (ours, theirs) = UnixStream::pair().unwrap();
        let (mut receiver, mut sender) = channel::open::<FromCheckClient, ToCheckClient>(ours).unwrap();
        tokio::spawn(Client::new(theirs).unwrap().run());
        let id = RunId::default();
        let start = RunRequest::Start(id, Job::RealServer(Arc::new(ServerProbe { target, kind })));
        sender.send(&ToCheckClient::Runs(vec![start])).unwrap();
        sender.flush().await.unwrap();

        let mut buffer = [0; 512];
        server.recv_from(&mut buffer).await.unwrap();
        // The client runs on this thread.
        std::thread::sleep(STALL_THRESHOLD);
        let repeated = tokio::time::timeout(Duration::from_secs(50), server.recv_from(&mut buffer));
        let (_, source) = repeated.await.unwrap().unwrap();
        server.send_to(b"up", source).await.unwrap();
        loop {
            let Some(FromCheckClient::Reports(reports)) = receiver.next().await.unwrap() else {
                unreachable!("the check needs no TLS files")
            };
            if !reports.is_empty() {
                return assert_eq!(reports, [(id, RunOutcome::Passed)]);
            }
        }
    }
}
