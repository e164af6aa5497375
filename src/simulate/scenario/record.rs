//! The observer of a scenario. It records state changes, notify scripts, and which nodes hold each VIP.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Action;
use vrrpd_proto::notify::command_lines;
use vrrpd_proto::vrrp::{self, NoticeKind, State, Subject};

use super::time::Time;
use crate::lan::{Cause, Host, HostState, Observer, Step};

/// Maximum number of state changes and of notify scripts that are recorded. Further ones are only counted.
const MAX_ENTRIES: usize = 100_000;

/// The VRRP state of an instance, or the reason why its node is not running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Running(State),
    /// The node is powered off.
    Off,
    /// The daemon is dead, and its addresses are still in the kernel.
    Crashed,
    /// The node is suspended.
    Frozen,
    Stopped,
}

impl Condition {
    /// Returns the name of the state in the JSON report.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Running(State::Init) => "init",
            Self::Running(State::Backup) => "backup",
            Self::Running(State::Master) => "master",
            Self::Running(State::Fault) => "fault",
            Self::Off => "off",
            Self::Crashed => "crashed",
            Self::Frozen => "frozen",
            Self::Stopped => "stopped",
        }
    }
}

/// A state change of an instance on one node, which includes the node stopping or crashing.
#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) at: Time,
    pub(super) node: usize,
    pub(super) instance: Arc<str>,
    pub(super) condition: Condition,
    pub(super) reason: String,
}

/// A notify script that a real node would run at this point of the simulation.
#[derive(Clone, Debug)]
pub(super) struct Hook {
    pub(super) at: Time,
    pub(super) node: usize,
    pub(super) command: Vec<String>,
}

/// A reported state of a BFD session.
#[derive(Clone, Debug)]
pub(super) struct SessionState {
    pub(super) at: Time,
    pub(super) node: usize,
    pub(super) name: String,
    pub(super) up: bool,
}

/// A timeline of the nodes that hold a VIP. Each entry applies from its time until the next entry.
pub(super) type Owners = Vec<(Time, Vec<usize>)>;

/// Everything that has been observed in a scenario so far.
#[derive(Debug, Default)]
pub(super) struct Record {
    /// Start of the scenario on the simulation clock.
    began: Duration,
    last: HashMap<(usize, Arc<str>), Condition>,
    pub(super) changes: Vec<Change>,
    pub(super) hooks: Vec<Hook>,
    pub(super) owners: BTreeMap<IpAddr, Owners>,
    pub(super) sessions: Vec<SessionState>,
    /// Number of state changes and notify scripts beyond [`MAX_ENTRIES`].
    pub(super) omitted: usize,
}

impl Record {
    /// Creates a record that tracks `addresses`, for a scenario that starts at `began`.
    pub(super) fn new(began: Instant, addresses: impl Iterator<Item = IpAddr>) -> Self {
        let owners = addresses.map(|address| (address, Owners::new())).collect();
        Self { began: began.since(Instant::ZERO), owners, ..Self::default() }
    }

    pub(super) fn time(&self, at: Instant) -> Time {
        Time(at.since(Instant::ZERO).saturating_sub(self.began))
    }

    fn record_change(
        &mut self,
        at: Instant,
        node: usize,
        instance: &Arc<str>,
        condition: Condition,
        why: String,
    ) {
        if self.last.insert((node, instance.clone()), condition) == Some(condition) {
            return;
        }
        if self.changes.len() >= MAX_ENTRIES {
            self.omitted += 1;
            return;
        }
        let (at, instance) = (self.time(at), instance.clone());
        self.changes.push(Change { at, node, instance, condition, reason: why });
    }

    fn record_owners(&mut self, at: Instant, address: IpAddr, hosts: &[Host]) {
        let at = self.time(at);
        let Some(owners) = self.owners.get_mut(&address) else { return };
        let has_it = |(_, host): &(usize, &Host)| {
            // A suspended node does not answer for its addresses.
            let answers =
                matches!(host.state(), HostState::Running | HostState::Paused | HostState::WorkerDead);
            answers && host.holds_since(address).is_some()
        };
        let now: Vec<usize> = hosts.iter().enumerate().filter(has_it).map(|(node, _)| node).collect();
        if owners.last().is_none_or(|(_, before)| *before != now) {
            owners.push((at, now));
        }
    }

    /// Records which nodes hold each VIP now.
    pub(super) fn sample_addresses(&mut self, at: Instant, hosts: &[Host]) {
        for address in self.owners.keys().copied().collect::<Vec<_>>() {
            self.record_owners(at, address, hosts);
        }
    }

    /// Records the state of all VIPs and instances after an injected fault, which may change them without an
    /// engine event.
    pub(super) fn sample(&mut self, at: Instant, hosts: &[Host]) {
        self.sample_addresses(at, hosts);
        for (node, host) in hosts.iter().enumerate() {
            let condition = match host.state() {
                HostState::Running | HostState::Paused => None,
                HostState::Off => Some(Condition::Off),
                HostState::WorkerDead => Some(Condition::Crashed),
                HostState::Suspended => Some(Condition::Frozen),
                HostState::Stopped => Some(Condition::Stopped),
            };
            let states: Vec<(Arc<str>, Condition)> = match (condition, host.engine()) {
                (None, Some(engine)) => {
                    let of = |one: &vrrp::Instance| {
                        (one.settings().name.as_str().into(), Condition::Running(one.state()))
                    };
                    engine.instances().map(of).collect()
                }
                (condition, _) => {
                    let condition = condition.unwrap_or(Condition::Off);
                    host.model().instances.iter().map(|one| (one.name.as_str().into(), condition)).collect()
                }
            };
            for (instance, condition) in states {
                self.record_change(at, node, &instance, condition, String::new());
            }
        }
    }
}

impl Observer for Record {
    fn observe(&mut self, step: &Step<'_>) {
        if let Cause::Session { name, up } = step.cause
            && self.sessions.len() < MAX_ENTRIES
        {
            let (at, name) = (self.time(step.at), name.to_owned());
            self.sessions.push(SessionState { at, node: step.host, name, up });
        }
        for action in step.actions {
            let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action else { continue };
            if let (NoticeKind::Entered(state), Subject::Instance(_)) = (notice.kind, notice.subject) {
                let detail = notice.reason.to_string();
                let why = if detail.is_empty() { notice.reason.code().replace('_', " ") } else { detail };
                self.record_change(step.at, step.host, &notice.name, Condition::Running(state), why);
            }
            for words in command_lines(notice) {
                if self.hooks.len() >= MAX_ENTRIES {
                    self.omitted += 1;
                    continue;
                }
                let at = self.time(step.at);
                self.hooks.push(Hook { at, node: step.host, command: words });
            }
        }
        for address in step.added.iter().chain(step.removed) {
            self.record_owners(step.at, *address, step.hosts);
        }
    }
}
