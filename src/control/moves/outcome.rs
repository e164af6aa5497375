//! Turns the VRRP engine's result of an operator command into the message that the operator sees.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::text::{name_argument, visible};
use vrrpd_proto::engine::{
    Abort, CurrentMaster, DegradedPeer, Failback, FailedService, IncompletePeer, MoveMethod, OperatorReply,
    ServiceAction, ServiceOutcome, ServiceReply, TargetOutcome,
};
use vrrpd_proto::takeover::fence::ConfirmationResult;
use vrrpd_proto::takeover::services::Task;
use vrrpd_proto::vrrp::{AdvertStatus, State};

use crate::api::{MoveState, Outcome, RefusalReason, ReportedServiceState, Timestamp};
use crate::nodes::{PeerNames, Progress, SPLIT_BRAIN_REMEDY, shorten};

/// The state of this node after a command that was undone incompletely.
const NOT_UP: &str = "the VIP or a service is not up on this node yet, so check `vrrpd status`";
/// The risk of a forced switchover during which this node cannot delete its fencing record.
const FENCING_RISK: &str =
    "If fencing is configured and this node cannot reach etcd, the next master then fences it";
/// The advice after a switchover that no node has answered.
const CHECK_PEER: &str = "Check with `vrrpd status` on the other node that it is BACKUP and not in maintenance, \
    and with `vrrpd doctor` here that no firewall drops its adverts";

/// The VRRP engine's reply to a command, with what the other nodes have reported since.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Conclusion {
    reply: OperatorReply,
    /// In the order of [`switched_over`].
    progress: Vec<Progress>,
    peers: PeerNames,
    /// Lines that follow the message, and do not decide its success.
    warnings: Vec<String>,
}

impl Conclusion {
    /// Creates the conclusion of a command for which no other node was polled.
    pub(super) fn unreported(reply: OperatorReply) -> Self {
        let progress = vec![Progress::Unknown; switched_over(&reply).len()];
        Self::new(reply, progress, PeerNames::default())
    }

    /// `progress` is in the order of [`switched_over`].
    pub(super) fn new(reply: OperatorReply, progress: Vec<Progress>, peers: PeerNames) -> Self {
        Self { reply, progress, peers, warnings: Vec::new() }
    }

    pub(super) fn with_warnings(self, warnings: Vec<String>) -> Self {
        Self { warnings, ..self }
    }

    /// Whether the command has moved VIPs to another node.
    pub(super) fn has_switched_over(&self) -> bool {
        !self.progress.is_empty()
    }

    /// Whether this node has taken VIPs back, or is about to.
    pub(super) fn has_returned(&self) -> bool {
        has_outcome(&self.reply, |outcome| match outcome {
            TargetOutcome::IsMaster | TargetOutcome::Rejoined(.., AdvertStatus::Absent) => true,
            TargetOutcome::Rejoined(ours, preempts, AdvertStatus::From(_, theirs)) => {
                *preempts && theirs < ours
            }
            _ => false,
        })
    }

    /// Whether the command has ended the rank unserving of the election group `name`, which will not take over.
    pub(super) fn is_standby_again(&self, name: &str) -> bool {
        let OperatorReply::Ended(outcomes) = &self.reply else { return false };
        outcomes
            .iter()
            .any(|(one, outcome)| **one == *name && matches!(outcome, TargetOutcome::IsStandby(..)))
    }

    /// Records which nodes have answered a client probe, so that the message no longer calls their health unverified.
    /// The keys of `holders` are the names of instances and sync groups.
    pub(super) fn record_answers(&mut self, holders: &HashMap<&str, &str>) {
        let OperatorReply::Ended(outcomes) = &self.reply else { return };
        let moved = outcomes.iter().filter(|(_, outcome)| failback_of(outcome).is_some());
        for ((name, outcome), progress) in moved.zip(&mut self.progress) {
            if let (TargetOutcome::Moved(..), Progress::Unknown) = (outcome, &*progress)
                && let Some(&holder) = holders.get(&**name)
            {
                *progress = Progress::Complete(holder.to_owned());
            }
        }
    }

    pub(super) fn outcome(&self) -> Outcome {
        let mut outcome = confirmed_outcome_of(&self.reply, &self.progress, &self.peers);
        for warning in &self.warnings {
            outcome.add_line(warning);
        }
        outcome
    }

