//! A node that waits tries its store before its turn comes: a wrong certificate, password or address is to be known by then.

use std::time::Duration;

use tracing::{info, warn};

use super::{Answer, Finding, Lease, Obstacle, Question, QuestionId};
use crate::units::Instant;

/// Between two tries.
const INTERVAL: Duration = Duration::from_secs(60);
/// From one that came to nothing to the next: by then an etcd has elected its leader.
const AGAIN: Duration = Duration::from_secs(5);
/// An answer is not waited for any longer.
const SILENCE: Duration = Duration::from_secs(2);

/// What is known of a store that nobody needs yet.
#[derive(Clone, Debug)]
pub struct Probe {
    asked: Option<(QuestionId, Instant)>,
    /// When to ask next.
    ask_at: Instant,
    /// The last try came to nothing.
    is_doubted: bool,
    fault: Option<(Instant, String)>,
    /// How often in a row nobody had the lease. Once means little: the master may have changed just then.
    free: u8,
    /// A master is heard.
    follows: bool,
}

impl Default for Probe {
    fn default() -> Self {
        Self { asked: None, ask_at: Instant::ZERO, is_doubted: false, fault: None, free: 0, follows: false }
    }
}

impl Probe {
    /// Why the store would be of no use, and since when that is known.
    pub fn fault(&self) -> Option<&(Instant, String)> {
        self.fault.as_ref()
    }

    /// Whether a master is heard and nobody has the lease, for longer than a change of the master takes.
    pub fn finds_it_unused(&self) -> bool {
        self.follows && self.free > 1
    }

    /// A master is heard, or none. That the lease was free before one came says nothing about that one.
    pub fn follow(&mut self, now: Instant, follows: bool) {
        if !std::mem::replace(&mut self.follows, follows) && follows && self.free > 0 {
            (self.free, self.ask_at) = (0, now);
        }
    }

    /// The store, or how it is asked, is another one.
    pub fn ask_again(&mut self) {
        (self.asked, self.ask_at) = (None, Instant::ZERO);
    }

    /// When to call [`Self::go_on`] again for this lease.
    pub fn deadline(&self, lease: &Lease) -> Option<Instant> {
        let next = self.asked.map_or(self.ask_at, |(_, since)| since + SILENCE);
        is_idle(lease).then_some(next)
    }

    /// What is to be asked, if anything, beside the lease of this takeover: nothing while that has questions of its own.
    pub fn go_on(
        &mut self,
        now: Instant,
        takeover: &str,
        lease: &Lease,
        next: &mut u32,
    ) -> Option<(QuestionId, Question)> {
        if !is_idle(lease) {
            (self.asked, self.is_doubted, self.ask_at, self.free) = (None, lease.is_silent(), now, 0);
            if is_heard(lease) {
                self.ask_at = now + INTERVAL;
                self.is_of_use(takeover);
            }
            return None;
        }
        if self.asked.take_if(|(_, since)| *since + SILENCE <= now).is_some() {
            self.fails(now, takeover, "whoever asks it does not answer".to_owned());
        }
        if self.asked.is_some() || now < self.ask_at {
            return None;
        }
        let id = QuestionId::fresh(next);
        self.asked = Some((id, now));
        Some((id, Question::Look))
    }

    /// The store has answered; whether that was asked here.
    pub fn hear(&mut self, now: Instant, takeover: &str, answer: &Answer) -> bool {
        if self.asked.take_if(|(id, _)| *id == answer.to).is_none() {
            return false;
        }
        if let Finding::Unknown(why) = &answer.finding {
            self.fails(now, takeover, why.clone());
        } else {
            self.free = if answer.finding == Finding::Free { self.free.saturating_add(1) } else { 0 };
            self.ask_at = now + if self.free == 1 { AGAIN } else { INTERVAL };
            self.is_of_use(takeover);
        }
        true
    }

