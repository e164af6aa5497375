//! The parsed `track_*` blocks.

use vrrpd_model::config::{TrackInterface, TrackScript, Tracked};

use super::located::Located;

/// The `track_*` blocks of an instance or a sync group.
#[derive(Debug, Default)]
pub(crate) struct TrackDrafts {
    pub(crate) interfaces: Vec<Located<TrackInterface>>,
    pub(crate) scripts: Vec<Located<TrackScript>>,
    pub(crate) files: Vec<Located<Tracked>>,
    pub(crate) processes: Vec<Located<Tracked>>,
    pub(crate) bfds: Vec<Located<Tracked>>,
}
