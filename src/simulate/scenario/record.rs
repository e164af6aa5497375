//! What a trial has seen: states, hooks, and who had which address.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Action;
use vrrpd_proto::notify::command_lines;
use vrrpd_proto::vrrp::{self, NoticeKind, State, Subject};

use super::time::Time;
use crate::lan::{Cause, Host, Life, Step, Witness};

/// Of more changes and hooks only the number is kept.
const MOST: usize = 100_000;

/// How an instance of a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Running(State),
    /// The machine has no power.
    Off,
    /// The daemon is dead, and what it put into the kernel is still there.
    Crashed,
    /// The machine stands still.
    Frozen,
    Stopped,
}

impl Condition {
    /// The word for programs.
    pub(super) fn word(self) -> &'static str {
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

/// An instance is so from now on.
#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) at: Time,
    pub(super) node: usize,
    pub(super) instance: Arc<str>,
    pub(super) condition: Condition,
    pub(super) why: String,
}

/// A hook that would run.
#[derive(Clone, Debug)]
pub(super) struct Hook {
    pub(super) at: Time,
    pub(super) node: usize,
    pub(super) words: Vec<String>,
}

/// A BFD session is up, or is not.
#[derive(Clone, Debug)]
pub(super) struct SessionTurn {
    pub(super) at: Time,
    pub(super) node: usize,
    pub(super) name: String,
    pub(super) up: bool,
}

/// Who has an address from which moment on.
pub(super) type Owners = Vec<(Time, Vec<usize>)>;

/// Looks on.
#[derive(Debug, Default)]
pub(super) struct Record {
    /// On the clock of the simulation.
    began: Duration,
    last: HashMap<(usize, Arc<str>), Condition>,
    pub(super) changes: Vec<Change>,
    pub(super) hooks: Vec<Hook>,
    pub(super) owners: BTreeMap<IpAddr, Owners>,
    pub(super) sessions: Vec<SessionTurn>,
    /// Changes and hooks beyond [`MOST`].
    pub(super) left_out: usize,
}

impl Record {
    /// Of these addresses; a trial begins at that time of the simulation.
    pub(super) fn new(began: Instant, addresses: impl Iterator<Item = IpAddr>) -> Self {
        let owners = addresses.map(|address| (address, Owners::new())).collect();
        Self { began: began.since(Instant::ZERO), owners, ..Self::default() }
    }

    pub(super) fn time(&self, at: Instant) -> Time {
        Time(at.since(Instant::ZERO).saturating_sub(self.began))
    }

    fn note(&mut self, at: Instant, node: usize, instance: &Arc<str>, condition: Condition, why: String) {
        if self.last.insert((node, instance.clone()), condition) == Some(condition) {
            return;
        }
        if self.changes.len() >= MOST {
            self.left_out += 1;
            return;
        }
        let (at, instance) = (self.time(at), instance.clone());
        self.changes.push(Change { at, node, instance, condition, why });
    }

    fn note_owners(&mut self, at: Instant, address: IpAddr, hosts: &[Host]) {
        let at = self.time(at);
        let Some(owners) = self.owners.get_mut(&address) else { return };
        let has_it = |(_, host): &(usize, &Host)| {
            // A machine that stands still answers nobody.
            let answers = matches!(host.life(), Life::Running | Life::Paused | Life::WorkerDead);
            answers && host.holds_since(address).is_some()
        };
        let now: Vec<usize> = hosts.iter().enumerate().filter(has_it).map(|(node, _)| node).collect();
        if owners.last().is_none_or(|(_, before)| *before != now) {
            owners.push((at, now));
        }
    }

    /// Who has which address at the moment.
    pub(super) fn look_at_addresses(&mut self, at: Instant, hosts: &[Host]) {
        for address in self.owners.keys().copied().collect::<Vec<_>>() {
            self.note_owners(at, address, hosts);
        }
    }

    /// Somebody has interfered: what no event tells is to be looked at.
    pub(super) fn look(&mut self, at: Instant, hosts: &[Host]) {
        self.look_at_addresses(at, hosts);
        for (node, host) in hosts.iter().enumerate() {
            let condition = match host.life() {
                Life::Running | Life::Paused => None,
                Life::Off => Some(Condition::Off),
                Life::WorkerDead => Some(Condition::Crashed),
                Life::Suspended => Some(Condition::Frozen),
                Life::Stopped => Some(Condition::Stopped),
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
                self.note(at, node, &instance, condition, String::new());
            }
        }
    }
}

impl Witness for Record {
    fn saw(&mut self, step: &Step<'_>) {
        if let Cause::Session { name, up } = step.cause
            && self.sessions.len() < MOST
        {
            let (at, name) = (self.time(step.at), name.to_owned());
            self.sessions.push(SessionTurn { at, node: step.host, name, up });
        }
        for action in step.actions {
            let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action else { continue };
            if let (NoticeKind::Entered(state), Subject::Instance(_)) = (notice.kind, notice.subject) {
                let detail = notice.reason.to_string();
                let why = if detail.is_empty() { notice.reason.word().replace('_', " ") } else { detail };
                self.note(step.at, step.host, &notice.name, Condition::Running(state), why);
            }
            for words in command_lines(notice) {
                if self.hooks.len() >= MOST {
                    self.left_out += 1;
                    continue;
                }
                let at = self.time(step.at);
                self.hooks.push(Hook { at, node: step.host, words });
            }
        }
        for address in step.took.iter().chain(step.released) {
            self.note_owners(step.at, *address, step.hosts);
        }
    }
}
