//! The verdict, causes and findings that only the running daemon can provide.

use vrrpd_proto::health::{self, relations};

use super::code::{Code, Severity};
use super::report::{Availability, CauseAndRemedy, Finding, InstanceReport, MAX_LISTED};

const RESTORE_STANDBY: &str = "Start or repair the other node, or end its maintenance. `vrrpd nodes` shows its state and any differences.";
const REPAIR_MASTER: &str =
    "Repair the MASTER or correct its configuration. `vrrpd nodes` compares the nodes.";
const ENLARGE_TABLE: &str =
    "Make room in the conntrack table first, because a full table can cause this failure.";

/// What the running daemon reports about one instance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DaemonView {
    /// Whether the kernel accepts the adverts that the instance sends; `None` if it has not sent enough of them.
    pub can_send: Option<bool>,
    pub is_master: bool,
    /// Whether the state has changed so recently that a handover or the removal of the VIPs may be in progress.
    pub is_in_transition: bool,
    /// Whether the instance drains or forwards connections. An old master then keeps the VIPs on `lo`.
    pub has_drain: bool,
    pub verdict: Option<DaemonVerdict>,
    /// The health problems that affect the instance, the most severe first.
    pub problems: Vec<DaemonProblem>,
}

/// The daemon's verdict on the VIPs of an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DaemonVerdict {
    pub availability: Availability,
    /// What is known about the node that holds the VIPs, such as `held by lb1`.
    pub holder: Option<String>,
    pub message: String,
    pub remedy: Option<String>,
}

/// A health problem of the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DaemonProblem {
    pub code: health::Code,
    pub severity: Severity,
    pub cause: CauseAndRemedy,
}

impl DaemonProblem {
    fn explains(&self, effect: health::Code) -> bool {
        relations::explains(self.code, self.severity == Severity::Error, effect)
    }

    /// Whether a host that cannot open new connections has this problem.
    fn needs_connections(&self) -> bool {
        use health::Code as Problem;
        matches!(
            self.code,
            Problem::CheckFailed
                | Problem::ClientProbeFailed
                | Problem::RealServerDown
                | Problem::QuorumLost
                | Problem::ServiceFailed
                | Problem::EtcdUnavailable
                | Problem::MasterUnreachable
        )
    }

    /// Whether this is a difference between the nodes that keeps them from holding one election.
    fn is_mismatch(&self) -> bool {
        matches!(self.code, health::Code::ConfigMismatch | health::Code::VridMismatch)
            && self.severity == Severity::Error
    }
}

impl DaemonView {
    pub(super) fn has_problem(&self, code: health::Code) -> bool {
        self.problems.iter().any(|problem| problem.code == code)
    }

    /// Adds to what the examination of the host has found for the instance.
    pub(super) fn add_to(&self, report: &mut InstanceReport) {
        for DaemonProblem { code, severity, cause } in &self.problems {
            if let Some(code) = finding_for(*code) {
                let finding = Finding::new(code, cause.message.clone());
                report.findings.push(Finding {
                    severity: *severity,
                    notes: vec![cause.remedy.clone()],
                    ..finding
                });
            }
        }

        let mut mismatches = Vec::new();
        let mut failures = Vec::new();
        let mut has_critical_cause = false;
        for problem in self.problems.iter().filter(|problem| self.is_listed(problem, report)).take(MAX_LISTED)
        {
            has_critical_cause |= problem.severity == Severity::Error;
            if problem.is_mismatch() {
                mismatches.push(problem.cause.clone());
            } else if problem.needs_connections() && report.has_finding(Code::ConntrackFull) {
                failures.push(CauseAndRemedy { remedy: ENLARGE_TABLE.to_owned(), ..problem.cause.clone() });
            } else {
                failures.push(problem.cause.clone());
            }
        }
        if !mismatches.is_empty() {
            report.explain_split_brain(mismatches);
        }
        report.causes.extend(failures);

        self.add_verdict(report, has_critical_cause);
    }

    /// Whether a problem helps to explain the verdict, and is not described better elsewhere in `report`.
    fn is_listed(&self, problem: &DaemonProblem, report: &InstanceReport) -> bool {
        use health::Code as Problem;
        let code = problem.code;
        match code {
            // The verdict and the findings state these.
            Problem::SplitBrain
            | Problem::NoMaster
            | Problem::MasterFailing
            | Problem::NoStandby
            | Problem::SysctlFailed
            | Problem::DefaultRouteLost => false,
            // Without an error, the finding `not-served` quotes the verdict.
            Problem::ClientProbeFailed => {
                report.has_error()
                    || self.verdict.as_ref().is_none_or(|verdict| verdict.message != problem.cause.message)
            }
            Problem::VipBlocked => !report.has_finding(Code::VipBlocked),
            Problem::MasterNotInPeers => !report.has_finding(Code::MasterNotInPeers),
            Problem::VipMissing => !report.has_finding(Code::NoVip),
            // These have no effect on which node holds the VIPs.
            Problem::CheckDisabled | Problem::NotifyFailed | Problem::ResetUnavailable => false,
            // The examination of the host also names the chain or the command.
            Problem::AdvertsBlocked | Problem::DuplicateAddress => !report.has_error(),
            Problem::AdvertSendFailed => !report.has_finding(Code::CannotSend),
            // The router may belong to another cluster, whose password or interval this node must not adopt.
            Problem::ConfigMismatch => !report.has_finding(Code::VridCollision),
            _ => !self.problems.iter().any(|problem| problem.explains(code)),
        }
    }

    /// Adds the verdict. Its sentence is left out if an error may already explain it.
    fn add_verdict(&self, report: &mut InstanceReport, has_critical_cause: bool) {
        let Some(DaemonVerdict { availability, holder, message, remedy }) = self.verdict.clone() else {
            return;
        };
        report.holder = holder;
        report.availability = Some(availability);
        if report.has_error() {
            return;
        }

        if availability.is_outage() {
            let mut finding = Finding::new(Code::NotServed, message);
            // For a failing master, the verdict may advise a switchover, which is quicker than any repair.
            if !has_critical_cause || availability == Availability::MasterFailing {
                finding.notes.extend(remedy);
            }
            report.findings.push(finding);
            return;
        }

        // Only the verdict names a cause that lies on another node.
        let usual_remedy = match availability {
            Availability::NoStandby if self.is_master || report.causes.is_empty() => RESTORE_STANDBY,
            Availability::Degraded if report.causes.is_empty() => REPAIR_MASTER,
            _ => return,
        };
        report
            .causes
            .push(CauseAndRemedy { message, remedy: remedy.unwrap_or_else(|| usual_remedy.to_owned()) });
    }
}

/// Returns the finding for a fault of the host that only the daemon can detect.
fn finding_for(problem: health::Code) -> Option<Code> {
    match problem {
        health::Code::SysctlFailed => Some(Code::SysctlUnset),
        health::Code::DefaultRouteLost => Some(Code::RouteLost),
        _ => None,
    }
}
