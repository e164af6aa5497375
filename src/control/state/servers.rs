//! Caches the status of virtual servers, which the checker process reports in several pages.

use std::net::SocketAddr;

use vrrpd_model::config::virtual_server::Forwarding;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{
    CheckStatus, RealStatus, ServerStatus, ServerTransition, Serving, StatusCursor, StatusItem, StatusPage,
};

use crate::api::{
    Change, CheckResult, Quorum, RealServer, SCHEMA, ServerExplanation, ServerOverride, SorryServer,
    Timestamp, VirtualServer,
};

/// The status of all virtual servers from the last complete poll, and the pages received so far of the next
/// poll.
#[derive(Debug, Default)]
pub struct ServerCache {
    current: Poll,
    incoming: Poll,
}

#[derive(Debug, Default)]
struct Poll {
    servers: Vec<CachedServer>,
    /// Why the status is unavailable.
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
    /// Stores one page of the checker process's status report. Returns the cursor of the next page, or `None`
    /// if the report is complete.
    pub fn add_part(&mut self, part: StatusPage) -> Option<StatusCursor> {
        if part.is_first {
            self.incoming = Poll { servers: Vec::new(), error: part.error };
        }
        for piece in part.items {
            match (piece, self.incoming.servers.last_mut()) {
                (StatusItem::Server(status), _) => {
                    self.incoming.servers.push(CachedServer {
                        status,
                        reals: Vec::new(),
                        changes: Vec::new(),
                    });
                }
                (StatusItem::Real(real), Some(pool)) => pool.reals.push(real),
                (StatusItem::Transition(turn), Some(pool)) => pool.changes.push(turn),
                // The page with the virtual server was lost in a process restart.
                (StatusItem::Real(_) | StatusItem::Transition(_), None) => {}
            }
        }
        if part.next.is_none() {
            self.current = std::mem::take(&mut self.incoming);
        }
        part.next
    }

    /// Discards the status because the checker process did not report it.
    pub fn set_error(&mut self, error: &str) {
        self.current = Poll { servers: Vec::new(), error: Some(error.to_owned()) };
    }

    /// Returns why the status is unavailable, if it is.
    pub(crate) fn error(&self) -> Option<String> {
        self.current.error.clone()
    }

    /// Returns the virtual server at this index in the configuration, with its real servers.
    pub(crate) fn at(&self, index: usize) -> Option<(&ServerStatus, &[RealStatus])> {
        self.current.servers.get(index).map(|pool| (&pool.status, &pool.reals[..]))
    }

    /// Returns the index of the virtual server called `name`.
    pub(crate) fn index_of(&self, name: &str) -> Option<usize> {
        self.current.servers.iter().position(|pool| pool.status.name == name)
    }

    /// Returns the indexes of a virtual server and its real server. The IPv4 and IPv6 services of a fwmark
    /// share one name.
    pub(crate) fn index_of_real(&self, server: &str, real: &str) -> Option<(usize, usize)> {
        let mut named =
            self.current.servers.iter().enumerate().filter(|(_, pool)| pool.status.name == server);
        named.find_map(|(index, pool)| Some((index, pool.reals.iter().position(|one| one.name == real)?)))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.current.servers.iter().map(|pool| &*pool.status.name)
    }

    /// Returns the API form of all virtual servers, or of those that match `name`.
    pub(crate) fn to_api(
        &self,
        name: Option<&str>,
        time: impl Fn(Instant) -> Timestamp,
    ) -> Vec<VirtualServer> {
        self.matching(name).map(|pool| pool.to_api(&time)).collect()
    }

    /// Returns the status and recent changes of the first virtual server that matches `name`.
    pub(crate) fn explain(
        &self,
        name: &str,
        time: impl Fn(Instant) -> Timestamp,
    ) -> Option<ServerExplanation> {
        let pool = self.matching(Some(name)).next()?;
        let changes = pool.changes.iter().rev().map(|turn| change(turn, &time)).collect();
        Some(ServerExplanation {
            schema: SCHEMA,
            virtual_server: pool.to_api(&time),
            changes,
            bfd_problems: Vec::new(),
        })
    }

