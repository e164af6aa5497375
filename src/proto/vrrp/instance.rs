//! The state machine of one virtual router (RFC 9568 §6.4), with keepalived's extensions and vrrpd's own.

use std::fmt::Display;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, info, warn};
use vrrpd_model::config::{InitialState, OldChecksum, Preemption, Transport, VrrpInstance};
use vrrpd_model::units::{
    AdvertInterval, IfIndex, IfName, Instant, Priority, Version, WirePriority, master_down, skew,
};

use super::action::{Action, Announcement, Notice, NoticeKind, Subject, Transmission};
use super::advert_cache::AdvertCache;
use super::advert_watch::{AdvertWatch, Adverts};
use super::alert::TakeoverAlert;
use super::announce::Bursts;
use super::authenticator::{Authenticator, ReplayState};
use super::conditions::{Fault, InstanceConditions, Path, ReleasePath};
use super::conflict::{Claimant, Conflict, Difference};
use super::conflicts::{Confirmation, Conflicts, Timing};
use super::counters::{CompactCounters, Counters};
use super::log_limiter::{PacketLogLimiter, PacketMessage};
use super::peer_check::{PeerError, peer_error};
use super::phase::{Backup, LeaseStatus, Master, Phase, Wait};
use super::reason::Reason;
use super::rejected::{RejectReason, Rejected, Rejection};
use super::resources::{HeldResources, InterfaceAddress, Routing, without};
use super::sighting::{Evidence, Sighting};
use super::state::{AdminState, ResumeState, State};
use super::switchover_role::SwitchoverRole;
use crate::packet::vrrp::{ReceivedAdvert, decode, peek, stated_interval};
use crate::packet::{
    Addresses, Advert, ChecksumForm, Claim, Datagram, DecodeError, Freshness, HeaderError,
    RequiredAuthentication, Requirements, format_addresses,
};

/// Minimum time between two answers to lower-priority or priority 0 adverts.
const ANSWER_GAP: Duration = Duration::from_millis(10);

/// Minimum time that this node waits after releasing its VIPs before it takes them back. With short advert intervals,
/// the protocol's own delay is too short for a busy peer to take over.
const MIN_HANDOVER_TIME: Duration = Duration::from_millis(250);

/// The priority from which a node computes its skew time when the peer that it switched over to has failed. Healthy
/// backups then take over before this node, and backups with failed services (priority 1) after it.
const DEFERRED_PRIORITY: i64 = 5;

/// How long the holder of the etcd lease ignores another master's adverts. After that the other master is
/// assumed not to use etcd, and the ordinary election decides.
const LEASELESS_MASTER_TIMEOUT: Duration = Duration::from_secs(10);

/// Extra time that a peer gets to acquire the etcd lease after it has won the VRRP election.
const LEASE_ACQUIRE_TIME: Duration = Duration::from_secs(1);

/// The source address and priority of another VRRP router.
type Peer = (IpAddr, Priority);

/// The VRRP state machine of one `vrrp_instance`.
#[derive(Debug)]
pub struct Instance {
    settings: Arc<VrrpInstance>,
    name: Arc<str>,
    advertised_addresses: Addresses,
    conditions: InstanceConditions,
    phase: Phase,
    /// The reason for the last state change.
    reason: Reason,
    /// The advert interval of the last master (VRRPv3 adopts it), or the instance's own if there was none.
    master_interval: AdvertInterval,
    master: Option<Peer>,
    advert_cache: AdvertCache,
    /// The priority of the last master, however long ago it advertised.
    last_master: Option<Priority>,
    counters: CompactCounters,
    log_limiter: PacketLogLimiter,
    conflicts: Conflicts,
    /// The lease, fencing and service alerts that are currently raised.
    alerts: Vec<TakeoverAlert>,
    authenticator: Authenticator,
    /// The IPv4 identification field of the last advert.
    id: u16,
    /// End of `vrrp_startup_delay`.
    quiet_until: Instant,
    /// The state that was last reported to the notify scripts.
    notified: Option<State>,
    /// Whether the next state is notified even if it equals `notified`: the previous VRRP process had yet to start the
    /// scripts, or a reload gives the instance a name that was last notified with another state.
    must_renotify: bool,
    /// Whether the instance is in a sync group, which decides when it may become MASTER.
    grouped: bool,
    /// Whether the VIPs are withheld even in MASTER, because services must start first.
    is_withheld: bool,
    /// Whether the instance needs an etcd lease to be MASTER and, if so, whether it holds one.
    lease: LeaseStatus,
    switchover_role: SwitchoverRole,
    is_from_reload: bool,
}

/// How a member of a sync group leaves MASTER after another member has left it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepDown {
    /// Leave MASTER without a priority 0 advert, because a higher-priority router is MASTER already.
    Silent,
    /// The whole sync group resigns. Each member sends a priority 0 advert, and becomes MASTER again after its skew
    /// time unless a peer takes over.
    Resign,
}

/// Methods that create a VRRP instance, query it and change its state.
impl Instance {
    /// Creates an instance in INIT.
    ///
    /// Until `quiet_until`, received adverts are ignored and no timer starts.
    pub fn new(settings: Arc<VrrpInstance>, quiet_until: Instant) -> Self {
        Self {
            name: settings.name.as_str().into(),
            advertised_addresses: addresses_to_advertise(&settings),
            conditions: InstanceConditions {
                path: None,
                faults: vec![Fault::NoSource],
                defers_fault: false,
                abstains: false,
                waiting: false,
                priority: settings.priority,
                admin_state: AdminState::Ordinary,
                release_path: None,
            },
            phase: Phase::Init,
            reason: Reason::Start,
            master_interval: settings.advert_interval,
            master: None,
            advert_cache: AdvertCache::default(),
            last_master: None,
            counters: CompactCounters::default(),
            log_limiter: PacketLogLimiter::default(),
            conflicts: Conflicts::default(),
            alerts: Vec::new(),
            authenticator: Authenticator::new(&settings),
            id: 0,
            quiet_until,
            notified: None,
            must_renotify: false,
            grouped: false,
            is_withheld: false,
            lease: LeaseStatus::default(),
            switchover_role: SwitchoverRole::Idle,
            is_from_reload: false,
            settings,
        }
    }

    pub fn settings(&self) -> &Arc<VrrpInstance> {
        &self.settings
    }

    /// Returns the instance's VRRP state. See also [`Self::reported_state`].
    pub fn state(&self) -> State {
        match self.phase {
            Phase::Init => State::Init,
            Phase::Fault(_) => State::Fault,
            Phase::Backup(_) => State::Backup,
            Phase::Master(_) => State::Master,
        }
    }

    /// Whether the instance is MASTER, even if its VIPs are withheld.
    pub fn is_master(&self) -> bool {
        matches!(self.phase, Phase::Master(_))
    }

    pub fn reason(&self) -> Reason {
        self.reason
    }

    pub fn priority(&self) -> Priority {
        self.conditions.priority
    }

    pub fn counters(&self) -> Counters {
        self.counters.counters()
    }

    pub fn clear_counters(&mut self) {
        self.counters = CompactCounters::default();
    }

    /// Returns the interface for adverts; `None` if it or the source address is missing, or if the routing
    /// table chooses.
    pub fn advert_interface(&self) -> Option<IfIndex> {
        self.conditions.path.as_ref().and_then(|path| path.interface)
    }

    /// Returns the source address of adverts, if there is one.
    pub fn source(&self) -> Option<IpAddr> {
        self.conditions.path.as_ref().map(|path| path.source)
    }

    /// Returns the address and priority of the master that the instance currently accepts.
    pub fn master(&self) -> Option<Peer> {
        self.master.filter(|_| !self.waits_for_lease())
    }

    /// Returns the priority of the last master that the instance accepted, even if that master is gone.
    pub fn last_master(&self) -> Option<Priority> {
        self.last_master
    }

    /// Returns the interval on which the master-down timer is based: the last master's, or the instance's
    /// own.
    pub fn master_interval(&self) -> AdvertInterval {
        self.master_interval
    }

    /// Returns the replay-protection state for a restarted VRRP process.
    pub fn replay_state(&self) -> ReplayState {
        self.authenticator.replay_state()
    }

    /// Records the wall-clock time at [`Instant::ZERO`], since the Unix epoch.
    pub fn set_clock(&mut self, unix_at_zero: Duration) {
        self.authenticator.set_clock(unix_at_zero);
    }

    /// Returns the reasons for the FAULT state.
    pub fn faults(&self) -> &[Fault] {
        &self.conditions.faults
    }

    /// Whether the instance will enter FAULT as soon as its services have stopped.
    pub fn defers_fault(&self) -> bool {
        self.conditions.defers_fault
    }

    /// Whether the instance already has the priority, faults and other election inputs in `conditions`.
    pub fn has_conditions(&self, conditions: &InstanceConditions) -> bool {
        self.conditions == *conditions
    }

    /// Returns when the instance last advertised; `None` if it is not MASTER.
    pub fn last_advert(&self) -> Option<Instant> {
        if let Phase::Master(master) = self.phase { Some(master.last_advert) } else { None }
    }

    /// Returns when to call [`Self::due`]; `None` means never.
    pub fn deadline(&self) -> Option<Instant> {
        match &self.phase {
            Phase::Init | Phase::Fault(_) => None,
            Phase::Backup(_) if !self.may_be_master() && self.master.is_none() => None,
            Phase::Backup(backup) if self.waits_for_lease() => backup.lower_master_until,
            Phase::Backup(backup) => Some(backup.since + self.wait(backup.wait)),
            Phase::Master(master) if master.listening => Some(master.next_advert),
            Phase::Master(master) => Instant::earliest(&[master.bursts.deadline(), Some(master.next_advert)]),
        }
    }

    /// Applies a changed priority, faults or other election inputs, which may change the instance's state.
    pub fn update(&mut self, now: Instant, conditions: InstanceConditions, out: &mut Vec<Action>) {
        self.give_up_if_stalled(now, out);
        self.detect_stall(now);
        self.apply_conditions(now, conditions, out);
    }

    fn apply_conditions(&mut self, now: Instant, conditions: InstanceConditions, out: &mut Vec<Action>) {
        self.advert_cache.invalidate();
        if conditions.priority != self.conditions.priority && self.phase != Phase::Init {
            info!(
                instance = %self.name,
                "Changing effective priority from {} to {}", self.conditions.priority, conditions.priority
            );
        }
        let before = std::mem::replace(&mut self.conditions, conditions);
        self.notify_priority_change(before.priority, out);
        if self.conditions.defers_fault && !before.defers_fault {
            warn!(instance = %self.name, "a tracked object has failed; stopping the services before entering FAULT");
        }
        let (faulty, waiting) = (!self.conditions.faults.is_empty(), self.conditions.waiting);
        match self.phase {
            Phase::Init | Phase::Backup(_) if faulty => self.enter_fault(now, out),
            Phase::Master(_) if faulty => {
                self.release_under(now, before, out);
                self.enter_fault(now, out);
            }
            Phase::Init if !waiting => self.leave_init(now, out),
            Phase::Fault(_) if !faulty && !waiting => self.leave_fault(now, out),
            Phase::Fault(_) if !before.can_advertise() => {
                self.phase = Phase::Fault(self.watch(None, now, self.master_interval))
            }
            Phase::Master(_) if !self.may_be_master() => {
                self.release_under(now, before, out);
                self.enter_backup(now, Wait::MasterDown, Reason::Maintenance, out);
            }
            Phase::Master(_) => self.follow_path(now, &before, out),
            Phase::Backup(_) if !before.may_be_master() && self.may_be_master() => {
                if before.admin_state == AdminState::Maintenance {
                    info!(instance = %self.name, "maintenance mode has ended");
                }
                self.phase = Phase::Backup(Backup::waiting(now.max(self.quiet_until), Wait::MasterDown));
            }
            Phase::Init | Phase::Fault(_) | Phase::Backup(_) => {}
        }
    }

