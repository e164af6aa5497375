//! Where instances listen, and whom a packet is for.

use std::cmp::Reverse;
use std::time::Duration;

use vrrpd_model::config::Transport;
use vrrpd_model::units::{Instant, Vrid};

use super::engine::{Engine, Router};
use super::{Action, Listen, ListenTo, assess};
use crate::packet::{Datagram, vrrp::vrid};
use crate::vrrp::{self, StepDown};

/// How long to wait before a socket that could not be opened is tried again.
const LISTEN_RETRY: Duration = Duration::from_secs(1);

/// Whom a packet is for.
enum Addressee {
    Here(usize),
    /// Another socket has got it as well, for an instance that it fits better.
    Elsewhere,
    Nobody,
}

/// How well a unicast packet fits an instance; of several the best one gets it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// To another address of this host, from a router on the link. It may be a peer that speaks from another address than we
    /// know; anybody there could as well write to the address that our adverts leave from, so nobody gains anything.
    Neighbour,
    /// To another address of this host, from a peer.
    Peer,
    /// To the address that our adverts leave from.
    ToSource,
    /// The same, from a peer.
    PeerToSource,
}

impl Engine {
    pub(super) fn packet(
        &mut self,
        now: Instant,
        listen: Listen,
        datagram: &Datagram<'_>,
        out: &mut Vec<Action>,
    ) {
        let Ok(vrid) = vrid(datagram.payload) else {
            self.malformed += 1;
            return;
        };
        match self.addressee(listen, vrid, datagram) {
            Addressee::Here(slot) => {
                let how = StepDown::Silent;
                self.order_member(now, slot, how, out, |instance, orders| {
                    instance.hear(now, datagram, orders)
                });
            }
            Addressee::Elsewhere => {}
            Addressee::Nobody => self.stranger(now, vrid, datagram, out),
        }
    }

    /// Whether an instance has just heard what it heard last, and that concerns nobody else.
    pub(super) fn only_hear_again(&mut self, now: Instant, listen: Listen, datagram: &Datagram<'_>) -> bool {
        let addressee = vrid(datagram.payload).map(|vrid| self.addressee(listen, vrid, datagram));
        let Ok(Addressee::Here(slot)) = addressee else { return false };
        let is_heard = !self.has_more_to_look_after()
            && !self.is_split(slot)
            && self.routers[slot].instance.hear_again(now, datagram);
        if is_heard {
            self.reschedule(slot);
        }
        is_heard
    }

    fn addressee(&self, listen: Listen, vrid: Vrid, datagram: &Datagram<'_>) -> Addressee {
        let slots = self.index.by_vrid.get(&vrid).map(Vec::as_slice).unwrap_or_default();
        let here = |slot: &usize| self.routers[*slot].listen == Some(listen);
        if let ListenTo::Group(_) = listen.to {
            return slots.iter().copied().find(here).map_or(Addressee::Nobody, Addressee::Here);
        }
        if datagram.destination.is_multicast() {
            return Addressee::Elsewhere;
        }
        // Instances may share a VRID, and a socket for all interfaces hears what one for a single interface does.
        let hears = |slot: &usize| {
            let like = |other: Listen| Listen { interface: listen.interface, ..other } == listen;
            self.routers[*slot].listen.is_some_and(like)
        };
        let fits = slots.iter().filter(|slot| hears(slot));
        let fits = fits.filter_map(|slot| Some((self.fit(*slot, datagram)?, here(slot), Reverse(*slot))));
        match fits.max() {
            Some((_, true, Reverse(slot))) => Addressee::Here(slot),
            Some((_, false, _)) => Addressee::Elsewhere,
            None => Addressee::Nobody,
        }
    }

