//! The settings of an instance that decide its election. The members of a sync group have the same ones.

use std::time::Duration;

use super::random::Random;
use super::syntax::block;
use crate::topology::Node;

const PREEMPT_DELAY: Duration = Duration::from_secs(2);
const PRIORITIES: [[u8; 3]; 5] = [[150, 110, 70], [150, 110, 70], [101, 100, 99], [110, 150, 70], [100; 3]];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Preemption {
    Immediate,
    Delayed,
    Never,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tracker {
    Script,
    File,
    Uplink,
}

impl Tracker {
    pub(super) const ALL: [Self; 3] = [Self::Script, Self::File, Self::Uplink];

    fn random_weight(self, random: &mut Random) -> Option<i8> {
        random.pick(&match self {
            Self::Script => [None, Some(0), Some(-55), Some(55)],
            Self::File => [None, None, Some(0), Some(-45)],
            Self::Uplink => [None, None, Some(0), Some(-50)],
        })
    }

    fn configuration(self, weight: i8) -> String {
        let (keyword, name) = match self {
            Self::Script => ("track_script", "check"),
            Self::File => ("track_file", "flag"),
            Self::Uplink => ("track_interface", "up0"),
        };
        block(keyword, [format!("{name} weight {weight}")])
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PolicyEdit {
    Priority(Node, u8),
    Preemption(Preemption),
    /// A weight of `None` removes the tracker.
    Weight(Tracker, Option<i8>),
}

impl PolicyEdit {
    pub(super) fn random(random: &mut Random, node: Node, trackers: &[Tracker]) -> Self {
        match random.below(5) {
            0 | 1 => Self::Priority(node, random.pick(&[60, 120, 180])),
            2 => Self::Preemption(random_preemption(random)),
            _ => {
                let tracker = random.pick(trackers);
                Self::Weight(tracker, tracker.random_weight(random))
            }
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Policy {
    /// The priority of each node.
    priorities: [u8; 3],
    preemption: Preemption,
    first_node_starts_as_master: bool,
    /// The weight of each tracker that is in use.
    weights: [Option<i8>; 3],
}

impl Policy {
    pub(super) fn random(random: &mut Random, trackers: &[Tracker]) -> Self {
        let mut weights = [None; 3];
        for &tracker in trackers {
            weights[tracker as usize] = tracker.random_weight(random);
        }
        Self {
            priorities: random.pick(&PRIORITIES),
            preemption: random_preemption(random),
            first_node_starts_as_master: random.percent(50),
            weights,
        }
    }

    pub(super) fn apply(&mut self, edit: PolicyEdit) {
        match edit {
            PolicyEdit::Priority(node, priority) => self.priorities[node as usize - 1] = priority,
            PolicyEdit::Preemption(preemption) => self.preemption = preemption,
            PolicyEdit::Weight(tracker, weight) => self.weights[tracker as usize] = weight,
        }
    }

    pub(super) fn weight(&self, tracker: Tracker) -> Option<i8> {
        self.weights[tracker as usize]
    }

    pub(super) fn preempt_delay(&self) -> Duration {
        if self.preemption == Preemption::Delayed { PREEMPT_DELAY } else { Duration::ZERO }
    }

    pub(super) fn configuration(&self, node: Node) -> Vec<String> {
        let mut entries = vec![format!("priority {}", self.priorities[node as usize - 1])];
        // `nopreempt` and `preempt_delay` require the initial state BACKUP.
        entries.push(match self.preemption {
            Preemption::Immediate if self.first_node_starts_as_master && node == Node::A => {
                "state MASTER".into()
            }
            Preemption::Immediate => "state BACKUP".into(),
            Preemption::Delayed => format!("state BACKUP\npreempt_delay {}", PREEMPT_DELAY.as_secs()),
            Preemption::Never => "state BACKUP\nnopreempt".into(),
        });
        for tracker in Tracker::ALL {
            if let Some(weight) = self.weight(tracker) {
                entries.push(tracker.configuration(weight));
            }
        }
        entries
    }
}

fn random_preemption(random: &mut Random) -> Preemption {
    use Preemption::{Delayed, Immediate, Never};
    random.pick(&[Immediate, Immediate, Immediate, Never, Never, Delayed])
}
