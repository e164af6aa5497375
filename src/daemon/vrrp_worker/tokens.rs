//! The tokens of leases, for agents and hooks. A resource that has seen a higher one can refuse a node that stood still and believes
//! that it serves. No rule depends on them, so the engine does not hear of them.

use crate::config::model::VrrpTakeover;

const VARIABLE: &str = "VRRPD_TOKEN";

/// Takeovers with a lease, each with the token of the last one that this worker has had.
#[derive(Debug, Default)]
pub(super) struct Tokens(Vec<(VrrpTakeover, Option<u64>)>);

impl Tokens {
    /// These run from now on.
    pub(super) fn follow(&mut self, takeovers: &[VrrpTakeover]) {
        let known = |one: &VrrpTakeover| self.0.iter().find(|(known, _)| known.name == one.name)?.1;
        self.0 =
            takeovers.iter().filter(|one| one.lease.is_some()).map(|one| (one.clone(), known(one))).collect();
    }

    pub(super) fn note(&mut self, takeover: &str, token: u64) {
        self.0.iter_mut().filter(|(one, _)| one.name == takeover).for_each(|(_, known)| *known = Some(token));
    }

    /// The variable for the agent of this service, if there is a token.
    pub(super) fn of_service(&self, name: &str) -> Option<(String, String)> {
        self.of(|one| one.services().any(|service| service.name == name))
    }

    /// The same for the hooks of this instance or sync group.
    pub(super) fn of_hooks(&self, name: &str) -> Option<(String, String)> {
        self.of(|one| one.name == name || one.members.iter().any(|member| member == name))
    }

    fn of(&self, is_it: impl Fn(&VrrpTakeover) -> bool) -> Option<(String, String)> {
        let token = self.0.iter().find(|(one, _)| is_it(one))?.1?;
        Some((VARIABLE.to_owned(), token.to_string()))
    }
}
