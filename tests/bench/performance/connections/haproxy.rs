//! The HAProxy of one node, which accepts the client's connections.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::{fs, io};

use nix::unistd::Pid;
use vrrpd_test_support::command::find;

use super::backend;
use crate::pair::Node;

pub(super) const PORT: u16 = 80;
/// HAProxy itself replies to a request for this path, with an empty body.
pub(super) const EMPTY_PATH: &str = "/empty";

/// Dropping it kills HAProxy.
pub(super) struct Haproxy(Child);

impl Haproxy {
    /// Starts HAProxy in the namespace of the calling thread. It listens long before a daemon can become MASTER.
    pub(super) fn start(node: Node, directory: &Path) -> io::Result<Self> {
        let file = directory.join("haproxy.cfg");
        fs::write(&file, configuration(node))?;
        Command::new(path()?).args(["-db", "-f"]).arg(file).stdin(Stdio::null()).spawn().map(Self)
    }

    pub(super) fn pid(&self) -> Pid {
        Pid::from_raw(self.0.id().cast_signed())
    }
}

impl Drop for Haproxy {
    fn drop(&mut self) {
        let _already_gone = self.0.kill();
        let _status = self.0.wait();
    }
}

pub(crate) fn path() -> io::Result<PathBuf> {
    find("haproxy").ok_or_else(|| io::Error::other("haproxy is not in PATH; run: apt-get install haproxy"))
}

/// Returns the line by which the header of a response identifies `node`.
pub(super) fn node_header(node: Node) -> String {
    format!("x-node: {node:?}")
}

fn configuration(node: Node) -> String {
    format!(
        "global
             nbthread 1
             maxconn 500
         listen web
             mode http
             bind :::{PORT} v4v6
             option http-no-delay
             timeout connect 5s
             timeout client 60s
             timeout server 60s
             http-request return status 200 if {{ path {EMPTY_PATH} }}
             http-after-response set-header x-node {node:?}
             server backend {}\n",
        backend::ADDRESS
    )
}
