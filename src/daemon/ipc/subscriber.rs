//! The receiving end of a datagram socket pair on which one worker publishes updates directly to another.

use std::future::pending;
use std::io;
use std::marker::PhantomData;
use std::os::unix::net::UnixDatagram as StdUnixDatagram;

use serde::de::DeserializeOwned;
use tokio::net::UnixDatagram;
use tracing::warn;

/// Receives batches of updates of type `T`.
pub(super) struct Subscriber<T> {
    /// `None` after an error.
    socket: Option<UnixDatagram>,
    /// The maximum length of a datagram.
    capacity: usize,
    /// Names the updates and their sender in a log message.
    description: &'static str,
    update_type: PhantomData<T>,
}

impl<T: DeserializeOwned> Subscriber<T> {
    /// Wraps a non-blocking `socket` and requests the publisher's current state. Must be called within the tokio runtime.
    pub(super) fn new(
        socket: StdUnixDatagram,
        capacity: usize,
        description: &'static str,
    ) -> io::Result<Self> {
        // If the socket is full, an earlier request is still pending.
        drop(socket.send(&[0]));
        let socket = Some(UnixDatagram::from_std(socket)?);
        Ok(Self { socket, capacity, description, update_type: PhantomData })
    }

    /// Sends a request to the publisher without blocking. It is lost if the publisher is not reading.
    pub(super) fn send(&self, request: &[u8]) {
        if let Some(socket) = &self.socket {
            // tokio's `try_send` would fail until the runtime has polled the socket once.
            drop(socket2::SockRef::from(socket).send(request));
        }
    }

    /// Waits for the next batch. Cancel-safe.
    pub(super) async fn next(&mut self) -> Vec<T> {
        loop {
            let Some(socket) = &self.socket else { return pending().await };
            let read = async {
                socket.readable().await?;
                let mut bytes = Vec::with_capacity(self.capacity);
                socket.try_recv_buf(&mut bytes)?;
                postcard::from_bytes(&bytes).map_err(io::Error::other)
            };
            match read.await {
                Ok(updates) => return updates,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => {
                    warn!("cannot receive {} any more: {error}", self.description);
                    self.socket = None;
                }
            }
        }
    }
}