    /// Runs the timers that have expired. Calling it before the deadline does nothing.
    pub fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.give_up_if_stalled(now, out);
        self.end_conflicts(|_, expires_at| now >= expires_at, out);
        out.extend(self.conflicts.take_due_probe(now).map(Action::Probe));
        match self.phase {
            Phase::Init | Phase::Fault(_) => {}
            Phase::Backup(_) if self.preempted_master().is_some() => self.expire_lower_master(now),
            Phase::Backup(_) if !self.is_due_to_claim(now) => self.expire_master(now),
            Phase::Backup(_) => self.claim(now, out),
            Phase::Master(_) => {
                self.detect_stall(now);
                self.advertise_if_due(now, out);
                self.announce_if_due(now, out);
            }
        }
    }

    /// Resigns as MASTER and rejoins the election, because another program removed a VIP.
    pub fn address_lost(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.is_master() {
            warn!(instance = %self.name, "a VIP was removed by another process; returning to BACKUP");
            self.resign(now, Wait::Skew, Reason::AddressRemoved, out);
        }
    }

    /// Resigns as MASTER and rejoins the election, because another program removed a virtual route or rule.
    pub fn routing_lost(&mut self, now: Instant, lost: &Routing, out: &mut Vec<Action>) {
        if self.is_master() {
            warn!(instance = %self.name, "virtual {lost} was removed by another process; returning to BACKUP");
            self.resign(now, Wait::Skew, Reason::AddressRemoved, out);
        }
    }

    /// Applies reloaded settings to a VRRP instance, and keeps its state.
    ///
    /// Call [`Self::retire`] first, which removes the VIPs, routes and rules that are no longer configured.
    pub fn reconfigure(
        &mut self,
        now: Instant,
        settings: Arc<VrrpInstance>,
        conditions: InstanceConditions,
        out: &mut Vec<Action>,
    ) {
        // A stall is judged by the old interval, which the peers have been using.
        let listening = self.detect_stall(now);
        self.name = settings.name.as_str().into();
        self.advertised_addresses = addresses_to_advertise(&settings);
        // Only VRRPv3 learns the interval from a master.
        let stays_v3 = settings.version() == Version::V3 && self.settings.version() == Version::V3;
        if !(stays_v3 && matches!(self.phase, Phase::Backup(_)) && self.master.is_some()) {
            self.master_interval = settings.advert_interval;
        }
        if settings.authentication != self.settings.authentication
            || settings.transport != self.settings.transport
        {
            self.authenticator.reconfigure(&settings);
        }
        if !self.held().is_empty() && settings.blocks_packets() != self.settings.blocks_packets() {
            let change =
                if settings.blocks_packets() { Action::BlockPackets } else { Action::UnblockPackets };
            out.push(change(self.held().into()));
        }
        self.settings = settings;
        self.apply_conditions(now, conditions, out);
        if !listening && let Phase::Master(master) = &mut self.phase {
            master.bursts = master.bursts.rescheduled(now, &self.settings.announce);
            self.advertise(now, out);
        }
        if self.must_renotify && self.phase != Phase::Init {
            self.notify(NoticeKind::Entered(self.reported_state()), out);
        }
    }

    /// Shuts the instance down (RFC 9568 §6.4.3). A master sends priority 0 first.
    pub fn end(&mut self, now: Instant, why: NoticeKind, out: &mut Vec<Action>) {
        self.end_all_conflicts(out);
        // An alert would otherwise stay raised after the instance has stopped.
        for alert in std::mem::take(&mut self.alerts) {
            self.notify_alert(alert, true, out);
        }
        if self.is_master() {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
        }
        self.phase = Phase::Init;
        self.reason = Reason::Stop;
        self.notify(why, out);
    }

    /// Whether `vrrp_startup_delay` is still running, during which received packets are ignored.
    fn is_quiet(&self, now: Instant) -> bool {
        now < self.quiet_until
    }

    fn wait(&self, wait: Wait) -> Duration {
        let (priority, interval) = (self.conditions.priority, self.master_interval);
        match wait {
            Wait::MasterDown => master_down(priority, interval, self.settings.down_timer_adverts),
            Wait::Skew => skew(priority, interval),
            Wait::Handover => self.handover_time(),
            Wait::Deferred => skew(priority.min(Priority::clamped(DEFERRED_PRIORITY)), interval),
            Wait::Challenger => self.wait(Wait::MasterDown) + LEASE_ACQUIRE_TIME,
            Wait::OwnInterval => self.settings.advert_interval.duration(),
        }
    }

    /// Leaves INIT (RFC 9568 §6.4.1). An address owner becomes MASTER at once, unless it has `state BACKUP`
    /// or had yielded before a restart of the VRRP process. All other instances enter BACKUP.
    fn leave_init(&mut self, now: Instant, out: &mut Vec<Action>) {
        let is_new = matches!(self.notified, None | Some(State::Init));
        let is_owner = self.settings.priority.is_owner();
        let is_ordinary = self.conditions.admin_state == AdminState::Ordinary && self.may_claim();
        if !(is_new && is_owner && is_ordinary && self.settings.initial_state == InitialState::Master) {
            self.enter_backup(now, Wait::MasterDown, Reason::Start, out);
        } else if self.is_quiet(now) {
            self.phase = Phase::Backup(Backup::waiting(self.quiet_until, Wait::OwnInterval));
        } else if self.grouped {
            self.enter_backup(now, Wait::OwnInterval, Reason::Start, out);
        } else {
            self.become_master(now, out);
        }
    }

    fn leave_fault(&mut self, now: Instant, out: &mut Vec<Action>) {
        let own = self.conditions.path.as_ref().and_then(|path| path.own_announcement);
        let own = own.filter(|_| matches!(self.settings.transport, Transport::Unicast(_)));
        // A peer whose neighbour entry for this node expired during the fault could not send its adverts
        // here.
        out.extend(own.map(|own| Action::Announce { addresses: Arc::new([own]), repeat: 1 }));
        self.master_interval = self.settings.advert_interval;
        self.enter_backup(now, Wait::MasterDown, Reason::Recovered, out);
    }

    /// Enters MASTER (RFC 9568 §6.4.2). The advert is sent first, so that peers receive it before any slow
    /// action runs.
    fn become_master(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.master_interval = self.settings.advert_interval;
        let why = self.describe_claim();
        self.reason = self.reason_to_claim(now);
        self.enter_master_phase(now, now);
        self.counters.became_master += 1;
        self.send(now, WirePriority::Is(self.conditions.priority), out);
        if self.is_withheld {
            info!(instance = %self.name, reason = %why, "taking over; starting the services before adding the VIPs");
        } else {
            info!(instance = %self.name, reason = %why, "Entering MASTER STATE");
        }
        self.add_resources(out);
        self.notify(NoticeKind::Entered(State::Master), out);
    }

    /// Returns the reason for becoming MASTER as text for the log.
    fn describe_claim(&self) -> String {
        let Phase::Backup(backup) = self.phase else { return "address owner".to_owned() };
        match (backup.wait, self.master) {
            (Wait::Skew, Some((from, _))) => format!("{from} stepped down"),
            (Wait::Handover | Wait::Deferred | Wait::Challenger, _) => "no other node took over".to_owned(),
            (_, Some((from, _))) => {
                format!("no advert from a higher-priority master; the last master was {from}")
            }
            (_, None) => "no advert from a higher-priority master".to_owned(),
        }
    }

    /// Returns the reason for becoming MASTER for status output.
    fn reason_to_claim(&self, now: Instant) -> Reason {
        let Phase::Backup(backup) = self.phase else { return Reason::Start };
        let last = self.master.map(|(from, _)| from);
        if let (SwitchoverRole::Reclaiming, Some((from, priority))) =
            (self.switchover_role, backup.lower_master)
        {
            return Reason::Preempted(from, priority);
        }
        if now < backup.since + self.wait(backup.wait) {
            // The timer of another member of the sync group has expired.
            return Reason::Group;
        }
        match (backup.wait, last, backup.lower_master) {
            (Wait::Skew, Some(from), _) => Reason::Release(from),
            (Wait::OwnInterval, ..) => Reason::Start,
            (.., Some((from, priority))) => Reason::Preempted(from, priority),
            (.., None) => Reason::MasterDown(now.since(backup.since), last),
        }
    }

    fn enter_master_phase(&mut self, now: Instant, last_advert: Instant) {
        self.master = None;
        if self.conditions.admin_state == AdminState::Hold {
            // `Hold` ends when the instance becomes MASTER.
            self.conditions.admin_state = AdminState::Ordinary;
        }
        self.log_limiter.reset();
        self.phase = Phase::Master(Master {
            last_advert,
            asleep: Duration::ZERO,
            next_advert: last_advert + self.settings.advert_interval.duration(),
            listening: false,
            bursts: Bursts::after_first(now, &self.settings.announce),
            answered: None,
        });
    }

    /// Removes the VIPs, routes and rules that the instance held before its conditions changed. First sends a priority
    /// 0 advert, if any interface can still carry it.
    fn release_under(&mut self, now: Instant, before: InstanceConditions, out: &mut Vec<Action>) {
        let conditions = std::mem::replace(&mut self.conditions, before);
        self.send_release(now, conditions.release_path, out);
        self.withdraw(out);
        self.conditions = conditions;
    }

    fn enter_fault(&mut self, now: Instant, out: &mut Vec<Action>) {
        let why = self.conditions.faults.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        self.phase = Phase::Fault(self.watch(self.active_master(), now, self.master_interval));
        self.reason = Reason::Fault;
        self.master = None;
        self.log_limiter.reset();
        warn!(instance = %self.name, reason = %why, "Entering FAULT STATE");
        self.notify(NoticeKind::Entered(State::Fault), out);
        self.end_all_conflicts(out);
    }

    fn enter_backup(&mut self, now: Instant, wait: Wait, why: Reason, out: &mut Vec<Action>) {
        self.reason = why;
        let first = self.phase == Phase::Init;
        self.phase = Phase::Backup(Backup::waiting(now.max(self.quiet_until), wait));
        self.log_limiter.reset();
        info!(instance = %self.name, "Entering BACKUP STATE{}", if first { " (init)" } else { "" });
        self.notify(NoticeKind::Entered(State::Backup), out);
        self.end_conflicts(|conflict, _| conflict.needs_master(), out);
    }
}

