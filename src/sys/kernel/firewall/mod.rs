//! nftables rules that drop packets to virtual IPs when the MASTER must not accept them (`no_accept`,
//! `strict_mode`, `reset_connections`) or refuse them (`fast_handover`), and that keep the kernel's own packets
//! from leaving through a VMAC. The same thread installs the rules of `drain_connections`.
//!
//! There is one table per address family, maintained by a dedicated thread. A leftover table is replaced in
//! one transaction, and a flushed one is restored. Rejected changes are logged and retried.

mod entry;
mod leaving;
mod matchers;
mod refusals;
mod ruleset;
mod tables;
mod thread;
mod vmac;
mod wanted;

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::{io, mem};

use nix::ifaddrs::getifaddrs;
use vrrpd_host::resources::shortage;
use vrrpd_model::config::{FirewallTable, OwnInterface, OwnKind};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::InterfaceAddress;

use self::entry::Entry;
use self::tables::{FAMILIES, Tables};
use self::thread::{Change, FirewallThread};
use self::wanted::Owner;
use super::drain::{DrainReport, RuleChange};
use super::nftables::may_have_tables;
use super::{now, or_pending, sleep_until};

/// Identifies a submitted firewall change, for waiting until it has been applied. Changes are applied in
/// order, in batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FirewallTicket(u64);

/// The VRRP process's handle to the firewall. Only the `async` methods and [`Self::sweep_now`] wait for the
/// kernel.
#[derive(Default)]
pub struct Firewall {
    settings: FirewallTable,
    /// Firewall changes that are queued for the next batch. There are at most two or three per instance,
    /// because an instance waits for its change to be applied.
    waiting: Vec<Change>,
    thread: Option<FirewallThread>,
    /// Firewall changes that are postponed because the firewall thread could not be started, and when to
    /// retry. Instances do not wait for postponed changes.
    postponed: Option<(Instant, Vec<Change>)>,
    /// The netlink socket that was used to look for leftover nftables tables. It stays open because closing
    /// it would block.
    sweep_socket: Option<Tables>,
    /// The nftables set elements requested for each VMAC.
    guarded: HashMap<IfName, Vec<Entry>>,
    /// The number of batches of firewall changes submitted, and the number completed.
    submitted: u64,
    done: u64,
    /// Whether [`Self::progress`] must still report that a batch of firewall changes was postponed. Instances that wait
    /// for the batch treat it as completed.
    has_unreported_progress: bool,
    has_loaded_module: bool,
}

impl Firewall {
    /// Creates the firewall handle without accessing the kernel.
    pub fn new(settings: FirewallTable) -> Self {
        Self { settings, ..Self::default() }
    }

    /// Drops all packets to and from these addresses, on behalf of instance `id`.
    pub fn block(&mut self, id: InstanceId, addresses: Arc<[InterfaceAddress]>) -> FirewallTicket {
        self.enqueue(Change::Block(id, addresses))
    }

    /// Stops dropping packets to and from these addresses, unless another instance also blocks them.
    pub fn unblock(&mut self, id: InstanceId, addresses: Arc<[InterfaceAddress]>) -> FirewallTicket {
        self.enqueue(Change::Unblock(id, addresses))
    }

    /// Drops incoming TCP packets to these addresses too, until [`Self::stop_dropping_tcp`].
    pub fn drop_tcp_to(&mut self, addresses: Vec<IpAddr>) -> FirewallTicket {
        self.enqueue(Change::DropTcp(addresses))
    }

    pub fn stop_dropping_tcp(&mut self) {
        self.enqueue(Change::StopDroppingTcp);
    }

    /// Drops the TCP resets and ICMP errors with which the kernel refuses connections to the addresses of instance `id`.
    pub fn drop_refusals(&mut self, id: InstanceId, addresses: &[InterfaceAddress]) {
        let addresses = addresses.iter().map(|placed| placed.address.prefix.address()).collect();
        self.enqueue(Change::DropRefusals(Owner::Handover(id), addresses));
    }

