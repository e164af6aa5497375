//! Removes the user names of operators, and the texts of their `--reason`, from the replies for remote clients.

use vrrpd_proto::balancer::Cause;

use crate::api::{
    AdminStatus, Change, Explanation, Health, Instance, Node, Takeover, Unavailable, VirtualServer,
};

/// Replaces the name of an operator.
const OPERATOR: &str = "an operator";
/// Precedes the operator's name and reason in the cause of an instance's state change. The history file stores that
/// cause as one text, also in earlier versions.
pub(crate) const REQUESTED_BY: &str = "requested by ";

/// A reply, or a part of one, that may show who gave a command, and why.
pub(crate) trait Anonymize {
    fn anonymize(&mut self);
}

impl<T: Anonymize> Anonymize for Option<T> {
    fn anonymize(&mut self) {
        if let Some(value) = self {
            value.anonymize();
        }
    }
}

impl<T: Anonymize> Anonymize for Vec<T> {
    fn anonymize(&mut self) {
        for value in self {
            value.anonymize();
        }
    }
}

impl Anonymize for Health {
    fn anonymize(&mut self) {
        for problem in &mut self.problems {
            if let Some(cause) = problem.anonymous_cause.take() {
                problem.cause = cause.to_string();
                problem.full_cause = cause.full();
            }
        }
    }
}

impl Anonymize for Change {
    fn anonymize(&mut self) {
        if let Some((start, _)) = self.cause.as_ref().and_then(|cause| cause.split_once(REQUESTED_BY)) {
            self.cause = Some(format!("{start}{REQUESTED_BY}{OPERATOR}"));
            self.full_cause = None;
        }

        // When an override ends, the detail is the result of a health check instead.
        if self.reason == Cause::Override.as_str()
            && let Some((action, _)) = self.detail.split_once(" by ")
            && (action == "drain" || action.starts_with("weight "))
        {
            self.detail = format!("{action} by {OPERATOR}");
            self.full_detail = None;
        }
    }
}

impl Anonymize for AdminStatus {
    fn anonymize(&mut self) {
        if !self.is_automatic {
            OPERATOR.clone_into(&mut self.by);
        }
        self.reason.clear();
    }
}

impl Anonymize for Takeover {
    fn anonymize(&mut self) {
        for service in &mut self.services {
            service.unmanaged.anonymize();
        }
    }
}

impl Anonymize for Instance {
    fn anonymize(&mut self) {
        self.maintenance.anonymize();
        self.hold.anonymize();
        self.takeover.anonymize();
    }
}

impl<T: Anonymize> Anonymize for Box<T> {
    fn anonymize(&mut self) {
        T::anonymize(self);
    }
}

impl Anonymize for VirtualServer {
    fn anonymize(&mut self) {
        for entry in self.real_servers.iter_mut().filter_map(|real| real.admin_override.as_mut()) {
            OPERATOR.clone_into(&mut entry.by);
            entry.reason = None;
        }
    }
}

impl Anonymize for Node {
    fn anonymize(&mut self) {
        self.health.anonymize();
        self.instances.anonymize();
        self.virtual_servers.anonymize();
    }
}

impl Anonymize for Unavailable {
    fn anonymize(&mut self) {
        self.health.anonymize();
    }
}

impl Anonymize for Explanation {
    fn anonymize(&mut self) {
        match self {
            Self::Instance(reply) => {
                reply.health.anonymize();
                reply.instance.anonymize();
                reply.changes.anonymize();
            }
            Self::Server(reply) => {
                reply.health.anonymize();
                reply.virtual_server.anonymize();
                reply.changes.anonymize();
            }
            Self::Node(reply) => {
                reply.node.anonymize();
                reply.changes.anonymize();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_proto::engine::CommandInfo;

    use super::*;

    #[test]
    fn an_automatic_switchover_is_not_attributed_to_an_operator() {
        for (by, is_automatic, expected) in [("alice", false, OPERATOR), ("vrrpd", true, "vrrpd")] {
            let mut hold =
                AdminStatus::from(&CommandInfo { by: by.to_owned(), is_automatic, ..CommandInfo::default() });
            hold.anonymize();
            assert_eq!(hold.by, expected);
        }
    }
}