/// Starting, and resuming after a restart of the VRRP process.
impl Instance {
    /// Starts the instance. A master resumes without interruption if `saved` holds its state from a VRRP process that
    /// has just died. Otherwise the VIPs, routes and rules in `resources` are removed, in case an earlier run left
    /// them.
    ///
    /// `was_elected` means that the instance had won the election but was still withholding its VIPs until its services
    /// started. `saved` does not show MASTER in that case.
    pub fn start(
        &mut self,
        now: Instant,
        conditions: InstanceConditions,
        resources: HeldResources,
        saved: Option<&ResumeState>,
        was_elected: bool,
        out: &mut Vec<Action>,
    ) {
        let was_master = saved.is_some_and(|saved| was_elected || saved.state == State::Master);
        if was_elected && saved.is_some_and(|saved| saved.state != State::Master) {
            // The previous VRRP process may have died while it was removing the VIPs.
            remove_resources(&resources.routing, &resources.addresses, out);
        }
        if let Some(saved) = saved {
            // `vrrp_startup_delay` applies to the start of the daemon, not to the restart of the VRRP
            // process.
            self.quiet_until = now;
            self.authenticator.restore(&saved.replay);
        }
        self.notified = saved.map(|saved| saved.state);
        self.must_renotify = saved.is_some_and(|saved| saved.is_notify_pending);
        let is_eligible = conditions.faults.is_empty() && conditions.admin_state != AdminState::Maintenance;
        if let Some(saved) = saved.filter(|_| was_master && is_eligible && !self.lacks_lease()) {
            self.conditions = conditions;
            return self.resume(now, saved.last_advert, out);
        }
        if was_master {
            // The instance cannot continue as MASTER, and the previous process did not send priority 0.
            self.conditions.path = conditions.path.clone();
            self.send_release(now, conditions.release_path, out);
        }
        remove_resources(&resources.routing, &resources.addresses, out);
        self.update(now, conditions, out);
    }

    /// Continues as MASTER after a restart of the VRRP process.
    fn resume(&mut self, now: Instant, last_advert: Instant, out: &mut Vec<Action>) {
        if self.is_withheld {
            info!(
                instance = %self.name,
                "Resuming the adverts of the previous VRRP process; the VIPs are withheld until the services \
                 run"
            );
        } else {
            info!(instance = %self.name, "Resuming MASTER STATE of the previous VRRP process");
        }
        self.enter_master_phase(now, last_advert);
        if self.detect_stall(now) {
            self.block(&self.held().into(), out);
        } else {
            self.advertise(now, out);
            self.add_resources(out);
        }
        self.notify(NoticeKind::Entered(self.reported_state()), out);
    }
}

/// Methods that handle received adverts.
impl Instance {
    /// Handles a packet for this virtual router (RFC 9568 §6.4.2, §6.4.3, §7.1). A rejected packet changes no
    /// timer and no state.
    pub fn receive(&mut self, now: Instant, datagram: &Datagram<'_>, out: &mut Vec<Action>) {
        self.advert_cache.invalidate();
        if self.is_quiet(now) || self.phase == Phase::Init || self.is_looped_back(datagram) {
            return;
        }
        if self.state() == State::Fault {
            return self.receive_in_fault(now, datagram);
        }
        let from = datagram.source;
        // Valid or not, a packet that reaches the instance was not dropped by this host.
        self.end_conflicts(|what, _| matches!(what, Conflict::AdvertsBlocked(peer, _) if peer == from), out);
        match decode(datagram, &self.requirements(now, from)) {
            Ok(advert) => self.handle_advert(now, datagram, &advert, out),
            Err(error) => {
                self.counters.rare().count(error);
                if self.log_limiter.admit(now, PacketMessage::Dropped(error)) {
                    let rejected = Rejected { from, error, ours: self.settings.version() };
                    warn!(instance = %self.name, "{rejected}");
                    if let Some(mistake) = RejectReason::of(error) {
                        out.push(Action::Reject(Rejection {
                            name: self.name.clone(),
                            from,
                            reason: mistake,
                        }));
                    }
                }
                self.record_rejected_advert(now, datagram, error, out);
            }
        }
    }

    /// Whether this instance has sent the packet itself, because `unicast_peer` lists one of this host's addresses.
    fn is_looped_back(&self, datagram: &Datagram<'_>) -> bool {
        let Transport::Unicast(unicast) = &self.settings.transport else { return false };
        self.source() == Some(datagram.source)
            && unicast.peers.iter().any(|peer| peer.address == datagram.destination)
    }

    /// Records the sender of a valid advert for [`Self::adverts`], and changes nothing else.
    fn receive_in_fault(&mut self, now: Instant, datagram: &Datagram<'_>) {
        if let Ok(advert) = decode(datagram, &self.requirements(now, datagram.source))
            && peer_error(&self.settings, datagram, advert.freshness).is_none()
        {
            let sender = match advert.priority {
                WirePriority::Is(priority) => Some((datagram.source, priority)),
                WirePriority::Release => None,
            };
            self.phase = Phase::Fault(self.watch(sender, now, advert.interval));
        }
    }

    /// Returns whether another router is advertising as MASTER.
    pub fn adverts(&self, now: Instant) -> Adverts {
        let rejects_some = || self.conflicts().any(|(_, conflict)| conflict.shows_holder());
        // The safe order for a move to unicast recreates the instance in maintenance, before the master has the edit.
        let may_be_ahead = self.is_from_reload
            && self.conditions.admin_state == AdminState::Maintenance
            && self.reason == Reason::Start
            && self.last_master.is_none();
        match self.accepted_adverts(now) {
            Adverts::Absent if may_be_ahead || rejects_some() => Adverts::Unknown,
            adverts => adverts,
        }
    }

    /// Records that a reload has created the instance, so that its peers may still have other settings.
    pub fn mark_from_reload(&mut self) {
        self.is_from_reload = true;
    }

    fn accepted_adverts(&self, now: Instant) -> Adverts {
        match self.phase {
            Phase::Fault(watch) if self.conditions.can_advertise() => watch.at(now),
            Phase::Init | Phase::Fault(_) => Adverts::Unknown,
            Phase::Backup(Backup { lower_master, lower_master_until: Some(until), .. }) if now < until => {
                AdvertWatch::new(lower_master, until).at(now)
            }
            Phase::Backup(backup) => {
                self.watch(self.active_master(), backup.since, self.master_interval).at(now)
            }
            Phase::Master(_) => Adverts::Absent,
        }
    }

    /// The timeout is that of the lowest priority, so that every backup has had the time to take over.
    fn watch(&self, sender: Option<Peer>, since: Instant, interval: AdvertInterval) -> AdvertWatch {
        let timeout = master_down(Priority::clamped(1), interval, self.settings.down_timer_adverts);
        AdvertWatch::new(sender, since.max(self.quiet_until) + timeout)
    }

