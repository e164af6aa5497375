//! Brings the kernel's firewall tables to the desired state, with one transaction per address family.

use std::collections::{HashMap, HashSet};
use std::{io, mem};

use nix::errno::Errno;
use tracing::{debug, info, warn};
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::Family;

use super::entry::{Entry, Part};
use super::ruleset;
use super::wanted::{Changes, Wanted};
use crate::kernel::netlink::NetlinkError;
use crate::kernel::nftables::{Message, Table, Transactions};

pub(super) const FAMILIES: [Family; 2] = [Family::V4, Family::V6];

/// The firewall table of each address family, and its desired contents.
#[derive(Default)]
pub(super) struct Tables {
    settings: FirewallTable,
    kernel: Option<Transactions>,
    pub(super) wanted: Wanted,
    /// The address families whose nftables table exists, each with the groups of rules (for VIPs, for VMACs)
    /// that are up to date.
    installed: HashMap<Family, HashSet<Part>>,
    /// The optional groups of rules that the kernel does not support. They are not tried again.
    unsupported: HashSet<Part>,
}

impl Tables {
    /// Creates an empty firewall state without accessing the kernel.
    pub(super) fn new(settings: FirewallTable) -> Self {
        Self { settings, ..Self::default() }
    }

    pub(super) fn name(&self) -> &str {
        &self.settings.name
    }

    /// The netlink port that identifies our own changes in notifications.
    pub(super) fn port(&self) -> Option<u32> {
        self.kernel.as_ref().map(Transactions::port)
    }

    /// Sends the pending set element changes to nftables, or replaces a firewall table that is out of date.
    ///
    /// # Errors
    /// The first rejection by the kernel. The next call replaces the table of that address family.
    pub(super) fn apply(&mut self) -> Result<(), FirewallError> {
        let changes = self.wanted.take_changes();
        let outcomes = FAMILIES.map(|family| self.apply_family(family, &changes));
        outcomes.into_iter().collect()
    }

    fn apply_family(&mut self, family: Family, changes: &Changes) -> Result<(), FirewallError> {
        let mut needed = self.wanted.parts(family);
        needed.retain(|part| !self.unsupported.contains(part));
        match self.installed.get(&family) {
            Some(parts) if parts.difference(&needed).any(|part| part.is_transient()) => {
                return if needed.is_empty() {
                    self.remove_family(family)
                } else {
                    self.replace(family, needed)
                };
            }
            Some(parts) if needed.is_subset(parts) => {}
            None if needed.is_empty() => return Ok(()),
            Some(_) | None => return self.replace(family, needed),
        }
        let is_here = |entry: &&Entry| entry.family() == family && !self.unsupported.contains(&entry.part());
        // Removals come first, because a VMAC's entry may be re-added with another parent.
        let (table, mut messages) = (self.table(family), Vec::new());
        for (set, members) in ruleset::by_set(changes.gone.iter().filter(is_here)) {
            messages.extend(table.remove(set, &members));
        }
        messages.extend(ruleset::add(table, changes.new.iter().filter(is_here)));
        if messages.is_empty() {
            return Ok(());
        }
        self.commit(&messages).or_else(|error| {
            debug!(%error, "cannot update the nftables table; replacing it");
            self.replace(family, needed)
        })
    }

    /// Records that another process changed the nftables tables, so that the next [`Self::apply`] replaces them.
    pub(super) fn invalidate(&mut self) {
        self.installed.values_mut().for_each(HashSet::clear);
    }

    /// Recreates the nftables tables with new settings.
    ///
    /// # Errors
    /// The kernel rejected a table with the new settings; the old table remains.
    pub(super) fn reconfigure(&mut self, settings: FirewallTable) -> Result<(), FirewallError> {
        if settings == self.settings {
            return Ok(());
        }
        let before = mem::replace(&mut self.settings, settings);
        let mut outcome = Ok(());
        for family in FAMILIES {
            let Some(parts) = self.installed.remove(&family) else { continue };
            let mut messages = vec![Table { family, name: &before.name }.delete()];
            messages.extend(self.all(family, &parts));
            // The transaction also fails if another process has deleted the old table.
            match self.commit(&messages) {
                Ok(()) => drop(self.installed.insert(family, parts)),
                Err(_) => outcome = outcome.and(self.replace(family, parts)),
            }
        }
        outcome
    }

