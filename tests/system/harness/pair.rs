//! Two nodes in a steady state: node 1 is MASTER and node 2 is BACKUP.

use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::capture::{Capture, Frames};
use crate::harness::cli::{get, read_socket};
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, LOW, Protocol};

/// How late an event may be, to allow for scheduling delays on a busy test machine.
pub(crate) const SLACK: Duration = Duration::from_millis(700);
/// How early an event may be, to allow for timer rounding and the capture's clock.
pub(crate) const EARLY: Duration = Duration::from_millis(2);

/// Whether the program under test is the master or the backup of a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SubjectIs {
    Master,
    Backup,
}

impl SubjectIs {
    /// Returns the programs of node 1 (MASTER) and node 2 (BACKUP).
    pub(crate) fn programs(self) -> [Program; 2] {
        match self {
            Self::Master => [Program::Subject, Program::Peer],
            Self::Backup => [Program::Peer, Program::Subject],
        }
    }

    /// Like [`Self::programs`], for a test of something that keepalived has only since 2.4.
    pub(crate) fn programs_at_least_2_4(self) -> [Program; 2] {
        self.programs().map(Program::at_least_2_4)
    }
}

pub(crate) struct Pair {
    pub(crate) master: Node,
    pub(crate) backup: Node,
    pub(crate) capture: Capture,
    pub(crate) protocol: Protocol,
    pub(crate) lab: Lab,
}

impl Pair {
    pub(crate) fn settled(protocol: Protocol, subject: SubjectIs) -> Self {
        Self::settled_with(protocol, subject, &[], &[])
    }

    /// Starts a master and a backup node, each with extra lines in its `vrrp_instance` block. Neither may report a
    /// problem.
    pub(crate) fn settled_with(
        protocol: Protocol,
        subject: SubjectIs,
        first: &[&str],
        second: &[&str],
    ) -> Self {
        let configurations = [protocol.configuration(1, HIGH, first), protocol.configuration(2, LOW, second)];
        let pair = Self::settled_as(protocol, subject, configurations);
        for (node, program) in [&pair.master, &pair.backup].into_iter().zip(subject.programs()) {
            if program.is_vrrpd() {
                assert_no_problem(node);
            }
        }
        pair
    }

    /// Starts a master and a backup node, each with the given complete configuration.
    pub(crate) fn settled_as(protocol: Protocol, subject: SubjectIs, configurations: [String; 2]) -> Self {
        let programs =
            if protocol.has_trailer() { subject.programs_at_least_2_4() } else { subject.programs() };
        Self::settled_between(protocol, programs, configurations)
    }

    /// Like [`Self::settled_as`], with the given programs as master and backup.
    pub(crate) fn settled_between(
        protocol: Protocol,
        [one, two]: [Program; 2],
        [first, second]: [String; 2],
    ) -> Self {
        let lab = Lab::new(2);
        let capture = Capture::start(&lab);
        let master = lab.host(1).start(one, &first);
        wait_for_vip(&lab, &master, protocol);
        let backup = lab.host(2).start(two, &second);
        let received = protocol.interval() * 2;
        lab.wait(Duration::from_secs(5), "node 2 is BACKUP", || {
            backup.count_log("Entering BACKUP STATE") > 0
        });
        let silent = || backup.count_log("Entering MASTER STATE") == 0 && !backup.has_address(protocol.vip());
        lab.assert_holds(received, "node 2 leaves the address to the higher-priority node", silent);
        Self { master, backup, capture, protocol, lab }
    }

    /// Returns the master down interval of node 2.
    pub(crate) fn master_down(&self) -> Duration {
        self.protocol.master_down(LOW)
    }

    pub(crate) fn skew(&self) -> Duration {
        self.protocol.skew(LOW)
    }

    pub(crate) fn wait_for_takeover(&self) -> Duration {
        let vip = self.protocol.vip();
        self.lab.wait(self.master_down() + SLACK, "node 2 has the address", || self.backup.has_address(vip))
    }

    /// Stops the capture and returns its frames. Panics if an advert is invalid.
    pub(crate) fn validated_frames(&self) -> Frames {
        let frames = self.capture.frames();
        frames.assert_valid(self.protocol);
        frames
    }
}

pub(crate) fn assert_no_problem(node: &Node) {
    let status: Value = serde_json::from_str(&get(&read_socket(node), "/v1/status").unwrap()).unwrap();
    assert_eq!(status["health"], json!({"verdict": "ok", "problems": []}), "a settled pair: {status}");
}

/// Waits until a newly started `node` holds the VIP, which is due after one master down interval.
pub(crate) fn wait_for_vip(lab: &Lab, node: &Node, protocol: Protocol) {
    // Startup time is not under test here.
    let limit = protocol.master_down(1) + Duration::from_secs(3);
    lab.wait(limit, "the first node has the address", || node.has_address(protocol.vip()));
}

/// Asserts that `took` is about `due`: at most `EARLY` less, and at most `SLACK` more.
pub(crate) fn assert_due(took: Duration, due: Duration, what: &str) {
    assert!(took + EARLY >= due, "{what} came {took:?} after, too early: due {due:?}");
    if let Some(message) = describe_if_late(took, due, what) {
        panic!("{message}");
    }
}

/// Returns the failure message if `took` exceeds `due` by more than `SLACK`.
pub(super) fn describe_if_late(took: Duration, due: Duration, what: &str) -> Option<String> {
    (took > due + SLACK).then(|| format!("{what} came {took:?} after, too late: due {due:?}"))
}
