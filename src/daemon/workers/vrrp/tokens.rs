//! The tokens of leases, for agents and hooks. A resource that has seen a higher one can refuse a node that stood still and believes
//! that it serves. No rule depends on them, so the engine does not hear of them.

use rustc_hash::FxHashMap;
use vrrpd_model::config::VrrpTakeover;

const VARIABLE: &str = "VRRPD_TOKEN";

/// Of the last lease that this worker has had for each takeover.
#[derive(Debug, Default)]
pub(super) struct Tokens {
    by_name: FxHashMap<String, u64>,
    now: Vec<VrrpTakeover>,
    /// Those before the last reload: a service that it has removed is still to be stopped.
    before: Vec<VrrpTakeover>,
}

impl Tokens {
    /// These run from now on.
    pub(super) fn follow(&mut self, takeovers: &[VrrpTakeover]) {
        self.by_name.retain(|name, _| takeovers.iter().any(|one| one.name == *name && one.lease.is_some()));
        self.before = std::mem::replace(&mut self.now, takeovers.to_vec());
    }

    pub(super) fn note(&mut self, takeover: &str, token: u64) {
        self.by_name.insert(takeover.to_owned(), token);
    }

    /// The variable for the agent of this service, if there is a token.
    pub(super) fn of_service(&self, name: &str) -> Option<(String, String)> {
        let mut all = self.now.iter().chain(&self.before);
        self.of(all.find(|one| one.services().any(|service| service.name == name))?)
    }

    /// The same for the hooks of this instance or sync group.
    pub(super) fn of_hooks(&self, name: &str) -> Option<(String, String)> {
        self.of(self
            .now
            .iter()
            .find(|one| one.name == name || one.members.iter().any(|member| member == name))?)
    }

    fn of(&self, takeover: &VrrpTakeover) -> Option<(String, String)> {
        Some((VARIABLE.to_owned(), self.by_name.get(&takeover.name)?.to_string()))
    }
}
