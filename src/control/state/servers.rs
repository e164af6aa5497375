//! Caches the status of virtual servers, which the checker process reports in several pages.

use std::collections::HashSet;

use vrrpd_model::config::virtual_server::Forwarding;
use vrrpd_proto::balancer::{
    CheckStatus, RealStatus, ServerState, ServerStatus, ServerTransition, StatusCursor, StatusItem,
    StatusPage,
};

use super::history::MAX_CHANGES;
use super::server_history::{ServerHistory, ServerRecord};
use crate::api::{
    Change, CheckOutcome, CheckResult, Quorum, RealServer, RealServerState, Selector, ServerOverride,
    SorryServer, Timestamp, VirtualServer, VirtualServerState, WallClock,
};
use crate::nodes::DrainedServer;

/// The cached status of all virtual servers. The checker process reports it in pages, which take effect only
/// when the last page has arrived.
#[derive(Debug, Default)]
pub struct ServerCache {
    current: Poll,
    incoming: Poll,
    history: ServerHistory,
}

/// Why a virtual server cannot balance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unusable {
    /// The kernel has rejected its services, or another program has removed them.
    Missing,
    NoQuorum,
}

#[derive(Debug, Default)]
struct Poll {
    servers: Vec<CachedServer>,
    /// Why the status of the virtual servers is unavailable.
    error: Option<String>,
}

#[derive(Debug)]
struct CachedServer {
    status: ServerStatus,
    reals: Vec<RealStatus>,
    /// Recent state changes, oldest first.
    changes: Vec<ServerTransition>,
}

impl ServerCache {
    /// Sets the state changes that the supervisor has recorded.
    pub fn set_history(&mut self, history: ServerHistory) {
        self.history = history;
    }

    /// Stores one page of the checker process's status report. Returns the cursor of the next page, or `None`
    /// if the report is complete.
    pub fn add_page(&mut self, page: StatusPage) -> Option<StatusCursor> {
        if page.is_first {
            self.incoming = Poll { servers: Vec::new(), error: page.error };
        }
        let servers = &mut self.incoming.servers;
        for item in page.items {
            match (item, servers.last_mut()) {
                (StatusItem::Server(status), _) => {
                    servers.push(CachedServer { status, reals: Vec::new(), changes: Vec::new() });
                }
                (StatusItem::Real(real), Some(server)) => server.reals.push(real),
                (StatusItem::Transition(transition), Some(server)) => server.changes.push(transition),
                // The page with the virtual server was lost in a process restart.
                (StatusItem::Real(_) | StatusItem::Transition(_), None) => {}
            }
        }
        if page.next.is_none() {
            self.current = std::mem::take(&mut self.incoming);
        }
        page.next
    }

    /// Replaces the cached status of the virtual servers by an error message, because the checker process did
    /// not respond.
    pub fn set_error(&mut self, error: &str) {
        self.current = Poll { servers: Vec::new(), error: Some(error.to_owned()) };
    }

    /// Returns why the status of the virtual servers is unavailable, if it is.
    pub(crate) fn error(&self) -> Option<String> {
        self.current.error.clone()
    }

    /// Returns the virtual server at this index in the configuration, with its real servers.
    pub(crate) fn at(&self, index: usize) -> Option<(&ServerStatus, &[RealStatus])> {
        self.current.servers.get(index).map(|server| (&server.status, &server.reals[..]))
    }

    /// Returns the index of the virtual server that a state change concerns, and that of its real server, if any.
    /// The IPv4 and IPv6 services of a fwmark share one name.
    pub(crate) fn position(&self, transition: &ServerTransition) -> Option<(usize, Option<usize>)> {
        let servers = self.current.servers.iter().enumerate();
        servers.filter(|(_, server)| server.status.name == transition.server).find_map(|(index, server)| {
            let Some(name) = &transition.real else { return Some((index, None)) };
            Some((index, Some(server.reals.iter().position(|real| real.name == *name)?)))
        })
    }

    /// Iterates over the names of the virtual servers that cannot balance, each with the reason.
    pub(super) fn unusable(&self) -> impl Iterator<Item = (&str, Unusable)> {
        self.current.servers.iter().filter_map(|CachedServer { status, .. }| {
            let reason = if status.is_missing {
                Unusable::Missing
            } else {
                (!status.has_quorum && !status.is_suspended).then_some(Unusable::NoQuorum)?
            };
            Some((&*status.name, reason))
        })
    }

    /// Returns the real servers that an operator has drained or given weight 0, or `None` if no virtual server is known.
    pub(super) fn drained(&self) -> Option<Vec<DrainedServer>> {
        if self.current.servers.is_empty() {
            return None;
        }

        let mut drained = Vec::new();
        for server in &self.current.servers {
            for real in &server.reals {
                if real.active_override.as_ref().is_some_and(|active| active.task.weight() == 0) {
                    let virtual_server = server.status.name.clone();
                    drained.push(DrainedServer { virtual_server, real_server: real.name.clone() });
                }
            }
        }
        Some(drained)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.current.servers.iter().map(|server| &*server.status.name)
    }