    /// Like [`Self::outcome`], but tells what has become of a switchover that no client probe is asked about.
    pub(super) fn unverified_outcome(&self) -> Outcome {
        let (state, message) = match self.outcome() {
            Outcome::Done(message) if self.has_switched_over() => (MoveState::Unverified, message),
            Outcome::Failed(message) if self.has_switched_over() => (MoveState::Failed, message),
            Outcome::Failed(message) if has_outcome(&self.reply, is_undone) => (MoveState::Undone, message),
            outcome => return outcome,
        };
        Outcome::Moved { state, message }
    }
}

/// Converts the VRRP engine's reply to an operator command into a message and a success or failure. The
/// command succeeds only if it did so for every instance that it named.
pub fn outcome_of(reply: &OperatorReply) -> Outcome {
    confirmed_outcome_of(reply, &[], &PeerNames::default())
}

/// Like [`outcome_of`], but the new masters' own reports take precedence over what this node has inferred from their
/// adverts and announcements. `progress` is in the order of [`switched_over`].
fn confirmed_outcome_of(reply: &OperatorReply, progress: &[Progress], peers: &PeerNames) -> Outcome {
    match reply {
        OperatorReply::Unknown(name, suggestion) => Outcome::Refused {
            why: RefusalReason::UnknownName,
            message: format!("no instance or sync group \"{name}\""),
            did_you_mean: suggestion.clone(),
        },
        OperatorReply::Busy(name) => Outcome::refused(
            RefusalReason::Busy,
            format!(
                "{name}: another command is still in progress; try again when it has finished, or add \
                 --release to skip a `preempt_delay`"
            ),
        ),
        OperatorReply::Service(reply) => service_outcome(reply),
        OperatorReply::Ended(outcomes) if outcomes.is_empty() => {
            Outcome::Done("Nothing to do: the command applies to no instance on this node".to_owned())
        }
        OperatorReply::Ended(outcomes) => {
            let mut progress = progress.iter();
            let (mut is_success, mut lines) = (true, Vec::new());
            for (name, outcome) in outcomes {
                let progress =
                    failback_of(outcome).and_then(|_| progress.next()).unwrap_or(&Progress::Unknown);
                is_success &= match progress {
                    Progress::Complete(_) | Progress::Failing(_) => true,
                    Progress::Waiting(_) | Progress::Stuck(_) => false,
                    Progress::Unknown => is_done(outcome),
                };
                let peer = peer_of(outcome).map_or("another node".to_owned(), |address| peers.of(address));
                let line = reported_message(name, outcome, &peer, progress);
                lines.push(line.unwrap_or_else(|| message(name, outcome, &peer)));
            }
            if is_success { Outcome::Done(lines.join("\n")) } else { Outcome::Failed(lines.join("\n")) }
        }
    }
}

/// Returns the instances and sync groups that a command has moved to another node.
pub(super) fn switched_over(reply: &OperatorReply) -> Vec<String> {
    let OperatorReply::Ended(outcomes) = reply else { return Vec::new() };
    let moved = outcomes.iter().filter(|(_, outcome)| failback_of(outcome).is_some());
    moved.map(|(name, _)| name.to_string()).collect()
}

/// Whether a command has put an instance into maintenance without a switchover.
pub(super) fn enters_maintenance(reply: &OperatorReply) -> bool {
    has_outcome(reply, |outcome| {
        matches!(outcome, TargetOutcome::InMaintenance(_) | TargetOutcome::ForcedOut(_))
    })
}

/// Whether a command has moved VIPs back to this node.
pub(super) fn is_master_again(reply: &OperatorReply) -> bool {
    has_outcome(reply, |outcome| *outcome == TargetOutcome::IsMaster)
}

fn is_undone(outcome: &TargetOutcome) -> bool {
    matches!(
        outcome,
        TargetOutcome::PeerDegraded { .. }
            | TargetOutcome::PeerLacksVips { is_back: true, .. }
            | TargetOutcome::RolledBack(..)
            | TargetOutcome::SplitBrain(_)
    )
}

fn has_outcome(reply: &OperatorReply, is_match: fn(&TargetOutcome) -> bool) -> bool {
    matches!(reply, OperatorReply::Ended(outcomes) if outcomes.iter().any(|(_, outcome)| is_match(outcome)))
}

