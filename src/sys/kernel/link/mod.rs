//! Monitors interfaces and their addresses through netlink notifications. It reports only real changes, and
//! never vrrpd's own address removals.

mod change;
mod sweep;
mod table;

use std::collections::VecDeque;
use std::io;

pub use change::Fact;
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

/// The netlink multicast groups for links, IPv4 addresses and IPv6 addresses.
const GROUPS: i32 = libc::RTMGRP_LINK | libc::RTMGRP_IPV4_IFADDR | libc::RTMGRP_IPV6_IFADDR;

/// Maximum number of notifications read in one go, so that a flood cannot delay timers.
//=> MAX_NOTIFICATIONS
const NOTICES_AT_ONCE: usize = 1024;

/// Tracks the host's interfaces and addresses, and reports their changes.
//=> LinkMonitor
pub struct Monitor {
    subscription: Subscription,
    requests: Requests,
    table: Table,
    own: OwnRemovals,
    removed: Removed,
    //=> changes
    facts: VecDeque<Fact>,
    //=> resync
    rereading: Rereading,
}

impl Monitor {
    /// Subscribes to notifications, then returns the current state: all links, then all addresses, in the
    /// kernel's order.
    ///
    /// `own` must be shared with [`super::Addresses`]. Must be called within a tokio runtime.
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

    /// Sets the receive buffer sizes of the netlink sockets.
    pub fn set_receive_buffer(&self, buffers: &NetlinkBuffers) {
        self.subscription.set_receive_buffer(buffers.notices);
        self.requests.set_receive_buffer(buffers.requests);
    }

    /// Waits for the next change. Cancel-safe.
    ///
    /// # Errors
    /// The runtime is shutting down.
    pub async fn next(&mut self) -> io::Result<Fact> {
        loop {
            if let Some(change) = self.facts.pop_front() {
                return Ok(change);
            }
            // Read the socket only when it is ready, since the event loop calls this on every iteration.
            tokio::select! {
                readable = self.subscription.readable() => readable?,
                () = self.rereading.due() => {}
            }
            if let Some(change) = self.try_next() {
                return Ok(change);
            }
        }
    }

    /// The next change that is available without waiting.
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

    /// Classifies removed secondary addresses. The notification for their primary address may still be on its
    /// way.
    //=> classify_removals
    fn sort_out(&mut self) {
        let (mut settled, mut count) = (0, 0);
        while let Some(interface) = self.facts.range(settled..).find_map(secondary_gone)
            && count < NOTICES_AT_ONCE
        {
            settled = self.facts.len();
            // The kernel answers this request only after it has sent all notifications of the change in
            // progress. What is read next may begin another change.
            let _ = self.requests.get(request_link(interface));
            while count < NOTICES_AT_ONCE && self.read() {
                count += 1;
            }
        }
        if settled > 0 {
            self.removed.sort_out(&mut self.facts);
        }
    }

    /// All addresses that exist now. Changes found while reading are still reported by [`Self::next`].
    pub fn addresses(&mut self) -> impl Iterator<Item = &LinkAddress> {
        while self.read() {}
        self.sort_out();
        self.table.addresses()
    }

    /// Reads one datagram, or resynchronizes if that is due. Returns whether there may be more to read.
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
                // Resynchronize first, which makes the queued notifications obsolete.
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

    /// Resynchronizes if that is due. Returns whether it was.
    //=> resync_if_due
    fn read_again(&mut self) -> bool {
        let is_due = self.rereading.is_due();
        if is_due {
            let outcome = self.resynchronise();
            self.rereading.done(outcome);
        }
        is_due
    }

    /// Replaces the cached state by a dump from the kernel, and queues the differences.
    fn resynchronise(&mut self) -> io::Result<()> {
        // Queued notifications are older than the dump, but would be applied after it.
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

fn secondary_gone(change: &Fact) -> Option<IfIndex> {
    match change {
        Fact::AddressGone(gone) if gone.secondary => Some(gone.interface),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    //=> failed_dump_is_retried
    async fn a_kernel_that_refuses_to_tell_its_tables_is_asked_again() {
        let (mut monitor, before) = Monitor::start(OwnRemovals::default()).await.unwrap();
        let working = std::mem::replace(&mut monitor.requests, Requests::refused().unwrap());
        monitor.table = Table::default();
        monitor.rereading.lost();
        assert_eq!(monitor.try_next(), None, "the cached state is kept");
        assert!(!monitor.rereading.is_due(), "not at once");
        monitor.requests = working;
        assert_eq!(monitor.next().await.ok().as_ref(), before.first());
    }
}
