//! The MAC address table of the switch that connects the simulated hosts.

use std::collections::BTreeMap;

use vrrpd_model::units::MacAddr;

/// A MAC address on one network segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Station {
    pub(super) segment: usize,
    pub(super) mac: MacAddr,
}

/// A learning switch. Its entries do not age, but are removed when their port loses its link.
#[derive(Debug, Default)]
pub(super) struct Switch {
    /// The host that has last sent a frame from each address.
    hosts: BTreeMap<Station, usize>,
}

impl Switch {
    /// Records the source address of a frame from `host`. Returns whether the table has changed.
    pub(super) fn learn(&mut self, source: Station, host: usize) -> bool {
        self.hosts.insert(source, host) != Some(host)
    }

    /// Whether a frame for `destination` is sent to `host`. A frame for an unknown address is flooded.
    pub(super) fn forwards_to(&self, destination: Station, host: usize) -> bool {
        self.hosts.get(&destination).is_none_or(|learned| *learned == host)
    }

    /// Removes the addresses that were learned from `host` on `segment`.
    pub(super) fn flush_port(&mut self, segment: usize, host: usize) {
        self.hosts.retain(|station, learned| station.segment != segment || *learned != host);
    }
}
