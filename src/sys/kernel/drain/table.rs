//! The netdev table of `drain_connections` in the kernel. It exists only while an instance drains or forwards, or is
//! about to forward.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashSet;
use tracing::debug;
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::{Family, IfIndex, IfName, Instant, MacAddr};
use vrrpd_proto::drain::{DrainTarget, SavedDrain};
use vrrpd_proto::engine::InstanceId;

use super::connections::Connection;
use super::ruleset::{self, Device, FAMILIES, Set};
use crate::kernel::nftables::{
    Element, Member, Message, Netdev, Table, Transactions, list_chains, list_elements, may_have_tables,
};
use crate::kernel::now;

/// For how much longer a VIP's connections are recorded than its segments are sorted.
const RECORDING_MARGIN: Duration = Duration::from_secs(2);
/// Number of connections that one transaction adds, which must fit the socket's send buffer.
const CONNECTIONS_PER_TRANSACTION: usize = 20_000;

/// An instance whose interface needs the chains, because it is about to forward.
pub(super) struct Prepared {
    pub(super) target: Arc<DrainTarget>,
    pub(super) until: Instant,
}

/// An instance whose unknown segments are forwarded.
pub(super) struct Forwarding {
    pub(super) target: Arc<DrainTarget>,
    pub(super) to: MacAddr,
    pub(super) until: Instant,
}

/// An instance whose segments are dropped if they are sent to a virtual MAC address.
pub(super) struct Draining {
    pub(super) target: Arc<DrainTarget>,
    pub(super) until: Instant,
}

/// What the table should do, by instance.
#[derive(Default)]
pub(super) struct Policies {
    pub(super) prepared: BTreeMap<InstanceId, Prepared>,
    pub(super) forwarding: BTreeMap<InstanceId, Forwarding>,
    pub(super) draining: BTreeMap<InstanceId, Draining>,
}

impl Policies {
    pub(super) fn is_empty(&self) -> bool {
        self.prepared.is_empty() && self.forwarding.is_empty() && self.draining.is_empty()
    }

    fn targets(&self) -> impl Iterator<Item = &DrainTarget> {
        let prepared = self.prepared.values().map(|one| &*one.target);
        let forwarding = self.forwarding.values().map(|one| &*one.target);
        let draining = self.draining.values().map(|one| &*one.target);
        prepared.chain(forwarding).chain(draining)
    }
}

/// A netlink socket for the table.
pub(super) struct DrainTable {
    name: String,
    kernel: Transactions,
}

impl DrainTable {
    pub(super) fn open(settings: &FirewallTable) -> io::Result<Self> {
        Ok(Self { name: table_name(settings), kernel: Transactions::new()? })
    }

