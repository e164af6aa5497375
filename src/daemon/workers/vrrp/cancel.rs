//! Cancels queued additions and announcements of addresses and routes that their instance is releasing.

use std::collections::HashSet;
use std::net::IpAddr;

use vrrpd_model::units::IfIndex;
use vrrpd_proto::vrrp::{Announcement, InterfaceAddress, Routing};

use super::job::{FirstRound, Work};

/// The addresses, or the routes and rules, that an instance is releasing.
pub(super) enum Released<'a> {
    Addresses(HashSet<(IfIndex, IpAddr)>),
    /// Routes and rules, in the order in which they were added.
    Routing(&'a [Routing]),
}

impl<'a> Released<'a> {
    pub(super) fn addresses(gone: &[InterfaceAddress]) -> Self {
        Self::Addresses(gone.iter().map(address_key).collect())
    }

    pub(super) fn routing(gone: &'a [Routing]) -> Self {
        Self::Routing(gone)
    }

    /// Removes the additions and announcements of the released items from `work`. Returns whether any work is
    /// left.
    pub(super) fn cancel_in(&self, work: &mut Work) -> bool {
        match (self, work) {
            (Self::Addresses(gone), Work::Add(addresses, done, news)) => {
                let told = news.as_ref().map_or(*done, |news| news.matched);
                if !addresses[told..].iter().any(|one| gone.contains(&address_key(one))) {
                    return true;
                }
                let stays = |one: &&InterfaceAddress| !gone.contains(&address_key(one));
                let before = addresses[told..*done].iter().filter(stays).count();
                *addresses = addresses[told..].iter().filter(stays).cloned().collect();
                *done = before;
                if let Some(FirstRound { announcements: of, sent: told, matched: seen }) = news {
                    let left = of[*told..].iter().filter(|one| !gone.contains(&(one.interface, one.address)));
                    *of = left.copied().collect();
                    *told = 0;
                    *seen = 0;
                }
                !addresses.is_empty()
            }
            (Self::Addresses(gone), Work::Announce { addresses, done, .. }) => {
                let stays = |one: &&Announcement| !gone.contains(&(one.interface, one.address));
                if !addresses.iter().all(|one| stays(&one)) {
                    *done = addresses[..*done].iter().filter(stays).count();
                    *addresses = addresses.iter().filter(stays).copied().collect();
                }
                !addresses.is_empty()
            }
            (Self::Routing(gone), Work::AddRouting(routing, done)) => {
                let mut gone = gone.iter().peekable();
                let stays: Vec<bool> = routing.iter().map(|one| gone.next_if_eq(&one).is_none()).collect();
                if stays.contains(&false) {
                    let left = routing.iter().zip(&stays).filter(|(_, stays)| **stays);
                    *routing = left.map(|(one, _)| one.clone()).collect();
                    *done = stays[..*done].iter().filter(|stays| **stays).count();
                }
                !routing.is_empty()
            }
            _ => true,
        }
    }
}

/// The identity of an address in the backlog: its interface and its IP address.
pub(super) fn address_key(placed: &InterfaceAddress) -> (IfIndex, IpAddr) {
    (placed.interface, placed.address.prefix.address())
}
