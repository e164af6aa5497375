//! Finds the interfaces on which `drain_connections` would not work, before a move depends on them.

use std::collections::BTreeMap;
use std::future::pending;
use std::time::Duration;

use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::config::Model;
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::drain::DrainTarget;
use vrrpd_proto::engine::Engine;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_proto::track::Link;
use vrrpd_sys::kernel::drain::adapter_with_fixed_lro;

/// The time between two examinations, so that a warning ends soon after the operator has removed its cause.
const INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
enum Obstacle {
    /// Segments cannot be forwarded by MAC address, or the interface is in a VRF.
    UnsuitableLink,
    /// This adapter below the interface has large receive offload.
    Lro(IfName),
}

/// The obstacle of each interface that has one.
#[derive(Default)]
pub(super) struct ObstacleWatch {
    found: BTreeMap<IfName, (Instant, Obstacle)>,
    /// `None` if no instance has the keyword.
    next_examination: Option<Instant>,
    /// The examination runs on another thread, because a driver may take long to answer.
    running: Option<Task<Vec<(IfName, Obstacle)>>>,
}

impl ObstacleWatch {
    pub(super) fn configure(&mut self, now: Instant, model: &Model) {
        self.next_examination = model.global.has_drain_connections.then_some(now);
    }

    /// Starts an examination if one is due. The event loop runs at least once for each heartbeat.
    pub(super) fn start_if_due(&mut self, now: Instant, engine: &Engine) {
        if self.running.is_some() || self.next_examination.is_none_or(|at| now < at) {
            return;
        }
        self.next_examination = Some(now + INTERVAL);

        let mut links = BTreeMap::new();
        for instance in
            engine.model().instances.iter().filter(|instance| instance.drain_connections.is_some())
        {
            if let Some(link) =
                instance.interface.as_ref().and_then(|name| engine.view().interfaces().by_name(name))
            {
                links.insert(link.index, link.clone());
            }
        }
        self.running = blocking::try_spawn(move || links.into_values().filter_map(examine).collect()).ok();
    }

    /// Waits for the running examination, and records its result. Cancel-safe.
    pub(super) async fn finish(&mut self) {
        let Some(task) = &mut self.running else { return pending().await };
        let obstacles = task.await;
        self.running = None;

        let earlier = std::mem::take(&mut self.found);
        for (interface, obstacle) in obstacles {
            let since = earlier.get(&interface).map_or_else(vrrpd_sys::kernel::now, |(since, _)| *since);
            self.found.insert(interface, (since, obstacle));
        }
    }

    pub(super) fn problems(&self, model: &Model) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (interface, (since, obstacle)) in &self.found {
            let mut affected = Vec::new();
            for instance in &model.instances {
                if instance.drain_connections.is_some() && instance.interface.as_ref() == Some(interface) {
                    affected.push(&instance.name);
                }
            }
            if !affected.is_empty() {
                problems.push(obstacle.problem(interface, *since).affecting(affected));
            }
        }
        problems
    }
}

fn examine(link: Link) -> Option<(IfName, Obstacle)> {
    let obstacle = if DrainTarget::is_possible_on(&link) {
        Obstacle::Lro(adapter_with_fixed_lro(link.index)?)
    } else {
        Obstacle::UnsuitableLink
    };
    Some((link.name, obstacle))
}

impl Obstacle {
    fn problem(&self, interface: &IfName, since: Instant) -> Problem {
        let (cause, remedy) = match self {
            Self::UnsuitableLink => (
                format!(
                    "`drain_connections` has no effect on {interface}, because that is no Ethernet interface with ARP, \
                     or is in a VRF"
                ),
                "Remove `drain_connections` from the instances on that interface. Failover is not affected."
                    .to_owned(),
            ),
            Self::Lro(adapter) => (
                format!(
                    "A move to this node would break the TCP connections on {interface}, because {adapter} has large \
                     receive offload (LRO)"
                ),
                format!(
                    "Run `ethtool -K {adapter} lro off` on every node, also at each boot. The command can reset the link, \
                     so run it on a backup."
                ),
            ),
        };
        Problem::new(Code::DrainUnavailable, ObjectKind::Interface, interface.as_str(), since, cause)
            .with_remedy(&remedy)
    }
}
