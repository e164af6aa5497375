//! The thread that applies firewall changes. An nftables transaction takes 15 ms or more, which must not
//! delay adverts.

use std::net::IpAddr;
use std::sync::Arc;
use std::{io, thread};

use tokio::runtime::{self, Runtime};
use tokio::sync::{mpsc, watch};
use tracing::{error, info, trace, warn};
use vrrpd_host::resources::blocking;
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::{Family, IfName};
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::InterfaceAddress;

use super::entry::Entry;
use super::tables::{FirewallError, Tables};
use super::wanted::Owner;
use crate::kernel::drain::{DrainReport, DrainRules, RuleChange};
use crate::kernel::nftables::{Removal, RemovalWatch};
use crate::kernel::retry::Retry;
use crate::kernel::{now, or_pending};

/// Stack size of the firewall thread. Transactions are built on the heap.
const STACK: usize = 256 * 1024;

#[derive(Debug)]
pub(super) enum Change {
    Block(InstanceId, Arc<[InterfaceAddress]>),
    Unblock(InstanceId, Arc<[InterfaceAddress]>),
    DropTcp(Vec<IpAddr>),
    StopDroppingTcp,
    DropRefusals(Owner, Vec<IpAddr>),
    DropSyns(Owner, Vec<IpAddr>),
    /// Also undoes the owner's [`Self::DropSyns`].
    StopDroppingRefusals(Owner),
    ConfigureDrains {
        has_vips_on_several_links: bool,
    },
    Drain(InstanceId, RuleChange),
    LoadModule,
    /// Replaces the nftables set elements that belong to this virtual MAC (VMAC) interface.
    Vmac(IfName, Vec<Entry>),
    Reconfigure(FirewallTable),
    Sweep,
    Remove,
}

/// The handle of the firewall thread. Dropping it ends the thread.
pub(super) struct FirewallThread {
    batches: mpsc::Sender<Vec<Change>>,
    progress: watch::Receiver<Progress>,
    drain_reports: mpsc::UnboundedReceiver<DrainReport>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// The number of batches of changes that the firewall thread has processed.
    done: u64,
    /// Whether the kernel has rejected the last transaction.
    has_failed: bool,
}

impl FirewallThread {
    /// Starts the firewall thread.
    ///
    /// # Errors
    /// The thread or the descriptors of its runtime cannot be created.
    pub(super) fn start(settings: FirewallTable) -> io::Result<Self> {
        let (sender, batches) = mpsc::channel(1);
        let (reporter, progress) = watch::channel(Progress::default());
        let (drain_reporter, drain_reports) = mpsc::unbounded_channel();
        let drains = DrainRules::new(settings.clone(), drain_reporter);
        let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
        let work = move |runtime: Runtime| {
            runtime.block_on(async { Thread::new(settings, drains, reporter).run(batches).await })
        };
        let builder = thread::Builder::new().name("firewall".to_owned()).stack_size(STACK);
        if let Err((runtime, error)) = blocking::spawn_dedicated(builder, runtime, work) {
            // Dropping a runtime inside another one panics.
            runtime.shutdown_background();
            return Err(error);
        }
        Ok(Self { batches: sender, progress, drain_reports })
    }

    /// Sends a batch of changes to the firewall thread. The previous batch must have completed.
    pub(super) fn submit(&self, batch: Vec<Change>) {
        if self.batches.try_send(batch).is_err() {
            error!("cannot update the firewall rules, because the firewall thread has exited");
        }
    }

    /// Waits for progress and returns the number of completed batches. Cancel-safe.
    ///
    /// # Errors
    /// The thread has ended, which is a bug.
    pub(super) async fn progress(&mut self) -> io::Result<u64> {
        let gone = |_| io::Error::other("the firewall thread has exited");
        self.progress.changed().await.map_err(gone)?;
        Ok(self.progress.borrow_and_update().done)
    }

    pub(super) fn take_drain_report(&mut self) -> Option<DrainReport> {
        self.drain_reports.try_recv().ok()
    }

    pub(super) fn has_failed(&self) -> bool {
        self.progress.borrow().has_failed
    }
}

struct Thread {
    tables: Tables,
    drains: DrainRules,
    removals: Option<RemovalWatch>,
    retry: Retry,
    /// The last nftables transaction failed, and the failure has been logged.
    failed: bool,
    progress: watch::Sender<Progress>,
}

impl Thread {
    fn new(settings: FirewallTable, drains: DrainRules, progress: watch::Sender<Progress>) -> Self {
        let watch = RemovalWatch::new().inspect_err(|error| {
            // A kernel without this subscription has no nftables either, which is logged when a table is
            // needed.
            trace!(%error, "cannot monitor nftables for removed rules");
        });
        let tables = Tables::new(settings);
        Self { tables, drains, removals: watch.ok(), retry: Retry::default(), failed: false, progress }
    }

