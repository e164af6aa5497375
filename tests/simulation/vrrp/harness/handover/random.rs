//! Random stops, commands and priority changes on clusters of two or three nodes.

use std::panic::catch_unwind;
use std::time::Duration;

use vrrpd_proto::engine::OperatorAction;
use vrrpd_simulate::lan::{HostState, Random};

use super::super::conf::{ms, secs};
use super::super::seeds::seeds;
use super::cluster::{Cluster, MAINTENANCE, SWITCHOVER, grouped, single};

const EVENTS_PER_PHASE: usize = 8;

pub(crate) fn run(default_seeds: u64) {
    for seed in seeds(default_seeds) {
        assert!(catch_unwind(|| Site::generate(seed).run()).is_ok(), "repeat with SEED={seed}");
    }
}

struct Site {
    cluster: Cluster,
    random: Random,
    preempts: bool,
}

impl Site {
    fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let configuration = [single, grouped][random.below(2)];
        let preemption = ["", "", "nopreempt", "preempt_delay 3"][random.below(4)];
        let timers = ["", "version 3", "version 3\n advert_int 0.2"][random.below(3)];
        let priorities = [[150, 100, 50], [254, 253, 252], [100, 100, 100], [200, 2, 1]][random.below(4)];

        let mut texts = Vec::new();
        for priority in &priorities[..2 + random.below(2)] {
            let keyword = if texts.is_empty() || random.chance(750) { "fast_handover" } else { "" };
            texts.push(configuration(*priority, &format!("{preemption}\n{timers}\n{keyword}")));
        }
        Self { cluster: Cluster::start(seed, &texts), random, preempts: preemption != "nopreempt" }
    }

    fn run(mut self) {
        for _ in 0..EVENTS_PER_PHASE {
            self.run_isolated_event();
        }

        self.cluster.lan.network.loss = [0, 50, 300][self.random.below(3)];
        self.cluster.lan.network.jitter = ms(2);
        self.cluster.lan.lateness = ms(5);
        for _ in 0..EVENTS_PER_PHASE {
            if self.random.chance(200) {
                self.begin_stop();
            }
            self.apply_event();
            let longest = [ms(60), secs(1), secs(5)][self.random.below(3)];
            self.cluster.lan.run_for(self.random.up_to(longest));
        }

        self.recover();
        self.assert_one_permitted_master();
    }

    /// Applies one event to a settled cluster without packet loss.
    fn run_isolated_event(&mut self) {
        let had_master = !self.cluster.holders(51).is_empty();
        self.cluster.lan.observer.clear();
        self.apply_event();
        self.cluster.settle();

        let record = self.cluster.record();
        assert!(self.cluster.holders(51).len() <= 1);
        assert!(record.longest_overlap() <= ms(100), "overlap of {:?}", record.longest_overlap());
        if had_master && self.cluster.lan.hosts().iter().all(|host| host.model().global.has_fast_handover) {
            assert_eq!(record.longest_outage(), Duration::ZERO);
        }
    }

    fn apply_event(&mut self) {
        let node = match self.cluster.holders(51).first() {
            Some(master) if self.random.chance(500) => *master,
            _ => self.random.below(self.cluster.lan.hosts().len()),
        };
        if self.cluster.lan.hosts()[node].state() != HostState::Running {
            return self.cluster.lan.start(node).unwrap();
        }
        match self.random.below(7) {
            0 => drop(self.cluster.stop(node)),
            1 => self.cluster.send(node, SWITCHOVER),
            2 => self.cluster.send(node, MAINTENANCE),
            3 => self.cluster.send(node, OperatorAction::LeaveMaintenance),
            _ => self.cluster.set_penalty(node, [0, 1, 50, 60][self.random.below(4)]),
        }
    }

    /// Begins to stop a master, so that the following events happen during its handover.
    fn begin_stop(&mut self) {
        if let Some(master) = self.cluster.holders(51).first() {
            self.cluster.lan.stop(*master).unwrap();
        }
    }

    /// Ends the packet loss, and returns every node to the election.
    fn recover(&mut self) {
        self.cluster.lan.network.loss = 0;
        self.cluster.settle();
        for node in 0..self.cluster.lan.hosts().len() {
            if self.cluster.lan.hosts()[node].state() != HostState::Running {
                self.cluster.lan.start(node).unwrap();
            }
            self.cluster.send(node, OperatorAction::LeaveMaintenance);
        }
        self.cluster.settle();
    }

    fn assert_one_permitted_master(&self) {
        let holders = self.cluster.holders(51);
        let [master] = holders[..] else { panic!("the VIP is on {holders:?}") };
        let hosts = self.cluster.lan.hosts();
        let elected = hosts[master].engine().unwrap().instances().next().unwrap().election().priority();
        for (node, host) in hosts.iter().enumerate() {
            for instance in host.engine().unwrap().instances() {
                assert_eq!(instance.is_master(), node == master, "node {node}");
                assert_eq!(self.cluster.holders(instance.settings().vrid.get()), [master]);
                assert!(
                    !self.preempts || instance.election().priority() <= elected,
                    "node {node} must preempt"
                );
            }
        }
    }
}
