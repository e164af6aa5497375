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

/// The VRRP state machine of one `vrrp_instance`.
#[derive(Debug)]
pub struct Instance {
    pub(super) settings: Arc<VrrpInstance>,
    pub(super) name: Arc<str>,
    //=> advertised_addresses
    pub(super) listed: Addresses,
    pub(super) conditions: Circumstances,
    pub(super) phase: Phase,
    /// The reason for the last state change.
    pub(super) reason: Reason,
    /// The advert interval of the last master (VRRPv3 adopts it), or the instance's own if there was none.
    pub(super) master_interval: AdvertInterval,
    pub(super) master: Option<(IpAddr, Priority)>,
    //=> advert_cache
    pub(super) last_heard: LastHeard,
    /// The priority of the last master, however long ago it advertised.
    pub(super) last_master: Option<Priority>,
    pub(super) counters: Tally,
    //=> log_limiter
    pub(super) remarks: Remarks,
    pub(super) conflicts: Conflicts,
    /// The takeover alerts that are currently raised.
    //=> alerts
    pub(super) troubles: Vec<Trouble>,
    //=> authenticator
    pub(super) authenticity: Authenticity,
    /// The IPv4 identification of the last advert.
    pub(super) id: u16,
    /// End of `vrrp_startup_delay`.
    pub(super) quiet_until: Instant,
    /// The state that was last notified.
    //=> notified
    pub(super) told: Option<State>,
    /// The previous worker died before it started the notify scripts for the `notified` state.
    //=> must_renotify
    pub(super) tells_again: bool,
    /// The instance is in a sync group, which decides when it may become MASTER.
    pub(super) grouped: bool,
    /// The VIPs are not added in MASTER, because services must start first.
    pub(super) is_withheld: bool,
    /// Whether the instance needs an etcd lease to be MASTER, and has one.
    pub(super) lease: Permission,
}

impl Instance {
    /// Creates an instance in INIT.
    ///
    /// Until `quiet_until`, received adverts are ignored and no timer starts.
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

    /// Returns the instance's configuration.
    pub fn settings(&self) -> &Arc<VrrpInstance> {
        &self.settings
    }

    /// Returns the state of the election. See also [`Self::known_state`].
    pub fn state(&self) -> State {
        match self.phase {
            Phase::Init => State::Init,
            Phase::Fault => State::Fault,
            Phase::Backup(_) => State::Backup,
            Phase::Master(_) => State::Master,
        }
    }

    /// Returns the reason for the last state change.
    pub fn reason(&self) -> Reason {
        self.reason
    }

    /// Returns the effective priority.
    pub fn priority(&self) -> Priority {
        self.conditions.priority
    }

    /// Returns the packet and transition counters.
    pub fn counters(&self) -> Counters {
        self.counters.counters()
    }

    /// Resets all counters to 0.
    pub fn clear_counters(&mut self) {
        self.counters = Tally::default();
    }

    /// Returns the interface for adverts; `None` if there is no path or the routing table chooses.
    //=> advert_interface
    pub fn leaves_by(&self) -> Option<IfIndex> {
        self.conditions.path.as_ref().and_then(|path| path.interface)
    }

    /// Returns the source address of adverts, if there is one.
    pub fn source(&self) -> Option<IpAddr> {
        self.conditions.path.as_ref().map(|path| path.source)
    }

    /// Returns the address and priority of the master that the instance follows.
    pub fn master(&self) -> Option<(IpAddr, Priority)> {
        self.master.filter(|_| !self.waits_for_lease())
    }

    /// Returns the priority of the last master that the instance followed, even if that master is gone.
    pub fn last_master(&self) -> Option<Priority> {
        self.last_master
    }

    /// Returns the interval on which the master-down timer is based: the last master's, or the instance's
    /// own.
    pub fn master_interval(&self) -> AdvertInterval {
        self.master_interval
    }

    /// Returns the replay-protection state for a restarted worker.
    //=> replay_state
    pub fn memory(&self) -> Memory {
        self.authenticity.memory()
    }

    /// Records the wall-clock time at [`Instant::ZERO`], since the Unix epoch.
    pub fn set_clock(&mut self, unix_at_zero: Duration) {
        self.authenticity.set_clock(unix_at_zero);
    }

    /// Returns the reasons for the FAULT state.
    pub fn faults(&self) -> &[Fault] {
        &self.conditions.faults
    }

    /// Whether the instance will enter FAULT as soon as its services have stopped.
    pub fn defers_fault(&self) -> bool {
        self.conditions.defers_fault
    }

