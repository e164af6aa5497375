//! The observer of a scenario. It records state changes, notify scripts, and which nodes hold each VIP.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Action;
use vrrpd_proto::notify::command_lines;
use vrrpd_proto::vrrp::State;

use super::report::{Change, NotifyCall, Span};
use super::time::{Time, periods};
use super::traffic::Owners;
use crate::lan::{Cause, Host, HostState, Observer, START_TIME, Step};

/// Maximum number of state changes and of notify scripts that are recorded. Further ones are only counted.
const MAX_ENTRIES: usize = 100_000;

/// Returns the name of a VRRP state in the JSON report.
fn state_name(state: State) -> &'static str {
    match state {
        State::Init => "init",
        State::Backup => "backup",
        State::Master => "master",
        State::Fault => "fault",
    }
}

/// A reported state of a BFD session.
#[derive(Clone, Debug)]
pub(super) struct SessionState {
    pub(super) at: Time,
    pub(super) node: usize,
    pub(super) name: String,
    pub(super) up: bool,
}

/// Everything that has been observed in a scenario so far.
#[derive(Debug, Default)]
pub(super) struct Record {
    /// The name of each node.
    nodes: Vec<String>,
    /// The last recorded state of each instance, by node number and instance name.
    last: HashMap<(usize, String), &'static str>,
    pub(super) changes: Vec<Change>,
    pub(super) notify_calls: Vec<NotifyCall>,
    pub(super) owners: BTreeMap<IpAddr, Owners>,
    pub(super) sessions: Vec<SessionState>,
    /// Number of state changes and notify scripts left out of the report because of [`MAX_ENTRIES`].
    pub(super) omitted: usize,
}

impl Record {
    /// Creates a record that tracks `addresses`.
    pub(super) fn new(nodes: Vec<String>, addresses: impl Iterator<Item = IpAddr>) -> Self {
        let owners = addresses.map(|address| (address, Owners::new())).collect();
        Self { nodes, owners, ..Self::default() }
    }

    /// Returns the names of the nodes with these numbers.
    pub(super) fn names(&self, nodes: &[usize]) -> Vec<String> {
        nodes.iter().map(|node| self.nodes[*node].clone()).collect()
    }

    /// Splits the scenario, which ends at `end`, into periods in which the set of nodes with this VIP did not change.
    pub(super) fn spans(&self, address: IpAddr, end: Time, overlap: Duration) -> Vec<Span> {
        let periods = periods(self.owners.get(&address).map_or(&[], Vec::as_slice), end);
        periods.map(|(from, to, owners)| Span { from, to, owners: self.names(owners), overlap }).collect()
    }

    fn record_change(&mut self, at: Time, number: usize, name: &str, state: &'static str, reason: String) {
        if self.last.insert((number, name.to_owned()), state) == Some(state) {
            return;
        }
        if self.changes.len() >= MAX_ENTRIES {
            self.omitted += 1;
            return;
        }
        let (node, instance) = (self.nodes[number].clone(), name.to_owned());
        self.changes.push(Change { at, node, node_number: number, instance, state, reason });
    }

    fn record_owners(&mut self, at: Time, address: IpAddr, hosts: &[Host]) {
        let Some(owners) = self.owners.get_mut(&address) else { return };
        let holds = |(_, host): &(usize, &Host)| {
            // A suspended node does not answer for its addresses.
            let is_up =
                matches!(host.state(), HostState::Running | HostState::Paused | HostState::WorkerDead);
            is_up && host.holds_since(address).is_some()
        };
        let now: Vec<usize> = hosts.iter().enumerate().filter(holds).map(|(node, _)| node).collect();
        if owners.last().is_none_or(|(_, before)| *before != now) {
            owners.push((at, now));
        }
    }

    /// Records which nodes hold each VIP now.
    pub(super) fn sample_addresses(&mut self, at: Time, hosts: &[Host]) {
        for address in self.owners.keys().copied().collect::<Vec<_>>() {
            self.record_owners(at, address, hosts);
        }
    }

    /// Records the state of all VIPs and instances after an injected fault, which may change them without an
    /// engine event.
    pub(super) fn sample(&mut self, at: Time, hosts: &[Host]) {
        self.sample_addresses(at, hosts);
        for (node, host) in hosts.iter().enumerate() {
            let state = match (host.state(), host.engine()) {
                (HostState::Running | HostState::Paused, Some(engine)) => {
                    for instance in engine.instances() {
                        let state = match instance.state() {
                            State::Init if host.is_stopping() => "stopped",
                            state => state_name(state),
                        };
                        self.record_change(at, node, &instance.settings().name, state, String::new());
                    }
                    continue;
                }
                (HostState::Running | HostState::Paused | HostState::Off, _) => "off",
                (HostState::WorkerDead, _) => "crashed",
                (HostState::Suspended, _) => "frozen",
                // `observe_exit` has recorded it.
                (HostState::Stopped, _) => continue,
            };
            self.record_node_state(at, node, host, state);
        }
    }

    /// Records `state` for all instances of a node.
    fn record_node_state(&mut self, at: Time, node: usize, host: &Host, state: &'static str) {
        for instance in &host.model().instances {
            self.record_change(at, node, &instance.name, state, String::new());
        }
    }
}

impl Observer for Record {
    fn observe(&mut self, step: &Step<'_>) {
        let at = Time(step.at.since(START_TIME));
        if let Cause::Session { name, up } = step.cause
            && self.sessions.len() < MAX_ENTRIES
        {
            self.sessions.push(SessionState { at, node: step.host, name: name.to_owned(), up });
        }
        for action in step.actions {
            let Action::Vrrp(_, action) = action else { continue };
            if let Some((state, notice)) = action.transition() {
                let detail = notice.reason.to_string();
                let why = if detail.is_empty() { notice.reason.code().replace('_', " ") } else { detail };
                self.record_change(at, step.host, &notice.name, state_name(state), why);
            }
            let Some(notice) = action.script_notice() else { continue };
            for command in command_lines(notice) {
                if self.notify_calls.len() >= MAX_ENTRIES {
                    self.omitted += 1;
                    continue;
                }
                self.notify_calls.push(NotifyCall { at, node: self.nodes[step.host].clone(), command });
            }
        }
        for address in step.added.iter().chain(step.removed) {
            self.record_owners(at, *address, step.hosts);
        }
    }

    fn observe_exit(&mut self, at: Instant, host: usize, hosts: &[Host]) {
        self.record_node_state(Time(at.since(START_TIME)), host, &hosts[host], "stopped");
    }
}