    pub fn stop_dropping_refusals(&mut self, id: InstanceId) {
        self.enqueue(Change::StopDroppingRefusals(Owner::Handover(id)));
    }

    /// Like [`Self::drop_refusals`] for a drain, which can follow a handover. An empty list ends it. With
    /// `drops_syns`, no connection is accepted either.
    pub fn set_drain_refusals(
        &mut self,
        id: InstanceId,
        vips: Vec<IpAddr>,
        drops_syns: bool,
    ) -> FirewallTicket {
        self.enqueue(Change::StopDroppingRefusals(Owner::Drain(id)));
        if drops_syns {
            self.enqueue(Change::DropSyns(Owner::Drain(id), vips.clone()));
        }
        self.enqueue(Change::DropRefusals(Owner::Drain(id), vips))
    }

    /// Prepares for `drain_connections`, and tests whether the kernel accepts its rules. [`Self::take_drain_report`] has
    /// the result.
    pub fn configure_drains(&mut self, has_vips_on_several_links: bool) {
        self.enqueue(Change::ConfigureDrains { has_vips_on_several_links });
    }

    /// Changes the rules of `drain_connections` for instance `id`.
    pub fn change_drain_rules(&mut self, id: InstanceId, change: RuleChange) -> FirewallTicket {
        self.enqueue(Change::Drain(id, change))
    }

    /// Returns the next result for `drain_connections`. [`Self::progress`] returns when there may be one.
    pub fn take_drain_report(&mut self) -> Option<DrainReport> {
        self.thread.as_mut()?.take_drain_report()
    }

    /// Makes the kernel load nftables, which takes 0.1 s, so that later rules are installed without that delay.
    pub fn load_module(&mut self) {
        if !mem::replace(&mut self.has_loaded_module, true) {
            self.enqueue(Change::LoadModule);
        }
    }

    /// Keeps the kernel's own packets from leaving through a VMAC. `link_local` is the parent's address, if
    /// the VMAC has a copy of it.
    pub fn guard(&mut self, own: &OwnInterface, link_local: Option<Ipv6Addr>) -> FirewallTicket {
        let OwnKind::Vmac(_) = own.kind else { return FirewallTicket::default() };
        let entries = vmac::entries(own, link_local);
        if self.guarded.get(&own.name) == Some(&entries) {
            return FirewallTicket::default();
        }
        self.guarded.insert(own.name.clone(), entries.clone());
        self.enqueue(Change::Vmac(own.name.clone(), entries))
    }

    /// Calls [`Self::guard`] for each VMAC that has no firewall rules yet, whether or not the interface
    /// exists.
    pub fn guard_all(&mut self, own: &[OwnInterface]) -> FirewallTicket {
        let is_new = |own: &&OwnInterface| !self.guarded.contains_key(&own.name);
        let new: Vec<&OwnInterface> = own.iter().filter(is_new).collect();
        let addresses =
            if new.iter().any(|own| own.copies_link_local) { link_locals() } else { HashMap::new() };
        let ticket = new.into_iter().map(|own| self.guard(own, addresses.get(own.parent.as_str()).copied()));
        ticket.max().unwrap_or_default()
    }

    /// Removes the rules for a VMAC that has been deleted.
    pub fn unguard(&mut self, own: &OwnInterface) {
        if self.guarded.remove(&own.name).is_some() {
            self.enqueue(Change::Vmac(own.name.clone(), Vec::new()));
        }
    }

    /// Applies new settings for the nftables tables.
    pub fn reconfigure(&mut self, settings: &FirewallTable) {
        if self.settings != *settings {
            self.settings = settings.clone();
            if self.thread.is_some() {
                self.enqueue(Change::Reconfigure(settings.clone()));
            }
        }
    }

    /// Deletes unneeded tables that an earlier vrrpd process left behind.
    pub fn sweep(&mut self) {
        if self.thread.is_none() && self.waiting.is_empty() {
            if !may_have_tables() {
                return;
            }
            let tables = self.sweep_socket.get_or_insert_with(|| Tables::new(self.settings.clone()));
            if !FAMILIES.into_iter().any(|family| tables.exists(family)) {
                return;
            }
        }
        self.enqueue(Change::Sweep);
    }

