//! The netdev table of `drain_connections` in the kernel. It exists only while an instance forwards, or is about to.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;
use rustc_hash::FxHashSet;
use tracing::debug;
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::{Family, IfIndex, IfName, Instant, MacAddr};
use vrrpd_proto::drain::{DrainTarget, KernelSupport, RequestId, SavedDrain};
use vrrpd_proto::engine::InstanceId;

use super::connection::Connection;
use super::listing::Part;
use super::ruleset::{self, Device, FAMILIES, OWN_SETS, PREDECESSOR_MACS, Set, parse_address, vips_set};
use crate::kernel::nftables::{
    Element, Member, Message, Netdev, Table, Transactions, counted_packets, list_chains, list_elements,
    may_have_tables,
};
use crate::kernel::now;

/// For how much longer a VIP's connections are recorded than its segments are sorted.
const RECORDING_MARGIN: Duration = Duration::from_secs(2);
/// Limit on the time from the start of [`DrainTable::prepare`] to [`DrainTable::set_policies`].
const MAX_PREPARATION_TIME: Duration = Duration::from_secs(10);
/// Number of connections that one transaction removes, which must fit the socket's send buffer.
const CONNECTIONS_PER_TRANSACTION: usize = 20_000;

/// An instance whose interface needs the chains, because it is about to forward.
pub(super) struct Prepared {
    pub(super) target: Arc<DrainTarget>,
    pub(super) until: Instant,
}

/// An instance whose unknown segments are forwarded.
pub(super) struct Forwarding {
    pub(super) request: RequestId,
    pub(super) target: Arc<DrainTarget>,
    /// `None` if the segments are only withheld.
    pub(super) to: Option<MacAddr>,
    pub(super) until: Instant,
    /// Whether this node probably has connections to the VIPs already, even if it does not hold them yet.
    pub(super) has_connections: bool,
    /// Whether the segments are dropped for now.
    pub(super) needs_confirmation: bool,
}

/// What the table should do, by instance.
#[derive(Default)]
pub(super) struct Policies {
    pub(super) prepared: BTreeMap<InstanceId, Prepared>,
    pub(super) forwarding: BTreeMap<InstanceId, Forwarding>,
}

impl Policies {
    pub(super) fn is_empty(&self) -> bool {
        self.prepared.is_empty() && self.forwarding.is_empty()
    }

    fn targets(&self) -> impl Iterator<Item = &DrainTarget> {
        let prepared = self.prepared.values().map(|one| &*one.target);
        let forwarding = self.forwarding.values().map(|one| &*one.target);
        prepared.chain(forwarding)
    }

    /// Returns each interface of the targets once.
    fn devices(&self) -> Vec<Device<'_>> {
        let mut devices: Vec<Device<'_>> = Vec::new();
        for target in self.targets() {
            if devices.iter().all(|device| device.name != target.interface_name()) {
                devices.push(Device {
                    name: target.interface_name(),
                    index: target.interface(),
                    mac: target.mac(),
                });
            }
        }
        devices
    }

    /// Iterates over the VIPs whose segments are forwarded or withheld.
    pub(super) fn vips(&self) -> impl Iterator<Item = IpAddr> {
        self.forwarding.values().flat_map(|forwarding| forwarding.target.vips()).copied()
    }
}

/// A netlink socket for the table.
pub(super) struct DrainTable {
    name: String,
    kernel: Transactions,
    /// The names of the interfaces that have chains, as of the last [`Self::prepare`].
    devices: FxHashSet<String>,
    /// Those of them whose rules this process has written, and has not removed again.
    sorted_devices: FxHashSet<String>,
    /// The index in [`OWN_SETS`] of the set that is replaced next.
    older_set: usize,
    /// The VIPs whose connections have been recorded since the table was created. `None` if an earlier process did that.
    used_vips: Option<FxHashSet<IpAddr>>,
    /// Whether [`Self::prepare`] has been called.
    has_prepared: bool,
}