    fn is_of_use(&mut self, takeover: &str) {
        self.is_doubted = false;
        if self.fault.take().is_some() {
            info!("({takeover}) the store answers again");
        }
    }

    fn fails(&mut self, now: Instant, takeover: &str, why: String) {
        if !std::mem::replace(&mut self.is_doubted, true) {
            self.ask_at = now + AGAIN;
            return;
        }
        self.ask_at = now + INTERVAL;
        match &mut self.fault {
            Some((_, known)) => *known = why,
            None => {
                warn!("({takeover}) the store does not answer: {why}; this node could not get its lease");
                self.fault = Some((now, why));
            }
        }
    }
}

/// Whether the node wants nothing of its store.
fn is_idle(lease: &Lease) -> bool {
    lease.deadline().is_none()
}

/// Whether the node knows from its store how its lease stands. While it only waits for the end of a question nobody can tell.
fn is_heard(lease: &Lease) -> bool {
    !lease.is_silent()
        && match lease.obstacle() {
            Some((_, obstacle)) => !matches!(obstacle, Obstacle::Unasked | Obstacle::Silence(_)),
            None => lease.until().is_some() && !lease.is_alone(),
        }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::StoreLoss;
    use crate::lease::{LeaseId, Wish};

    const fn at(seconds: u64) -> Instant {
        Instant::from_nanos((1_000 + seconds) * 1_000_000_000)
    }

    #[test]
    fn a_store_is_tried_every_minute_and_doubted_after_two_failures() {
        let (mut probe, mut questions) = (Probe::default(), 0);
        let lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        let unknown = |why: &str| Finding::Unknown(why.to_owned());
        for (seconds, finding, fault, next) in [
            (0, Finding::HeldBy("10.0.0.1".to_owned()), None, 60),
            (60, unknown("an election"), None, 65),
            (65, Finding::HeldBy("10.0.0.1".to_owned()), None, 125),
            (125, unknown("a certificate"), None, 130),
            (130, unknown("a certificate"), Some((130, "a certificate")), 190),
            (190, unknown("a password"), Some((130, "a password")), 250),
            (250, Finding::HeldBy("10.0.0.1".to_owned()), None, 310),
        ] {
            let before = at(seconds) - Duration::from_nanos(1);
            assert!(seconds == 0 || probe.go_on(before, "web", &lease, &mut questions).is_none());
            let (to, question) = probe.go_on(at(seconds), "web", &lease, &mut questions).unwrap();
            assert_eq!(question, Question::Look);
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
        probe.go_on(at(310), "web", &lease, &mut questions).unwrap();
        assert_eq!(probe.deadline(&lease), Some(at(312)));
        assert_eq!(probe.go_on(at(312), "web", &lease, &mut questions), None);
        assert_eq!(probe.deadline(&lease), Some(at(317)), "no answer is none");
    }

    #[test]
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
            assert_eq!(probe.go_on(at(seconds), "web", &lease, &mut questions), None);
            assert!(probe.fault().is_some());
            lease.hear(at(seconds), Answer { to, sent: at(seconds), finding });
            assert_eq!(probe.go_on(at(seconds), "web", &lease, &mut questions), None);
            assert_eq!((probe.fault().is_some(), probe.deadline(&lease)), (is_faulty, None));
        }
    }

    #[test]
    fn a_turn_that_ends_before_the_store_has_answered_says_nothing_of_it() {
        let (mut probe, mut questions) = (Probe::default(), 0);
        let mut lease = Lease::new("web", Duration::from_secs(6), StoreLoss::Release);
        probe.fault = Some((at(0), "a certificate".to_owned()));
        for wish in [Wish::Serve(Duration::ZERO), Wish::Leave] {
            lease.go_on(at(1), wish, &mut questions, || LeaseId(1));
            assert_eq!(probe.go_on(at(1), "web", &lease, &mut questions), None);
            assert!(probe.fault().is_some(), "{wish:?}");
        }
    }
}
