//! Turns the VRRP engine's result of an operator command into the message that the operator sees.

use vrrpd_model::text::visible;
use vrrpd_proto::engine::{
    Abort, CurrentMaster, DegradedPeer, Failback, FailedService, OperatorReply, ServiceAction,
    ServiceOutcome, ServiceReply, TargetOutcome,
};
use vrrpd_proto::takeover::fence::ConfirmationResult;
use vrrpd_proto::takeover::services::Task;
use vrrpd_proto::vrrp::State;

use crate::api::{Outcome, RefusalReason, service_state_name};

/// The state of this node after a command that was undone incompletely.
const NOT_UP: &str = "the VIP or a service is not up on this node yet, so check `vrrpd status`";

/// Converts the VRRP engine's reply to an operator command into a message and a success or failure. The
/// command succeeds only if it did so for every instance that it named.
pub fn outcome_of(reply: &OperatorReply) -> Outcome {
    match reply {
        OperatorReply::Unknown(name, suggestion) => Outcome::Refused {
            why: RefusalReason::UnknownName,
            message: format!("no instance or sync group \"{name}\""),
            did_you_mean: suggestion.clone(),
        },
        OperatorReply::Busy(name) => Outcome::refused(
            RefusalReason::Busy,
            format!("{name}: another command is still in progress; try again when it has finished"),
        ),
        OperatorReply::Service(reply) => service_outcome(reply),
        OperatorReply::Ended(outcomes) => {
            let text: Vec<String> = outcomes.iter().map(|(name, outcome)| message(name, outcome)).collect();
            let text = if text.is_empty() {
                "Nothing to do: the command applies to no instance on this node".to_owned()
            } else {
                text.join("\n")
            };
            if outcomes.iter().all(|(_, outcome)| is_done(outcome)) {
                Outcome::Done(text)
            } else {
                Outcome::Failed(text)
            }
        }
    }
}

pub(super) fn is_done(outcome: &TargetOutcome) -> bool {
    match outcome {
        TargetOutcome::Announced
        | TargetOutcome::HandedOver(..)
        | TargetOutcome::InMaintenance(_)
        | TargetOutcome::InMaintenanceUnverified(_)
        | TargetOutcome::ForcedOut(_)
        | TargetOutcome::Rejoined(..)
        | TargetOutcome::Fenced(_, ConfirmationResult::Done | ConfirmationResult::NoRecord)
        | TargetOutcome::IsMaster => true,
        TargetOutcome::Unconfirmed { is_conclusive, .. } => *is_conclusive,
        TargetOutcome::LeftRunning { is_accepted, .. } => *is_accepted,
        TargetOutcome::TooSoon
        | TargetOutcome::RolledBack(..)
        | TargetOutcome::NotStarted(_)
        | TargetOutcome::Cancelled
        | TargetOutcome::NotMaster(..)
        | TargetOutcome::NoPeerTookOver(..)
        | TargetOutcome::EtcdUnreachable
        | TargetOutcome::LeaseUnavailable(_)
        | TargetOutcome::Unmanaged(_)
        | TargetOutcome::StaysBackup(..)
        | TargetOutcome::Fenced(
            _,
            ConfirmationResult::Unknown(_)
            | ConfirmationResult::HoldsLease
            | ConfirmationResult::LocalNode
            | ConfirmationResult::TimedOut,
        )
        | TargetOutcome::NoFence
        | TargetOutcome::PeerDegraded { .. }
        | TargetOutcome::NothingToUndo { .. }
        | TargetOutcome::Removed => false,
    }
}

