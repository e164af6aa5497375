//! Tests regularly that etcd would grant the lease, so that a wrong certificate, password, etcd role or
//! endpoint, or a full etcd, is reported before a failover depends on it.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::Instant;

use super::machine::NO_RESPONSE;
use super::{BlockedBy, Lease, LeaseId, Query, QueryId, QueryReply, Response, Timeouts};

/// Time between etcd health probes on a backup, and after repeated failures.
const INTERVAL: Duration = Duration::from_secs(4);
/// Time between successful etcd health probes on the lease holder, whose renewals reveal an outage sooner.
const HOLDER_INTERVAL: Duration = Duration::from_secs(60);
/// Time from sending an etcd health probe that fails to sending the one that confirms the failure. An etcd leader
/// election is over by then.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct EtcdProbeError(String);

/// The periodic test that etcd would grant a lease. It runs on backups and on the lease holder, and pauses
/// while the node acquires or releases the lease.
#[derive(Clone, Debug, Default)]
pub struct EtcdProbe {
    /// The ID of the etcd health probe in progress, and its deadline.
    pending: Option<(QueryId, Instant)>,
    /// When the latest etcd health probe was sent.
    sent: Instant,
    next_at: Instant,
    is_paused: bool,
    /// Whether this node held the lease when it sent the latest etcd health probe.
    is_holder: bool,
    /// When the first of the consecutive failed probes was sent. A failure is reported only if it is the second in a row.
    failing_since: Option<Instant>,
    error: Option<(Instant, String)>,
    /// The result of the latest etcd probe, unless [`Self::request`] has discarded it.
    result: Option<Result<(), EtcdProbeError>>,
    /// The times of the first and the last of the consecutive probes that found the lease free while a master advertised.
    free: Option<(Instant, Instant)>,
    /// The master down interval, while this node receives adverts from a master.
    master_down: Option<Duration>,
}

impl EtcdProbe {
    /// Returns why etcd would not grant the lease, and since when, after two consecutive failures.
    pub fn error(&self) -> Option<&(Instant, String)> {
        self.error.as_ref()
    }

    /// Returns since when a master has been advertising without holding the etcd lease. The lease must have been free
    /// for longer than this node takes to notice a dead master.
    pub fn unleased_master_since(&self) -> Option<Instant> {
        let (first, last) = self.free?;
        (last.since(first) > self.master_down?).then_some(first)
    }

    /// Records the master down interval while adverts from a master arrive, and `None` otherwise.
    pub fn set_master(&mut self, master_down: Option<Duration>) {
        self.master_down = master_down;
        if master_down.is_none() {
            self.free = None;
        }
    }

    /// Discards the etcd health probe in progress and starts another, after a reload.
    pub fn restart(&mut self) {
        (self.pending, self.next_at) = (None, Instant::ZERO);
    }

    /// Discards [`Self::result`] and starts an etcd probe at once, unless one is in progress.
    pub fn request(&mut self, now: Instant) {
        (self.result, self.next_at) = (None, now);
    }

    /// Returns the result of the latest etcd probe, or `None` while a requested probe is outstanding.
    pub fn result(&self) -> Option<&Result<(), EtcdProbeError>> {
        self.result.as_ref()
    }

    /// Returns when [`Self::poll`] must next send an etcd health probe or time one out; `None` while probing is paused.
    pub fn deadline(&self, lease: &Lease) -> Option<Instant> {
        may_probe(lease).then_some(self.pending.map_or(self.next_at, |(_, deadline)| deadline))
    }

    /// Returns the etcd health probe to send, if one is due. `new_id` returns a lease ID that has never been
    /// used.
    pub fn poll(
        &mut self,
        now: Instant,
        lease: &Lease,
        next: &mut u32,
        new_id: impl FnOnce() -> LeaseId,
    ) -> Option<(QueryId, Query)> {
        let takeover = lease.name();
        if !may_probe(lease) {
            self.pending = None;
            self.next_at = now;
            self.free = None;
            self.is_paused = true;
            self.failing_since = lease.failure().map(|(since, _)| *since);
            if etcd_responds(lease) {
                self.clear_error(takeover);
            }
            return None;
        }
        // Acquiring the lease has proved everything that a probe would.
        if std::mem::take(&mut self.is_paused) && lease.is_granted() {
            self.record_success(now + HOLDER_INTERVAL, takeover);
        }
        if self.pending.take_if(|(_, deadline)| *deadline <= now).is_some() {
            self.record_failure(now, takeover, NO_RESPONSE.to_owned());
        }
        if self.pending.is_some() || now < self.next_at {
            return None;
        }
        let id = QueryId::allocate(next);
        self.sent = now;
        self.is_holder = lease.is_granted();
        self.pending = Some((id, now + Timeouts::for_ttl(lease.ttl()).response()));
        Some((id, Query::Probe(new_id())))
    }