    /// Returns the requirements for a packet from `from`.
    fn requirements(&self, now: Instant, from: IpAddr) -> Requirements<'_> {
        Requirements {
            family: self.settings.family,
            interval: self.settings.advert_interval,
            proof: self.authenticator.proof(now, from, self.source()),
            multicast: matches!(self.settings.transport, Transport::Multicast { .. }),
            old_group: old_group(&self.settings),
        }
    }

    /// Applies the checks that depend on the configuration to a decoded advert, then handles it in the
    /// current state.
    fn handle_advert(
        &mut self,
        now: Instant,
        datagram: &Datagram<'_>,
        advert: &ReceivedAdvert<'_>,
        out: &mut Vec<Action>,
    ) {
        let from = datagram.source;
        if self.ignores_adverts() {
            if self.log_limiter.admit(now, PacketMessage::OwnerIgnores) {
                info!(
                    instance = %self.name, %from,
                    "ignoring an advert, because this node is the address owner (`owner_ignore_adverts`)"
                );
            }
            return;
        }
        if !self.check_peer(now, datagram, advert.freshness) {
            return;
        }
        self.counters.received += 1;
        self.record_freshness(now, from, advert.freshness, out);
        let is_consistent = self.check_consistency(now, from, advert, out);
        if advert.priority == WirePriority::Release {
            self.counters.rare().release_received += 1;
            self.end_split_brain_with(from, out);
        }
        self.give_up_if_stalled(now, out);
        match self.phase {
            Phase::Init | Phase::Fault(_) => {}
            Phase::Backup(_) => {
                let is_accepted = self.receive_in_backup(now, datagram, advert);
                if is_accepted && is_consistent && self.authenticator.is_stateless() {
                    self.advert_cache.store(datagram, self.master, self.master_interval);
                }
            }
            Phase::Master(_) => {
                if self.detect_stall(now) {
                    self.receive_in_stall(now, from, advert, out);
                } else {
                    self.receive_in_master(now, from, advert, out);
                }
            }
        }
    }

    /// Records the sequence number or timestamp of an accepted advert, so that a replay of it is rejected.
    fn record_freshness(&mut self, now: Instant, from: IpAddr, freshness: Freshness, out: &mut Vec<Action>) {
        if freshness == Freshness::None
            && self.authenticator.has_trailers()
            && self.log_limiter.admit(now, PacketMessage::Unsigned)
        {
            warn!(instance = %self.name, %from, "accepting adverts without an HMAC trailer");
        }
        if self.authenticator.is_skewed(now, freshness) && self.log_limiter.admit(now, PacketMessage::Skewed)
        {
            warn!(
                instance = %self.name, %from,
                "the sender's clock differs from this host's by more than half of `time_window`; check time \
                 synchronization"
            );
        }
        self.authenticator.record_received(from, freshness);
        self.save_replay_state(now, |action| out.push(action));
    }

    fn ignores_adverts(&self) -> bool {
        self.settings.owner_ignore_adverts && self.conditions.priority.is_owner()
    }

    /// Returns whether an advert's sender is acceptable. If not, counts and logs the packet.
    fn check_peer(&mut self, now: Instant, datagram: &Datagram<'_>, freshness: Freshness) -> bool {
        let from = datagram.source;
        match peer_error(&self.settings, datagram, freshness) {
            None => return true,
            Some(PeerError::Unknown) => {
                self.counters.rare().source_errors += 1;
                if self.log_limiter.admit(now, PacketMessage::UnknownSource) {
                    warn!(instance = %self.name, "unicast source address {from} not a unicast peer");
                }
            }
            Some(PeerError::HopLimit { hops, min, max }) => {
                self.counters.rare().hop_limit_errors += 1;
                if self.log_limiter.admit(now, PacketMessage::PeerHops) {
                    warn!(instance = %self.name, "TTL/HL {hops} from {from} not in range [{min}, {max}]");
                }
            }
        }
        false
    }

    /// Logs the mismatches between an advert and the configuration that are tolerated, so that a cluster can
    /// be reconfigured node by node. Returns `true` if there is no mismatch.
    fn check_consistency(
        &mut self,
        now: Instant,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
        out: &mut Vec<Action>,
    ) -> bool {
        let own = self.settings.advert_interval;
        let same_interval = advert.interval == own;
        if !same_interval && self.log_limiter.admit(now, PacketMessage::Interval) {
            info!(
                instance = %self.name, %from,
                "advertisement interval mismatch ours = {} centi-sec rcv'd={} centi-sec",
                own.duration().as_millis() / 10, advert.interval.duration().as_millis() / 10
            );
        }
        let form_matters = own.version() == Version::V3 && from.is_ipv4();
        let same_form = !form_matters || advert.form == checksum_form(&self.settings);
        if !same_form && self.log_limiter.admit(now, PacketMessage::ChecksumForm) {
            info!(
                instance = %self.name, %from, theirs = ?advert.form,
                "accepting adverts with a different VRRPv3 checksum method; see `v3_checksum_as_v2`"
            );
        }
        let is_from_master =
            matches!(self.phase, Phase::Backup(_)) && self.master.is_some_and(|(master, _)| master == from);
        let count_only = self.settings.skip_check_adv_addr && is_from_master;
        let same_addresses = self.lists_our_addresses(advert, count_only);
        if !same_addresses {
            self.counters.rare().address_list_errors += 1;
            if self.log_limiter.admit(now, PacketMessage::AddressList) {
                self.warn_of_other_addresses(from, advert);
            }
            let is_peer = advert.listing.iter().any(|theirs| self.own_addresses().any(|own| own == theirs));
            let conflict = Conflict::Disagreement(
                from,
                if is_peer { Difference::SomeAddresses } else { Difference::Addresses },
            );
            self.record_router_conflict(now, conflict, advert.interval.duration(), out);
        }
        same_interval && same_form && same_addresses
    }

    fn lists_our_addresses(&self, advert: &ReceivedAdvert<'_>, count_only: bool) -> bool {
        advert.listing.count() == self.settings.addresses.len()
            && (count_only
                || advert.listing.iter().eq(self.own_addresses())
                || advert.listing.iter().all(|theirs| self.own_addresses().any(|own| own == theirs)))
    }

    fn own_addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.settings.addresses.iter().map(|address| address.prefix.address())
    }

    fn warn_of_other_addresses(&self, from: IpAddr, advert: &ReceivedAdvert<'_>) {
        let (ours, theirs) = (self.settings.addresses.len(), advert.listing.count());
        let missing = self.own_addresses().find(|own| advert.listing.iter().all(|theirs| theirs != *own));
        let (priority, list) = (advert.priority.byte(), format_addresses(advert.listing.iter()));
        match missing {
            Some(missing) if ours == theirs => warn!(
                instance = %self.name,
                "ip address associated with VRID {} not present in advert from {from}: {missing}; it has priority \
                 {priority} and lists {list}",
                self.settings.vrid
            ),
            Some(_) | None => warn!(
                instance = %self.name,
                "expected {ours} VIPs but received {theirs} from {from}, which has priority {priority} and lists {list}"
            ),
        }
    }

    /// Handles an advert in BACKUP. Returns whether the sender is accepted as master for as long as it
    /// repeats this advert.
    fn receive_in_backup(
        &mut self,
        now: Instant,
        datagram: &Datagram<'_>,
        advert: &ReceivedAdvert<'_>,
    ) -> bool {
        let Phase::Backup(mut backup) = self.phase else { return false };
        let (from, since) = (datagram.source, arrival_time(now, datagram.waited, advert.interval));
        let WirePriority::Is(priority) = advert.priority else {
            debug!(instance = %self.name, %from, "Backup received priority 0 advertisement");
            backup.is_ready &= self.preempted_master().is_none();
            self.phase =
                Phase::Backup(Backup { since, wait: Wait::Skew, lower_master_until: None, ..backup });
            return false;
        };
        let is_reclaiming =
            self.switchover_role == SwitchoverRole::Reclaiming && priority < self.conditions.priority;
        let is_offered = is_reclaiming || self.is_offered(from, priority);
        let is_accepted = self.accepts_master(priority) && !is_offered;
        let preempt_at = match self.settings.preemption {
            Preemption::Delayed(delay) if !is_accepted && !is_offered => {
                backup.preempt_at.or(Some(now + delay))
            }
            Preemption::Delayed(_) | Preemption::Immediate | Preemption::Never => None,
        };
        if is_accepted || preempt_at.is_some_and(|at| now < at) {
            if self.master.is_none_or(|(master, _)| master != from) {
                self.log_limiter.reset();
                debug!(instance = %self.name, %priority, "master set to {from}");
            }
            self.set_master((from, priority), advert.interval);
            self.phase = Phase::Backup(Backup { preempt_at, ..Backup::waiting(since, Wait::MasterDown) });
            return is_accepted;
        }
        let timeout = master_down(self.priority(), advert.interval, self.settings.down_timer_adverts);
        backup.lower_master = Some((from, priority));
        backup.lower_master_until = Some(since + timeout);
        // A backup that waits for this master's lease may extend its timer again after each advert.
        backup.is_extended &= self.preempted_master().is_none();
        self.phase = Phase::Backup(backup);
        if self.log_limiter.admit(now, PacketMessage::Discarded) {
            info!(instance = %self.name, "received lower priority ({priority}) advert from {from} - discarding");
        }
        false
    }

    /// Accepts a peer as master, and adopts its advert interval.
    fn set_master(&mut self, (from, priority): Peer, interval: AdvertInterval) {
        self.master = Some((from, priority));
        self.last_master = Some(priority);
        self.master_interval = interval;
    }

    /// Handles an advert while a stalled master listens for a peer that may have replaced it. The advert is
    /// not answered.
    fn receive_in_stall(
        &mut self,
        now: Instant,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
        out: &mut Vec<Action>,
    ) {
        let WirePriority::Is(priority) = advert.priority else { return };
        self.set_lease_doubted(true);
        let loses = self.settings.preemption == Preemption::Never || self.peer_wins(priority, from);
        if loses && !self.stays_by_lease(now, (from, priority), advert.interval, out) {
            info!(instance = %self.name, %from, %priority, "another master took over while this node was stalled");
            self.yield_to(now, (from, priority), advert.interval, out);
        }
    }

    fn receive_in_master(
        &mut self,
        now: Instant,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
        out: &mut Vec<Action>,
    ) {
        let WirePriority::Is(priority) = advert.priority else {
            debug!(instance = %self.name, %from, "Master received priority 0 message");
            // A backup that gets no answer becomes MASTER after its skew time, which for most priorities is
            // at least this gap.
            let gap = ANSWER_GAP.min(self.settings.advert_interval.duration() / 256);
            if self.take_answer_slot(now, gap, true) {
                self.advertise(now, out);
            }
            return;
        };
        self.set_lease_doubted(true);
        let ours = self.conditions.priority;
        if priority == ours && self.source() == Some(from) {
            if self.log_limiter.admit(now, PacketMessage::OwnAddress) {
                warn!(
                    instance = %self.name, %from,
                    "WARNING - equal priority advert received from remote host with our IP address."
                );
            }
            self.record_second_master(now, (from, priority), advert.interval, out);
            return;
        }
        if priority == ours && ours.is_owner() && self.log_limiter.admit(now, PacketMessage::TwoOwners) {
            warn!(
                instance = %self.name,
                "CONFIGURATION ERROR: local instance and {from} are both configured as address owner, please resolve"
            );
        }
        if let SwitchoverRole::Leaving { refuses, .. } = self.switchover_role
            && self.conditions.admin_state == AdminState::Yielding
            && refuses.contains(priority)
        {
            // The switchover restores the priority and calls `reclaim` in the same event.
            self.switchover_role = SwitchoverRole::Refused(from, priority);
            return;
        }
        let loses = self.peer_wins(priority, from);
        if loses && self.stays_by_lease(now, (from, priority), advert.interval, out) {
            // The advert makes the other master check its lease. The rate limit keeps two such masters from
            // answering each other forever.
            if self.take_answer_slot(now, self.settings.advert_interval.duration(), true) {
                self.advertise(now, out);
            }
        } else if loses {
            let why = if priority > ours {
                format!("higher priority {priority}, ours {ours}")
            } else {
                format!("same priority {priority} but higher IP address than ours")
            };
            info!(instance = %self.name, "Master received advert from {from} with {why}");
            if self.settings.higher_prio_send_advert {
                self.advertise(now, out);
            }
            self.yield_to(now, (from, priority), advert.interval, out);
        } else {
            self.answer_lower_priority(now, (from, priority), advert.interval, out);
        }
    }

    /// Whether the master at `from` wins the election against this instance (RFC 9568 §6.4.3).
    fn peer_wins(&self, priority: Priority, from: IpAddr) -> bool {
        let ours = self.conditions.priority;
        let higher_address = || self.conditions.path.as_ref().is_some_and(|path| from > path.source);
        priority > ours || (priority == ours && higher_address())
    }

    /// Leaves MASTER for a higher-priority master. No priority 0 advert is needed, because the peer is MASTER
    /// already.
    fn yield_to(&mut self, now: Instant, peer: Peer, interval: AdvertInterval, out: &mut Vec<Action>) {
        self.withdraw(out);
        self.set_master(peer, interval);
        let why = if self.conditions.admin_state == AdminState::Yielding {
            self.switchover_role.reason(Some(peer))
        } else {
            Reason::HigherPriority(peer.0, peer.1)
        };
        self.enter_backup(now, Wait::MasterDown, why, out);
    }

    /// Answers a lower-priority master at once (RFC 9568 §6.4.3), so that it yields and switches relearn this
    /// node's port.
    fn answer_lower_priority(
        &mut self,
        now: Instant,
        (from, priority): Peer,
        interval: AdvertInterval,
        out: &mut Vec<Action>,
    ) {
        let ours = self.conditions.priority;
        if self.log_limiter.admit(now, PacketMessage::Discarded) {
            let relation = if priority == ours { "same" } else { "lower" };
            info!(
                instance = %self.name,
                "Received advert from {from} with {relation} priority {priority}, ours {ours}, forcing new election"
            );
        }
        // A lower-priority master that receives this node's adverts yields before the conflict is confirmed.
        let is_split_brain = self.record_second_master(now, (from, priority), interval, out);
        if is_split_brain && self.log_limiter.admit(now, PacketMessage::SecondMaster) {
            warn!(
                instance = %self.name,
                "Split brain: {from} stays MASTER with priority {priority} although ours is {ours}, so it does not \
                 receive or accept our adverts; check its firewall, the switch and its authentication settings"
            );
        }
        let advertises = !self.settings.lower_prio_no_advert;
        let answers = self.take_answer_slot(now, ANSWER_GAP, advertises);
        if answers && advertises {
            self.advertise(now, out);
        }
        self.announce_after_lower_priority(now, out);
        if answers {
            self.notify(NoticeKind::LowerPriorityAdvert, out);
        }
    }

    /// Returns whether a master may respond now to a lower-priority or priority 0 advert. Responses are at
    /// least `gap` apart, so that a flood does not cause another flood. If it is too early and `by_advert` is
    /// set, one advert is scheduled for the end of the gap.
    fn take_answer_slot(&mut self, now: Instant, gap: Duration, by_advert: bool) -> bool {
        let Phase::Master(master) = &mut self.phase else { return false };
        match master.answered {
            // The advert that answers this packet is already scheduled.
            Some(answered) if now < answered => false,
            Some(answered) if now < answered + gap => {
                if by_advert {
                    let planned = answered + gap;
                    master.answered = Some(planned);
                    master.next_advert = master.next_advert.min(planned);
                }
                false
            }
            Some(_) | None => {
                master.answered = Some(now);
                true
            }
        }
    }

    /// The fast path of a backup: handles an advert that equals the previous advert. Returns `false`, and
    /// does nothing, for any other packet.
    #[inline]
    pub fn receive_repeated(&mut self, now: Instant, datagram: &Datagram<'_>) -> bool {
        if !self.advert_cache.contains(datagram, self.master, self.master_interval)
            || !matches!(self.phase, Phase::Backup(_))
        {
            return false;
        }
        self.counters.received += 1;
        let arrived = arrival_time(now, datagram.waited, self.master_interval);
        self.phase = Phase::Backup(Backup::waiting(arrived, Wait::MasterDown));
        true
    }
}

