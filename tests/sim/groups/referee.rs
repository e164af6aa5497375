//! The rules that hold after every event of every host.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd::config::model::{Authentication, Model, Preemption, VrrpInstance};
use vrrpd::units::Instant;
use vrrpd_proto::engine::{Action, Engine, InstanceId};
use vrrpd_proto::vrrp::{self, NoticeKind, State, Subject};
use vrrpd_simulate::lan::{self, Host};

use super::{GROUPS, LINKS, is_on, link_of, place_of, virtual_address};

/// Why a host was told something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    Start,
    Resume,
    Due,
    Heard {
        link: usize,
        priority: u8,
        sent: Instant,
        /// In the socket of a daemon that did not run.
        waited: Duration,
    },
    Link,
    /// One was added.
    Address,
    /// Somebody removed an address, a route or a rule that it held.
    Robbed,
    Script,
    Reload,
    Stop,
}

impl Cause {
    /// `None` while a host gathers what there is.
    pub(super) fn of(cause: &lan::Cause<'_>) -> Option<Self> {
        Some(match cause {
            lan::Cause::Gathering => return None,
            lan::Cause::Start => Self::Start,
            lan::Cause::Resume => Self::Resume,
            lan::Cause::Due => Self::Due,
            lan::Cause::Packet { listen, packet, waited } => Self::Heard {
                link: link_of(listen.interface.unwrap()),
                priority: packet.advert.priority.byte(),
                sent: packet.sent,
                waited: *waited,
            },
            lan::Cause::Link(_) | lan::Cause::LinkGone | lan::Cause::Slept => Self::Link,
            lan::Cause::Address(_) => Self::Address,
            lan::Cause::AddressGone(_) | lan::Cause::RoutingGone => Self::Robbed,
            lan::Cause::Check { .. }
            | lan::Cause::Session { .. }
            | lan::Cause::File
            | lan::Cause::Service
            | lan::Cause::Announcement
            | lan::Cause::Store => Self::Script,
            lan::Cause::Reload | lan::Cause::Ordered => Self::Reload,
            lan::Cause::Stop => Self::Stop,
        })
    }
}

/// One event and all that came of it.
pub(super) struct Step<'a> {
    pub(super) now: Instant,
    pub(super) cause: Cause,
    pub(super) after: [State; LINKS],
    pub(super) actions: &'a [Action],
    /// With what it holds.
    pub(super) host: &'a Host,
}

/// Older than `time_window` of the instances that sign: such an advert does not count.
const STALE: Duration = Duration::from_secs(5);

type Ruling = Result<(), String>;

/// What the referee remembers of a host.
#[derive(Debug)]
pub(super) struct Record {
    /// States after the last event, by link; a predecessor's before the first one.
    before: [State; LINKS],
    /// The last ones but INIT, which a supervisor never hears of.
    reported: [State; LINKS],
    /// The links as the engine knows them.
    links: [bool; LINKS],
    /// Place of each instance by its number in the engine.
    places: HashMap<InstanceId, usize>,
    /// State that the hooks of each instance and each group were last told of.
    told: [Option<State>; LINKS],
    told_groups: [Option<State>; GROUPS],
    /// When each backup last heard a master.
    heard: [Option<Instant>; LINKS],
    /// When what was heard last was sent.
    sent: [Option<Instant>; LINKS],
    /// When each master last spoke.
    spoke: [Option<Instant>; LINKS],
}

impl Default for Record {
    fn default() -> Self {
        Self {
            before: [State::Init; LINKS],
            reported: [State::Init; LINKS],
            links: [true; LINKS],
            places: HashMap::new(),
            told: [None; LINKS],
            told_groups: [None; GROUPS],
            heard: [None; LINKS],
            sent: [None; LINKS],
            spoke: [None; LINKS],
        }
    }
}

impl Record {
    /// A new daemon tells everything anew.
    pub(super) fn forget(&mut self) {
        *self = Self::default();
    }

    /// Another worker begins with what the last one was.
    pub(super) fn begin(&mut self, engine: &Engine) {
        self.before = self.reported;
        let names = engine.instances().map(|instance| place_of(&instance.settings().name));
        self.places = engine.ids().zip(names).collect();
    }

    /// A worker reads all links when it begins, then hears of changes.
    pub(super) fn follow_links(&mut self, cause: &lan::Cause<'_>, host: &Host) {
        match cause {
            lan::Cause::Start | lan::Cause::Resume => {
                host.links().for_each(|link| self.links[link_of(link.index)] = link.up);
            }
            lan::Cause::Link(link) => self.links[link_of(link.index)] = link.up,
            _ => {}
        }
    }

