//! The `vrrpd reload` commands that wait for the result of a reload, and how each request treats new errors.

use vrrpd_control::Outcome;

/// What a reload does with a configuration that has errors which the running one does not have. If one reload serves
/// several requests, the greatest value applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum OnNewErrors {
    /// Keep the running configuration, as `vrrpd reload` does.
    Reject,
    /// Ignore the invalid lines, as keepalived does. This applies to `--force`, and to requests that get no reply.
    Apply,
}

/// A command's ID, and what the command has requested.
type Client = (u32, OnNewErrors);

/// The `vrrpd reload` commands that have not been answered yet.
#[derive(Debug, Default)]
pub(super) struct Clients {
    /// The commands that the reload in progress will answer.
    current: Vec<Client>,
    /// The commands that arrived too late for the reload in progress.
    next: Vec<Client>,
    /// The warnings and errors that the reload in progress has found, one per line.
    messages: Vec<String>,
    /// Whether some of those errors are new.
    has_new_errors: bool,
}

impl Clients {
    /// Adds a command. With `is_covered` it waits for the reload in progress, and otherwise for the next one.
    pub(super) fn add(&mut self, id: u32, policy: OnNewErrors, is_covered: bool) {
        if is_covered { &mut self.current } else { &mut self.next }.push((id, policy));
    }

    /// Assigns all waiting commands to the reload that starts now, including those of an aborted one.
    pub(super) fn start(&mut self) {
        self.current.append(&mut self.next);
        self.set_messages(Vec::new(), false);
    }

    pub(super) fn set_messages(&mut self, messages: Vec<String>, has_new_errors: bool) {
        self.messages = messages;
        self.has_new_errors = has_new_errors;
    }

    /// Returns the replies to the commands of the reload that has ended. `rejection` is the message if it was rejected.
    pub(super) fn finish(&mut self, rejection: Option<&str>) -> Vec<(u32, Outcome)> {
        let messages: String =
            std::mem::take(&mut self.messages).into_iter().map(|line| line + "\n").collect();
        let outcome = |policy| match (rejection, policy) {
            (Some(rejection), _) => Outcome::Failed(format!("{messages}{rejection}")),
            _ if !self.has_new_errors => Outcome::Done(format!("{messages}Configuration reloaded")),
            (None, OnNewErrors::Apply) => {
                Outcome::Done(format!("{messages}Configuration reloaded despite new errors"))
            }
            (None, OnNewErrors::Reject) => Outcome::Failed(format!(
                "{messages}The configuration has new errors, but a simultaneous SIGHUP or forced reload has applied \
                 it. Correct the errors and reload again"
            )),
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
        clients.add(1, OnNewErrors::Reject, false);
        clients.start();
        clients.add(2, OnNewErrors::Apply, true);
        clients.add(3, OnNewErrors::Reject, false);
        clients.set_messages(vec!["an error".to_owned()], true);
        assert!(matches!(clients.finish(None)[..], [(1, Outcome::Failed(_)), (2, Outcome::Done(_))]));
        clients.start();
        assert!(matches!(clients.finish(None)[..], [(3, Outcome::Done(_))]));
    }
}
