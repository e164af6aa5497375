//! Turns the observations of outages into records for the history, and adds the connections that are reset to them.

use std::net::IpAddr;

use rustc_hash::FxHashMap;
use vrrpd_control::nodes::OutageRecord;
use vrrpd_proto::engine::{Engine, InstanceId, Interruption};

use crate::daemon::process::wall_clock;

/// The number of TCP connections that have been reset on each VIP.
pub(super) type ResetCounts = FxHashMap<IpAddr, u64>;

#[derive(Default)]
pub(super) struct OutageRecorder {
    /// The last record of each instance since it entered or left MASTER. Resets can follow it by many seconds.
    latest: FxHashMap<InstanceId, OutageRecord>,
    /// The new and the updated records.
    unsent: Vec<(InstanceId, OutageRecord)>,
    /// The number of connections reset since this process started.
    connections_reset: u64,
}

impl OutageRecorder {
    pub(super) fn add(&mut self, interruptions: Vec<(InstanceId, Interruption)>) {
        if interruptions.is_empty() {
            return;
        }
        let unix_at_zero = wall_clock::unix_at_zero();
        for (id, interruption) in interruptions {
            let Some(record) = OutageRecord::new(interruption, unix_at_zero) else {
                self.forget(id);
                continue;
            };
            self.unsent.push((id, record.clone()));
            self.latest.insert(id, record);
        }
    }

    /// Keeps later resets from being attributed to the last record of an instance.
    pub(super) fn forget(&mut self, id: InstanceId) {
        self.latest.remove(&id);
    }

    pub(super) fn add_resets(&mut self, mut counts: ResetCounts, engine: &Engine) {
        if counts.is_empty() {
            return;
        }
        self.connections_reset += counts.values().sum::<u64>();
        for (id, instance) in engine.ids().zip(engine.instances()) {
            let vips = instance.settings().all_addresses();
            let count = vips.filter_map(|vip| counts.remove(&vip.prefix.address())).sum();
            if let Some(record) = self.latest.get_mut(&id).filter(|_| count > 0) {
                record.add_resets(count);
                self.unsent.push((id, record.clone()));
            }
        }
    }

    pub(super) fn take_unsent(&mut self) -> Vec<(InstanceId, OutageRecord)> {
        std::mem::take(&mut self.unsent)
    }

    pub(super) fn connections_reset(&self) -> u64 {
        self.connections_reset
    }
}
