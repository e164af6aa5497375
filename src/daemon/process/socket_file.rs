//! Detects that the file of a listening Unix socket has been removed or replaced, after which no client can connect.

use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

/// The identity of a socket's file. Its inode number is not reused while the socket is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SocketFile {
    device: u64,
    inode: u64,
}

impl SocketFile {
    /// Returns the identity of the socket at `path`, or `None` if there is no socket.
    pub(crate) fn at(path: &Path) -> Option<Self> {
        let metadata = fs::symlink_metadata(path).ok().filter(|metadata| metadata.file_type().is_socket())?;
        Some(Self { device: metadata.dev(), inode: metadata.ino() })
    }

    /// Whether `path` no longer leads to the socket file `known`.
    pub(crate) fn is_lost(known: Option<Self>, path: &Path) -> bool {
        known.is_none() || known != Self::at(path)
    }
}
