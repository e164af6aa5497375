//! What the supervisor knows about the probes: which ones the checker process must run, and
//! whether the VRRP process can expect their results.

use super::needs;
use crate::daemon::ipc::checker::ProbeSetup;
use crate::daemon::ipc::probes::ProbeList;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::tls_reader::ca_files;

/// The client probes, and the checks with probes that instances track.
#[derive(Debug, Default)]
pub(super) struct ProbeChecks {
    list: ProbeList,
    /// The settings of a checker process that is started only for the probes; `None` without checks.
    setup: Option<ProbeSetup>,
    /// Whether a checker process has scheduled the checks, or has failed to. Until then no result is overdue, however
    /// long a start or a reload takes.
    are_results_due: bool,
    /// Whether the VRRP process has yet to be told that results are due.
    is_unreported: bool,
}

impl ProbeChecks {
    pub(super) fn of(config: &WorkerConfig) -> Self {
        let list = ProbeList::of(config.model.without_servers());
        let scheduling = config.model.global().process.of_checkers();
        let setup = (!list.is_empty()).then(|| ProbeSetup {
            privileges: needs::of_prober(&scheduling, &list),
            scheduling,
            confinement: config.confinement,
            has_ca_files: !ca_files(list.probes()).is_empty(),
        });
        Self { list, setup, ..Self::default() }
    }

    pub(super) fn list(&self) -> &ProbeList {
        &self.list
    }

    pub(super) fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    pub(super) fn setup(&self) -> Option<ProbeSetup> {
        self.setup.clone()
    }

    /// Records that a checker process has scheduled the checks, or has crashed or could not be started.
    pub(super) fn expect_results(&mut self) {
        self.is_unreported |= !self.is_empty() && !std::mem::replace(&mut self.are_results_due, true);
    }

    /// Records that the checker process has been stopped on purpose.
    pub(super) fn suspend(&mut self) {
        self.are_results_due = false;
        self.is_unreported = false;
    }

    /// Records that a new VRRP process has started, which does not know yet whether results are due.
    pub(super) fn record_vrrp_start(&mut self) {
        self.is_unreported = self.are_results_due;
    }

    /// Returns whether the VRRP process must be told now that results are due.
    pub(super) fn take_unreported(&mut self) -> bool {
        std::mem::take(&mut self.is_unreported)
    }
}
