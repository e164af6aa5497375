//! Two random events in a row, on nodes with the lines of the shipped pairs.
//!
//! For faults that a probe sees, and outside a backoff, a node that can serve clients has the VIP within 15 s.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::health::Code;

use super::failover::OUTAGE_LIMIT;
use super::harness::{Cluster, Interruption, Layout, Service, for_adjusted_layouts};
use crate::vrrp::harness::conf::{ms, pick, secs};

const LONGEST_FREEZE: Duration = secs(3);

#[derive(Clone, Copy, Debug)]
enum Fault {
    Firewall,
    LostBackends,
    Service(Service),
    SharedOutage,
    FaultyObserver,
    Interruption(Interruption),
    Freeze,
}

#[derive(Clone, Copy, Debug)]
struct Event {
    fault: Fault,
    node: usize,
    begins: Instant,
    ends: Instant,
}

impl Event {
    fn random(cluster: &mut Cluster, begins: Instant) -> Self {
        let nodes = cluster.layout().nodes;
        let random = cluster.random();
        let interruption = pick(random, &Interruption::ALL);
        let faults = [
            Fault::Firewall,
            Fault::LostBackends,
            Fault::Service(Service::Dead),
            Fault::Service(Service::Hung),
            Fault::SharedOutage,
            Fault::FaultyObserver,
            Fault::Interruption(interruption),
            Fault::Freeze,
        ];
        let longest = pick(random, &[secs(2), secs(20), secs(1000)]);
        Self {
            fault: pick(random, &faults),
            node: random.below(nodes),
            begins,
            ends: begins + random.up_to(longest),
        }
    }

    /// Causes an event that ends by itself.
    fn begin(self, cluster: &mut Cluster) {
        cluster.note(&format!("{self:?}"));
        match self.fault {
            _ if !cluster.is_running(self.node) => {}
            Fault::Interruption(interruption) => cluster.interrupt(self.node, interruption),
            Fault::Freeze => cluster.freeze(self.node, self.ends.since(self.begins).min(LONGEST_FREEZE)),
            _ => {}
        }
    }
}

/// Applies the faults of the events that are in effect.
fn apply_faults(cluster: &mut Cluster, events: &[Event]) {
    let (now, nodes) = (cluster.now(), cluster.layout().nodes);
    cluster.site.broken.clear();
    cluster.site.faulty_observers.clear();
    for node in 0..nodes {
        cluster.set_service(node, Service::Up);
    }

    for event in events.iter().filter(|event| (event.begins..event.ends).contains(&now)) {
        match event.fault {
            Fault::Firewall => cluster.site.broken.extend([event.node]),
            Fault::LostBackends => cluster.site.failing.extend([event.node]),
            Fault::Service(service) => cluster.set_service(event.node, service),
            Fault::SharedOutage => cluster.site.failing.extend(0..nodes),
            Fault::FaultyObserver => cluster.site.faulty_observers.extend([event.node]),
            Fault::Interruption(_) | Fault::Freeze => {}
        }
    }
}

/// Whether no holder serves the clients, although another node could and no backoff is in effect.
fn is_avoidable_outage(cluster: &Cluster) -> bool {
    let nodes = 0..cluster.layout().nodes;
    let can_serve = |node: usize| cluster.is_running(node) && cluster.site.serves_clients(node);
    let is_in_backoff = cluster.holders().iter().any(|node| cluster.warns(*node, Code::FailoverSuspended));
    !cluster.holders().into_iter().any(can_serve) && nodes.into_iter().any(can_serve) && !is_in_backoff
}

#[test]
fn a_node_that_can_serve_clients_has_the_vip_within_15_s() {
    for_adjusted_layouts(70_000, 40, Layout::follow_recipe, |cluster| {
        cluster.tolerate_gap(secs(1));
        cluster.tolerate_overlap(LONGEST_FREEZE + secs(1));
        let first = Event::random(cluster, cluster.now());
        let begins = first.begins + cluster.random().up_to(secs(20));
        let events = [first, Event::random(cluster, begins)];

        let mut changes: Vec<Instant> = events.iter().flat_map(|event| [event.begins, event.ends]).collect();
        let mut waiting = events.to_vec();
        let mut served_at = cluster.now();
        while cluster.now() < begins + secs(45) {
            let now = cluster.now();
            for event in waiting.extract_if(.., |event| event.begins <= now) {
                event.begin(cluster);
            }
            if changes.extract_if(.., |at| *at <= now).count() > 0 {
                apply_faults(cluster, &events);
                // The limit counts from the last event.
                served_at = now;
            }

            cluster.run_for(ms(50));
            if !is_avoidable_outage(cluster) {
                served_at = cluster.now();
            }
            assert!(cluster.now().since(served_at) <= OUTAGE_LIMIT, "the VIP is on {:?}", cluster.holders());
        }
        assert_eq!(cluster.holders().len(), 1);
    });
}