/// Returns the addresses of the peers that the message for `reply` names.
pub(super) fn named_peers(reply: &OperatorReply) -> Vec<IpAddr> {
    let OperatorReply::Ended(outcomes) = reply else { return Vec::new() };
    let peers: BTreeSet<IpAddr> = outcomes.iter().filter_map(|(_, outcome)| peer_of(outcome)).collect();
    peers.into_iter().collect()
}

/// Returns the way back, if `outcome` is a switchover to another node.
fn failback_of(outcome: &TargetOutcome) -> Option<Failback> {
    match outcome {
        TargetOutcome::Moved(.., failback) | TargetOutcome::Unconfirmed { failback, .. } => Some(*failback),
        _ => None,
    }
}

fn peer_of(outcome: &TargetOutcome) -> Option<IpAddr> {
    match outcome {
        TargetOutcome::NotMaster(_, AdvertStatus::From(peer, _))
        | TargetOutcome::InMaintenance(AdvertStatus::From(peer, _))
        | TargetOutcome::Rejoined(.., AdvertStatus::From(peer, _))
        | TargetOutcome::RejoinedInFault(AdvertStatus::From(peer, _))
        | TargetOutcome::IsStandby(_, AdvertStatus::From(peer, _))
        | TargetOutcome::StaysBackup(_, AdvertStatus::From(peer, _))
        | TargetOutcome::StaysInFault(AdvertStatus::From(peer, _))
        | TargetOutcome::Moved(Some((peer, _)), ..)
        | TargetOutcome::Unconfirmed { peer, .. }
        | TargetOutcome::InMaintenanceUnverified(peer)
        | TargetOutcome::PeerDegraded { peer: DegradedPeer { address: peer, .. }, .. }
        | TargetOutcome::PeerLacksVips { peer: IncompletePeer { address: peer, .. }, .. }
        | TargetOutcome::RolledBack(Abort::PeerFailed(peer) | Abort::PeerStalled(peer), _)
        | TargetOutcome::ForcedOut(Abort::PeerFailed(peer) | Abort::PeerStalled(peer)) => Some(*peer),
        _ => None,
    }
}

fn is_done(outcome: &TargetOutcome) -> bool {
    match outcome {
        TargetOutcome::Announced
        | TargetOutcome::Moved(..)
        | TargetOutcome::InMaintenance(_)
        | TargetOutcome::InMaintenanceUnverified(_)
        | TargetOutcome::ForcedOut(_)
        | TargetOutcome::Rejoined(..)
        | TargetOutcome::RejoinedInFault(_)
        | TargetOutcome::Fenced(_, ConfirmationResult::Done | ConfirmationResult::NoRecord)
        | TargetOutcome::OtherVips
        | TargetOutcome::Paused
        | TargetOutcome::Restored
        | TargetOutcome::IsStandby(..)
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
        | TargetOutcome::FenceAgentRunning
        | TargetOutcome::Unmanaged(_)
        | TargetOutcome::StaysBackup(..)
        | TargetOutcome::StaysInFault(_)
        | TargetOutcome::SplitBrain(_)
        | TargetOutcome::Fenced(
            _,
            ConfirmationResult::Unknown(_)
            | ConfirmationResult::HoldsLease
            | ConfirmationResult::LocalNode
            | ConfirmationResult::TimedOut,
        )
        | TargetOutcome::NoFence
        | TargetOutcome::PeerDegraded { .. }
        | TargetOutcome::PeerLacksVips { .. }
        | TargetOutcome::NothingToUndo { .. }
        | TargetOutcome::Superseded
        | TargetOutcome::Removed => false,
    }
}

/// Describes a switchover by the new master's report, if there is one.
fn reported_message(name: &str, outcome: &TargetOutcome, peer: &str, progress: &Progress) -> Option<String> {
    let text = match (progress, outcome) {
        (Progress::Unknown, _) => return None,
        (Progress::Complete(node), TargetOutcome::Moved(master, gap, _)) => {
            describe_switchover(node, *master, *gap)
        }
        (Progress::Complete(node), _) => format!("{node} holds the VIP and runs its services"),
        (Progress::Failing(reason) | Progress::Waiting(reason) | Progress::Stuck(reason), _) => {
            format!("this node handed the VIP over, but {reason}. Check `vrrpd nodes`")
        }
    };
    Some(format!("{name}: {text}. {}.", undo_hint(name, peer, failback_of(outcome)?)))
}

