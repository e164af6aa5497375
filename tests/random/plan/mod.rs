//! Derives a configuration and a list of events from a seed, without any I/O.

mod event;
mod generator;
mod instance;
mod policy;
mod random;
mod site;
mod syntax;
#[cfg(test)]
mod tests;
mod virtual_server;

use std::fmt;

pub(crate) use event::{Action, Event, Failure, NetworkFailure, NodeFailure, ServerFailure};
use generator::Generator;
pub(crate) use policy::Tracker;
use random::Random;
pub(crate) use site::Site;
pub(crate) use virtual_server::Forwarding;

use crate::topology::Node;

/// The number of the last event. Event 0 starts the daemons.
pub(crate) const LAST_EVENT: usize = 12;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Plan {
    seed: u64,
    site: Site,
    migrated_nodes: Vec<Node>,
    events: Vec<Event>,
}

impl Plan {
    /// Generates the plan of a seed. Every fourth seed has a virtual server.
    pub(crate) fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let site = if seed.is_multiple_of(4) {
            Site::random_with_virtual_server(&mut random)
        } else {
            Site::random(&mut random)
        };
        let migrated_nodes = site.nodes().iter().copied().skip(random.below(2)).step_by(2).collect();

        let mut generator = Generator::new(random, site.clone());
        let mut events = vec![Event::new(0, vec![Action::StartAll])];
        events.extend((1..=LAST_EVENT).map(|number| Event::new(number, generator.actions())));
        Self { seed, site, migrated_nodes, events }
    }

    /// Returns the plan with only the start and the events whose numbers are selected.
    pub(crate) fn select(&self, is_selected: impl Fn(usize) -> bool) -> Self {
        let mut plan = self.clone();
        plan.events.retain(|event| event.number() == 0 || is_selected(event.number()));
        plan
    }

    pub(crate) fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns the configuration before the first reload.
    pub(crate) fn site(&self) -> &Site {
        &self.site
    }

    /// Returns the nodes that run vrrpd in the mixed cluster.
    pub(crate) fn migrated_nodes(&self) -> &[Node] {
        &self.migrated_nodes
    }

    pub(crate) fn events(&self) -> &[Event] {
        &self.events
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            formatter,
            "# Seed {}. The mixed cluster has vrrpd on {:?}.",
            self.seed, self.migrated_nodes
        )?;
        for (state, seconds) in self.site.slow_states() {
            writeln!(formatter, "# The notify script takes {seconds} s for {state}.")?;
        }
        for event in &self.events {
            writeln!(formatter, "{event}")?;
        }
        for &node in self.site.nodes() {
            write!(formatter, "\n# Initial configuration of {node:?}\n{}", self.site.configuration(node))?;
        }
        Ok(())
    }
}
