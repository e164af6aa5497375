//! The random configuration of a whole cluster, and the edits that a reload applies to it.

use std::time::Duration;

use super::instance::{Instance, InstanceEdit};
use super::policy::{Policy, Tracker};
use super::random::Random;
use super::syntax::block;
use super::virtual_server::{Forwarding, VirtualServer, VirtualServerEdit};
use crate::clock::SECOND;
use crate::topology::{MAX_INSTANCES, Node, Server};

/// A track script is left out, because starting a process every second would occupy the CPU of a guest.
const GUEST_TRACKERS: [Tracker; 2] = [Tracker::File, Tracker::Uplink];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Edit {
    Nothing,
    /// Changes the instance with this number.
    Instance(u8, InstanceEdit),
    AddInstance(Instance),
    RemoveInstance(u8),
    VirtualServer(VirtualServerEdit),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Site {
    nodes: &'static [Node],
    advert_interval: Duration,
    instances: Vec<Instance>,
    /// The instances with a lower number than this form a sync group.
    group_size: u8,
    has_fifo: bool,
    /// Whether there is one `notify` script instead of one for each state.
    has_generic_notify: bool,
    /// The states in which the notify script is slow, each with its run time in seconds.
    slow_states: Vec<(&'static str, u8)>,
    virtual_server: Option<VirtualServer>,
}

impl Site {
    pub(super) fn random(random: &mut Random) -> Self {
        let count = random.pick(&[1, 2, 2, 3, MAX_INSTANCES]);
        let group_size = if count > 1 && random.percent(50) { random.pick(&[2, 2, count]) } else { 0 };
        let group_policy = Policy::random(random, &Tracker::ALL);
        let mut instances = Vec::new();
        for number in 0..count {
            let policy =
                if number < group_size { group_policy } else { Policy::random(random, &Tracker::ALL) };
            instances.push(Instance::random(random, number, policy));
        }

        let mut slow_states = Vec::new();
        if random.percent(33) {
            slow_states.push(("MASTER", random.pick(&[0, 2, 3])));
            slow_states.push(("BACKUP", random.pick(&[0, 2, 4])));
            slow_states.push(("FAULT", random.pick(&[0, 2])));
            slow_states.retain(|&(_, seconds)| seconds > 0);
        }

        Self {
            nodes: &Node::ALL[..random.pick(&[2, 2, 3])],
            advert_interval: Duration::from_millis(random.pick(&[400, 400, 500, 1000])),
            instances,
            group_size,
            has_fifo: random.percent(50),
            has_generic_notify: random.percent(50),
            slow_states,
            virtual_server: None,
        }
    }

    /// Returns a pair of directors. It has only one instance, because it runs in a guest with one slow CPU.
    pub(super) fn random_with_virtual_server(random: &mut Random) -> Self {
        let policy = Policy::random(random, &GUEST_TRACKERS);
        Self {
            nodes: &Node::ALL[..2],
            advert_interval: SECOND,
            instances: vec![Instance::for_virtual_server(random, policy)],
            group_size: 0,
            has_fifo: false,
            has_generic_notify: true,
            slow_states: Vec::new(),
            virtual_server: Some(VirtualServer::random(random)),
        }
    }

    pub(crate) fn nodes(&self) -> &'static [Node] {
        self.nodes
    }

    pub(crate) fn advert_interval(&self) -> Duration {
        self.advert_interval
    }

    pub(crate) fn instances(&self) -> &[Instance] {
        &self.instances
    }

    pub(crate) fn slow_states(&self) -> &[(&'static str, u8)] {
        &self.slow_states
    }

    pub(crate) fn has_virtual_server(&self) -> bool {
        self.virtual_server.is_some()
    }

    pub(crate) fn forwarding(&self) -> Option<Forwarding> {
        self.virtual_server.as_ref().map(VirtualServer::forwarding)
    }

    pub(super) fn real_servers(&self) -> Vec<Server> {
        self.virtual_server.as_ref().map(VirtualServer::servers).unwrap_or_default()
    }

    /// Returns the trackers that the instances of this site may use.
    pub(super) fn trackers(&self) -> &'static [Tracker] {
        if self.has_virtual_server() { &GUEST_TRACKERS } else { &Tracker::ALL }
    }

    pub(super) fn is_in_group(&self, instance: &Instance) -> bool {
        instance.number() < self.group_size
    }

    /// Returns the longest time for which an election can be pending without a state change.
    pub(crate) fn election_time(&self) -> Duration {
        let delays = self.instances.iter().map(|instance| instance.policy().preempt_delay());
        4 * self.advert_interval + delays.max().unwrap_or_default()
    }

    /// Applies an edit. Any edit is valid at any time, because `--events` may have left out the earlier ones.
    pub(crate) fn apply(&mut self, edit: Edit) {
        match edit {
            Edit::Nothing => {}
            Edit::Instance(number, edit) => {
                let is_for_group = number < self.group_size && matches!(edit, InstanceEdit::Policy(_));
                let numbers = if is_for_group { 0..self.group_size } else { number..number + 1 };
                for instance in &mut self.instances {
                    if numbers.contains(&instance.number()) {
                        instance.apply(edit);
                    }
                }
            }
            Edit::AddInstance(instance) => {
                self.apply(Edit::RemoveInstance(instance.number()));
                self.instances.push(instance);
            }
            Edit::RemoveInstance(number) => self.instances.retain(|instance| instance.number() != number),
            Edit::VirtualServer(edit) => {
                if let Some(virtual_server) = &mut self.virtual_server {
                    virtual_server.apply(edit);
                }
            }
        }
    }

    /// Returns the `keepalived.conf` of a node.
    pub(crate) fn configuration(&self, node: Node) -> String {
        let mut text = self.global_definitions();
        if self.trackers().contains(&Tracker::Script) {
            text += &block("vrrp_script check", ["script \"/usr/bin/test ! -e /run/failed\"", "interval 1"]);
        }
        text += &block("track_file flag", ["file /run/flag"]);

        if self.group_size > 0 {
            let members = self.instances.iter().filter(|instance| self.is_in_group(instance));
            let members = block("group", members.map(Instance::name));
            text += &block("vrrp_sync_group g", [&members, "sync_group_tracking_weight", &self.notify("g")]);
        }
        for instance in &self.instances {
            let mut entries = instance.configuration(node, self.nodes, self.advert_interval);
            entries.push(self.notify(&instance.name()));
            text += &block(&format!("vrrp_instance {}", instance.name()), entries);
        }
        if let Some(virtual_server) = &self.virtual_server {
            text += &virtual_server.configuration();
        }
        text
    }

    fn global_definitions(&self) -> String {
        let mut entries = vec!["script_user root", "enable_script_security", "dynamic_interfaces"];
        if self.has_fifo {
            entries.extend(["vrrp_notify_fifo /run/fifo", "vrrp_notify_fifo_script /run/reader"]);
        }
        if self.virtual_server.as_ref().is_some_and(VirtualServer::synchronizes_connections) {
            entries.push("lvs_sync_daemon eth1 inst i0");
        }
        block("global_defs", entries)
    }

    fn notify(&self, name: &str) -> String {
        if self.has_generic_notify {
            return "notify /run/notify".into();
        }
        let entry = |state: &str| format!("notify_{} \"/run/notify - {name} {state}\"", state.to_lowercase());
        ["MASTER", "BACKUP", "FAULT", "STOP"].map(entry).join("\n")
    }
}
