//! Brings the kernel's firewall tables to the desired state, with one transaction per address family.

use std::collections::{HashMap, HashSet};
use std::mem;

use tracing::{debug, info, warn};
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::Family;

use super::entry::{Entry, Part};
use super::error::FirewallError;
use super::ruleset;
use super::wanted::{Changes, Wanted};
use crate::kernel::nftables::{Message, Transactions};

pub(super) const FAMILIES: [Family; 2] = [Family::V4, Family::V6];

/// The firewall table of each address family, and its desired contents.
pub(super) struct Tables {
    settings: FirewallTable,
    kernel: Option<Transactions>,
    pub(super) wanted: Wanted,
    /// The address families whose table exists, each with the groups of rules that are known to be up to
    /// date.
    installed: HashMap<Family, HashSet<Part>>,
    /// The kernel lacks the nftables `dup` expression, so the VMAC rules cannot be installed.
    cannot_duplicate: bool,
}

impl Tables {
    /// Creates an empty firewall state without accessing the kernel.
    pub(super) fn new(settings: FirewallTable) -> Self {
        Self {
            settings,
            kernel: None,
            wanted: Wanted::default(),
            installed: HashMap::new(),
            cannot_duplicate: false,
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.settings.name
    }

    /// The netlink port that identifies our own changes in notifications.
    pub(super) fn port(&self) -> Option<u32> {
        self.kernel.as_ref().map(Transactions::port)
    }

    /// Applies the changes since the last call, or replaces a table that is out of date.
    ///
    /// # Errors
    /// The first rejection by the kernel. The next call replaces that family's table.
    pub(super) fn apply(&mut self) -> Result<(), FirewallError> {
        let changes = self.wanted.take_changes();
        let outcomes = FAMILIES.map(|family| self.apply_family(family, &changes));
        outcomes.into_iter().collect()
    }

    fn apply_family(&mut self, family: Family, changes: &Changes) -> Result<(), FirewallError> {
        let mut needed = self.wanted.parts(family);
        needed.retain(|part| *part != Part::Vmacs || !self.cannot_duplicate);
        match self.installed.get(&family) {
            Some(parts) if needed.is_subset(parts) => {}
            None if needed.is_empty() => return Ok(()),
            Some(_) | None => return self.replace(family, needed),
        }
        let is_here = |entry: &&Entry| {
            entry.family() == family && (entry.part() == Part::Addresses || !self.cannot_duplicate)
        };
        // Removals come first, because a VMAC's entry may be re-added with another parent.
        let mut messages = ruleset::remove(&self.settings, family, changes.gone.iter().filter(is_here));
        messages.extend(ruleset::add(&self.settings, family, changes.new.iter().filter(is_here)));
        if messages.is_empty() {
            return Ok(());
        }
        self.commit(&messages).or_else(|error| {
            debug!(%error, "the firewall table is not what it was");
            self.replace(family, needed)
        })
    }

    /// Marks the tables as changed by another process, so that the next [`Self::apply`] replaces them.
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
            let mut messages = vec![ruleset::delete(&before, family)];
            messages.extend(self.all(family, &parts));
            // The transaction also fails if another process has deleted the old table.
            match self.commit(&messages) {
                Ok(()) => drop(self.installed.insert(family, parts)),
                Err(_) => outcome = outcome.and(self.replace(family, parts)),
            }
        }
        outcome
    }

    /// Deletes unneeded tables that an earlier vrrpd process left behind.
    pub(super) fn sweep(&mut self) {
        for family in FAMILIES {
            if self.installed.contains_key(&family) || !self.exists(family) {
                continue;
            }
            match self.commit(&[ruleset::delete(&self.settings, family)]) {
                Ok(()) => {
                    info!(table = %self.settings.name, "removed the {family} firewall of a predecessor")
                }
                Err(error) => warn!("the firewall of a predecessor stays: {error}"),
            }
        }
    }

    /// Whether the table exists. Usually it does not, and this query takes microseconds where a transaction
    /// takes milliseconds.
    pub(super) fn exists(&mut self, family: Family) -> bool {
        let query = ruleset::get(&self.settings, family);
        let found = self.kernel().map(|kernel| kernel.query(&query));
        found.is_ok_and(|answer| answer.is_ok())
    }

    /// Deletes vrrpd's firewall tables from the kernel.
    pub(super) fn remove(&mut self) -> Result<(), FirewallError> {
        self.wanted.clear();
        let mut outcome = Ok(());
        for (family, _) in mem::take(&mut self.installed) {
            match self.commit(&[ruleset::delete(&self.settings, family)]) {
                Err(error) if error.is_unsupported() => {}
                other => outcome = outcome.and(other),
            }
        }
        outcome
    }

    fn replace(&mut self, family: Family, mut parts: HashSet<Part>) -> Result<(), FirewallError> {
        let is_new = self.installed.insert(family, HashSet::new()).is_none();
        match self.commit(&self.all(family, &parts)) {
            Err(error) if error.is_unsupported() && parts.remove(&Part::Vmacs) => {
                warn!(
                    "this kernel does not duplicate packets for nftables; IGMP and MLD reports leave by VMACs"
                );
                self.cannot_duplicate = true;
                return if parts.is_empty() { Ok(()) } else { self.replace(family, parts) };
            }
            done => done?,
        }
        if is_new && parts.contains(&Part::Addresses) {
            info!(table = %self.settings.name, "{family} packets to addresses that are not accepted are dropped by nftables");
        }
        self.installed.insert(family, parts);
        Ok(())
    }

    fn all(&self, family: Family, parts: &HashSet<Part>) -> Vec<Message> {
        ruleset::replace(&self.settings, family, parts, self.wanted.of(family))
    }

    fn commit(&mut self, messages: &[Message]) -> Result<(), FirewallError> {
        let table = self.settings.name.clone();
        self.kernel()?.commit(messages).map_err(|why| FirewallError::Refused { table, why })
    }

    fn kernel(&mut self) -> Result<&mut Transactions, FirewallError> {
        Ok(match &mut self.kernel {
            Some(kernel) => kernel,
            none => none.insert(Transactions::new().map_err(FirewallError::Socket)?),
        })
    }
}
