//! Tests regularly that etcd would grant the lease, so that a wrong certificate, password, role or endpoint, or a full etcd,
//! is reported before a failover depends on it.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::Instant;

use super::machine::NO_RESPONSE;
use super::{Answer, Finding, Lease, LeaseId, Obstacle, Question, QuestionId, Timeouts};

/// Time between successful probes.
const INTERVAL: Duration = Duration::from_secs(60);
/// Time from a failed probe to the next. An etcd leader election is over by then.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The reason why an etcd probe failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ProbeError(String);

/// The probes of one lease. They run on a backup and on the holder, and pause while the node acquires or returns the lease.
#[derive(Clone, Debug)]
pub struct Probe {
    /// The probe in progress and its deadline.
    pending: Option<(QuestionId, Instant)>,
    next_at: Instant,
    is_paused: bool,
    /// The previous attempt failed, so the next failure is reported.
    has_failed: bool,
    //=> error
    fault: Option<(Instant, String)>,
    /// The latest result, unless [`Self::request`] has discarded it.
    result: Option<Result<(), ProbeError>>,
    /// Consecutive probes that found the lease free. A single one may have coincided with a failover.
    free: u8,
    /// This node receives adverts from a master.
    //=> is_master_present
    follows: bool,
}

impl Default for Probe {
    fn default() -> Self {
        Self {
            pending: None,
            next_at: Instant::ZERO,
            is_paused: false,
            has_failed: false,
            fault: None,
            result: None,
            free: 0,
            follows: false,
        }
    }
}

impl Probe {
    /// Returns why etcd would not grant the lease, and since when, after two consecutive failures.
    //=> error
    pub fn fault(&self) -> Option<&(Instant, String)> {
        self.fault.as_ref()
    }

    /// Whether adverts from a master arrive while the lease has been free for longer than a failover takes.
    //=> finds_unleased_master
    pub fn finds_it_unused(&self) -> bool {
        self.follows && self.free > 1
    }

    /// Records whether adverts from a master arrive. When they begin, earlier results that found the lease
    /// free are discarded.
    //=> set_master_present
    pub fn follow(&mut self, now: Instant, follows: bool) {
        if !std::mem::replace(&mut self.follows, follows) && follows && self.free > 0 {
            (self.free, self.next_at) = (0, now);
        }
    }

    /// Discards the probe in progress and starts another, because the etcd settings have changed.
    //=> restart
    pub fn ask_again(&mut self) {
        (self.pending, self.next_at) = (None, Instant::ZERO);
    }

    /// Requests a new [`Self::result`]. A probe starts at once, unless one is in progress.
    pub fn request(&mut self, now: Instant) {
        (self.result, self.next_at) = (None, now);
    }

    /// Returns the latest result, or `None` while a requested probe is outstanding.
    pub fn result(&self) -> Option<&Result<(), ProbeError>> {
        self.result.as_ref()
    }

    /// Returns when [`Self::poll`] is due.
    pub fn deadline(&self, lease: &Lease) -> Option<Instant> {
        may_probe(lease).then_some(self.pending.map_or(self.next_at, |(_, deadline)| deadline))
    }

