//! IPVS settings outside the table: connection timeouts, sync daemons and firewall marks. Changes that the
//! kernel rejects are retried.

use std::fmt::Display;
use std::future::pending;
use std::time::Duration;

use tracing::{error, warn};
use vrrpd_model::config::{ConnectionTimeouts, Model};
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem, Severity};
use vrrpd_sys::kernel::{self, Ipvs, LinkChange, Marks, Timeouts};

use super::lasting_error::LastingError;
use super::namespace::within;
use super::sync_daemon::SyncDaemons;
use crate::daemon::ipc::checker::{FromChecker, UndoLog};

/// Delay before a failed update of the IPVS sync daemons or firewall marks is retried.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// Minimum interval between repairs of the sync daemons and firewall marks, so that a flapping link or
/// repeated removal of the marks costs little.
const REPAIR_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the IPVS timeouts, sync daemons and firewall marks as configured.
pub(super) struct IpvsSettings {
    /// The IPVS connection timeouts before this daemon changed them.
    timeouts: Option<Timeouts>,
    sync_daemons: SyncDaemons,
    marks: Option<Marks>,
    /// Name of the nftables table with a previous checker process's firewall marks, until it is reused or removed.
    old_marks: Option<String>,
    /// Why the firewall marks could not be installed.
    marks_error: LastingError,
    reconciled_at: Instant,
    /// When the IPVS sync daemons and firewall marks are next checked and, if necessary, repaired.
    due_at: Option<Instant>,
}

impl IpvsSettings {
    /// Prepares to manage the IPVS settings, without changing the kernel. `is_first` means that this is the
    /// daemon's first checker process.
    pub(super) fn new(model: &Model, undo: UndoLog, is_master: bool, is_first: bool) -> Self {
        // The namespace cannot change while the daemon runs.
        let namespace = model.global.place.net_namespace_ipvs.clone();
        Self {
            timeouts: undo.timeouts,
            sync_daemons: SyncDaemons::new(namespace, is_master, undo.had_sync_daemon, is_first),
            marks: None,
            old_marks: undo.marks_table,
            marks_error: LastingError::default(),
            reconciled_at: Instant::ZERO,
            due_at: None,
        }
    }

    /// Applies the IPVS timeouts, sync daemons and firewall marks of `model`. `send` first passes the supervisor what a
    /// new checker process would need to undo the change.
    pub(super) fn configure(&mut self, model: &Model, ipvs: &mut Ipvs, send: impl FnOnce(&FromChecker)) {
        let settings = &model.global.balancing;
        ipvs.set_receive_buffer(settings.netlink.requests);
        if self.timeouts.is_none() && settings.timeouts != ConnectionTimeouts::default() {
            match ipvs.timeouts() {
                Ok(timeouts) => {
                    send(&FromChecker::Timeouts(timeouts));
                    self.timeouts = Some(timeouts);
                }
                Err(error) => {
                    warn!("cannot read the IPVS connection timeouts, so they are not changed: {error}")
                }
            }
        }
        self.set_timeouts(&settings.timeouts, ipvs);
        self.sync_daemons.set(settings.sync_daemon.clone());
        self.configure_marks(model);
        self.reconcile(ipvs);
    }

    /// Sets the IPVS timeouts and sync daemons again after a reload of the IPVS kernel module has reset them.
    pub(super) fn restore_after_module_reload(&mut self, model: &Model, ipvs: &mut Ipvs) {
        self.sync_daemons.invalidate();
        ipvs.set_receive_buffer(model.global.balancing.netlink.requests);
        self.set_timeouts(&model.global.balancing.timeouts, ipvs);
        self.reconcile(ipvs);
    }

    /// Sets the IPVS connection timeouts. Those that `wanted` leaves unset get their original values.
    fn set_timeouts(&self, wanted: &ConnectionTimeouts, ipvs: &mut Ipvs) {
        let Some(before) = &self.timeouts else { return };
        let timeouts = Timeouts {
            tcp: wanted.tcp.unwrap_or(before.tcp),
            tcp_fin: wanted.tcp_fin.unwrap_or(before.tcp_fin),
            udp: wanted.udp.unwrap_or(before.udp),
        };
        if let Err(error) = ipvs.set_timeouts(&timeouts) {
            error!("{error}");
        }
    }

