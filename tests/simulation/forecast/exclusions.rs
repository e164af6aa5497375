//! The only cases in which forecast and outcome may differ. docs/guides/nodes.md must list each of them.

use super::comparison::{Comparison, Disagreement};
use super::scenario::Fault;

#[derive(Clone, Copy, Debug)]
pub(super) enum Exclusion {
    /// No report shows whether a service would start on a node that has not tried it.
    UntriedService,
    /// A master receives no adverts anyway, so no report shows that its firewall drops them.
    FirewallOnMaster,
    /// The forecast ignores `preempt_delay`, and cannot tell whether a backup with `nopreempt` is on hold. Another node or
    /// none may take over.
    Preemption,
    /// A node that does not answer may still take over. `--release` therefore tries, and `--to` is refused.
    SilentNode,
    /// Either of two backups with the same priority can win, so both must be acceptable.
    EqualPriorities,
    /// Nodes that cannot exchange adverts are refused, even if a lease, sync group or third node would hide that, or the
    /// split brain already exists.
    BrokenAdverts,
    /// A move between nodes with and without a lease is refused, even if it would go well this time.
    MixedLeases,
    /// The VRRP process itself refuses to hand over an unmanaged service.
    UnmanagedOnMaster,
}

pub(super) fn exclusion(comparison: &Comparison<'_>, disagreement: Disagreement) -> Option<Exclusion> {
    match disagreement {
        Disagreement::AllowedButHarmful => unforeseeable_harm(comparison),
        Disagreement::VerifiedButNotMoved => harmless_failure(comparison),
        Disagreement::RefusedButHarmless => precaution(comparison),
        Disagreement::StandbyButRefused | Disagreement::HealthyButDoubted => None,
    }
}

fn unforeseeable_harm(comparison: &Comparison<'_>) -> Option<Exclusion> {
    let scenario = comparison.scenario;
    match scenario.fault {
        Fault::BrokenService if !comparison.is_fault_on_master => Some(Exclusion::UntriedService),
        Fault::Firewall if comparison.is_fault_on_master => Some(Exclusion::FirewallOnMaster),
        fault if fault.ends_daemon() && scenario.command.has_release() && scenario.layout.nodes() == 2 => {
            Some(Exclusion::SilentNode)
        }
        _ => None,
    }
}

fn harmless_failure(comparison: &Comparison<'_>) -> Option<Exclusion> {
    match comparison.scenario.fault {
        Fault::PreemptDelay | Fault::OtherPreemption if !comparison.scenario.command.has_release() => {
            Some(Exclusion::Preemption)
        }
        Fault::UnmanagedService if comparison.is_fault_on_master => Some(Exclusion::UnmanagedOnMaster),
        _ => unforeseeable_harm(comparison),
    }
}

fn precaution(comparison: &Comparison<'_>) -> Option<Exclusion> {
    let scenario = comparison.scenario;
    let has_target = scenario.command.target().is_some();
    let has_faulty_peer = scenario.fault != Fault::None && scenario.faulty_node != comparison.node;
    match scenario.fault {
        Fault::OtherVrid
        | Fault::OtherVersion
        | Fault::OtherPassword
        | Fault::WrongUnicastPeer
        | Fault::Firewall => Some(Exclusion::BrokenAdverts),
        Fault::OtherInterval if scenario.layout.version == 2 => Some(Exclusion::BrokenAdverts),
        Fault::PreemptDelay | Fault::OtherPreemption if has_target && has_faulty_peer => {
            Some(Exclusion::Preemption)
        }
        Fault::BrokenService if has_target && !comparison.is_fault_on_master => {
            Some(Exclusion::UntriedService)
        }
        Fault::MissingLease => Some(Exclusion::MixedLeases),
        Fault::Stopped | Fault::PowerLoss if has_target => Some(Exclusion::SilentNode),
        // The faulty node is out of the election, so there is no tie.
        Fault::Stopped | Fault::PowerLoss | Fault::FailingCheck | Fault::LinkDown | Fault::Maintenance => {
            None
        }
        _ if has_tied_successors(comparison) && (has_target || has_faulty_peer) => {
            Some(Exclusion::EqualPriorities)
        }
        _ => None,
    }
}

fn has_tied_successors(comparison: &Comparison<'_>) -> bool {
    let mut priorities = comparison.scenario.layout.priorities.to_vec();
    priorities.remove(comparison.node);
    !comparison.is_rejoin() && matches!(priorities[..], [first, second] if first == second)
}
