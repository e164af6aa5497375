//! Sends probe results to the VRRP process in batches, without ever blocking.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram as StdUnixDatagram;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tokio::net::UnixDatagram;
use tracing::debug;
use vrrpd_model::units::Instant;
use vrrpd_proto::track::ProbeKey;

use crate::daemon::ipc::probes::{MAX_RESULTS_PER_MESSAGE, ProbeReport, ProbeRequest, ProbeResult};

/// Minimum time between two batches of results, each of which wakes the VRRP process.
const BATCH_INTERVAL: Duration = Duration::from_millis(20);
/// Delay before the results are sent again after the socket was full.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The checker process's end of the socket to the VRRP process.
pub(super) struct Publisher {
    socket: UnixDatagram,
    /// The latest result of each check, for a VRRP process that has restarted or fallen behind.
    latest: FxHashMap<ProbeKey, ProbeReport>,
    unsent: Vec<ProbeResult>,
    /// The earliest time for the next batch.
    next_batch: Instant,
}

impl Publisher {
    /// Wraps `socket`. Must be called within the tokio runtime.
    pub(super) fn new(socket: OwnedFd) -> io::Result<Self> {
        let socket = StdUnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        let socket = UnixDatagram::from_std(socket)?;
        Ok(Self { socket, latest: FxHashMap::default(), unsent: Vec::new(), next_batch: Instant::ZERO })
    }

    /// Queues a result for [`Self::send_if_due`].
    pub(super) fn publish(&mut self, key: ProbeKey, result: ProbeReport) {
        self.latest.insert(key, result.clone());
        self.unsent.push((key, result));
    }

    /// Forgets the results of the checks that a reload has removed.
    pub(super) fn retain(&mut self, is_configured: impl Fn(&ProbeKey) -> bool) {
        self.latest.retain(|key, _| is_configured(key));
        self.unsent.retain(|(key, _)| is_configured(key));
    }

    /// Returns when to call [`Self::send_if_due`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        (!self.unsent.is_empty()).then_some(self.next_batch)
    }

    /// Sends the queued results. Of those that do not fit into the socket, only the latest of each check is kept.
    pub(super) fn send_if_due(&mut self, now: Instant) {
        if self.deadline().is_none_or(|due| due > now) {
            return;
        }
        let batches = self.unsent.chunks(MAX_RESULTS_PER_MESSAGE);
        let sent: usize = batches.take_while(|batch| self.send(batch)).map(<[_]>::len).sum();
        self.unsent.drain(..sent);
        self.unsent.retain(|(key, result)| self.latest.get(key) == Some(result));
        self.next_batch = now + if self.unsent.is_empty() { BATCH_INTERVAL } else { RETRY_INTERVAL };
    }

    fn send(&self, batch: &[ProbeResult]) -> bool {
        let bytes = postcard::to_stdvec(batch).map_err(io::Error::other);
        // tokio's `try_send` would fail until the runtime has polled the socket once.
        let sent = bytes.and_then(|bytes| socket2::SockRef::from(&self.socket).send(&bytes));
        sent.inspect_err(|error| debug!("cannot send probe results to the VRRP process: {error}")).is_ok()
    }

    /// Waits for a request from the VRRP process. Cancel-safe.
    pub(super) async fn next_request(&mut self) -> Option<ProbeRequest> {
        let mut bytes = [0; ProbeRequest::MAX_LEN];
        let length = self.socket.recv(&mut bytes).await.ok()?;
        postcard::from_bytes(&bytes[..length]).ok()
    }

    /// Queues the latest results, for a new VRRP process.
    pub(super) fn resend(&mut self) {
        self.unsent = self.latest.iter().map(|(key, result)| (*key, result.clone())).collect();
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_proto::track::RunResult;

    use super::*;
    use crate::daemon::ipc::probes::{ClientRunRequest, MAX_RUNS_PER_REQUEST, ResultListener};

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    fn passed(milliseconds: u64) -> ProbeReport {
        ProbeReport::Check(RunResult::of_probes(at(milliseconds), None))
    }

    fn pair() -> (Publisher, OwnedFd) {
        let (ours, theirs) = StdUnixDatagram::pair().unwrap();
        (Publisher::new(ours.into()).unwrap(), theirs.into())
    }

    #[tokio::test]
    async fn the_first_result_is_sent_at_once_and_the_following_ones_together() {
        let (mut publisher, socket) = pair();
        let mut listener = ResultListener::new(socket).unwrap();
        for time in [0, 1, 2, 20] {
            publisher.publish(ProbeKey(time), passed(time));
            publisher.send_if_due(at(time));
        }
        assert_eq!(listener.next().await, [(ProbeKey(0), passed(0))]);
        assert_eq!(listener.next().await.len(), 3);
        assert_eq!(publisher.deadline(), None);
    }

    #[tokio::test]
    async fn the_largest_request_for_runs_arrives_whole() {
        let (mut publisher, socket) = pair();
        let run = ClientRunRequest::new(ProbeKey(u64::MAX), 0..1000);
        let (requested_at, runs) = (Instant::MAX, vec![run; MAX_RUNS_PER_REQUEST]);
        ResultListener::new(socket).unwrap().request_runs(requested_at, runs.clone());
        assert_eq!(publisher.next_request().await, Some(ProbeRequest::Resend));
        assert_eq!(
            publisher.next_request().await,
            Some(ProbeRequest::RunClientProbes { requested_at, runs })
        );
    }

    #[tokio::test]
    async fn a_full_socket_leaves_one_result_per_check_queued() {
        let (mut publisher, _unread) = pair();
        for second in 0..100_000 {
            publisher.publish(ProbeKey(0), passed(second * 1_000));
            publisher.send_if_due(at(second * 1_000));
        }
        assert_eq!(publisher.unsent, [(ProbeKey(0), passed(99_999_000))]);
    }

    #[tokio::test]
    async fn a_new_vrrp_process_gets_the_latest_results_again() {
        let (mut publisher, socket) = pair();
        publisher.publish(ProbeKey(0), passed(0));
        publisher.send_if_due(at(0));
        StdUnixDatagram::from(socket.try_clone().unwrap()).recv(&mut [0]).unwrap();
        let mut listener = ResultListener::new(socket).unwrap();
        assert_eq!(publisher.next_request().await, Some(ProbeRequest::Resend));
        publisher.resend();
        publisher.send_if_due(at(1_000));
        assert_eq!(listener.next().await, [(ProbeKey(0), passed(0))]);
    }
}
