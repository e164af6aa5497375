//! The state machine of one virtual router (RFC 9568 §6.4): start, deadlines, circumstances, end.
//!
//! What it does with a received packet stands in `hear`.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::{InitialState, Transport, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, IfIndex, Instant, Priority, Version, WirePriority};
use vrrpd_model::units::{master_down, skew};

use super::announce::Bursts;
use super::authenticity::{Authenticity, Memory};
use super::conflict::Conflicts;
use super::counters::Tally;
use super::duty::DEFERRED_PRIORITY;
use super::last_heard::LastHeard;
use super::leased::{ASKING, Permission};
use super::phase::{Backup, Master, Phase, Wait};
use super::remarks::Remarks;
use super::say::listed;
use super::{Action, Circumstances, Counters, Duty, Fault, NoticeKind, Reason, Routing, State, Trouble};
use crate::packet::Addresses;

/// One virtual router of this host.
#[derive(Debug)]
pub struct Instance {
    pub(super) settings: Arc<VrrpInstance>,
    pub(super) name: Arc<str>,
    pub(super) listed: Addresses,
    pub(super) conditions: Circumstances,
    pub(super) phase: Phase,
    /// Why it is in that phase.
    pub(super) reason: Reason,
    /// Interval of the master that was heard last (VRRPv3 learns it), our own when there was none.
    pub(super) master_interval: AdvertInterval,
    pub(super) master: Option<(IpAddr, Priority)>,
    pub(super) last_heard: LastHeard,
    /// Of the master that was heard last, however long ago.
    pub(super) last_master: Option<Priority>,
    pub(super) counters: Tally,
    pub(super) remarks: Remarks,
    pub(super) conflicts: Conflicts,
    /// Those of its takeover that operators were told of.
    pub(super) troubles: Vec<Trouble>,
    pub(super) authenticity: Authenticity,
    /// IPv4 identification of the next advert.
    pub(super) id: u16,
    /// End of `vrrp_startup_delay`.
    pub(super) quiet_until: Instant,
    /// State that the hooks were last told of.
    pub(super) told: Option<State>,
    /// A predecessor died before the hooks of that state were started.
    pub(super) tells_again: bool,
    /// In a sync group, which decides when it may claim.
    pub(super) grouped: bool,
    /// Services have to run before its addresses come, and do not.
    pub(super) is_withheld: bool,
    /// Whether a store has to permit that it is MASTER, and does.
    pub(super) lease: Permission,
}

impl Instance {
    /// An instance in INIT that has done nothing yet.
    ///
    /// Received adverts are ignored and waiting times begin no earlier than `quiet_until`.
    pub fn new(settings: Arc<VrrpInstance>, quiet_until: Instant) -> Self {
        let priority = settings.priority;
        Self {
            name: settings.name.as_str().into(),
            listed: listed(&settings),
            conditions: Circumstances {
                path: None,
                faults: vec![Fault::NoSource],
                defers_fault: false,
                abstains: false,
                waiting: false,
                priority,
                duty: Duty::Ordinary,
                way_out: None,
            },
            phase: Phase::Init,
            reason: Reason::Start,
            master_interval: settings.advert_interval,
            master: None,
            last_heard: LastHeard::default(),
            last_master: None,
            counters: Tally::default(),
            remarks: Remarks::new(),
            conflicts: Conflicts::default(),
            troubles: Vec::new(),
            authenticity: Authenticity::new(&settings),
            id: 0,
            quiet_until,
            told: None,
            tells_again: false,
            grouped: false,
            is_withheld: false,
            lease: Permission::default(),
            settings,
        }
    }

    /// Its part of the configuration.
    pub fn settings(&self) -> &Arc<VrrpInstance> {
        &self.settings
    }

    /// The state that people know.
    pub fn state(&self) -> State {
        match self.phase {
            Phase::Init => State::Init,
            Phase::Fault => State::Fault,
            Phase::Backup(_) => State::Backup,
            Phase::Master(_) => State::Master,
        }
    }

    /// Why it is in that state.
    pub fn reason(&self) -> Reason {
        self.reason
    }

    /// Effective priority.
    pub fn priority(&self) -> Priority {
        self.conditions.priority
    }

    /// What was counted.
    pub fn counters(&self) -> Counters {
        self.counters.counters()
    }

    /// Counts from 0 again.
    pub fn clear_counters(&mut self) {
        self.counters = Tally::default();
    }

    /// Where its adverts leave: an interface, or wherever the routing table says.
    pub fn leaves_by(&self) -> Option<IfIndex> {
        self.conditions.path.as_ref().and_then(|path| path.interface)
    }

    /// The address that its adverts leave from, if there is a way for them.
    pub fn source(&self) -> Option<IpAddr> {
        self.conditions.path.as_ref().map(|path| path.source)
    }