/// Describes an outcome by what this node has observed. `peer` is the name for the result of [`peer_of`].
fn message(name: &str, outcome: &TargetOutcome, peer: &str) -> String {
    let argument = name_argument(name);
    let master_text = |adverts: &AdvertStatus| match adverts {
        AdvertStatus::From(_, priority) => format!("{peer} is MASTER with priority {priority}"),
        AdvertStatus::Absent => "no other node is advertising as MASTER".to_owned(),
        AdvertStatus::Unknown => "it is not known whether another node is MASTER".to_owned(),
    };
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
        TargetOutcome::NotMaster(state, AdvertStatus::From(..)) => {
            format!("{name} is {state} on this node; run the command on the MASTER, {peer}")
        }
        TargetOutcome::NotMaster(state, adverts) => {
            format!(
                "{name} is {state} on this node, and {}; `vrrpd why {argument}` shows the cause",
                master_text(adverts)
            )
        }
        TargetOutcome::Moved(master, gap, way_back) => format!(
            "{name}: {}. That node's health was not verified. {}.",
            describe_switchover(peer, *master, *gap),
            undo_hint(name, peer, *way_back)
        ),
        TargetOutcome::PeerDegraded { peer: DegradedPeer { priority, floor, .. }, is_back } => format!(
            "{name}: the checks on {peer} are probably failing: its priority is {priority}, and this node would have \
             {floor} if all its own checks failed. The command was undone: {}. Run `vrrpd status` on {peer}, or add \
             --force to hand over anyway.",
            if *is_back { "this node is MASTER" } else { NOT_UP }
        ),
        TargetOutcome::PeerLacksVips { peer: IncompletePeer { missing, .. }, is_back: true } => format!(
            "{name}: {peer} does not advertise {}, which would be on no node. The command was undone: this node is \
             MASTER. Give {peer} the same VIPs and reload it, or add --force to hand over anyway.",
            shorten(missing)
        ),
        TargetOutcome::PeerLacksVips { peer: IncompletePeer { missing, .. }, is_back: false } => format!(
            "{name}: {peer} took over, but does not advertise {}, and {NOT_UP}. Give {peer} the same VIPs and reload it.",
            shorten(missing)
        ),
        TargetOutcome::NothingToUndo { is_master } => {
            let subject = if name.is_empty() { String::new() } else { format!("{name}: ") };
            let state = if *is_master { ", which is already MASTER" } else { "" };
            format!(
                "{subject}there is no switchover to undo on this node{state}. Run `vrrpd switchover --back` on the node \
                 that handed the VIP over"
            )
        }
        TargetOutcome::Unconfirmed { priority, is_conclusive, failback: way_back, .. } => {
            let meaning = if *is_conclusive {
                "They are probably running, because that node has stayed MASTER for longer than their timeouts"
            } else {
                "With `on_fail retry` that node stays MASTER even if a service fails to start"
            };
            format!(
                "{name}: {peer} is MASTER with priority {priority}, but its confirmation that the services have \
                 started did not arrive. {meaning}; \
                 check `vrrpd status` there. {}.",
                undo_hint(name, peer, *way_back)
            )
        }
        TargetOutcome::RolledBack(abort, is_up) => {
            let state = if *is_up { "this node is MASTER, with the VIP and all services" } else { NOT_UP };
            let advice = match abort {
                Abort::StopFailed(_) | Abort::StopTimedOut => {
                    "Fix the service and try again, or add --force to risk running it on both nodes"
                }
                Abort::NoPeer => CHECK_PEER,
                Abort::PeerFailed(_) | Abort::PeerStalled(_) => "`vrrpd status` on that node shows the cause",
            };
            format!("{name}: {}. The command was undone: {state}. {advice}.", abort_text(abort, peer))
        }
        TargetOutcome::ForcedOut(abort) => {
            format!(
                "{name} is in maintenance because of --force, but {}; no node is known to hold the VIP",
                abort_text(abort, peer)
            )
        }
        TargetOutcome::LeftRunning { error, .. } => {
            format!("{name}: {} and may still be running on this node", stop_error_text(error.as_ref()))
        }
        TargetOutcome::NotStarted(Some(FailedService { service, failure })) => {
            format!(
                "{name} became MASTER here, but service {service} failed to start ({}); check `vrrpd status`",
                failure.describe().reveal()
            )
        }
        TargetOutcome::NotStarted(None) => {
            format!("{name} became MASTER here, but its services have not started; check `vrrpd status`")
        }
        TargetOutcome::Cancelled => {
            format!("{name}: canceled by a later command before a peer had completed the takeover")
        }
        TargetOutcome::InMaintenanceUnverified(_) => {
            format!("{name} is in maintenance; {peer} is MASTER, and `vrrpd status` there shows its services")
        }
        TargetOutcome::NoPeerTookOver(time, MoveMethod::Yield) => format!(
            "{name}: no node took over within {:.1} s, so this node is still MASTER. {CHECK_PEER}. A node with \
             `nopreempt` or a longer `preempt_delay` takes over only with --release. {}",
            time.as_secs_f64(),
            firewall_remedy(&argument)
        ),
        TargetOutcome::NoPeerTookOver(time, MoveMethod::Release) => format!(
            "{name}: no node took over, so this node took the VIP back after an interruption of {:.1} s. {CHECK_PEER}",
            time.as_secs_f64()
        ),
        TargetOutcome::NoPeerTookOver(time, MoveMethod::Offer) => format!(
            "{name}: no node took over within {:.1} s, so this node is still MASTER. {CHECK_PEER}. {}",
            time.as_secs_f64(),
            firewall_remedy(&argument)
        ),
        TargetOutcome::SplitBrain(conflict) => {
            format!(
                "{name}: the command was undone, and this node is MASTER. {conflict}. {SPLIT_BRAIN_REMEDY}."
            )
        }
        TargetOutcome::LeaseUnavailable(error) => format!(
            "{name}: still MASTER, because etcd would not grant the lease to another node: {error}. `vrrpd maintenance on {argument} \
             --force` releases the VIP anyway. {FENCING_RISK}"
        ),
        TargetOutcome::FenceAgentRunning => format!(
            "{name}: nothing was changed, because this node's fence agent is still switching the power of another node. Repeat the \
             command when the agent has finished, or add --force to interrupt it"
        ),
        TargetOutcome::Unmanaged(service) => format!(
            "{name}: still MASTER, because service {service} is unmanaged. Run {} first, or add --force to stop it \
             anyway",
            service_command(service, "manage")
        ),
        TargetOutcome::EtcdUnreachable => format!(
            "{name}: still MASTER, because etcd is unavailable here, and no other node can take over without it. `vrrpd \
             status` shows the cause, and `vrrpd maintenance on {argument} --force` releases the VIP anyway. {FENCING_RISK}"
        ),
        TargetOutcome::InMaintenance(master) => format!("{name} is in maintenance; {}", master_text(master)),
        TargetOutcome::Paused => format!(
            "{name}: automatic moves are paused on this node. Run the same command on every other node, and \
             `vrrpd maintenance off {argument}` on each to resume"
        ),
        TargetOutcome::IsMaster => format!("{name}: this node is MASTER"),
        TargetOutcome::Rejoined(ours, true, AdvertStatus::From(_, theirs)) if theirs < ours => format!(
            "{name} is out of maintenance; this node (priority {ours}) will take over from {peer} (priority {theirs})"
        ),
        TargetOutcome::Rejoined(ours, _, master) => {
            format!("{name} is out of maintenance, with priority {ours}; {}", master_text(master))
        }
        TargetOutcome::IsStandby(ours, master) => {
            format!("{name} is no longer unserving, and has priority {ours}; {}", master_text(master))
        }
        TargetOutcome::StaysBackup(ours, AdvertStatus::From(_, theirs)) => format!(
            "{name}: {peer} (priority {theirs}) is still MASTER, and this node has priority {ours}. If `vrrpd status` \
             shows a failure or maintenance on this node, resolve that first. Otherwise, run \
             `vrrpd switchover {argument}` on {peer}"
        ),
        TargetOutcome::StaysBackup(_, adverts) => {
            format!(
                "{name} is not MASTER, and {}; `vrrpd why {argument}` shows the cause",
                master_text(adverts)
            )
        }
        TargetOutcome::StaysInFault(adverts) => format!(
            "{name} is in FAULT and cannot take over; {}. `vrrpd why {argument}` shows the cause. After a repair, the VIP \
             can return without another command",
            master_text(adverts)
        ),
        TargetOutcome::RejoinedInFault(adverts) => format!(
            "{name} is out of maintenance, but in FAULT; {}. `vrrpd why {argument}` shows the cause",
            master_text(adverts)
        ),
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
        TargetOutcome::OtherVips => format!(
            "{name}: the new master advertises other VIPs than this node, and any that it lacks are now on no node. \
             Compare the `virtual_ipaddress` blocks"
        ),
        TargetOutcome::NoFence => {
            "Fencing is not configured: no vrrp_takeover has a `fence` block".to_owned()
        }
        TargetOutcome::Superseded => "A later command has changed the instances".to_owned(),
        TargetOutcome::Restored => format!("{name} has its earlier administrative state"),
        TargetOutcome::Removed => format!("{name} was removed by a reload before the command completed"),
    }
}

