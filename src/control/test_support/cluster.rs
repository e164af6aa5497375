//! Replies of `/v1/nodes` for the tests of the text output, the status page and the metrics.

use chrono::{DateTime, TimeDelta, Utc};
use vrrpd_proto::health::Severity;

use crate::api::{
    ClusterFinding, ClusterInstance, ClusterNode, ClusterStatus, NodeInstance, SCHEMA, Timestamp,
    UnknownNode, Verdict,
};

/// Text that would control a terminal or add an element to a page if it were not escaped.
const HOSTILE: &str = "\"><img>\x1b[2J\n\u{202e}";

pub(crate) fn now() -> DateTime<Utc> {
    DateTime::from_timestamp(1_800_000_000, 0).unwrap()
}

fn instance(name: &str, state: &str, priority: u8) -> NodeInstance {
    NodeInstance {
        name: name.to_owned(),
        state: state.to_owned().into(),
        priority,
        maintenance: false,
        waits_for: None,
    }
}

fn node(number: u8, instances: Vec<NodeInstance>) -> ClusterNode {
    ClusterNode {
        name: Some(format!("lb{number}")),
        address: ([192, 0, 2, number], 9165).into(),
        is_self: number == 1,
        version: Some("0.2.0".to_owned()),
        last_seen: (number != 1).then(|| Timestamp(now() - TimeDelta::seconds(2))),
        unknown: None,
        instances,
    }
}

/// Returns a third node that has never replied.
pub(crate) fn unknown_node() -> ClusterNode {
    let unknown = Some(UnknownNode { reason: "connection refused".to_owned(), since: Timestamp(now()) });
    ClusterNode { name: None, version: None, last_seen: None, unknown, ..node(3, Vec::new()) }
}

pub(crate) fn warning(kind: &str, message: &str) -> ClusterFinding {
    ClusterFinding::new(kind.to_owned().into(), "web".to_owned(), message.to_owned())
        .with_severity(Severity::Warning)
}

/// Returns two nodes with the instances `web`, which is in FAULT on the other node, and `db`.
pub(crate) fn pair() -> ClusterStatus {
    ClusterStatus {
        schema: SCHEMA,
        verdict: Verdict::Warning,
        vips: Vec::new(),
        nodes: vec![
            node(1, vec![instance("web", "master", 150), instance("db", "backup", 100)]),
            node(2, vec![instance("web", "fault", 100), instance("db", "master", 150)]),
        ],
        instances: vec![
            ClusterInstance { name: "web".to_owned(), standbys: 0 },
            ClusterInstance { name: "db".to_owned(), standbys: 1 },
        ],
        findings: vec![warning("no_standby", "web has no standby: lb2 is in FAULT (check haproxy)")],
        omitted: 0,
    }
}

/// Returns the pair, with hostile text in every field that the other node controls.
pub(crate) fn hostile() -> ClusterStatus {
    let mut cluster = pair();
    let peer = &mut cluster.nodes[1];
    peer.name = Some(HOSTILE.to_owned());
    peer.version = Some(HOSTILE.to_owned());
    peer.instances.push(instance(HOSTILE, HOSTILE, 1));
    cluster.instances.push(ClusterInstance { name: HOSTILE.to_owned(), standbys: 0 });
    cluster.findings.push(warning("config_drift", HOSTILE));
    cluster
}

/// Adds `count` instances, `vi0` and so on, that only the first node has.
pub(crate) fn add_instances(cluster: &mut ClusterStatus, count: usize) {
    for name in (0..count).map(|number| format!("vi{number}")) {
        cluster.nodes[0].instances.push(instance(&name, "master", 150));
        cluster.findings.push(warning("no_standby", &format!("{name} has no standby")));
        cluster.instances.push(ClusterInstance { name, standbys: 0 });
    }
}
