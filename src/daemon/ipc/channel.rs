//! Typed messages over a Unix socket pair. Each is a 4-byte length followed by its postcard encoding.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::marker::PhantomData;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream as StdUnixStream;
use std::sync::Arc;

use postcard::ser_flavors::{AllocVec, Flavor};
use postcard::serialize_with_flavor;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::UnixStream;
use tracing::warn;

/// Maximum message length: far above any configuration, and far below what would exhaust memory.
const MAX_MESSAGE_LEN: usize = 1 << 30;
/// Maximum length of a message from an unprivileged process, which must not be able to exhaust its parent's memory.
const MAX_UNTRUSTED_LEN: usize = 32 << 20;
/// Size of the length prefix in bytes.
const PREFIX_LEN: usize = 4;

/// Writes one message to a blocking socket.
pub(crate) fn write<T: Serialize>(stream: &mut StdUnixStream, message: &T) -> io::Result<()> {
    stream.write_all(&framed(message)?)
}

/// Reads one message from a blocking socket.
pub(crate) fn read<T: DeserializeOwned>(stream: &mut StdUnixStream) -> io::Result<T> {
    let mut prefix = [0; PREFIX_LEN];
    stream.read_exact(&mut prefix)?;
    let mut body = vec![0; body_len(prefix, MAX_MESSAGE_LEN)?];
    stream.read_exact(&mut body)?;
    postcard::from_bytes(&body).map_err(io::Error::other)
}

/// Decodes and validates a length prefix.
fn body_len(prefix: [u8; PREFIX_LEN], max_len: usize) -> io::Result<usize> {
    let len = u32::from_be_bytes(prefix) as usize;
    if len <= max_len { Ok(len) } else { Err(io::ErrorKind::InvalidData.into()) }
}

/// Encodes one message with its length prefix.
pub(crate) fn framed<T: Serialize>(message: &T) -> io::Result<Vec<u8>> {
    // `postcard::to_extend` would copy byte by byte.
    let mut output = AllocVec::new();
    let framed = output.try_extend(&[0; PREFIX_LEN]).and_then(|()| serialize_with_flavor(message, output));
    let mut bytes = framed.map_err(io::Error::other)?;
    let len = bytes.len() - PREFIX_LEN;
    let prefix =
        u32::try_from(len).ok().filter(|_| len <= MAX_MESSAGE_LEN).ok_or(io::ErrorKind::InvalidData)?;
    bytes[..PREFIX_LEN].copy_from_slice(&prefix.to_be_bytes());
    Ok(bytes)
}

/// The receiving half of an asynchronous channel.
pub(crate) struct Receiver<In> {
    stream: Arc<UnixStream>,
    buffer: Vec<u8>,
    max_len: usize,
    kind: PhantomData<In>,
}

/// The sending half of an asynchronous channel. It never blocks: bytes that do not fit into the socket are
/// buffered.
pub(crate) struct Sender<Out> {
    stream: Arc<UnixStream>,
    /// Bytes that have not been written to the socket yet.
    waiting: VecDeque<u8>,
    kind: PhantomData<Out>,
}

/// Wraps one end of a socket pair, which is closed when both halves are dropped. Must be called within the
/// tokio runtime.
pub(crate) fn open<In, Out>(stream: StdUnixStream) -> io::Result<(Receiver<In>, Sender<Out>)> {
    stream.set_nonblocking(true)?;
    let stream = Arc::new(UnixStream::from_std(stream)?);
    let receiver =
        Receiver { stream: stream.clone(), buffer: Vec::new(), max_len: MAX_MESSAGE_LEN, kind: PhantomData };
    Ok((receiver, Sender { stream, waiting: VecDeque::new(), kind: PhantomData }))
}

impl<In: DeserializeOwned> Receiver<In> {
    /// Lowers the maximum message length to that for an unprivileged sender.
    pub(crate) fn distrust(&mut self) {
        self.max_len = MAX_UNTRUSTED_LEN;
    }

    /// Waits for the next message. Returns `None` when the peer has closed the socket. Cancel-safe.
    pub(crate) async fn next(&mut self) -> io::Result<Option<In>> {
        loop {
            if let Some(message) = self.take()? {
                return Ok(Some(message));
            }
            match self.stream.try_read_buf(&mut self.buffer) {
                Ok(0) => return Ok(None),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.stream.readable().await?,
                // The peer exited with unread data, as happens when a hanging process is killed.
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => return Ok(None),
                Err(error) => return Err(error),
            }
        }
    }

