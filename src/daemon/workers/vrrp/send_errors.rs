//! Adverts that cannot be sent: rate-limited log messages, and a health problem if the error lasts.
//!
//! Only failures are recorded, so a successful advert costs nothing. An error is over once the instance has advertised
//! later than its last failure.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::{Instant, LogLimit, WirePriority};
use vrrpd_proto::engine::{Engine, InstanceId};
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_proto::vrrp::{Instance, SendFailure, Transmission};

/// Minimum interval between two messages about failed adverts of one instance.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// How long all adverts to a destination must have failed to be a health problem.
const MIN_DURATION: Duration = Duration::from_millis(1_500);

/// The send errors of all instances.
#[derive(Debug)]
pub(super) struct SendErrors {
    log_limit: LogLimit<InstanceId>,
    streaks: BTreeMap<(InstanceId, IpAddr), Streak>,
    last_advert: Option<FailedAdvert>,
    /// The failures that the engine's counters do not reflect yet.
    uncounted: Vec<(InstanceId, SendFailure)>,
}

/// An advert of which some copies have failed. The copies of one advert are sent in a row.
#[derive(Clone, Copy, Debug)]
struct FailedAdvert {
    instance: InstanceId,
    /// The [`Transmission::id`] of the advert.
    id: u16,
    copies: usize,
}

/// Consecutive adverts of one instance to one destination that have all failed.
#[derive(Debug)]
struct Streak {
    since: Instant,
    last: Instant,
    /// The [`Transmission::id`] of the last advert.
    advert_id: u16,
    error: io::Error,
}

impl Streak {
    /// Whether the error has lasted, and has also hit the instance's advert at `last_advert`.
    fn is_problem(&self, last_advert: Instant) -> bool {
        self.last >= last_advert && self.last.since(self.since) >= MIN_DURATION
    }
}

impl SendErrors {
    pub(super) fn new() -> Self {
        Self {
            log_limit: LogLimit::new(LOG_INTERVAL),
            streaks: BTreeMap::new(),
            last_advert: None,
            uncounted: Vec::new(),
        }
    }

    /// Records a send error. The first one of an instance is logged at once, and then for as long as it persists.
    #[cold]
    pub(super) fn record(&mut self, now: Instant, id: InstanceId, advert: &Transmission, error: io::Error) {
        if let Some(line) = self.log_line(now, id, &error) {
            warn!(vrid = %advert.advert.vrid, to = %advert.destination, "{line}");
        }
        self.extend_streak(now, (id, advert.destination), advert.id, error);
        self.count_copy(id, advert);
    }

    fn count_copy(&mut self, instance: InstanceId, advert: &Transmission) {
        let earlier = self.last_advert.filter(|last| last.instance == instance && last.id == advert.id);
        let copies = earlier.map_or(1, |earlier| earlier.copies + 1);
        self.last_advert = Some(FailedAdvert { instance, id: advert.id, copies });

        let is_release = advert.advert.priority == WirePriority::Release;
        self.uncounted.push((instance, SendFailure { failed_copies: copies, is_release }));
    }

    /// Removes the adverts that have failed since the last call from the engine's counters.
    pub(super) fn correct_counters(&mut self, engine: &mut Engine) {
        if !self.uncounted.is_empty() {
            engine.record_send_failures(&std::mem::take(&mut self.uncounted));
        }
    }

    fn log_line(&mut self, now: Instant, id: InstanceId, error: &io::Error) -> Option<String> {
        let suppressed = self.log_limit.admit(now, &id)?;
        Some(format!("send advert error: {error}{suppressed}"))
    }

    fn extend_streak(&mut self, now: Instant, key: (InstanceId, IpAddr), advert_id: u16, error: io::Error) {
        // Adverts to a peer that is powered off fill the socket's buffer while they wait for its ARP reply.
        let is_full = matches!(error.raw_os_error(), Some(libc::EAGAIN | libc::ENOBUFS));
        if is_full && !key.1.is_multicast() {
            return;
        }
        // The ID skips 0 when it wraps around.
        let continued = |streak: &&Streak| streak.advert_id.checked_add(1).unwrap_or(1) == advert_id;
        let since = self.streaks.get(&key).filter(continued).map_or(now, |streak| streak.since);
        self.streaks.insert(key, Streak { since, last: now, advert_id, error });
    }

    /// Returns a problem for each master whose adverts keep failing, and forgets the errors that are over.
    pub(super) fn problems(&mut self, engine: &Engine) -> Vec<Problem> {
        self.forget_ended(engine);
        if self.streaks.is_empty() {
            return Vec::new();
        }
        engine.ids().zip(engine.instances()).filter_map(|(id, instance)| self.problem(id, instance)).collect()
    }

    /// Forgets the errors of instances that are no longer MASTER, or that have advertised since.
    pub(super) fn forget_ended(&mut self, engine: &Engine) {
        if self.streaks.is_empty() {
            return;
        }
        let instances = engine.ids().zip(engine.instances());
        let last_adverts: BTreeMap<_, _> =
            instances.filter_map(|(id, instance)| Some((id, instance.election().last_advert()?))).collect();
        self.streaks.retain(|(id, _), streak| last_adverts.get(id).is_some_and(|at| streak.last >= *at));
    }

    fn problem(&self, id: InstanceId, instance: &Instance) -> Option<Problem> {
        let (last_advert, name) = (instance.election().last_advert()?, &instance.settings().name);
        let own = self.streaks.range((id, IpAddr::from([0; 4]))..).take_while(|((of, _), _)| *of == id);
        let ((_, to), streak) = own
            .filter(|(_, streak)| streak.is_problem(last_advert))
            .min_by_key(|(_, streak)| streak.since)?;
        let cause = format!("Instance {name} cannot send adverts to {to}: {}", streak.error);
        Some(
            Problem::new(Code::AdvertSendFailed, ObjectKind::Instance, name, streak.since, cause)
                .affecting([name]),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u16) -> Instant {
        Instant::ZERO + Duration::from_secs(1_000 + u64::from(seconds))
    }

    #[test]
    fn a_persistent_send_error_is_logged_every_ten_seconds() {
        let mut errors = SendErrors::new();
        let fail = |second| errors.log_line(at(second), InstanceId(1), &io::Error::other("no route"));
        let lines: Vec<String> = (0..3_600).filter_map(fail).collect();
        assert_eq!(lines.len(), 360);
        assert_eq!(lines[0], "send advert error: no route");
        assert!(lines[359].starts_with("send advert error: no route (9 "), "{}", lines[359]);
    }

    #[test]
    fn only_consecutive_failures_up_to_the_latest_advert_are_a_problem() {
        let cases: [(&str, &[u16], i32, u16, bool); 5] = [
            ("lasting", &[1, 2, 3], libc::EPERM, 3, true),
            ("single", &[3], libc::EPERM, 3, false),
            ("intermittent", &[1, 3, 5], libc::EPERM, 5, false),
            ("repaired", &[1, 2, 3], libc::EPERM, 4, false),
            ("peer powered off", &[1, 2, 3], libc::EAGAIN, 3, false),
        ];
        for (case, failed_adverts, errno, last_advert, expected) in cases {
            let (mut errors, key) = (SendErrors::new(), (InstanceId(1), IpAddr::from([10, 0, 0, 2])));
            for advert in failed_adverts {
                errors.extend_streak(at(*advert), key, *advert, io::Error::from_raw_os_error(errno));
            }
            let is_problem = errors.streaks.values().any(|streak| streak.is_problem(at(last_advert)));
            assert_eq!(is_problem, expected, "{case}");
        }
    }
}
