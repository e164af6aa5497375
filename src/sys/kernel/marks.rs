//! The nftables table that sets firewall marks for virtual server groups (`nftables_ipvs`), laid out as
//! keepalived's. IPVS then needs only one service per group, however many addresses the group has.

use std::io;
use std::net::IpAddr;

use tracing::{info, warn};
use vrrpd_model::config::virtual_server::{GroupEntry, Protocol};
use vrrpd_model::config::{Model, VirtualServerGroup};
use vrrpd_model::units::Family;

use super::netlink::NetlinkError;
use super::nftables::{
    DataType, Expressions, Header, Hook, Member, Message, Meta, RemovalWatch, Table, Transactions, Verdict,
};

/// The nftables data type of a port in a map. `nft` uses the type ID to print the values.
const PORT: DataType = DataType { bytes: 2, type_id: 13, native: false };
const MARK: DataType = DataType { bytes: 4, type_id: 19, native: true };

const FAMILIES: [Family; 2] = [Family::V4, Family::V6];

/// An inclusive range of addresses and ports whose packets get one mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MarkedRange {
    addresses: (u128, u128),
    ports: (u16, u16),
    mark: u32,
}

/// The nftables messages that fill the IPv4 and the IPv6 firewall mark table.
type Contents = [Vec<Message>; 2];

/// Maintains the firewall mark table in the network namespace in which it was opened.
pub struct Marks {
    kernel: Transactions,
    removals: RemovalWatch,
    /// The name and contents that the firewall mark table should have.
    wanted: Option<(String, Contents)>,
    /// The name and contents that the firewall mark table has in the kernel.
    installed: Option<(String, Contents)>,
}

impl Marks {
    /// Opens the netlink sockets. Must be called within a tokio runtime.
    pub fn open() -> io::Result<Self> {
        Ok(Self {
            kernel: Transactions::new()?,
            removals: RemovalWatch::new()?,
            wanted: None,
            installed: None,
        })
    }

    /// Computes the desired firewall mark table from the configuration; [`Self::apply`] installs it.
    pub fn configure(&mut self, model: &Model) {
        let marks = &model.global.balancing.marks;
        let name = marks.table.as_ref().filter(|_| !marks.given.is_empty());
        self.wanted = name.map(|name| {
            let contents = FAMILIES.map(|family| messages(model, Table { family, name }, marks.priority));
            (name.clone(), contents)
        });
    }

    /// Installs the desired table, replacing a leftover table of the same name.
    ///
    /// # Errors
    /// The kernel rejected a transaction; the next call tries again.
    pub fn apply(&mut self) -> Result<(), NetlinkError> {
        if self.wanted == self.installed {
            return Ok(());
        }
        let wanted_name = self.wanted.as_ref().map(|(name, _)| name);
        if self.installed.as_ref().is_some_and(|(name, _)| Some(name) != wanted_name) {
            self.remove();
        }
        let before = self.installed.take().map(|(_, contents)| contents);
        let Some((name, wanted)) = self.wanted.clone() else { return Ok(()) };
        for (nth, family) in FAMILIES.into_iter().enumerate() {
            let table = Table { family, name: &name };
            if before.as_ref().is_some_and(|before| before[nth] == wanted[nth]) {
                continue;
            }
            if !wanted[nth].is_empty() {
                // Create the table first, since deleting a missing one is an error.
                let begin = [table.create(), table.delete(), table.create()];
                self.kernel.commit(&[&begin[..], &wanted[nth]].concat())?;
            } else if self.kernel.query(&table.get()).is_ok() {
                self.kernel.commit(&[table.delete()])?;
            }
        }
        self.installed = Some((name, wanted));
        Ok(())
    }

    /// Waits until another process removes any part of the firewall mark table, as `nft flush ruleset` does.
    /// [`Self::apply`] restores it. Cancel-safe.
    pub async fn removed(&mut self) -> io::Result<()> {
        let Some((name, _)) = &self.installed else { return std::future::pending().await };
        self.removals.removal(name, Some(self.kernel.port())).await?;
        info!("another process removed firewall marks from the nftables table `{name}`; restoring them");
        self.installed = None;
        Ok(())
    }

    pub fn remove(&mut self) {
        if let Some((name, _)) = self.installed.take() {
            self.remove_table(&name);
        }
    }

    /// Deletes the table with this name, such as one left behind by an earlier process.
    pub fn remove_table(&mut self, name: &str) {
        for table in FAMILIES.map(|family| Table { family, name }) {
            if self.kernel.query(&table.get()).is_ok()
                && let Err(error) = self.kernel.commit(&[table.delete()])
            {
                warn!("cannot remove the nftables table `{name}`: {error}");
            }
        }
    }
}

/// Returns the nftables messages that fill the firewall mark table of one address family; none if it is not needed.
fn messages(model: &Model, table: Table<'_>, priority: i32) -> Vec<Message> {
    const CHAIN: &str = "in";
    let (address, offset) = match table.family {
        Family::V4 => (DataType::IPV4_ADDRESS, 16),
        Family::V6 => (DataType::IPV6_ADDRESS, 24),
    };
    let (mut maps, mut rules) = (Vec::new(), Vec::new());
    for (id, protocol, number, map) in [
        (1, Protocol::Tcp, 6, "tcp_map"),
        (2, Protocol::Udp, 17, "udp_map"),
        (3, Protocol::Sctp, 132, "sctp_map"),
    ] {
        let members: Vec<Member> = marked_ranges(model, table.family, protocol)
            .iter()
            .map(|range| member(range, table.family))
            .collect();
        if members.is_empty() {
            continue;
        }
        maps.push(table.interval_map(id, map, [address, PORT], MARK));
        maps.extend(table.add(map, &members));
        let destination = Expressions::default()
            .load_meta(Meta::Protocol)
            .is(&[number])
            .load(Header::Network, offset, address.bytes)
            .append(address.bytes, Header::Transport, 2, PORT.bytes);
        rules.push(table.rule(CHAIN, &destination.mapped_by(map).set_mark().verdict(Verdict::Return)));
    }
    if !rules.is_empty() {
        maps.push(table.base_chain(CHAIN, Hook::Input, priority));
    }
    maps.append(&mut rules);
    maps
}

