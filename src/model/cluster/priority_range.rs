//! The range of effective priorities that an instance's weights allow.

use serde::{Deserialize, Serialize};

use crate::config::VrrpInstance;
use crate::units::Priority;
use crate::weights::{Adjustment, FileAssumption};

/// The range of effective priorities that an instance's weights allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PriorityRange {
    /// The lowest priority.
    pub min: u8,
    /// The highest priority.
    pub max: u8,
    /// The priority while every check passes, if `reverse` makes it differ from `max`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    passing: Option<u8>,
    /// The keyword, such as `track_script`, of the instance's first tracking block that has a weight. It locates a lint
    /// in the file, and is not sent to other nodes.
    #[serde(skip)]
    pub keyword: Option<&'static str>,
}

impl PriorityRange {
    /// Returns the priority range of an instance, or `None` if it has no weights.
    pub fn of(instance: &VrrpInstance) -> Option<Self> {
        let keyword = first_weighted_block(instance)?;
        let adjustment = Adjustment::of_instance(instance, FileAssumption::Ignored);

        let priority = i64::from(instance.priority.get());
        let max = Priority::clamped(priority + adjustment.max()).get();
        let passing = Priority::clamped(priority + adjustment.passing()).get();
        Some(Self {
            min: Priority::clamped(priority + adjustment.min()).get(),
            max,
            passing: (passing != max).then_some(passing),
            keyword: Some(keyword),
        })
    }

    /// Returns the priority while every check passes.
    pub(super) fn passing(self) -> Priority {
        Priority::clamped(self.passing.unwrap_or(self.max).into())
    }
}

/// Returns the keyword of the first tracking block that has a weight, apart from `track_file`.
fn first_weighted_block(instance: &VrrpInstance) -> Option<&'static str> {
    if instance.track_scripts.iter().any(|script| !script.weight.is_fault()) {
        Some("track_script")
    } else if instance.track_interfaces.iter().any(|interface| !interface.weight.is_fault()) {
        Some("track_interface")
    } else if instance.track_processes.iter().any(|process| !process.weight.is_fault()) {
        Some("track_process")
    } else if instance.track_bfds.iter().any(|session| !session.weight.is_fault()) {
        Some("track_bfd")
    } else {
        None
    }
}
