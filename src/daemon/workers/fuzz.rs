//! Entry points for `tests/fuzz` into the parsers of the worker processes.

use std::fs::File;
use std::io::{self, Write};

use nix::sys::memfd::{MFdFlags, memfd_create};
use vrrpd_control::nodes::NodeReport;
use vrrpd_proto::bfd::Session;
use vrrpd_proto::engine::SavedTakeover;
use vrrpd_proto::takeover::lease::etcd::{self, Reply};
use vrrpd_proto::tickle::ConnectionList;

use super::bfd::SessionStore;

/// Parses another node's HTTP response to `GET /v1/node`.
pub fn node_reply(reply: &[u8]) -> Result<NodeReport, String> {
    super::control::parse_node_reply(reply).map_err(|error| error.to_string())
}

/// Parses another node's HTTP response to `GET /v1/connections`.
pub fn connection_list(reply: &[u8]) -> Option<ConnectionList> {
    match super::control::parse_list_reply(reply) {
        Ok(super::control::ListReply::List(list)) => Some(list),
        _ => None,
    }
}

/// Parses an HTTP response from the etcd cluster with the ID `cluster`.
pub fn etcd_reply(response: &[u8], cluster: &mut Option<u64>) -> Result<Reply, etcd::Error> {
    super::etcd::parse_response(response, cluster).map_err(|failure| etcd::Error::Transport(failure.into()))
}

/// Parses the takeover file.
pub fn takeover_file(bytes: &[u8]) -> Option<Vec<SavedTakeover>> {
    Some(super::vrrp::parse_takeover_file(bytes).ok()?.takeovers)
}

/// Inherits a BFD session store, and saves its sessions again as the next BFD process does.
pub fn session_store(bytes: &[u8]) -> io::Result<Vec<Session>> {
    let mut file = File::from(memfd_create(c"sessions", MFdFlags::MFD_CLOEXEC)?);
    file.write_all(bytes)?;
    let (mut store, saved) = SessionStore::inherit(file.into())?;
    store.write(&saved)?;
    Ok(saved.into_iter().map(|saved| saved.session).collect())
}
