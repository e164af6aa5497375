//! Protocol numbers and socket options that the send and receive sockets share.

use std::io;

use socket2::Socket;
use tracing::debug;
use vrrpd_proto::packet::authentication_header;

use crate::kernel::bpf::DROP;

/// IP protocol number of VRRP (RFC 9568 §5.1.1.4).
pub(crate) const VRRP: i32 = 112;

/// IP protocol number of the authentication header (RFC 2402 §2).
pub(crate) const AUTHENTICATION_HEADER: i32 = authentication_header::PROTOCOL as i32;

/// TOS and traffic class of adverts: internetwork control, as in keepalived.
pub(super) const INTERNETWORK_CONTROL: u8 = 0xc0;

/// Attaches a filter that drops everything, so that the receive buffer of a send socket does not fill up.
pub(super) fn receive_nothing(socket: &Socket) -> io::Result<()> {
    ignore_unsupported("SO_ATTACH_FILTER", socket.attach_filter(&[DROP]))
}

/// Ignores the error from an optional socket option that this kernel does not support.
pub(super) fn ignore_unsupported(option: &str, set: io::Result<()>) -> io::Result<()> {
    match set {
        Err(error) if matches!(error.raw_os_error(), Some(libc::ENOPROTOOPT | libc::EOPNOTSUPP)) => {
            debug!("this kernel does not support {option}");
            Ok(())
        }
        other => other,
    }
}