pub(super) fn message(name: &str, outcome: &TargetOutcome) -> String {
    match outcome {
        TargetOutcome::Announced => {
            format!("{name}: sent gratuitous ARP or neighbor advertisements for the VIPs")
        }
        TargetOutcome::TooSoon => {
            format!("{name}: the VIPs were announced less than a second ago; try again")
        }
        TargetOutcome::NotMaster(State::Master, _) => {
            format!(
                "{name} was stalled and is checking whether another node is MASTER; try again in a moment"
            )
        }
        TargetOutcome::NotMaster(state, Some((from, _))) => {
            format!("{name} is {state} on this node; run the command on the MASTER, {from}")
        }
        TargetOutcome::NotMaster(state, None) => {
            format!(
                "{name} is {state} on this node, and no MASTER is advertising; `vrrpd why {name}` shows the cause"
            )
        }
        TargetOutcome::HandedOver(master, gap, way_back) => {
            let how = if gap.is_zero() {
                "the VIP moved without interruption".to_owned()
            } else {
                format!("the interruption lasted {:.3} s", gap.as_secs_f64())
            };
            let peer = master.map_or("another node".to_owned(), |(from, _)| from.to_string());
            format!("{name}: {}; {how}. {}.", master_text(*master), undo_hint(name, &peer, *way_back))
        }
        TargetOutcome::PeerDegraded { peer: DegradedPeer { address, priority, floor }, is_back } => format!(
            "{name}: the checks on {address} are probably failing: its priority is {priority}, and this node would have \
             {floor} if all its own checks failed. The command was undone: {}. Run `vrrpd status` on {address}, or add \
             --force to hand over anyway.",
            if *is_back { "this node is MASTER" } else { NOT_UP }
        ),
        TargetOutcome::NothingToUndo { is_master } => {
            let subject = if name.is_empty() { String::new() } else { format!("{name}: ") };
            let state = if *is_master { ", which is already MASTER" } else { "" };
            format!(
                "{subject}there is no switchover to undo on this node{state}. Run `vrrpd switchover --back` on the node \
                 that handed the VIP over"
            )
        }
        TargetOutcome::Unconfirmed { peer, priority, is_conclusive, failback: way_back } => {
            let meaning = if *is_conclusive {
                "They are probably running, because that node has stayed MASTER for longer than their timeouts"
            } else {
                "With `on_fail retry` that node stays MASTER even if a service fails to start"
            };
            format!(
                "{name}: {peer} is MASTER with priority {priority}, but its confirmation that the services have \
                 started did not arrive. {meaning}; \
                 check `vrrpd status` there. {}.",
                undo_hint(name, &peer.to_string(), *way_back)
            )
        }
        TargetOutcome::RolledBack(abort, is_up) => {
            let state = if *is_up { "this node is MASTER, with the VIP and all services" } else { NOT_UP };
            let advice = match abort {
                Abort::StopFailed(_) | Abort::StopTimedOut => {
                    "Fix the service and try again, or add --force to risk running it on both nodes"
                }
                Abort::NoPeer => "Check that vrrpd runs on the other node and is not in FAULT or maintenance",
                Abort::PeerFailed(_) | Abort::PeerStalled(_) => "`vrrpd status` on that node shows the cause",
            };
            format!("{name}: {}. The command was undone: {state}. {advice}.", abort_text(abort))
        }
        TargetOutcome::ForcedOut(abort) => {
            format!(
                "{name} is in maintenance because of --force, but {}; no node is known to hold the VIP",
                abort_text(abort)
            )
        }
        TargetOutcome::LeftRunning { error, .. } => {
            format!("{name}: {} and may still be running on this node", stop_error_text(error.as_ref()))
        }
        TargetOutcome::NotStarted(Some(FailedService { service, failure })) => {
            format!(
                "{name} became MASTER here, but service {service} failed to start ({failure}); check `vrrpd status`"
            )
        }
        TargetOutcome::NotStarted(None) => {
            format!("{name} became MASTER here, but its services have not started; check `vrrpd status`")
        }
        TargetOutcome::Cancelled => {
            format!("{name}: canceled by a later command before a peer had started the services")
        }
        TargetOutcome::InMaintenanceUnverified(peer) => {
            format!("{name} is in maintenance; {peer} is MASTER, and `vrrpd status` there shows its services")
        }
        TargetOutcome::NoPeerTookOver(time, was_released) => {
            let hint =
                if *was_released { "" } else { ". A node with `nopreempt` takes over only with --release" };
            format!(
                "{name}: no node took over within {:.1} s, so this node is still MASTER. Check that vrrpd runs on the other \
                 node and is not in FAULT or maintenance{hint}",
                time.as_secs_f64()
            )
        }
        TargetOutcome::LeaseUnavailable(error) => format!(
            "{name}: still MASTER, because etcd would not grant the lease to another node: {error}. `vrrpd maintenance on {name} \
             --force` releases the VIP anyway"
        ),
        TargetOutcome::Unmanaged(service) => format!(
            "{name}: still MASTER, because service {service} is unmanaged. Run `vrrpd service {service} manage` first, or add \
             --force to stop it anyway"
        ),
        TargetOutcome::EtcdUnreachable => format!(
            "{name}: still MASTER, because etcd is unavailable and no other node can take over without it. `vrrpd \
             status` shows the cause, and `vrrpd maintenance on {name} --force` releases the VIP anyway"
        ),
        TargetOutcome::InMaintenance(master) => format!("{name} is in maintenance; {}", master_text(*master)),
        TargetOutcome::IsMaster => format!("{name}: this node is MASTER"),
        TargetOutcome::Rejoined(ours, true, Some((from, theirs))) if theirs < ours => format!(
            "{name} is out of maintenance; this node (priority {ours}) will take over from {from} (priority {theirs})"
        ),
        TargetOutcome::Rejoined(ours, _, master) => {
            format!("{name} is out of maintenance, with priority {ours}; {}", master_text(*master))
        }
        TargetOutcome::StaysBackup(ours, Some((from, theirs))) => format!(
            "{name}: {from} (priority {theirs}) is still MASTER, and this node has priority {ours}. To move the VIP \
             here, run `vrrpd switchover {name}` on {from}"
        ),
        TargetOutcome::StaysBackup(..) => {
            format!(
                "{name} is not MASTER, and no other node is advertising; `vrrpd why {name}` shows the cause"
            )
        }
        TargetOutcome::Fenced(node, outcome) => match outcome {
            ConfirmationResult::Done => {
                format!("{name}: {node} is recorded as fenced; its services can now start on another node")
            }
            ConfirmationResult::NoRecord => format!("{name}: no node is waiting for {node} to be fenced"),
            ConfirmationResult::Unknown(suggestion) => {
                let suggestion =
                    suggestion.as_ref().map(|suggestion| format!("; did you mean `{suggestion}`?"));
                format!("{name}: there is no `fence {node}`{}", suggestion.unwrap_or_default())
            }
            ConfirmationResult::HoldsLease => format!(
                "{name}: {node} still holds the lease, so it may be running. If it is powered off, try again when the \
                 lease has expired"
            ),
            ConfirmationResult::LocalNode => {
                format!("{name}: {node} is this node; name the node that is powered off")
            }
            ConfirmationResult::TimedOut => format!("{name}: etcd is unreachable; nothing was changed"),
        },
        TargetOutcome::NoFence => {
            "Fencing is not configured: no vrrp_takeover has a `fence` block".to_owned()
        }
        TargetOutcome::Removed => format!("{name} was removed by a reload before the command completed"),
    }
}