    /// Decodes and removes the first message in the receive buffer, if all its bytes have arrived.
    fn take(&mut self) -> io::Result<Option<In>> {
        let Some((prefix, rest)) = self.buffer.split_first_chunk::<PREFIX_LEN>() else { return Ok(None) };
        let len = body_len(*prefix, self.max_len)?;
        let Some(body) = rest.get(..len) else { return Ok(None) };
        let message = postcard::from_bytes(body).map_err(io::Error::other)?;
        self.buffer.drain(..PREFIX_LEN + len);
        if self.buffer.is_empty() {
            // Free the buffer, which may have held a large configuration.
            self.buffer = Vec::new();
        }
        Ok(Some(message))
    }
}

impl<Out> AsFd for Sender<Out> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}

impl<Out: Serialize> Sender<Out> {
    /// Queues a message and writes as much as the socket accepts. [`Self::flush`] writes the rest.
    ///
    /// # Errors
    /// The peer has closed the socket, or the message is too long.
    pub(crate) fn send(&mut self, message: &Out) -> io::Result<()> {
        let framed = framed(message)?;
        if self.waiting.is_empty() {
            self.waiting = framed.into();
        } else {
            self.waiting.extend(framed);
        }
        self.write()
    }

    /// Sends a worker's message to the supervisor like [`Self::send`], and logs a failure.
    pub(crate) fn report(&mut self, message: &Out) {
        if let Err(error) = self.send(message) {
            warn!("cannot send a message to the supervisor: {error}");
        }
    }

    /// Whether buffered bytes are waiting for space in the socket.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Number of bytes that are queued because the socket buffer is full.
    pub(crate) fn backlog(&self) -> usize {
        self.waiting.len()
    }

    /// Waits until all buffered bytes are written. Cancel-safe.
    pub(crate) async fn flush(&mut self) -> io::Result<()> {
        while self.is_waiting() {
            self.stream.writable().await?;
            self.write()?;
        }
        Ok(())
    }

    fn write(&mut self) -> io::Result<()> {
        while self.is_waiting() {
            match self.stream.try_write(self.waiting.as_slices().0) {
                Ok(written) => drop(self.waiting.drain(..written)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) => {
                    // The buffered bytes can never be delivered.
                    self.waiting.clear();
                    return Err(error);
                }
            }
        }
        // Free the buffer, which may have held a large configuration.
        self.waiting = VecDeque::new();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block_on<T>(future: impl Future<Output = T>) -> T {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(future)
    }

    #[test]
    fn messages_arrive_whole_and_in_order() {
        block_on(async {
            let (here, there) = StdUnixStream::pair().unwrap();
            let (_, mut sender) = open::<String, String>(here).unwrap();
            let (mut receiver, _keep) = open::<String, String>(there).unwrap();
            let long = "x".repeat(2_000_000);
            // The second message exceeds the socket buffer, and the receiver is not reading yet.
            sender.send(&"first".to_owned()).unwrap();
            sender.send(&long).unwrap();
            assert!(sender.is_waiting());
            let sending = async {
                sender.flush().await.unwrap();
                drop(sender);
            };
            let receiving = async {
                assert_eq!(receiver.next().await.unwrap().as_deref(), Some("first"));
                assert_eq!(receiver.next().await.unwrap(), Some(long.clone()));
            };
            tokio::join!(sending, receiving);
        });
    }

    #[test]
    fn a_closed_socket_yields_none() {
        block_on(async {
            for unread in [&[][..], b"more"] {
                let (here, mut there) = StdUnixStream::pair().unwrap();
                there.write_all(unread).unwrap();
                let (mut receiver, _keep) = open::<String, String>(there).unwrap();
                drop(here);
                assert_eq!(receiver.next().await.unwrap(), None);
            }
        });
    }

    #[test]
    fn an_unprivileged_sender_cannot_announce_a_huge_message() {
        block_on(async {
            let (mut here, there) = StdUnixStream::pair().unwrap();
            let (mut receiver, _keep) = open::<String, String>(there).unwrap();
            receiver.distrust();
            here.write_all(&(MAX_UNTRUSTED_LEN as u32 + 1).to_be_bytes()).unwrap();
            here.shutdown(std::net::Shutdown::Write).unwrap();
            assert!(receiver.next().await.is_err());
        });
    }

    #[test]
    fn a_malformed_message_is_an_error() {
        for bytes in [&[0xff; 8][..], &[0, 0, 0, 1, b'{']] {
            block_on(async {
                let (mut here, there) = StdUnixStream::pair().unwrap();
                let (mut receiver, _keep) = open::<String, String>(there).unwrap();
                here.write_all(bytes).unwrap();
                assert!(receiver.next().await.is_err(), "{bytes:?}");
            });
        }
    }
}
