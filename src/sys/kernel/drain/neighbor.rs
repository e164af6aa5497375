//! Resolves the predecessor's MAC address through the kernel's neighbor table.
//!
//! Forwarding by MAC address covers VIPs of both families. The reply also shows that the predecessor is alive and on this
//! link: without it nothing is forwarded, and its clients get a reset at once.

use std::io;
use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use netlink_packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use netlink_packet_route::AddressFamily;
use netlink_packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use vrrpd_host::netlink::RouteNetlinkMessage::{DelNeighbour, GetNeighbour, NewNeighbour};
use vrrpd_model::units::{IfIndex, MacAddr};

use crate::kernel::netlink::Requests;
use crate::kernel::now;

/// How long the predecessor may take to reply. The VIPs are not added meanwhile.
const TIMEOUT: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_micros(500);

/// Returns the MAC address of `address` on `interface`. It blocks for at most [`TIMEOUT`].
pub(super) fn resolve(interface: IfIndex, address: IpAddr) -> io::Result<MacAddr> {
    let mut requests = Requests::new()?;
    let entry = message(interface, address);
    let deadline = now() + TIMEOUT;
    loop {
        let is_late = now() >= deadline;
        match look_up(&mut requests, &entry)? {
            Resolution::Confirmed(mac) => return Ok(mac),
            _ if is_late => {
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    "it does not answer ARP or neighbor discovery",
                ));
            }
            Resolution::Pending => {}
            Resolution::Unconfirmed => {
                solicit(&mut requests, &entry)?;
                // The reply has often arrived already.
                if let Resolution::Confirmed(mac) = look_up(&mut requests, &entry)? {
                    return Ok(mac);
                }
            }
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// The state of a neighbor entry.
enum Resolution {
    /// The entry is static, or has been confirmed recently.
    Confirmed(MacAddr),
    /// A request is under way.
    Pending,
    /// There is no entry, or a stale one. A predecessor with a VMAC makes even a new entry stale, when it probes for the
    /// VIPs from its virtual MAC address.
    Unconfirmed,
}

fn solicit(requests: &mut Requests, entry: &NeighbourMessage) -> io::Result<()> {
    // The kernel would use a stale entry for seconds before it verifies it. There may be none to delete.
    drop(requests.perform_one(DelNeighbour(entry.clone()), 0));
    let mut request = entry.clone();
    request.header.flags = NeighbourFlags::Use;
    requests.perform_one(NewNeighbour(request), NLM_F_CREATE | NLM_F_REPLACE).map_err(io::Error::other)
}

fn message(interface: IfIndex, address: IpAddr) -> NeighbourMessage {
    let (family, destination) = match address {
        IpAddr::V4(address) => (AddressFamily::Inet, NeighbourAddress::Inet(address)),
        IpAddr::V6(address) => (AddressFamily::Inet6, NeighbourAddress::Inet6(address)),
    };
    let mut message = NeighbourMessage::default();
    message.header.family = family;
    message.header.ifindex = interface.get();
    message.header.state = NeighbourState::None;
    message.attributes.push(NeighbourAttribute::Destination(destination));
    message
}

fn look_up(requests: &mut Requests, entry: &NeighbourMessage) -> io::Result<Resolution> {
    let found = match requests.get(GetNeighbour(entry.clone())) {
        Ok(NewNeighbour(found)) => found,
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(_) | Err(_) => return Ok(Resolution::Unconfirmed),
    };
    let mac = found.attributes.iter().find_map(|attribute| match attribute {
        NeighbourAttribute::LinkLayerAddress(bytes) => bytes.as_slice().try_into().ok().map(MacAddr),
        _ => None,
    });
    Ok(match (found.header.state, mac) {
        (NeighbourState::Reachable | NeighbourState::Permanent | NeighbourState::Noarp, Some(mac)) => {
            Resolution::Confirmed(mac)
        }
        (NeighbourState::Incomplete, _) => Resolution::Pending,
        _ => Resolution::Unconfirmed,
    })
}
