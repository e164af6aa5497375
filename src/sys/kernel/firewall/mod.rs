//! Rules of nftables: they keep packets from virtual addresses whose master does not accept them (`no_accept`,
//! `strict_mode`), and what the kernel says by itself from leaving by a VMAC.
//!
//! Owns one table for each family, from the first use to the end of the daemon, and the thread that changes them; a
//! table that a predecessor left is replaced in one transaction, and one that somebody flushed is put back.
//! In: addresses to block and to unblock, each for an instance; VMACs. Out: which orders have been carried out. What the
//! kernel refuses is told in the log and tried again.
//! Never here: who accepts packets and when, rules of anybody else.

mod entry;
mod keeper;
mod ruleset;
mod tables;
mod vmac;
mod wanted;

use std::collections::HashMap;
use std::net::Ipv6Addr;
use std::sync::Arc;
use std::{io, mem};

use nix::errno::Errno;
use nix::ifaddrs::getifaddrs;
use vrrpd_host::resources::shortage;
use vrrpd_model::config::{FirewallTable, OwnInterface, OwnKind};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::InterfaceAddress;

use self::entry::Entry;
use self::keeper::{Change, Keeper};
use self::tables::{FAMILIES, Tables};
use super::netlink::Refusal;
use super::nftables::may_have_tables;
use super::{now, rest_until};

/// Why the tables are not as they should be.
#[derive(Debug, thiserror::Error)]
enum FirewallError {
    /// There is no socket to order it by.
    #[error("no netlink socket for nftables: {0}")]
    Socket(#[source] io::Error),
    /// The kernel refused a change of the table.
    #[error("nftables table `{table}`: {why}")]
    Refused {
        /// The table's name.
        table: String,
        /// The kernel's answer.
        #[source]
        why: Refusal,
    },
}

impl FirewallError {
    /// Whether this kernel cannot do it at all: it has no nftables, or not all of it.
    fn is_for_want_of_support(&self) -> bool {
        match self {
            Self::Socket(_) => true,
            Self::Refused { why, .. } => why.is(Errno::ENOENT) || why.is(Errno::EOPNOTSUPP),
        }
    }
}

/// Stands for an order that has been given: all orders are carried out in turn, many of them at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ordered(u64);

/// The firewall as the worker has it: nothing here waits but what says so.
pub struct Firewall {
    settings: FirewallTable,
    /// Orders for the next batch: while one is being carried out, others wait here. An instance that has given one waits
    /// for it, so there are never more than two or three of each.
    waiting: Vec<Change>,
    keeper: Option<Keeper>,
    /// Changes for which the thread could not be started, and when to retry. No instance waits for them.
    postponed: Option<(Instant, Vec<Change>)>,
    /// By which it was asked whether anything was left over: whoever closes such a socket waits for nftables.
    looked_for: Option<Tables>,
    /// What was ordered for VMACs.
    guarded: HashMap<IfName, Vec<Entry>>,
    /// Batches that were handed over, and those of them that are done.
    begun: u64,
    done: u64,
    /// A batch is done, for better or worse, and [`Self::progress`] has not said so.
    untold: bool,
}

impl Firewall {
    /// Touches nothing yet.
    pub fn new(settings: FirewallTable) -> Self {
        Self {
            settings,
            waiting: Vec::new(),
            keeper: None,
            postponed: None,
            looked_for: None,
            guarded: HashMap::new(),
            begun: 0,
            done: 0,
            untold: false,
        }
    }

    /// No packets to these addresses, nor from them.
    pub fn block(&mut self, id: InstanceId, addresses: Arc<[InterfaceAddress]>) -> Ordered {
        self.order(Change::Block(id, addresses))
    }

    /// Takes [`Self::block`] of this instance back.
    pub fn unblock(&mut self, id: InstanceId, addresses: Arc<[InterfaceAddress]>) -> Ordered {
        self.order(Change::Unblock(id, addresses))
    }

    /// Lets nothing leave by a VMAC that does not belong there; `link_local` is the address of its parent that it has a
    /// copy of.
    pub fn guard(&mut self, own: &OwnInterface, link_local: Option<Ipv6Addr>) -> Ordered {
        let OwnKind::Vmac(_) = own.kind else { return Ordered::default() };
        let entries = vmac::entries(own, link_local);
        if self.guarded.get(&own.name) == Some(&entries) {
            return Ordered::default();
        }
        self.guarded.insert(own.name.clone(), entries.clone());
        self.order(Change::Vmac(own.name.clone(), entries))
    }

