//! Notes the connections that a master forwards to a silent node, and resets them when it gives up on that node.
//!
//! A client doubles its pause after each retransmission, so it would get its reset only seconds later.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use socket2::{Domain, Protocol, Socket, Type};
use tracing::{debug, info, warn};
use vrrpd_host::resources::blocking;
use vrrpd_model::units::Instant;

use super::connection::Connection;
use super::segment::Segment;
use super::segment_tap::SegmentTap;
use crate::kernel::now;

/// Limit on the noted connections, which take about 8 MB. Any other gets its reset when its client next sends.
const MAX_CONNECTIONS: usize = 65_536;
/// The socket's buffer holds some thousands of segments.
const READ_INTERVAL: Duration = Duration::from_millis(20);

/// The forwarded segments that may have had no reply.
#[derive(Default)]
pub(super) struct UnansweredSegments {
    watched: FxHashSet<IpAddr>,
    /// The VIPs whose connections are reset once the rules no longer forward their segments.
    given_up: FxHashSet<IpAddr>,
    tap: Option<SegmentTap>,
    next_read: Instant,
    /// The latest segment of each connection.
    segments: FxHashMap<Connection, Segment>,
}

impl UnansweredSegments {
    pub(super) fn watch(&mut self, vips: &[IpAddr]) {
        self.watched.extend(vips);
    }

    pub(super) fn stop_watching(&mut self, vips: &[IpAddr]) {
        for vip in vips {
            self.watched.remove(vip);
        }
    }

    /// Makes the next [`Self::apply`] reset the noted connections of `vips`.
    pub(super) fn give_up(&mut self, vips: &[IpAddr]) {
        self.stop_watching(vips);
        self.given_up.extend(vips);
    }

    /// Performs the changes. The rules must be up to date, or the resets' own segments would be forwarded.
    pub(super) fn apply(&mut self) {
        self.read();
        let given_up = std::mem::take(&mut self.given_up);
        let lost = self.segments.values().filter(|segment| given_up.contains(&segment.connection.local.ip()));
        reset(&lost.copied().collect::<Vec<_>>());
        self.segments.retain(|connection, _| self.watched.contains(&connection.local.ip()));

        if self.watched.is_empty() {
            self.segments.shrink_to_fit();
            if let Some(tap) = self.tap.take() {
                // Closing the socket would delay the next change of the rules.
                drop(blocking::try_spawn(move || drop(tap)));
            }
        } else if self.tap.is_none() {
            match SegmentTap::open_outgoing() {
                Ok(tap) => self.tap = Some(tap),
                Err(error) => debug!(%error, "cannot observe the forwarded TCP segments"),
            }
        }
    }

    /// Returns when to call [`Self::apply`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.tap.as_ref().map(|_| self.next_read)
    }

    fn read(&mut self) {
        let Some(tap) = &self.tap else { return };
        self.next_read = now() + READ_INTERVAL;
        for arrival in tap.read() {
            let connection = arrival.segment.connection;
            let vip = connection.local.ip();
            let has_room = self.segments.len() < MAX_CONNECTIONS || self.segments.contains_key(&connection);
            if has_room && (self.watched.contains(&vip) || self.given_up.contains(&vip)) {
                self.segments.insert(connection, arrival.segment);
            }
        }
    }
}

fn reset(segments: &[Segment]) {
    if segments.is_empty() {
        return;
    }
    for domain in [Domain::IPV4, Domain::IPV6] {
        if let Err(error) = replay(domain, segments) {
            warn!(
                "cannot reset the TCP connections of the previous master, so their clients wait longer: {error}"
            );
        }
    }
    info!("resetting TCP connections that the previous master has not answered: {}", segments.len());
}

/// Passes the segments of one address family to this host's own kernel, which answers each with a reset. A firewall that
/// drops invalid packets would refuse a reset from a raw socket.
fn replay(domain: Domain, segments: &[Segment]) -> io::Result<()> {
    let mut of_family =
        segments.iter().filter(|one| Domain::for_address(one.connection.local) == domain).peekable();
    if of_family.peek().is_none() {
        return Ok(());
    }

    let socket = Socket::new(domain, Type::RAW, Some(Protocol::from(libc::IPPROTO_RAW)))?;
    for segment in of_family {
        let vip = SocketAddr::new(segment.connection.local.ip(), 0);
        if let Some(packet) = segment.to_packet()
            && let Err(error) = socket.send_to(&packet, &vip.into())
        {
            debug!(%error, "cannot reset the TCP connection from {}", segment.connection.remote);
        }
    }
    Ok(())
}
