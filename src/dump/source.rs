//! Selects the renderer for each dump file, and defines the data from which dumps are rendered.

use vrrpd_proto::balancer::BalancerSnapshot;
use vrrpd_proto::engine::Snapshot;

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
    /// The text of the BFD dump, which the BFD process renders but has no permission to write.
    pub bfd_data: String,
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
        DumpFile::BfdData => Some(source.bfd_data.clone()),
        DumpFile::Stats => Some(stats(snapshot)),
        DumpFile::Json => json(snapshot),
    }
}
