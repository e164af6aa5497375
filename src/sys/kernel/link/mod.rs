//! Monitors interfaces and their addresses through netlink notifications. It reports only real changes, and
//! never vrrpd's own address removals.

mod sweep;
mod table;

use std::collections::VecDeque;
use std::io;

use sweep::RecentRemovals;
pub use table::LinkChange;
use table::Table;
use vrrpd_model::config::NetlinkBuffers;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::LinkAddress;

use super::address::OwnRemovals;
use super::netlink::{Notification, Requests, Resync, Subscription, messages, request_link};
use super::network_manager::NetworkManagers;

/// The netlink multicast groups for links, IPv4 addresses and IPv6 addresses.
const GROUPS: i32 = libc::RTMGRP_LINK | libc::RTMGRP_IPV4_IFADDR | libc::RTMGRP_IPV6_IFADDR;

/// Maximum number of notifications read in one go, so that a flood cannot delay timers.
const MAX_NOTIFICATIONS: usize = 1024;

/// Tracks the host's interfaces and addresses, and reports their changes.
pub struct LinkMonitor {
    subscription: Subscription,
    requests: Requests,
    table: Table,
    own: OwnRemovals,
    removed: RecentRemovals,
    managers: NetworkManagers,
    changes: VecDeque<LinkChange>,
    resync: Resync,
}

impl LinkMonitor {
    /// Subscribes to notifications, then returns the current state: all links, then all addresses, in the
    /// kernel's order.
    ///
    /// `own` must be shared with [`super::Addresses`]. Must be called within a tokio runtime.
    pub async fn start(own: OwnRemovals) -> io::Result<(Self, Vec<LinkChange>)> {
        let mut monitor = Self {
            subscription: Subscription::new(GROUPS.cast_unsigned())?,
            requests: Requests::new()?,
            table: Table::default(),
            own,
            removed: RecentRemovals::default(),
            managers: NetworkManagers::default(),
            changes: VecDeque::new(),
            resync: Resync::of("all interfaces and addresses"),
        };
        monitor.resynchronise()?;
        let initial = std::mem::take(&mut monitor.changes).into();
        Ok((monitor, initial))
    }

    pub fn set_receive_buffer(&self, buffers: &NetlinkBuffers) {
        self.subscription.set_receive_buffer(buffers.notices);
        self.requests.set_receive_buffer(buffers.requests);
    }

    /// Waits for the next change of an interface or address. Cancel-safe.
    ///
    /// # Errors
    /// The runtime is shutting down.
    pub async fn next(&mut self) -> io::Result<LinkChange> {
        loop {
            if let Some(change) = self.changes.pop_front() {
                return Ok(change);
            }
            // Read the socket only when it is ready, since the event loop calls this on every iteration.
            tokio::select! {
                readable = self.subscription.readable() => readable?,
                () = self.resync.due() => {}
            }
            if let Some(change) = self.try_next() {
                return Ok(change);
            }
        }
    }

    /// The next change of an interface or address that is available without waiting.
    pub fn try_next(&mut self) -> Option<LinkChange> {
        while self.changes.is_empty() {
            self.removed.forget();
            if !self.read() {
                return None;
            }
            self.classify_removals();
        }
        self.changes.pop_front()
    }

    /// Whether a network manager removed the address of the [`LinkChange::AddressGone`] that was returned last.
    pub fn removed_by_manager(&mut self, gone: &LinkAddress) -> bool {
        let Some(port) = self.removed.port(gone) else { return false };
        // For IPv4, port 0 means the kernel or an ioctl. For IPv6, the port is always 0.
        let port = (port != 0 || gone.address.is_ipv4()).then_some(port);
        self.managers.have_removed(port, Some(gone.interface))
    }

    /// Determines which removed secondary addresses the kernel deleted together with their primary address.
    /// Reads ahead, because the notification for the primary address comes last.
    fn classify_removals(&mut self) {
        let (mut settled, mut count) = (0, 0);
        while let Some(interface) = self.changes.range(settled..).find_map(secondary_gone)
            && count < MAX_NOTIFICATIONS
        {
            settled = self.changes.len();
            // The kernel answers this request only after it has sent all notifications of the change in
            // progress. What is read next may begin another change.
            let _ = self.requests.get(request_link(interface));
            while count < MAX_NOTIFICATIONS && self.read() {
                count += 1;
            }
        }
        if settled > 0 {
            self.removed.classify(&mut self.changes);
        }
    }

    /// Returns the host's current IP addresses. Pending notifications are read first; [`Self::next`] still reports
    /// them.
    pub fn addresses(&mut self) -> impl Iterator<Item = LinkAddress> {
        while self.read() {}
        self.classify_removals();
        self.table.addresses()
    }

    /// Reads one datagram of netlink notifications, or dumps all interfaces and addresses again if
    /// notifications were lost. Returns whether there may be more to read.
    fn read(&mut self) -> bool {
        match self.subscription.receive() {
            Ok(Notification::Datagram(datagram)) => {
                for message in messages(datagram) {
                    let (port, before) = (message.header.port_number, self.changes.len());
                    self.removed.record(&message);
                    self.table.apply(message.payload, &self.own, &mut self.changes);
                    if let Some(LinkChange::AddressGone(_)) = self.changes.get(before) {
                        self.own.record_foreign_removal(port);
                    }
                }
            }
            Ok(Notification::Lost) => {
                self.resync.lost();
                // Resynchronize first, which makes the queued notifications obsolete.
                self.resync_if_due();
            }
            Ok(Notification::Nothing) => return self.resync_if_due(),
            Err(error) => {
                self.resync.done(Err(error));
                return false;
            }
        }
        true
    }

    /// Reloads all interfaces and addresses from the kernel if a resync is due. Returns whether one was due.
    fn resync_if_due(&mut self) -> bool {
        let is_due = self.resync.is_due();
        if is_due {
            let outcome = self.resynchronise();
            self.resync.done(outcome);
        }
        is_due
    }

    /// Replaces the cached state by a dump from the kernel, and queues the differences.
    fn resynchronise(&mut self) -> io::Result<()> {
        // Queued notifications are older than the dump, but would be applied after it.
        self.subscription.discard()?;
        let (links, addresses) = (self.requests.links()?, self.requests.addresses()?);
        self.table.replace(links, addresses, &self.own, &mut self.changes);
        self.own.forget();
        Ok(())
    }
}

fn secondary_gone(change: &LinkChange) -> Option<IfIndex> {
    match change {
        LinkChange::AddressGone(gone) if gone.secondary => Some(gone.interface),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn failed_dump_is_retried() {
        let (mut monitor, before) = LinkMonitor::start(OwnRemovals::default()).await.unwrap();
        let working = std::mem::replace(&mut monitor.requests, Requests::refused().unwrap());
        monitor.table = Table::default();
        monitor.resync.lost();
        assert_eq!(monitor.try_next(), None, "the cached state is kept");
        assert!(!monitor.resync.is_due(), "not at once");
        monitor.requests = working;
        assert_eq!(monitor.next().await.ok().as_ref(), before.first());
    }
}