    /// Returns the probe to send, if one is due. `fresh` returns a lease ID that has never been used.
    //=> poll
    pub fn go_on(
        &mut self,
        now: Instant,
        lease: &Lease,
        next: &mut u32,
        fresh: impl FnOnce() -> LeaseId,
    ) -> Option<(QuestionId, Question)> {
        let takeover = lease.name();
        if !may_probe(lease) {
            (self.pending, self.next_at, self.free) = (None, now, 0);
            (self.is_paused, self.has_failed) = (true, lease.is_silent());
            if is_answered(lease) {
                self.clear_fault(takeover);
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
        let id = QuestionId::fresh(next);
        self.pending = Some((id, now + Timeouts::for_ttl(lease.ttl()).response()));
        Some((id, Question::Probe(fresh())))
    }

    /// Processes a response. Returns whether it belongs to this probe.
    //=> handle_reply
    pub fn hear(&mut self, now: Instant, takeover: &str, answer: &Answer) -> bool {
        if self.pending.take_if(|(id, _)| *id == answer.to).is_none() {
            return false;
        }
        if let Finding::Unknown(error) = &answer.finding {
            self.record_failure(now, takeover, error.clone());
        } else {
            self.free = if answer.finding == Finding::Free { self.free.saturating_add(1) } else { 0 };
            self.record_success(now + if self.free == 1 { RETRY_INTERVAL } else { INTERVAL }, takeover);
        }
        true
    }

    fn record_success(&mut self, next_at: Instant, takeover: &str) {
        (self.result, self.next_at, self.has_failed) = (Some(Ok(())), next_at, false);
        self.clear_fault(takeover);
    }

    //=> clear_error
    fn clear_fault(&mut self, takeover: &str) {
        if self.fault.take().is_some() {
            info!("({takeover}) the store answers again");
        }
    }

    fn record_failure(&mut self, now: Instant, takeover: &str, error: String) {
        (self.result, self.next_at) = (Some(Err(ProbeError(error.clone()))), now + RETRY_INTERVAL);
        if !std::mem::replace(&mut self.has_failed, true) {
            return;
        }
        match &mut self.fault {
            Some((_, known)) => *known = error,
            None => {
                warn!("({takeover}) the store does not answer: {error}; this node could not get its lease");
                self.fault = Some((now, error));
            }
        }
    }
}

/// Whether the node holds the lease or does not need it.
fn may_probe(lease: &Lease) -> bool {
    lease.is_granted() || lease.deadline().is_none()
}

/// Whether the node is waiting for the lease and etcd responds to its queries.
fn is_answered(lease: &Lease) -> bool {
    let is_known =
        |(_, obstacle): (_, &Obstacle)| !matches!(obstacle, Obstacle::Unasked | Obstacle::Silence(_));
    !lease.is_silent() && lease.obstacle().is_some_and(is_known)
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::StoreLoss;

    use super::*;
    use crate::takeover::lease::Wish;

    fn fresh() -> LeaseId {
        LeaseId(9)
    }

    const fn at(seconds: u64) -> Instant {
        Instant::from_nanos((1_000 + seconds) * 1_000_000_000)
    }

    #[test]
    //=> etcd_is_probed_every_minute_and_reported_after_two_failures
    fn a_store_is_tried_every_minute_and_doubted_after_two_failures() {
        let (mut probe, mut questions) = (Probe::default(), 0);
        let lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        let unknown = |why: &str| Finding::Unknown(why.to_owned());
        for (seconds, finding, fault, next) in [
            (0, Finding::HeldBy("10.0.0.1".to_owned()), None, 60),
            (60, unknown("an election"), None, 65),
            (65, Finding::HeldBy("10.0.0.1".to_owned()), None, 125),
            (125, unknown("a certificate"), None, 130),
            (130, unknown("a certificate"), Some((130, "a certificate")), 135),
            (135, unknown("a password"), Some((130, "a password")), 140),
            (140, Finding::HeldBy("10.0.0.1".to_owned()), None, 200),
        ] {
            let before = at(seconds) - Duration::from_nanos(1);
            assert!(seconds == 0 || probe.go_on(before, &lease, &mut questions, fresh).is_none());
            let (to, question) = probe.go_on(at(seconds), &lease, &mut questions, fresh).unwrap();
            assert_eq!(question, Question::Probe(fresh()));
            assert!(!probe.hear(
                at(seconds),
                "web",
                &Answer { to: QuestionId(99), sent: at(0), finding: Finding::Free }
            ));
            assert!(probe.hear(at(seconds), "web", &Answer { to, sent: at(seconds), finding }));
            assert_eq!(
                probe.fault().map(|(since, why)| (*since, why.as_str())),
                fault.map(|(since, why)| (at(since), why))
            );
            assert_eq!(probe.deadline(&lease), Some(at(next)));
        }
        probe.go_on(at(200), &lease, &mut questions, fresh).unwrap();
        assert_eq!(probe.deadline(&lease), Some(at(202)));
        assert_eq!(probe.go_on(at(202), &lease, &mut questions, fresh), None);
        assert_eq!(probe.deadline(&lease), Some(at(207)), "no answer is none");
    }

    #[test]
    //=> probes_pause_during_acquisition_and_the_error_stays_until_etcd_responds
    fn whose_turn_has_come_asks_for_himself_and_what_was_wrong_is_until_he_is_heard() {
        let (mut probe, mut questions) = (Probe::default(), 0);
        let mut lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        probe.fault = Some((at(0), "a certificate".to_owned()));
        let serve = Wish::Serve(Duration::ZERO);
        for (seconds, finding, is_faulty) in [
            (1, Finding::Unknown("a certificate".to_owned()), true),
            (2, Finding::HeldBy("10.0.0.1".to_owned()), false),
        ] {
            let (to, _) = lease.go_on(at(seconds), serve, &mut questions, || LeaseId(1)).unwrap();
            assert_eq!(probe.go_on(at(seconds), &lease, &mut questions, fresh), None);
            assert!(probe.fault().is_some());
            lease.hear(at(seconds), Answer { to, sent: at(seconds), finding });
            assert_eq!(probe.go_on(at(seconds), &lease, &mut questions, fresh), None);
            assert_eq!((probe.fault().is_some(), probe.deadline(&lease)), (is_faulty, None));
        }
    }

    #[test]
    fn the_holder_probes_a_minute_after_its_grant_or_on_request() {
        let (mut probe, mut questions) = (Probe::default(), 0);
        let ttl = Duration::from_secs(60);
        let mut lease = Lease::new("web", ttl, StoreLoss::Release);
        for finding in [Finding::Free, Finding::Ours(ttl)] {
            let (to, _) = lease.go_on(at(0), Wish::Serve(Duration::ZERO), &mut questions, fresh).unwrap();
            assert_eq!(probe.go_on(at(0), &lease, &mut questions, fresh), None);
            lease.hear(at(0), Answer { to, sent: at(0), finding });
        }
        assert_eq!(probe.go_on(at(0), &lease, &mut questions, fresh), None);
        assert_eq!(probe.deadline(&lease), Some(at(60)));

        probe.request(at(1));
        let (to, _) = probe.go_on(at(1), &lease, &mut questions, fresh).unwrap();
        assert_eq!(probe.result(), None);
        probe.hear(at(9), "web", &Answer { to, sent: at(1), finding: Finding::Unknown("full".to_owned()) });
        assert_eq!(probe.result(), Some(&Err(ProbeError("full".to_owned()))));
    }

    #[test]
    //=> an_acquisition_that_is_abandoned_before_a_reply_keeps_the_error
    fn a_turn_that_ends_before_the_store_has_answered_says_nothing_of_it() {
        let (mut probe, mut questions) = (Probe::default(), 0);
        let mut lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        probe.fault = Some((at(0), "a certificate".to_owned()));
        for wish in [Wish::Serve(Duration::ZERO), Wish::Leave] {
            lease.go_on(at(1), wish, &mut questions, || LeaseId(1));
            assert_eq!(probe.go_on(at(1), &lease, &mut questions, fresh), None);
            assert!(probe.fault().is_some(), "{wish:?}");
        }
    }
}
