//! The sockets at which somebody may ask how the node is. They are there before a process answers and after it.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

use socket2::{Domain, Protocol, Socket, Type};
use tracing::warn;
use vrrpd_sys::os::Doorbell;

/// Connections that wait for the process that answers to be started.
const WAITING: i32 = 128;

/// The socket of this host, and those of its network.
#[derive(Default)]
pub(in crate::daemon) struct Doors {
    local: Option<UnixListener>,
    path: PathBuf,
    remote: Vec<(SocketAddr, OwnedFd)>,
    /// Rings while no process listens.
    bell: Option<Doorbell>,
    /// Of each that cannot be opened the log says so once.
    complained: Vec<String>,
}

impl Doors {
    /// All are closed; the one of this host will be at `path`.
    pub(in crate::daemon) fn new(path: PathBuf) -> Self {
        Self { path, ..Self::default() }
    }

    /// These were open in the program before this one.
    pub(in crate::daemon) fn left_open(path: PathBuf, sockets: Vec<OwnedFd>) -> Self {
        let mut doors = Self::new(path);
        for socket in sockets.into_iter().map(Socket::from) {
            match socket.local_addr().ok().and_then(|address| address.as_socket()) {
                Some(address) => doors.remote.push((address, socket.into())),
                None => doors.local = Some(OwnedFd::from(socket).into()),
            }
        }
        doors
    }

    /// Opens what is to be open and closes the others; answers whether anything changed.
    pub(in crate::daemon) fn open(&mut self, addresses: &[SocketAddr]) -> bool {
        let mut changed = false;
        if self.local.is_none() {
            let opened = listen(&self.path);
            self.local = self.opened(&self.path.display().to_string(), opened);
            changed = self.local.is_some();
        }
        let before = self.remote.len();
        self.remote.retain(|(address, _)| addresses.contains(address));
        changed |= self.remote.len() != before;
        for address in addresses {
            if self.remote.iter().all(|(open, _)| open != address)
                && let Some(socket) = self.opened(&address.to_string(), listen_at(*address))
            {
                self.remote.push((*address, socket));
                changed = true;
            }
        }
        if changed {
            self.bell = None;
        }
        changed
    }

    fn opened<T>(&mut self, place: &str, opened: io::Result<T>) -> Option<T> {
        match opened {
            Ok(socket) => {
                self.complained.retain(|known| known != place);
                Some(socket)
            }
            Err(error) => {
                if !self.complained.iter().any(|known| known == place) {
                    warn!("nobody can ask this daemon how it is at {place}: {error}");
                    self.complained.push(place.to_owned());
                }
                None
            }
        }
    }

    /// Nobody is to ask any more; answers whether somebody could.
    pub(in crate::daemon) fn close(&mut self) -> bool {
        let were_open = !self.are_closed();
        self.remote.clear();
        self.bell = None;
        if self.local.take().is_some() {
            // What cannot be removed is replaced by the next daemon.
            drop(fs::remove_file(&self.path));
            drop(self.path.parent().map(fs::remove_dir));
        }
        were_open
    }

    pub(in crate::daemon) fn are_closed(&self) -> bool {
        self.local.is_none() && self.remote.is_empty()
    }

    /// The one of this host, if it is open, and the others, for a process that answers; nobody waits for them here any more.
    pub(in crate::daemon) fn hand_over(&mut self) -> (bool, Vec<BorrowedFd<'_>>) {
        self.bell = None;
        let local = self.local.iter().map(AsFd::as_fd);
        (self.local.is_some(), local.chain(self.remote.iter().map(|(_, socket)| socket.as_fd())).collect())
    }

    /// Waits until somebody is at one of them, who stays there. Cancel-safe.
    pub(in crate::daemon) async fn knock(&mut self) -> io::Result<()> {
        let bell = match self.bell.take() {
            Some(bell) => bell,
            None => Doorbell::at(&self.hand_over().1)?,
        };
        self.bell.insert(bell).rings().await
    }
}

/// Anybody of this host may connect.
fn listen(path: &Path) -> io::Result<UnixListener> {
    if let Some(folder) = path.parent() {
        match fs::DirBuilder::new().mode(0o755).create(folder) {
            // The umask of a daemon is narrow.
            Ok(()) => fs::set_permissions(folder, fs::Permissions::from_mode(0o755))?,
            Err(_) if folder.is_dir() => {}
            Err(error) => return Err(error),
        }
    }
    // Of a predecessor that was killed: the pid file says that it is gone.
    drop(fs::remove_file(path));
    let listener = UnixListener::bind(path)?;
    listener.set_nonblocking(true)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o666))?;
    Ok(listener)
}

fn listen_at(address: SocketAddr) -> io::Result<OwnedFd> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_nonblocking(true)?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    if let Err(error) = socket.bind(&address.into()) {
        if error.kind() != io::ErrorKind::AddrNotAvailable {
            return Err(error);
        }
        // A virtual address, or one that comes later.
        match address {
            SocketAddr::V4(_) => socket.set_freebind_v4(true)?,
            SocketAddr::V6(_) => socket.set_freebind_v6(true)?,
        }
        socket.bind(&address.into())?;
    }
    socket.listen(WAITING)?;
    Ok(socket.into())
}