    /// The same for those that are not guarded yet, whether or not they exist.
    pub fn guard_all(&mut self, own: &[OwnInterface]) -> Ordered {
        let is_new = |own: &&OwnInterface| !self.guarded.contains_key(&own.name);
        let new: Vec<&OwnInterface> = own.iter().filter(is_new).collect();
        let known = if new.iter().any(|own| own.copies_link_local) { link_locals() } else { HashMap::new() };
        let ordered = new.into_iter().map(|own| self.guard(own, known.get(own.parent.as_str()).copied()));
        ordered.max().unwrap_or_default()
    }

    /// It is gone.
    pub fn unguard(&mut self, own: &OwnInterface) {
        if self.guarded.remove(&own.name).is_some() {
            self.order(Change::Vmac(own.name.clone(), Vec::new()));
        }
    }

    /// From now on the tables are these.
    pub fn reconfigure(&mut self, settings: &FirewallTable) {
        if self.settings != *settings {
            self.settings = settings.clone();
            if self.keeper.is_some() {
                self.order(Change::Reconfigure(settings.clone()));
            }
        }
    }

    /// Deletes tables of ours that a predecessor left and that are not wanted.
    pub fn sweep(&mut self) {
        if self.keeper.is_none() && self.waiting.is_empty() {
            if !may_have_tables() {
                return;
            }
            let tables = self.looked_for.get_or_insert_with(|| Tables::new(self.settings.clone()));
            if !FAMILIES.into_iter().any(|family| tables.is_there(family)) {
                return;
            }
        }
        self.order(Change::Sweep);
    }

    /// The same by a process that has no other use for a firewall, which waits for it.
    pub fn sweep_now(settings: &FirewallTable) {
        if may_have_tables() {
            Tables::new(settings.clone()).sweep();
        }
    }

    /// Whether anything has been handed over yet: the first batch takes the place of what a predecessor left, so that
    /// everything that stood there should be in it.
    pub fn has_begun(&self) -> bool {
        self.begun > 0
    }

    /// Hands over what waits, if nothing else is being done.
    pub fn begin(&mut self) {
        let is_retry_due = self.postponed.as_ref().is_some_and(|(at, _)| *at <= now());
        if (self.waiting.is_empty() && !is_retry_due) || self.begun > self.done {
            return;
        }
        let mut batch = self.postponed.take().map(|(_, changes)| changes).unwrap_or_default();
        batch.append(&mut self.waiting);
        self.begun += 1;
        match self.keeper() {
            Ok(keeper) => keeper.order(batch),
            Err(error) => {
                shortage::report("Cannot install the firewall rules, retrying", &error);
                self.postponed = Some((now() + shortage::RETRY_INTERVAL, batch));
                self.done = self.begun;
                self.untold = true;
            }
        }
    }

    /// Whether that has been carried out, or refused.
    pub fn has_done(&self, ordered: Ordered) -> bool {
        ordered.0 <= self.done
    }

    /// Waits until something more is done. Cancel-safe.
    ///
    /// # Errors
    /// Nothing will ever be done.
    pub async fn progress(&mut self) -> io::Result<()> {
        match &mut self.keeper {
            Some(keeper) => self.done = keeper.progress().await?,
            None if mem::take(&mut self.untold) => {}
            None => match self.postponed {
                Some((retry_at, _)) => rest_until(retry_at).await,
                None => std::future::pending().await,
            },
        }
        self.begin();
        Ok(())
    }

    /// Waits until that is done.
    ///
    /// # Errors
    /// As [`Self::progress`].
    pub async fn wait_for(&mut self, ordered: Ordered) -> io::Result<()> {
        self.begin();
        while !self.has_done(ordered) {
            self.progress().await?;
        }
        Ok(())
    }

    /// Deletes the tables: the addresses are gone.
    ///
    /// # Errors
    /// As [`Self::progress`].
    pub async fn remove(&mut self) -> io::Result<()> {
        if self.keeper.is_none() && self.waiting.is_empty() {
            return Ok(());
        }
        let ordered = self.order(Change::Remove);
        self.wait_for(ordered).await
    }

    fn order(&mut self, change: Change) -> Ordered {
        self.waiting.push(change);
        Ordered(self.begun + 1)
    }

    fn keeper(&mut self) -> io::Result<&mut Keeper> {
        Ok(match &mut self.keeper {
            Some(keeper) => keeper,
            none => none.insert(Keeper::start(self.settings.clone())?),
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
