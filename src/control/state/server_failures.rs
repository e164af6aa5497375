//! Finds the failing virtual servers on the VIPs of each instance.

use std::collections::{BTreeSet, HashMap};

use vrrpd_proto::health::{Code, Failure, ObjectKind, Problem, Severity};
use vrrpd_proto::vrrp::State;

use super::cache::StateCache;
use super::servers::Unusable;
use crate::api::split_server_name;

/// The failures of this node's virtual servers.
#[derive(Default)]
pub(super) struct ServerFailures {
    by_vip: HashMap<String, Vec<ServerFailure>>,
    /// The name of a firewall mark or group has no address, so its failures may concern any instance.
    of_any_vip: Vec<ServerFailure>,
}

#[derive(Clone)]
struct ServerFailure {
    what: Failure,
    /// `None` for a health problem. The status of a virtual server also shows failures that raise no problem.
    reason: Option<Unusable>,
}

impl ServerFailure {
    fn impairs(&self, state: State) -> bool {
        match self.reason {
            None => true,
            // A master may wait for its first checks (`alpha`), but a backup could not replace one meanwhile.
            Some(Unusable::NoQuorum) => state == State::Backup,
            Some(Unusable::Missing) => matches!(state, State::Backup | State::Master),
        }
    }
}

impl ServerFailures {
    pub(super) fn new(cache: &StateCache) -> Self {
        let mut failures = Self::default();
        for problem in cache.problems() {
            let Some(what) = server_failure(problem) else { continue };
            let failure = ServerFailure { what, reason: None };
            for name in problem.affects() {
                failures.add(name, failure.clone());
            }
        }
        for (name, reason) in cache.virtual_servers.unusable() {
            let what = match reason {
                Unusable::NoQuorum => Failure::Quorum(name.to_owned()),
                Unusable::Missing => Failure::IpvsService(name.to_owned()),
            };
            failures.add(name, ServerFailure { what, reason: Some(reason) });
        }
        failures
    }

    fn add(&mut self, server: &str, failure: ServerFailure) {
        if let Some(vip) = server_vip(server) {
            self.by_vip.entry(vip).or_default().push(failure);
        } else if server.starts_with("fwmark:") || server.starts_with("group:") {
            self.of_any_vip.push(failure);
        }
    }

    /// Names the failures that impair an instance with `vips` in `state`, beginning with those on its own VIPs. All are
    /// listed, because a failure that the master shares does not count against a backup.
    pub(super) fn names<'v>(&self, vips: impl Iterator<Item = &'v str>, state: State) -> Vec<Failure> {
        let name = |failure: &ServerFailure| failure.impairs(state).then(|| failure.what.clone());
        let own: BTreeSet<Failure> = self.on_vips(vips).filter_map(name).collect();
        let others: BTreeSet<Failure> =
            self.of_any_vip.iter().filter_map(name).filter(|what| !own.contains(what)).collect();
        own.into_iter().chain(others).collect()
    }

    /// Whether a master with `vips` fails the clients of a virtual server.
    pub(super) fn is_outage<'v>(&self, vips: impl Iterator<Item = &'v str>) -> bool {
        self.on_vips(vips).any(|failure| failure.reason.is_none())
    }

    fn on_vips<'v>(&self, vips: impl Iterator<Item = &'v str>) -> impl Iterator<Item = &ServerFailure> {
        vips.filter_map(|vip| self.by_vip.get(vip)).flatten()
    }
}

/// Names what is failing, if the problem can keep a virtual server from balancing.
pub(super) fn server_failure(problem: &Problem) -> Option<Failure> {
    match problem.code() {
        Code::QuorumLost => Some(Failure::Quorum(problem.object().name.clone())),
        Code::IpvsRejected
            if problem.object().kind == ObjectKind::VirtualServer
                && problem.severity() == Severity::Critical =>
        {
            Some(Failure::IpvsService(problem.object().name.clone()))
        }
        // IP forwarding is the only sysctl that the checker process requires. A failed sysctl of an instance concerns
        // its VMAC, and not the virtual servers.
        Code::SysctlFailed if problem.object().kind != ObjectKind::Instance => Some(Failure::Forwarding),
        _ => None,
    }
}

/// Returns the VIP of each virtual server that `problem` affects; `None` for a firewall mark, a group or an instance.
pub(super) fn server_vips(problem: &Problem) -> impl Iterator<Item = Option<String>> {
    problem.affects().iter().map(|name| server_vip(name))
}

fn server_vip(name: &str) -> Option<String> {
    split_server_name(name).map(|(address, _)| address.ip().to_string())
}
