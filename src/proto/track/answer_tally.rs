//! Counts how many other hosts a master answers at the addresses at which another node's client probe fails.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rustc_hash::FxHashSet;
use vrrpd_model::units::Instant;

use super::client_run::ProbePath;

/// The samples that count are those within this time before the newest one.
const WINDOW: Duration = Duration::from_secs(5);
/// For how long the samples count after the last client has been seen.
const VALIDITY: Duration = Duration::from_secs(60);

/// A TCP SYN, a SYN-ACK or a UDP datagram that this host has received or sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SeenPacket {
    pub local: SocketAddr,
    pub remote: SocketAddr,
    pub is_outgoing: bool,
}

#[derive(Debug, Default)]
pub struct AnswerTally {
    samples: VecDeque<Sample>,
}

/// The packets of one destination since the previous sample.
#[derive(Debug)]
struct Sample {
    at: Instant,
    destination: SocketAddr,
    requests: usize,
    answers: usize,
}

impl AnswerTally {
    /// Counts the `packets` that have been seen since the last call. `failed` are the paths of the failing probes, whose
    /// own packets show nothing about other hosts. Neither do those of an address for which `is_own` holds.
    pub fn record(
        &mut self,
        now: Instant,
        failed: &[ProbePath],
        packets: &[SeenPacket],
        is_own: impl Fn(IpAddr) -> bool,
    ) {
        let destinations: FxHashSet<SocketAddr> = failed.iter().map(|path| path.destination).collect();
        let is_client =
            |address: IpAddr| failed.iter().all(|path| path.source != address) && !is_own(address);

        for &destination in &destinations {
            // A packet is seen once on each of a stack of interfaces, such as a VLAN on a bond.
            let mut distinct = FxHashSet::default();
            for packet in packets {
                if packet.local == destination && is_client(packet.remote.ip()) {
                    distinct.insert(packet);
                }
            }
            if !distinct.is_empty() {
                let answers = distinct.iter().filter(|packet| packet.is_outgoing).count();
                self.samples.push_back(Sample {
                    at: now,
                    destination,
                    requests: distinct.len() - answers,
                    answers,
                });
            }
        }

        let newest = self.samples.back().map_or(now, |sample| sample.at);
        self.samples.retain(|sample| {
            destinations.contains(&sample.destination)
                && newest.since(sample.at) <= WINDOW
                && now.since(sample.at) <= VALIDITY
        });
    }

    /// Whether clients have been seen, and most have got an answer at each address that they have used.
    pub fn answers_most(&self) -> bool {
        !self.samples.is_empty() && self.samples.iter().all(|sample| self.answers_most_at(sample.destination))
    }

    fn answers_most_at(&self, destination: SocketAddr) -> bool {
        let (mut requests, mut answers) = (0, 0);
        for sample in self.samples.iter().filter(|sample| sample.destination == destination) {
            requests += sample.requests;
            answers += sample.answers;
        }
        2 * answers > requests
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VIP: &str = "192.0.2.100:80";
    const VIP6: &str = "[2001:db8::100]:80";

    fn exchange(client: &str, server: &str, is_answered: bool) -> Vec<SeenPacket> {
        let request = SeenPacket {
            local: server.parse().unwrap(),
            remote: client.parse().unwrap(),
            is_outgoing: false,
        };
        if is_answered { vec![request, SeenPacket { is_outgoing: true, ..request }] } else { vec![request] }
    }

    fn record(tally: &mut AnswerTally, second: u64, exchanges: &[Vec<SeenPacket>]) -> bool {
        let path = |source: &str, destination: &str| ProbePath {
            source: source.parse().unwrap(),
            destination: destination.parse().unwrap(),
        };
        let failed = [path("192.0.2.2", VIP), path("2001:db8::2", VIP6)];
        let is_own = |address| address == IpAddr::from([192, 0, 2, 1]);
        tally.record(Instant::ZERO + Duration::from_secs(second), &failed, &exchanges.concat(), is_own);
        tally.answers_most()
    }

    #[test]
    fn only_other_hosts_at_the_probed_addresses_count() {
        let client = exchange("192.0.2.9:1", VIP, true);
        for (exchanges, expected) in [
            (vec![], false),
            (vec![client.clone()], true),
            (vec![exchange("192.0.2.2:1", VIP, true), exchange("192.0.2.1:1", VIP, true)], false),
            (vec![exchange("192.0.2.9:1", "192.0.2.100:22", true)], false),
            (vec![client.clone(), exchange("192.0.2.2:1", VIP, false)], true),
            (vec![client.clone(), client.clone(), exchange("192.0.2.9:2", VIP, false)], false),
            (vec![client.clone(), exchange("[2001:db8::9]:1", VIP6, false)], false),
        ] {
            assert_eq!(record(&mut AnswerTally::default(), 0, &exchanges), expected, "{exchanges:?}");
        }
    }

    #[test]
    fn a_rare_client_counts_for_a_minute_or_until_the_next_one() {
        let mut tally = AnswerTally::default();
        let answered = [exchange("192.0.2.9:1", VIP, true), exchange("192.0.2.9:2", VIP, true)];
        assert!(record(&mut tally, 0, &answered));
        assert!(record(&mut tally, 60, &[]));
        assert!(!record(&mut tally, 61, &[]));

        assert!(record(&mut tally, 70, &answered));
        assert!(!record(&mut tally, 80, &[exchange("192.0.2.9:3", VIP, false)]));
    }
}
