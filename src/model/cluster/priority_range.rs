//! The range of effective priorities that an instance's weights allow.

use serde::{Deserialize, Serialize};

use crate::config::VrrpInstance;
use crate::units::{Priority, Weight};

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
        let mut sums = WeightSums::default();
        for script in &instance.track_scripts {
            sums.add(script.weight, script.reverse, "track_script");
        }
        for interface in &instance.track_interfaces {
            sums.add(interface.weight, interface.reverse, "track_interface");
        }
        for process in &instance.track_processes {
            sums.add(process.weight, process.reverse, "track_process");
        }
        for session in &instance.track_bfds {
            sums.add(session.weight, session.reverse, "track_bfd");
        }

        let keyword = sums.first_keyword?;
        let priority = i64::from(instance.priority.get());
        let max = Priority::clamped(priority + sums.positive).get();
        let passing = Priority::clamped(priority + sums.passing).get();
        Some(Self {
            min: Priority::clamped(priority + sums.negative).get(),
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

/// The sums of the weights that lower an instance's priority, and of those that raise it.
#[derive(Default)]
struct WeightSums {
    negative: i64,
    positive: i64,
    /// The sum of the changes that apply while every check passes.
    passing: i64,
    first_keyword: Option<&'static str>,
}

impl WeightSums {
    fn add(&mut self, weight: Weight, reverse: bool, keyword: &'static str) {
        if weight.is_fault() {
            return;
        }

        let weight = i64::from(weight.get());
        let change = if reverse { -weight } else { weight };
        if change < 0 {
            self.negative += change;
        } else {
            self.positive += change;
        }
        // A positive weight applies while its check passes, and a negative one while it fails.
        if weight > 0 {
            self.passing += change;
        }
        self.first_keyword.get_or_insert(keyword);
    }
}
