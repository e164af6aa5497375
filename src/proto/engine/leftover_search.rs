//! Searches for the VIPs that a silent master has left behind, as a killed daemon does.
//!
//! The kernel of that host still answers for the VIPs, but sends nothing by itself. The new master therefore probes for
//! each VIP. Switches with ARP inspection disable a port above 15 packets a second, so all instances share one pace.

use std::time::Duration;

use rustc_hash::FxHashSet;
use vrrpd_model::units::Instant;

use super::instances::InstanceTable;
use crate::vrrp::{InstanceId, Slot};

/// Time from the takeover to the first probe. A master that is still running has shown itself by then.
const FIRST_PROBE_DELAY: Duration = Duration::from_millis(1_250);
/// Time between two probes of the search, on the whole node.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The search pauses while this many instances suspect another host, because each of them probes once a second.
const MAX_SUSPICIONS: usize = 3;

/// The pace of the search. Each instance records its own progress.
#[derive(Debug, Default)]
pub(super) struct LeftoverSearch {
    searching: FxHashSet<InstanceId>,
    /// `None` if no instance is searching.
    next_turn: Option<Instant>,
}

impl LeftoverSearch {
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.next_turn
    }

    /// Starts the search for the VIPs of `members`, which have just taken over from a silent master.
    pub(super) fn begin(&mut self, now: Instant, members: &[Slot], instances: &mut InstanceTable) {
        for member in members {
            instances[*member].begin_leftover_search();
            self.searching.insert(instances.id(*member));
        }
        self.next_turn = Some(now + FIRST_PROBE_DELAY);
    }

    /// Records that an instance has sent its last probe, has left MASTER or was removed.
    pub(super) fn end(&mut self, id: InstanceId) {
        if self.searching.remove(&id) && self.searching.is_empty() {
            *self = Self::default();
        }
    }

    /// Returns the instance that sends the next probe, if one is due. The instances take turns.
    pub(super) fn take_turn(&mut self, now: Instant, instances: &InstanceTable) -> Option<Slot> {
        if self.next_turn? > now {
            return None;
        }
        self.next_turn = Some(now + PROBE_INTERVAL);

        let suspicions = instances.iter().filter(|instance| instance.suspects_other_holder(now)).count();
        if suspicions >= MAX_SUSPICIONS
            || instances.iter().any(|instance| instance.is_near_takeover_burst(now))
        {
            return None;
        }

        let ready = instances.slots().filter(|slot| instances[*slot].may_probe_for_leftover(now));
        ready.min_by_key(|slot| instances[*slot].leftover_probes_sent())
    }
}
