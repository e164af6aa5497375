//! The table at the end of `vrrpd doctor`: what four events cost the clients, and which lines would lower that.
//!
//! Each instance or sync group is reduced to a [`Profile`], from which the configurations of a pair are generated and
//! simulated. The proposed lines are added to those configurations as text, so their figures are simulated too.

mod advice;
mod estimate;
mod local_probe;
mod peers;
mod profile;
mod render;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Priority;

pub(super) use self::local_probe::find_local_probe;
pub(super) use self::peers::peer_priorities;
use self::profile::{Profile, Profiler};
pub(super) use self::render::{json, text};

/// Limit on the different profiles that are simulated, each of which takes a few milliseconds.
const MAX_PROFILES: usize = 12;

/// The tables of one node.
#[derive(Debug, Default)]
pub(super) struct Costs {
    tables: Vec<Table>,
    /// The number of instances beyond [`MAX_PROFILES`].
    omitted_instances: usize,
}

/// The result for one or more instances.
#[derive(Debug)]
struct Table {
    instances: Vec<String>,
    estimate: Estimate,
}

#[derive(Clone, Debug, PartialEq)]
struct Estimate {
    rows: Vec<Row>,
    proposals: Vec<Proposal>,
    /// The assumptions, and why a line is not proposed.
    notes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq)]
struct Row {
    event: Event,
    cost: Cost,
    /// The cost with all proposals, if that differs.
    improved: Option<Cost>,
    /// The proposed lines that concern this event.
    lines: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    PowerLoss,
    Crash,
    Hang,
    PlannedMove,
}

#[derive(Clone, Debug, PartialEq)]
struct Cost {
    downtime: Downtime,
    connections: Connections,
}

/// For how long clients get no answer.
#[derive(Clone, Debug, PartialEq)]
enum Downtime {
    /// The bounds are rounded outward to 0.1 s.
    Range(RangeInclusive<Duration>),
    /// The VIPs stay on the failed node.
    NotDetected,
    /// A note gives the reason.
    Unknown,
}

/// What happens to open TCP connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Connections {
    Kept,
    /// The clients get an error without having to send.
    Reset,
    /// A client gets an error only when it sends.
    Broken,
    /// They stay on a node that does not answer.
    Hang,
    Unknown,
}

/// Lines to add to the configuration.
#[derive(Clone, Debug, PartialEq)]
struct Proposal {
    lines: Vec<String>,
    /// Whether they belong into `global_defs` instead of the `vrrp_instance`.
    is_global: bool,
    /// Whether the nodes reject or misjudge each other's adverts while only one has the lines.
    is_simultaneous: bool,
    events: Vec<Event>,
}

/// What is known about the node beyond its configuration.
pub(super) struct Site<'a> {
    /// The configured priority of the other node, by the name of the instance.
    pub(super) peer_priorities: HashMap<String, Priority>,
    /// Returns the arguments of a `probe` line that passes on this host. It gets the URL that a script requests.
    pub(super) find_probe: &'a dyn Fn(Option<&str>) -> Option<String>,
}

impl Costs {
    pub(super) fn of(model: &Model, site: &Site<'_>) -> Self {
        let mut costs = Self::default();
        let mut table_indexes: HashMap<Profile, usize> = HashMap::new();
        for (members, profile) in Profiler::new(model, site).profiles() {
            let index = match table_indexes.get(&profile) {
                Some(index) => *index,
                None if table_indexes.len() >= MAX_PROFILES => {
                    costs.omitted_instances += members.len();
                    continue;
                }
                None => {
                    let index = costs.table_with(estimate::estimate(&profile, site));
                    table_indexes.insert(profile, index);
                    index
                }
            };
            costs.tables[index].instances.extend(members);
        }
        costs
    }

    /// Returns the index of the table with this result, which is added if there is none.
    fn table_with(&mut self, estimate: Estimate) -> usize {
        self.tables.iter().position(|table| table.estimate == estimate).unwrap_or_else(|| {
            self.tables.push(Table { instances: Vec::new(), estimate });
            self.tables.len() - 1
        })
    }
}