    async fn run(mut self, mut batches: mpsc::Receiver<Vec<Change>>) {
        loop {
            let retry = self.retry.deadline().map(|at| tokio::time::sleep(at.since(now())));
            let drain_check = self.drains.deadline().map(|at| tokio::time::sleep(at.since(now())));
            let (table, port) = (self.tables.name(), self.tables.port());
            let removal = self.removals.as_mut().map(|watch| watch.removal(table, port));
            tokio::select! {
                biased;
                batch = batches.recv() => {
                    let Some(batch) = batch else { return };
                    // Delete leftover tables last: which are unused is known only after the needed ones have
                    // been replaced.
                    let sweeps = batch.iter().any(|change| matches!(change, Change::Sweep));
                    for change in batch { self.apply(change); }
                    self.follow_returned_vips();
                    self.apply_tables();
                    if sweeps {
                        self.tables.sweep();
                        self.drains.sweep();
                    }
                    self.drains.apply().await;
                    self.drains.restore_lro();
                    self.progress.send_modify(|progress| progress.done += 1);
                    self.drains.follow_unanswered();
                    if self.drains.disable_lro() {
                        self.progress.send_modify(|_| {});
                    }
                }
                removal = or_pending(removal) => self.handle_removal(removal),
                () = or_pending(drain_check) => {
                    self.drains.run_timers().await;
                    self.progress.send_modify(|_| {});
                }
                () = or_pending(retry) => {
                    self.retry.begin(now());
                    self.apply_tables();
                    // No batch has completed, but the worker may have log lines to flush.
                    self.progress.send_modify(|_| {});
                }
                listed = self.drains.next_listed() => {
                    self.drains.record(listed).await;
                    self.progress.send_modify(|_| {});
                }
            }
            if self.follow_returned_vips() {
                self.apply_tables();
            }
        }
    }

    /// Makes the tables drop the resets from the VIPs that have just returned. Returns whether those VIPs have changed.
    fn follow_returned_vips(&mut self) -> bool {
        let Some(vips) = self.drains.take_returned_vips() else { return false };
        self.tables.wanted.unwant_all(&Owner::StaleSyns);
        for vip in vips {
            self.tables.wanted.want(Entry::Returned(vip), &Owner::StaleSyns);
        }
        true
    }

    fn apply(&mut self, change: Change) {
        match change {
            Change::Block(id, addresses) => {
                let owner = Owner::Instance(id);
                for placed in addresses.iter() {
                    self.tables.wanted.want(placed.into(), &owner);
                }
            }
            Change::Unblock(id, addresses) => {
                let owner = Owner::Instance(id);
                for placed in addresses.iter() {
                    self.tables.wanted.unwant(&placed.into(), &owner);
                }
            }
            Change::DropTcp(addresses) => {
                for address in addresses {
                    self.tables.wanted.want(Entry::Leaving(address), &Owner::Reset);
                }
            }
            Change::StopDroppingTcp => self.tables.wanted.unwant_all(&Owner::Reset),
            Change::DropRefusals(owner, addresses) => {
                for address in addresses {
                    self.tables.wanted.want(Entry::HandedOver(address), &owner);
                }
            }
            Change::DropSyns(owner, addresses) => {
                for address in addresses {
                    self.tables.wanted.want(Entry::Failing(address), &owner);
                }
            }
            Change::StopDroppingRefusals(owner) => self.tables.wanted.unwant_all(&owner),
            Change::ConfigureDrains { has_vips_on_several_links } => {
                self.drains.configure(has_vips_on_several_links)
            }
            Change::Drain(id, change) => self.drains.change(id, change),
            // Any query makes the kernel load the module.
            Change::LoadModule => drop(self.tables.exists(Family::V4)),
            Change::Vmac(name, entries) => {
                let owner = Owner::Vmac(name);
                self.tables.wanted.unwant_all(&owner);
                for entry in entries {
                    self.tables.wanted.want(entry, &owner);
                }
            }
            Change::Reconfigure(settings) => {
                self.drains.reconfigure(&settings);
                let done = self.tables.reconfigure(settings);
                self.record_result(done);
            }
            Change::Sweep => {}
            Change::Remove => {
                self.failed = false;
                self.drains.clear();
                if let Err(error) = self.tables.remove() {
                    error!("cannot remove the nftables table: {error}");
                }
            }
        }
    }

    fn apply_tables(&mut self) {
        let done = self.tables.apply();
        self.record_result(done);
    }

    /// Records the result of an nftables transaction. Logs the first failure of a series and the recovery,
    /// and schedules a retry after a failure.
    fn record_result(&mut self, done: Result<(), FirewallError>) {
        let had_failed = std::mem::replace(&mut self.failed, done.is_err());
        // This need not wake the VRRP process, which reads it only for a status request.
        self.progress.send_if_modified(|progress| {
            progress.has_failed = done.is_err();
            false
        });
        match &done {
            Ok(()) if had_failed => info!("installed the firewall rules after a retry"),
            Err(error) if !had_failed => {
                error!(
                    "cannot install the firewall rules, so `no_accept`, `reset_connections` and `fast_handover` drop no \
                     packets: {error}"
                )
            }
            Ok(()) | Err(_) => {}
        }
        if self.failed {
            self.retry.refused(now());
        }
    }

    fn handle_removal(&mut self, removal: io::Result<Removal>) {
        match removal {
            Ok(removal) => {
                self.tables.invalidate();
                let is_first = self.retry.lost(now());
                if let Removal::By(name) = removal
                    && is_first
                {
                    let (table, by) = (self.tables.name(), name.as_deref().unwrap_or("another process"));
                    warn!(
                        "{by} removed rules from nftables table `{table}`; restoring them, with a delay if this \
                         recurs"
                    );
                }
            }
            Err(error) => {
                warn!("cannot monitor nftables any longer, so removed rules will not be restored: {error}");
                self.removals = None;
            }
        }
    }
}