fn describe_switchover(peer: &str, master: CurrentMaster, gap: Duration) -> String {
    let priority = master.map_or_else(String::new, |(_, priority)| format!(" with priority {priority}"));
    if gap.is_zero() {
        format!("{peer} is MASTER{priority}; it took over before this node released the VIP")
    } else {
        format!(
            "{peer} is MASTER{priority}; it took over after this node released the VIP, and the handover took {:.3} s",
            gap.as_secs_f64()
        )
    }
}

fn undo_hint(name: &str, peer: &str, way_back: Failback) -> String {
    let argument = name_argument(name);
    let maintenance = |limit: &str| {
        format!("This node stays in maintenance until {limit}`vrrpd maintenance off {argument}`")
    };
    match way_back {
        Failback::MaintenanceOff => maintenance(""),
        Failback::MaintenanceOffOrAt(end) => {
            maintenance(&Timestamp::from_unix(Duration::from_secs(end)).local("%Y-%m-%d %H:%M:%S or "))
        }
        Failback::MaintenanceOffOrBoot => maintenance("the next reboot or "),
        Failback::SwitchoverBack => {
            format!("To move the VIP back, run `vrrpd switchover --back {argument}` on this node")
        }
        Failback::SwitchoverOnPeer => {
            format!("To move the VIP back, run `vrrpd switchover {argument}` on {peer}")
        }
    }
}