    /// Returns the API form of all virtual servers, or of those that `selector` matches.
    pub(crate) fn to_api(&self, selector: Option<&Selector>, clock: WallClock) -> Vec<VirtualServer> {
        let servers = self.current.servers.iter();
        let servers =
            servers.filter(|one| selector.is_none_or(|selector| selector.matches_server(&one.status.name)));
        servers.map(|server| server.to_api(clock)).collect()
    }

    /// Returns the recent state changes of the virtual servers called `names`, newest first for each.
    pub(super) fn changes(&self, names: &HashSet<&str>, clock: WallClock) -> Vec<Change> {
        let servers = self.current.servers.iter().filter(|server| names.contains(&*server.status.name));
        let mut changes = Vec::new();
        for server in servers {
            let recent = server.changes.iter().rev().map(|transition| server_change(transition, clock));
            let older = self.history.iter().rev().filter(|record| {
                record.transition.server == server.status.name && !server.changes.contains(&record.transition)
            });
            changes
                .extend(recent.chain(older.map(|record| recorded_change(record, clock))).take(MAX_CHANGES));
        }
        changes
    }
}

/// Converts a state change of a real server or quorum to its API form.
pub(crate) fn server_change(transition: &ServerTransition, clock: WallClock) -> Change {
    Change {
        at: clock.at(transition.at),
        name: transition.server.clone(),
        real_server: transition.real.clone(),
        from: Some(transition.from.into()),
        to: transition.to.into(),
        reason: transition.cause.as_str().to_owned(),
        detail: transition.detail.to_string(),
        cause: None,
        earlier_run: false,
        election: None,
        full_detail: transition.detail.full(),
        full_cause: None,
    }
}

fn recorded_change(record: &ServerRecord, clock: WallClock) -> Change {
    let change = server_change(&record.transition, clock);
    match record.earlier_run {
        Some(unix) => Change { at: Timestamp::from_unix(unix), earlier_run: true, ..change },
        None => change,
    }
}

impl CachedServer {
    fn to_api(&self, clock: WallClock) -> VirtualServer {
        let ServerStatus { has_quorum, weight, quorum, hysteresis, .. } = self.status;
        let sorry = self.status.sorry.clone();
        VirtualServer {
            name: self.status.name.clone(),
            state: if has_quorum && !self.status.is_missing {
                VirtualServerState::Up
            } else {
                VirtualServerState::Down
            },
            since: clock.at(self.status.since),
            scheduler: self.status.scheduler.clone(),
            forwarding: forwarding_name(self.status.forwarding),
            quorum: Quorum { reached: has_quorum, weight, needed: quorum, hysteresis },
            suspended: self.status.is_suspended,
            sorry_server: sorry.map(|(address, used)| SorryServer { address, used }),
            ipvs_error: self.status.ipvs_error.clone(),
            real_servers: self.reals.iter().map(|real| real_to_api(real, clock)).collect(),
        }
    }
}

fn real_to_api(real: &RealStatus, clock: WallClock) -> RealServer {
    let has_failed = real.checks.iter().any(|check| !check.is_up && check.last.is_some());
    let state = match (real.state, has_failed) {
        (ServerState::Up | ServerState::Drained, _) if real.is_missing => RealServerState::Missing,
        (ServerState::Drained, _) => RealServerState::Drained,
        (ServerState::Up, _) if real.is_checked => RealServerState::Up,
        (ServerState::Down, true) if real.inhibits && !real.is_missing => RealServerState::Inhibited,
        (ServerState::Down, true) => RealServerState::Down,
        (ServerState::Up | ServerState::Down, _) => RealServerState::Unchecked,
    };
    let order = real.active_override.as_ref().map(|order| ServerOverride {
        action: order.task.to_string(),
        by: order.by.clone(),
        reason: order.reason.clone(),
        since: clock.at(order.since),
        until: order.until.map(|at| clock.at(at)),
    });
    RealServer {
        address: real.name.clone(),
        state,
        since: clock.at(real.since),
        weight: real.weight,
        configured_weight: real.configured,
        forwarding: forwarding_name(real.forwarding),
        admin_override: order,
        checks: real.checks.iter().map(|check| check_to_api(check, clock)).collect(),
    }
}

fn check_to_api(check: &CheckStatus, clock: WallClock) -> CheckResult {
    let last = check.last.as_ref();
    let result = match last.map(|last| last.passed) {
        None => CheckOutcome::Waiting,
        Some(None) => CheckOutcome::Unknown,
        Some(Some(true)) => CheckOutcome::Passed,
        Some(Some(false)) => CheckOutcome::Failed,
    };
    CheckResult {
        check: check.keyword.clone(),
        target: check.target.clone(),
        up: check.is_up,
        unproven: check.is_unproven,
        result,
        at: last.and_then(|last| last.at).map(|at| clock.at(at)),
        detail: last.map_or_else(String::new, |last| last.reason.to_string()),
        full_detail: last.and_then(|last| last.reason.full()),
    }
}

fn forwarding_name(forwarding: Forwarding) -> String {
    match forwarding {
        Forwarding::Nat => "nat",
        Forwarding::Direct => "dr",
        Forwarding::Tunnel(_) => "tun",
    }
    .to_owned()
}

#[cfg(test)]
mod tests;
