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
    /// Does what [`Self::due`] does where that is to advertise and nothing else. Answers when it has something to do again;
    /// `None` when there was more than that, and nothing is done.
    ///
    /// The next advert comes `ahead` of so many groups of others that would be due with it: early, once, and never late.
    #[inline]
    pub fn only_advertise(&mut self, now: Instant, ahead: usize, out: impl FnMut(Action)) -> Option<Instant> {
        let Phase::Master(master) = &self.phase else { return None };
        let interval = self.settings.advert_interval.duration();
        let next = master.next_advert + if ahead == 0 { interval } else { interval - lead(ahead, interval) };
        let others = Instant::earliest(&[master.bursts.deadline(), self.conflicts_end_at()]);
        // Who is later than by a whole interval may have been stalled.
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
            self.advertise_until(now, if next > now { next } else { now + interval }, |order| {
                out.push(order)
            });
        }
    }

    /// Sends an advert now and counts the interval from here.
    pub(super) fn advertise(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.advertise_until(now, now + self.settings.advert_interval.duration(), |order| out.push(order));
    }

    /// The same where the next one comes at another time: an interval after this one was planned, so that lateness does not add up.
    #[inline]
    fn advertise_until(&mut self, now: Instant, next: Instant, out: impl FnMut(Action)) {
        if let Phase::Master(master) = &mut self.phase {
            master.last_advert = now;
            master.asleep = Duration::ZERO;
            // It answers everybody who spoke before it.
            master.answered = master.answered.map(|answered| answered.min(now));
            master.next_advert = next;
        }
        if !self.is_quiet(now) {
            self.transmit(now, WirePriority::Is(self.conditions.priority), out);
        }
    }

    /// Priority 0 by what is left of the way, whatever the delay at the start: we go.
    pub(super) fn send_release(&mut self, now: Instant, way: Option<WayOut>, out: &mut Vec<Action>) {
        if let (Some(way), Some(path)) = (way, &mut self.conditions.path) {
            path.interface = way.interface;
            self.transmit(now, WirePriority::Release, |order| out.push(order));
        }
    }

    /// One advert, to the group or to every peer; nothing during `vrrp_startup_delay`.
    pub(super) fn send(&mut self, now: Instant, priority: WirePriority, out: &mut Vec<Action>) {
        if !self.is_quiet(now) {
            self.transmit(now, priority, |order| out.push(order));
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
                unicast.peers.iter().for_each(|peer| out(to(peer.address, path.interface, hop_limit)));
            }
        }
        self.tell_a_successor(now, out);
    }

    /// Only now and then: a successor may know a little less than we do.
    #[inline]
    pub(super) fn tell_a_successor(&mut self, now: Instant, out: impl FnOnce(Action)) {
        if self.authenticity.is_worth_telling(now) {
            out(Action::Remember(self.name.clone(), self.known_state()));
        }
    }

    /// `notify_priority_changes`; before the state that the change may lead to is told.
    pub(super) fn tell_changed_priority(&mut self, before: Priority, out: &mut Vec<Action>) {
        let state = self.known_state();
        if before != self.conditions.priority && state != State::Init && self.settings.notify.priority_changes
        {
            self.notify(NoticeKind::PriorityChanged(state), out);
        }
    }

    /// `fifo_write_vrrp_states_on_reload`.
    pub fn tell_kept_state(&mut self, out: &mut Vec<Action>) {
        if self.state() != State::Init {
            self.notify(NoticeKind::Kept(self.known_state()), out);
        }
    }

    /// Tells the hooks; a state that they know of already is not told again.
    pub(super) fn notify(&mut self, kind: NoticeKind, out: &mut Vec<Action>) {
        if self.is_withheld && kind == NoticeKind::Entered(State::Master) {
            // Nobody can reach it yet.
            return;
        }
        if let NoticeKind::Entered(state) = kind
            && self.told.replace(state) == Some(state)
            && !std::mem::take(&mut self.tells_again)
        {
            // Only after a predecessor's death: its hooks have been told already.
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

/// Time for so many groups of adverts; less than half of the interval.
fn lead(groups: usize, interval: Duration) -> Duration {
    /// Where intervals are long enough.
    const A_GROUP: Duration = Duration::from_millis(2);
    const PLACES: u32 = 64;
    let (place, round) = (groups as u32 % PLACES, groups as u32 / PLACES);
    // Two groups at the very same time would be taken for one, and moved again.
    A_GROUP.min(interval / (2 * PLACES)) * place + Duration::from_nanos(round.into())
}

/// The configuration keeps to one family and to what fits a packet; what does not is left out rather than sent wrong.
pub(super) fn listed(settings: &VrrpInstance) -> Addresses {
    let list = settings.addresses.iter().map(|address| address.prefix.address());
    Addresses::new(settings.family, list.take(Addresses::MAX))
        .unwrap_or_else(|| Addresses::none(settings.family))
}

/// The form of checksum that we send.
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

/// The group that an old unicast checksum may name.
pub(super) fn old_group(settings: &VrrpInstance) -> Option<Ipv4Addr> {
    match &settings.transport {
        Transport::Unicast(unicast) => match unicast.old_checksum {
            OldChecksum::Accepted(group) | OldChecksum::Sent(group) => Some(group),
            OldChecksum::Never => None,
        },
        Transport::Multicast { .. } => None,
    }
}
