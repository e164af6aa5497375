//! The faults that are injected, and how long each may leave a VIP on both hosts or on neither.

use std::io;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use vrrpd_test_support::lan::Host;
use vrrpd_test_support::lan::switch::Switch;

use super::instance::Instance;
use super::node::Node;
use super::ownership::{Ownership, Times};

/// Allowance for scheduling delays in a handover on a busy machine.
const HANDOVER_SLACK: Duration = Duration::from_millis(250);

/// The system under test. The first node is vrrpd and the second is its peer.
pub(super) struct Cluster<'a> {
    pub(super) ownership: Ownership,
    pub(super) nodes: [Node<'a>; 2],
    pub(super) hosts: &'a [Host; 2],
    pub(super) switch: &'a Switch,
}

impl Cluster<'_> {
    /// Returns what both nodes have logged since the previous call.
    pub(super) fn logs(&mut self) -> String {
        self.nodes.each_mut().map(Node::take_log).join("\n")
    }

    /// Calls `set(true)`, waits for `duration`, then calls `set(false)`.
    fn temporarily(
        &mut self,
        duration: Duration,
        set: impl Fn(&mut Self, bool) -> io::Result<()>,
    ) -> io::Result<()> {
        set(self, true)?;
        self.ownership.observe_for(duration);
        set(self, false)
    }

    /// Stops a node with SIGTERM and starts it again after `duration`.
    fn pause(&mut self, node: usize, duration: Duration) -> io::Result<()> {
        self.temporarily(duration, |cluster, stopped| {
            if stopped { cluster.nodes[node].stop() } else { cluster.nodes[node].restart() }
        })
    }

    fn lose_link(&mut self, host: usize, duration: Duration) -> io::Result<()> {
        self.temporarily(duration, |cluster, lost| cluster.switch.set_carrier(&cluster.hosts[host], !lost))
    }
}

pub(super) struct Fault {
    pub(super) name: &'static str,
    /// The function that injects the fault into the cluster. A lasting fault is kept up for the given duration.
    pub(super) inject: fn(&mut Cluster<'_>, Duration) -> io::Result<()>,
    /// Returns an instance's allowed split brain and outage times, given how long the fault lasted.
    pub(super) limits: fn(&Instance, Duration) -> Times,
}

/// Returns the allowed split brain and outage times for a harmless fault: both zero.
fn no_impact(_: &Instance, _: Duration) -> Times {
    Times::default()
}

/// Returns the allowed split brain and outage times when a master resigns with a priority 0 advert and its peer takes
/// over after the skew time. They also apply to the handover back.
fn release(instance: &Instance, _: Duration) -> Times {
    Times { two: HANDOVER_SLACK, none: instance.skew() + HANDOVER_SLACK * 2 }
}

/// Returns the allowed split brain and outage times for a failure that the peer detects by missing adverts.
fn silence(instance: &Instance, _: Duration) -> Times {
    Times { two: HANDOVER_SLACK, none: instance.master_down() + HANDOVER_SLACK * 2 }
}

/// Returns the allowed split brain and outage times for a master that keeps its VIPs but stops advertising.
fn split_brain(instance: &Instance, lasted: Duration) -> Times {
    let alone = (lasted + instance.interval).saturating_sub(instance.master_down());
    Times { two: alone + instance.interval + HANDOVER_SLACK, none: HANDOVER_SLACK }
}

/// Returns the allowed split brain and outage times for a silent master that may come back too late to resume as
/// MASTER, but before its peer has taken over.
fn split_brain_then_release(instance: &Instance, lasted: Duration) -> Times {
    let none = (instance.master_down() - instance.interval * 2) + HANDOVER_SLACK * 2;
    Times { none, ..split_brain(instance, lasted) }
}

pub(super) const FAULTS: [Fault; 17] = [
    Fault {
        name: "worker killed",
        inject: |cluster, _| Ok(kill(cluster.nodes[0].worker()?, Signal::SIGKILL)?),
        limits: no_impact,
    },
    Fault {
        name: "supervisor killed",
        inject: |cluster, duration| {
            cluster.nodes[0].signal(Signal::SIGKILL)?;
            cluster.ownership.observe_for(duration);
            cluster.nodes[0].restart()
        },
        limits: release,
    },
    Fault {
        name: "all killed, back at once",
        inject: |cluster, _| cluster.nodes[0].restart(),
        limits: no_impact,
    },
    Fault {
        name: "all killed, back later",
        inject: |cluster, duration| {
            cluster.nodes[0].kill();
            cluster.ownership.observe_for(duration);
            cluster.nodes[0].restart()
        },
        limits: split_brain_then_release,
    },
    Fault {
        name: "stopped and started",
        inject: |cluster, duration| cluster.pause(0, duration),
        limits: release,
    },
    Fault {
        name: "worker stands still",
        inject: |cluster, duration| {
            let worker = cluster.nodes[0].worker()?;
            kill(worker, Signal::SIGSTOP)?;
            cluster.ownership.observe_for(duration);
            // The supervisor may already have replaced the worker.
            let _gone = kill(worker, Signal::SIGCONT);
            Ok(())
        },
        limits: split_brain,
    },
    Fault {
        name: "machine stands still",
        inject: |cluster, duration| {
            cluster.temporarily(duration, |cluster, still| {
                cluster.nodes[0].signal_all(if still { Signal::SIGSTOP } else { Signal::SIGCONT })
            })
        },
        limits: split_brain,
    },
    Fault { name: "link lost", inject: |cluster, duration| cluster.lose_link(0, duration), limits: silence },
    Fault {
        name: "cut off, link stays",
        inject: |cluster, duration| {
            cluster.temporarily(duration, |cluster, off| cluster.switch.connect(&cluster.hosts[0], !off))
        },
        limits: split_brain,
    },
    Fault {
        name: "check fails",
        inject: |cluster, duration| {
            cluster.temporarily(duration, |cluster, fails| cluster.nodes[0].set_health(!fails))
        },
        limits: release,
    },
    Fault {
        name: "reload of the same file",
        inject: |cluster, _| cluster.nodes[0].reload(&cluster.nodes[0].configuration(false)),
        limits: no_impact,
    },
    Fault {
        name: "reload of a faulty file",
        inject: |cluster, _| {
            let text = cluster.nodes[0].configuration(true);
            cluster.nodes[0].reload(&text[..text.len() - 30])
        },
        limits: no_impact,
    },
    Fault {
        name: "reload with other priorities",
        inject: |cluster, duration| {
            cluster.temporarily(duration, |cluster, swapped| {
                cluster.nodes[0].reload(&cluster.nodes[0].configuration(swapped))
            })
        },
        limits: release,
    },
    Fault {
        name: "reloads, 100 a second",
        inject: |cluster, duration| {
            for _ in 0..duration.as_millis() / 10 {
                cluster.nodes[0].reload(&cluster.nodes[0].configuration(false))?;
                cluster.ownership.observe_for(Duration::from_millis(10));
            }
            Ok(())
        },
        limits: no_impact,
    },
    Fault {
        name: "worker killed in a reload",
        inject: |cluster, duration| {
            cluster.nodes[0].reload(&cluster.nodes[0].configuration(false))?;
            cluster.ownership.observe_for(duration / 100);
            Ok(kill(cluster.nodes[0].worker()?, Signal::SIGKILL)?)
        },
        limits: no_impact,
    },
    Fault {
        name: "peer stopped and started",
        inject: |cluster, duration| cluster.pause(1, duration),
        limits: release,
    },
    Fault {
        name: "peer's link lost",
        inject: |cluster, duration| cluster.lose_link(1, duration),
        limits: silence,
    },
];