impl DrainTable {
    pub(super) fn open(settings: &FirewallTable) -> io::Result<Self> {
        let kernel = Transactions::new()?;
        Ok(Self {
            name: table_name(settings),
            kernel,
            devices: FxHashSet::default(),
            sorted_devices: FxHashSet::default(),
            older_set: 0,
            used_vips: None,
            has_prepared: false,
        })
    }

    fn table(&self) -> Table<'_, Netdev> {
        Table { family: Netdev, name: &self.name }
    }

    /// Lets the kernel validate the rules without installing them. That also loads their modules.
    pub(super) fn check_support(&mut self) -> io::Result<KernelSupport> {
        let name = format!("{}_check", self.name);
        let table = Table { family: Netdev, name: &name };
        let (Some(lo), Some(index)) = (IfName::new("lo"), IfIndex::new(1)) else {
            return Ok(KernelSupport::Full);
        };
        let device = Device { name: &lo, index, mac: MacAddr([0; 6]) };

        let mut messages = vec![table.create()];
        messages.extend(ruleset::sets(table));
        messages.extend(ruleset::ingress_chains(table, device));
        messages.extend(ruleset::sorting_rules(table, device));
        let mut with_egress = messages.clone();
        with_egress.push(ruleset::egress_chain(table, device));
        with_egress.extend(ruleset::egress_rules(table, device));
        if self.kernel.check(&with_egress).is_ok() {
            return Ok(KernelSupport::Full);
        }
        self.kernel.check(&messages).map_err(|error| {
            let kind =
                if error.is(Errno::EPERM) { io::ErrorKind::PermissionDenied } else { io::ErrorKind::Other };
            io::Error::new(kind, error)
        })?;
        Ok(KernelSupport::IngressOnly)
    }

    pub(super) fn exists(&mut self) -> bool {
        let query = self.table().get();
        self.kernel.query(&query).is_ok()
    }

    pub(super) fn remove(&mut self) -> io::Result<()> {
        if self.exists() { self.commit(&[self.table().delete()]) } else { Ok(()) }
    }

    /// Creates what is missing of the table, and begins to record the connections of the VIPs that are to be forwarded.
    /// What it has recorded of the `outdated` VIPs is discarded. Returns the VIPs whose existing connections the caller
    /// must add.
    pub(super) fn prepare(
        &mut self,
        policies: &Policies,
        outdated: &FxHashSet<IpAddr>,
    ) -> io::Result<FxHashSet<IpAddr>> {
        let exists = self.exists();
        let mut chains = FxHashSet::default();
        let mut recorded = FxHashSet::default();
        self.devices.clear();
        if exists {
            chains = self.list_chains()?;
            recorded = self.recorded_vips()?;
        } else {
            self.sorted_devices.clear();
        }

        // Their own segments would be forwarded until they have been listed again.
        let outdated: Vec<IpAddr> = outdated.iter().copied().filter(|vip| recorded.remove(vip)).collect();
        self.withhold(&outdated)?;
        let mut new_vips: FxHashSet<IpAddr> = policies.vips().filter(|vip| !recorded.contains(vip)).collect();

        // A client may have reused the port of an earlier connection for the predecessor.
        let has_old_connections = exists && new_vips.iter().any(|vip| self.has_used(*vip));
        let replaces_sets = has_old_connections && recorded.is_empty();
        if replaces_sets || !exists {
            self.used_vips = Some(FxHashSet::default());
        } else if has_old_connections {
            self.remove_connections(&new_vips)?;
        }
        if let Some(used) = &mut self.used_vips {
            used.extend(&new_vips);
        }

        let mut messages = Vec::new();
        let mut new_devices = policies.devices();
        let are_sorted = new_devices.iter().all(|device| self.sorted_devices.contains(device.name.as_str()));
        new_devices.retain(|device| !self.devices.contains(device.name.as_str()));
        if replaces_sets || !are_sorted {
            // The table of 2.0.0 lacks some sets.
            messages.push(self.table().create());
            messages.extend(ruleset::sets(self.table()));
            for &device in &new_devices {
                messages.extend(ruleset::ingress_chains(self.table(), device));
                self.devices.insert(device.name.to_string());
            }
            let replaced: &[Set] = if replaces_sets { &[Set::Own, Set::OwnCopy, Set::Overflow] } else { &[] };
            messages.extend(self.rewrite_rules(policies, &chains, replaced));
        }

        for Forwarding { target, until, .. } in policies.forwarding.values() {
            for &vip in target.vips().iter().filter(|vip| new_vips.contains(vip)) {
                messages.extend(self.record(target, vip, *until));
            }
        }
        self.commit(&messages)?;

        for device in new_devices {
            let mut messages = vec![ruleset::egress_chain(self.table(), device)];
            messages.extend(ruleset::egress_rules(self.table(), device));
            if let Err(error) = self.commit(&messages) {
                debug!(%error, "the kernel has no egress hook, so only a SYN or SYN-ACK marks a connection as own");
            }
        }

        // An earlier process may have ended before it had added all connections.
        if !std::mem::replace(&mut self.has_prepared, true) && exists {
            new_vips.extend(self.vips_in(Set::Unconfirmed)?);
        }
        Ok(new_vips)
    }

    /// Drops the unknown segments for `vips`, until [`Self::set_policies`].
    fn withhold(&mut self, vips: &[IpAddr]) -> io::Result<()> {
        let mut messages = Vec::new();
        for &vip in vips {
            let set = Set::Unconfirmed.name(Family::of(vip));
            messages.extend(self.add(&set, ruleset::address_key(vip).into(), now() + MAX_PREPARATION_TIME));
        }
        self.commit(&messages)
    }

    /// Returns the messages that write the rules again, and replace some sets by empty ones. The kernel deletes only a
    /// set that no rule uses. `chains` has the names of the existing chains.
    fn rewrite_rules(
        &mut self,
        policies: &Policies,
        chains: &FxHashSet<String>,
        replaced: &[Set],
    ) -> Vec<Message> {
        let table = self.table();
        let mut messages = Vec::new();
        for chain in chains.iter().filter(|chain| ruleset::uses_own_sets(chain)) {
            messages.push(table.flush_chain(chain));
        }

        if !replaced.is_empty() {
            for family in FAMILIES {
                messages.extend(replaced.iter().map(|set| table.delete_set(&set.name(family))));
            }
            messages.extend(ruleset::sets(table));
        }

        let devices = policies.devices();
        for &device in &devices {
            messages.extend(ruleset::sorting_rules(table, device));
            if ruleset::has_egress_chain(chains, device) {
                messages.extend(ruleset::egress_rules(table, device));
            }
        }
        self.sorted_devices = devices.iter().map(|device| device.name.to_string()).collect();
        messages
    }

    /// Returns how many connections the rules have recorded since a set was last replaced.
    pub(super) fn new_connections(&self) -> io::Result<u64> {
        counted_packets(self.table())
    }

    /// Forgets the connections that ended before the previous call. All open ones must just have been added.
    pub(super) fn replace_older_set(&mut self, policies: &Policies) -> io::Result<()> {
        let chains = self.list_chains()?;
        let messages = self.rewrite_rules(policies, &chains, &[OWN_SETS[self.older_set]]);
        self.older_set = 1 - self.older_set;
        self.commit(&messages)
    }

    fn has_used(&self, vip: IpAddr) -> bool {
        self.used_vips.as_ref().is_none_or(|used| used.contains(&vip))
    }

    /// Removes the recorded connections of `vips`, whose recording must have ended.
    fn remove_connections(&mut self, vips: &FxHashSet<IpAddr>) -> io::Result<()> {
        for family in FAMILIES {
            let is_selected = |vip: Option<IpAddr>| vip.is_some_and(|vip| vips.contains(&vip));
            for set in OWN_SETS {
                self.remove_elements(&set.name(family), |key| {
                    is_selected(ruleset::parse_local_address(key))
                })?;
            }
            self.remove_elements(&Set::Overflow.name(family), |key| is_selected(parse_address(key)))?;
        }
        Ok(())
    }

    fn remove_elements(&mut self, set: &str, is_selected: impl Fn(&[u8]) -> bool) -> io::Result<()> {
        // The kernel may list an element twice while rules add others, but removes it only once.
        let keys: FxHashSet<Vec<u8>> =
            list_elements(self.table(), set)?.into_iter().map(|one| one.key).collect();
        let members: Vec<Member> =
            keys.into_iter().filter(|key| is_selected(key)).map(Member::from).collect();
        for chunk in members.chunks(CONNECTIONS_PER_TRANSACTION) {
            let messages: Vec<Message> = self.table().remove(set, chunk).collect();
            self.commit(&messages)?;
        }
        Ok(())
    }

    /// Records the open connections of `part`, and forgets the stale ones, in one transaction.
    pub(super) fn update_connections(&mut self, part: &Part) -> io::Result<()> {
        let mut messages = Vec::new();
        for family in FAMILIES {
            let (open, stale) = (members(&part.open, family), members(&part.stale, family));
            for set in OWN_SETS {
                let set = set.name(family);
                messages.extend(self.table().add(&set, &open));
                // The kernel rejects the removal of a missing element.
                messages.extend(self.table().add(&set, &stale));
                messages.extend(self.table().remove(&set, &stale));
            }
        }
        self.commit(&messages)
    }

    /// Replaces the policies of all VIPs in one transaction. Their connections must have been recorded, except for the
    /// VIPs in `withheld`, whose unknown segments are dropped.
    pub(super) fn set_policies(
        &mut self,
        policies: &Policies,
        withheld: &FxHashSet<IpAddr>,
    ) -> io::Result<()> {
        let mut messages = vec![self.table().flush(PREDECESSOR_MACS)];
        for family in FAMILIES {
            for set in [Set::Balanced, Set::Unconfirmed, Set::Predecessors] {
                messages.push(self.table().flush(&set.name(family)));
            }
            for device in &self.devices {
                messages.push(self.table().flush(&vips_set(family, device)));
            }
        }

        // Instances may share a VIP, but a map has one value for it.
        let mut seen = FxHashSet::default();
        for Forwarding { target, to, until, needs_confirmation, .. } in policies.forwarding.values() {
            for &vip in target.vips().iter().filter(|vip| seen.insert(**vip)) {
                messages.extend(self.record(target, vip, *until));
                if let Some(to) = to {
                    let member = Member { value: Some(to.0.to_vec()), ..ruleset::address_key(vip).into() };
                    messages.extend(self.add(&Set::Predecessors.name(Family::of(vip)), member, *until));
                }
                if to.is_none() || *needs_confirmation || withheld.contains(&vip) {
                    let set = Set::Unconfirmed.name(Family::of(vip));
                    messages.extend(self.add(&set, ruleset::address_key(vip).into(), *until));
                }
            }
            if let Some(to) = to.filter(|to| !target.receives_for(*to)) {
                messages.extend(self.add(PREDECESSOR_MACS, to.0.to_vec().into(), *until));
            }
            for &server in target.balanced() {
                let set = Set::Balanced.name(Family::of(server.ip()));
                messages.extend(self.add(
                    &set,
                    ruleset::endpoint_key(server).into(),
                    *until + RECORDING_MARGIN,
                ));
            }
        }
        self.commit(&messages)
    }

    /// Returns the VIPs that are no longer sorted, because the set of connections was full.
    pub(super) fn overflowed_vips(&self) -> io::Result<FxHashSet<IpAddr>> {
        self.vips_in(Set::Overflow)
    }

    fn vips_in(&self, set: Set) -> io::Result<FxHashSet<IpAddr>> {
        Ok(self.elements_of(set)?.iter().filter_map(|element| parse_address(&element.key)).collect())
    }

    /// Makes the rules record the connections of a VIP that is forwarded until the given time.
    fn record(&self, target: &DrainTarget, vip: IpAddr, until: Instant) -> Vec<Message> {
        let set = vips_set(Family::of(vip), target.interface_name().as_str());
        self.add(&set, ruleset::address_key(vip).into(), until + RECORDING_MARGIN)
    }

    /// Adds one element that expires at `until`.
    fn add(&self, set: &str, member: Member, until: Instant) -> Vec<Message> {
        // A timeout of 0 would mean that the element never expires, and the kernel rounds down to its tick.
        let timeout = until.since(now()).max(Duration::from_millis(20));
        self.table().add(set, &[Member { timeout: Some(timeout), ..member }]).collect()
    }

    fn recorded_vips(&self) -> io::Result<FxHashSet<IpAddr>> {
        let mut vips = FxHashSet::default();
        for device in &self.devices {
            for family in FAMILIES {
                let elements = list_elements(self.table(), &vips_set(family, device))?;
                vips.extend(elements.iter().filter_map(|element| parse_address(&element.key)));
            }
        }
        Ok(vips)
    }

    fn elements_of(&self, set: Set) -> io::Result<Vec<Element>> {
        let mut elements = Vec::new();
        for family in FAMILIES {
            elements.extend(list_elements(self.table(), &set.name(family))?);
        }
        Ok(elements)
    }

    /// Returns the names of the table's chains, and updates the names of their interfaces.
    fn list_chains(&mut self) -> io::Result<FxHashSet<String>> {
        let mut chains = list_chains()?;
        chains.retain(|chain| chain.table == self.name && i32::from(chain.family) == libc::NFPROTO_NETDEV);
        self.devices = chains.iter().filter_map(|chain| chain.base.as_ref()?.device.clone()).collect();
        Ok(chains.into_iter().map(|chain| chain.name).collect())
    }

    fn commit(&mut self, messages: &[Message]) -> io::Result<()> {
        self.kernel.commit(messages).map_err(io::Error::other)
    }
}

