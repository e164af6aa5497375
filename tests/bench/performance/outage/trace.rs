//! A client's requests and replies, and the outage that they show.

use std::ops::Range;
use std::time::Duration;

use crate::pair::Node;

/// A later reply counts as lost. Otherwise, requests that are queued for address resolution would hide an outage.
/// Linux repeats an ARP request after a second, and a busy guest delays replies by up to 300 ms.
const UDP_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Trace {
    udp: Vec<UdpRequest>,
    tcp: Vec<TcpReply>,
}

struct UdpRequest {
    sent: Duration,
    answered_by: Option<Node>,
}

struct TcpReply {
    received: Duration,
    node: Node,
}

impl Trace {
    /// Returns the sequence number of the request.
    pub(super) fn record_udp_request(&mut self, sent: Duration) -> usize {
        self.udp.push(UdpRequest { sent, answered_by: None });
        self.udp.len() - 1
    }

    pub(super) fn record_udp_reply(&mut self, sequence: usize, node: Node, received: Duration) {
        let request = &mut self.udp[sequence];
        if received <= request.sent + UDP_TIMEOUT {
            request.answered_by = Some(node);
        }
    }

    pub(super) fn record_tcp_reply(&mut self, node: Node, received: Duration) {
        self.tcp.push(TcpReply { received, node });
    }

    /// Returns whether `node` has replied over both protocols after `since`.
    pub(super) fn has_replies(&self, node: Node, since: Duration) -> bool {
        let mut recent = self.udp.iter().rev().take_while(|request| request.sent > since);
        self.tcp.last().is_some_and(|reply| reply.node == node && reply.received > since)
            && recent.any(|request| request.answered_by == Some(node))
    }

    /// Adds up the time from each lost UDP request of `period` to the next request.
    pub(super) fn udp_outage(&self, period: &Range<Duration>) -> Duration {
        let mut outage = Duration::ZERO;
        for (request, next) in self.udp.iter().zip(self.udp.iter().skip(1)) {
            if request.answered_by.is_none() && period.contains(&request.sent) {
                outage += next.sent - request.sent;
            }
        }
        outage
    }

    /// Returns the longest time between two UDP requests. A shorter outage may have gone unnoticed.
    pub(super) fn resolution(&self, period: &Range<Duration>) -> Duration {
        longest_gap(self.udp.iter().map(|request| request.sent), period)
    }

    pub(super) fn longest_tcp_gap(&self, period: &Range<Duration>) -> Duration {
        longest_gap(self.tcp.iter().map(|reply| reply.received), period)
    }
}

fn longest_gap(times: impl Iterator<Item = Duration>, period: &Range<Duration>) -> Duration {
    let mut longest = Duration::ZERO;
    let mut previous = period.start;
    for time in times.filter(|time| period.contains(time)) {
        longest = longest.max(time - previous);
        previous = time;
    }
    longest.max(period.end - previous)
}
