//! Reads and refreshes single entries of the kernel's neighbor cache.

use std::io;
use std::net::IpAddr;

use netlink_packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use netlink_packet_route::AddressFamily;
use netlink_packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use vrrpd_host::netlink::RouteNetlinkMessage::{DelNeighbour, GetNeighbour, NewNeighbour};
use vrrpd_model::units::IfIndex;

use crate::kernel::netlink::Requests;

/// Makes the next packet to `address` resolve it again. A static entry stays.
pub fn forget(interface: IfIndex, address: IpAddr) {
    let entry = message(interface, address);
    if let Ok(mut requests) = Requests::new()
        && let Ok(NewNeighbour(found)) = requests.get(GetNeighbour(entry.clone()))
        && !matches!(found.header.state, NeighbourState::Permanent | NeighbourState::Noarp)
        && !found.header.flags.contains(NeighbourFlags::ExtLearned)
    {
        // The entry may have expired meanwhile.
        drop(requests.perform_one(DelNeighbour(entry), 0));
    }
}

/// Returns whether the last request for `address` is unanswered, and repeats it in that case.
pub fn retry_if_unanswered(interface: IfIndex, address: IpAddr) -> bool {
    let entry = message(interface, address);
    let Ok(mut requests) = Requests::new() else { return false };
    match look_up(&mut requests, &entry) {
        Ok(Resolution::Pending) => true,
        Ok(Resolution::Failed) => solicit(&mut requests, &entry).is_ok(),
        Ok(Resolution::Other) | Err(_) => false,
    }
}

/// The state of a neighbor entry.
enum Resolution {
    /// A request is under way.
    Pending,
    /// The last request has timed out.
    Failed,
    /// The entry is usable, or there is none.
    Other,
}

fn solicit(requests: &mut Requests, entry: &NeighbourMessage) -> io::Result<()> {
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
        Ok(_) | Err(_) => return Ok(Resolution::Other),
    };
    Ok(match found.header.state {
        NeighbourState::Incomplete => Resolution::Pending,
        NeighbourState::Failed => Resolution::Failed,
        _ => Resolution::Other,
    })
}
