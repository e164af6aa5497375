//! Looks up the name of an interface by its index, and binds sockets to an interface or VRF.

use std::fs::File;
use std::io;

use nix::net::if_::{if_indextoname, if_nametoindex};
use socket2::{Domain, Socket, Type};
use vrrpd_model::units::IfIndex;

/// The current name of an interface.
///
/// # Errors
/// ENODEV if the interface does not exist; EMFILE if no descriptor is available for the lookup.
pub(super) fn name(interface: IfIndex) -> io::Result<String> {
    // nix treats the null pointer of a failed lookup as success with an empty name.
    match if_indextoname(interface.get()) {
        Ok(name) if !name.is_empty() => Ok(name.to_string_lossy().into_owned()),
        _ => {
            // The C library also fails without a free descriptor, but reports another error.
            File::open("/dev/null")?;
            Err(io::Error::from_raw_os_error(libc::ENODEV))
        }
    }
}

/// Binds a socket to an interface or VRF. Uses the name, because `SO_BINDTOIFINDEX` needs Linux 5.0.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_interface_is_enodev() {
        let error = name(IfIndex::new(4_000_000).unwrap()).unwrap_err();
        assert_eq!(error.raw_os_error(), Some(libc::ENODEV));
    }
}
