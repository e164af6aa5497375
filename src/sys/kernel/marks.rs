//! Firewall marks for groups of virtual servers (`nftables_ipvs`): the table is keepalived's.
//!
//! IPVS then has one service for a group, however many addresses that has.

use std::io;
use std::net::IpAddr;

use tracing::{info, warn};
use vrrpd_model::config::virtual_server::{GroupEntry, Protocol};
use vrrpd_model::config::{Model, VirtualServerGroup};
use vrrpd_model::units::Family;

use super::netlink::Refusal;
use super::nftables::{
    Expressions, Header, Hook, Member, Message, Meta, Notices, SetOf, Table, Transactions, Verdict,
};

/// How nft prints them.
const IPV4_ADDRESS: SetOf = SetOf { bytes: 4, printed_as: 7, native: false };
const IPV6_ADDRESS: SetOf = SetOf { bytes: 16, printed_as: 8, native: false };
const PORT: SetOf = SetOf { bytes: 2, printed_as: 13, native: false };
const MARK: SetOf = SetOf { bytes: 4, printed_as: 19, native: true };

const FAMILIES: [Family; 2] = [Family::V4, Family::V6];

/// Packets with one mark: addresses and ports from the first to the last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Area {
    addresses: (u128, u128),
    ports: (u16, u16),
    mark: u32,
}

/// What is in the table of each family.
type Contents = [Vec<Message>; 2];

/// The table, in the network namespace in which this was opened.
pub struct Marks {
    kernel: Transactions,
    notices: Notices,
    /// Its name, and what is to be in it.
    wanted: Option<(String, Contents)>,
    /// The same of what is there.
    standing: Option<(String, Contents)>,
}

impl Marks {
    /// Needs the runtime that will wait for notices.
    ///
    /// # Errors
    /// The kernel's refusal of a netlink socket.
    pub fn open() -> io::Result<Self> {
        Ok(Self { kernel: Transactions::new()?, notices: Notices::new()?, wanted: None, standing: None })
    }

    /// From the next [`Self::settle`] on packets are marked as `model` says.
    pub fn want(&mut self, model: &Model) {
        let marks = &model.global.balancing.marks;
        let name = marks.table.as_ref().filter(|_| !marks.given.is_empty());
        self.wanted = name.map(|name| {
            let contents = FAMILIES.map(|family| messages(model, Table { family, name }, marks.priority));
            (name.clone(), contents)
        });
    }

    /// Brings the table to what is wanted; one of that name that a predecessor left is replaced.
    ///
    /// # Errors
    /// The kernel's refusal; the next call tries again.
    pub fn settle(&mut self) -> Result<(), Refusal> {
        if self.wanted == self.standing {
            return Ok(());
        }
        let before = self.standing.take();
        let Some((name, wanted)) = self.wanted.clone() else {
            before.iter().for_each(|(name, _)| self.remove_table(name));
            return Ok(());
        };
        let before = before.and_then(|(old, contents)| {
            let is_same = old == name;
            if !is_same {
                self.remove_table(&old);
            }
            is_same.then_some(contents)
        });
        for (nth, family) in FAMILIES.into_iter().enumerate() {
            let table = Table { family, name: &name };
            if before.as_ref().is_some_and(|before| before[nth] == wanted[nth]) {
                continue;
            }
            if !wanted[nth].is_empty() {
                // Deleting what is not there would be an error.
                let begin = [table.create(), table.delete(), table.create()];
                self.kernel.commit(&[&begin[..], &wanted[nth]].concat())?;
            } else if self.kernel.ask(&table.get()).is_ok() {
                self.kernel.commit(&[table.delete()])?;
            }
        }
        self.standing = Some((name, wanted));
        Ok(())
    }

    /// Waits until somebody else has removed some of it (`nft flush ruleset`); [`Self::settle`] puts it back. Cancel-safe.
    ///
    /// # Errors
    /// The kernel's refusal to tell more.
    pub async fn removed(&mut self) -> io::Result<()> {
        let Some((name, _)) = &self.standing else { return std::future::pending().await };
        self.notices.removal(name, Some(self.kernel.port())).await?;
        info!("somebody removed firewall marks from the nftables table `{name}`; they are put back");
        self.standing = None;
        Ok(())
    }

    /// Deletes the table.
    pub fn remove(&mut self) {
        if let Some((name, _)) = self.standing.take() {
            self.remove_table(&name);
        }
    }

