//! Where a process that tracks sessions hears how they are, from the process that speaks BFD and without a detour.

use std::future::pending;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram as StdUnixDatagram;

use tokio::net::UnixDatagram;
use tracing::warn;
use vrrpd_proto::bfd::News;
use vrrpd_sys::os;

/// Sessions that one message tells of.
pub(in crate::daemon) const MOST: usize = 500;
/// What one session takes in a message, generously.
const ROOM: usize = 64;

/// The other end of a [`super::teller::Teller`].
pub(in crate::daemon) struct Listener(Option<UnixDatagram>);

impl Listener {
    /// The one that the supervisor has enclosed, before it said anything but the role. Has every session told anew. Needs the
    /// runtime.
    pub(in crate::daemon) fn enclosed() -> io::Result<Self> {
        Self::new(os::take_descriptors(io::stdin())?.pop().ok_or(io::ErrorKind::NotConnected)?)
    }

    /// The same for one that came with others.
    pub(in crate::daemon) fn new(socket: OwnedFd) -> io::Result<Self> {
        let socket = StdUnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        // What a predecessor has not read is older than the answer.
        while socket.recv(&mut [0]).is_ok() {}
        // When there is no room others have asked, and nobody has answered yet.
        drop(socket.send(&[0]));
        Ok(Self(Some(UnixDatagram::from_std(socket)?)))
    }

    /// Waits for news. Cancel-safe.
    pub(in crate::daemon) async fn next(&mut self) -> Vec<News> {
        loop {
            let Some(socket) = &self.0 else { return pending().await };
            let read = async {
                socket.readable().await?;
                let mut text = Vec::with_capacity(MOST * ROOM);
                socket.try_recv_buf(&mut text)?;
                postcard::from_bytes(&text).map_err(io::Error::other)
            };
            match read.await {
                Ok(news) => return news,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => {
                    warn!("nothing more is heard of BFD sessions: {error}");
                    self.0 = None;
                }
            }
        }
    }
}