    /// Deletes the firewall tables that an earlier vrrpd process left in nftables and this one does not need.
    pub(super) fn sweep(&mut self) {
        for family in FAMILIES {
            if self.installed.contains_key(&family) || !self.exists(family) {
                continue;
            }
            match self.commit(&[self.table(family).delete()]) {
                Ok(()) => {
                    info!(
                        table = %self.settings.name,
                        "removed the {family} nftables table of a previous vrrpd process"
                    )
                }
                Err(error) => warn!("cannot remove the nftables table of a previous vrrpd process: {error}"),
            }
        }
    }

    /// Whether the nftables table of this address family exists. The query takes microseconds, whereas a
    /// transaction takes milliseconds.
    pub(super) fn exists(&mut self, family: Family) -> bool {
        let query = self.table(family).get();
        let found = self.kernel().map(|kernel| kernel.query(&query));
        found.is_ok_and(|reply| reply.is_ok())
    }

    /// Deletes vrrpd's firewall tables from the kernel.
    pub(super) fn remove(&mut self) -> Result<(), FirewallError> {
        self.wanted.clear();
        FAMILIES.map(|family| self.remove_family(family)).into_iter().collect()
    }

    fn remove_family(&mut self, family: Family) -> Result<(), FirewallError> {
        if self.installed.remove(&family).is_none() {
            return Ok(());
        }
        match self.commit(&[self.table(family).delete()]) {
            Err(error) if error.is_unsupported() => Ok(()),
            other => other,
        }
    }

    fn replace(&mut self, family: Family, mut parts: HashSet<Part>) -> Result<(), FirewallError> {
        let is_new = self.installed.insert(family, HashSet::new()).is_none();
        match self.commit(&self.all(family, &parts)) {
            Err(error) if error.is_unsupported() && self.give_up_optional_part(&mut parts, &error) => {
                return if parts.is_empty() { Ok(()) } else { self.replace(family, parts) };
            }
            done => done?,
        }
        if is_new && parts.contains(&Part::Addresses) {
            info!(table = %self.settings.name, "nftables drops {family} packets to VIPs with `no_accept`");
        }
        self.installed.insert(family, parts);
        Ok(())
    }

    /// Removes one optional group of rules from `parts`, and logs the consequence. Returns whether there was one.
    fn give_up_optional_part(&mut self, parts: &mut HashSet<Part>, error: &FirewallError) -> bool {
        if parts.remove(&Part::Vmacs) {
            warn!(
                "this kernel lacks the nftables `dup` statement, so IGMP and MLD reports are sent from the VMAC \
                 interfaces"
            );
            self.unsupported.insert(Part::Vmacs);
        } else if parts.remove(&Part::Refusals) {
            warn!(
                "nftables is not available, so during a `fast_handover` a connection to a stopped service is refused \
                 instead of delayed: {error}"
            );
            self.unsupported.insert(Part::Refusals);
        } else {
            return false;
        }
        true
    }

    fn table(&self, family: Family) -> Table<'_> {
        Table { family, name: &self.settings.name }
    }

    fn all(&self, family: Family, parts: &HashSet<Part>) -> Vec<Message> {
        ruleset::replace(&self.settings, family, parts, self.wanted.of(family))
    }

    fn commit(&mut self, messages: &[Message]) -> Result<(), FirewallError> {
        let table = self.settings.name.clone();
        self.kernel()?.commit(messages).map_err(|source| FirewallError::Refused { table, source })
    }

    fn kernel(&mut self) -> Result<&mut Transactions, FirewallError> {
        Ok(match &mut self.kernel {
            Some(kernel) => kernel,
            none => none.insert(Transactions::new().map_err(FirewallError::Socket)?),
        })
    }
}

/// Why a firewall table could not be changed.
#[derive(Debug, thiserror::Error)]
pub(super) enum FirewallError {
    #[error("cannot open a netlink socket for nftables: {0}")]
    Socket(#[source] io::Error),
    #[error("nftables table `{table}`: {source}")]
    Refused { table: String, source: NetlinkError },
}

impl FirewallError {
    /// Whether the kernel lacks nftables, or a feature that the rules need.
    pub(super) fn is_unsupported(&self) -> bool {
        match self {
            Self::Socket(_) => true,
            Self::Refused { source, .. } => source.is(Errno::ENOENT) || source.is(Errno::EOPNOTSUPP),
        }
    }
}
