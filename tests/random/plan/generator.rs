//! Chooses random actions that fit the current configuration and the failures that are not yet repaired.

use std::time::Duration;

use super::event::{Action, Failure, NetworkFailure, NodeFailure, ServerFailure};
use super::instance::{Instance, InstanceEdit};
use super::policy::{Policy, PolicyEdit, Tracker};
use super::random::Random;
use super::site::{Edit, Site};
use super::virtual_server::VirtualServerEdit;
use crate::clock::SECOND;
use crate::topology::{MAX_INSTANCES, Node};

/// Each failure adds this probability of a repair, so that at most three failures overlap.
const REPAIR_PERCENT: usize = 45;

pub(super) struct Generator {
    random: Random,
    site: Site,
    failures: Vec<Failure>,
}

impl Generator {
    pub(super) fn new(random: Random, site: Site) -> Self {
        Self { random, site, failures: Vec::new() }
    }

    /// Returns the actions of the next event.
    pub(super) fn actions(&mut self) -> Vec<Action> {
        let count = self.random.pick(&[1, 1, 1, 2]);
        let mut actions = Vec::new();
        while actions.len() < count {
            actions.extend(self.action(&actions));
        }
        actions
    }

    /// Returns the action that follows `earlier` in the same event, or `None` if the chosen one would have no effect.
    fn action(&mut self, earlier: &[Action]) -> Option<Action> {
        if self.random.percent(REPAIR_PERCENT * self.failures.len()) {
            let index = self.random.below(self.failures.len());
            if earlier.contains(&Action::Fail(self.failures[index])) {
                return None;
            }
            return Some(Action::Repair(self.failures.remove(index)));
        }
        // The first node is usually MASTER, so its failures matter most.
        let node = if self.random.percent(30) { Node::A } else { self.random.pick(self.site.nodes()) };
        if self.site.has_virtual_server() && self.random.percent(50) {
            return self.virtual_server_action(node);
        }

        let instance = self.random.pick(self.site.instances());
        match self.random.below(100) {
            0..25 => {
                let edit = self.edit(node, &instance)?;
                self.reload(edit, node)
            }
            25..45 => self.interruption(node, &instance),
            45..50 => Some(Action::DeleteVip(self.random.pick(&instance.vips()))),
            50..70 => {
                let failure = self.network_failure(node, &instance);
                self.fail(Failure::Network(failure))
            }
            _ => {
                let failure = self.node_failure(&instance);
                self.fail(Failure::Node(node, failure))
            }
        }
    }

    fn virtual_server_action(&mut self, node: Node) -> Option<Action> {
        if self.random.percent(55) {
            let edit = VirtualServerEdit::random(&mut self.random);
            return self.reload(Edit::VirtualServer(edit), node);
        }
        let server = self.random.pick(&self.site.real_servers());
        let failure = self.random.pick(&[
            ServerFailure::Stopped,
            ServerFailure::Unhealthy,
            ServerFailure::Disconnected,
        ]);
        self.fail(Failure::Server(server, failure))
    }

    fn network_failure(&mut self, node: Node, instance: &Instance) -> NetworkFailure {
        self.random.pick(&[
            NetworkFailure::NoCarrier(node, instance.lan()),
            NetworkFailure::SwitchDown(instance.lan()),
            NetworkFailure::Disconnected(node, instance.lan()),
            NetworkFailure::DisconnectedFromBothLans(node),
            NetworkFailure::SplitBrain,
        ])
    }

    fn node_failure(&mut self, instance: &Instance) -> NodeFailure {
        let mut choices = vec![
            NodeFailure::Stopped,
            NodeFailure::Stopped,
            NodeFailure::InterfaceDown(instance.lan()),
            NodeFailure::AddressesFlushed(instance.lan()),
        ];
        for tracker in Tracker::ALL {
            if instance.policy().weight(tracker).is_some() {
                choices.extend([NodeFailure::Tracker(tracker); 2]);
            }
        }
        // The guest's kernel has no nftables for IP.
        if !self.site.has_virtual_server() {
            choices.push(NodeFailure::AdvertsDropped);
        }
        self.random.pick(&choices)
    }

    fn fail(&mut self, failure: Failure) -> Option<Action> {
        if self.failures.contains(&failure) {
            return None;
        }
        if self.random.percent(33) {
            let mut duration = self.duration();
            if matches!(failure, Failure::Node(_, NodeFailure::Tracker(Tracker::Script))) {
                // The script must run at least once meanwhile.
                duration += SECOND;
            }
            return Some(Action::FailFor(failure, duration));
        }
        self.failures.push(failure);
        Some(Action::Fail(failure))
    }

    /// Returns a restart, or a failure during which other actions on the node would be impossible.
    fn interruption(&mut self, node: Node, instance: &Instance) -> Option<Action> {
        let (failure, duration) = match self.random.below(3) {
            0 => (NodeFailure::Stopped, Duration::ZERO),
            1 => (NodeFailure::Paused, self.duration()),
            _ => (NodeFailure::InterfaceDeleted(instance.lan()), self.duration()),
        };
        let failure = Failure::Node(node, failure);
        (!self.failures.contains(&failure)).then_some(Action::FailFor(failure, duration))
    }

    /// Returns a time well below or above the master down interval, so that a failover does not depend on chance.
    fn duration(&mut self) -> Duration {
        let interval = self.site.advert_interval();
        self.random.pick(&[interval / 2, interval / 2, interval * 5, interval * 6, interval * 9])
    }

    fn edit(&mut self, node: Node, instance: &Instance) -> Option<Edit> {
        let edit = match self.random.below(10) {
            0 => return Some(Edit::Nothing),
            1..6 => InstanceEdit::Policy(PolicyEdit::random(&mut self.random, node, self.site.trackers())),
            // The virtual server depends on the VIPs of its instance.
            _ if self.site.has_virtual_server() => return Some(Edit::Nothing),
            6..9 => InstanceEdit::random(&mut self.random),
            _ => return self.add_or_remove(instance),
        };
        Some(Edit::Instance(instance.number(), edit))
    }

    fn add_or_remove(&mut self, instance: &Instance) -> Option<Edit> {
        let used: Vec<u8> = self.site.instances().iter().map(Instance::number).collect();
        if used.len() > 1 && !self.site.is_in_group(instance) {
            return Some(Edit::RemoveInstance(instance.number()));
        }
        let number = (0..MAX_INSTANCES).find(|number| !used.contains(number))?;
        let policy = Policy::random(&mut self.random, self.site.trackers());
        Some(Edit::AddInstance(Instance::random(&mut self.random, number, policy)))
    }

    /// Reloads the nodes whose configuration the edit changes, or only `node` for [`Edit::Nothing`].
    fn reload(&mut self, edit: Edit, node: Node) -> Option<Action> {
        if edit == Edit::Nothing {
            return Some(Action::Reload(edit, vec![node]));
        }
        let before = self.site.clone();
        self.site.apply(edit);

        let mut nodes = self.site.nodes().to_vec();
        nodes.retain(|&node| self.site.configuration(node) != before.configuration(node));
        if self.random.percent(50) {
            nodes.reverse();
        }
        (!nodes.is_empty()).then_some(Action::Reload(edit, nodes))
    }
}
