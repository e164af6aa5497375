//! The listening sockets for status and metrics requests. The supervisor holds them, so they stay open while
//! no control process runs.

use std::fs;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

use socket2::Socket;
use tracing::warn;
use vrrpd_model::config::Model;
use vrrpd_sys::os::ListenerWatch;

use super::metrics_listeners::MetricsListeners;
use crate::daemon::process::directory::create_directory;
use crate::daemon::process::socket_file::SocketFile;

/// The local Unix socket and the TCP sockets for metrics.
#[derive(Default)]
pub(crate) struct Listeners {
    local: Option<UnixListener>,
    path: PathBuf,
    /// The file that leads to `local`.
    file: Option<SocketFile>,
    /// Whether the last attempt to open `local` has failed, which is logged only once.
    has_local_failed: bool,
    metrics: MetricsListeners,
    /// Detects a new client while no control process is accepting connections.
    watcher: Option<ListenerWatch>,
}

impl Listeners {
    /// Creates the status and metrics listeners, with the Unix socket at `path`. `sockets` are those that an
    /// upgrade has handed over, if any.
    pub(crate) fn new(path: PathBuf, sockets: Vec<OwnedFd>) -> Self {
        let mut listeners = Self { file: SocketFile::at(&path), path, ..Self::default() };
        for socket in sockets.into_iter().map(Socket::from) {
            match socket.local_addr().ok().and_then(|address| address.as_socket()) {
                Some(address) => listeners.metrics.adopt(address, socket),
                None => listeners.local = Some(OwnedFd::from(socket).into()),
            }
        }
        listeners
    }

    /// Sets the addresses for [`Self::open`]. Returns whether that will close a socket.
    pub(super) fn configure(&mut self, model: &Model) -> bool {
        self.metrics.configure(model);
        self.metrics.has_obsolete()
    }

    /// Opens the sockets that are missing or lost, and closes those that are no longer configured. Returns whether the
    /// control process must be replaced to receive a socket.
    pub(super) fn open(&mut self) -> bool {
        self.watcher = None;
        let mut has_changed = self.local.take_if(|_| SocketFile::is_lost(self.file, &self.path)).is_some();
        if self.local.is_none() {
            self.open_local();
            has_changed |= self.local.is_some();
        }
        self.metrics.update() || has_changed
    }

    fn open_local(&mut self) {
        let opened = listen(&self.path);
        if !self.has_local_failed
            && let Err(error) = &opened
        {
            warn!("cannot listen for status requests at {}: {error}", self.path.display());
        }
        self.has_local_failed = opened.is_err();
        self.local = opened.ok();
        self.file = SocketFile::at(&self.path);
    }

    pub(super) fn metrics(&self) -> &MetricsListeners {
        &self.metrics
    }

    /// Closes all sockets, and returns whether any was open.
    pub(crate) fn close(&mut self) -> bool {
        let were_open = !self.are_closed();
        self.metrics = MetricsListeners::default();
        self.watcher = None;
        if self.local.take().is_some() {
            // If the file cannot be removed, the next daemon replaces it.
            drop(fs::remove_file(&self.path));
            drop(self.path.parent().map(fs::remove_dir));
        }
        were_open
    }

    pub(crate) fn are_closed(&self) -> bool {
        self.local.is_none() && self.metrics.is_empty()
    }

    pub(crate) fn local(&self) -> Option<BorrowedFd<'_>> {
        self.local.as_ref().map(AsFd::as_fd)
    }

    /// Stops watching for clients, and returns the listening sockets for the control process, the Unix socket
    /// first.
    pub(crate) fn sockets(&mut self) -> Vec<BorrowedFd<'_>> {
        self.watcher = None;
        self.local().into_iter().chain(self.metrics.sockets()).collect()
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
