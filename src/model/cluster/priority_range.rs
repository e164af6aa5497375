//! The range of effective priorities that an instance's weights allow.

use serde::{Deserialize, Serialize};

use crate::config::VrrpInstance;
use crate::units::Priority;

/// The range of effective priorities that an instance's weights allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PriorityRange {
    /// The priority when every check fails.
    pub min: u8,
    /// The priority when every check passes.
    pub max: u8,
    /// The keyword, such as `track_script`, of the instance's first tracking block that has a weight. It locates a lint
    /// in the file, and is not sent to other nodes.
    #[serde(skip)]
    pub keyword: Option<&'static str>,
}

impl PriorityRange {
    /// Returns the priority range of an instance, or `None` if it has no weights.
    pub fn of(instance: &VrrpInstance) -> Option<Self> {
        let scripts = instance.track_scripts.iter().map(|one| (one.weight, one.reverse, "track_script"));
        let interfaces =
            instance.track_interfaces.iter().map(|one| (one.weight, one.reverse, "track_interface"));
        let processes = instance.track_processes.iter().map(|one| (one.weight, one.reverse, "track_process"));
        let sessions = instance.track_bfds.iter().map(|one| (one.weight, one.reverse, "track_bfd"));
        let all = scripts.chain(interfaces).chain(processes).chain(sessions);
        let weights: Vec<(i64, &str)> = all
            .filter(|(weight, ..)| !weight.is_fault())
            .map(|(weight, reverse, keyword)| {
                let weight = i64::from(weight.get());
                (if reverse { -weight } else { weight }, keyword)
            })
            .collect();
        let (_, keyword) = *weights.first()?;
        let with = |sum: i64| Priority::clamped(i64::from(instance.priority.get()) + sum).get();
        let min = with(weights.iter().map(|(weight, _)| (*weight).min(0)).sum());
        let max = with(weights.iter().map(|(weight, _)| (*weight).max(0)).sum());
        Some(Self { min, max, keyword: Some(keyword) })
    }
}
