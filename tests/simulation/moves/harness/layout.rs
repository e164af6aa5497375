//! The seeded layout of a cluster, and the configuration file of each node.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use vrrpd_simulate::lan::Random;

use super::SECOND;
use crate::forecast::config::listener;
use crate::vrrp::harness::conf::{ms, pick, secs};

/// The instance with the client probe. In a sync group, `VI_1` follows it.
pub(super) const INSTANCE: &str = "VI_0";
/// The number of the instance that prefers the second node.
const CROSSED: usize = 2;
pub(super) const CROSSED_VIP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 200));

/// Why the first node is MASTER.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ranking {
    Highest,
    /// The second node has the same priority, but has started later.
    Equal,
    /// The second node has a higher priority, but is on hold after a switchover.
    PeerOnHold,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Preemption {
    AtOnce,
    Delayed,
    Never,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Layout {
    /// The value of `SEED` that repeats the run.
    #[allow(dead_code, reason = "a failed run prints it")]
    seed: u64,
    pub(super) random_seed: u64,
    pub(crate) nodes: usize,
    pub(crate) ranking: Ranking,
    preemption: Preemption,
    pub(crate) advert_int: Duration,
    has_group: bool,
    has_fast_handover: bool,
    pub(crate) has_drain: bool,
    pub(crate) has_drain_script: bool,
    pub(crate) has_scripts: bool,
    /// Whether a broken node lets the probe time out, instead of refusing its connection.
    pub(crate) is_failure_silent: bool,
    /// The nodes whose probes lack `failover`.
    pub(crate) without_word: &'static [usize],
    /// Whether the service also listens on each node's own address.
    pub(crate) has_own_tests: bool,
    /// Whether other hosts than the nodes send requests.
    pub(crate) has_clients: bool,
    /// Whether the instances have a `probe` line.
    is_ranked: bool,
    /// Whether a further instance prefers the second node.
    pub(crate) is_crossed: bool,
    /// The timing options of the client probe.
    timing: &'static str,
}

impl Layout {
    pub(super) fn new(seed: u64, first: u64) -> Self {
        let random = &mut Random::new(first + seed);
        let mut layout = Self {
            seed,
            random_seed: random.draw(),
            nodes: pick(random, &[2, 2, 3]),
            ranking: pick(random, &[Ranking::Highest, Ranking::Equal, Ranking::PeerOnHold]),
            preemption: pick(
                random,
                &[Preemption::AtOnce, Preemption::AtOnce, Preemption::Delayed, Preemption::Never],
            ),
            advert_int: pick(random, &[secs(1), secs(1), ms(100)]),
            has_group: random.chance(300),
            has_fast_handover: random.chance(500),
            has_drain: random.chance(300),
            has_drain_script: false,
            has_scripts: random.chance(250),
            is_failure_silent: random.chance(500),
            without_word: if random.chance(250) { &[SECOND] } else { &[] },
            has_own_tests: random.chance(700),
            has_clients: random.chance(700),
            is_ranked: random.chance(500),
            is_crossed: random.chance(250),
            timing: "",
        };
        layout.is_ranked &= layout.preemption != Preemption::Never;
        layout
    }

    /// Gives the nodes the lines and the timing of the shipped pairs.
    pub(crate) fn follow_recipe(&mut self) {
        if self.preemption == Preemption::Never {
            self.preemption = Preemption::AtOnce;
        }
        self.is_ranked = true;
        self.advert_int = ms(100);
        self.has_fast_handover = true;
        self.has_scripts = false;
        self.without_word = &[];
        self.timing = " interval 1 timeout 2";
    }

    /// Returns how long the rate limit of a `probe` line delays the announcement of a second VIP.
    pub(crate) fn announcement_delay(self) -> Duration {
        if self.is_ranked && (self.has_group || self.is_crossed) { ms(300) } else { Duration::ZERO }
    }

    /// Returns the names of the checks of the `probe` lines.
    pub(super) fn checks(self) -> Vec<String> {
        let instances = [0].into_iter().chain(self.is_crossed.then_some(CROSSED)).filter(|_| self.is_ranked);
        instances.map(|index| format!("VI_{index}/probe")).collect()
    }

    /// Makes the first node one that takes the VIPs from any other.
    pub(crate) fn make_first_preempt(&mut self) {
        self.ranking = Ranking::Highest;
        if self.preemption == Preemption::Never {
            self.preemption = Preemption::AtOnce;
        }
    }

    /// Returns the VIP of each instance.
    pub(super) fn vips(self) -> Vec<IpAddr> {
        (0..=u8::from(self.has_group)).map(|index| IpAddr::from([10, 0, 0, 100 + index])).collect()
    }

    pub(super) fn text(self, node: usize) -> String {
        let nodes: Vec<String> = (0..self.nodes).map(|node| listener(node).to_string()).collect();
        let drain = if self.has_drain { "drain_connections 30\n" } else { "" };
        let mut text = format!(
            "global_defs {{\nmetrics {}\nnodes {}\nfast_handover {}\n{drain}}}\n",
            listener(node),
            nodes.join(" "),
            self.has_fast_handover
        );

        for (index, vip) in self.vips().into_iter().enumerate() {
            text += &self.instance(node, index, vip);
        }
        if self.is_crossed {
            text += &self.instance(node, CROSSED, CROSSED_VIP);
        }
        if self.has_group {
            text += "vrrp_sync_group G {\ngroup {\nVI_0\nVI_1\n}\n}\n";
        }
        text
    }

    fn instance(self, node: usize, index: usize, vip: IpAddr) -> String {
        let mut lines = match self.preemption {
            Preemption::AtOnce => String::new(),
            Preemption::Delayed => "preempt_delay 5\n".to_owned(),
            Preemption::Never => "nopreempt\n".to_owned(),
        };
        if self.is_ranked && matches!(index, 0 | CROSSED) {
            lines += "probe tcp 127.0.0.1:80\n";
        }
        if index == 0 {
            let word = if self.without_word.contains(&node) { "" } else { " failover" };
            lines += &format!("client_probe http://{vip}/{}{word}\n", self.timing);
            if self.has_scripts {
                lines += "notify_master /bin/true\n";
            }
            if self.has_drain_script {
                lines += "notify_drain /bin/true\n";
            }
        }

        let priorities = match self.ranking {
            _ if index == CROSSED => [100, 150, 50],
            Ranking::Highest => [150, 100, 50],
            Ranking::Equal => [100, 100, 50],
            Ranking::PeerOnHold => [100, 150, 50],
        };
        format!(
            "vrrp_instance VI_{index} {{\nstate BACKUP\ninterface eth0\nversion 3\nvirtual_router_id {}\n\
             priority {}\nadvert_int {}\n{lines}virtual_ipaddress {{\n{vip}/24\n}}\n}}\n",
            51 + index,
            priorities[node],
            self.advert_int.as_secs_f64()
        )
    }
}
