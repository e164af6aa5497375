//! The `vrrpd reload` commands that wait for the result of a reload.

use vrrpd_control::Outcome;
use vrrpd_plan::{Plan, PlanRejection, RejectionCode};

use crate::daemon::supervisor::reload_policy::ReloadPolicy;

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

        let mut replies = Vec::new();
        for (id, policy) in std::mem::take(&mut self.current) {
            let failure = rejection.or_else(|| self.overruled_message(policy, &plan));
            let last_line = match failure {
                Some(failure) => failure.to_owned(),
                None => self.success_message(&plan),
            };
            let message = format!("{messages}{last_line}");
            replies.push((
                id,
                Outcome::Planned { done: failure.is_none(), message, plan: Box::new(plan.clone()) },
            ));
        }
        replies
    }

    /// Returns the message for a command whose `policy` would have rejected the reload that another request has applied.
    fn overruled_message(&self, policy: ReloadPolicy, plan: &Plan) -> Option<&'static str> {
        if self.has_new_errors && policy != ReloadPolicy::Force {
            return Some(
                "The configuration has new errors, but a simultaneous SIGHUP or forced reload has applied it. \
                 Correct the errors and reload again",
            );
        }
        if policy == ReloadPolicy::RejectWarnings && !plan.impacts.is_empty() {
            return Some(
                "The plan has warnings, but a simultaneous SIGHUP or reload has applied it. Check `vrrpd status`",
            );
        }
        None
    }

    fn success_message(&self, plan: &Plan) -> String {
        let errors = if self.has_new_errors { " despite new errors" } else { "" };
        plan.with_consequence(&format!("Configuration reloaded{errors}"))
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_plan::{Impact, ImpactKind};

    use super::*;

    #[test]
    fn an_applied_warning_ends_the_reply_and_fails_a_command_that_denies_warnings() {
        let impact =
            |kind, message: &str| Impact { kind, name: "web".to_owned(), message: message.to_owned() };
        let impacts = vec![
            impact(ImpactKind::ProbeFails, "check fails"),
            impact(ImpactKind::SplitBrain, "split brain"),
        ];
        let mut clients = Clients::default();
        clients.add(1, ReloadPolicy::RejectErrors, true);
        clients.add(2, ReloadPolicy::RejectWarnings, true);
        clients.set_plan(Plan { impacts, ..Plan::default() });

        let replies = clients.finish(None);
        let Outcome::Planned { done: true, message, .. } = &replies[0].1 else { panic!("{replies:?}") };
        assert_eq!(
            message.lines().last(),
            Some("Configuration reloaded, with 2 warnings. The most serious: split brain")
        );
        assert!(matches!(replies[1], (2, Outcome::Planned { done: false, .. })));
    }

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