fn members(connections: &[Connection], family: Family) -> Vec<Member> {
    let of_family = connections.iter().filter(|connection| Family::of(connection.local.ip()) == family);
    of_family.map(|connection| ruleset::connection_key(connection).into()).collect()
}

fn table_name(settings: &FirewallTable) -> String {
    format!("{}_drain", settings.name)
}

/// Returns the VIPs that the rules of an earlier VRRP process still forward.
///
/// # Errors
/// The table exists, but cannot be read.
pub fn forwarded_vips(settings: &FirewallTable) -> io::Result<Vec<SavedDrain>> {
    let Some(table) = existing_table(settings) else { return Ok(Vec::new()) };
    let parse = |element: &Element| {
        let mac = MacAddr(element.value.as_deref()?.try_into().ok()?);
        let until = now() + element.expires_in?;
        Some(SavedDrain { vip: parse_address(&element.key)?, until, forwards_to: Some(mac) })
    };
    Ok(table.elements_of(Set::Predecessors)?.iter().filter_map(parse).collect())
}

/// Deletes the table that an earlier VRRP process has left, if there is one.
///
/// # Errors
/// The kernel rejects the deletion.
pub fn remove_table(settings: &FirewallTable) -> io::Result<()> {
    existing_table(settings).map_or(Ok(()), |mut table| table.remove())
}

fn existing_table(settings: &FirewallTable) -> Option<DrainTable> {
    if !may_have_tables() {
        return None;
    }
    let mut table = DrainTable::open(settings).ok()?;
    table.exists().then_some(table)
}