    /// Deletes the table of a predecessor.
    pub fn remove_table(&mut self, name: &str) {
        for table in FAMILIES.map(|family| Table { family, name }) {
            if self.kernel.ask(&table.get()).is_ok()
                && let Err(error) = self.kernel.commit(&[table.delete()])
            {
                warn!("the nftables table `{name}` stays behind: {error}");
            }
        }
    }
}

/// What is in the table of one family; nothing when none is needed.
fn messages(model: &Model, table: Table<'_>, priority: i32) -> Vec<Message> {
    const CHAIN: &str = "in";
    let (address, offset) = match table.family {
        Family::V4 => (IPV4_ADDRESS, 16),
        Family::V6 => (IPV6_ADDRESS, 24),
    };
    let (mut maps, mut rules) = (Vec::new(), Vec::new());
    for (id, protocol, number, map) in [
        (1, Protocol::Tcp, 6, "tcp_map"),
        (2, Protocol::Udp, 17, "udp_map"),
        (3, Protocol::Sctp, 132, "sctp_map"),
    ] {
        let members: Vec<Member> =
            areas(model, table.family, protocol).iter().map(|area| member(area, table.family)).collect();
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
        maps.push(table.hooked_chain(CHAIN, Hook::Input, priority));
    }
    maps.append(&mut rules);
    maps
}

/// Which packets get which mark. As in the table of IPVS, a service with a port goes before one for all ports.
fn areas(model: &Model, family: Family, protocol: Protocol) -> Vec<Area> {
    let given = &model.global.balancing.marks.given;
    let of_group = |group: &VirtualServerGroup| {
        let mark = given.get(&(group.name.clone(), protocol)).copied();
        let area = move |entry: &GroupEntry| match (entry, mark) {
            (GroupEntry::Range { first, last, port }, Some(mark)) if Family::of(*first) == family => {
                let ports = if *port == 0 { (0, u16::MAX) } else { (*port, *port) };
                Some(Area { addresses: (number(*first), number(*last)), ports, mark })
            }
            _ => None,
        };
        group.entries.iter().filter_map(area).collect::<Vec<_>>()
    };
    let mut wanted: Vec<Area> = model.virtual_server_groups.iter().flat_map(of_group).collect();
    wanted.sort_by_key(|area| area.ports.0 != area.ports.1);
    let mut areas: Vec<Area> = Vec::with_capacity(wanted.len());
    for area in wanted {
        // nftables refuses what overlaps.
        let parts = areas.iter().fold(vec![area], |parts, taken| {
            if parts.iter().any(|part| part.overlaps(taken)) {
                parts.iter().flat_map(|part| part.without(taken)).collect()
            } else {
                parts
            }
        });
        areas.extend(parts);
    }
    areas
}

impl Area {
    fn overlaps(&self, other: &Self) -> bool {
        self.addresses.0 <= other.addresses.1
            && other.addresses.0 <= self.addresses.1
            && self.ports.0 <= other.ports.1
            && other.ports.0 <= self.ports.1
    }

    /// What is left of it beside another one.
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

fn member(area: &Area, family: Family) -> Member {
    let key = |address: u128, port: u16| {
        let address = address.to_be_bytes();
        let address = match family {
            Family::V4 => &address[12..],
            Family::V6 => &address[..],
        };
        // Each part begins at a register of four bytes.
        [address, &port.to_be_bytes(), &[0; 2]].concat()
    };
    let (first, last) = (key(area.addresses.0, area.ports.0), key(area.addresses.1, area.ports.1));
    Member { key: first, last: Some(last), value: Some(area.mark.to_ne_bytes().to_vec()) }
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
        let areas = areas(&model, Family::V4, Protocol::Tcp);
        let mark = |last: u32, port| {
            let address = u128::from(0x0a00_0000 + last);
            let packet = Area { addresses: (address, address), ports: (port, port), mark: 0 };
            let found: Vec<u32> =
                areas.iter().filter(|area| area.overlaps(&packet)).map(|area| area.mark).collect();
            assert!(found.len() <= 1, "{areas:?}");
            found.first().copied()
        };
        let found =
            [(1, 80), (1, 81), (2, 443), (2, 80), (3, 443), (4, 443)].map(|(last, port)| mark(last, port));
        assert_eq!(found, [Some(7), Some(7), Some(8), Some(7), Some(7), None]);
    }
}
