//! The listening sockets for status and metrics requests. The supervisor holds them, so they stay open while
//! no control process runs.

use std::collections::HashSet;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

use socket2::{Domain, Protocol, Socket, Type};
use tracing::warn;
use vrrpd_sys::os::ListenerWatch;

use crate::daemon::process::directory::create_directory;
use crate::daemon::process::socket_file::SocketFile;

/// Listen backlog of the TCP sockets, in which clients wait for the control process to start.
const BACKLOG: i32 = 128;

/// The local Unix socket and the TCP sockets for metrics.
#[derive(Default)]
pub(crate) struct Listeners {
    local: Option<UnixListener>,
    path: PathBuf,
    /// The file that leads to `local`.
    file: Option<SocketFile>,
    remote: Vec<(SocketAddr, OwnedFd)>,
    /// Detects a new client while no control process is accepting connections.
    watcher: Option<ListenerWatch>,
    /// The listen addresses that could not be opened, remembered so that each failure is logged only once.
    failed: HashSet<String>,
}

impl Listeners {
    /// Creates the status and metrics listeners, with the Unix socket at `path`. `sockets` are those that an
    /// upgrade has handed over, if any.
    pub(crate) fn new(path: PathBuf, sockets: Vec<OwnedFd>) -> Self {
        let mut listeners = Self { file: SocketFile::at(&path), path, ..Self::default() };
        for socket in sockets.into_iter().map(Socket::from) {
            match socket.local_addr().ok().and_then(|address| address.as_socket()) {
                Some(address) => listeners.remote.push((address, socket.into())),
                None => listeners.local = Some(OwnedFd::from(socket).into()),
            }
        }
        listeners
    }

    /// Opens the Unix status socket and the TCP metrics listeners at `addresses`, and closes listeners at other
    /// addresses. Returns whether any socket was opened or closed.
    pub(crate) fn open(&mut self, addresses: &[SocketAddr]) -> bool {
        let mut changed = self.local.take_if(|_| SocketFile::is_lost(self.file, &self.path)).is_some();
        if self.local.is_none() {
            let opened = listen(&self.path);
            self.local = self.log_failure(&self.path.display().to_string(), opened);
            self.file = SocketFile::at(&self.path);
            changed |= self.local.is_some();
        }
        let before = self.remote.len();
        self.remote.retain(|(address, _)| addresses.contains(address));
        changed |= self.remote.len() != before;
        for address in addresses {
            if self.remote.iter().all(|(open, _)| open != address)
                && let Some(socket) = self.log_failure(&address.to_string(), listen_at(*address))
            {
                self.remote.push((*address, socket));
                changed = true;
            }
        }
        if changed {
            self.watcher = None;
        }
        changed
    }

    fn log_failure<T>(&mut self, address: &str, opened: io::Result<T>) -> Option<T> {
        if let Err(error) = &opened {
            if self.failed.insert(address.to_owned()) {
                warn!("cannot listen for status requests at {address}: {error}");
            }
        } else {
            self.failed.remove(address);
        }
        opened.ok()
    }

    /// Closes all sockets, and returns whether any was open.
    pub(crate) fn close(&mut self) -> bool {
        let were_open = !self.are_closed();
        self.remote.clear();
        self.watcher = None;
        if self.local.take().is_some() {
            // If the file cannot be removed, the next daemon replaces it.
            drop(fs::remove_file(&self.path));
            drop(self.path.parent().map(fs::remove_dir));
        }
        were_open
    }

    pub(crate) fn are_closed(&self) -> bool {
        self.local.is_none() && self.remote.is_empty()
    }

    pub(crate) fn local(&self) -> Option<BorrowedFd<'_>> {
        self.local.as_ref().map(AsFd::as_fd)
    }

    /// Stops watching for clients, and returns the listening sockets for the control process, the Unix socket
    /// first.
    pub(crate) fn sockets(&mut self) -> Vec<BorrowedFd<'_>> {
        self.watcher = None;
        self.local().into_iter().chain(self.remote.iter().map(|(_, socket)| socket.as_fd())).collect()
    }

    /// Waits until a client connects to any of the sockets, without accepting the connection. Cancel-safe.
    pub(crate) async fn wait_for_client(&mut self) -> io::Result<()> {
        let watcher = match self.watcher.take() {
            Some(watcher) => watcher,
            None => ListenerWatch::new(&self.sockets())?,
        };
        self.watcher.insert(watcher).pending_connection().await
    }
}

/// Creates the Unix socket for status requests, to which every user may connect.
fn listen(path: &Path) -> io::Result<UnixListener> {
    if let Some(directory) = path.parent() {
        create_directory(directory)?;
    }
    // Any existing file belongs to a dead daemon, since this one holds the pid file.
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
        // The address is a VIP, or has not been configured yet.
        match address {
            SocketAddr::V4(_) => socket.set_freebind_v4(true)?,
            SocketAddr::V6(_) => socket.set_freebind_v6(true)?,
        }
        socket.bind(&address.into())?;
    }
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}
