//! Turns the VRRP engine's result of an operator command into the message that the operator sees.

use vrrpd_proto::engine::{Abort, Ending, FailedService, Heard, Steered, WayBack};
use vrrpd_proto::takeover::fence::Confirmed;
use vrrpd_proto::vrrp::State;

use super::service_outcome;
use crate::api::{Outcome, Refused};

/// Converts the engine's result to an outcome. A command succeeds only if it succeeded for every instance
/// that it named.
pub fn outcome_of(steered: &Steered) -> Outcome {
    match steered {
        Steered::Unknown(name, suggestion) => Outcome::Refused {
            why: Refused::UnknownName,
            message: format!("no instance or sync group \"{name}\""),
            did_you_mean: suggestion.clone(),
        },
        Steered::Busy(name) => {
            Outcome::refused(Refused::Busy, format!("{name}: the order before this one has not ended"))
        }
        Steered::Service(answer) => service_outcome::outcome_of(answer),
        Steered::Ended(endings) => {
            let text: Vec<String> = endings.iter().map(|(name, ending)| sentence(name, ending)).collect();
            let text = if text.is_empty() { "there is nothing to do".to_owned() } else { text.join("\n") };
            if endings.iter().all(|(_, ending)| is_done(ending)) {
                Outcome::Done(text)
            } else {
                Outcome::NotDone(text)
            }
        }
    }
}

fn is_done(ending: &Ending) -> bool {
    match ending {
        Ending::Announced
        | Ending::HandedOver(..)
        | Ending::InMaintenance(_)
        | Ending::InMaintenanceUnverified(_)
        | Ending::ForcedOut(_)
        | Ending::TakesPart(..)
        | Ending::Fenced(_, Confirmed::Done | Confirmed::Unmarked)
        | Ending::Serves => true,
        Ending::Unconfirmed { is_conclusive, .. } => *is_conclusive,
        Ending::LeftRunning { is_accepted, .. } => *is_accepted,
        Ending::TooSoon
        | Ending::Undone(..)
        | Ending::NotStarted(_)
        | Ending::Cancelled
        | Ending::NotMaster(..)
        | Ending::NobodyCame(..)
        | Ending::NoStore
        | Ending::NoGrant(_)
        | Ending::Unmanaged(_)
        | Ending::StaysBackup(..)
        | Ending::Fenced(
            _,
            Confirmed::Unknown(_) | Confirmed::Serves | Confirmed::Itself | Confirmed::Silence,
        )
        | Ending::NoFence
        | Ending::Gone => false,
    }
}

