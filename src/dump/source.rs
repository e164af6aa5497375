//! Selects the renderer for each dump file, and defines the data from which dumps are rendered.

use std::collections::BTreeMap;

use vrrpd_proto::balancer::BalancerSnapshot;
use vrrpd_proto::bfd::{PacketError, Session};
use vrrpd_proto::engine::Snapshot;

use super::bfd::bfd_data;
use super::data::{parent_data, vrrp_data};
use super::json::json;
use super::paths::DumpFile;
use super::stats::stats;
use super::virtual_server::check_data;

/// The data from which a dump is rendered. Each process fills in the parts that it has.
#[derive(Debug, Default)]
pub struct DumpSource {
    /// The configuration, and the state of the VRRP instances.
    pub snapshot: Snapshot,
    /// The state of the virtual servers, from the checker process.
    pub balancer: BalancerSnapshot,
    /// The state of the BFD sessions, as reported by the BFD process.
    pub sessions: Vec<Session>,
    /// The number of BFD packets that were discarded, by reason.
    pub discarded: BTreeMap<PacketError, u64>,
}

impl From<Snapshot> for DumpSource {
    fn from(snapshot: Snapshot) -> Self {
        Self { snapshot, ..Self::default() }
    }
}

/// Renders a dump. Returns `None` if no file is to be written.
pub(super) fn render(file: DumpFile, source: &DumpSource) -> Option<String> {
    let snapshot = &source.snapshot;
    match file {
        DumpFile::ParentData => Some(parent_data(snapshot)),
        DumpFile::Data => Some(vrrp_data(snapshot, true)),
        DumpFile::CheckData => Some(check_data(snapshot, &source.balancer)),
        DumpFile::BfdData => Some(bfd_data(snapshot, &source.sessions, &source.discarded)),
        DumpFile::Stats => Some(stats(snapshot)),
        DumpFile::Json => json(snapshot),
    }
}