fn abort_text(abort: &Abort, peer: &str) -> String {
    match abort {
        Abort::StopFailed(error) => stop_error_text(error.as_ref()),
        Abort::StopTimedOut => "the services did not stop within their timeouts".to_owned(),
        Abort::NoPeer => "no other node took over, or its adverts do not arrive".to_owned(),
        Abort::PeerStalled(_) => {
            format!(
                "{peer} advertises as MASTER, but has not announced the VIP within the timeouts of its services"
            )
        }
        Abort::PeerFailed(_) => {
            format!(
                "{peer} took over, but released the VIP or stopped advertising before its services had started"
            )
        }
    }
}

fn stop_error_text(error: Option<&FailedService>) -> String {
    match error {
        Some(FailedService { service, failure }) => {
            format!("service {service} failed to stop ({})", failure.describe().reveal())
        }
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
            let mut text = format!(
                "Cleared the failures of service {service}; it is {}",
                ReportedServiceState::from(*state)
            );
            if let Some(other) = also_failed {
                let command = service_command(other, "cleanup");
                text += &format!("\nThe priority stays low until {command} is run too");
            }
            Outcome::Done(text)
        }
        ServiceOutcome::RemovedForgotten => Outcome::Done(format!(
            "Cleared the failures of the services that were removed from {service}, without checking that they have stopped"
        )),
        ServiceOutcome::Restarted(services) => Outcome::Done(format!("Restarted {}", services.join(", "))),
        ServiceOutcome::Unmanaged { is_active } => {
            let effect = if *is_active {
                "vrrpd will still stop it if the VIP leaves this node"
            } else {
                "This node cannot take over while the service is unmanaged"
            };
            Outcome::Done(format!(
                "Service {service} is unmanaged: it is not monitored, started or recovered. {effect}. \
                 Run {} to resume.",
                service_command(service, "manage")
            ))
        }
        ServiceOutcome::Managed => Outcome::Done(format!("Service {service} is managed")),
        ServiceOutcome::NotActive => {
            failed("it is not active on this node; `vrrpd status` shows which node is MASTER".to_owned())
        }
        ServiceOutcome::BlockedByUnmanaged(other) => {
            failed(format!("service {other} is unmanaged; run {} first", service_command(other, "manage")))
        }
        ServiceOutcome::BlockedByFailedStop(other) => {
            failed(format!("service {other} failed to stop; run {} first", service_command(other, "cleanup")))
        }
        ServiceOutcome::Failed(other, failure) => {
            let risk = if failure.task == Task::Stop { " and may still run here" } else { "" };
            failed(format!("service {other} failed{risk} ({})", visible(failure.describe().reveal())))
        }
        ServiceOutcome::Interrupted => failed("this node is giving up the VIP".to_owned()),
        ServiceOutcome::Removed => failed("a reload has removed it".to_owned()),
        ServiceOutcome::TimedOut(limit) => failed(format!(
            "the action did not finish within {} s; `vrrpd status` shows its state",
            limit.as_secs()
        )),
    }
}

