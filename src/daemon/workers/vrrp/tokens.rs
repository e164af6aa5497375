//! Fencing tokens of etcd leases, which agents and notify scripts get in `VRRPD_TOKEN`.
//!
//! A resource that has seen a higher token can reject a node that was stalled and still acts as MASTER. No
//! decision of the engine depends on the tokens.

use rustc_hash::FxHashMap;
use vrrpd_model::config::VrrpTakeover;

const VARIABLE: &str = "VRRPD_TOKEN";

/// For each `vrrp_takeover` block, the fencing token of the last etcd lease that this process held.
#[derive(Debug, Default)]
pub(super) struct Tokens {
    by_name: FxHashMap<String, u64>,
    current: Vec<VrrpTakeover>,
    /// The `vrrp_takeover` blocks before the last reload. A service that the reload removed still has to be
    /// stopped.
    previous: Vec<VrrpTakeover>,
}

impl Tokens {
    /// Applies the `vrrp_takeover` blocks of a new configuration, and drops the fencing tokens of removed
    /// leases.
    pub(super) fn configure(&mut self, takeovers: &[VrrpTakeover]) {
        self.by_name.retain(|name, _| takeovers.iter().any(|one| one.name == *name && one.lease.is_some()));
        self.previous = std::mem::replace(&mut self.current, takeovers.to_vec());
    }

    pub(super) fn record(&mut self, takeover: &str, token: u64) {
        self.by_name.insert(takeover.to_owned(), token);
    }

    /// Returns the `VRRPD_TOKEN` variable for the agent of the named service, if its `vrrp_takeover` block
    /// has a fencing token.
    pub(super) fn for_service(&self, name: &str) -> Option<(String, String)> {
        let mut all = self.current.iter().chain(&self.previous);
        self.variable(all.find(|one| one.services().any(|service| service.name == name))?)
    }

    /// Returns the `VRRPD_TOKEN` variable for the notify scripts of the named instance or sync group, if its
    /// `vrrp_takeover` block has a fencing token.
    pub(super) fn for_notify_scripts(&self, name: &str) -> Option<(String, String)> {
        let is_match =
            |one: &&VrrpTakeover| one.name == name || one.members.iter().any(|member| member == name);
        self.variable(self.current.iter().find(is_match)?)
    }

    fn variable(&self, takeover: &VrrpTakeover) -> Option<(String, String)> {
        Some((VARIABLE.to_owned(), self.by_name.get(&takeover.name)?.to_string()))
    }
}
