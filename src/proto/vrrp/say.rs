//! What one virtual router says: adverts to its peers, notices to the operator's hooks.

use std::net::Ipv4Addr;
use std::time::Duration;

use tracing::{debug, info};
use vrrpd_model::config::{OldChecksum, Transport, VrrpInstance};
use vrrpd_model::units::{Instant, Priority, WirePriority};

use super::instance::Instance;
use super::phase::Phase;
use super::{Action, Notice, NoticeKind, State, Subject, Transmission, WayOut};
use crate::packet::{Addresses, Advert, ChecksumForm};

impl Instance {
    /// The fast path of a master: sends the periodic advert and returns the next deadline. Returns `None`,
    /// and does nothing, if [`Self::due`] has more to do.
    ///
    /// The next advert is moved ahead of `ahead` batches of other instances that would be due at the same
    /// time. It is early once, and never late.
    #[inline]
    //=> advertise_fast
    pub fn only_advertise(&mut self, now: Instant, ahead: usize, out: impl FnMut(Action)) -> Option<Instant> {
        let Phase::Master(master) = &self.phase else { return None };
        let interval = self.settings.advert_interval.duration();
        let next = master.next_advert + if ahead == 0 { interval } else { interval - lead(ahead, interval) };
        let others = Instant::earliest(&[master.bursts.deadline(), self.conflicts_end_at()]);
        // A master that is late by a whole interval may have been stalled.
        let is_ordinary = !master.listening && master.next_advert <= now && now < next;
        let has_more = self.settings.timer_expired_backup.is_some() || others.is_some_and(|at| at <= now);
        if !is_ordinary || has_more {
            return None;
        }
        self.advertise_until(now, next, out);
        Some(others.map_or(next, |at| at.min(next)))
    }

    pub(super) fn advertise_if_due(&mut self, now: Instant, out: &mut Vec<Action>) {
        let Phase::Master(master) = &mut self.phase else { return };
        if now < master.next_advert {
            return;
        }
        if master.listening {
            master.listening = false;
            info!(instance = %self.name, "no better master was heard; staying in MASTER STATE");
            self.start_mastership(now, now);
            self.send(now, WirePriority::Is(self.conditions.priority), out);
            self.take_addresses(out);
        } else {
            let interval = self.settings.advert_interval.duration();
            let next = master.next_advert + interval;
            self.advertise_until(now, if next > now { next } else { now + interval }, |action| {
                out.push(action)
            });
        }
    }

    /// Sends an advert now, and restarts the advert timer.
    pub(super) fn advertise(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.advertise_until(now, now + self.settings.advert_interval.duration(), |action| out.push(action));
    }

    /// Sends an advert now, and schedules the next one for `next`. Periodic adverts count from their planned
    /// time, so that delays do not accumulate.
    #[inline]
    fn advertise_until(&mut self, now: Instant, next: Instant, out: impl FnMut(Action)) {
        if let Phase::Master(master) = &mut self.phase {
            master.last_advert = now;
            master.asleep = Duration::ZERO;
            // This advert answers every packet received so far.
            master.answered = master.answered.map(|answered| answered.min(now));
            master.next_advert = next;
        }
        if !self.is_quiet(now) {
            self.transmit(now, WirePriority::Is(self.conditions.priority), out);
        }
    }

    /// Sends priority 0 over `way`, if there is one, even during `vrrp_startup_delay`.
    pub(super) fn send_release(&mut self, now: Instant, way: Option<WayOut>, out: &mut Vec<Action>) {
        if let (Some(way), Some(path)) = (way, &mut self.conditions.path) {
            path.interface = way.interface;
            self.transmit(now, WirePriority::Release, |action| out.push(action));
        }
    }

    /// Sends one advert to the multicast group or to every unicast peer, except during `vrrp_startup_delay`.
    pub(super) fn send(&mut self, now: Instant, priority: WirePriority, out: &mut Vec<Action>) {
        if !self.is_quiet(now) {
            self.transmit(now, priority, |action| out.push(action));
        }
    }

    fn transmit(&mut self, now: Instant, priority: WirePriority, mut out: impl FnMut(Action)) {
        let Some(path) = &self.conditions.path else { return };
        self.id = self.id.checked_add(1).unwrap_or(1);
        self.counters.sent += 1;
        if priority == WirePriority::Release {
            self.counters.rare().release_sent += 1;
            debug!(instance = %self.name, "sent 0 priority");
        }
        let settings = &self.settings;
        let authentication = self.authenticity.next(now);
        let to = |destination, interface, hop_limit| {
            Action::Send(Transmission {
                advert: Advert {
                    vrid: settings.vrid,
                    priority,
                    interval: settings.advert_interval,
                    addresses: self.listed.clone(),
                },
                authentication: authentication.clone(),
                checksum: checksum_form(settings),
                source: path.source,
                destination,
                interface,
                hop_limit,
                id: self.id,
            })
        };
        match &settings.transport {
            Transport::Multicast { group } => out(to(*group, path.interface, Some(255))),
            Transport::Unicast(unicast) => {
                let hop_limit = unicast.ttl.or(path.source.is_ipv4().then_some(255));
                for peer in &unicast.peers { out(to(peer.address, path.interface, hop_limit)); }
            }
        }
        self.tell_a_successor(now, out);
    }