    fn table(&self) -> Table<'_, Netdev> {
        Table { family: Netdev, name: &self.name }
    }

    /// Lets the kernel validate the rules without installing them. That also loads their modules.
    pub(super) fn check_support(&mut self) -> io::Result<()> {
        let name = format!("{}_check", self.name);
        let table = Table { family: Netdev, name: &name };
        let (Some(lo), Some(index)) = (IfName::new("lo"), IfIndex::new(1)) else { return Ok(()) };

        let mut messages = vec![table.create()];
        messages.extend(ruleset::sets(table));
        messages.extend(ruleset::ingress_chains(table, Device { name: &lo, index, mac: MacAddr([0; 6]) }));
        self.kernel.check(&messages).map_err(io::Error::other)
    }

    pub(super) fn exists(&mut self) -> bool {
        let query = self.table().get();
        self.kernel.query(&query).is_ok()
    }

    pub(super) fn remove(&mut self) -> io::Result<()> {
        if self.exists() { self.commit(&[self.table().delete()]) } else { Ok(()) }
    }

    /// Creates what is missing of the table, and begins to record the connections of the VIPs that are to be forwarded.
    /// Returns the VIPs for which that is new.
    pub(super) fn prepare(&mut self, policies: &Policies) -> io::Result<FxHashSet<IpAddr>> {
        let mut messages = Vec::new();
        let mut recorded = FxHashSet::default();
        let mut devices = FxHashSet::default();
        if self.exists() {
            recorded = self.addresses_in(Set::Vips)?;
            devices = self.devices()?;
        } else {
            messages.push(self.table().create());
            messages.extend(ruleset::sets(self.table()));
        }

        let mut new_devices = Vec::new();
        for target in policies.targets() {
            let device =
                Device { name: target.interface_name(), index: target.interface(), mac: target.mac() };
            if devices.insert(device.name.to_string()) {
                messages.extend(ruleset::ingress_chains(self.table(), device));
                new_devices.push(device);
            }
        }

        let mut new_vips = FxHashSet::default();
        for Forwarding { target, until, .. } in policies.forwarding.values() {
            for &vip in target.vips().iter().filter(|vip| !recorded.contains(vip)) {
                messages.extend(self.add_vip(Set::Vips, vip, None, *until + RECORDING_MARGIN));
                new_vips.insert(vip);
            }
        }
        self.commit(&messages)?;

        for device in new_devices {
            if let Err(error) = self.commit(&ruleset::egress_chain(self.table(), device)) {
                debug!(%error, "the kernel has no egress hook, so only a SYN or SYN-ACK marks a connection as own");
            }
        }
        Ok(new_vips)
    }

    /// Records connections that began before [`Self::prepare`].
    pub(super) fn add_connections(&mut self, connections: &FxHashSet<Connection>) -> io::Result<()> {
        for family in FAMILIES {
            let of_family =
                connections.iter().filter(|connection| Family::of(connection.local.ip()) == family);
            let members: Vec<Member> = of_family.map(|one| ruleset::connection_key(one).into()).collect();
            for chunk in members.chunks(CONNECTIONS_PER_TRANSACTION) {
                let messages: Vec<Message> = self.table().add(&Set::Own.name(family), chunk).collect();
                self.commit(&messages)?;
            }
        }
        Ok(())
    }

    /// Replaces the policies of all VIPs in one transaction. Their connections must have been recorded.
    pub(super) fn set_policies(&mut self, policies: &Policies) -> io::Result<()> {
        let mut messages = Vec::new();
        for family in FAMILIES {
            for set in [Set::Vips, Set::Balanced, Set::Predecessors, Set::Draining] {
                messages.push(self.table().flush(&set.name(family)));
            }
        }

        // Instances may share a VIP, but a map has one value for it.
        let mut seen = FxHashSet::default();
        for Forwarding { target, to, until } in policies.forwarding.values() {
            let recorded_until = *until + RECORDING_MARGIN;
            for &vip in target.vips().iter().filter(|vip| seen.insert(**vip)) {
                messages.extend(self.add_vip(Set::Vips, vip, None, recorded_until));
                messages.extend(self.add_vip(Set::Predecessors, vip, Some(*to), *until));
            }
            for &server in target.balanced() {
                let member = Member::from(ruleset::endpoint_key(server));
                messages.extend(self.add(Set::Balanced, Family::of(server.ip()), member, recorded_until));
            }
        }

        for Draining { target, until } in policies.draining.values() {
            for &vip in target.vips() {
                messages.extend(self.add_vip(Set::Draining, vip, None, *until));
            }
        }
        self.commit(&messages)
    }

    /// Returns the VIPs that are no longer sorted, because the set of connections was full.
    pub(super) fn overflowed_vips(&self) -> io::Result<FxHashSet<IpAddr>> {
        self.addresses_in(Set::Overflow)
    }

    fn add_vip(&self, set: Set, vip: IpAddr, mac: Option<MacAddr>, until: Instant) -> Vec<Message> {
        let member = Member { value: mac.map(|mac| mac.0.to_vec()), ..ruleset::address_key(vip).into() };
        self.add(set, Family::of(vip), member, until)
    }

    /// Adds one element that expires at `until`.
    fn add(&self, set: Set, family: Family, member: Member, until: Instant) -> Vec<Message> {
        // A timeout of 0 would mean that the element never expires, and the kernel rounds down to its tick.
        let timeout = until.since(now()).max(Duration::from_millis(20));
        self.table().add(&set.name(family), &[Member { timeout: Some(timeout), ..member }]).collect()
    }

    fn addresses_in(&self, set: Set) -> io::Result<FxHashSet<IpAddr>> {
        Ok(self.elements_of(set)?.iter().filter_map(|element| parse_address(&element.key)).collect())
    }

    fn elements_of(&self, set: Set) -> io::Result<Vec<Element>> {
        let mut elements = Vec::new();
        for family in FAMILIES {
            elements.extend(list_elements(self.table(), &set.name(family))?);
        }
        Ok(elements)
    }

    /// Returns the names of the interfaces that have chains.
    fn devices(&self) -> io::Result<FxHashSet<String>> {
        let mut chains = list_chains()?;
        chains.retain(|chain| chain.table == self.name && i32::from(chain.family) == libc::NFPROTO_NETDEV);
        Ok(chains.into_iter().filter_map(|chain| chain.base?.device).collect())
    }

    fn commit(&mut self, messages: &[Message]) -> io::Result<()> {
        self.kernel.commit(messages).map_err(io::Error::other)
    }
}

fn table_name(settings: &FirewallTable) -> String {
    format!("{}_drain", settings.name)
}

fn parse_address(key: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(key).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(key).map(IpAddr::from)).ok()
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
