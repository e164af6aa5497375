//! Counts the TCP connections that `switchover` and `maintenance on` cut off, for the reply to the command.

use std::collections::VecDeque;
use std::future::pending;
use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_control::Outcome;
use vrrpd_control::moves::MoveRequest;
use vrrpd_control::text::count;
use vrrpd_host::OwnAddresses;
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::config::{DrainObstacle, DrainScope, Model};
use vrrpd_proto::engine::OperatorAction;
use vrrpd_sys::kernel::drain;

use super::socket::CommandId;

/// Delays each move away from this node until its connections have been counted, because the move may reset them.
#[derive(Default)]
pub(super) struct CutConnections {
    instances: Vec<InstanceVips>,
    counting: VecDeque<(MoveRequest, Task<Option<String>>)>,
    /// The lines for the replies to the running commands.
    lines: FxHashMap<CommandId, String>,
}

struct InstanceVips {
    name: String,
    group: Option<String>,
    vips: Vec<IpAddr>,
    has_drain: bool,
    obstacle: Option<DrainObstacle>,
}

/// Why the connections to a VIP do not outlast a move.
#[derive(Clone, Copy)]
enum NoDrain {
    NotConfigured,
    Released,
    Impossible(DrainObstacle),
}

impl CutConnections {
    pub(super) fn configure(&mut self, model: &Model) {
        let traffic = model.balanced_traffic(&[]);
        let groups: FxHashMap<&String, &String> = model
            .sync_groups
            .iter()
            .flat_map(|group| group.members.iter().map(move |member| (member, &group.name)))
            .collect();
        self.instances.clear();
        for instance in &model.instances {
            self.instances.push(InstanceVips {
                name: instance.name.clone(),
                group: groups.get(&instance.name).map(|group| (*group).clone()),
                vips: instance.all_addresses().map(|vip| vip.prefix.address()).collect(),
                has_drain: instance.drain_connections.is_some(),
                obstacle: DrainScope::new(instance, model, &traffic).err(),
            });
        }
    }

    /// Begins to count for `request`. Returns the request if it cuts off nothing, and otherwise [`Self::next`] does.
    pub(super) fn begin(&mut self, request: MoveRequest) -> Option<MoveRequest> {
        let (OperatorAction::SwitchOver { release }
        | OperatorAction::ForceSwitchOver { release }
        | OperatorAction::EnterMaintenance { release, .. }) = request.command.action
        else {
            return Some(request);
        };

        let mut vips = FxHashMap::default();
        for instance in self.select(&request.command.names) {
            if let Some(reason) = instance.no_drain(release) {
                vips.extend(instance.vips.iter().map(|vip| (*vip, reason)));
            }
        }
        if vips.is_empty() {
            return Some(request);
        }
        self.counting.push_back((request, blocking::spawn_or_run(move || describe_connections(&vips))));
        None
    }

    /// Returns the instances that a command with these `names` moves. No name selects all.
    fn select(&self, names: &[String]) -> Vec<&InstanceVips> {
        let names: FxHashSet<&String> = names.iter().collect();
        let named = self.instances.iter().filter(|instance| names.contains(&instance.name));
        let groups: FxHashSet<&String> = named.filter_map(|instance| instance.group.as_ref()).collect();
        let is_selected = |instance: &&InstanceVips| {
            let is_in_group = |group| names.contains(group) || groups.contains(group);
            names.is_empty()
                || names.contains(&instance.name)
                || instance.group.as_ref().is_some_and(is_in_group)
        };
        self.instances.iter().filter(is_selected).collect()
    }

    /// Waits for the next request whose connections have been counted. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<MoveRequest> {
        let Some((_, task)) = self.counting.front_mut() else { return pending().await };
        let line = task.await;
        let (request, _) = self.counting.pop_front()?;
        self.lines.extend(line.map(|line| (request.command.id, line)));
        Some(request)
    }

    pub(super) fn is_counting(&self) -> bool {
        !self.counting.is_empty()
    }

    /// Adds the number of connections to the outcome of the command `id`, if that has succeeded.
    pub(super) fn complete(&mut self, id: CommandId, outcome: &mut Outcome) {
        if let Some(line) = self.lines.remove(&id).filter(|_| outcome.is_success()) {
            outcome.add_line(&line);
        }
    }
}

impl InstanceVips {
    fn no_drain(&self, is_released: bool) -> Option<NoDrain> {
        match self.obstacle {
            Some(obstacle) => Some(NoDrain::Impossible(obstacle)),
            None if !self.has_drain => Some(NoDrain::NotConfigured),
            None => is_released.then_some(NoDrain::Released),
        }
    }
}

/// Describes the connections to those of `vips` that this host has. Returns `None` if it finds none. Blocks.
fn describe_connections(vips: &FxHashMap<IpAddr, NoDrain>) -> Option<String> {
    // A backup may still have the sockets of an earlier term as MASTER.
    let own = OwnAddresses::read().ok()?;
    let held: FxHashSet<IpAddr> = vips.keys().copied().filter(|vip| own.contains(*vip)).collect();
    if held.is_empty() {
        return None;
    }

    let connections = drain::list_clients(&held, false).ok()?;
    let remedy = match vips.get(&connections.first()?.local.ip())? {
        NoDrain::NotConfigured => {
            "`drain_connections` keeps connections open in a move; `vrrpd doctor` shows whether this instance can use it"
                .to_owned()
        }
        NoDrain::Released => "`drain_connections` has no effect with --release".to_owned(),
        NoDrain::Impossible(obstacle) => {
            format!("`drain_connections` has no effect on the instance: {obstacle}")
        }
    };
    Some(format!("The move has cut off {}. {remedy}", count(connections.len(), "open TCP connection")))
}