    /// Saves the replay state if that is due. A restarted worker can tolerate a slightly outdated one.
    #[inline]
    //=> save_replay_state
    pub(super) fn tell_a_successor(&mut self, now: Instant, out: impl FnOnce(Action)) {
        if self.authenticity.is_worth_telling(now) {
            out(Action::Remember(self.name.clone(), self.known_state()));
        }
    }

    /// Reports a priority change for `notify_priority_changes`, before any state change that it causes.
    //=> notify_priority_change
    pub(super) fn tell_changed_priority(&mut self, before: Priority, out: &mut Vec<Action>) {
        let state = self.known_state();
        if before != self.conditions.priority && state != State::Init && self.settings.notify.priority_changes
        {
            self.notify(NoticeKind::PriorityChanged(state), out);
        }
    }

    /// Reports the unchanged state for `fifo_write_vrrp_states_on_reload`.
    //=> notify_kept_state
    pub fn tell_kept_state(&mut self, out: &mut Vec<Action>) {
        if self.state() != State::Init {
            self.notify(NoticeKind::Kept(self.known_state()), out);
        }
    }

    /// Emits a notification. A state that has already been notified is not repeated.
    pub(super) fn notify(&mut self, kind: NoticeKind, out: &mut Vec<Action>) {
        if self.is_withheld && kind == NoticeKind::Entered(State::Master) {
            // MASTER is notified only when the VIPs have been added.
            return;
        }
        if let NoticeKind::Entered(state) = kind
            && self.told.replace(state) == Some(state)
            && !std::mem::take(&mut self.tells_again)
        {
            // This happens only after a restart: the previous worker has already run the scripts.
            return;
        }
        out.push(Action::Notify(Notice {
            name: self.name.clone(),
            kind,
            subject: Subject::Instance(self.conditions.priority),
            scripts: self.settings.notify.clone(),
            reason: self.reason,
        }));
    }
}

/// Returns how much earlier to advertise to get ahead of `groups` batches. It is less than half of the
/// interval.
fn lead(groups: usize, interval: Duration) -> Duration {
    /// The time between two batches, if the interval is long enough.
    //=> BATCH_GAP
    const A_GROUP: Duration = Duration::from_millis(2);
    //=> POSITIONS
    const PLACES: u32 = 64;
    let (position, round) = (groups as u32 % PLACES, groups as u32 / PLACES);
    // Two batches with exactly the same deadline would be taken for one, and moved again.
    A_GROUP.min(interval / (2 * PLACES)) * position + Duration::from_nanos(round.into())
}

/// Returns the VIPs to list in adverts. The configuration ensures one family and a size that fits a packet;
/// otherwise the list is truncated or empty.
//=> addresses_to_advertise
pub(super) fn listed(settings: &VrrpInstance) -> Addresses {
    let list = settings.addresses.iter().map(|address| address.prefix.address());
    Addresses::new(settings.family, list.take(Addresses::MAX))
        .unwrap_or_else(|| Addresses::none(settings.family))
}

/// Returns the checksum form that the instance sends.
pub(super) fn checksum_form(settings: &VrrpInstance) -> ChecksumForm {
    match &settings.transport {
        _ if settings.v3_checksum_as_v2 => ChecksumForm::MessageOnly,
        Transport::Unicast(unicast) => match unicast.old_checksum {
            OldChecksum::Sent(group) => ChecksumForm::GroupHeader(group),
            OldChecksum::Accepted(_) | OldChecksum::Never => ChecksumForm::PseudoHeader,
        },
        Transport::Multicast { .. } => ChecksumForm::PseudoHeader,
    }
}

/// Returns the multicast group that an old-style unicast checksum may cover.
pub(super) fn old_group(settings: &VrrpInstance) -> Option<Ipv4Addr> {
    match &settings.transport {
        Transport::Unicast(unicast) => match unicast.old_checksum {
            OldChecksum::Accepted(group) | OldChecksum::Sent(group) => Some(group),
            OldChecksum::Never => None,
        },
        Transport::Multicast { .. } => None,
    }
}
