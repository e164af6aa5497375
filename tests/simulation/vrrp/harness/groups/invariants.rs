//! The invariants for sync groups, checked after every event of every host.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::config::{Authentication, Model, Preemption, VrrpInstance};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, Engine, InstanceId};
use vrrpd_proto::vrrp::{self, NoticeKind, State, Subject};
use vrrpd_simulate::lan::{self, Host};

use super::{GROUPS, LINKS, is_on, link_of, number_in, virtual_address};

/// The kind of event that a host handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    Start,
    Resume,
    Due,
    Received {
        link: usize,
        priority: u8,
        sent: Instant,
        /// How long the packet was queued while the daemon was paused.
        waited: Duration,
    },
    Link,
    /// An IP address was added to one of the host's interfaces.
    Address,
    /// Another program removed one of the host's addresses, routes or rules.
    Removed,
    Script,
    Reload,
    Stop,
}

impl Cause {
    /// Classifies a simulator event. Returns `None` while the host reads its initial state.
    pub(super) fn of(cause: &lan::Cause<'_>) -> Option<Self> {
        Some(match cause {
            lan::Cause::Setup => return None,
            lan::Cause::Start => Self::Start,
            lan::Cause::Resume => Self::Resume,
            lan::Cause::Due => Self::Due,
            lan::Cause::Packet { listen, packet, waited } => Self::Received {
                link: link_of(listen.interface.unwrap()),
                priority: packet.advert.priority.byte(),
                sent: packet.sent,
                waited: *waited,
            },
            lan::Cause::Link(_) | lan::Cause::LinkGone | lan::Cause::Suspend => Self::Link,
            lan::Cause::Address(_) => Self::Address,
            lan::Cause::AddressGone(_) | lan::Cause::RoutingGone => Self::Removed,
            lan::Cause::Check { .. }
            | lan::Cause::Session { .. }
            | lan::Cause::File
            | lan::Cause::Service
            | lan::Cause::NeighborMessage
            | lan::Cause::Tapped
            | lan::Cause::Drain
            | lan::Cause::Etcd => Self::Script,
            lan::Cause::Reload | lan::Cause::Command => Self::Reload,
            lan::Cause::Stop => Self::Stop,
        })
    }
}

/// One event of one host, with its consequences.
pub(super) struct Step<'a> {
    pub(super) now: Instant,
    pub(super) cause: Cause,
    pub(super) after: [State; LINKS],
    pub(super) actions: &'a [Action],
    /// The simulated host, after it has handled the event that is being checked.
    pub(super) host: &'a Host,
}

/// The `time_window` of `auth_hmac`. An advert that is older than this is discarded.
const STALE: Duration = Duration::from_secs(5);

type CheckResult = Result<(), String>;

/// The state that the invariant checks keep for one host between events.
#[derive(Debug)]
pub(super) struct Record {
    /// The state of the VRRP instance on each interface after the last event, or as inherited by a new VRRP process.
    before: [State; LINKS],
    /// Each instance's last VRRP state other than INIT, which is never reported to the supervisor.
    reported: [State; LINKS],
    /// Whether each simulated interface is up, according to the link events that the VRRP engine has received.
    links: [bool; LINKS],
    /// Maps the ID of each VRRP instance to the number of its simulated interface.
    links_by_id: HashMap<InstanceId, usize>,
    /// The last state that was notified for each instance. `notified_groups` has the same for each sync
    /// group.
    notified: [Option<State>; LINKS],
    notified_groups: [Option<State>; GROUPS],
    /// When each backup last received an advert from a master.
    last_received: [Option<Instant>; LINKS],
    /// The send time of the latest advert received on each link.
    sent: [Option<Instant>; LINKS],
    /// When each master last sent an advert.
    last_advertised: [Option<Instant>; LINKS],
}

impl Default for Record {
    fn default() -> Self {
        Self {
            before: [State::Init; LINKS],
            reported: [State::Init; LINKS],
            links: [true; LINKS],
            links_by_id: HashMap::new(),
            notified: [None; LINKS],
            notified_groups: [None; GROUPS],
            last_received: [None; LINKS],
            sent: [None; LINKS],
            last_advertised: [None; LINKS],
        }
    }
}

impl Record {
    /// Resets the host's recorded state for a new daemon, which notifies every state again.
    pub(super) fn reset(&mut self) {
        *self = Self::default();
    }

    /// Resets the invariant checks for a new VRRP process, which inherits the last reported instance states.
    pub(super) fn begin(&mut self, engine: &Engine) {
        self.before = self.reported;
        let names = engine.instances().map(|instance| number_in(&instance.settings().name));
        self.links_by_id = engine.ids().zip(names).collect();
    }

    /// Updates the record of which interfaces the VRRP process knows to be up. That process reads all link states at
    /// its start, and then receives changes.
    pub(super) fn follow_links(&mut self, cause: &lan::Cause<'_>, host: &Host) {
        match cause {
            lan::Cause::Start | lan::Cause::Resume => {
                host.links().for_each(|link| self.links[link_of(link.index)] = link.up);
            }
            lan::Cause::Link(link) => self.links[link_of(link.index)] = link.up,
            _ => {}
        }
    }