    /// Deletes leftover nftables tables of an earlier vrrpd process. Unlike [`Self::sweep`], it blocks and needs no
    /// thread.
    pub fn sweep_now(settings: &FirewallTable) {
        if may_have_tables() {
            Tables::new(settings.clone()).sweep();
        }
    }

    /// Whether any firewall changes have been submitted. The first batch replaces any leftover table, so it
    /// should contain every address that must stay blocked.
    pub fn has_submitted(&self) -> bool {
        self.submitted > 0
    }

    /// Submits the queued changes to the firewall thread, unless a batch is in progress.
    pub fn begin(&mut self) {
        let is_retry_due = self.postponed.as_ref().is_some_and(|(at, _)| *at <= now());
        if (self.waiting.is_empty() && !is_retry_due) || self.submitted > self.done {
            return;
        }
        let mut batch = self.postponed.take().map(|(_, changes)| changes).unwrap_or_default();
        batch.append(&mut self.waiting);
        self.submitted += 1;
        match self.thread() {
            Ok(thread) => thread.submit(batch),
            Err(error) => {
                shortage::report("Cannot install the firewall rules, retrying", &error);
                self.postponed = Some((now() + shortage::RETRY_INTERVAL, batch));
                self.done = self.submitted;
                self.has_unreported_progress = true;
            }
        }
    }

    /// Whether the kernel rejects the rules, as one without nftables does.
    pub fn has_failed(&self) -> bool {
        self.thread.as_ref().is_some_and(FirewallThread::has_failed)
    }

    /// Whether a firewall change has been applied or rejected.
    pub fn is_applied(&self, ticket: FirewallTicket) -> bool {
        ticket.0 <= self.done
    }

    /// Waits until the firewall thread makes progress. Cancel-safe.
    ///
    /// # Errors
    /// The firewall thread has ended.
    pub async fn progress(&mut self) -> io::Result<()> {
        match &mut self.thread {
            Some(thread) => self.done = thread.progress().await?,
            None if mem::take(&mut self.has_unreported_progress) => {}
            None => or_pending(self.postponed.as_ref().map(|(retry_at, _)| sleep_until(*retry_at))).await,
        }
        self.begin();
        Ok(())
    }

    /// Waits until a change has been applied or rejected.
    ///
    /// # Errors
    /// The firewall thread has ended.
    pub async fn wait_for(&mut self, ticket: FirewallTicket) -> io::Result<()> {
        self.begin();
        while !self.is_applied(ticket) {
            self.progress().await?;
        }
        Ok(())
    }

    /// Deletes the tables, after the virtual IPs have been removed.
    ///
    /// # Errors
    /// The firewall thread has ended.
    pub async fn remove(&mut self) -> io::Result<()> {
        if self.thread.is_none() && self.waiting.is_empty() {
            return Ok(());
        }
        let ticket = self.enqueue(Change::Remove);
        self.wait_for(ticket).await
    }

    fn enqueue(&mut self, change: Change) -> FirewallTicket {
        self.waiting.push(change);
        FirewallTicket(self.submitted + 1)
    }

    fn thread(&mut self) -> io::Result<&mut FirewallThread> {
        Ok(match &mut self.thread {
            Some(thread) => thread,
            none => none.insert(FirewallThread::start(self.settings.clone())?),
        })
    }
}

/// The link-local address of each interface that has one.
fn link_locals() -> HashMap<String, Ipv6Addr> {
    let Ok(all) = getifaddrs() else { return HashMap::new() };
    let link_local = |found: nix::ifaddrs::InterfaceAddress| {
        let address = found.address?.as_sockaddr_in6()?.ip();
        address.is_unicast_link_local().then_some((found.interface_name, address))
    };
    all.filter_map(link_local).collect()
}
