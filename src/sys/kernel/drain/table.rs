//! The netdev table of `drain_connections` in the kernel. It exists only while an instance drains or forwards.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashSet;
use tracing::debug;
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::{Family, IfIndex, IfName, Instant, MacAddr};
use vrrpd_proto::drain::{DrainTarget, SavedDrain};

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

/// What happens to the unknown segments for the VIPs of one instance.
#[derive(Clone, Copy)]
pub(super) struct Policy<'a> {
    pub(super) target: &'a DrainTarget,
    /// `None` drops the segments.
    pub(super) forward_to: Option<MacAddr>,
    pub(super) until: Instant,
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

    /// Begins to record the connections of the VIPs in `policies`. Returns the VIPs for which that is new.
    pub(super) fn record_connections(&mut self, policies: &[Policy<'_>]) -> io::Result<FxHashSet<IpAddr>> {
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
        let mut new_vips = FxHashSet::default();
        for Policy { target, until, .. } in policies {
            let device =
                Device { name: target.interface_name(), index: target.interface(), mac: target.mac() };
            if devices.insert(device.name.to_string()) {
                messages.extend(ruleset::ingress_chains(self.table(), device));
                new_devices.push(device);
            }
            for vip in target.vips().iter().filter(|vip| !recorded.contains(vip)) {
                messages.extend(self.add(
                    Set::Vips,
                    *vip,
                    ruleset::address_key(*vip),
                    None,
                    *until + RECORDING_MARGIN,
                ));
                new_vips.insert(*vip);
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

    /// Records connections that began before [`Self::record_connections`].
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
    pub(super) fn set_policies(&mut self, policies: &[Policy<'_>]) -> io::Result<()> {
        let mut messages = Vec::new();
        for family in FAMILIES {
            for set in [Set::Vips, Set::Balanced, Set::Predecessors, Set::Draining] {
                messages.push(self.table().flush(&set.name(family)));
            }
        }

        // Instances may share a VIP, but a map has one value for it.
        let mut seen = FxHashSet::default();
        for &Policy { target, forward_to, until } in policies {
            let recorded_until = until + RECORDING_MARGIN;
            for &vip in target.vips().iter().filter(|vip| seen.insert(**vip)) {
                let key = ruleset::address_key(vip);
                let set = if forward_to.is_some() { Set::Predecessors } else { Set::Draining };
                messages.extend(self.add(Set::Vips, vip, key.clone(), None, recorded_until));
                messages.extend(self.add(set, vip, key, forward_to, until));
            }
            for &server in target.balanced() {
                let key = ruleset::endpoint_key(server);
                messages.extend(self.add(Set::Balanced, server.ip(), key, None, recorded_until));
            }
        }
        self.commit(&messages)
    }

    /// Returns the VIPs that are no longer sorted, because the set of connections was full.
    pub(super) fn overflowed_vips(&self) -> io::Result<FxHashSet<IpAddr>> {
        self.addresses_in(Set::Overflow)
    }

    /// Adds one element that expires at `until` to the set for the address family of `vip`.
    fn add(&self, set: Set, vip: IpAddr, key: Vec<u8>, mac: Option<MacAddr>, until: Instant) -> Vec<Message> {
        // A timeout of 0 would mean that the element never expires, and the kernel rounds down to its tick.
        let timeout = until.since(now()).max(Duration::from_millis(20));
        let member = Member { key, last: None, value: mac.map(|mac| mac.0.to_vec()), timeout: Some(timeout) };
        self.table().add(&set.name(Family::of(vip)), &[member]).collect()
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