    /// Processes a reply from etcd. Returns whether it answers the probe in progress.
    pub fn handle_reply(&mut self, now: Instant, takeover: &str, reply: &QueryReply) -> bool {
        if self.pending.take_if(|(id, _)| *id == reply.query_id).is_none() {
            return false;
        }
        if let Response::Failed(error) = &reply.response {
            self.record_failure(now, takeover, error.clone());
        } else {
            let is_unleased =
                matches!(reply.response, Response::Free | Response::Outranked) && self.master_down.is_some();
            self.free = is_unleased.then(|| (self.free.map_or(now, |(first, _)| first), now));
            self.record_success(now + if self.is_holder { HOLDER_INTERVAL } else { INTERVAL }, takeover);
        }
        true
    }

    fn record_success(&mut self, next_at: Instant, takeover: &str) {
        self.result = Some(Ok(()));
        self.next_at = next_at;
        self.failing_since = None;
        self.clear_error(takeover);
    }

    fn clear_error(&mut self, takeover: &str) {
        if self.error.take().is_some() {
            info!("({takeover}) etcd is available again");
        }
    }

    fn record_failure(&mut self, now: Instant, takeover: &str, error: String) {
        self.result = Some(Err(EtcdProbeError(error.clone())));
        let Some(since) = self.failing_since else {
            self.failing_since = Some(self.sent);
            self.next_at = now.max(self.sent + RETRY_INTERVAL);
            return;
        };
        self.next_at = now + INTERVAL;
        match &mut self.error {
            Some((_, previous)) => *previous = error,
            None => {
                warn!(
                    "({takeover}) etcd is unavailable: {error}; this node would be unable to acquire the lease in a failover"
                );
                self.error = Some((since, error));
            }
        }
    }
}

/// Whether etcd may be probed: this node either holds the lease or does not need it.
fn may_probe(lease: &Lease) -> bool {
    lease.is_granted() || lease.deadline().is_none()
}