fn master_text(master: CurrentMaster) -> String {
    match master {
        Some((address, priority)) => format!("{address} is MASTER with priority {priority}"),
        None => "no other node is advertising as MASTER".to_owned(),
    }
}

pub(super) fn undo_hint(name: &str, peer: &str, way_back: Failback) -> String {
    match way_back {
        Failback::MaintenanceOff => {
            format!("This node stays in maintenance until `vrrpd maintenance off {name}`")
        }
        Failback::SwitchoverBack => {
            format!("To move the VIP back, run `vrrpd switchover --back {name}` on this node")
        }
        Failback::SwitchoverOnPeer => {
            format!("To move the VIP back, run `vrrpd switchover {name}` on {peer}")
        }
    }
}

fn abort_text(abort: &Abort) -> String {
    match abort {
        Abort::StopFailed(error) => stop_error_text(error.as_ref()),
        Abort::StopTimedOut => "the services did not stop within their timeouts".to_owned(),
        Abort::NoPeer => "no other node took over".to_owned(),
        Abort::PeerStalled(peer) => {
            format!(
                "{peer} advertises as MASTER, but has not announced the VIP within the timeouts of its services"
            )
        }
        Abort::PeerFailed(peer) => {
            format!(
                "{peer} took over, but released the VIP or stopped advertising before its services had started"
            )
        }
    }
}

fn stop_error_text(error: Option<&FailedService>) -> String {
    match error {
        Some(FailedService { service, failure }) => format!("service {service} failed to stop ({failure})"),
        None => "a service that is no longer configured failed to stop".to_owned(),
    }
}

/// Converts the engine's result of a service command to the outcome that the operator sees.
fn service_outcome(reply: &ServiceReply) -> Outcome {
    let ServiceReply { service, action, outcome } = reply;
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
                "vrrpd will still stop it if the VIP leaves this node"
            } else {
                "This node cannot take over while the service is unmanaged"
            };
            Outcome::Done(format!(
                "Service {service} is unmanaged: it is not monitored, started or recovered. {effect}. \
                 Run `vrrpd service {service} manage` to resume."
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
        ServiceOutcome::TimedOut(limit) => failed(format!(
            "the action did not finish within {} s; `vrrpd status` shows its state",
            limit.as_secs()
        )),
    }
}
