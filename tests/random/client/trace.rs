//! The client's samples during one event, and the outages that they show.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use super::Sample;
use crate::topology::{Node, Server};

/// The last samples of an event show its final state. This is one round of the scheduler with the highest weights.
const FINAL_SAMPLES: usize = 6;

#[derive(Default)]
pub(crate) struct Trace(Vec<Sample>);

impl Trace {
    pub(super) fn push(&mut self, sample: Sample) {
        self.0.push(sample);
    }

    /// Returns the longest time between two samples, which grows when the machine is overloaded.
    pub(crate) fn resolution(&self) -> Option<Duration> {
        self.0.iter().map(|sample| sample.duration).max()
    }

    pub(crate) fn reaches_vip(&self, vip: IpAddr) -> bool {
        self.0.last().is_some_and(|sample| matches!(sample.replies.get(&vip), Some(Some(_))))
    }

    /// Returns the time for which the VIP had no reply from a node that was ready at the time of the request.
    pub(crate) fn vip_outage(&self, vip: IpAddr, is_ready: impl Fn(Node, Duration) -> bool) -> Duration {
        self.duration_of(|sample| match sample.replies.get(&vip) {
            Some(Some(node)) => !is_ready(*node, sample.time),
            Some(None) => true,
            // A reload added the VIP later.
            None => false,
        })
    }

    /// Counts how often a reply came from another node than the previous one.
    pub(crate) fn moves(&self, vip: IpAddr) -> usize {
        let nodes: Vec<Node> = self.0.iter().filter_map(|sample| *sample.replies.get(&vip)?).collect();
        nodes.windows(2).filter(|pair| pair[0] != pair[1]).count()
    }

    pub(crate) fn timeline(&self, vip: IpAddr) -> Vec<String> {
        let node = |sample: &Sample| sample.replies.get(&vip).copied().flatten();
        let periods = self.0.chunk_by(|earlier, later| node(earlier) == node(later));
        periods.map(|period| format!("{:.2?} {:?}", period[0].time, node(&period[0]))).collect()
    }

    pub(crate) fn reaches_virtual_server(&self) -> bool {
        self.final_servers().count() == FINAL_SAMPLES
    }

    pub(crate) fn virtual_server_outage(&self) -> Duration {
        self.duration_of(|sample| sample.accepted_by.is_none())
    }

    pub(crate) fn servers_in_use(&self) -> BTreeSet<Server> {
        self.final_servers().collect()
    }

    fn final_servers(&self) -> impl Iterator<Item = Server> {
        self.0.iter().rev().take(FINAL_SAMPLES).filter_map(|sample| sample.accepted_by)
    }

    fn duration_of(&self, condition: impl Fn(&Sample) -> bool) -> Duration {
        self.0.iter().filter(|sample| condition(sample)).map(|sample| sample.duration).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::SECOND;
    use crate::topology::SERVICE_ADDRESS as VIP;

    #[test]
    fn a_gap_is_an_outage_and_only_another_node_is_a_move() {
        let replies = [Some(Node::A), None, Some(Node::A), None, Some(Node::B)];
        let sample = |node| Sample { duration: SECOND, replies: [(VIP, node)].into(), ..Sample::default() };
        let trace = Trace(replies.map(sample).into());

        assert!(trace.reaches_vip(VIP));
        assert_eq!(trace.moves(VIP), 1);
        assert_eq!(trace.vip_outage(VIP, |_, _| true), 2 * SECOND);
        assert_eq!(trace.vip_outage(VIP, |node, _| node == Node::A), 3 * SECOND);
    }

    #[test]
    fn a_virtual_server_that_still_uses_a_failed_real_server_is_unreachable() {
        let sample = |accepted_by| Sample { duration: SECOND, accepted_by, ..Sample::default() };
        let mut trace = Trace([None, Some(Server::R1)].repeat(4).into_iter().map(sample).collect());
        assert!(!trace.reaches_virtual_server());

        trace.0.extend([Some(Server::R2); FINAL_SAMPLES].map(sample));
        assert!(trace.reaches_virtual_server());
        assert_eq!(trace.servers_in_use(), [Server::R2].into());
        assert_eq!(trace.virtual_server_outage(), 4 * SECOND);
    }
}
