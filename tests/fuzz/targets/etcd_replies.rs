//! etcd's HTTP responses, through the queries to the lease and fencing logic.
//!
//! Each message is a response to a range (`r`), txn (`t`), grant (`g`), keepalive (`k`), revoke (`v`) or login (`a`)
//! request. Those of one kind are used in order, and the last one repeats. `$ID` stands for the lease ID of the query.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use vrrpd::daemon::fuzz::etcd_reply;
use vrrpd_model::units::Priority;
use vrrpd_proto::engine::Event;
use vrrpd_proto::takeover::lease::etcd::login::{self, Login};
use vrrpd_proto::takeover::lease::etcd::{self, Reply, Subject};
use vrrpd_proto::takeover::lease::{Challenge, LeaseId, Query, QueryReply, Response};

use super::node::{MODEL, Node, assert_status_is_printable};
use super::support::{assert_short_line, messages};

const SUBJECT: Subject<'_> =
    Subject { takeover: "db", node: "192.0.2.1", ttl: Duration::from_secs(6), fence_name: Some("node1") };

pub(super) fn run(input: &[u8]) {
    let mut server = Server::new(input);
    if let Ok(Login::Accepted(text) | Login::Rejected(text)) =
        login::log_in("", "", |path, _| server.post(path, 0))
    {
        assert!(!text.contains(char::is_control), "{text:?}");
    }
    let (id, challenge) = (LeaseId(7), Challenge { priority: Priority::DEFAULT, is_manual: false });
    for query in [
        Query::Announce(id, challenge.priority),
        Query::Challenge(id, challenge),
        Query::WriteRecord(id),
        Query::DeleteRecord(id),
        Query::Release(id),
    ] {
        server.answer(query);
    }
    run_node(&mut Server::new(input));
}

/// Lets a node win the election and ask for the lease.
fn run_node(server: &mut Server<'_>) {
    let (mut node, mut was_granted) = (Node::start(&MODEL), false);
    let leased = MODEL.instances.iter().find(|instance| instance.name == "db").unwrap();
    for step in [0, 3500, 100, 100, 100, 1000, 1000, 1000] {
        node.advance(Duration::from_millis(step));
        for _ in 0..4 {
            let Some(query) = node.queries.pop_front() else { break };
            let response = server.answer(query.query);
            was_granted |= matches!(response, Response::Granted(_) | Response::Challenged(..));
            node.handle(Event::EtcdResponse(QueryReply { query_id: query.id, sent: node.now, response }));
        }
        let has_vip = node.engine.view().held_addresses().any(|vip| vip.address == leased.addresses[0]);
        assert!(was_granted || !has_vip, "the node holds the VIP without the lease");
    }
    assert_status_is_printable(&node.service());
}

struct Server<'i> {
    responses: HashMap<u8, VecDeque<&'i [u8]>>,
    cluster: Option<u64>,
}

impl<'i> Server<'i> {
    fn new(input: &'i [u8]) -> Self {
        let mut responses = HashMap::<u8, VecDeque<_>>::new();
        for (kind, response) in messages(input) {
            responses.entry(kind).or_default().push_back(response);
        }
        Self { responses, cluster: None }
    }

    fn answer(&mut self, query: Query) -> Response {
        let id = if let Query::Acquire(id) | Query::Renew(id) = query { id.0 } else { 7 };
        let (response, token) = etcd::run(query, SUBJECT, &mut |path, _| self.post(path, id));
        assert!(token.is_none() || matches!(response, Response::Granted(_) | Response::Challenged(..)));
        if let Response::HeldBy(text) | Response::Failed(text) = &response {
            assert_short_line(text);
        }
        response
    }

    fn post(&mut self, path: &str, id: u64) -> Result<Reply, etcd::Error> {
        let kind =
            if path.ends_with("revoke") { b'v' } else { path.as_bytes()[path.rfind('/').unwrap() + 1] };
        let queue = self.responses.entry(kind).or_default();
        let mut rest =
            if queue.len() > 1 { queue.pop_front() } else { queue.front().copied() }.unwrap_or_default();
        let mut response = Vec::new();
        while let Some(at) = rest.windows(3).position(|window| window == b"$ID") {
            response.extend([&rest[..at], id.to_string().as_bytes()].concat());
            rest = &rest[at + 3..];
        }
        response.extend(rest);
        etcd_reply(&response, &mut self.cluster)
    }
}
