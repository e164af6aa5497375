//! What virtual servers need of the kernel beside its table: timeouts of connections, synchronisation with another
//! balancer, firewall marks. What it refuses is tried again.

use std::future::pending;
use std::time::Duration;

use tracing::{error, warn};
use vrrpd_model::config::{ConnectionTimeouts, Model};
use vrrpd_model::units::Instant;
use vrrpd_sys::kernel::{self, Fact, Ipvs, Marks, Refusal, Timeouts};

use super::namespace::within;
use super::synchronisation::Synchronisation;
use crate::daemon::ipc::checker::{Report, Traces};

/// When what was refused is tried again.
const RETRY: Duration = Duration::from_secs(10);
/// Minimum interval between repairs, so that a flapping link or repeated removal of the marks costs little.
const PAUSE: Duration = Duration::from_secs(1);

/// Keeps it as the configuration says.
pub(super) struct Surroundings {
    /// As they were before a process of this daemon changed them.
    timeouts: Option<Timeouts>,
    synchronisation: Synchronisation,
    marks: Option<Marks>,
    /// The table of marks of a predecessor, while nobody has looked after it.
    old_marks: Option<String>,
    /// The last refusal of marks, which is in the log.
    refusal: Option<Refusal>,
    settled_at: Instant,
    /// When something has to be done.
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

    /// From now on all is as `model` says. `tell` hears first of what a successor has to know.
    pub(super) fn keep(&mut self, model: &Model, ipvs: &mut Ipvs, tell: impl FnOnce(&Report)) {
        let settings = &model.global.balancing;
        ipvs.set_receive_buffer(settings.netlink.requests);
        if self.timeouts.is_none() && settings.timeouts != ConnectionTimeouts::default() {
            match ipvs.timeouts() {
                Ok(timeouts) => {
                    tell(&Report::Timeouts(timeouts));
                    self.timeouts = Some(timeouts);
                }
                Err(error) => warn!("nobody knows the timeouts of connections, so they stay: {error}"),
            }
        }
        self.set_timeouts(&settings.timeouts, ipvs);
        self.synchronisation.set_namespace(model.global.place.net_namespace_ipvs.clone());
        self.synchronisation.set(settings.sync_daemon.clone());
        self.want_marks(model);
        self.settle(ipvs);
    }

    /// The kernel has forgotten everything but marks.
    pub(super) fn begin_again(&mut self, model: &Model, ipvs: &mut Ipvs) {
        self.synchronisation.forget();
        ipvs.set_receive_buffer(model.global.balancing.netlink.requests);
        self.set_timeouts(&model.global.balancing.timeouts, ipvs);
        self.settle(ipvs);
    }

    /// Where none is wanted the old one comes back.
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

    fn want_marks(&mut self, model: &Model) {
        let settings = &model.global.balancing.marks;
        if self.marks.is_none() && (!settings.given.is_empty() || self.old_marks.is_some()) {
            let open = || Marks::open().map_err(|error| error.to_string());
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

    /// The instance that decides about the synchronisation is master now, or is not.
    pub(super) fn follow(&mut self, is_master: bool, ipvs: &mut Ipvs) {
        self.synchronisation.follow(is_master);
        self.settle(ipvs);
    }

    /// Tries again what was refused, and puts back what somebody removed, when it is time.
    pub(super) fn settle_when_due(&mut self, ipvs: &mut Ipvs) {
        if self.due_at.is_some_and(|at| at <= kernel::now()) {
            self.settle(ipvs);
        }
    }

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

    fn settle_soon(&mut self) {
        self.due_at = Some(kernel::now().max(self.settled_at + PAUSE));
    }

    /// Waits until something has to be put back; for ever without marks. Cancel-safe.
    pub(super) async fn disturbed(&mut self) {
        let Some(marks) = &mut self.marks else { return pending().await };
        match marks.removed().await {
            Ok(()) => self.settle_soon(),
            Err(_) => pending().await,
        }
    }

    /// When [`Self::settle_when_due`] has something to do.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.due_at
    }

    /// Leaves the kernel as it was.
    pub(super) fn put_back(&mut self, ipvs: &mut Ipvs) {
        self.set_timeouts(&ConnectionTimeouts::default(), ipvs);
        self.synchronisation.set(None);
        self.synchronisation.settle(ipvs);
        self.marks.iter_mut().for_each(Marks::remove);
    }
}
