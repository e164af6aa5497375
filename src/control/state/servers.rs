//! Caches the status of virtual servers, which the checker process reports in several parts.

use std::net::SocketAddr;

use vrrpd_model::config::virtual_server::Forwarding;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{CheckStatus, Part, Piece, Place, RealStatus, ServerStatus, Serving, Turn};

use crate::api::{
    Change, CheckResult, Ordered, Quorum, RealServer, SCHEMA, SorryServer, Timestamp, VirtualServer,
    WhyServer,
};

/// The status of all virtual servers from the last complete poll, and the parts received so far of the next
/// poll.
#[derive(Debug, Default)]
//=> ServerCache
pub struct Pools {
    //=> current
    known: Look,
    //=> incoming
    coming: Look,
}

#[derive(Debug, Default)]
//=> Poll
struct Look {
    //=> servers
    pools: Vec<Pool>,
    /// Why the status is unavailable.
    //=> error
    fault: Option<String>,
}

#[derive(Debug)]
//=> CachedServer
struct Pool {
    status: ServerStatus,
    reals: Vec<RealStatus>,
    /// Recent state changes, oldest first.
    //=> changes
    turns: Vec<Turn>,
}

impl Pools {
    /// Stores one part of a poll. Returns where the next part starts, or `None` if the poll is complete.
    //=> add_part
    pub fn note(&mut self, part: Part) -> Option<Place> {
        if part.is_first {
            self.coming = Look { pools: Vec::new(), fault: part.fault };
        }
        for piece in part.pieces {
            match (piece, self.coming.pools.last_mut()) {
                (Piece::Server(status), _) => {
                    self.coming.pools.push(Pool { status, reals: Vec::new(), turns: Vec::new() });
                }
                (Piece::Real(real), Some(pool)) => pool.reals.push(real),
                (Piece::Turn(turn), Some(pool)) => pool.turns.push(turn),
                // The part with the virtual server was lost in a process restart.
                (Piece::Real(_) | Piece::Turn(_), None) => {}
            }
        }
        if part.next.is_none() {
            self.known = std::mem::take(&mut self.coming);
        }
        part.next
    }

    /// Discards the status because the checker process did not report it.
    //=> set_error
    pub fn lose(&mut self, error: &str) {
        self.known = Look { pools: Vec::new(), fault: Some(error.to_owned()) };
    }

    /// Returns why the status is unavailable, if it is.
    //=> error
    pub(crate) fn fault(&self) -> Option<String> {
        self.known.fault.clone()
    }

    /// Returns the virtual server at this index in the configuration, with its real servers.
    pub(crate) fn at(&self, index: usize) -> Option<(&ServerStatus, &[RealStatus])> {
        self.known.pools.get(index).map(|pool| (&pool.status, &pool.reals[..]))
    }

    /// Returns the index of the virtual server called `name`.
    //=> index_of
    pub(crate) fn place_of(&self, name: &str) -> Option<usize> {
        self.known.pools.iter().position(|pool| pool.status.name == name)
    }

    /// Returns the indexes of a virtual server and its real server. The IPv4 and IPv6 services of a fwmark
    /// share one name.
    //=> index_of_real
    pub(crate) fn place_of_real(&self, server: &str, real: &str) -> Option<(usize, usize)> {
        let mut named = self.known.pools.iter().enumerate().filter(|(_, pool)| pool.status.name == server);
        named.find_map(|(index, pool)| Some((index, pool.reals.iter().position(|one| one.name == real)?)))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.known.pools.iter().map(|pool| &*pool.status.name)
    }

    /// Returns the API form of all virtual servers, or of those that match `name`.
    //=> to_api
    pub(crate) fn shown(
        &self,
        name: Option<&str>,
        time: impl Fn(Instant) -> Timestamp,
    ) -> Vec<VirtualServer> {
        self.called(name).map(|pool| pool.shown(&time)).collect()
    }

    /// Returns the status and recent changes of the first virtual server that matches `name`.
    //=> explain
    pub(crate) fn why(&self, name: &str, time: impl Fn(Instant) -> Timestamp) -> Option<WhyServer> {
        let pool = self.called(Some(name)).next()?;
        let changes = pool.turns.iter().rev().map(|turn| change(turn, &time)).collect();
        Some(WhyServer {
            schema: SCHEMA,
            virtual_server: pool.shown(&time),
            changes,
            bfd_problems: Vec::new(),
        })
    }

    //=> matching
    fn called<'p>(&'p self, name: Option<&'p str>) -> impl Iterator<Item = &'p Pool> {
        self.known.pools.iter().filter(move |pool| name.is_none_or(|name| is_called(&pool.status.name, name)))
    }
}

/// Whether the user's `name` refers to the virtual server called `own`. The address may use any notation, and
/// the protocol is optional.
//=> matches_server_name
pub fn is_called(own: &str, name: &str) -> bool {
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
pub(crate) fn change(turn: &Turn, time: impl Fn(Instant) -> Timestamp) -> Change {
    Change {
        at: time(turn.at),
        name: turn.server.clone(),
        real_server: turn.real.clone(),
        from: Some(turn.from.word().to_owned()),
        to: turn.to.word().to_owned(),
        reason: turn.cause.word().to_owned(),
        detail: turn.detail.clone(),
    }
}

impl Pool {
    //=> to_api
    fn shown(&self, time: &impl Fn(Instant) -> Timestamp) -> VirtualServer {
        let ServerStatus { has_quorum, weight, quorum, hysteresis, .. } = self.status;
        let sorry = self.status.sorry.clone();
        VirtualServer {
            name: self.status.name.clone(),
            state: if has_quorum && !self.status.is_missing { "up" } else { "down" }.to_owned(),
            since: time(self.status.since),
            scheduler: self.status.scheduler.clone(),
            forwarding: word(self.status.forwarding),
            quorum: Quorum { reached: has_quorum, weight, needed: quorum, hysteresis },
            suspended: self.status.rests,
            sorry_server: sorry.map(|(address, used)| SorryServer { address, used }),
            ipvs_error: self.status.ipvs_error.clone(),
            real_servers: self.reals.iter().map(|real| shown_real(real, time)).collect(),
        }
    }
}

//=> real_to_api
fn shown_real(real: &RealStatus, time: &impl Fn(Instant) -> Timestamp) -> RealServer {
    let has_failed = real.checks.iter().any(|check| !check.is_up && check.last.is_some());
    let state = match (real.serving, has_failed) {
        (Serving::Up | Serving::Drained, _) if real.is_missing => "missing",
        (Serving::Drained, _) => "drained",
        (Serving::Up, _) if real.is_checked => "up",
        (Serving::Down, true) if real.inhibits && !real.is_missing => "inhibited",
        (Serving::Down, true) => "down",
        (Serving::Up | Serving::Down, _) => "unchecked",
    };
    let order = real.order.as_ref().map(|order| Ordered {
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
        forwarding: word(real.forwarding),
        order,
        checks: real.checks.iter().map(|check| shown_check(check, time)).collect(),
    }
}

//=> check_to_api
fn shown_check(check: &CheckStatus, time: &impl Fn(Instant) -> Timestamp) -> CheckResult {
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
        detail: last.map_or_else(String::new, |last| last.words.clone()),
    }
}

//=> forwarding_name
fn word(forwarding: Forwarding) -> String {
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
