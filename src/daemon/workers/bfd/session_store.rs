//! The session store, from which a standby BFD process takes over before a neighbour notices: the session
//! states, and the receive sockets, which buffer packets in the meantime.
//!
//! The supervisor keeps both open and reads neither.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::FileExt;

use nix::fcntl::{FcntlArg, fcntl};
use serde::{Deserialize, Serialize};
use vrrpd_proto::bfd::Session;
use vrrpd_sys::os;

use crate::daemon::process::pid_file::whole_file;

/// File offset of the second of the two copies of the saved BFD sessions. The file is sparse.
const SECOND_COPY: u64 = 1 << 30;
/// Length of the header before each copy of the saved BFD sessions. The header holds the copy's generation number (0
/// while it is being written), its length and [`FORMAT`].
const HEADER_LEN: usize = 24;
/// Format version of the saved BFD sessions, which another release may read. It must be incremented whenever
/// a field of a session changes.
const FORMAT: u64 = 1;
/// Maximum number of descriptors that [`os::receive_descriptors`] of any version reads from one message.
const SOCKETS_PER_MESSAGE: usize = 8;

/// The saved state of one BFD session.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SavedSession {
    pub(crate) session: Session,
    /// The UDP source port of the BFD session.
    pub(super) port: u16,
}

/// A file with two copies of the BFD sessions that are written alternately, so that one is intact whenever
/// the process dies.
pub(crate) struct SessionStore {
    file: File,
    generation: u64,
}

impl SessionStore {
    /// Blocks until the active BFD process exits and its lock is released. Returns the store and the saved
    /// sessions.
    pub(crate) fn inherit(file: OwnedFd) -> io::Result<(Self, Vec<SavedSession>)> {
        // A POSIX record lock, which belongs to a process. `flock` would not work, because both share the
        // open file description.
        fcntl(&file, FcntlArg::F_SETLKW(&whole_file(libc::F_WRLCK)))?;
        Ok(Self::of(file))
    }

    fn of(file: OwnedFd) -> (Self, Vec<SavedSession>) {
        let file = File::from(file);
        let newest = [0, SECOND_COPY]
            .into_iter()
            .filter_map(|at| read(&file, at))
            .max_by_key(|(generation, _)| *generation);
        let (generation, saved) = newest.unwrap_or_default();
        (Self { file, generation }, saved)
    }

    /// Saves the BFD sessions, overwriting the older of the file's two copies.
    pub(crate) fn write(&mut self, sessions: &[SavedSession]) -> io::Result<()> {
        let bytes = postcard::to_stdvec(sessions).map_err(io::Error::other)?;
        let generation = self.generation.saturating_add(1);
        let at = if generation.is_multiple_of(2) { 0 } else { SECOND_COPY };
        self.file.write_all_at(&[0; 8], at)?;
        self.file.write_all_at(&bytes, at + HEADER_LEN as u64)?;
        let header = [generation, bytes.len() as u64, FORMAT].map(u64::to_ne_bytes);
        self.file.write_all_at(&header.concat(), at)?;
        self.generation = generation;
        Ok(())
    }
}

fn read(file: &File, at: u64) -> Option<(u64, Vec<SavedSession>)> {
    let mut header = [0; HEADER_LEN];
    file.read_exact_at(&mut header, at).ok()?;
    let word = |at: usize| header[at..at + 8].try_into().map(u64::from_ne_bytes).ok();
    word(16).filter(|format| *format == FORMAT)?;
    let (generation, length) = (word(0).filter(|generation| *generation != 0)?, word(8)?);
    let mut bytes = vec![0; usize::try_from(length).ok().filter(|length| *length < SECOND_COPY as usize)?];
    file.read_exact_at(&mut bytes, at + HEADER_LEN as u64).ok()?;
    Some((generation, postcard::from_bytes(&bytes).ok()?))
}

/// A socket pair that holds file descriptors in flight, which keeps them open after the process that sent
/// them has died.
pub(super) struct SocketStore {
    pub(super) inlet: OwnedFd,
    pub(super) outlet: OwnedFd,
}

impl SocketStore {
    /// Receives all file descriptors that are queued in the socket pair.
    pub(super) fn take(&self) -> Vec<OwnedFd> {
        let batch = || os::receive_descriptors(&self.outlet).ok().filter(|batch| !batch.is_empty());
        std::iter::from_fn(batch).flatten().collect()
    }

    /// Replaces the BFD sockets that are kept open for the next BFD process with `sockets`.
    pub(super) fn replace<'s>(&self, sockets: impl Iterator<Item = BorrowedFd<'s>>) -> io::Result<()> {
        drop(self.take());
        let sockets: Vec<_> = sockets.collect();
        sockets
            .chunks(SOCKETS_PER_MESSAGE)
            .try_for_each(|batch| os::send_descriptors(self.inlet.as_fd(), batch))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn the_last_intact_copy_is_read() {
        let path = tempfile::NamedTempFile::new().unwrap();
        let open = || OwnedFd::from(path.reopen().unwrap());
        let config = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&config, "bfd_instance a {\n neighbor_ip 10.0.0.2\n}\n").unwrap();
        let model = vrrpd_config::read(&vrrpd_config::Request::offline(config.path())).model.unwrap();
        let saved =
            |port| vec![SavedSession { session: Session::new(model.bfd_instances[0].clone(), 7, 1), port }];
        let found = || SessionStore::of(open()).1.iter().map(|saved| saved.port).collect::<Vec<_>>();
        assert_eq!(found(), [0; 0]);
        let (mut memory, _) = SessionStore::of(open());
        for port in 1..5 {
            memory.write(&saved(port)).unwrap();
            assert_eq!(found(), [port]);
        }
        // Simulate a crash in the middle of writing the next copy.
        memory.file.write_all_at(&[0; 8], SECOND_COPY).unwrap();
        memory.file.write_all_at(&[0xff; 9], SECOND_COPY + HEADER_LEN as u64).unwrap();
        assert_eq!(found(), [4]);
    }

    #[test]
    fn stored_sockets_stay_open() {
        let (inlet, outlet) = UnixStream::pair().unwrap();
        outlet.set_nonblocking(true).unwrap();
        let store = SocketStore { inlet: inlet.into(), outlet: outlet.into() };
        assert!(store.take().is_empty());
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        for _ in 0..3 {
            store.replace([socket.as_fd()].into_iter()).unwrap();
        }
        drop(socket);
        let found: Vec<_> = store.take().into_iter().map(std::net::UdpSocket::from).collect();
        assert_eq!(found.iter().map(|socket| socket.local_addr().unwrap()).collect::<Vec<_>>(), [address]);
        // Sessions in many VRFs need more receivers than fit in one message.
        store.replace([found[0].as_fd(); 20].into_iter()).unwrap();
        assert_eq!(store.take().len(), 20);
    }
}