    /// The master that it follows, and that one's priority.
    pub fn master(&self) -> Option<(IpAddr, Priority)> {
        self.master.filter(|_| !self.waits_for_lease())
    }

    /// The priority of the master that it followed last, also when it follows none.
    pub fn last_master(&self) -> Option<Priority> {
        self.last_master
    }

    /// The interval by which it waits for a master: that of the one heard last, or its own.
    pub fn master_interval(&self) -> AdvertInterval {
        self.master_interval
    }

    /// What a successor must know of the packets sent and heard.
    pub fn memory(&self) -> Memory {
        self.authenticity.memory()
    }

    /// The wall clock was set: `unix_at_zero` is its time, since the Unix epoch, at [`Instant::ZERO`].
    pub fn set_clock(&mut self, unix_at_zero: Duration) {
        self.authenticity.set_clock(unix_at_zero);
    }

    /// Why it is in FAULT.
    pub fn faults(&self) -> &[Fault] {
        &self.conditions.faults
    }

    /// Whether it will enter FAULT as soon as its services have stopped.
    pub fn defers_fault(&self) -> bool {
        self.conditions.defers_fault
    }

    /// Whether these are the circumstances that it knows of.
    pub fn is_in(&self, circumstances: &Circumstances) -> bool {
        self.conditions == *circumstances
    }

    /// When it advertised last; `None` when it is not master.
    pub fn last_advert(&self) -> Option<Instant> {
        match self.phase {
            Phase::Master(master) => Some(master.last_advert),
            Phase::Init | Phase::Fault | Phase::Backup(_) => None,
        }
    }

    /// When to call [`Self::due`]; `None` means never.
    pub fn deadline(&self) -> Option<Instant> {
        match &self.phase {
            Phase::Init | Phase::Fault => None,
            Phase::Backup(_) if !self.may_serve() && self.master.is_none() => None,
            Phase::Backup(backup) if self.waits_for_lease() => backup.loser_ends,
            Phase::Backup(backup) => Some(backup.since + self.wait(backup.wait)),
            Phase::Master(master) if master.listening => Some(master.next_advert),
            Phase::Master(master) => Instant::earliest(&[master.bursts.deadline(), Some(master.next_advert)]),
        }
    }

    /// Takes note of changed circumstances and acts on them.
    pub fn update(&mut self, now: Instant, conditions: Circumstances, out: &mut Vec<Action>) {
        self.give_up_if_stalled(now, out);
        self.notice_stall(now);
        self.adopt(now, conditions, out);
    }

    fn adopt(&mut self, now: Instant, conditions: Circumstances, out: &mut Vec<Action>) {
        self.last_heard.forget();
        if conditions.priority != self.conditions.priority && self.phase != Phase::Init {
            info!(
                instance = %self.name,
                "Changing effective priority from {} to {}", self.conditions.priority, conditions.priority
            );
        }
        let before = std::mem::replace(&mut self.conditions, conditions);
        self.tell_changed_priority(before.priority, out);
        if self.conditions.defers_fault && !before.defers_fault {
            warn!(instance = %self.name, "a tracked object has failed; stopping the services before entering FAULT");
        }
        let (faulty, waiting) = (!self.conditions.faults.is_empty(), self.conditions.waiting);
        match self.phase {
            Phase::Init | Phase::Backup(_) if faulty => self.enter_fault(out),
            Phase::Master(_) if faulty => self.fail(now, before, out),
            Phase::Init if !waiting => self.leave_init(now, out),
            Phase::Fault if !faulty && !waiting => self.leave_fault(now, out),
            Phase::Master(_) if !self.may_serve() => self.leave_for_maintenance(now, before, out),
            Phase::Master(_) => self.follow_path(now, &before, out),
            Phase::Backup(_) if !before.may_serve() && self.may_serve() => {
                self.rejoin_election(now, before.duty)
            }
            Phase::Init | Phase::Fault | Phase::Backup(_) => {}
        }
    }