/// Sending adverts and notifications.
impl Instance {
    /// The fast path of a master: sends the periodic advert and returns the next deadline. Returns `None`, and does
    /// nothing, if anything besides the advert is due.
    ///
    /// `ahead` counts the batches of adverts that other instances must send at the same time. If there are any, this
    /// instance's next advert is scheduled slightly early, so that they do not delay each other.
    #[inline]
    pub fn advertise_fast(&mut self, now: Instant, ahead: usize, out: impl FnMut(Action)) -> Option<Instant> {
        let Phase::Master(master) = &self.phase else { return None };
        let interval = self.settings.advert_interval.duration();
        let next = master.next_advert + if ahead == 0 { interval } else { interval - lead(ahead, interval) };
        let others = Instant::earliest(&[master.bursts.deadline(), self.conflict_deadline()]);
        // A master that is late by a whole interval may have been stalled.
        let is_ordinary = !master.listening && master.next_advert <= now && now < next;
        let has_more = self.settings.timer_expired_backup.is_some() || others.is_some_and(|at| at <= now);
        if !is_ordinary || has_more {
            return None;
        }
        self.advertise_until(now, next, out);
        Some(others.map_or(next, |at| at.min(next)))
    }

    fn advertise_if_due(&mut self, now: Instant, out: &mut Vec<Action>) {
        let Phase::Master(master) = &mut self.phase else { return };
        if now < master.next_advert {
            return;
        }
        if master.listening {
            master.listening = false;
            info!(
                instance = %self.name,
                "no advert from a higher-priority master after the stall; staying in MASTER STATE"
            );
            self.enter_master_phase(now, now);
            self.send(now, WirePriority::Is(self.conditions.priority), out);
            self.add_resources(out);
        } else {
            let interval = self.settings.advert_interval.duration();
            let next = master.next_advert + interval;
            let next = if next > now { next } else { now + interval };
            self.advertise_until(now, next, |action| out.push(action));
        }
    }

