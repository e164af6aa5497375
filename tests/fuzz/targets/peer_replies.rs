//! Another node's HTTP response to `GET /v1/node`, through the comparison of the nodes to every view of the cluster.

use std::time::Duration;

use chrono::Utc;
use vrrpd::daemon::fuzz::node_reply;
use vrrpd_control::nodes::{NodeReport, SwitchoverAnswer, SwitchoverQuery};
use vrrpd_control::text::{self, Style};

use super::node::{MODEL, Node, request};
use super::support::{assert_printable, assert_short_line, block_on, split_response};

thread_local! {
    static MASTER: Node = {
        let mut node = Node::start(&MODEL);
        node.advance(Duration::from_secs(4));
        node
    };
}

pub(super) fn run(input: &[u8]) {
    let report = match node_reply(input) {
        Ok(report) => report,
        Err(reason) => return assert_short_line(&reason),
    };
    let service = MASTER.with(Node::service);
    let views = service.update(|cache| {
        let others = cache.nodes.others();
        // The third node either is unreachable or agrees with the second.
        let third = NodeReport { daemon_id: "third".to_owned(), ..report.clone() };
        cache
            .nodes
            .record(others[1], if report.schema == 1 { Ok(third) } else { Err("timed out".to_owned()) });
        cache.nodes.record(others[0], Ok(report));
        cache.node_views()
    });
    for condition in service.poll_round().conditions {
        assert_printable(&condition.sentence);
    }
    for to in [None, Some(views[1].address.to_string()), Some("lb2".to_owned())] {
        let before = SwitchoverQuery::Before { names: Vec::new(), to: to.clone(), release: false };
        if let SwitchoverAnswer::Refused(message) | SwitchoverAnswer::UnknownNode(message) =
            before.answer(&views)
        {
            assert_printable(&message);
        }
        let moved = vec!["both".to_owned(), "db".to_owned()];
        SwitchoverQuery::After { moved, to, peers: vec![views[1].address.ip()] }.answer(&views);
    }

    let [nodes, page, metrics] = ["/v1/nodes", "/", "/metrics"]
        .map(|path| block_on(request(&service, format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())));
    let cluster = serde_json::from_str(split_response(&nodes).1).unwrap();
    assert_printable(&text::nodes(&cluster, &[], Utc::now(), Style::new(false, Some(80))));
    assert!(!split_response(&page).1.contains("<img"), "the page has an element from the report");
    assert_printable(split_response(&metrics).1);
}