    /// The deadline has passed; calling it earlier does nothing.
    pub fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.give_up_if_stalled(now, out);
        self.end_old_conflicts(now, out);
        match self.phase {
            Phase::Init | Phase::Fault => {}
            Phase::Backup(_) if self.replaces().is_some() => self.miss_loser(now),
            Phase::Backup(_) if !self.is_due_to_claim(now) => self.miss_master(now),
            Phase::Backup(_) => self.claim(now, out),
            Phase::Master(_) => {
                self.notice_stall(now);
                self.advertise_if_due(now, out);
                self.announce_if_due(now, out);
            }
        }
    }

    /// Somebody else removed a virtual address that we hold: gives everything up and runs for it again.
    pub fn address_lost(&mut self, now: Instant, out: &mut Vec<Action>) {
        if !matches!(self.phase, Phase::Master(_)) {
            return;
        }
        warn!(instance = %self.name, "a virtual address was removed by someone else; returning to BACKUP");
        self.resign(now, Reason::AddressRemoved, out);
    }

    /// Somebody else removed a virtual route or rule that we hold: as [`Self::address_lost`].
    pub fn routing_lost(&mut self, now: Instant, lost: &Routing, out: &mut Vec<Action>) {
        if !matches!(self.phase, Phase::Master(_)) {
            return;
        }
        warn!(instance = %self.name, "virtual {lost} was removed by someone else; returning to BACKUP");
        self.resign(now, Reason::AddressRemoved, out);
    }

    /// Runs from now on with other settings for the same virtual router, in whatever state it is.
    ///
    /// What is no longer configured must have been taken away by [`Self::retire`].
    pub fn reconfigure(
        &mut self,
        now: Instant,
        settings: Arc<VrrpInstance>,
        conditions: Circumstances,
        out: &mut Vec<Action>,
    ) {
        // The interval that we and our peers have run with says whether we were silent for too long.
        let listening = self.notice_stall(now);
        self.name = settings.name.as_str().into();
        self.listed = listed(&settings);
        if !self.has_learnt(settings.version()) {
            self.master_interval = settings.advert_interval;
        }
        if settings.authentication != self.settings.authentication
            || settings.transport != self.settings.transport
        {
            self.authenticity.reconfigure(&settings);
        }
        self.change_accept_mode(&settings, out);
        self.settings = settings;
        self.adopt(now, conditions, out);
        if let Phase::Master(master) = self.phase
            && !listening
        {
            let bursts = master.bursts.rescheduled(now, &self.settings.announce);
            self.phase = Phase::Master(Master { bursts, ..master });
            self.advertise(now, out);
        }
    }

    /// Whether the interval that counts is a master's: VRRPv2 knows only its own.
    fn has_learnt(&self, version: Version) -> bool {
        let follows = matches!(self.phase, Phase::Backup(_)) && self.master.is_some();
        follows && version == Version::V3 && self.settings.version() == Version::V3
    }

    /// Ends for good (RFC 9568 §6.4.3, Shutdown): a master sends a release first.
    pub fn end(&mut self, now: Instant, why: NoticeKind, out: &mut Vec<Action>) {
        self.end_all_conflicts(out);
        self.end_all_troubles(out);
        if let Phase::Master(_) = self.phase {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
        }
        self.phase = Phase::Init;
        self.reason = Reason::Stop;
        self.notify(why, out);
    }

    /// Whether received packets are still to be ignored (`vrrp_startup_delay`).
    pub(super) fn is_quiet(&self, now: Instant) -> bool {
        now < self.quiet_until
    }

    pub(super) fn wait(&self, wait: Wait) -> Duration {
        let (priority, interval) = (self.conditions.priority, self.master_interval);
        match wait {
            Wait::MasterDown => master_down(priority, interval, self.settings.down_timer_adverts),
            Wait::Skew => skew(priority, interval),
            Wait::Others => self.chance_of_others(),
            Wait::Deferred => skew(priority.min(Priority::clamped(DEFERRED_PRIORITY)), interval),
            Wait::Asker => self.wait(Wait::MasterDown) + ASKING,
            Wait::OwnInterval => self.settings.advert_interval.duration(),
        }
    }

    /// RFC 9568 §6.4.1. An owner claims at once, everybody else listens first; so does the successor of an owner that
    /// had yielded to another, and an owner with `state BACKUP`.
    fn leave_init(&mut self, now: Instant, out: &mut Vec<Action>) {
        let is_new = matches!(self.told, None | Some(State::Init));
        let is_owner = self.settings.priority.is_owner();
        let is_ordinary = self.conditions.duty == Duty::Ordinary && self.may_serve() && !self.lacks_lease();
        if !(is_new && is_owner && is_ordinary && self.settings.initial_state == InitialState::Master) {
            self.enter_backup(now, Wait::MasterDown, Reason::Start, out);
        } else if self.is_quiet(now) {
            let since = self.quiet_until;
            self.phase = Phase::Backup(Backup::waiting(since, Wait::OwnInterval));
        } else if self.grouped {
            self.enter_backup(now, Wait::OwnInterval, Reason::Start, out);
        } else {
            self.become_master(now, out);
        }
    }

    fn leave_fault(&mut self, now: Instant, out: &mut Vec<Action>) {
        let reintroduce = match (&self.settings.transport, &self.conditions.path) {
            (Transport::Unicast(_), Some(path)) => path.own_announcement,
            _ => None,
        };
        // A peer that forgot our link-layer address while we were cut off could not send us its adverts.
        out.extend(reintroduce.map(|own| Action::Announce { addresses: Arc::new([own]), repeat: 1 }));
        self.master_interval = self.settings.advert_interval;
        self.enter_backup(now, Wait::MasterDown, Reason::Recovered, out);
    }

    /// RFC 9568 §6.4.2, Active_Down_Timer: the advert first, so that others learn of it before anything slow happens.
    pub(super) fn become_master(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.master_interval = self.settings.advert_interval;
        let why = self.why_claim();
        self.reason = self.reason_to_claim(now);
        self.start_mastership(now, now);
        self.counters.became_master += 1;
        self.send(now, WirePriority::Is(self.conditions.priority), out);
        self.log_mastership(&why);
        self.take_addresses(out);
        self.notify(NoticeKind::Entered(State::Master), out);
    }

    /// For people, when our turn has come.
    fn why_claim(&self) -> String {
        match (self.phase, self.master) {
            (Phase::Backup(Backup { wait: Wait::Skew, .. }), Some((from, _))) => {
                format!("{from} stepped down")
            }
            (Phase::Backup(Backup { wait: Wait::Others | Wait::Deferred | Wait::Asker, .. }), _) => {
                "nobody else took over".to_owned()
            }
            (Phase::Backup(_), Some((from, _))) => format!("no better master is heard; the last was {from}"),
            (Phase::Backup(_), None) => "no better master is heard".to_owned(),
            (Phase::Init | Phase::Fault | Phase::Master(_), _) => "address owner".to_owned(),
        }
    }

    /// The same for programs.
    fn reason_to_claim(&self, now: Instant) -> Reason {
        let Phase::Backup(backup) = self.phase else { return Reason::Start };
        let last = self.master.map(|(from, _)| from);
        if now < backup.since + self.wait(backup.wait) {
            // It was another member's turn.
            return Reason::Group;
        }
        match (backup.wait, last) {
            (Wait::Skew, Some(from)) => Reason::Release(from),
            (Wait::OwnInterval, _) => Reason::Start,
            (Wait::Skew | Wait::Others | Wait::Deferred | Wait::Asker | Wait::MasterDown, _) => {
                match backup.loser {
                    Some((from, priority)) => Reason::Preempted(from, priority),
                    None => Reason::Silence(now.since(backup.since), last),
                }
            }
        }
    }

    pub(super) fn start_mastership(&mut self, now: Instant, last_advert: Instant) {
        self.master = None;
        if self.conditions.duty == Duty::Hold {
            // What it was held for is over.
            self.conditions.duty = Duty::Ordinary;
        }
        self.remarks.forget();
        self.phase = Phase::Master(Master {
            last_advert,
            asleep: Duration::ZERO,
            next_advert: last_advert + self.settings.advert_interval.duration(),
            listening: false,
            bursts: Bursts::after_first(now, &self.settings.announce),
            answered: None,
        });
    }

    /// A master that cannot go on: others are told at once where there is still a way to, whatever the fault.
    fn fail(&mut self, now: Instant, before: Circumstances, out: &mut Vec<Action>) {
        self.give_up(now, before, out);
        self.enter_fault(out);
    }

    /// What was held is that of the circumstances `before`.
    pub(super) fn give_up(&mut self, now: Instant, before: Circumstances, out: &mut Vec<Action>) {
        let conditions = std::mem::replace(&mut self.conditions, before);
        self.send_release(now, conditions.way_out, out);
        self.withdraw(out);
        self.conditions = conditions;
    }

    fn enter_fault(&mut self, out: &mut Vec<Action>) {
        let why = self.conditions.faults.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        self.phase = Phase::Fault;
        self.reason = Reason::Fault;
        self.master = None;
        self.remarks.forget();
        warn!(instance = %self.name, reason = %why, "Entering FAULT STATE");
        self.notify(NoticeKind::Entered(State::Fault), out);
        self.end_all_conflicts(out);
    }

    pub(super) fn enter_backup(&mut self, now: Instant, wait: Wait, why: Reason, out: &mut Vec<Action>) {
        self.reason = why;
        let first = self.phase == Phase::Init;
        let since = now.max(self.quiet_until);
        self.phase = Phase::Backup(Backup::waiting(since, wait));
        self.remarks.forget();
        info!(instance = %self.name, "Entering BACKUP STATE{}", if first { " (init)" } else { "" });
        self.notify(NoticeKind::Entered(State::Backup), out);
        self.end_conflicts_of_master(out);
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }
}

#[cfg(test)]
#[path = "instance_tests.rs"]
mod tests;

#[cfg(test)]
pub(super) use tests::{settings as test_settings, well as test_conditions};
