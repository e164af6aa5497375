//! Addresses that the kernel removes by itself unless they are given more time: they go also when every process that looks
//! after them hangs or is dead.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use rtnetlink::packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::InterfaceAddress;

use super::{AddressError, Addresses, message};
use crate::kernel::holders::Holder;

/// The kernel was seen to remove addresses up to 1.07 s late.
const LATENESS: Duration = Duration::from_millis(1_200);
/// Addresses that are given time in one go: adverts are due in between.
const SLICE: usize = 16;

/// The time of one holder, and what there is of it.
#[derive(Debug, Default)]
struct Limit {
    /// `None` is for ever.
    ends: Option<Instant>,
    placed: VecDeque<Placed>,
    /// So many of the first have yet to be given that time.
    waiting: usize,
}

#[derive(Debug)]
struct Placed {
    address: InterfaceAddress,
    /// The kernel gives it no time, which was said.
    is_refused: bool,
}

impl Limit {
    /// Whole seconds that an address has.
    fn left(&self, now: Instant) -> Option<u32> {
        let left = self.ends?.since(now).saturating_sub(LATENESS).as_secs();
        // None of 0 can be added. Whoever runs removes it before that.
        Some(u32::try_from(left).unwrap_or(u32::MAX).max(1))
    }
}

/// Holders whose addresses have an end.
#[derive(Debug, Default)]
pub(super) struct Expiries(HashMap<Holder, Limit>);

impl Expiries {
    /// Whole seconds that an address of this holder has; `None` is for ever.
    pub(super) fn left(&self, now: Instant, holder: Holder) -> Option<u32> {
        self.0.get(&holder)?.left(now)
    }

    pub(super) fn added(&mut self, holder: Holder, placed: &[InterfaceAddress]) {
        let Some(limit) = self.0.get_mut(&holder) else { return };
        for new in placed {
            if limit.placed.iter().all(|known| known.address != *new) {
                limit.placed.push_back(Placed { address: new.clone(), is_refused: false });
            }
        }
    }

    pub(super) fn removed(&mut self, holder: Holder, gone: &[InterfaceAddress]) {
        let Some(limit) = self.0.get_mut(&holder) else { return };
        limit.placed.retain(|placed| !gone.contains(&placed.address));
        if limit.waiting > 0 {
            // Who they were is not known.
            limit.waiting = limit.placed.len();
        }
    }

    /// Some were added without an end that may have one.
    pub(super) fn give_all_again(&mut self) {
        self.0.values_mut().for_each(|limit| limit.waiting = limit.placed.len());
    }
}

impl Addresses {
    /// Has the kernel remove what is added for `holder` from now on, or has been since the first call, shortly before `ends`,
    /// unless it is told another time until then. `None` takes that back. [`Self::give_time`] tells it of what is there.
    pub fn expire(&mut self, holder: Holder, ends: Option<Instant>) {
        let limit = self.expiries.0.entry(holder).or_default();
        (limit.ends, limit.waiting) = (ends, limit.placed.len());
        if ends.is_none() && limit.placed.is_empty() {
            self.expiries.0.remove(&holder);
        }
    }

    /// Whether [`Self::give_time`] has something to do.
    pub fn owes_time(&self) -> bool {
        self.expiries.0.values().any(|limit| limit.waiting > 0)
    }

    /// Tells the kernel the end of the next few addresses; answers what it refuses and has not refused before.
    pub fn give_time(&mut self, now: Instant) -> Vec<AddressError> {
        let next = self.expiries.0.iter_mut().find(|(_, limit)| limit.waiting > 0);
        let Some((holder, limit)) = next else { return Vec::new() };
        let (holder, left, count) = (*holder, limit.left(now), limit.waiting.min(SLICE));
        limit.waiting -= count;
        let mut few: Vec<Placed> = limit.placed.drain(..count).collect();
        let messages = few.iter().map(|placed| message::to_add_for(&placed.address, left));
        let messages = messages.map(RouteNetlinkMessage::NewAddress);
        let answers = self.requests.perform(messages, NLM_F_CREATE | NLM_F_REPLACE);
        let mut news = Vec::new();
        for (placed, answer) in few.iter_mut().zip(answers) {
            let was_refused = std::mem::replace(&mut placed.is_refused, answer.is_err());
            news.extend(answer.err().filter(|_| !was_refused).map(AddressError::Add));
        }
        limit.placed.extend(few);
        if limit.ends.is_none() && limit.waiting == 0 {
            self.expiries.0.remove(&holder);
        }
        news
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_proto::engine::InstanceId;

    use super::*;

    #[test]
    fn an_address_is_gone_before_the_store_gives_it_to_others() {
        let at = |ms| Instant::ZERO + Duration::from_millis(ms);
        let holder = Some(InstanceId(1));
        let mut expiries = Expiries::default();
        assert_eq!(expiries.left(at(0), holder), None);
        expiries.0.insert(holder, Limit { ends: Some(at(6_000)), ..Limit::default() });
        for (now, left) in [(0, 4), (800, 4), (801, 3), (3_800, 1), (4_000, 1)] {
            assert_eq!(expiries.left(at(now), holder), Some(left), "{now}");
            // The kernel is up to 1.07 s late.
            assert!(now + u64::from(left) * 1_000 + 1_070 < 6_000 + 100, "{now}");
        }
        assert_eq!(expiries.left(at(0), Some(InstanceId(2))), None);
    }
}
