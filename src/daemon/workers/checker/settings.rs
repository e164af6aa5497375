//! IPVS settings outside the table: connection timeouts, sync daemons and firewall marks. Changes that the
//! kernel rejects are retried.

use std::future::pending;
use std::time::Duration;

use tracing::{error, warn};
use vrrpd_model::config::{ConnectionTimeouts, Model};
use vrrpd_model::units::Instant;
use vrrpd_sys::kernel::{self, Fact, Ipvs, Marks, Refusal, Timeouts};

use super::namespace::within;
use super::sync_daemon::Synchronisation;
use crate::daemon::ipc::checker::{Report, Traces};

/// Delay before a rejected change is retried.
//=> RETRY_INTERVAL
const RETRY: Duration = Duration::from_secs(10);
/// Minimum interval between repairs, so that a flapping link or repeated removal of the marks costs little.
//=> REPAIR_INTERVAL
const PAUSE: Duration = Duration::from_secs(1);

/// Keeps the IPVS timeouts, sync daemons and firewall marks as configured.
//=> IpvsSettings
pub(super) struct Surroundings {
    /// The IPVS connection timeouts before this daemon changed them.
    timeouts: Option<Timeouts>,
    synchronisation: Synchronisation,
    marks: Option<Marks>,
    /// The nftables marks table of a previous checker process, until it has been adopted or removed.
    old_marks: Option<String>,
    /// The last logged error from installing the firewall marks.
    refusal: Option<Refusal>,
    //=> reconciled_at
    settled_at: Instant,
    /// When the next retry or repair is due.
    due_at: Option<Instant>,
}

impl Surroundings {
    /// Creates the state without changing the kernel. `is_first` means that this is the daemon's first checker process.
    pub(super) fn new(traces: Traces, is_master: bool, is_first: bool) -> Self {
        let Traces { timeouts, synchronised, marks } = traces;
        Self {
            timeouts,
            synchronisation: Synchronisation::new(is_master, synchronised, is_first),
            marks: None,
            old_marks: marks,
            refusal: None,
            settled_at: Instant::ZERO,
            due_at: None,
        }
    }

    /// Applies the settings in `model`. Before a change that a replacement process must be able to undo,
    /// `send` is called with the message for the supervisor.
    //=> configure
    pub(super) fn keep(&mut self, model: &Model, ipvs: &mut Ipvs, send: impl FnOnce(&Report)) {
        let settings = &model.global.balancing;
        ipvs.set_receive_buffer(settings.netlink.requests);
        if self.timeouts.is_none() && settings.timeouts != ConnectionTimeouts::default() {
            match ipvs.timeouts() {
                Ok(timeouts) => {
                    send(&Report::Timeouts(timeouts));
                    self.timeouts = Some(timeouts);
                }
                Err(error) => {
                    warn!("cannot read the IPVS connection timeouts, so they are not changed: {error}")
                }
            }
        }
        self.set_timeouts(&settings.timeouts, ipvs);
        self.synchronisation.set_namespace(model.global.place.net_namespace_ipvs.clone());
        self.synchronisation.set(settings.sync_daemon.clone());
        self.want_marks(model);
        self.settle(ipvs);
    }

    /// Applies the settings again after the IPVS module was reloaded, which resets everything but the
    /// firewall marks.
    //=> restore_after_module_reload
    pub(super) fn begin_again(&mut self, model: &Model, ipvs: &mut Ipvs) {
        self.synchronisation.forget();
        ipvs.set_receive_buffer(model.global.balancing.netlink.requests);
        self.set_timeouts(&model.global.balancing.timeouts, ipvs);
        self.settle(ipvs);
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

    //=> configure_marks
    fn want_marks(&mut self, model: &Model) {
        let settings = &model.global.balancing.marks;
        if self.marks.is_none() && (!settings.given.is_empty() || self.old_marks.is_some()) {
            let open = || Ok(Marks::open()?);
            match within(model.global.place.net_namespace_ipvs.as_deref(), open) {
                Ok(marks) => self.marks = Some(marks),
                Err(error) => error!("virtual servers get no packets by firewall marks: {error}"),
            }
        }
        let Some(marks) = &mut self.marks else { return };
        if let Some(old) = self.old_marks.take().filter(|old| settings.table.as_ref() != Some(old)) {
            marks.remove_table(&old);
        }
        marks.want(model);
    }

    /// Switches the sync daemon's role when the instance named in `lvs_sync_daemon` changes state.
    //=> set_master
    pub(super) fn follow(&mut self, is_master: bool, ipvs: &mut Ipvs) {
        self.synchronisation.follow(is_master);
        self.settle(ipvs);
    }

    /// Retries rejected changes and restores removed ones, if that is due.
    //=> reconcile_if_due
    pub(super) fn settle_when_due(&mut self, ipvs: &mut Ipvs) {
        if self.due_at.is_some_and(|at| at <= kernel::now()) {
            self.settle(ipvs);
        }
    }

    //=> reconcile
    fn settle(&mut self, ipvs: &mut Ipvs) {
        let synchronises = self.synchronisation.settle(ipvs);
        let refusal = self.marks.as_mut().and_then(|marks| marks.settle().err());
        if let Some(why) = refusal.as_ref().filter(|_| refusal != self.refusal) {
            error!("virtual servers get no packets by firewall marks: {why}");
        }
        self.settled_at = kernel::now();
        let repeats = !synchronises || refusal.is_some() || self.synchronisation.needs_polling();
        self.due_at = repeats.then(|| self.settled_at + RETRY);
        self.refusal = refusal;
    }

    /// Handles a link or address event: the sync daemon may have to be restarted.
    pub(super) fn handle_link_event(&mut self, fact: &Fact) {
        if self.synchronisation.is_affected_by(fact) {
            self.settle_soon();
        }
    }

    //=> schedule_repair
    fn settle_soon(&mut self) {
        self.due_at = Some(kernel::now().max(self.settled_at + PAUSE));
    }

    /// Waits until another program removes the firewall marks, and schedules their repair. Never completes
    /// without marks. Cancel-safe.
    //=> marks_removed
    pub(super) async fn disturbed(&mut self) {
        let Some(marks) = &mut self.marks else { return pending().await };
        match marks.removed().await {
            Ok(()) => self.settle_soon(),
            Err(_) => pending().await,
        }
    }

    /// When [`Self::settle_when_due`] must be called.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.due_at
    }

    /// Restores the original timeouts, stops the sync daemons and removes the firewall marks.
    //=> undo
    pub(super) fn put_back(&mut self, ipvs: &mut Ipvs) {
        self.set_timeouts(&ConnectionTimeouts::default(), ipvs);
        self.synchronisation.set(None);
        self.synchronisation.settle(ipvs);
        if let Some(marks) = &mut self.marks {
            marks.remove();
        }
    }
}
