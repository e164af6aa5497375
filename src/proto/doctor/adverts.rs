//! A bounded summary of the adverts seen at one point of the host. It keeps no authentication data.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Vrid, WirePriority};

use crate::packet::Datagram;
use crate::packet::vrrp::{glance, is_garbled, stated_interval, vrid};

/// Maximum number of flows in a log: 255 VRIDs in both families on 32 links. With 255 addresses each they take 70 MB.
const MAX_FLOWS: usize = 16_384;
/// Maximum number of flows with one VRID, so that a flood from many addresses does not displace other VRIDs.
const MAX_FLOWS_PER_VRID: usize = 2048;

/// Adverts, grouped by sender and virtual router.
#[derive(Clone, Debug, Default)]
pub struct AdvertLog {
    flows: BTreeMap<Vrid, BTreeMap<FlowKey, Flow>>,
    len: usize,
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
    pub sealed: bool,
}

/// The number and times of the adverts of one flow, and the contents of the last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flow {
    pub count: u32,
    pub first: Duration,
    pub last: Duration,
    pub version: u8,
    pub priority: WirePriority,
    pub interval: Duration,
    pub addresses: Vec<IpAddr>,
}

impl AdvertLog {
    /// Records a packet. One that is not an advert, has a wrong checksum or is for VRID 0 is ignored.
    pub fn record(&mut self, at: Duration, interface: IfIndex, datagram: &Datagram<'_>) {
        let (Ok(vrid), Some((priority, listing))) = (vrid(datagram.payload), glance(datagram)) else { return };
        let version = datagram.payload.first().map_or(0, |first| first >> 4);
        if !matches!(version, 2 | 3) || (datagram.destination.is_multicast() && is_garbled(datagram)) {
            return;
        }
        let Datagram { source, destination, .. } = *datagram;
        let key = FlowKey { interface, vrid, source, destination, sealed: datagram.sealed.is_some() };
        let flows = self.flows.entry(vrid).or_default();
        let (count, first) = match flows.get(&key) {
            Some(flow) => (flow.count.saturating_add(1), flow.first),
            None if self.len >= MAX_FLOWS || flows.len() >= MAX_FLOWS_PER_VRID => {
                self.is_incomplete = true;
                return;
            }
            None => {
                self.len += 1;
                (1, at)
            }
        };
        let (interval, addresses) = (stated_interval(datagram), listing.iter().collect());
        flows.insert(key, Flow { count, first, last: at, version, priority, interval, addresses });
    }

    /// Iterates over all flows, ordered by VRID.
    pub fn iter(&self) -> impl Iterator<Item = (&FlowKey, &Flow)> {
        self.flows.values().flatten()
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