    /// Sends an advert now, and restarts the advert timer.
    fn advertise(&mut self, now: Instant, out: &mut Vec<Action>) {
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

    /// Sends a priority 0 advert on the given interface, if any, to tell peers that this master resigns. It is sent
    /// even during `vrrp_startup_delay`.
    fn send_release(&mut self, now: Instant, release_path: Option<ReleasePath>, out: &mut Vec<Action>) {
        if let (Some(release_path), Some(path)) = (release_path, &mut self.conditions.path) {
            path.interface = release_path.interface;
            self.transmit(now, WirePriority::Release, |action| out.push(action));
        }
    }

    /// Sends one advert to the multicast group or to every unicast peer, except during `vrrp_startup_delay`.
    fn send(&mut self, now: Instant, priority: WirePriority, out: &mut Vec<Action>) {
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
        let authentication = self.authenticator.next(now);
        let to = |destination, interface, hop_limit| {
            Action::Send(Transmission {
                advert: Advert {
                    vrid: settings.vrid,
                    priority,
                    interval: settings.advert_interval,
                    addresses: self.advertised_addresses.clone(),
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
                for peer in &unicast.peers {
                    out(to(peer.address, path.interface, hop_limit));
                }
            }
        }
        self.save_replay_state(now, out);
    }

    /// Saves the replay-protection state if a save is due. A restarted VRRP process tolerates a slightly
    /// outdated state.
    #[inline]
    fn save_replay_state(&mut self, now: Instant, out: impl FnOnce(Action)) {
        if self.authenticator.take_save_due(now) {
            out(Action::SaveReplayState(self.name.clone(), self.reported_state()));
        }
    }

    /// Reports a priority change for `notify_priority_changes`, before any state change that it causes.
    fn notify_priority_change(&mut self, before: Priority, out: &mut Vec<Action>) {
        let state = self.reported_state();
        if before != self.conditions.priority && state != State::Init && self.settings.notify.priority_changes
        {
            self.notify(NoticeKind::PriorityChanged(state), out);
        }
    }

    /// Repeats the instance's current state on the notify FIFO after a reload (`fifo_write_vrrp_states_on_reload`).
    pub fn notify_kept_state(&mut self, out: &mut Vec<Action>) {
        if self.state() != State::Init {
            self.notify(NoticeKind::Kept(self.reported_state()), out);
        }
    }

    /// Returns the state that this or a previous VRRP process has notified last; INIT if there is none.
    pub fn notified_state(&self) -> State {
        self.notified.unwrap_or(State::Init)
    }

    /// Makes the following [`Self::reconfigure`] notify the state even if it does not change.
    pub fn renotify(&mut self) {
        self.must_renotify = true;
    }

    /// Whether [`Self::notified_state`] has yet to be notified again.
    pub fn must_renotify(&self) -> bool {
        self.must_renotify
    }

    /// Emits a notification. A state that has already been notified is not repeated.
    fn notify(&mut self, kind: NoticeKind, out: &mut Vec<Action>) {
        if self.is_withheld && kind == NoticeKind::Entered(State::Master) {
            // MASTER is notified only when the VIPs have been added.
            return;
        }
        if let NoticeKind::Entered(state) = kind {
            let is_repeat = self.notified.replace(state) == Some(state);
            if !std::mem::take(&mut self.must_renotify) && is_repeat {
                // This happens only after a restart: the previous VRRP process has already run the scripts.
                return;
            }
        }
        out.push(Action::Notify(Notice {
            name: self.name.clone(),
            kind,
            subject: Subject::Instance(self.conditions.priority),
            scripts: self.settings.notify.clone(),
            reason: self.reason,
            cause: None,
        }));
    }

    /// Raises or clears a lease, fencing or service alert (`notify_alert`).
    pub fn notify_alert(&mut self, what: TakeoverAlert, is_over: bool, out: &mut Vec<Action>) {
        self.alerts.retain(|alert| *alert != what);
        self.alerts.extend((!is_over).then_some(what));
        self.notify(NoticeKind::Alert { what, state: self.reported_state(), is_over }, out);
    }
}

/// The VIPs, routes and rules of a master.
impl Instance {
    /// Returns the resolved interfaces and resources of a master, or `None` while its VIPs are withheld.
    fn held_path(&self) -> Option<&Path> {
        self.conditions.path.as_ref().filter(|_| self.is_master() && !self.is_withheld)
    }

    /// Returns the VIPs that the instance holds: all of them in MASTER unless they are withheld, otherwise
    /// none.
    pub fn held(&self) -> &[InterfaceAddress] {
        self.held_path().map_or(&[], |path| &path.addresses)
    }

    /// Returns the routes and rules that the instance holds: all of them in MASTER unless they are withheld,
    /// otherwise none.
    pub fn held_routing(&self) -> &[Routing] {
        self.held_path().map_or(&[], |path| &path.routing)
    }

    /// Adds the routes of an interface that came up. The kernel dropped them when it went down, mostly
    /// without a notification.
    pub fn restore_routing(&self, interface: IfIndex, out: &mut Vec<Action>) {
        let lost = self.held_routing().iter().filter(|routing| routing.may_depend_on(interface));
        add_routing(&lost.cloned().collect(), out);
    }

    /// Adds a master's `routes` again after a reload, unless the instance has left MASTER meanwhile. Routes
    /// that still exist are not changed.
    pub fn restore_routes(&self, routes: &Arc<[Routing]>, out: &mut Vec<Action>) {
        if !self.held_routing().is_empty() {
            add_routing(routes, out);
        }
    }

    /// Adds a VIP again after the kernel removed it along with another address. Returns `false` if the instance does
    /// not hold that VIP.
    pub fn restore_address(&self, interface: IfIndex, address: IpAddr, out: &mut Vec<Action>) -> bool {
        let lost = |held: &&InterfaceAddress| held.key() == (interface, address);
        let lost: Arc<[_]> = self.held().iter().filter(lost).cloned().collect();
        let is_held = !lost.is_empty();
        out.extend(is_held.then_some(Action::AddAddresses(lost)));
        is_held
    }

    /// Adds the VIPs that the instance holds to their interfaces again.
    pub fn reapply_vips(&self, out: &mut Vec<Action>) {
        if let Some(path) = self.held_path().filter(|path| !path.addresses.is_empty()) {
            out.push(Action::AddAddresses(path.addresses.clone()));
        }
    }

    /// Removes the VIPs, routes and rules that a master holds and that the new configuration `later` lacks. A
    /// reload calls this before [`Self::reconfigure`].
    pub fn retire(&mut self, later: &InstanceConditions, out: &mut Vec<Action>) {
        let Some(path) = self.held_path() else { return };
        let later = later.path.as_ref();
        let addresses = without(&path.addresses, later.map_or(&[], |later| &later.addresses));
        let routing = without(&path.routing, later.map_or(&[], |later| &later.routing));
        remove_resources(&routing, &addresses, out);
        self.unblock(&addresses, out);
        if let Some(path) = &mut self.conditions.path {
            path.addresses = without(&path.addresses, &addresses);
            path.routing = without(&path.routing, &routing);
        }
    }

    /// Adds the VIPs, routes and rules of a master and sends the first announcement burst, unless the VIPs
    /// are withheld.
    fn add_resources(&self, out: &mut Vec<Action>) {
        let Some(path) = self.held_path() else { return };
        debug!(instance = %self.name, "setting VIPs.");
        self.add_vips(&path.addresses, out);
        add_routing(&path.routing, out);
        self.announce(self.settings.announce.repeat.get(), out);
    }

    /// Removes the VIPs, routes and rules of a master. The caller enters the next state.
    fn withdraw(&mut self, out: &mut Vec<Action>) {
        self.counters.rare().released_master += 1;
        debug!(instance = %self.name, "removing VIPs.");
        if let Some(path) = &self.conditions.path {
            remove_resources(&path.routing, &path.addresses, out);
            self.unblock(&path.addresses, out);
        }
    }

    /// Updates a master's VIPs and routes after a change of its interfaces or its MAC address.
    fn follow_path(&mut self, now: Instant, before: &InstanceConditions, out: &mut Vec<Action>) {
        if self.is_withheld {
            return;
        }
        let (Some(old), Some(new)) = (&before.path, &self.conditions.path) else { return };
        let added = without(&new.addresses, &old.addresses);
        let moved = !added.is_empty() || !without(&new.announcements, &old.announcements).is_empty();
        // These VIPs vanished with their interface. Whatever uses the addresses there later must not be
        // blocked.
        self.unblock(&without(&old.addresses, &new.addresses), out);
        self.add_vips(&added, out);
        add_routing(&without(&new.routing, &old.routing), out);
        // A stalled master announces nothing while it listens for another master, and announces all VIPs
        // afterwards.
        if moved && self.restart_bursts(now) {
            self.announce_again(out);
        }
    }

    /// Adds VIPs. Without Accept_Mode (RFC 9568 §6.1) their packets are blocked first.
    fn add_vips(&self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        self.block(addresses, out);
        if !addresses.is_empty() {
            out.push(Action::AddAddresses(addresses.clone()));
        }
    }

    /// Blocks packets for `addresses`, unless the instance has Accept_Mode.
    fn block(&self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        if self.settings.blocks_packets() && !addresses.is_empty() {
            out.push(Action::BlockPackets(addresses.clone()));
        }
    }

    /// Removes the packet block for addresses that the instance no longer holds.
    fn unblock(&self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        if self.settings.blocks_packets() && !addresses.is_empty() {
            out.push(Action::UnblockPackets(addresses.clone()));
        }
    }

    /// Returns the state that notify scripts and status output show: a master whose VIPs are withheld appears
    /// as BACKUP.
    pub fn reported_state(&self) -> State {
        match self.state() {
            State::Master if self.is_withheld => State::Backup,
            state => state,
        }
    }

    /// Withholds the VIPs until [`Self::allow_vips`]: a master removes them but keeps advertising.
    pub fn withhold_vips(&mut self, out: &mut Vec<Action>) {
        if self.is_withheld {
            return;
        }
        if self.is_master() {
            self.withdraw(out);
            self.is_withheld = true;
            let is_leaving = matches!(self.switchover_role, SwitchoverRole::Leaving { .. });
            self.reason = if is_leaving { self.switchover_role.reason(None) } else { Reason::Services };
            info!(instance = %self.name, "withholding the VIPs until the services run");
            self.notify(NoticeKind::Entered(State::Backup), out);
        }
        self.is_withheld = true;
    }

    /// Stops withholding the VIPs for services that had to start first. A master adds the VIPs now.
    pub fn allow_vips(&mut self, now: Instant, out: &mut Vec<Action>) {
        if !std::mem::take(&mut self.is_withheld) {
            return;
        }
        if self.is_master() {
            if self.restart_bursts(now) {
                self.add_resources(out);
            }
            info!(instance = %self.name, "Entering MASTER STATE");
            self.notify(NoticeKind::Entered(State::Master), out);
        }
    }

    /// Assigns the VIPs, routes and rules again after another program removed `lost`, without leaving MASTER.
    pub fn reassign(&mut self, now: Instant, lost: &dyn Display, out: &mut Vec<Action>) {
        if !self.is_withheld && self.restart_bursts(now) {
            warn!(
                instance = %self.name,
                "{lost} was removed by another process; restoring it, because the services are running on this \
                 node"
            );
            self.add_resources(out);
        }
    }

    /// Adds and announces a master's VIPs, routes and rules again, after a network manager removed some.
    pub fn restore_resources(&mut self, now: Instant, out: &mut Vec<Action>) {
        if !self.is_withheld && self.restart_bursts(now) {
            warn!(instance = %self.name, "a network manager removed a VIP, route or rule; restoring it");
            self.add_resources(out);
        }
    }

    /// Leaves MASTER because the services cannot run on this node. If no peer takes over, the instance
    /// becomes MASTER again after the master-down interval.
    pub fn resign_for_services(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.resign(now, Wait::MasterDown, Reason::Services, out);
    }
}

/// Methods that announce the VIPs by ARP or neighbour advertisement, and defend them against other hosts.
impl Instance {
    /// Announces all VIPs `repeat` times, unless they are withheld.
    fn announce(&self, repeat: u32, out: &mut Vec<Action>) {
        if let Some(path) = self.held_path() {
            push_announcements(&path.announcements, repeat, out);
        }
    }

    /// Repeats the first announcement burst, for `vrrpd announce`.
    pub fn announce_again(&self, out: &mut Vec<Action>) {
        self.announce(self.settings.announce.repeat.get(), out);
    }

    /// Schedules the announcements that follow a first burst at `now`. Returns `false`, and does nothing,
    /// unless the instance is a master that is not listening after a stall.
    fn restart_bursts(&mut self, now: Instant) -> bool {
        let Phase::Master(master @ Master { listening: false, .. }) = &mut self.phase else { return false };
        master.bursts = Bursts::after_first(now, &self.settings.announce);
        true
    }

    fn announce_if_due(&mut self, now: Instant, out: &mut Vec<Action>) {
        let Phase::Master(Master { listening: false, bursts, .. }) = &mut self.phase else { return };
        let rounds = bursts.take_due_rounds(now, &self.settings.announce);
        let is_extra_due = bursts.take_extra_due(now, &self.settings.announce);
        let defence_rounds = bursts.claims.due(now);
        if let Some(path) = self.held_path() {
            push_announcements(&path.announcements, rounds, out);
            push_announcements(&path.defended, defence_rounds, out);
            push_announcements(&path.extra_announcements, is_extra_due.into(), out);
        }
    }

    /// Returns the VIPs that the instance announces: all of them while it holds them, otherwise none.
    pub fn announced(&self) -> &[Announcement] {
        self.held_path().map_or(&[], |path| &path.announcements)
    }

    /// Returns the VIPs that the instance announces when it holds them, whatever its current state.
    pub fn announceable(&self) -> &[Announcement] {
        self.conditions.path.as_ref().map_or(&[], |path| &path.announcements)
    }

    /// Returns the announced VIPs that are defended against other hosts.
    ///
    /// Addresses with `no_track` are never defended: an external manager such as OpenStack Neutron moves them
    /// between hosts before it updates the configuration.
    pub fn defended(&self) -> &[Announcement] {
        self.held_path().map_or(&[], |path| &path.defended)
    }

    /// Handles an ARP or neighbor discovery message about a VIP. If it shows that another host has the VIP, the master
    /// defends its VIPs and probes that one until the other host stops answering.
    pub fn handle_claim(&mut self, now: Instant, interface: &IfName, seen: &Sighting, out: &mut Vec<Action>) {
        if self.is_stalled(now) || !self.is_master() {
            return;
        }
        let Claim { address, mac } = seen.claim;
        let has_virtual_mac = |what| matches!(what, Conflict::Claimed(.., Claimant::VirtualRouter));
        let claimant = match seen.evidence {
            Evidence::ReflectedProbe => return self.end_conflicts(|what, _| has_virtual_mac(what), out),
            Evidence::VirtualMacReply if !self.conflicts.suspects(now, has_virtual_mac) => return,
            Evidence::VirtualMacMessage | Evidence::VirtualMacReply => Claimant::VirtualRouter,
            Evidence::Announcement => Claimant::Announcer,
            Evidence::Use => Claimant::Host,
        };
        // Answering a message that may be this node's own would never end.
        let is_verified = seen.evidence != Evidence::VirtualMacMessage;
        let is_persistent = is_verified && self.defend(now, interface, &seen.claim, out);
        if self.conflicts.suspects(now, Conflict::explains_claims) {
            return;
        }
        let what = Conflict::Claimed(address, mac, claimant);
        // A host that answers probes is seen every second. Without this exception, any other would never be reported.
        let is_silent = (is_persistent && !self.conflicts.is_continuous(now, what))
            || (seen.evidence == Evidence::Announcement && self.conflicts.has_silent_host());
        let timing = if is_silent {
            Timing::SILENT_HOST
        } else {
            Timing::of_claims(self.settings.advert_interval.duration())
        };
        if let Some(probe) = seen.probe {
            self.conflicts.start_probing(now, what, timing, probe);
        }
        if is_verified
            && self.record_conflict(now, what, timing, out)
            && self.log_limiter.admit(now, PacketMessage::Contested)
        {
            warn!(
                instance = %self.name,
                "{mac} on {interface} also has VIP {address}: either a duplicate address, or split brain with a master \
                 whose adverts do not arrive"
            );
        }
    }

    /// Announces the defended VIPs in response to `claim`, with exponential backoff. Returns whether the backoff has
    /// reached its maximum.
    fn defend(&mut self, now: Instant, interface: &IfName, claim: &Claim, out: &mut Vec<Action>) -> bool {
        let Phase::Master(master) = &mut self.phase else { return false };
        let rounds = master.bursts.claims.request(now, 1);
        let is_persistent = master.bursts.claims.is_persistent();
        if self.log_limiter.admit(now, PacketMessage::Claimed) {
            let Claim { address, mac } = claim;
            info!(instance = %self.name, "{mac} on {interface} claims {address}; announcing the VIPs again");
        }
        if let Some(path) = self.held_path() {
            push_announcements(&path.defended, rounds, out);
        }
        is_persistent
    }
}

/// Conflicts with other hosts.
impl Instance {
    /// Returns the current conflicts with their start times.
    pub fn conflicts(&self) -> impl Iterator<Item = (Instant, Conflict)> {
        self.conflicts.confirmed()
    }

    /// Returns when [`Self::due`] must be called to probe for or end a conflict with another host, in addition to
    /// [`Self::deadline`].
    #[inline]
    pub fn conflict_deadline(&self) -> Option<Instant> {
        self.conflicts.deadline()
    }

    /// Counts an advert that a master has captured on `interface`, ahead of the firewall. It changes no election timer
    /// and no state: dropping it may be the operator's decision.
    pub fn count_tapped(
        &mut self,
        now: Instant,
        interface: &IfName,
        datagram: &Datagram<'_>,
        out: &mut Vec<Action>,
    ) {
        if !self.is_master() || self.is_stalled(now) || self.ignores_adverts() {
            return;
        }
        // A firewall may deliberately separate two clusters that use the same VRID.
        if !self.shares_a_vip_with(datagram) {
            return;
        }
        let from = datagram.source;
        let mut requirements = self.requirements(now, from);
        if let RequiredAuthentication::Header { after, .. } = &mut requirements.proof {
            // In a split brain each master counts by itself, so this node's sequence number says nothing about replays.
            *after = 0;
        }
        let advert = match decode(datagram, &requirements) {
            Ok(advert) if peer_error(&self.settings, datagram, advert.freshness).is_none() => advert,
            // AH is another IP protocol, so the instance's socket never receives this packet.
            Err(error @ DecodeError::Header(HeaderError::Presence)) => {
                return self.record_rejected_advert(now, datagram, error, out);
            }
            Ok(_) | Err(_) => return,
        };
        let WirePriority::Is(priority) = advert.priority else { return self.end_split_brain_with(from, out) };
        let what = Conflict::AdvertsBlocked(from, priority);
        // One sender is followed at a time, because only a delivered packet from that sender refutes the suspicion.
        if self.conflicts.suspects(now, |other| other.is_kind_of(what) && !other.has_peer_of(what)) {
            return;
        }
        let timing = Timing::of_adverts(self.settings.advert_interval.duration(), advert.interval.duration());
        let is_fresh = match advert.freshness {
            Freshness::Sequence(number) => self.conflicts.accept_sequence(now, what, timing, number),
            Freshness::None | Freshness::Stamp(_) => true,
        };
        if is_fresh
            && self.record_conflict(now, what, timing, out)
            && self.log_limiter.admit(now, PacketMessage::Blocked)
        {
            warn!(
                instance = %self.name,
                "Adverts from {from} reach {interface} but are dropped by this host; run `vrrpd doctor`"
            );
        }
    }

    /// Whether an advert lists one of the instance's VIPs, or lists none like the instance's own adverts.
    fn shares_a_vip_with(&self, datagram: &Datagram<'_>) -> bool {
        peek(datagram).is_some_and(|(_, listing)| {
            (listing.count() == 0 && self.settings.addresses.is_empty())
                || listing.iter().any(|theirs| self.own_addresses().any(|own| own == theirs))
        })
    }

    /// Records the conflict that a rejected advert reveals, if any.
    fn record_rejected_advert(
        &mut self,
        now: Instant,
        datagram: &Datagram<'_>,
        error: DecodeError,
        out: &mut Vec<Action>,
    ) {
        let from = datagram.source;
        let what = match (error, peek(datagram)) {
            // The password is right. Two masters count AH sequence numbers by themselves, and one falls behind.
            (DecodeError::Header(HeaderError::Replayed { .. }), Some((WirePriority::Is(priority), _)))
                if self.is_master() =>
            {
                Some(Conflict::SecondMaster(from, priority))
            }
            _ => Difference::of(error).map(|difference| {
                // Another cluster with the same VRID is a mismatch, but no VIP is on two nodes.
                let is_peer = self.shares_a_vip_with(datagram);
                Conflict::Disagreement(from, if is_peer { difference } else { Difference::Addresses })
            }),
        };
        if let Some(what) = what {
            self.record_router_conflict(now, what, stated_interval(datagram), out);
        }
    }

    fn record_second_master(
        &mut self,
        now: Instant,
        (from, priority): Peer,
        interval: AdvertInterval,
        out: &mut Vec<Action>,
    ) -> bool {
        self.record_router_conflict(now, Conflict::SecondMaster(from, priority), interval.duration(), out)
    }

    /// Records a conflicting advert from a router that advertises every `interval`. Returns whether the conflict has
    /// lasted long enough to be reported.
    pub fn record_router_conflict(
        &mut self,
        now: Instant,
        what: Conflict,
        interval: Duration,
        out: &mut Vec<Action>,
    ) -> bool {
        let timing = Timing::of_adverts(self.settings.advert_interval.duration(), interval);
        self.record_conflict(now, what, timing, out)
    }

    fn record_conflict(
        &mut self,
        now: Instant,
        what: Conflict,
        timing: Timing,
        out: &mut Vec<Action>,
    ) -> bool {
        if matches!(self.state(), State::Init | State::Fault) {
            // In these states another router is expected to be MASTER.
            return false;
        }
        let confirmation = self.conflicts.record(now, what, timing);
        if let Confirmation::New(what) = confirmation {
            self.notify(NoticeKind::Conflict { what, state: self.reported_state(), is_over: false }, out);
        }
        confirmation != Confirmation::Pending
    }

    /// Ends a split brain with the master at `from`, which has sent priority 0.
    fn end_split_brain_with(&mut self, from: IpAddr, out: &mut Vec<Action>) {
        self.end_conflicts(|what, _| what.needs_master() && what.router() == Some(from), out);
    }

    fn end_all_conflicts(&mut self, out: &mut Vec<Action>) {
        self.end_conflicts(|_, _| true, out);
    }

    fn end_conflicts(&mut self, is_over: impl Fn(Conflict, Instant) -> bool, out: &mut Vec<Action>) {
        while let Some(what) = self.conflicts.take(&is_over) {
            self.notify(NoticeKind::Conflict { what, state: self.reported_state(), is_over: true }, out);
        }
    }
}

/// Methods that handle stalls: periods in which this process or the whole machine did not run.
impl Instance {
    /// Accounts for a system suspend of length `time`, which the monotonic clock left out. The next advert is
    /// due that much earlier, unless a peer may have taken over.
    pub fn handle_suspend(&mut self, now: Instant, time: Duration, out: &mut Vec<Action>) {
        let Phase::Master(master) = &mut self.phase else { return };
        master.asleep += time;
        master.next_advert = if master.listening {
            // No adverts were received during the suspend, so the listening period starts again.
            now + self.settings.advert_interval.duration()
        } else {
            master.next_advert - time
        };
        self.give_up_if_stalled(now, out);
        self.detect_stall(now);
    }

    /// Returns when the process should wake up to detect a pause: one advert interval before a backup declares the
    /// master down.
    ///
    /// A pause that lasts until the master-down timer expires makes that wake-up at least one interval late. A wake-up at
    /// the expiry itself could be late by as little as an ordinary scheduling delay.
    pub fn pause_check(&self) -> Option<Instant> {
        self.master_expiry().map(|expiry| expiry - self.master_interval.duration())
    }

    /// Returns when a backup declares the master down, or the lower-priority master that it is preempting.
    fn master_expiry(&self) -> Option<Instant> {
        let Phase::Backup(backup) = &self.phase else { return None };
        match self.preempted_master() {
            Some(_) => backup.lower_master_until,
            None => (backup.wait == Wait::MasterDown).then(|| backup.since + self.wait(backup.wait)),
        }
    }

    /// Handles a wake-up of the process that was delayed by `late`. Returns whether the master-down timer was
    /// extended.
    ///
    /// A delay of half an advert interval or more is often a pause of the hypervisor, which paused the master too. A
    /// backup then waits for at least twice the delay, up to two intervals. The timer is extended only once. The same
    /// applies to the timeout for a lower-priority master that the backup is preempting.
    pub fn handle_late_wakeup(&mut self, now: Instant, late: Duration) -> bool {
        let interval = self.master_interval.duration();
        let Phase::Backup(backup) = self.phase else { return false };
        if late < interval / 2 || backup.is_extended {
            return false;
        }
        let until = now + late.min(interval) * 2;
        let Some(expiry) = self.master_expiry().filter(|expiry| *expiry < until) else { return false };
        let extended = match self.preempted_master() {
            Some(_) => Backup { lower_master_until: Some(until), ..backup },
            None => Backup { since: backup.since + until.since(expiry), ..backup },
        };
        self.phase = Phase::Backup(Backup { is_extended: true, ..extended });
        true
    }

    /// Handles a clock jump of length `time`, which may have been a pause of the machine. If peers would have
    /// taken over meanwhile, a master announces its VIPs again to repair neighbour caches.
    pub fn handle_clock_jump(&mut self, now: Instant, time: Duration, out: &mut Vec<Action>) {
        if time <= self.min_peer_timeout() || self.is_stalled(now) {
            return;
        }
        let rounds = self.settings.announce.repeat.get();
        if let Phase::Master(master) = &mut self.phase {
            let rounds = master.bursts.defence.request(now, rounds);
            self.announce(rounds, out);
        }
    }

    /// Detects a stall: the master has not advertised within its peers' timeout, and may have been replaced.
    /// It then keeps the VIPs but listens for another master before it advertises again. Returns whether it
    /// is listening.
    fn detect_stall(&mut self, now: Instant) -> bool {
        let stalls_after = self.stall_threshold();
        let Phase::Master(master) = &mut self.phase else { return false };
        let interval = self.settings.advert_interval.duration();
        if !master.listening && master.since_last_advert(now) > stalls_after {
            warn!(
                instance = %self.name,
                silent_ms = master.since_last_advert(now).as_millis(),
                "this node was stalled; listening for another master before advertising again"
            );
            master.listening = true;
            master.next_advert = now + interval;
        }
        master.listening
    }

    /// Whether the instance is a stalled master, which must listen for another master before it advertises or
    /// announces its VIPs.
    pub fn is_stalled(&self, now: Instant) -> bool {
        let Phase::Master(master) = &self.phase else { return false };
        master.listening || master.since_last_advert(now) > self.stall_threshold()
    }

    /// Returns how long a master may go without advertising before it assumes that a peer has taken over. With a short
    /// advert interval this is two intervals longer, because peers that were paused too wait that much longer.
    fn stall_threshold(&self) -> Duration {
        let interval = self.settings.advert_interval.duration();
        self.min_peer_timeout() + if is_short(interval) { interval * 2 } else { Duration::ZERO }
    }

    /// Returns the minimum time that peers wait for an advert. It is at least two intervals, because with
    /// `down_timer_adverts 1` the normal gap between adverts would count as a stall.
    fn min_peer_timeout(&self) -> Duration {
        self.settings.advert_interval.duration() * u32::from(self.settings.down_timer_adverts.max(2))
    }

    /// Implements `timer_expired_backup`: a master that was stalled for longer than its best peer's master-down
    /// interval has certainly been replaced. It removes its VIPs at once, without a priority 0 advert.
    fn give_up_if_stalled(&mut self, now: Instant, out: &mut Vec<Action>) {
        let (Phase::Master(master), Some(best)) = (&self.phase, self.settings.timer_expired_backup) else {
            return;
        };
        let timeout = master_down(best, self.settings.advert_interval, self.settings.down_timer_adverts);
        let silent = master.since_last_advert(now);
        if silent >= timeout {
            warn!(
                instance = %self.name,
                silent_ms = silent.as_millis(),
                "this node was stalled for so long that a peer has taken over; returning to BACKUP"
            );
            self.withdraw(out);
            self.enter_backup(now, Wait::MasterDown, Reason::Stalled, out);
        }
    }
}

/// Sync groups.
impl Instance {
    /// Sets whether the instance is in a sync group, which then decides when it may become MASTER.
    pub fn set_grouped(&mut self, grouped: bool) {
        self.grouped = grouped;
    }

    /// Whether the instance is a backup whose master-down timer has expired.
    pub fn is_due_to_claim(&self, now: Instant) -> bool {
        self.may_be_master()
            && matches!(self.phase, Phase::Backup(backup) if now >= backup.since + self.wait(backup.wait))
    }

    /// Whether the instance would become MASTER now, but waits for its sync group or its lease.
    pub fn is_ready_to_claim(&self) -> bool {
        self.may_be_master() && matches!(self.phase, Phase::Backup(Backup { is_ready: true, .. }))
    }

    /// Whether the instance is a backup that accepts a current master.
    pub fn follows_a_master(&self) -> bool {
        matches!(self.phase, Phase::Backup(_)) && self.master().is_some()
    }

    /// Restarts the expired master-down timer, because other members of the sync group still have a master.
    pub fn wait_for_group(&mut self, now: Instant) {
        self.expire_lower_master(now);
        if let Phase::Backup(backup) = &mut self.phase {
            debug!(instance = %self.name, "Receive advertisement timeout; waiting for the sync group");
            backup.since = now;
            backup.wait = Wait::MasterDown;
            backup.is_ready = true;
            self.master = None;
        }
    }

    /// Becomes MASTER, unless the instance is not in BACKUP, may not be MASTER, or lacks its lease.
    pub fn claim(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.may_claim() && matches!(self.phase, Phase::Backup(_)) {
            debug!(instance = %self.name, "Receive advertisement timeout");
            self.become_master(now, out);
        }
    }

    /// Leaves MASTER because another member of its sync group has left it.
    pub fn step_down(&mut self, now: Instant, how: StepDown, out: &mut Vec<Action>) {
        if how == StepDown::Resign {
            self.resign(now, Wait::Skew, Reason::Group, out);
        } else if self.is_master() {
            self.withdraw(out);
            self.enter_backup(now, Wait::MasterDown, Reason::Group, out);
        }
    }

    /// Announces the VIPs after this instance or another member of its sync group received a lower-priority
    /// advert.
    pub fn announce_after_lower_priority(&mut self, now: Instant, out: &mut Vec<Action>) {
        let Phase::Master(Master { listening: false, bursts, .. }) = &mut self.phase else { return };
        bursts.after_lower(now, &self.settings.announce);
        let rounds = bursts.defence.request(now, self.settings.announce.lower_prio_repeat);
        self.announce(rounds, out);
    }

    /// Makes a master send priority 0, release its VIPs and enter BACKUP. It becomes MASTER again after `wait`
    /// unless a peer does.
    fn resign(&mut self, now: Instant, wait: Wait, why: Reason, out: &mut Vec<Action>) {
        if self.is_master() {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
            self.enter_backup(now, wait, why, out);
        }
    }
}

/// Methods that move the MASTER role to a peer on an operator's command (switchover and maintenance).
impl Instance {
    /// Releases the VIPs for a peer, and takes them back if no peer does. The administrative state must be
    /// [`AdminState::Hold`].
    pub fn hand_over(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.resign(now, Wait::Handover, self.switchover_role.reason(None), out);
    }

    pub fn switchover_role(&self) -> SwitchoverRole {
        self.switchover_role
    }

    pub fn set_switchover_role(&mut self, switchover_role: SwitchoverRole) {
        self.advert_cache.invalidate();
        self.switchover_role = switchover_role;
    }

    /// Takes the VIPs back at once from a lower-priority peer that has just become MASTER. An instance that lacks its
    /// lease must preempt the peer instead, which [`SwitchoverRole::Reclaiming`] makes it do.
    pub fn reclaim(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.restart_bursts(now) {
            self.advertise(now, out);
            self.announce_again(out);
        } else if self.may_claim()
            && let Phase::Backup(backup) = &mut self.phase
        {
            backup.lower_master = self.master;
            self.become_master(now, out);
        }
    }

    /// Returns the peer that currently advertises as master, unless it has sent priority 0.
    pub fn active_master(&self) -> Option<Peer> {
        let Phase::Backup(Backup { wait: Wait::MasterDown, .. }) = self.phase else { return None };
        self.master().or_else(|| self.preempted_master())
    }

    /// After the master has sent priority 0, lengthens this backup's wait so that other healthy backups
    /// become MASTER first.
    pub fn defer_to_other_backups(&mut self) {
        if let Phase::Backup(backup @ Backup { wait: Wait::Skew, .. }) = &mut self.phase {
            backup.wait = Wait::Deferred;
            self.master = None;
        }
    }

    /// Returns how long other nodes may need to become MASTER after this node released the VIPs: the skew
    /// time of the lowest priority.
    pub(crate) fn handover_time(&self) -> Duration {
        let time = skew(Priority::clamped(1), self.settings.advert_interval).max(MIN_HANDOVER_TIME);
        if !self.is_withheld {
            time
        } else if self.lease == LeaseStatus::Unneeded {
            // Without a margin, this node and a peer at priority 1 would become MASTER together and both
            // start their services.
            time + MIN_HANDOVER_TIME
        } else {
            // A peer that finds the lease still held waits its skew time again, and must then acquire the
            // lease.
            time * 2 + LEASE_ACQUIRE_TIME
        }
    }

    /// Whether the instance may become MASTER at all.
    fn may_be_master(&self) -> bool {
        self.conditions.may_be_master()
    }

    /// Whether the instance may become MASTER, and has its etcd lease if it needs one.
    fn may_claim(&self) -> bool {
        self.may_be_master() && !self.lacks_lease()
    }

    /// Whether a backup accepts a master with `priority` instead of preempting it.
    fn accepts_master(&self, priority: Priority) -> bool {
        priority >= self.conditions.priority
            || self.settings.preemption == Preemption::Never
            || self.conditions.admin_state == AdminState::Hold
            || !self.may_be_master()
    }

    /// Whether an advert shows the master handing the VIPs back after a switchover, by dropping its priority to 1.
    /// Always false outside [`AdminState::Hold`], and for a master whose priority was already 1.
    fn is_offered(&self, from: IpAddr, priority: Priority) -> bool {
        let lowest = Priority::clamped(1);
        self.conditions.admin_state == AdminState::Hold
            && priority == lowest
            && self.conditions.priority > lowest
            && self.master.is_some_and(|(master, before)| master == from && before > lowest)
    }

    /// Forgets the last master once it has timed out. Applies only to a backup that may not become MASTER itself.
    fn expire_master(&mut self, now: Instant) {
        if let Phase::Backup(backup) = self.phase
            && !self.may_be_master()
            && now >= backup.since + self.wait(backup.wait)
        {
            self.master = None;
        }
    }
}

/// Methods for the etcd lease. An instance that needs a lease stays BACKUP until it has a valid one.
impl Instance {
    /// Sets whether the instance's etcd lease is valid. A master without a valid lease must then call
    /// [`Self::leave_without_lease`].
    pub fn set_lease_valid(&mut self, is_valid: bool) {
        self.lease = match self.lease {
            LeaseStatus::Valid { .. } if is_valid => return,
            _ if is_valid => LeaseStatus::Valid { is_doubted: false, is_without_etcd: false },
            _ => LeaseStatus::Lacking,
        };
    }

    /// Sets whether the instance runs without etcd, as `on_store_loss` permits.
    pub fn set_etcd_lost(&mut self, is_lost: bool) {
        if let LeaseStatus::Valid { is_without_etcd, .. } = &mut self.lease {
            *is_without_etcd = is_lost;
        }
    }

    /// Records that the instance needs no etcd lease to become MASTER.
    pub fn clear_lease(&mut self) {
        self.lease = LeaseStatus::Unneeded;
    }

    /// Whether the instance needs a lease and does not have it.
    pub fn lacks_lease(&self) -> bool {
        self.lease == LeaseStatus::Lacking
    }

    /// Whether the instance has won the election and only waits for its lease.
    pub fn waits_for_lease(&self) -> bool {
        self.lacks_lease() && matches!(self.phase, Phase::Backup(Backup { is_ready: true, .. }))
    }

    /// Records that the master-down timer has expired. The etcd lease is then requested until a master advertises.
    pub fn wait_for_lease(&mut self, now: Instant) {
        self.expire_lower_master(now);
        if let Phase::Backup(backup) = &mut self.phase {
            match backup.lower_master.filter(|_| backup.lower_master_until.is_some()) {
                Some((from, priority)) => {
                    info!(
                        instance = %self.name,
                        "{from} is MASTER with the lower priority {priority}; requesting its lease"
                    );
                }
                None => info!(instance = %self.name, "no advert from a master; requesting the lease"),
            }
            backup.is_ready = true;
        }
    }

    /// Returns the lower-priority master whose etcd lease this instance is waiting for. That master stops its
    /// services before it releases the lease.
    pub fn preempted_master(&self) -> Option<Peer> {
        let Phase::Backup(backup) = self.phase else { return None };
        backup.lower_master.filter(|_| backup.lower_master_until.is_some() && self.waits_for_lease())
    }

    /// Clears the record of a lower-priority master that has timed out. The lease is then requested as after
    /// any failed master.
    fn expire_lower_master(&mut self, now: Instant) {
        if let Phase::Backup(backup) = &mut self.phase {
            backup.lower_master_until.take_if(|ends| *ends <= now);
        }
    }

    /// Releases the VIPs for the higher-priority node that requested the lease, and takes them back if it
    /// does not take over.
    pub fn yield_lease_to(&mut self, now: Instant, (address, priority): Peer, out: &mut Vec<Action>) {
        self.resign(now, Wait::Challenger, Reason::HigherPriority(address, priority), out);
    }

    /// Whether another master has advertised since the lease was last verified in etcd.
    pub fn doubts_lease(&self) -> bool {
        matches!(self.lease, LeaseStatus::Valid { is_doubted: true, .. })
    }

    /// Sets whether the etcd lease must be verified. It must after an advert from another master, since only
    /// one of the two masters can have a valid lease.
    pub fn set_lease_doubted(&mut self, doubted: bool) {
        if let LeaseStatus::Valid { is_doubted, .. } = &mut self.lease {
            *is_doubted = doubted;
        }
    }

    /// Returns whether this master stays MASTER despite a higher-priority advert, because it holds the etcd
    /// lease. The sender may have been paused, and may not have checked its own lease yet.
    fn stays_by_lease(
        &mut self,
        now: Instant,
        (from, priority): Peer,
        interval: AdvertInterval,
        out: &mut Vec<Action>,
    ) -> bool {
        if !matches!(self.lease, LeaseStatus::Valid { is_without_etcd: false, .. })
            || self.conditions.admin_state == AdminState::Yielding
        {
            return false;
        }
        self.record_second_master(now, (from, priority), interval, out);
        let is_old = |(since, what)| {
            matches!(what, Conflict::SecondMaster(..)) && now.since(since) >= LEASELESS_MASTER_TIMEOUT
        };
        if self.conflicts().any(is_old) {
            warn!(
                instance = %self.name,
                "{from} keeps advertising without the lease; falling back to the VRRP election"
            );
            return false;
        }
        if self.log_limiter.admit(now, PacketMessage::SecondMaster) {
            info!(
                instance = %self.name,
                "{from} advertises with priority {priority}; staying MASTER, because this node holds the \
                 lease"
            );
        }
        true
    }

    /// Leaves MASTER and removes the VIPs at once, because this node's etcd lease has ended.
    pub fn leave_without_lease(&mut self, now: Instant, out: &mut Vec<Action>) {
        if !self.is_master() {
            return;
        }
        if !self.is_stalled(now) {
            self.send(now, WirePriority::Release, out);
        }
        self.withdraw(out);
        self.enter_backup(now, Wait::Skew, Reason::Lease, out);
    }
}

/// Returns when an advert arrived, given that it was read at `now` after `waited` in the socket buffer. After a whole
/// interval or more it returns `now`, because the buffer may have overflowed and dropped later adverts.
fn arrival_time(now: Instant, waited: Duration, interval: AdvertInterval) -> Instant {
    if waited < interval.duration() { now - waited } else { now }
}

/// Whether the advert interval is so short that a brief pause of the machine misses several adverts.
fn is_short(interval: Duration) -> bool {
    interval <= Duration::from_millis(100)
}

/// Returns how early an instance sends its next advert, so that it does not queue behind the `groups` batches of
/// adverts that are due at the same time. The result is less than half of the advert interval.
fn lead(groups: usize, interval: Duration) -> Duration {
    /// Delay between the adverts of one batch of instances and the next. Short advert intervals reduce it.
    const BATCH_GAP: Duration = Duration::from_millis(2);
    const POSITIONS: u32 = 64;
    let (position, round) = (groups as u32 % POSITIONS, groups as u32 / POSITIONS);
    // Two batches with exactly the same deadline would be treated as a single batch, and moved again.
    BATCH_GAP.min(interval / (2 * POSITIONS)) * position + Duration::from_nanos(round.into())
}

/// Returns the VIPs to list in adverts. The configuration ensures one family and a size that fits a packet;
/// otherwise the list is truncated or empty.
fn addresses_to_advertise(settings: &VrrpInstance) -> Addresses {
    let list = settings.addresses.iter().map(|address| address.prefix.address());
    Addresses::new(settings.family, list.take(Addresses::MAX))
        .unwrap_or_else(|| Addresses::none(settings.family))
}

/// Returns the checksum form that the instance sends.
fn checksum_form(settings: &VrrpInstance) -> ChecksumForm {
    match &settings.transport {
        _ if settings.v3_checksum_as_v2 => ChecksumForm::MessageOnly,
        Transport::Unicast(unicast) => match unicast.old_checksum {
            OldChecksum::Sent(group) => ChecksumForm::GroupHeader(group),
            OldChecksum::Accepted(_) | OldChecksum::Never => ChecksumForm::PseudoHeader,
        },
        Transport::Multicast { .. } => ChecksumForm::PseudoHeader,
    }
}

/// Returns the multicast group that a unicast advert's checksum may cover with `old_unicast_checksum`.
fn old_group(settings: &VrrpInstance) -> Option<Ipv4Addr> {
    let Transport::Unicast(unicast) = &settings.transport else { return None };
    match unicast.old_checksum {
        OldChecksum::Accepted(group) | OldChecksum::Sent(group) => Some(group),
        OldChecksum::Never => None,
    }
}

fn push_announcements(addresses: &Arc<[Announcement]>, repeat: u32, out: &mut Vec<Action>) {
    if repeat > 0 && !addresses.is_empty() {
        out.push(Action::Announce { addresses: addresses.clone(), repeat });
    }
}

fn add_routing(routing: &Arc<[Routing]>, out: &mut Vec<Action>) {
    if !routing.is_empty() {
        out.push(Action::AddRouting(routing.clone()));
    }
}

/// Removes rules, routes and addresses, in the reverse of the order in which they were added.
fn remove_resources(routing: &Arc<[Routing]>, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
    if !routing.is_empty() {
        out.push(Action::RemoveRouting(routing.clone()));
    }
    if !addresses.is_empty() {
        out.push(Action::RemoveAddresses(addresses.clone()));
    }
}

#[cfg(test)]
#[path = "advert_cache_tests.rs"]
mod advert_cache_tests;
#[cfg(test)]
#[path = "instance_tests.rs"]
mod tests;

#[cfg(test)]
pub(super) use tests::settings as test_settings;
