//! Determines the capabilities that BFD sockets need on this host. Usually they need none.

use std::fs;
use std::io;

use caps::{CapSet, Capability, CapsHashSet};
use socket2::{Domain, Socket, Type};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::bfd::SINGLE_HOP_PORT;

use crate::kernel::device;

/// The index of the loopback interface in every network namespace.
const LOOPBACK: u32 = 1;

/// Returns the capabilities that this process must keep to open BFD sockets. They do not depend on the sessions, because
/// any session can later turn out to be in a VRF.
pub fn bfd_capabilities() -> CapsHashSet {
    let capabilities = [
        (Capability::CAP_NET_RAW, needs_capability_to_bind_device()),
        (
            Capability::CAP_NET_BIND_SERVICE,
            first_unprivileged_port().is_some_and(|port| port > SINGLE_HOP_PORT),
        ),
    ];
    capabilities.into_iter().filter_map(|(capability, needed)| needed.then_some(capability)).collect()
}

/// Whether `SO_BINDTODEVICE` takes `CAP_NET_RAW`, as it does before Linux 5.7 and under `ip vrf exec`. This is tried out,
/// because distributions backport the change.
fn needs_capability_to_bind_device() -> bool {
    let Ok(effective) = caps::read(None, CapSet::Effective) else { return true };
    if caps::drop(None, CapSet::Effective, Capability::CAP_NET_RAW).is_err() {
        return true;
    }
    let bound = Socket::new(Domain::IPV4, Type::DGRAM, None)
        .and_then(|socket| device::bind(&socket, IfIndex::new(LOOPBACK)));
    // If this fails, the capability is still permitted, and confining the process makes it effective again.
    drop(caps::set(None, CapSet::Effective, &effective));
    bound.is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

fn first_unprivileged_port() -> Option<u16> {
    fs::read_to_string("/proc/sys/net/ipv4/ip_unprivileged_port_start").ok()?.trim().parse().ok()
}