    /// How well a packet fits a unicast instance, `None` when that may not hear it.
    fn fit(&self, slot: usize, datagram: &Datagram<'_>) -> Option<Fit> {
        let instance = &self.routers[slot].instance;
        let Transport::Unicast(unicast) = &instance.settings().transport else { return None };
        let is_peer = unicast.peers.iter().any(|peer| peer.address == datagram.source);
        if instance.source() == Some(datagram.destination) {
            return Some(if is_peer { Fit::PeerToSource } else { Fit::ToSource });
        }
        let may_be_ours = !self.index.virtual_addresses.contains_key(&datagram.destination)
            && self.interfaces.holding(datagram.source).is_none();
        match is_peer {
            _ if !may_be_ours => None,
            true => Some(Fit::Peer),
            false => (!unicast.check_source && datagram.is_from_the_link()).then_some(Fit::Neighbour),
        }
    }

    pub(super) fn listen_failed(&mut self, now: Instant, listen: Listen, out: &mut Vec<Action>) {
        self.listeners.remove(&listen);
        for slot in 0..self.routers.len() {
            if self.routers[slot].listen == Some(listen) {
                self.routers[slot].listen = None;
                self.routers[slot].listen_retry_at = Some(now + LISTEN_RETRY);
                self.reassess(now, slot, out);
            }
        }
    }

    /// The instance stays in FAULT until [`Event::Listening`] says that the new attempt went well.
    pub(super) fn listen_again(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        self.routers[slot].listen_retry_at = Some(now + LISTEN_RETRY);
        out.extend(self.wanted(slot).map(Action::Listen));
    }

    pub(super) fn listening(&mut self, now: Instant, listen: Listen, out: &mut Vec<Action>) {
        // Open already: whoever takes it up must not order it again.
        self.listeners.entry(listen).or_insert(0);
        for slot in 0..self.routers.len() {
            if self.routers[slot].listen_retry_at.is_some() && self.wanted(slot) == Some(listen) {
                self.routers[slot].listen_retry_at = None;
                self.reassess(now, slot, out);
            }
        }
        if self.listeners.get(&listen) == Some(&0) {
            self.listeners.remove(&listen);
            out.push(Action::Unlisten(listen));
        }
    }

    /// Where the instance in `slot` would listen if it could.
    fn wanted(&self, slot: usize) -> Option<Listen> {
        let path = self.assess(slot).path?;
        Some(assess::listen(self.routers[slot].instance.settings(), &path))
    }

    /// Who can be heard follows the path; a socket stays open while anybody listens there.
    pub(super) fn set_listen(
        &mut self,
        slot: usize,
        conditions: &vrrp::Circumstances,
        out: &mut Vec<Action>,
    ) {
        let router = &mut self.routers[slot];
        let wanted = match (&conditions.path, router.listen_retry_at) {
            (Some(path), None) => Some(assess::listen(router.instance.settings(), path)),
            _ => None,
        };
        let before = std::mem::replace(&mut router.listen, wanted);
        if before == wanted {
            return;
        }
        if let Some(listen) = wanted {
            let count = self.listeners.entry(listen).or_insert_with(|| {
                out.push(Action::Listen(listen));
                0
            });
            *count += 1;
        }
        before.into_iter().for_each(|listen| self.unlisten(listen, out));
        self.size_buffer(slot, out);
    }

    /// The instances of one socket share its buffer: what they ask for adds up.
    pub(super) fn size_buffer(&self, slot: usize, out: &mut Vec<Action>) {
        let asks = |router: &Router| router.instance.settings().receive_buffer;
        if let (Some(listen), Some(_)) = (self.routers[slot].listen, asks(&self.routers[slot])) {
            let there = self.routers.iter().filter(|router| router.listen == Some(listen));
            let bytes = there.filter_map(asks).fold(0, u32::saturating_add);
            out.push(Action::ReceiveBuffer(listen, bytes));
        }
    }

    pub(super) fn unlisten(&mut self, listen: Listen, out: &mut Vec<Action>) {
        let Some(count) = self.listeners.get_mut(&listen) else { return };
        *count -= 1;
        if *count == 0 {
            self.listeners.remove(&listen);
            out.push(Action::Unlisten(listen));
        }
    }
}