fn service_command(service: &str, action: &str) -> String {
    format!("`vrrpd service {} {action}`", name_argument(service))
}

fn firewall_remedy(argument: &str) -> String {
    format!(
        "If this node's firewall drops the other node's adverts, run `vrrpd maintenance on --force --release {argument}`"
    )
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::Priority;

    use super::*;

    #[test]
    fn a_failed_return_advises_a_repair_before_another_switchover() {
        let adverts = AdvertStatus::From([10, 0, 0, 2].into(), Priority::DEFAULT);
        let text = message("web", &TargetOutcome::StaysBackup(Priority::DEFAULT, adverts), "lb2");
        let (before, _) = text.split_once("`vrrpd switchover web` on lb2").unwrap();
        assert!(before.contains("a failure or maintenance on this node"), "{text}");
    }

    #[test]
    fn a_suggested_command_quotes_the_name_of_a_service() {
        let text = message("web", &TargetOutcome::Unmanaged("db;1".into()), "lb2");
        assert!(text.contains("Run `vrrpd service 'db;1' manage` first"), "{text}");

        let outcome = ServiceOutcome::BlockedByFailedStop("db;1".into());
        let reply = ServiceReply { service: "app".into(), action: ServiceAction::Cleanup, outcome };
        let Outcome::Failed(text) = service_outcome(&reply) else { panic!("the command succeeds") };
        assert!(text.ends_with("run `vrrpd service 'db;1' cleanup` first"), "{text}");
    }

    #[test]
    fn the_new_masters_report_decides_unless_it_is_missing() {
        let (peer, priority, failback) = ([10, 0, 0, 2].into(), Priority::DEFAULT, Failback::MaintenanceOff);
        let moved = TargetOutcome::Moved(Some((peer, priority)), Duration::ZERO, failback);
        let unconfirmed = TargetOutcome::Unconfirmed { peer, priority, is_conclusive: false, failback };
        let stuck = Progress::Stuck("service db is retrying on lb2".to_owned());
        for (outcome, progress, expected) in [
            (&moved, Progress::Unknown, "Done: web: 10.0.0.2 is MASTER"),
            (&moved, stuck, "Failed: web: this node handed the VIP over, but service db is retrying on lb2"),
            (&unconfirmed, Progress::Unknown, "Failed: web: 10.0.0.2 is MASTER"),
            (&unconfirmed, Progress::Complete("lb2".to_owned()), "Done: web: lb2 holds the VIP"),
        ] {
            let reply = OperatorReply::Ended(vec![
                ("db".into(), TargetOutcome::InMaintenance(AdvertStatus::Absent)),
                ("web".into(), outcome.clone()),
            ]);
            assert_eq!(switched_over(&reply), ["web"]);
            let text = match confirmed_outcome_of(&reply, &[progress], &PeerNames::default()) {
                Outcome::Done(text) => format!("Done: {}", text.lines().last().unwrap()),
                Outcome::Failed(text) => format!("Failed: {}", text.lines().last().unwrap()),
                other => other.into_message(),
            };
            assert!(text.starts_with(expected), "{text}");
        }
    }
}
