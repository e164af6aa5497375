//! Enlarges the receive buffers of the BFD process's sockets, which takes `CAP_NET_ADMIN`.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream as StdUnixStream;

use tokio::io::Interest;
use tokio::net::UnixStream;
use vrrpd_sys::kernel::BfdReceiver;
use vrrpd_sys::os;

/// Returns a socket over which one BFD process may send its receive sockets. A task enlarges their buffers until that
/// socket is closed. Requires a tokio runtime.
pub(super) fn serve() -> io::Result<OwnedFd> {
    let (ours, theirs) = StdUnixStream::pair()?;
    ours.set_nonblocking(true)?;
    let requests = UnixStream::from_std(ours)?;
    tokio::spawn(async move {
        while let Ok(sockets) =
            requests.async_io(Interest::READABLE, || os::receive_descriptors(&requests)).await
            && let [socket] = &sockets[..]
        {
            // A daemon without the capability keeps the size that `net.core.rmem_max` allows.
            drop(BfdReceiver::force_buffer_size(socket));
        }
    });
    Ok(theirs.into())
}