    pub(super) fn link_of_instance(&self, id: InstanceId) -> Option<usize> {
        self.links_by_id.get(&id).copied()
    }

    /// Checks one simulation step against the invariants and updates the host's recorded state.
    pub(super) fn check_and_update(&mut self, step: &Step<'_>) -> CheckResult {
        self.check(step)?;
        self.before = step.after;
        for (reported, after) in self.reported.iter_mut().zip(step.after) {
            if after != State::Init {
                *reported = after;
            }
        }
        Ok(())
    }

    fn check(&mut self, step: &Step<'_>) -> CheckResult {
        let model = step.host.model();
        if step.cause == Cause::Resume {
            self.last_received = [None; LINKS];
        }
        self.members_agree(step)?;
        self.notifications_follow_states(step)?;
        let gives_up: Vec<bool> = (0..LINKS).map(|link| self.gives_up(step, link, model)).collect();
        for link in 0..LINKS {
            let settings = settings_of(model, link);
            resources_follow_state(step, link, settings)?;
            let actions = self.actions_of(step, link);
            self.masters_begin_in_order(step, link, &actions, settings)?;
            let group_gives_up = (link % GROUPS..LINKS).step_by(GROUPS).any(|member| gives_up[member]);
            self.masters_end_in_order(step, link, &actions, group_gives_up)?;
            self.nopreempt_does_not_preempt(step, link, settings)?;
            if actions.iter().any(|action| priority_of(action).is_some()) {
                self.last_advertised[link] = Some(step.now);
            }
        }
        match step.host.deadline() {
            Some(at) if step.cause == Cause::Due && at <= step.now => {
                Err("a deadline is still there after it was handled".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// Checks that all members of each group are in the same state.
    fn members_agree(&self, step: &Step<'_>) -> CheckResult {
        for group in 0..GROUPS {
            let states: Vec<State> = (group..LINKS).step_by(GROUPS).map(|link| step.after[link]).collect();
            rule(states.windows(2).all(|pair| pair[0] == pair[1]), || {
                format!("G{group} is split: {states:?}")
            })?;
        }
        Ok(())
    }

    /// Checks that each state change is notified exactly once, and that the last notification matches the
    /// current state.
    fn notifications_follow_states(&mut self, step: &Step<'_>) -> CheckResult {
        for action in step.actions {
            let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action else { continue };
            let NoticeKind::Entered(state) = notice.kind else { continue };
            let notified = match notice.subject {
                Subject::Instance(_) => &mut self.notified[number_in(&notice.name)],
                Subject::Group => &mut self.notified_groups[number_in(&notice.name)],
            };
            rule(notified.replace(state) != Some(state), || {
                format!("{} notified {state} twice", notice.name)
            })?;
        }
        if step.cause == Cause::Stop {
            return Ok(());
        }
        for link in 0..LINKS {
            let (notified, is) = (self.notified[link], step.after[link]);
            // An instance stays in INIT, without a notification, until its script has a first result.
            let right = notified == Some(is) || is == State::Init;
            rule(right, || format!("V{link} is {is}, but its hooks know of {notified:?}"))?;
            let notified = self.notified_groups[link % GROUPS];
            let right = notified == Some(is) || is == State::Init;
            rule(right, || format!("V{link} is {is}, but the hooks of its group know of {notified:?}"))?;
        }
        Ok(())
    }

    /// Whether a MASTER must fall back to BACKUP because of `timer_expired_backup`: it has sent no advert for so long
    /// that its peers have taken over.
    fn gives_up(&self, step: &Step<'_>, link: usize, model: &Model) -> bool {
        let silent = self.last_advertised[link].map(|at| step.now.since(at));
        settings_of(model, link).timer_expired_backup.is_some()
            && self.before[link] == State::Master
            && silent.is_none_or(|silent| silent >= Duration::from_secs(3))
    }

    /// Checks that an instance with `nopreempt` never becomes MASTER while its master is still advertising.
    fn nopreempt_does_not_preempt(
        &mut self,
        step: &Step<'_>,
        link: usize,
        settings: &VrrpInstance,
    ) -> CheckResult {
        let never = settings.preemption == Preemption::Never;
        let claims = self.before[link] == State::Backup && step.after[link] == State::Master;
        let elapsed = self.last_received[link].map(|at| step.now.since(at));
        let alive = elapsed.is_some_and(|ago| ago < Duration::from_secs(3));
        rule(!(never && claims && alive), || {
            format!("V{link} preempts a master that advertised {elapsed:?} ago")
        })?;
        if step.after[link] != State::Backup || self.before[link] != State::Backup {
            self.last_received[link] = None;
        }
        if let Cause::Received { link: on, priority, sent, waited } = step.cause
            && on == link
        {
            // A signed advert that arrives after a later one from the same sender is discarded. A priority 0
            // advert may come from another sender.
            let signs = settings.authentication != Authentication::None;
            let overtaken = signs && priority > 0 && self.sent[link].is_some_and(|last| sent <= last);
            if step.after[link] == State::Backup && waited < STALE && !overtaken {
                self.last_received[link] = (priority > 0).then(|| step.now - waited);
            }
            self.sent[link] = self.sent[link].max(Some(sent));
        }
        Ok(())
    }

    /// Checks the order of actions on entering MASTER: advert, addresses (after their firewall rules),
    /// announcements, notification.
    fn masters_begin_in_order(
        &self,
        step: &Step<'_>,
        link: usize,
        actions: &[&vrrp::Action],
        settings: &VrrpInstance,
    ) -> CheckResult {
        let enters = step.after[link] == State::Master && self.before[link] != State::Master;
        if !enters {
            return Ok(());
        }
        let position = |what: &str, is: &dyn Fn(&vrrp::Action) -> bool| {
            let found = actions.iter().position(|action| is(action));
            found.ok_or_else(|| format!("V{link} entered MASTER without {what}"))
        };
        let advert =
            position("an advert", &|action| priority_of(action).is_some_and(|priority| priority > 0))?;
        let added = position("addresses", &|action| matches!(action, vrrp::Action::AddAddresses(_)))?;
        if settings.blocks_packets() {
            let blocked = position("rules", &|action| matches!(action, vrrp::Action::BlockPackets(_)))?;
            rule(blocked < added, || format!("V{link} takes addresses that are still open"))?;
        }
        let announced = position("announcements", &|action| matches!(action, vrrp::Action::Announce { .. }))?;
        let notified = position(
            "its hooks",
            &|action| matches!(action, vrrp::Action::Notify(notice) if notice.kind == NoticeKind::Entered(State::Master)),
        )?;
        rule(advert < added && added < announced && announced < notified, || {
            format!("V{link} entered MASTER out of order")
        })
    }

    /// Checks that a master sends priority 0 exactly once when it resigns and its link is up, and never when
    /// it is preempted.
    fn masters_end_in_order(
        &self,
        step: &Step<'_>,
        link: usize,
        actions: &[&vrrp::Action],
        group_gives_up: bool,
    ) -> CheckResult {
        if group_gives_up && step.cause != Cause::Stop {
            return Ok(());
        }
        let releases = actions.iter().filter(|action| priority_of(action) == Some(0)).count();
        let left = self.before[link] == State::Master && step.after[link] != State::Master;
        let wanted = match (left, step.cause) {
            (false, _) | (true, Cause::Received { .. } | Cause::Due) => 0,
            (
                true,
                Cause::Stop | Cause::Resume | Cause::Link | Cause::Script | Cause::Reload | Cause::Removed,
            ) => usize::from(self.links[link]),
            (true, Cause::Start) => 0,
            (true, Cause::Address) => return Err(format!("V{link} left MASTER because of a new address")),
        };
        // A script timeout is detected by a timer, so that event may also cause priority 0.
        let by_timer = left && step.cause == Cause::Due && step.after[link] == State::Fault;
        rule(releases == wanted || by_timer, || {
            format!("V{link} sent {releases} priority 0 adverts instead of {wanted}")
        })
    }

    fn actions_of<'a>(&self, step: &Step<'a>, link: usize) -> Vec<&'a vrrp::Action> {
        let of_link = |action: &'a Action| match action {
            Action::Vrrp(id, order) if self.links_by_id.get(id) == Some(&link) => Some(order),
            _ => None,
        };
        step.actions.iter().filter_map(of_link).collect()
    }
}

/// Checks that the VIP, routes, rules and firewall rules of an instance exist exactly while it is MASTER.
fn resources_follow_state(step: &Step<'_>, link: usize, settings: &VrrpInstance) -> CheckResult {
    let (address, is) = (virtual_address(link), step.after[link]);
    let is_master = is == State::Master;
    let held = step.host.addresses().any(|held| held == address);
    let routing = step.host.routing().iter().filter(|held| is_on(held, link)).count();
    rule(held == is_master, || format!("V{link} is {is}, but holds its address: {held}"))?;
    let wanted = if is_master { settings.routes.len() + settings.rules.len() } else { 0 };
    rule(routing == wanted, || format!("V{link} is {is}, but holds {routing} routes and rules"))?;
    let blocked = step.host.blocked().contains(&address);
    rule(blocked == (is_master && settings.blocks_packets()), || {
        format!("V{link} is {is}, but packets to it are dropped: {blocked}")
    })
}

fn settings_of(model: &Model, link: usize) -> &VrrpInstance {
    model.instances.iter().find(|one| number_in(&one.name) == link).unwrap()
}

fn priority_of(action: &vrrp::Action) -> Option<u8> {
    match action {
        vrrp::Action::Send(sent) => Some(sent.advert.priority.byte()),
        _ => None,
    }
}

fn rule(holds: bool, why: impl FnOnce() -> String) -> CheckResult {
    if holds { Ok(()) } else { Err(why()) }
}