/// The disjoint address and port ranges of the virtual server groups, with their firewall marks. As in IPVS,
/// a service with a port takes precedence over one for all ports.
fn marked_ranges(model: &Model, family: Family, protocol: Protocol) -> Vec<MarkedRange> {
    let given = &model.global.balancing.marks.given;
    let of_group = |group: &VirtualServerGroup| {
        let mark = given.get(&(group.name.clone(), protocol)).copied();
        let range = move |entry: &GroupEntry| match (entry, mark) {
            (GroupEntry::Range { first, last, port }, Some(mark)) if Family::of(*first) == family => {
                let ports = if *port == 0 { (0, u16::MAX) } else { (*port, *port) };
                Some(MarkedRange { addresses: (number(*first), number(*last)), ports, mark })
            }
            _ => None,
        };
        group.entries.iter().filter_map(range).collect::<Vec<_>>()
    };
    let mut wanted: Vec<MarkedRange> = model.virtual_server_groups.iter().flat_map(of_group).collect();
    wanted.sort_by_key(|range| range.ports.0 != range.ports.1);
    let mut ranges: Vec<MarkedRange> = Vec::with_capacity(wanted.len());
    for range in wanted {
        // nftables rejects overlapping intervals.
        let mut parts = vec![range];
        for taken in &ranges {
            if parts.iter().any(|part| part.overlaps(taken)) {
                parts = parts.iter().flat_map(|part| part.without(taken)).collect();
            }
        }
        ranges.extend(parts);
    }
    ranges
}

impl MarkedRange {
    fn overlaps(&self, other: &Self) -> bool {
        self.addresses.0 <= other.addresses.1
            && other.addresses.0 <= self.addresses.1
            && self.ports.0 <= other.ports.1
            && other.ports.0 <= self.ports.1
    }

    /// The parts of this range that `other` does not cover.
    fn without(&self, other: &Self) -> Vec<Self> {
        if !self.overlaps(other) {
            return vec![*self];
        }
        let ((first, last), (low, high)) = (self.addresses, self.ports);
        let (from, to) = (first.max(other.addresses.0), last.min(other.addresses.1));
        let mut parts = Vec::new();
        if first < from {
            parts.push(Self { addresses: (first, from - 1), ..*self });
        }
        if to < last {
            parts.push(Self { addresses: (to + 1, last), ..*self });
        }
        let shared = Self { addresses: (from, to), ..*self };
        if low < other.ports.0 {
            parts.push(Self { ports: (low, other.ports.0 - 1), ..shared });
        }
        if other.ports.1 < high {
            parts.push(Self { ports: (other.ports.1 + 1, high), ..shared });
        }
        parts
    }
}

fn number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

fn member(range: &MarkedRange, family: Family) -> Member {
    let key = |address: u128, port: u16| {
        let address = address.to_be_bytes();
        let address = match family {
            Family::V4 => &address[12..],
            Family::V6 => &address[..],
        };
        // Each field of a concatenated key is padded to a 4-byte register.
        [address, &port.to_be_bytes(), &[0; 2]].concat()
    };
    let (first, last) = (key(range.addresses.0, range.ports.0), key(range.addresses.1, range.ports.1));
    Member { key: first, last: Some(last), value: Some(range.mark.to_ne_bytes().to_vec()), timeout: None }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::Given;

    use super::*;

    #[test]
    fn a_packet_has_the_mark_of_the_service_that_it_would_go_to() {
        let range = |first: &str, last: &str, port| GroupEntry::Range {
            first: first.parse().unwrap(),
            last: last.parse().unwrap(),
            port,
        };
        let group = |name: &str, entries| VirtualServerGroup { name: name.to_owned(), entries };
        let groups = vec![
            group("all", vec![range("10.0.0.1", "10.0.0.3", 0), range("10.0.0.1", "10.0.0.1", 80)]),
            group("one", vec![range("10.0.0.2", "10.0.0.2", 443), range("fd00::1", "fd00::1", 443)]),
            group("other", vec![range("10.0.0.2", "10.0.0.2", 80)]),
        ];
        let mut model = Model { virtual_server_groups: groups, ..Model::default() };
        let given = [("all", 7), ("one", 8)].map(|(name, mark)| ((name.to_owned(), Protocol::Tcp), mark));
        model.global.balancing.marks.given = Given::from(given);
        let ranges = marked_ranges(&model, Family::V4, Protocol::Tcp);
        let mark = |last: u32, port| {
            let address = u128::from(0x0a00_0000 + last);
            let packet = MarkedRange { addresses: (address, address), ports: (port, port), mark: 0 };
            let found: Vec<u32> =
                ranges.iter().filter(|range| range.overlaps(&packet)).map(|range| range.mark).collect();
            assert!(found.len() <= 1, "{ranges:?}");
            found.first().copied()
        };
        let found =
            [(1, 80), (1, 81), (2, 443), (2, 80), (3, 443), (4, 443)].map(|(last, port)| mark(last, port));
        assert_eq!(found, [Some(7), Some(7), Some(8), Some(7), Some(7), None]);
    }
}
