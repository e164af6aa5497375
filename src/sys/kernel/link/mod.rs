//! What the kernel tells of interfaces and their addresses.
//!
//! Owns the subscription to link and address notices and a table of what was told. In: the kernel's notices.
//! Out: [`Fact`]s, each one a difference to what was told before; never the echo of our own removals.
//! Never here: what a fact leads to, changes of links or addresses.

mod sweep;
mod table;

use std::collections::VecDeque;
use std::io;

use sweep::Removed;
use table::Table;
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::NetlinkBuffers;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::{Link, LinkAddress};

use super::address::OwnRemovals;
use super::netlink::{
    Notice, Requests, Rereading, Subscription, address_of, link_of, messages, request_addresses,
    request_link, request_links,
};

/// Links and addresses of both families.
const GROUPS: i32 = libc::RTMGRP_LINK | libc::RTMGRP_IPV4_IFADDR | libc::RTMGRP_IPV6_IFADDR;

/// Notices that are read together: what is due must not wait for a flood of them.
const NOTICES_AT_ONCE: usize = 1024;

/// Something that is no longer as it was told before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// An interface exists or changed.
    Link(Link),
    /// An interface is gone.
    LinkGone(IfIndex),
    /// An address exists or changed.
    Address(LinkAddress),
    /// An address is gone, and not because [`super::Addresses`] removed it.
    AddressGone(LinkAddress),
    /// An address is gone because the kernel removed it with the first one of its subnet.
    AddressSwept(LinkAddress),
}

/// Follows links and addresses.
pub struct Monitor {
    subscription: Subscription,
    requests: Requests,
    table: Table,
    own: OwnRemovals,
    removed: Removed,
    facts: VecDeque<Fact>,
    rereading: Rereading,
}

impl Monitor {
    /// Subscribes, then reads what exists: all links, then all addresses, in the kernel's order.
    ///
    /// `own` is the value that [`super::Addresses`] was given. Needs the runtime that will wait for facts.
    ///
    /// # Errors
    /// The kernel's refusal of a netlink socket or of its tables.
    pub async fn start(own: OwnRemovals) -> io::Result<(Self, Vec<Fact>)> {
        let mut monitor = Self {
            subscription: Subscription::new(GROUPS.cast_unsigned())?,
            requests: Requests::new()?,
            table: Table::default(),
            own,
            removed: Removed::default(),
            facts: VecDeque::new(),
            rereading: Rereading::of("all links and addresses"),
        };
        monitor.resynchronise()?;
        let initial = monitor.facts.drain(..).collect();
        Ok((monitor, initial))
    }

    /// Room for what the kernel tells.
    pub fn set_receive_buffer(&self, buffers: &NetlinkBuffers) {
        self.subscription.set_receive_buffer(buffers.notices);
        self.requests.set_receive_buffer(buffers.requests);
    }

    /// Waits for the next fact. Cancel-safe.
    ///
    /// # Errors
    /// The runtime's when it shuts down.
    pub async fn next(&mut self) -> io::Result<Fact> {
        loop {
            if let Some(fact) = self.facts.pop_front() {
                return Ok(fact);
            }
            // Only then a look at the socket: the worker asks at every turn.
            tokio::select! {
                readable = self.subscription.readable() => readable?,
                () = self.rereading.due() => {}
            }
            if let Some(fact) = self.try_next() {
                return Ok(fact);
            }
        }
    }

    /// The next fact that is known already.
    pub fn try_next(&mut self) -> Option<Fact> {
        while self.facts.is_empty() {
            self.removed.forget();
            if !self.read() {
                return None;
            }
            self.sort_out();
        }
        self.facts.pop_front()
    }

    /// When a secondary address is gone, the first one of its subnet may be about to be told.
    fn sort_out(&mut self) {
        let (mut settled, mut notices) = (0, 0);
        while let Some(interface) = self.facts.range(settled..).find_map(secondary_gone)
            && notices < NOTICES_AT_ONCE
        {
            settled = self.facts.len();
            // The kernel answers this after it has told everything of a change that it is at. What is read then may be
            // the beginning of another one.
            let _ = self.requests.get(request_link(interface));
            while notices < NOTICES_AT_ONCE && self.read() {
                notices += 1;
            }
        }
        if settled > 0 {
            self.removed.sort_out(&mut self.facts);
        }
    }

    /// Every address that exists at this moment. What is news in that is still told by [`Self::next`].
    pub fn addresses(&mut self) -> impl Iterator<Item = &LinkAddress> {
        while self.read() {}
        self.sort_out();
        self.table.addresses()
    }

    /// Reads one datagram, or all tables when that is due; answers whether there may be more.
    fn read(&mut self) -> bool {
        match self.subscription.receive() {
            Ok(Notice::Datagram(datagram)) => {
                for message in messages(datagram) {
                    let (port, before) = (message.header.port_number, self.facts.len());
                    self.removed.note(&message);
                    self.table.apply(message.payload, &self.own, &mut self.facts);
                    if let Some(Fact::AddressGone(_)) = self.facts.get(before) {
                        self.own.note_other(port);
                    }
                }
            }
            Ok(Notice::Lost) => {
                self.rereading.lost();
                // Before what waits in the socket, which would be told in vain.
                self.read_again();
            }
            Ok(Notice::Nothing) => return self.read_again(),
            Err(error) => {
                self.rereading.done(Err(error));
                return false;
            }
        }
        true
    }

    /// Reads everything again if it is time for that; answers whether it was.
    fn read_again(&mut self) -> bool {
        let is_due = self.rereading.is_due();
        if is_due {
            let outcome = self.resynchronise();
            self.rereading.done(outcome);
        }
        is_due
    }

    /// Replaces the table by what exists now and queues the differences.
    fn resynchronise(&mut self) -> io::Result<()> {
        // What waits is older than what will be read, and would be told as if it came after.
        self.subscription.discard()?;
        let links = self.requests.dump(&request_links())?;
        let links = links.iter().filter_map(|entry| match entry {
            RouteNetlinkMessage::NewLink(message) => link_of(message),
            _ => None,
        });
        let links: Vec<Link> = links.collect();
        let addresses = self.requests.dump(&request_addresses())?;
        let addresses = addresses.iter().filter_map(|entry| match entry {
            RouteNetlinkMessage::NewAddress(message) => address_of(message),
            _ => None,
        });
        self.table.replace(links, addresses.collect(), &self.own, &mut self.facts);
        self.own.forget();
        Ok(())
    }
}

fn secondary_gone(fact: &Fact) -> Option<IfIndex> {
    match fact {
        Fact::AddressGone(gone) if gone.secondary => Some(gone.interface),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_kernel_that_refuses_to_tell_its_tables_is_asked_again() {
        let (mut monitor, before) = Monitor::start(OwnRemovals::default()).await.unwrap();
        let answered = std::mem::replace(&mut monitor.requests, Requests::refused().unwrap());
        monitor.table = Table::default();
        monitor.rereading.lost();
        assert_eq!(monitor.try_next(), None, "it goes on with what it knows");
        assert!(!monitor.rereading.is_due(), "not at once");
        monitor.requests = answered;
        assert_eq!(monitor.next().await.ok().as_ref(), before.first());
    }
}
