//! Tests regularly that etcd would grant the lease, so that a wrong certificate, password, etcd role or
//! endpoint, or a full etcd, is reported before a failover depends on it.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::Instant;

use super::machine::NO_RESPONSE;
use super::{BlockedBy, Lease, LeaseId, Query, QueryId, QueryReply, Response, Timeouts};

/// Time between successful etcd health probes.
const INTERVAL: Duration = Duration::from_secs(60);
/// Delay before a failed etcd health probe is retried. An etcd leader election is over by then.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ProbeError(String);

/// The periodic test that etcd would grant a lease. It runs on backups and on the lease holder, and pauses
/// while the node acquires or releases the lease.
#[derive(Clone, Debug, Default)]
pub struct Probe {
    /// The ID of the etcd health probe in progress, and its deadline.
    pending: Option<(QueryId, Instant)>,
    next_at: Instant,
    is_paused: bool,
    /// Whether the previous etcd health probe failed. A failure is reported only if it is the second in a row.
    has_failed: bool,
    error: Option<(Instant, String)>,
    /// The result of the latest etcd probe, unless [`Self::request`] has discarded it.
    result: Option<Result<(), ProbeError>>,
    /// Number of consecutive etcd health probes that found the lease free. A single such probe may have
    /// coincided with a failover.
    free: u8,
    /// This node receives adverts from a master.
    is_master_present: bool,
}

impl Probe {
    /// Returns why etcd would not grant the lease, and since when, after two consecutive failures.
    pub fn error(&self) -> Option<&(Instant, String)> {
        self.error.as_ref()
    }

    /// Whether a master is advertising without holding the etcd lease, which has been free for longer than a failover
    /// takes.
    pub fn finds_unleased_master(&self) -> bool {
        self.is_master_present && self.free > 1
    }

    /// Records whether adverts from a master arrive. When they begin, etcd is probed again if the last probe
    /// found the lease free.
    pub fn set_master_present(&mut self, now: Instant, is_present: bool) {
        if !std::mem::replace(&mut self.is_master_present, is_present) && is_present && self.free > 0 {
            (self.free, self.next_at) = (0, now);
        }
    }

    /// Discards the etcd health probe in progress and starts another, because the etcd settings have changed.
    pub fn restart(&mut self) {
        (self.pending, self.next_at) = (None, Instant::ZERO);
    }

    /// Discards [`Self::result`] and starts an etcd probe at once, unless one is in progress.
    pub fn request(&mut self, now: Instant) {
        (self.result, self.next_at) = (None, now);
    }