    fn matching<'p>(&'p self, name: Option<&'p str>) -> impl Iterator<Item = &'p CachedServer> {
        self.current
            .servers
            .iter()
            .filter(move |pool| name.is_none_or(|name| matches_server_name(&pool.status.name, name)))
    }
}

/// Whether the user's `name` refers to the virtual server called `own`. The address may use any notation, and
/// the protocol is optional.
pub fn matches_server_name(own: &str, name: &str) -> bool {
    let parts = |name: &str| {
        let (address, protocol) = name.rsplit_once('/').unwrap_or((name, ""));
        Some((address.parse::<SocketAddr>().ok()?, protocol.to_ascii_lowercase()))
    };
    let is_same = |(own, protocol), (name, given): (SocketAddr, String)| {
        own == name && (given.is_empty() || given == protocol)
    };
    own == name || parts(own).zip(parts(name)).is_some_and(|(own, name)| is_same(own, name))
}

/// Converts a state change of a real server or quorum to its API form.
pub(crate) fn change(turn: &ServerTransition, time: impl Fn(Instant) -> Timestamp) -> Change {
    Change {
        at: time(turn.at),
        name: turn.server.clone(),
        real_server: turn.real.clone(),
        from: Some(turn.from.as_str().to_owned()),
        to: turn.to.as_str().to_owned(),
        reason: turn.cause.as_str().to_owned(),
        detail: turn.detail.clone(),
    }
}

impl CachedServer {
    fn to_api(&self, time: &impl Fn(Instant) -> Timestamp) -> VirtualServer {
        let ServerStatus { has_quorum, weight, quorum, hysteresis, .. } = self.status;
        let sorry = self.status.sorry.clone();
        VirtualServer {
            name: self.status.name.clone(),
            state: if has_quorum && !self.status.is_missing { "up" } else { "down" }.to_owned(),
            since: time(self.status.since),
            scheduler: self.status.scheduler.clone(),
            forwarding: forwarding_name(self.status.forwarding),
            quorum: Quorum { reached: has_quorum, weight, needed: quorum, hysteresis },
            suspended: self.status.is_suspended,
            sorry_server: sorry.map(|(address, used)| SorryServer { address, used }),
            ipvs_error: self.status.ipvs_error.clone(),
            real_servers: self.reals.iter().map(|real| real_to_api(real, time)).collect(),
        }
    }
}

fn real_to_api(real: &RealStatus, time: &impl Fn(Instant) -> Timestamp) -> RealServer {
    let has_failed = real.checks.iter().any(|check| !check.is_up && check.last.is_some());
    let state = match (real.serving, has_failed) {
        (Serving::Up | Serving::Drained, _) if real.is_missing => "missing",
        (Serving::Drained, _) => "drained",
        (Serving::Up, _) if real.is_checked => "up",
        (Serving::Down, true) if real.inhibits && !real.is_missing => "inhibited",
        (Serving::Down, true) => "down",
        (Serving::Up | Serving::Down, _) => "unchecked",
    };
    let order = real.order.as_ref().map(|order| ServerOverride {
        order: order.task.to_string(),
        by: order.by.clone(),
        reason: order.reason.clone(),
        since: time(order.since),
        until: order.until.map(time),
    });
    RealServer {
        address: real.name.clone(),
        state: state.to_owned(),
        since: time(real.since),
        weight: real.weight,
        configured_weight: real.configured,
        forwarding: forwarding_name(real.forwarding),
        order,
        checks: real.checks.iter().map(|check| check_to_api(check, time)).collect(),
    }
}

fn check_to_api(check: &CheckStatus, time: &impl Fn(Instant) -> Timestamp) -> CheckResult {
    let last = check.last.as_ref();
    let result = match last.map(|last| last.passed) {
        None => "waiting",
        Some(None) => "unknown",
        Some(Some(true)) => "passed",
        Some(Some(false)) => "failed",
    };
    CheckResult {
        check: check.keyword.clone(),
        target: check.target.clone(),
        up: check.is_up,
        unproven: check.is_unproven,
        result: result.to_owned(),
        at: last.and_then(|last| last.at).map(time),
        detail: last.map_or_else(String::new, |last| last.reason.clone()),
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
#[path = "servers_tests.rs"]
mod tests;