fn sentence(name: &str, ending: &Ending) -> String {
    match ending {
        Ending::Announced => format!("{name}: its addresses have been announced"),
        Ending::TooSoon => format!("{name}: its addresses have been announced less than a second ago"),
        Ending::NotMaster(State::Master, _) => {
            format!("{name} listens for another master before it says anything")
        }
        Ending::NotMaster(state, Some((from, _))) => {
            format!("{name} is {state} here; {from} serves it, so run this there")
        }
        Ending::NotMaster(state, None) => format!("{name} is {state} here, and no other node is heard"),
        Ending::HandedOver(master, gap, way_back) => {
            let how = if gap.is_zero() {
                "the address was served throughout".to_owned()
            } else {
                format!("nobody did for {:.3} s", gap.as_secs_f64())
            };
            let peer = node(*master);
            format!("{peer} serves {name}; {how}. {}.", way_back_text(name, &peer, *way_back))
        }
        Ending::Unconfirmed { peer, is_conclusive, way_back } => {
            let meaning = if *is_conclusive {
                "It has advertised for longer than their timeouts, so a failed start would have shown by now"
            } else {
                "With `on_fail retry` it advertises even if a start fails"
            };
            format!(
                "{peer} is MASTER for {name}, but its confirmation that the services have started did not arrive. {meaning}; \
                 check `vrrpd status` there. {}.",
                way_back_text(name, &peer.to_string(), *way_back)
            )
        }
        Ending::Undone(abort, is_up) => {
            let state = if *is_up {
                "this node is MASTER, with the VIP and all services"
            } else {
                "the VIP or a service is not up on this node yet, so check `vrrpd status`"
            };
            let advice = match abort {
                Abort::StopFailed(_) | Abort::StopTimedOut => {
                    "Fix the service and try again, or add --force to risk running it on both nodes"
                }
                Abort::NoPeer => "Check that vrrpd runs on the other node and is not in FAULT or maintenance",
                Abort::PeerFailed(_) | Abort::PeerStalled(_) => "`vrrpd status` on that node shows the cause",
            };
            format!("{name}: {}. The command was undone: {state}. {advice}.", abort_text(abort))
        }
        Ending::ForcedOut(abort) => {
            format!(
                "{name} is in maintenance because of --force, but {}; no node is known to hold the VIP",
                abort_text(abort)
            )
        }
        Ending::LeftRunning { error, .. } => {
            format!("{name}: {} and may still be running on this node", stop_error_text(error.as_ref()))
        }
        Ending::NotStarted(Some(FailedService { service, failure })) => {
            format!(
                "{name} became MASTER here, but service {service} failed to start ({failure}); check `vrrpd status`"
            )
        }
        Ending::NotStarted(None) => {
            format!("{name} became MASTER here, but its services have not started; check `vrrpd status`")
        }
        Ending::Cancelled => {
            format!("{name}: cancelled by a later command before a peer had started the services")
        }
        Ending::InMaintenanceUnverified(peer) => {
            format!("{name} is in maintenance; {peer} is MASTER, and `vrrpd status` there shows its services")
        }
        Ending::NobodyCame(time, was_released) => {
            let hint = if *was_released {
                ""
            } else {
                ". Is the other node up? One with `nopreempt` takes over only with --release"
            };
            format!("{name}: no node took over in {:.1} s; still MASTER{hint}", time.as_secs_f64())
        }
        Ending::NoGrant(error) => format!(
            "{name}: still MASTER, because etcd would not grant the lease to another node: {error}. `vrrpd maintenance on {name} \
             --force` releases the VIP anyway"
        ),
        Ending::Unmanaged(service) => format!(
            "{name}: still MASTER, because service {service} is unmanaged. Run `vrrpd service {service} manage` first, or add \
             --force to stop it anyway"
        ),
        Ending::NoStore => format!(
            "{name}: the store does not answer, and without it no other node takes over; `vrrpd maintenance on {name} --force` \
             gives the address up all the same"
        ),
        Ending::InMaintenance(Some((from, _))) => format!("{name} is in maintenance; {from} serves it"),
        Ending::InMaintenance(None) => {
            format!("{name} is in maintenance, and no other node has been heard that serves it")
        }
        Ending::Serves => format!("this node serves {name}"),
        Ending::TakesPart(ours, true, Some((from, theirs))) if theirs < ours => {
            format!("{name} takes part again; with priority {ours} it is to take over from {from} ({theirs})")
        }
        Ending::TakesPart(ours, _, Some((from, theirs))) => format!(
            "{name} takes part again; {from} ({theirs}) goes on to serve it, this node with {ours} stands by"
        ),
        Ending::TakesPart(_, _, None) => format!("{name} takes part again; no other node is heard"),
        Ending::StaysBackup(ours, Some((from, theirs))) => format!(
            "{from} still serves {name}, with priority {theirs}, ours is {ours}; `vrrpd switchover {name}` there \
             brings it here"
        ),
        Ending::StaysBackup(..) => format!("{name} is not MASTER, and no other node is heard"),
        Ending::Fenced(node, outcome) => match outcome {
            Confirmed::Done => {
                format!("{name}: {node} counts as switched off; its services may start elsewhere")
            }
            Confirmed::Unmarked => format!("{name}: no node is waiting for {node} to be fenced"),
            Confirmed::Unknown(suggestion) => {
                let suggestion =
                    suggestion.as_ref().map(|suggestion| format!("; did you mean `{suggestion}`?"));
                format!("{name}: there is no `fence {node}`{}", suggestion.unwrap_or_default())
            }
            Confirmed::Serves => format!(
                "{name}: the lease of {node} has not ended, so it may not be off. If it is, say so again in a moment"
            ),
            Confirmed::Itself => format!("{name}: {node} is this node, which is not off"),
            Confirmed::Silence => format!("{name}: the store does not answer; nothing was changed"),
        },
        Ending::NoFence => "no vrrp_takeover here has a `fence`".to_owned(),
        Ending::Gone => format!("{name} has left the configuration meanwhile"),
    }
}

fn way_back_text(name: &str, peer: &str, way_back: WayBack) -> String {
    match way_back {
        WayBack::MaintenanceOff => {
            format!("{name} is in maintenance here until `vrrpd maintenance off {name}`")
        }
        WayBack::SwitchoverBack => format!("It stays there; `vrrpd switchover --back {name}` brings it back"),
        WayBack::SwitchoverOnPeer => {
            format!("It stays there; `vrrpd switchover {name}` on {peer} brings it back")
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

fn node(master: Heard) -> String {
    master.map_or("another node".to_owned(), |(from, _)| from.to_string())
}
