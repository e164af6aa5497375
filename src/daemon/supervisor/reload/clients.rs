//! The `vrrpd reload` commands that wait for the result of a reload, and how each request treats new errors.

use vrrpd_control::Outcome;
use vrrpd_proto::plan::{Plan, PlanRejection, RejectionCode};

/// What a reload does with a configuration that has errors which the running one does not have. If one reload serves
/// several requests, the greatest value applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReloadPolicy {
    /// Keep the running configuration, as `vrrpd reload` does.
    RejectErrors,
    /// Ignore the invalid lines, as keepalived does. This applies to `--force`, and to requests that get no reply.
    Force,
}

impl ReloadPolicy {
    /// Returns the policy of `vrrpd reload`, with or without `--force`.
    pub(crate) fn of(force: bool) -> Self {
        if force { Self::Force } else { Self::RejectErrors }
    }
}

/// A command's ID, and what the command has requested.
type Client = (u32, ReloadPolicy);

/// The `vrrpd reload` commands that have not been answered yet.
#[derive(Debug, Default)]
pub(super) struct Clients {
    /// The commands that the reload in progress will answer.
    current: Vec<Client>,
    /// The commands that arrived too late for the reload in progress.
    next: Vec<Client>,
    /// The warnings and errors that the reload in progress has found, one per line.
    messages: String,
    /// Whether some of those errors are new.
    has_new_errors: bool,
    plan: Plan,
}

impl Clients {
    /// Adds a command. With `is_covered` it waits for the reload in progress, and otherwise for the next one.
    pub(super) fn add(&mut self, id: u32, policy: ReloadPolicy, is_covered: bool) {
        if is_covered { &mut self.current } else { &mut self.next }.push((id, policy));
    }

    /// Assigns all waiting commands to the reload that starts now, including those of an aborted one.
    pub(super) fn start(&mut self) {
        self.current.append(&mut self.next);
        self.set_messages(String::new(), false);
        self.plan = Plan::default();
    }

    pub(super) fn set_messages(&mut self, messages: String, has_new_errors: bool) {
        self.messages = messages;
        self.has_new_errors = has_new_errors;
    }

    pub(super) fn set_plan(&mut self, plan: Plan) {
        self.plan = plan;
    }

    /// Whether a command waits for the reload in progress.
    pub(super) fn are_waiting(&self) -> bool {
        !self.current.is_empty()
    }

    /// Returns the replies to the commands of the reload that has ended. `rejection` is the message if it was rejected.
    pub(super) fn finish(&mut self, rejection: Option<&str>) -> Vec<(u32, Outcome)> {
        let mut plan = std::mem::take(&mut self.plan);
        let messages = std::mem::take(&mut self.messages) + &plan.summary();
        if let Some(message) = rejection.map(str::to_owned) {
            plan.rejection.get_or_insert(PlanRejection { code: RejectionCode::Configuration, message });
        }
        let outcome = |policy| {
            let (done, result) = match (rejection, policy) {
                (Some(rejection), _) => (false, rejection),
                _ if !self.has_new_errors => (true, "Configuration reloaded"),
                (None, ReloadPolicy::Force) => (true, "Configuration reloaded despite new errors"),
                (None, ReloadPolicy::RejectErrors) => (
                    false,
                    "The configuration has new errors, but a simultaneous SIGHUP or forced reload has applied it. \
                     Correct the errors and reload again",
                ),
            };
            Outcome::Planned { done, message: format!("{messages}{result}"), plan: Box::new(plan.clone()) }
        };
        self.current.drain(..).map(|(id, policy)| (id, outcome(policy))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_fails_if_another_request_has_applied_the_new_errors() {
        let mut clients = Clients::default();
        clients.add(1, ReloadPolicy::RejectErrors, false);
        clients.start();
        clients.add(2, ReloadPolicy::Force, true);
        clients.add(3, ReloadPolicy::RejectErrors, false);
        clients.set_messages("an error\n".to_owned(), true);
        assert!(matches!(
            clients.finish(None)[..],
            [(1, Outcome::Planned { done: false, .. }), (2, Outcome::Planned { done: true, .. })]
        ));
        clients.start();
        assert!(matches!(clients.finish(None)[..], [(3, Outcome::Planned { done: true, .. })]));
    }
}
