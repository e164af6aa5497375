//! The faults that are injected, and how long each may leave a VIP on both hosts or on neither.

use std::io;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use vrrpd_test_support::lan::Host;
use vrrpd_test_support::lan::switch::Switch;

use super::instance::Instance;
use super::node::Node;
use super::ownership::{Tenancy, Times};

/// Allowance for scheduling delays in a handover on a busy machine.
const HANDOVER_SLACK: Duration = Duration::from_millis(250);

/// The system under test. The first node is vrrpd and the second is its peer.
//=> Cluster
pub(super) struct Scene<'a> {
    //=> ownership
    pub(super) tenancy: Tenancy,
    pub(super) nodes: [Node<'a>; 2],
    pub(super) hosts: &'a [Host; 2],
    pub(super) switch: &'a Switch,
}

impl Scene<'_> {
    /// Returns what both nodes have logged since the previous call.
    pub(super) fn logs(&mut self) -> String {
        self.nodes.each_mut().map(Node::news).join("\n")
    }

    /// Calls `set(true)`, waits for `duration`, then calls `set(false)`.
    //=> temporarily
    fn for_a_while(
        &mut self,
        duration: Duration,
        set: impl Fn(&mut Self, bool) -> io::Result<()>,
    ) -> io::Result<()> {
        set(self, true)?;
        self.tenancy.follow(duration);
        set(self, false)
    }

    /// Stops a node with SIGTERM and starts it again after `duration`.
    fn pause(&mut self, node: usize, duration: Duration) -> io::Result<()> {
        self.for_a_while(duration, |cluster, stopped| {
            if stopped { cluster.nodes[node].stop() } else { cluster.nodes[node].restart() }
        })
    }

    fn lose_link(&mut self, host: usize, duration: Duration) -> io::Result<()> {
        self.for_a_while(duration, |cluster, lost| cluster.switch.set_carrier(&cluster.hosts[host], !lost))
    }
}

pub(super) struct Fault {
    pub(super) name: &'static str,
    /// Injects the fault. The duration applies to faults that last.
    //=> inject
    pub(super) strike: fn(&mut Scene<'_>, Duration) -> io::Result<()>,
    /// Returns the limits for an instance, given how long the fault lasted.
    //=> limits
    pub(super) allows: fn(&Instance, Duration) -> Times,
}

/// Limits for a fault that must not affect any VIP.
//=> no_impact
fn nothing(_: &Instance, _: Duration) -> Times {
    Times::default()
}

/// Limits for a handover with a priority 0 advert, after which the peer waits for its skew time, and for the
/// handover back.
fn release(instance: &Instance, _: Duration) -> Times {
    Times { two: HANDOVER_SLACK, none: instance.skew() + HANDOVER_SLACK * 2 }
}

/// Limits for a failure that the peer detects through its master-down timer.
fn silence(instance: &Instance, _: Duration) -> Times {
    Times { two: HANDOVER_SLACK, none: instance.master_down() + HANDOVER_SLACK * 2 }
}

/// Limits for a node that keeps its VIPs but sends no adverts, so that the peer takes them too.
//=> split_brain
fn unheard(instance: &Instance, lasted: Duration) -> Times {
    let alone = (lasted + instance.interval).saturating_sub(instance.master_down());
    Times { two: alone + instance.interval + HANDOVER_SLACK, none: HANDOVER_SLACK }
}

/// Like `split_brain`, but the node may return before the peer has taken over and too late to resume as MASTER.
//=> split_brain_then_release
fn unheard_then_given_up(instance: &Instance, lasted: Duration) -> Times {
    let none = (instance.master_down() - instance.interval * 2) + HANDOVER_SLACK * 2;
    Times { none, ..unheard(instance, lasted) }
}

pub(super) const FAULTS: [Fault; 17] = [
    Fault {
        name: "worker killed",
        strike: |cluster, _| Ok(kill(cluster.nodes[0].worker()?, Signal::SIGKILL)?),
        allows: nothing,
    },
    Fault {
        name: "supervisor killed",
        strike: |cluster, duration| {
            cluster.nodes[0].signal(Signal::SIGKILL)?;
            cluster.tenancy.follow(duration);
            cluster.nodes[0].restart()
        },
        allows: release,
    },
    Fault {
        name: "all killed, back at once",
        strike: |cluster, _| cluster.nodes[0].restart(),
        allows: nothing,
    },
    Fault {
        name: "all killed, back later",
        strike: |cluster, duration| {
            cluster.nodes[0].cut_the_power();
            cluster.tenancy.follow(duration);
            cluster.nodes[0].restart()
        },
        allows: unheard_then_given_up,
    },
    Fault {
        name: "stopped and started",
        strike: |cluster, duration| cluster.pause(0, duration),
        allows: release,
    },
    Fault {
        name: "worker stands still",
        strike: |cluster, duration| {
            let worker = cluster.nodes[0].worker()?;
            kill(worker, Signal::SIGSTOP)?;
            cluster.tenancy.follow(duration);
            // The supervisor may already have replaced the worker.
            let _gone = kill(worker, Signal::SIGCONT);
            Ok(())
        },
        allows: unheard,
    },
    Fault {
        name: "machine stands still",
        strike: |cluster, duration| {
            cluster.for_a_while(duration, |cluster, still| {
                cluster.nodes[0].signal_all(if still { Signal::SIGSTOP } else { Signal::SIGCONT })
            })
        },
        allows: unheard,
    },
    Fault { name: "link lost", strike: |cluster, duration| cluster.lose_link(0, duration), allows: silence },
    Fault {
        name: "cut off, link stays",
        strike: |cluster, duration| {
            cluster.for_a_while(duration, |cluster, off| cluster.switch.connect(&cluster.hosts[0], !off))
        },
        allows: unheard,
    },
    Fault {
        name: "check fails",
        strike: |cluster, duration| {
            cluster.for_a_while(duration, |cluster, fails| cluster.nodes[0].set_health(!fails))
        },
        allows: release,
    },
    Fault {
        name: "reload of the same file",
        strike: |cluster, _| cluster.nodes[0].reload(&cluster.nodes[0].configuration(false)),
        allows: nothing,
    },
    Fault {
        name: "reload of a faulty file",
        strike: |cluster, _| {
            let text = cluster.nodes[0].configuration(true);
            cluster.nodes[0].reload(&text[..text.len() - 30])
        },
        allows: nothing,
    },
    Fault {
        name: "reload with other priorities",
        strike: |cluster, duration| {
            cluster.for_a_while(duration, |cluster, swapped| {
                cluster.nodes[0].reload(&cluster.nodes[0].configuration(swapped))
            })
        },
        allows: release,
    },
    Fault {
        name: "reloads, 100 a second",
        strike: |cluster, duration| {
            for _ in 0..duration.as_millis() / 10 {
                cluster.nodes[0].reload(&cluster.nodes[0].configuration(false))?;
                cluster.tenancy.follow(Duration::from_millis(10));
            }
            Ok(())
        },
        allows: nothing,
    },
    Fault {
        name: "worker killed in a reload",
        strike: |cluster, duration| {
            cluster.nodes[0].reload(&cluster.nodes[0].configuration(false))?;
            cluster.tenancy.follow(duration / 100);
            Ok(kill(cluster.nodes[0].worker()?, Signal::SIGKILL)?)
        },
        allows: nothing,
    },
    Fault {
        name: "peer stopped and started",
        strike: |cluster, duration| cluster.pause(1, duration),
        allows: release,
    },
    Fault {
        name: "peer's link lost",
        strike: |cluster, duration| cluster.lose_link(1, duration),
        allows: silence,
    },
];
