//! Splits a round of tickles into batches, so that no client and no link gets them too fast.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashMap;

use super::connection::Connection;
use super::list::ConnectionList;

/// 10,000 connections a second. The packets of a batch also fit into the send buffer of one socket.
const PER_BATCH: usize = 100;
/// 400 connections a second. An older Linux sends at most 1,000 challenge ACKs a second, and each tickle may draw one.
const PER_CLIENT: usize = 4;

/// The connections of one round that have yet to get their tickles.
pub struct Pacer {
    /// The connections of each client address. The clients take turns.
    clients: VecDeque<Vec<Connection>>,
}

impl Pacer {
    /// The least time from one batch to the next.
    pub const INTERVAL: Duration = Duration::from_millis(10);

    /// Takes at most [`ConnectionList::MAX_CONNECTIONS`].
    pub fn new(connections: impl Iterator<Item = Connection>) -> Self {
        let mut clients: FxHashMap<IpAddr, Vec<Connection>> = FxHashMap::default();
        for connection in connections.take(ConnectionList::MAX_CONNECTIONS) {
            clients.entry(connection.remote.ip()).or_default().push(connection);
        }
        Self { clients: clients.into_values().collect() }
    }

    pub fn remaining(&self) -> usize {
        self.clients.iter().map(Vec::len).sum()
    }

    /// Returns the next batch, which is empty at the end of the round.
    pub fn next_batch(&mut self) -> Vec<Connection> {
        let mut batch = Vec::new();
        for _ in 0..self.clients.len() {
            let room = PER_CLIENT.min(PER_BATCH - batch.len());
            if room == 0 {
                break;
            }
            let Some(mut connections) = self.clients.pop_front() else { break };
            batch.extend(connections.drain(connections.len().saturating_sub(room)..));
            if !connections.is_empty() {
                self.clients.push_back(connections);
            }
        }
        batch
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use rustc_hash::FxHashSet;

    use super::*;

    /// Returns how long a round takes for `clients` addresses with `each` connections.
    fn duration(clients: u32, each: u16) -> Duration {
        let of_client = |client| {
            let address = Ipv4Addr::from_bits(0x0a00_0001 + client);
            (1..=each).map(move |port| Connection {
                remote: (address, port).into(),
                local: ([192, 0, 2, 100], 80).into(),
            })
        };
        let mut pacer = Pacer::new((0..clients).flat_map(of_client));
        let (total, mut sent, mut time) = (pacer.remaining(), FxHashSet::default(), Duration::ZERO);
        while let batch @ [_, ..] = &pacer.next_batch()[..] {
            sent.extend(batch.iter().copied());
            time += Pacer::INTERVAL;
        }
        assert_eq!(sent.len(), total);
        time
    }

    #[test]
    fn the_rate_is_limited_for_each_client_and_for_all() {
        assert_eq!(duration(1, 4_000), Duration::from_secs(10));
        assert_eq!(duration(20, 500), Duration::from_millis(1250));
        assert_eq!(duration(200, 500), Duration::from_secs(10));
        assert_eq!(duration(300_000, 1), Duration::from_secs(25));
    }
}
