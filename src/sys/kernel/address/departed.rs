//! Addresses that were given up, until they were seen to be gone: one that stays is held by two nodes.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::units::{Backoff, IfIndex, Instant};
use vrrpd_proto::vrrp::InterfaceAddress;

/// What has to be looked for, and when; at most what is configured.
#[derive(Debug, Default)]
pub(super) struct Departed {
    waiting: HashMap<(IfIndex, IpAddr), InterfaceAddress>,
    backoff: Backoff,
    /// `None` is at once.
    at: Option<Instant>,
}

impl Departed {
    /// It was given up just now.
    pub(super) fn push(&mut self, placed: &InterfaceAddress) {
        self.waiting.insert(key(placed), placed.clone());
        self.at = None;
    }

    /// It is wanted again.
    pub(super) fn forget(&mut self, placed: &InterfaceAddress) {
        if !self.waiting.is_empty() {
            self.waiting.remove(&key(placed));
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        (!self.waiting.is_empty()).then_some(self.at.unwrap_or(Instant::ZERO))
    }

    pub(super) fn take(&mut self) -> HashMap<(IfIndex, IpAddr), InterfaceAddress> {
        std::mem::take(&mut self.waiting)
    }

    /// All were gone.
    pub(super) fn rest(&mut self) {
        self.backoff.reset();
    }

    /// Some were not: puts the next look off; answers whether that is news.
    pub(super) fn put_off(&mut self, now: Instant) -> bool {
        let is_news = self.backoff.is_fresh();
        self.at = Some(now + self.backoff.next_pause());
        is_news
    }
}

fn key(placed: &InterfaceAddress) -> (IfIndex, IpAddr) {
    (placed.interface, placed.address.prefix.address())
}
