//! The message and the success or failure of a `vrrpd service` command.

use vrrpd_model::text::visible;
use vrrpd_proto::engine::{ServiceAction, ServiceAnswer, ServiceOutcome};
use vrrpd_proto::takeover::services::Task;

use crate::api::{Outcome, RefusalReason, service_state_name};

/// Converts the engine's result of a service command to the outcome that the operator sees.
pub(crate) fn outcome_of(answer: &ServiceAnswer) -> Outcome {
    let ServiceAnswer { service, action, outcome } = answer;
    let failed = |reason: String| {
        Outcome::Failed(match action {
            ServiceAction::Cleanup => format!("Cleared the failures of service {service}, but {reason}"),
            _ => format!("Cannot {action} service {service}: {reason}"),
        })
    };
    match outcome {
        ServiceOutcome::Unknown(similar) => Outcome::Refused {
            why: RefusalReason::UnknownName,
            message: format!("no service \"{service}\""),
            did_you_mean: similar.clone(),
        },
        ServiceOutcome::CleanedUp { state, also_failed } => {
            let mut text =
                format!("Cleared the failures of service {service}; it is {}", service_state_name(*state));
            if let Some(other) = also_failed {
                text += &format!("\nThe priority stays low until `vrrpd service {other} cleanup` is run too");
            }
            Outcome::Done(text)
        }
        ServiceOutcome::Restarted(services) => Outcome::Done(format!("Restarted {}", services.join(", "))),
        ServiceOutcome::Unmanaged { is_active } => {
            let effect = if *is_active {
                "It is still stopped if the VIP leaves this node"
            } else {
                "This node cannot take over meanwhile"
            };
            Outcome::Done(format!(
                "Service {service} is unmanaged: it is not monitored, started or recovered. {effect}. \
                 `vrrpd service {service} manage` ends that."
            ))
        }
        ServiceOutcome::Managed => Outcome::Done(format!("Service {service} is managed")),
        ServiceOutcome::NotActive => {
            failed("it is not active on this node; `vrrpd status` shows which node is MASTER".to_owned())
        }
        ServiceOutcome::BlockedByUnmanaged(other) => {
            failed(format!("service {other} is unmanaged; run `vrrpd service {other} manage` first"))
        }
        ServiceOutcome::BlockedByFailedStop(other) => {
            failed(format!("service {other} failed to stop; run `vrrpd service {other} cleanup` first"))
        }
        ServiceOutcome::Failed(other, failure) => {
            let risk = if failure.task == Task::Stop { " and may still run here" } else { "" };
            failed(format!("service {other} failed{risk} ({})", visible(&failure.to_string())))
        }
        ServiceOutcome::Interrupted => failed("this node is giving up the VIP".to_owned()),
        ServiceOutcome::Removed => failed("a reload has removed it".to_owned()),
        ServiceOutcome::TimedOut(limit) => {
            failed(format!("there is no result after {} s; `vrrpd status` shows its state", limit.as_secs()))
        }
    }
}