/// Whether the node is waiting for the lease and etcd responds to its queries.
fn etcd_responds(lease: &Lease) -> bool {
    let Some((_, blocker)) = lease.blocked_by() else { return false };
    !lease.is_failing() && !matches!(blocker, BlockedBy::FirstQuery | BlockedBy::Outage(_))
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::StoreLoss;
    use vrrpd_model::units::Priority;

    use super::*;
    use crate::takeover::lease::Intent;

    const ACQUIRE: Intent = Intent::Acquire(Duration::ZERO, Priority::DEFAULT);

    fn new_id() -> LeaseId {
        LeaseId(9)
    }

    const fn at(seconds: u64) -> Instant {
        Instant::from_nanos((1_000 + seconds) * 1_000_000_000)
    }

    #[test]
    fn etcd_is_probed_regularly_and_reported_after_two_failures() {
        let (mut probe, mut next_id) = (EtcdProbe::default(), 0);
        let lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        let failed = |why: &str| Response::Failed(why.to_owned());
        for (seconds, response, error, next) in [
            (0, Response::HeldBy("10.0.0.1".to_owned()), None, 4),
            (4, failed("an election"), None, 6),
            (6, Response::HeldBy("10.0.0.1".to_owned()), None, 10),
            (10, failed("a certificate"), None, 12),
            (12, failed("a certificate"), Some((10, "a certificate")), 16),
            (16, failed("a password"), Some((10, "a password")), 20),
            (20, Response::HeldBy("10.0.0.1".to_owned()), None, 24),
        ] {
            let before = at(seconds) - Duration::from_nanos(1);
            assert!(seconds == 0 || probe.poll(before, &lease, &mut next_id, new_id).is_none());
            let (to, query) = probe.poll(at(seconds), &lease, &mut next_id, new_id).unwrap();
            assert_eq!(query, Query::Probe(new_id()));
            assert!(!probe.handle_reply(
                at(seconds),
                "web",
                &QueryReply { query_id: QueryId(99), sent: at(0), response: Response::Free }
            ));
            assert!(probe.handle_reply(
                at(seconds),
                "web",
                &QueryReply { query_id: to, sent: at(seconds), response }
            ));
            assert_eq!(
                probe.error().map(|(since, why)| (*since, why.as_str())),
                error.map(|(since, why)| (at(since), why))
            );
            assert_eq!(probe.deadline(&lease), Some(at(next)));
        }
        probe.poll(at(200), &lease, &mut next_id, new_id).unwrap();
        assert_eq!(probe.deadline(&lease), Some(at(202)));
        probe.poll(at(202), &lease, &mut next_id, new_id).unwrap();
        assert_eq!(probe.poll(at(204), &lease, &mut next_id, new_id), None);
        assert_eq!(probe.error(), Some(&(at(200), NO_RESPONSE.to_owned())), "a timeout is a failure");
    }

    #[test]
    fn probes_pause_during_acquisition_and_the_error_stays_until_etcd_responds() {
        let (mut probe, mut next_id) = (EtcdProbe::default(), 0);
        let mut lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        probe.error = Some((at(0), "a certificate".to_owned()));
        for (seconds, response, has_error) in [
            (1, Response::Failed("a certificate".to_owned()), true),
            (2, Response::HeldBy("10.0.0.1".to_owned()), false),
        ] {
            let (to, _) = lease.poll(at(seconds), ACQUIRE, &mut next_id, || LeaseId(1)).unwrap();
            assert_eq!(probe.poll(at(seconds), &lease, &mut next_id, new_id), None);
            assert!(probe.error().is_some());
            lease.handle_reply(at(seconds), QueryReply { query_id: to, sent: at(seconds), response });
            assert_eq!(probe.poll(at(seconds), &lease, &mut next_id, new_id), None);
            assert_eq!((probe.error().is_some(), probe.deadline(&lease)), (has_error, None));
        }
    }

    #[test]
    fn the_holder_probes_a_minute_after_its_grant_or_on_request() {
        let (mut probe, mut next_id) = (EtcdProbe::default(), 0);
        let ttl = Duration::from_secs(60);
        let mut lease = Lease::new("web", ttl, StoreLoss::Release);
        let early = at(0) - Duration::from_secs(1);
        let (to, _) = lease.poll(early, Intent::Prepare(Priority::DEFAULT), &mut next_id, new_id).unwrap();
        lease.handle_reply(early, QueryReply { query_id: to, sent: early, response: Response::Announced });
        for response in [Response::Free, Response::Granted(ttl)] {
            let (to, _) = lease.poll(at(0), ACQUIRE, &mut next_id, new_id).unwrap();
            assert_eq!(probe.poll(at(0), &lease, &mut next_id, new_id), None);
            lease.handle_reply(at(0), QueryReply { query_id: to, sent: at(0), response });
        }
        assert_eq!(probe.poll(at(0), &lease, &mut next_id, new_id), None);
        assert_eq!(probe.deadline(&lease), Some(at(60)));

        probe.request(at(1));
        let (to, _) = probe.poll(at(1), &lease, &mut next_id, new_id).unwrap();
        assert_eq!(probe.result(), None);
        probe.handle_reply(
            at(9),
            "web",
            &QueryReply { query_id: to, sent: at(1), response: Response::Failed("full".to_owned()) },
        );
        assert_eq!(probe.result(), Some(&Err(EtcdProbeError("full".to_owned()))));
    }

    #[test]
    fn an_acquisition_that_is_abandoned_before_a_reply_keeps_the_error() {
        let (mut probe, mut next_id) = (EtcdProbe::default(), 0);
        let mut lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        probe.error = Some((at(0), "a certificate".to_owned()));
        for intent in [ACQUIRE, Intent::Release] {
            lease.poll(at(1), intent, &mut next_id, || LeaseId(1));
            assert_eq!(probe.poll(at(1), &lease, &mut next_id, new_id), None);
            assert!(probe.error().is_some(), "{intent:?}");
        }
    }
}