    /// Returns the result of the latest etcd probe, or `None` while a requested probe is outstanding.
    pub fn result(&self) -> Option<&Result<(), ProbeError>> {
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
            (self.pending, self.next_at, self.free) = (None, now, 0);
            (self.is_paused, self.has_failed) = (true, lease.is_failing());
            if etcd_responds(lease) {
                self.clear_error(takeover);
            }
            return None;
        }
        // Acquiring the lease has proved everything that a probe would.
        if std::mem::take(&mut self.is_paused) && lease.is_granted() {
            self.record_success(now + INTERVAL, takeover);
        }
        if self.pending.take_if(|(_, deadline)| *deadline <= now).is_some() {
            self.record_failure(now, takeover, NO_RESPONSE.to_owned());
        }
        if self.pending.is_some() || now < self.next_at {
            return None;
        }
        let id = QueryId::allocate(next);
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
            self.free = if reply.response == Response::Free { self.free.saturating_add(1) } else { 0 };
            self.record_success(now + if self.free == 1 { RETRY_INTERVAL } else { INTERVAL }, takeover);
        }
        true
    }

    fn record_success(&mut self, next_at: Instant, takeover: &str) {
        (self.result, self.next_at, self.has_failed) = (Some(Ok(())), next_at, false);
        self.clear_error(takeover);
    }

    fn clear_error(&mut self, takeover: &str) {
        if self.error.take().is_some() {
            info!("({takeover}) the store answers again");
        }
    }

    fn record_failure(&mut self, now: Instant, takeover: &str, error: String) {
        (self.result, self.next_at) = (Some(Err(ProbeError(error.clone()))), now + RETRY_INTERVAL);
        if !std::mem::replace(&mut self.has_failed, true) {
            return;
        }
        match &mut self.error {
            Some((_, previous)) => *previous = error,
            None => {
                warn!("({takeover}) the store does not answer: {error}; this node could not get its lease");
                self.error = Some((now, error));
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

    use super::*;
    use crate::takeover::lease::Intent;

    fn new_id() -> LeaseId {
        LeaseId(9)
    }

    const fn at(seconds: u64) -> Instant {
        Instant::from_nanos((1_000 + seconds) * 1_000_000_000)
    }

    #[test]
    fn etcd_is_probed_every_minute_and_reported_after_two_failures() {
        let (mut probe, mut next_id) = (Probe::default(), 0);
        let lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        let failed = |why: &str| Response::Failed(why.to_owned());
        for (seconds, response, error, next) in [
            (0, Response::HeldBy("10.0.0.1".to_owned()), None, 60),
            (60, failed("an election"), None, 65),
            (65, Response::HeldBy("10.0.0.1".to_owned()), None, 125),
            (125, failed("a certificate"), None, 130),
            (130, failed("a certificate"), Some((130, "a certificate")), 135),
            (135, failed("a password"), Some((130, "a password")), 140),
            (140, Response::HeldBy("10.0.0.1".to_owned()), None, 200),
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
        assert_eq!(probe.poll(at(202), &lease, &mut next_id, new_id), None);
        assert_eq!(probe.deadline(&lease), Some(at(207)), "no answer is none");
    }

    #[test]
    fn probes_pause_during_acquisition_and_the_error_stays_until_etcd_responds() {
        let (mut probe, mut next_id) = (Probe::default(), 0);
        let mut lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        probe.error = Some((at(0), "a certificate".to_owned()));
        let acquire = Intent::Acquire(Duration::ZERO);
        for (seconds, response, has_error) in [
            (1, Response::Failed("a certificate".to_owned()), true),
            (2, Response::HeldBy("10.0.0.1".to_owned()), false),
        ] {
            let (to, _) = lease.poll(at(seconds), acquire, &mut next_id, || LeaseId(1)).unwrap();
            assert_eq!(probe.poll(at(seconds), &lease, &mut next_id, new_id), None);
            assert!(probe.error().is_some());
            lease.handle_reply(at(seconds), QueryReply { query_id: to, sent: at(seconds), response });
            assert_eq!(probe.poll(at(seconds), &lease, &mut next_id, new_id), None);
            assert_eq!((probe.error().is_some(), probe.deadline(&lease)), (has_error, None));
        }
    }

    #[test]
    fn the_holder_probes_a_minute_after_its_grant_or_on_request() {
        let (mut probe, mut next_id) = (Probe::default(), 0);
        let ttl = Duration::from_secs(60);
        let mut lease = Lease::new("web", ttl, StoreLoss::Release);
        for response in [Response::Free, Response::Granted(ttl)] {
            let (to, _) = lease.poll(at(0), Intent::Acquire(Duration::ZERO), &mut next_id, new_id).unwrap();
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
        assert_eq!(probe.result(), Some(&Err(ProbeError("full".to_owned()))));
    }

    #[test]
    fn an_acquisition_that_is_abandoned_before_a_reply_keeps_the_error() {
        let (mut probe, mut next_id) = (Probe::default(), 0);
        let mut lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        probe.error = Some((at(0), "a certificate".to_owned()));
        for intent in [Intent::Acquire(Duration::ZERO), Intent::Release] {
            lease.poll(at(1), intent, &mut next_id, || LeaseId(1));
            assert_eq!(probe.poll(at(1), &lease, &mut next_id, new_id), None);
            assert!(probe.error().is_some(), "{intent:?}");
        }
    }
}
