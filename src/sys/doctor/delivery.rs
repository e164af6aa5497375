//! Receives VRRP packets on raw sockets, behind the firewall, as a daemon does.
//!
//! The sockets are not bound to an interface, because a VMAC takes the adverts from its own MAC address away from its
//! parent.

use std::collections::BTreeSet;
use std::time::Duration;
use std::{fs, io};

use vrrpd_doctor::{AdvertLog, Plan};
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::packet::{Datagram, ipv4_datagram};

use super::socket::Receiver;
use crate::kernel::sys::Message;
use crate::kernel::vrrp_socket::{AUTHENTICATION_HEADER, VRRP};

/// One raw socket for each family and IP protocol in use, and the adverts that they have received.
pub(super) struct Delivery {
    sockets: Vec<(Family, Receiver)>,
    delivered: AdvertLog,
}

impl Delivery {
    pub(super) fn open(plan: &Plan) -> io::Result<Self> {
        let kinds: BTreeSet<_> =
            plan.endpoints.iter().map(|endpoint| (endpoint.family, endpoint.uses_ah)).collect();
        let mut sockets = Vec::new();
        for (family, uses_ah) in kinds {
            match Receiver::raw(family, if uses_ah { AUTHENTICATION_HEADER } else { VRRP }) {
                // A host without IPv6 really delivers nothing of that family.
                Err(error) if error.raw_os_error() == Some(libc::EAFNOSUPPORT) => {}
                opened => sockets.push((family, opened?)),
            }
        }
        Ok(Self { sockets, delivered: AdvertLog::default() })
    }

    pub(super) fn sockets(&self) -> impl Iterator<Item = &Receiver> {
        self.sockets.iter().map(|(_, socket)| socket)
    }

    /// Reads a batch from each socket, and passes each VRRP packet to `on_message`. Returns whether more may be queued.
    pub(super) fn read(&mut self, at: Duration, mut on_message: impl FnMut(&Datagram<'_>)) -> bool {
        let mut has_more = false;
        for (family, socket) in &self.sockets {
            has_more |= socket.read_packets(|message, bytes| {
                let Some(datagram) = datagram(*family, message, bytes) else { return };
                on_message(&datagram);
                if let Some(interface) = IfIndex::new(message.interface) {
                    self.delivered.record(at, interface, &datagram);
                }
            });
        }
        has_more
    }

    /// Reads the remaining packets. Returns the delivered adverts, and whether a socket has lost packets.
    pub(super) fn finish(
        mut self,
        at: Duration,
        mut on_message: impl FnMut(&Datagram<'_>),
    ) -> (AdvertLog, bool) {
        let mut has_lost = self.sockets().any(Receiver::has_overflowed);
        if self.sockets().all(Receiver::stop) {
            while self.read(at, &mut on_message) {}
        } else {
            has_lost = true;
        }
        if has_lost {
            self.delivered.mark_incomplete();
        }
        (self.delivered, has_lost)
    }
}

/// Whether no process in this network namespace has a raw socket for adverts; `false` if that cannot be determined.
pub(super) fn is_daemon_absent() -> bool {
    // A raw socket is listed with its IP protocol as the port of its local address.
    let is_for_adverts = |line: &str| {
        let port = line.split_whitespace().nth(1).and_then(|local| local.split_once(':'));
        port.is_some_and(|(_, port)| {
            matches!(i32::from_str_radix(port, 16), Ok(VRRP | AUTHENTICATION_HEADER))
        })
    };
    let [ipv4, ipv6] =
        ["raw", "raw6"].map(|file| fs::read_to_string(format!("/proc/thread-self/net/{file}")));
    // The second list does not exist on a host without IPv6.
    ipv4.is_ok_and(|ipv4| !ipv4.lines().chain(ipv6.unwrap_or_default().lines()).any(is_for_adverts))
}

fn datagram<'a>(family: Family, message: &Message, bytes: &'a [u8]) -> Option<Datagram<'a>> {
    match family {
        Family::V4 => ipv4_datagram(bytes).ok(),
        Family::V6 => Some(Datagram::new(message.source?, message.destination?, bytes)),
    }
}