    pub(super) fn place(&self, id: InstanceId) -> Option<usize> {
        self.places.get(&id).copied()
    }

    /// Holds a step to the rules and remembers it.
    pub(super) fn judge(&mut self, step: &Step<'_>) -> Ruling {
        self.check(step)?;
        self.before = step.after;
        for (reported, after) in self.reported.iter_mut().zip(step.after) {
            if after != State::Init {
                *reported = after;
            }
        }
        Ok(())
    }

    fn check(&mut self, step: &Step<'_>) -> Ruling {
        let model = step.host.model();
        if step.cause == Cause::Resume {
            self.heard = [None; LINKS];
        }
        self.members_agree(step)?;
        self.hooks_follow_states(step)?;
        let gives_up: Vec<bool> = (0..LINKS).map(|link| self.gives_up(step, link, model)).collect();
        for link in 0..LINKS {
            let settings = settings_of(model, link);
            what_is_held_follows_the_state(step, link, settings)?;
            let orders = self.orders_of(step, link);
            self.masters_begin_in_order(step, link, &orders, settings)?;
            let group_gives_up = (link % GROUPS..LINKS).step_by(GROUPS).any(|member| gives_up[member]);
            self.masters_end_in_order(step, link, &orders, group_gives_up)?;
            self.nobody_is_displaced(step, link, settings)?;
            if orders.iter().any(|order| priority_of(order).is_some()) {
                self.spoke[link] = Some(step.now);
            }
        }
        match step.host.deadline() {
            Some(at) if step.cause == Cause::Due && at <= step.now => {
                Err("a deadline is still there after it was handled".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// All members of a group are in one state after every event.
    fn members_agree(&self, step: &Step<'_>) -> Ruling {
        for group in 0..GROUPS {
            let states: Vec<State> = (group..LINKS).step_by(GROUPS).map(|link| step.after[link]).collect();
            rule(states.windows(2).all(|pair| pair[0] == pair[1]), || {
                format!("G{group} is split: {states:?}")
            })?;
        }
        Ok(())
    }

    /// Each change is told once, in the order of the states, and what was told last is what is.
    fn hooks_follow_states(&mut self, step: &Step<'_>) -> Ruling {
        for action in step.actions {
            let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action else { continue };
            let NoticeKind::Entered(state) = notice.kind else { continue };
            let told = match notice.subject {
                Subject::Instance(_) => &mut self.told[place_of(&notice.name)],
                Subject::Group => &mut self.told_groups[place_of(&notice.name)],
            };
            rule(told.replace(state) != Some(state), || format!("{} was told {state} twice", notice.name))?;
        }
        if step.cause == Cause::Stop {
            return Ok(());
        }
        for link in 0..LINKS {
            let (told, is) = (self.told[link], step.after[link]);
            // Until a script has had its first result nothing is said.
            let right = told == Some(is) || is == State::Init;
            rule(right, || format!("V{link} is {is}, but its hooks know of {told:?}"))?;
            let told = self.told_groups[link % GROUPS];
            let right = told == Some(is) || is == State::Init;
            rule(right, || format!("V{link} is {is}, but the hooks of its group know of {told:?}"))?;
        }
        Ok(())
    }

    /// `timer_expired_backup`, after a silence for which no other router waits.
    fn gives_up(&self, step: &Step<'_>, link: usize, model: &Model) -> bool {
        let silent = self.spoke[link].map(|at| step.now.since(at));
        settings_of(model, link).timer_expired_backup.is_some()
            && self.before[link] == State::Master
            && silent.is_none_or(|silent| silent >= Duration::from_secs(3))
    }

    /// A router that does not preempt never claims while the master that it heard is alive.
    fn nobody_is_displaced(&mut self, step: &Step<'_>, link: usize, settings: &VrrpInstance) -> Ruling {
        let never = settings.preemption == Preemption::Never;
        let claims = self.before[link] == State::Backup && step.after[link] == State::Master;
        let heard = self.heard[link].map(|at| step.now.since(at));
        let alive = heard.is_some_and(|ago| ago < Duration::from_secs(3));
        rule(!(never && claims && alive), || format!("V{link} displaces a master heard {heard:?} ago"))?;
        if step.after[link] != State::Backup || self.before[link] != State::Backup {
            self.heard[link] = None;
        }
        if let Cause::Heard { link: on, priority, sent, waited } = step.cause
            && on == link
        {
            // A signed advert that a later one of its sender has overtaken does not count. A release may be another's.
            let signs = settings.authentication != Authentication::None;
            let overtaken = signs && priority > 0 && self.sent[link].is_some_and(|last| sent <= last);
            if step.after[link] == State::Backup && waited < STALE && !overtaken {
                self.heard[link] = (priority > 0).then(|| step.now - waited);
            }
            self.sent[link] = self.sent[link].max(Some(sent));
        }
        Ok(())
    }

    /// An advert, the addresses, which are blocked first if they are to be, announcements, the hooks.
    fn masters_begin_in_order(
        &self,
        step: &Step<'_>,
        link: usize,
        orders: &[&vrrp::Action],
        settings: &VrrpInstance,
    ) -> Ruling {
        let enters = step.after[link] == State::Master && self.before[link] != State::Master;
        if !enters {
            return Ok(());
        }
        let place = |what: &str, is: &dyn Fn(&vrrp::Action) -> bool| {
            let found = orders.iter().position(|order| is(order));
            found.ok_or_else(|| format!("V{link} entered MASTER without {what}"))
        };
        let said = place("an advert", &|order| priority_of(order).is_some_and(|priority| priority > 0))?;
        let added = place("addresses", &|order| matches!(order, vrrp::Action::AddAddresses(_)))?;
        if settings.blocks_packets() {
            let blocked = place("rules", &|order| matches!(order, vrrp::Action::BlockPackets(_)))?;
            rule(blocked < added, || format!("V{link} takes addresses that are still open"))?;
        }
        let announced = place("announcements", &|order| matches!(order, vrrp::Action::Announce { .. }))?;
        let told = place(
            "its hooks",
            &|order| matches!(order, vrrp::Action::Notify(notice) if notice.kind == NoticeKind::Entered(State::Master)),
        )?;
        rule(said < added && added < announced && announced < told, || {
            format!("V{link} entered MASTER out of order")
        })
    }

    /// Priority 0 on every orderly exit where there is a way to send it, once; never when a better router serves.
    fn masters_end_in_order(
        &self,
        step: &Step<'_>,
        link: usize,
        orders: &[&vrrp::Action],
        group_gives_up: bool,
    ) -> Ruling {
        if group_gives_up && step.cause != Cause::Stop {
            return Ok(());
        }
        let releases = orders.iter().filter(|order| priority_of(order) == Some(0)).count();
        let left = self.before[link] == State::Master && step.after[link] != State::Master;
        let wanted = match (left, step.cause) {
            (false, _) | (true, Cause::Heard { .. } | Cause::Due) => 0,
            (
                true,
                Cause::Stop | Cause::Resume | Cause::Link | Cause::Script | Cause::Reload | Cause::Robbed,
            ) => usize::from(self.links[link]),
            (true, Cause::Start) => 0,
            (true, Cause::Address) => return Err(format!("V{link} left MASTER because of a new address")),
        };
        // A script that is over its time is noticed by a timer.
        let by_timer = left && step.cause == Cause::Due && step.after[link] == State::Fault;
        rule(releases == wanted || by_timer, || {
            format!("V{link} said {releases} releases instead of {wanted}")
        })
    }

    fn orders_of<'a>(&self, step: &Step<'a>, link: usize) -> Vec<&'a vrrp::Action> {
        let of_link = |action: &'a Action| match action {
            Action::Vrrp(id, order) if self.places.get(id) == Some(&link) => Some(order),
            _ => None,
        };
        step.actions.iter().filter_map(of_link).collect()
    }
}

/// Addresses, routes and rules are held exactly while MASTER, and packets are dropped just as long where they are to be.
fn what_is_held_follows_the_state(step: &Step<'_>, link: usize, settings: &VrrpInstance) -> Ruling {
    let (address, is) = (virtual_address(link), step.after[link]);
    let serves = is == State::Master;
    let held = step.host.addresses().any(|held| held == address);
    let routing = step.host.routing().iter().filter(|held| is_on(held, link)).count();
    rule(held == serves, || format!("V{link} is {is}, but holds its address: {held}"))?;
    let wanted = if serves { settings.routes.len() + settings.rules.len() } else { 0 };
    rule(routing == wanted, || format!("V{link} is {is}, but holds {routing} routes and rules"))?;
    let blocked = step.host.blocked().contains(&address);
    rule(blocked == (serves && settings.blocks_packets()), || {
        format!("V{link} is {is}, but packets to it are dropped: {blocked}")
    })
}

fn settings_of(model: &Model, link: usize) -> &VrrpInstance {
    model.instances.iter().find(|one| place_of(&one.name) == link).unwrap()
}

fn priority_of(order: &vrrp::Action) -> Option<u8> {
    match order {
        vrrp::Action::Send(sent) => Some(sent.advert.priority.byte()),
        _ => None,
    }
}

fn rule(holds: bool, why: impl FnOnce() -> String) -> Ruling {
    if holds { Ok(()) } else { Err(why()) }
}
