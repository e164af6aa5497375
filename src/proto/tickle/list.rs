//! The list of connections that a node serves at `/v1/connections`.
//!
//! Nodes of different versions read each other's lists, so the fields and their order must not change. Clients' addresses
//! are personal data, and no `Debug` output has them.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use super::connection::Connection;

/// The two ports at the start of a record.
const PORTS_LEN: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionList {
    /// Differs from that of the node's other lists.
    id: u64,
    /// The VIPs whose link is down on the node, so that it can neither serve nor reset their connections.
    without_link: Vec<IpAddr>,
    vips: Vec<VipClients>,
}

/// The connections to one VIP.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VipClients {
    vip: IpAddr,
    /// For each connection the local port, the client's port and the client's address, in network byte order.
    #[serde(with = "serde_bytes")]
    records: Vec<u8>,
}

/// Why a list from another node is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidList {
    #[error("it is truncated or malformed")]
    Malformed,
    #[error("it has more than {} connections", ConnectionList::MAX_CONNECTIONS)]
    TooLarge,
}

impl ConnectionList {
    pub const MAX_CONNECTIONS: usize = 250_000;
    /// Limit on an encoded list with its HTTP header. An IPv6 connection takes 20 bytes.
    pub const MAX_LEN: usize = 6 << 20;

    /// Lists the first [`Self::MAX_CONNECTIONS`] of `connections`.
    pub fn new(id: u64, without_link: Vec<IpAddr>, connections: &[Connection]) -> Self {
        let mut by_vip: BTreeMap<IpAddr, Vec<u8>> = BTreeMap::new();
        for Connection { remote, local } in connections.iter().take(Self::MAX_CONNECTIONS) {
            let records = by_vip.entry(local.ip()).or_default();
            records.extend_from_slice(&local.port().to_be_bytes());
            records.extend_from_slice(&remote.port().to_be_bytes());
            match remote.ip() {
                IpAddr::V4(client) => records.extend_from_slice(&client.octets()),
                IpAddr::V6(client) => records.extend_from_slice(&client.octets()),
            }
        }
        let vips = by_vip.into_iter().map(|(vip, records)| VipClients { vip, records }).collect();
        Self { id, without_link, vips }
    }

    /// Checks a list that another node has sent.
    pub fn validate(&self) -> Result<(), InvalidList> {
        if self.vips.iter().any(|clients| clients.records.len() % clients.record_len() != 0) {
            return Err(InvalidList::Malformed);
        }
        if self.vips.iter().map(VipClients::count).sum::<usize>() > Self::MAX_CONNECTIONS {
            return Err(InvalidList::TooLarge);
        }
        Ok(())
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    pub fn without_link(&self) -> &[IpAddr] {
        &self.without_link
    }

    pub fn into_vips(self) -> Vec<VipClients> {
        self.vips
    }
}

impl VipClients {
    pub fn vip(&self) -> IpAddr {
        self.vip
    }

    fn record_len(&self) -> usize {
        PORTS_LEN + if self.vip.is_ipv4() { size_of::<u32>() } else { size_of::<u128>() }
    }

    fn count(&self) -> usize {
        self.records.len() / self.record_len()
    }

    /// Iterates over the connections, except those that no client can have.
    pub fn connections(&self) -> impl Iterator<Item = Connection> {
        self.records.chunks_exact(self.record_len()).filter_map(|record| self.parse(record))
    }

    fn parse(&self, record: &[u8]) -> Option<Connection> {
        let (local_port, rest) = record.split_first_chunk()?;
        let (remote_port, address) = rest.split_first_chunk()?;
        let client = match <[u8; 4]>::try_from(address) {
            Ok(octets) => IpAddr::from(octets),
            Err(_) => IpAddr::from(<[u8; 16]>::try_from(address).ok()?),
        };
        let is_unicast = !client.is_multicast() && !client.is_unspecified() && !client.is_loopback();
        is_unicast.then(|| Connection {
            remote: SocketAddr::new(client, u16::from_be_bytes(*remote_port)),
            local: SocketAddr::new(self.vip, u16::from_be_bytes(*local_port)),
        })
    }
}

impl fmt::Debug for VipClients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} connections to {}", self.count(), self.vip)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connection(remote: &str, local: &str) -> Connection {
        Connection { remote: remote.parse().unwrap(), local: local.parse().unwrap() }
    }

    #[test]
    fn only_unicast_clients_come_back_and_none_is_printed() {
        let real = [
            connection("192.0.2.9:4000", "192.0.2.100:80"),
            connection("[2001:db8::9]:1", "[2001:db8::1]:2"),
        ];
        let forged = [connection("224.0.0.1:1", "192.0.2.100:80"), connection("[::1]:1", "[2001:db8::1]:2")];
        let list = ConnectionList::new(1, Vec::new(), &[real, forged].concat());
        assert_eq!(list.validate(), Ok(()));
        assert!(format!("{list:?}").contains("[2 connections to 192.0.2.100, 2 connections to 2001:db8::1]"));
        assert_eq!(list.into_vips().iter().flat_map(VipClients::connections).collect::<Vec<_>>(), real);
    }

    #[test]
    fn a_node_lists_no_more_than_another_accepts() {
        let many = vec![connection("192.0.2.9:4000", "192.0.2.100:80"); ConnectionList::MAX_CONNECTIONS + 1];
        let mut list = ConnectionList::new(1, Vec::new(), &many);
        assert_eq!(list.validate(), Ok(()));
        list.vips[0].records.extend([0; 7]);
        assert_eq!(list.validate(), Err(InvalidList::Malformed));
        list.vips[0].records.push(0);
        assert_eq!(list.validate(), Err(InvalidList::TooLarge));
    }
}
