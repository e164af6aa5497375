//! The findings that only the running daemon can provide.

use super::code::{Code, Severity};
use super::report::Finding;

/// What the running daemon reports about one instance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DaemonView {
    /// Whether the kernel accepts the adverts that the instance sends; `None` if it has not sent enough of them.
    pub can_send: Option<bool>,
    /// The message and the remedy of a critical verdict on the VIPs.
    pub outage: Option<(String, Option<String>)>,
    /// The severity and the cause of the problem `sysctl_failed`.
    pub failed_sysctl: Option<(Severity, String)>,
}

impl DaemonView {
    /// Adds to the other `findings` of the instance. An outage is left out if an error may already explain it.
    pub(super) fn add_to(&self, findings: &mut Vec<Finding>) {
        if let Some((severity, cause)) = self.failed_sysctl.clone() {
            let notes = vec![Code::SysctlUnset.remedy().to_owned()];
            findings.push(Finding { severity, notes, ..Finding::new(Code::SysctlUnset, cause) });
        }
        if let Some((message, remedy)) = self.outage.clone()
            && findings.iter().all(|finding| finding.severity != Severity::Error)
        {
            findings
                .push(Finding { notes: Vec::from_iter(remedy), ..Finding::new(Code::NotServed, message) });
        }
    }
}