    /// Whether `conditions` equal the instance's current conditions.
    //=> has_conditions
    pub fn is_in(&self, conditions: &Circumstances) -> bool {
        self.conditions == *conditions
    }

    /// Returns when the instance last advertised; `None` if it is not MASTER.
    pub fn last_advert(&self) -> Option<Instant> {
        match self.phase {
            Phase::Master(master) => Some(master.last_advert),
            Phase::Init | Phase::Fault | Phase::Backup(_) => None,
        }
    }

    /// Returns when to call [`Self::due`]; `None` means never.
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

    /// Applies changed conditions, which may change the state.
    pub fn update(&mut self, now: Instant, conditions: Circumstances, out: &mut Vec<Action>) {
        self.give_up_if_stalled(now, out);
        self.notice_stall(now);
        self.adopt(now, conditions, out);
    }

    //=> apply_conditions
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

    /// Runs the timers that have expired. Calling it before the deadline does nothing.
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

    /// Resigns and runs for election again, because another program removed a VIP.
    pub fn address_lost(&mut self, now: Instant, out: &mut Vec<Action>) {
        if !matches!(self.phase, Phase::Master(_)) {
            return;
        }
        warn!(instance = %self.name, "a virtual address was removed by someone else; returning to BACKUP");
        self.resign(now, Reason::AddressRemoved, out);
    }

    /// Resigns and runs for election again, because another program removed a virtual route or rule.
    pub fn routing_lost(&mut self, now: Instant, lost: &Routing, out: &mut Vec<Action>) {
        if !matches!(self.phase, Phase::Master(_)) {
            return;
        }
        warn!(instance = %self.name, "virtual {lost} was removed by someone else; returning to BACKUP");
        self.resign(now, Reason::AddressRemoved, out);
    }

    /// Applies new settings for the same virtual router, and keeps the state.
    ///
    /// [`Self::retire`] must already have removed what is no longer configured.
    pub fn reconfigure(
        &mut self,
        now: Instant,
        settings: Arc<VrrpInstance>,
        conditions: Circumstances,
        out: &mut Vec<Action>,
    ) {
        // A stall is judged by the old interval, which the peers have been using.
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

    /// Whether `master_interval` was learnt from a master and stays valid. Only VRRPv3 learns the interval.
    fn has_learnt(&self, version: Version) -> bool {
        let follows = matches!(self.phase, Phase::Backup(_)) && self.master.is_some();
        follows && version == Version::V3 && self.settings.version() == Version::V3
    }

    /// Shuts the instance down (RFC 9568 §6.4.3). A master sends priority 0 first.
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

    /// Whether `vrrp_startup_delay` is still running, during which received packets are ignored.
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

    /// Leaves INIT (RFC 9568 §6.4.1). An address owner becomes MASTER at once, unless it has `state BACKUP`
    /// or had yielded before a restart of the worker. All other instances enter BACKUP.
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
        // A peer whose neighbour entry for this node expired during the fault could not send its adverts
        // here.
        out.extend(reintroduce.map(|own| Action::Announce { addresses: Arc::new([own]), repeat: 1 }));
        self.master_interval = self.settings.advert_interval;
        self.enter_backup(now, Wait::MasterDown, Reason::Recovered, out);
    }

    /// Enters MASTER (RFC 9568 §6.4.2). The advert comes first, so that peers learn of it before any slow
    /// action runs.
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

    /// Returns the reason for becoming MASTER as text for the log.
    //=> describe_claim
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

    /// Returns the reason for becoming MASTER for status output.
    fn reason_to_claim(&self, now: Instant) -> Reason {
        let Phase::Backup(backup) = self.phase else { return Reason::Start };
        let last = self.master.map(|(from, _)| from);
        if now < backup.since + self.wait(backup.wait) {
            // The timer of another member of the sync group has expired.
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

    //=> enter_master_phase
    pub(super) fn start_mastership(&mut self, now: Instant, last_advert: Instant) {
        self.master = None;
        if self.conditions.duty == Duty::Hold {
            // A hold ends when the instance becomes MASTER.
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

    /// Moves a master to FAULT. It sends priority 0 if any interface can still carry it, whatever the fault.
    fn fail(&mut self, now: Instant, before: Circumstances, out: &mut Vec<Action>) {
        self.give_up(now, before, out);
        self.enter_fault(out);
    }

    /// Sends priority 0 and removes the resources that were added under the conditions `before`.
    //=> release_under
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
