//! A bounded summary of the adverts seen at one point of the host. It keeps no authentication data.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Vrid, WirePriority};
use vrrpd_proto::packet::Datagram;
use vrrpd_proto::packet::vrrp::{is_carp, is_garbled, is_incomplete, peek, stated_interval, vrid};

/// Maximum number of flows in a log: 255 VRIDs in both families on 32 links.
const MAX_FLOWS: usize = 16_384;
/// Maximum number of flows with one VRID, so that a flood from many addresses does not displace other VRIDs.
const MAX_FLOWS_PER_VRID: usize = 2048;
/// Maximum number of addresses in all flows of a log. Each advert of a flood may list 255.
const MAX_ADDRESSES: usize = 8 * MAX_FLOWS;

/// Adverts, grouped by sender and virtual router.
#[derive(Clone, Debug, Default)]
pub struct AdvertLog {
    flows: BTreeMap<Vrid, BTreeMap<FlowKey, Flow>>,
    /// The senders of CARP adverts, with the host ID in place of the VRID.
    carp: BTreeSet<FlowKey>,
    len: usize,
    address_count: usize,
    is_incomplete: bool,
}

/// What the adverts of one flow have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FlowKey {
    pub interface: IfIndex,
    pub vrid: Vrid,
    pub source: IpAddr,
    pub destination: IpAddr,
    /// Whether the adverts have an IPsec authentication header.
    pub uses_ah: bool,
}

/// The number of adverts in one flow, and the time and contents of the last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flow {
    pub count: u32,
    pub last: Duration,
    pub version: u8,
    pub priority: WirePriority,
    pub interval: Duration,
    pub addresses: Vec<IpAddr>,
}

impl AdvertLog {
    /// Records a packet. One that is not an advert, is too short, has a wrong checksum or is for VRID 0 is ignored.
    pub fn record(&mut self, at: Duration, interface: IfIndex, datagram: &Datagram<'_>) {
        let Ok(vrid) = vrid(datagram.payload) else { return };
        let Datagram { source, destination, .. } = *datagram;
        let key = FlowKey { interface, vrid, source, destination, uses_ah: datagram.sealed.is_some() };
        if is_carp(datagram) && self.carp.len() < MAX_FLOWS {
            self.carp.insert(key);
        }

        let Some((priority, listing)) = peek(datagram) else { return };
        let version = datagram.payload.first().map_or(0, |first| first >> 4);
        if !matches!(version, 2 | 3)
            || is_incomplete(datagram)
            || (destination.is_multicast() && is_garbled(datagram))
        {
            return;
        }
        let flows = self.flows.entry(vrid).or_default();
        let old = flows.get(&key);
        let address_count = self.address_count - old.map_or(0, |flow| flow.addresses.len()) + listing.count();
        let is_full = self.len >= MAX_FLOWS || flows.len() >= MAX_FLOWS_PER_VRID;
        if address_count > MAX_ADDRESSES || (old.is_none() && is_full) {
            self.is_incomplete = true;
            return;
        }
        self.address_count = address_count;
        self.len += usize::from(old.is_none());
        let count = old.map_or(1, |flow| flow.count.saturating_add(1));
        let (interval, addresses) = (stated_interval(datagram), listing.iter().collect());
        flows.insert(key, Flow { count, last: at, version, priority, interval, addresses });
    }

    /// Iterates over all flows, ordered by VRID.
    pub fn iter(&self) -> impl Iterator<Item = (&FlowKey, &Flow)> {
        self.flows.values().flatten()
    }

    /// Iterates over the senders of CARP adverts.
    pub fn carp_senders(&self) -> impl Iterator<Item = &FlowKey> {
        self.carp.iter()
    }

    /// Iterates over the flows with one VRID.
    pub fn with_vrid(&self, vrid: Vrid) -> impl Iterator<Item = (&FlowKey, &Flow)> {
        self.flows.get(&vrid).into_iter().flatten()
    }

    /// Records that packets were lost, for example because a socket buffer overflowed.
    pub fn mark_incomplete(&mut self) {
        self.is_incomplete = true;
    }

    /// Whether some adverts were not recorded, so that the absence of one proves nothing.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_long_adverts_fills_a_log_only_if_its_senders_differ() {
        let advert = [&[0x31, 51, 100, 255, 0, 100, 0, 0][..], &[10; 4 * 255]].concat();
        let log_of = |senders: u32| {
            let mut log = AdvertLog::default();
            for number in 0..1_000 {
                let source = (number % senders).to_be_bytes().into();
                let datagram = Datagram::new(source, [10, 0, 0, 1].into(), &advert);
                log.record(Duration::ZERO, IfIndex::new(2).unwrap(), &datagram);
            }
            (log.iter().count(), log.is_incomplete())
        };
        assert_eq!(log_of(2), (2, false));
        assert_eq!(log_of(1_000), (MAX_ADDRESSES / 255, true));
    }
}
