//! Adds script output and URL queries to the replies for trusted clients.
//!
//! A reply is built in its public form, with the secrets in fields that are not serialized. A part of a reply that is
//! missing here therefore shows too little, never too much.

use vrrpd_model::text::Secret;

use crate::api::{
    Change, Explanation, Health, Instance, Monitors, Node, Takeover, Unavailable, VirtualServer,
};

/// A reply, or a part of one, from which script output or URL queries have been left out.
pub(crate) trait Reveal {
    /// Moves the secrets into the JSON fields.
    fn reveal(&mut self);
}

fn replace(field: &mut String, full: Option<Secret>) {
    if let Some(full) = full {
        full.reveal().clone_into(field);
    }
}

impl<T: Reveal> Reveal for Option<T> {
    fn reveal(&mut self) {
        if let Some(value) = self {
            value.reveal();
        }
    }
}

impl<T: Reveal> Reveal for Vec<T> {
    fn reveal(&mut self) {
        for value in self {
            value.reveal();
        }
    }
}

impl Reveal for Health {
    fn reveal(&mut self) {
        for problem in &mut self.problems {
            replace(&mut problem.cause, problem.full_cause.take());
        }
    }
}

impl Reveal for Change {
    fn reveal(&mut self) {
        replace(&mut self.detail, self.full_detail.take());
        if let Some(cause) = &mut self.cause {
            replace(cause, self.full_cause.take());
        }
    }
}

impl Reveal for Monitors {
    fn reveal(&mut self) {
        for check in &mut self.checks {
            for (probe, full) in check.probes.iter_mut().zip(check.full_probes.drain(..)) {
                replace(probe, full);
            }
            replace(&mut check.detail, check.full_detail.take());
            replace(&mut check.output, check.full_output.take());
        }
    }
}

impl Reveal for Takeover {
    fn reveal(&mut self) {
        for failure in self.services.iter_mut().filter_map(|service| service.last_failure.as_mut()) {
            if let Some(reason) = failure.full_exit_reason.take() {
                failure.exit_reason = Some(reason.reveal().to_owned());
            }
            replace(&mut failure.detail, failure.full_detail.take());
        }
    }
}

impl Reveal for Instance {
    fn reveal(&mut self) {
        if let Some(takeover) = &mut self.takeover {
            takeover.reveal();
        }
    }
}

impl Reveal for VirtualServer {
    fn reveal(&mut self) {
        for check in self.real_servers.iter_mut().flat_map(|real| &mut real.checks) {
            replace(&mut check.detail, check.full_detail.take());
        }
    }
}

impl Reveal for Node {
    fn reveal(&mut self) {
        self.health.reveal();
        self.instances.reveal();
        self.monitors.reveal();
        self.virtual_servers.reveal();
    }
}

impl Reveal for Unavailable {
    fn reveal(&mut self) {
        self.health.reveal();
    }
}

impl Reveal for Explanation {
    fn reveal(&mut self) {
        match self {
            Self::Instance(reply) => {
                reply.health.reveal();
                reply.instance.reveal();
                reply.monitors.reveal();
                reply.changes.reveal();
            }
            Self::Server(reply) => {
                reply.health.reveal();
                reply.virtual_server.reveal();
                reply.changes.reveal();
            }
            Self::Node(reply) => {
                reply.node.reveal();
                reply.changes.reveal();
            }
        }
    }
}
