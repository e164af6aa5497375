//! Packet loss that hits the same packets in two runs, although one of them sends more.

use std::collections::BTreeMap;

use vrrpd_simulate::lan::{Flow, LossModel, Random};

/// Loses random packets, but never two of one flow in a row. Loss alone therefore causes no failover.
#[derive(Debug)]
pub(crate) struct SingleLosses {
    seed: u64,
    /// Packets lost per thousand.
    rate: u64,
    loses_releases: bool,
    flows: BTreeMap<Flow, FlowState>,
}

#[derive(Debug)]
struct FlowState {
    random: Random,
    has_lost_last: bool,
}

impl SingleLosses {
    pub(crate) fn new(seed: u64, rate: u64) -> Self {
        Self { seed, rate, loses_releases: true, flows: BTreeMap::new() }
    }

    /// Makes every priority 0 advert arrive.
    pub(super) fn spare_releases(&mut self) {
        self.loses_releases = false;
    }
}

impl LossModel for SingleLosses {
    fn loses(&mut self, flow: Flow) -> bool {
        if matches!(flow, Flow::Releases { .. }) && !self.loses_releases {
            return false;
        }
        let state = self
            .flows
            .entry(flow)
            .or_insert_with(|| FlowState { random: random_for(self.seed, flow), has_lost_last: false });
        state.has_lost_last = !state.has_lost_last && state.random.chance(self.rate);
        state.has_lost_last
    }
}

/// Returns a generator that depends on nothing but `seed` and `flow`.
fn random_for(seed: u64, flow: Flow) -> Random {
    let mut random = Random::new(seed);
    for byte in format!("{flow:?}").bytes() {
        random = Random::new(random.draw() ^ u64::from(byte));
    }
    random
}