    fn configure_marks(&mut self, model: &Model) {
        let settings = &model.global.balancing.marks;
        if self.marks.is_none() && (!settings.given.is_empty() || self.old_marks.is_some()) {
            let open = || Ok(Marks::open()?);
            match within(model.global.place.net_namespace_ipvs.as_deref(), open) {
                Ok(marks) => self.marks = Some(marks),
                Err(error) => self.record_marks_error(error),
            }
        } else if self.marks.is_none() {
            self.marks_error.clear();
        }
        let Some(marks) = &mut self.marks else { return };
        if let Some(old) = self.old_marks.take().filter(|old| settings.table.as_ref() != Some(old)) {
            marks.remove_table(&old);
        }
        marks.configure(model);
    }

    /// Switches the IPVS sync daemon between master and backup when the instance named in `lvs_sync_daemon`
    /// changes state.
    pub(super) fn set_master(&mut self, is_master: bool, ipvs: &mut Ipvs) {
        self.sync_daemons.set_master(is_master);
        self.reconcile(ipvs);
    }

    /// Retries IPVS settings that the kernel rejected and restores removed ones, once the retry delay has
    /// passed.
    pub(super) fn reconcile_if_due(&mut self, ipvs: &mut Ipvs) {
        if self.due_at.is_some_and(|at| at <= kernel::now()) {
            self.reconcile(ipvs);
        }
    }

    fn reconcile(&mut self, ipvs: &mut Ipvs) {
        let is_synced = self.sync_daemons.reconcile(ipvs);
        match self.marks.as_mut().map(Marks::apply) {
            Some(Err(error)) => self.record_marks_error(error),
            Some(Ok(())) => self.marks_error.clear(),
            None => {}
        }
        self.reconciled_at = kernel::now();
        let repeats = !is_synced || self.marks_error.is_set() || self.sync_daemons.needs_polling();
        self.due_at = repeats.then(|| self.reconciled_at + RETRY_INTERVAL);
    }

    fn record_marks_error(&mut self, error: impl Display) {
        let message = format!(
            "Cannot install the firewall marks of `nftables_ipvs`, so their virtual servers get no packets: {error}"
        );
        if self.marks_error.record(&message) {
            error!("{message}");
        }
    }

    /// Returns the health problems of the sync daemons and the firewall marks.
    pub(super) fn problems(&self) -> impl Iterator<Item = Problem> {
        let marks = self.marks_error.problem(Code::IpvsRejected, ObjectKind::Process, "checker");
        let remedy =
            "Check that `nft list ruleset` works on this host. vrrpd keeps trying to install the marks.";
        self.sync_daemons
            .problem()
            .into_iter()
            .chain(marks.map(|problem| problem.with_severity(Severity::Critical).with_remedy(remedy)))
    }

    /// Handles a link or address event: the sync daemon may have to be restarted.
    pub(super) fn handle_link_event(&mut self, change: &LinkChange) {
        if self.sync_daemons.is_affected_by(change) {
            self.schedule_repair();
        }
    }

    fn schedule_repair(&mut self) {
        self.due_at = Some(kernel::now().max(self.reconciled_at + REPAIR_INTERVAL));
    }

    /// Waits until another program removes the firewall marks, and schedules their repair. Never completes
    /// without marks. Cancel-safe.
    pub(super) async fn marks_removed(&mut self) {
        let Some(marks) = &mut self.marks else { return pending().await };
        match marks.removed().await {
            Ok(()) => self.schedule_repair(),
            Err(_) => pending().await,
        }
    }

    /// When [`Self::reconcile_if_due`] must be called.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.due_at
    }

    /// Restores the original timeouts, stops the sync daemons and removes the firewall marks.
    pub(super) fn undo(&mut self, ipvs: &mut Ipvs) {
        self.set_timeouts(&ConnectionTimeouts::default(), ipvs);
        self.sync_daemons.set(None);
        self.sync_daemons.reconcile(ipvs);
        if let Some(marks) = &mut self.marks {
            marks.remove();
        }
    }
}
