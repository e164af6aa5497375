//! Which problem accounts for which other problem, finding or verdict of the same instance.

use vrrpd_proto::health::relations;
pub(super) use vrrpd_proto::health::relations::EFFECTS;
use vrrpd_proto::health::{Code, Severity};

use crate::api::{Problem, VipVerdict};

/// What becomes of the remedy of a verdict once a problem accounts for the verdict.
#[derive(Clone, Copy, Debug)]
pub(super) enum VerdictRemedy {
    /// The problem's remedy is more specific.
    Dropped,
    /// The verdict's remedy may end the outage from another node, so it is offered too.
    Alternative,
    /// The problem's remedy assumes that there is no outage.
    Preferred,
}

/// Whether `cause` accounts for the problem or finding `effect`.
pub(super) fn explains(cause: &Problem, effect: Code) -> bool {
    let Some(code) = cause.code.known() else { return false };
    relations::explains(code, cause.severity == Severity::Critical, effect)
}

/// Whether `problem` is, or accounts for, the problem or finding `code`.
pub(super) fn covers(problem: &Problem, code: Code) -> bool {
    problem.code.is(code) || explains(problem, code)
}

/// Returns `None` unless `problem` accounts for `verdict`. `is_master` is whether the instance is MASTER on this node.
pub(super) fn explains_verdict(
    problem: &Problem,
    verdict: VipVerdict,
    is_master: bool,
) -> Option<VerdictRemedy> {
    let code = problem.code.known()?;
    let is_critical = problem.severity == Severity::Critical;
    let is_failure = is_local_failure(problem);
    let remedy = match verdict {
        VipVerdict::SplitBrain if covers(problem, Code::SplitBrain) => VerdictRemedy::Dropped,
        VipVerdict::NoStandby if covers(problem, Code::NoStandby) => VerdictRemedy::Dropped,
        VipVerdict::NoStandby
            if !is_master && (is_failure || matches!(code, Code::Maintenance | Code::SwitchoverHold)) =>
        {
            VerdictRemedy::Dropped
        }
        VipVerdict::NoMaster if is_critical && matches!(code, Code::ConfigMismatch | Code::VipMissing) => {
            VerdictRemedy::Dropped
        }
        VipVerdict::NoMaster if is_critical && is_failure => VerdictRemedy::Alternative,
        VipVerdict::NoMaster if code == Code::Maintenance => VerdictRemedy::Preferred,
        VipVerdict::MasterFailing if is_master && is_failure => VerdictRemedy::Alternative,
        _ => return None,
    };
    Some(remedy)
}

/// Whether `problem` puts its instances into FAULT or lowers their priority.
pub(crate) fn is_local_failure(problem: &Problem) -> bool {
    matches!(
        problem.code.known(),
        Some(
            Code::InterfaceDown
                | Code::InstanceFault
                | Code::CheckFailed
                | Code::TrackFileFailed
                | Code::TrackProcessFailed
                | Code::BfdDown
                | Code::ServiceFailed
        )
    )
}

/// Whether `problem` shows why the nodes do not hold a common election.
pub(crate) fn is_conflict(problem: &Problem) -> bool {
    explains(problem, Code::SplitBrain)
}
