//! Dumps: what keepalived writes into files when a signal asks for it, in its words, for everybody who reads them.
//!
//! In: a [`Subject`]. Out: whole files, written on a thread of their own.
//! Never here: signals, secrets, waiting in the caller's time.

mod bfd;
mod check;
mod data;
mod file;
mod global;
mod hooks;
mod instance;
mod interface;
mod json;
mod page;
mod place;
mod real_server;
mod request;
mod route;
mod rule;
mod stats;
mod sync_group;
mod tracked;
mod values;
mod virtual_server;
mod writer;

use std::collections::BTreeMap;

use data::Data;
pub use data::configuration;
pub use place::DumpFile;
pub use request::Dump;
use vrrpd_proto::balancer::Standing;
use vrrpd_proto::bfd::{Fault, Session};
use vrrpd_proto::engine::Snapshot;
pub use writer::DumpWriter;

/// What a dump tells of.
#[derive(Debug)]
pub struct Subject {
    /// The configuration, and instances with their states.
    pub snapshot: Snapshot,
    /// Virtual servers with their states, from the process that knows them.
    pub standing: Standing,
    /// Sessions, from the process that speaks BFD.
    pub sessions: Vec<Session>,
    /// What it has heard that was no session's.
    pub discarded: BTreeMap<Fault, u64>,
}

impl From<Snapshot> for Subject {
    fn from(snapshot: Snapshot) -> Self {
        let (standing, sessions, discarded) = Default::default();
        Self { snapshot, standing, sessions, discarded }
    }
}

/// The text of a file; `None` when there is nothing that it could hold.
fn text(file: DumpFile, Subject { snapshot, standing, sessions, discarded }: &Subject) -> Option<String> {
    match file {
        DumpFile::ParentData => Some(Data::of(snapshot).parent()),
        DumpFile::Data => Some(Data::of(snapshot).whole()),
        DumpFile::CheckData => Some(Data::of(snapshot).balancing(standing)),
        DumpFile::BfdData => Some(Data::of(snapshot).bfd(sessions, discarded)),
        DumpFile::Stats => Some(stats::stats(snapshot)),
        DumpFile::Json => Data::of(snapshot).json(),
    }
}

#[cfg(test)]
mod tests;
