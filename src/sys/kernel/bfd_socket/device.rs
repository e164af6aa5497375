//! Binds BFD sockets to an interface or VRF. Uses names, because `SO_BINDTOIFINDEX` needs Linux 5.0.

use std::io;

use nix::net::if_::{if_indextoname, if_nametoindex};
use socket2::{Domain, Socket, Type};
use vrrpd_model::units::IfIndex;

pub(super) fn bind(socket: &Socket, device: Option<IfIndex>) -> io::Result<()> {
    let Some(device) = device else { return Ok(()) };
    let name = if_indextoname(device.get())?;
    // nix returns an empty name for an unknown index, and binding to that would silently leave the socket unbound.
    if name.is_empty() {
        return Err(io::Error::from_raw_os_error(libc::ENODEV));
    }
    socket.bind_device(Some(name.as_bytes()))
}

/// The device that a socket is bound to. Fails if that device has been deleted.
pub(super) fn of(socket: &Socket) -> io::Result<Option<IfIndex>> {
    let Some(name) = socket.device()? else { return Ok(None) };
    Ok(IfIndex::new(if_nametoindex(&name[..])?))
}

/// The VRF that `ip vrf exec` binds every new socket of this process to.
pub(super) fn process_vrf() -> io::Result<Option<IfIndex>> {
    of(&Socket::new(Domain::IPV4, Type::DGRAM, None)?)
}
