//! Virtual IPs with a limited lifetime (`valid_lft`). The kernel removes them unless they are renewed, even
//! if all of vrrpd's processes hang or die.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use netlink_packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::InterfaceAddress;

use super::message;
use crate::kernel::netlink::{NetlinkError, Requests};
use crate::kernel::owners::OwnerId;

/// Safety margin for address lifetimes: the kernel has been measured to remove expired addresses up to 1.07 s
/// late.
const KERNEL_DELAY: Duration = Duration::from_millis(1_200);
/// Number of addresses renewed in one step, so that adverts can be sent between steps.
const SLICE: usize = 16;

/// The virtual IPs of one instance, and the time at which they expire.
#[derive(Debug, Default)]
struct Limit {
    /// When the virtual IPs of an instance expire; `None` means never.
    ends: Option<Instant>,
    addresses: VecDeque<Placed>,
    /// Number of entries at the front of `addresses` whose lifetime (`valid_lft`) must still be updated in the kernel.
    pending: usize,
}

#[derive(Debug)]
struct Placed {
    address: InterfaceAddress,
    /// The kernel rejected the last lifetime update of this address, and the error has been reported.
    is_refused: bool,
}

impl Limit {
    /// The `valid_lft` to set on an address now, in whole seconds.
    fn lifetime(&self, now: Instant) -> Option<u32> {
        let left = self.ends?.since(now).saturating_sub(KERNEL_DELAY).as_secs();
        // The kernel rejects a lifetime of 0. A running vrrpd removes the address in time anyway.
        Some(u32::try_from(left).unwrap_or(u32::MAX).max(1))
    }
}

/// The virtual IPs with a limited lifetime, by the instance that owns them.
#[derive(Debug, Default)]
pub(super) struct Expiries(HashMap<OwnerId, Limit>);

impl Expiries {
    /// The lifetime in whole seconds for an address of `owner`; `None` means forever.
    pub(super) fn lifetime(&self, now: Instant, owner: OwnerId) -> Option<u32> {
        self.0.get(&owner)?.lifetime(now)
    }

    pub(super) fn added(&mut self, owner: OwnerId, placed: &[InterfaceAddress]) {
        let Some(limit) = self.0.get_mut(&owner) else { return };
        for new in placed {
            if limit.addresses.iter().all(|found| found.address != *new) {
                limit.addresses.push_back(Placed { address: new.clone(), is_refused: false });
            }
        }
    }

    pub(super) fn removed(&mut self, owner: OwnerId, gone: &[InterfaceAddress]) {
        let Some(limit) = self.0.get_mut(&owner) else { return };
        limit.addresses.retain(|placed| !gone.contains(&placed.address));
        if limit.pending > 0 {
            // It is unknown which of the remaining addresses were pending.
            limit.pending = limit.addresses.len();
        }
    }

    /// Queues a lifetime update for every virtual IP. A retried addition may have added some without their lifetime.
    pub(super) fn mark_all_pending(&mut self) {
        for limit in self.0.values_mut() {
            limit.pending = limit.addresses.len();
        }
    }

    /// Sets when the virtual IPs of the instance `owner` expire, and queues an update of their lifetimes in the kernel.
    pub(super) fn set(&mut self, owner: OwnerId, ends: Option<Instant>) {
        let limit = self.0.entry(owner).or_default();
        limit.ends = ends;
        limit.pending = limit.addresses.len();
        if ends.is_none() && limit.addresses.is_empty() {
            self.0.remove(&owner);
        }
    }

    pub(super) fn has_pending(&self) -> bool {
        self.0.values().any(|limit| limit.pending > 0)
    }

    /// Updates the lifetime (`valid_lft`) of the next few virtual IPs that need it. Returns only new errors: an address
    /// whose previous update also failed is not reported again.
    pub(super) fn renew(&mut self, now: Instant, requests: &mut Requests) -> Vec<NetlinkError> {
        let next = self.0.iter_mut().find(|(_, limit)| limit.pending > 0);
        let Some((owner, limit)) = next else { return Vec::new() };
        let (owner, left, count) = (*owner, limit.lifetime(now), limit.pending.min(SLICE));
        limit.pending -= count;
        let mut batch: Vec<Placed> = limit.addresses.drain(..count).collect();
        let messages = batch.iter().map(|placed| message::to_add_with_lifetime(&placed.address, left));
        let messages = messages.map(RouteNetlinkMessage::NewAddress);
        let results = requests.perform(messages, NLM_F_CREATE | NLM_F_REPLACE);
        let mut errors = Vec::new();
        for (placed, result) in batch.iter_mut().zip(results) {
            let was_refused = std::mem::replace(&mut placed.is_refused, result.is_err());
            errors.extend(result.err().filter(|_| !was_refused));
        }
        limit.addresses.extend(batch);
        if limit.ends.is_none() && limit.pending == 0 {
            self.0.remove(&owner);
        }
        errors
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_proto::engine::InstanceId;

    use super::*;

    #[test]
    fn address_expires_before_its_etcd_lease() {
        let at = |ms| Instant::ZERO + Duration::from_millis(ms);
        let owner = Some(InstanceId(1));
        let mut expiries = Expiries::default();
        assert_eq!(expiries.lifetime(at(0), owner), None);
        expiries.0.insert(owner, Limit { ends: Some(at(6_000)), ..Limit::default() });
        for (now, left) in [(0, 4), (800, 4), (801, 3), (3_800, 1), (4_000, 1)] {
            assert_eq!(expiries.lifetime(at(now), owner), Some(left), "{now}");
            // The kernel removes addresses up to 1.07 s late.
            assert!(now + u64::from(left) * 1_000 + 1_070 < 6_000 + 100, "{now}");
        }
        assert_eq!(expiries.lifetime(at(0), Some(InstanceId(2))), None);
    }
}
