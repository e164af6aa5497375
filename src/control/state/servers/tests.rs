//! Tests of how virtual servers are cached, formatted and graded.

use chrono::{DateTime, TimeDelta, Utc};
use vrrpd_proto::balancer::{Cause, LastResult, ServerState};
use vrrpd_proto::health::{Code, ObjectKind};
use vrrpd_proto::vrrp::State;

use super::*;
use crate::api::{Health, Monitors, Node, Problem, SCHEMA};
use crate::nodes::InstanceReport;
use crate::state::StateCache;
use crate::test_support::{at, cache_for, explain, instance_status};
use crate::text;

/// A clock whose monotonic time starts at the Unix epoch.
const CLOCK: WallClock = WallClock(std::time::Duration::ZERO);

fn real(name: &str, is_up: bool, reason: &str) -> StatusItem {
    let last = LastResult { at: Some(at(1000)), passed: Some(is_up), reason: reason.into() };
    let check = CheckStatus {
        keyword: "TCP_CHECK".to_owned(),
        target: name.to_owned(),
        is_up,
        is_unproven: false,
        last: Some(last),
    };
    StatusItem::Real(RealStatus {
        name: name.to_owned(),
        state: if is_up { ServerState::Up } else { ServerState::Down },
        since: at(900),
        is_checked: true,
        inhibits: false,
        weight: is_up.then_some(1),
        is_missing: false,
        traffic: None,
        configured: 1,
        forwarding: Forwarding::Nat,
        active_override: None,
        checks: vec![check],
    })
}

fn server(name: &str, has_quorum: bool) -> StatusItem {
    StatusItem::Server(ServerStatus {
        name: name.to_owned(),
        scheduler: "rr".to_owned(),
        forwarding: Forwarding::Nat,
        has_quorum,
        since: at(500),
        weight: has_quorum.into(),
        quorum: 1,
        hysteresis: 0,
        traffic: None,
        is_suspended: false,
        sorry: Some(("10.0.0.9:80".to_owned(), !has_quorum)),
        sorry_traffic: None,
        is_missing: false,
        ipvs_error: None,
    })
}

fn servers(items: Vec<StatusItem>) -> ServerCache {
    let mut servers = ServerCache::default();
    assert_eq!(servers.add_page(StatusPage { is_first: true, items, ..StatusPage::default() }), None);
    servers
}

fn node(servers: &ServerCache, name: Option<&str>) -> Node {
    Node {
        schema: SCHEMA,
        node: "node1".to_owned(),
        version: "0".to_owned(),
        vips: Vec::new(),
        health: Health::default(),
        error: None,
        reload: None,
        config_edited: false,
        monitors: Monitors::default(),
        connections_reset: 0,
        instances: Vec::new(),
        virtual_servers: servers.to_api(name.map(Selector::new).as_ref(), CLOCK),
        virtual_servers_error: servers.error(),
    }
}

fn now() -> DateTime<Utc> {
    CLOCK.at(at(1000)).0 + TimeDelta::seconds(3)
}

const NAMES: [&str; 4] = ["10.0.0.100:80/tcp", "[fd00::1]:80/udp", "fwmark:3", "group:web"];

#[test]
fn the_table_shows_real_servers_and_check_results() {
    let servers = servers(vec![
        server("10.0.0.100:80/tcp", true),
        real("10.0.0.5:80", true, ""),
        real("10.0.0.6:80", false, "connection refused"),
        server("fwmark:3", false),
        real("10.0.0.7:0", false, "no answer \x1b[2J"),
    ]);
    insta::assert_snapshot!(text::table(&node(&servers, None), now(), text::Style::PLAIN), @r"
    node1: OK, no problems

    VIRTUAL SERVER     STATE  SINCE     WEIGHT
    10.0.0.100:80/tcp  UP     00:08:23  1 of 1  rr nat, sorry server 10.0.0.9:80 not in use
      10.0.0.5:80      UP     00:01:43  1       TCP_CHECK 10.0.0.5:80: passed, 3 s ago
      10.0.0.6:80      DOWN   00:01:43  - (1)   TCP_CHECK 10.0.0.6:80: connection refused, 3 s ago
    fwmark:3           DOWN   00:08:23  0 of 1  rr nat, no quorum, sorry server 10.0.0.9:80 in use
      10.0.0.7:0       DOWN   00:01:43  - (1)   TCP_CHECK 10.0.0.7:0: no answer \x1b[2J, 3 s ago
    ");
}

#[test]
fn names_match_in_any_notation() {
    let servers = servers(NAMES.iter().map(|name| server(name, true)).collect());
    for (query, found) in [
        ("10.0.0.100:80/tcp", Some(0)),
        ("10.0.0.100:80/TCP", Some(0)),
        ("10.0.0.100:80", Some(0)),
        ("10.0.0.100:80/udp", None),
        ("[FD00:0::1]:80", Some(1)),
        ("10.0.0.100", Some(0)),
        ("10.0.0.10", None),
        ("FD00:0::1", Some(1)),
        ("fwmark:3", Some(2)),
        ("group:web", Some(3)),
        ("web", None),
    ] {
        let shown = servers.to_api(Some(&Selector::new(query)), CLOCK);
        let names: Vec<&str> = shown.iter().map(|server| &*server.name).collect();
        assert_eq!(names, found.map(|index: usize| NAMES[index]).into_iter().collect::<Vec<_>>(), "{query}");
    }
}

#[test]
fn the_check_line_counts_real_servers_lists_lost_quorum_first_and_stays_short() {
    let dead = |id| real(&format!("10.0.0.{id}:80"), false, "refused");
    let items = vec![server("fwmark:3", true), dead(5), real("10.0.0.6:80", true, "")];
    let mut node = node(&servers(items), None);
    assert!(text::check(&node, &[]).0.ends_with("| master=0 backup=0 fault=0 real_up=1 real_down=1\n"));

    let problem = |code, kind, name: &str| Problem::new(code, kind, name, CLOCK.at(at(1)), "down".to_owned());
    let down = |id| problem(Code::RealServerDown, ObjectKind::RealServer, &format!("10.0.0.{id}:80"));
    let mut problems: Vec<Problem> = (1..200).map(down).collect();
    problems.push(problem(Code::QuorumLost, ObjectKind::VirtualServer, "fwmark:3"));
    node.health = Health::new(problems);

    let (line, status) = text::check(&node, &[]);
    assert_eq!(status, 2);
    assert!(line.starts_with("CRITICAL - quorum_lost fwmark:3: "), "{line}");
    assert!(line.contains("; 170 more |") && line.len() < 1500, "{line}");
}

#[test]
fn why_explains_the_state_of_a_virtual_server() {
    let transition = |real: Option<&str>, cause, detail: &str| {
        StatusItem::Transition(ServerTransition {
            at: at(900),
            server: "fwmark:3".to_owned(),
            real: real.map(ToOwned::to_owned),
            from: ServerState::Up,
            to: ServerState::Down,
            cause,
            detail: detail.into(),
        })
    };
    let servers = servers(vec![
        server("fwmark:3", false),
        real("10.0.0.7:80", false, "connection refused"),
        transition(Some("10.0.0.7:80"), Cause::Check, "TCP_CHECK 10.0.0.7:80: connection refused"),
        transition(None, Cause::Quorum, "total weight 0, quorum 1"),
    ]);
    let mut cache = StateCache::default();
    cache.virtual_servers = servers;
    let shown = text::explanation(&explain(&cache, Some("fwmark:3")), now(), text::Style::PLAIN);
    // Mask the times, which depend on the local time zone.
    let shown = shown.replace(&CLOCK.at(at(900)).to_string(), "X");
    let shown = shown.replace(&text::format::time(CLOCK.at(at(500))), "X");
    insta::assert_snapshot!(shown, @r"
    fwmark:3 is DOWN since X: its live real servers have weight 0, and its quorum is 1.
    The sorry server 10.0.0.9:80 receives all traffic.

    VIRTUAL SERVER  STATE  SINCE     WEIGHT
    fwmark:3        DOWN   00:08:23  0 of 1  rr nat, no quorum, sorry server 10.0.0.9:80 in use
      10.0.0.7:80   DOWN   00:01:43  - (1)   TCP_CHECK 10.0.0.7:80: connection refused, 3 s ago

    Recent state changes, newest first:
      X  fwmark:3               UP -> DOWN  quorum  total weight 0, quorum 1
      X  fwmark:3  10.0.0.7:80  UP -> DOWN  check   TCP_CHECK 10.0.0.7:80: connection refused
    ");
}

#[test]
fn an_interrupted_poll_is_not_mixed_with_the_next() {
    let mut servers = ServerCache::default();
    let next = Some(StatusCursor::default());
    let page = |is_first, items, next| StatusPage { is_first, items, next, ..StatusPage::default() };
    servers.add_page(page(true, vec![server("fwmark:1", true)], next));
    assert!(servers.to_api(None, CLOCK).is_empty(), "there is more to come");
    servers.add_page(page(true, vec![server("fwmark:2", true)], next));
    servers.add_page(page(false, vec![real("10.0.0.7:80", true, "")], None));
    let [only] = &servers.to_api(None, CLOCK)[..] else { panic!("one virtual server") };
    assert_eq!((&*only.name, only.real_servers.len()), ("fwmark:2", 1));
    servers.set_error("no response");
    assert_eq!(servers.error().as_deref(), Some("no response"));
}

#[test]
fn entries_missing_from_the_ipvs_table_are_not_shown_as_up() {
    let (StatusItem::Server(up), StatusItem::Real(passing)) =
        (server("fwmark:3", true), real("10.0.0.5:80", true, ""))
    else {
        unreachable!()
    };
    let rejected =
        ServerStatus { is_missing: true, ipvs_error: Some("no scheduler".to_owned()), ..up.clone() };
    let without_service = node(&servers(vec![StatusItem::Server(rejected)]), None);
    assert_eq!(without_service.virtual_servers[0].ipvs_error.as_deref(), Some("no scheduler"));
    assert_eq!(without_service.virtual_servers[0].state.as_str(), "down");

    let missing = RealStatus { is_missing: true, weight: None, ..passing };
    let without_real = node(&servers(vec![StatusItem::Server(up), StatusItem::Real(missing)]), None);
    assert_eq!(without_real.virtual_servers[0].real_servers[0].state.as_str(), "missing");
    assert!(text::check(&without_real, &[]).0.ends_with("real_up=0 real_down=1\n"));
}

#[test]
fn why_shows_the_bfd_problems_of_sessions_that_a_real_server_checks() {
    let StatusItem::Real(mut checked) = real("10.0.0.1:80", false, "the session is down") else {
        unreachable!()
    };
    checked.checks[0].keyword = "BFD_CHECK".to_owned();
    checked.checks[0].target = "backend".to_owned();
    let mut cache = StateCache::default();
    cache.virtual_servers = servers(vec![server("fwmark:3", false), StatusItem::Real(checked)]);
    let error = vrrpd_proto::bfd::SessionError {
        code: "ttl".to_owned(),
        detail: "the TTL is too low".to_owned(),
        at: at(1000),
    };
    let session = |name: &str| vrrpd_proto::bfd::SessionStatus {
        name: name.to_owned(),
        neighbor: [10, 0, 0, 1].into(),
        state: vrrpd_proto::bfd::State::Down,
        is_up: false,
        since: at(900),
        diagnostic: vrrpd_proto::bfd::Diagnostic::None,
        errors: vec![error.clone()],
    };
    cache.set_bfd_sessions(vec![session("uplink"), session("backend")]);
    let why = explain(&cache, Some("fwmark:3"));
    let text = text::explanation(&why, now(), text::Style::PLAIN);
    assert!(text.contains("BFD session backend at ") && !text.contains("uplink"), "{text}");
    let expected = serde_json::json!([
        { "session": "backend", "reason": "ttl", "detail": "the TTL is too low", "at": "1970-01-01T00:16:40.000Z" }
    ]);
    assert_eq!(serde_json::to_value(&why).unwrap()["bfd_problems"], expected);
}

#[test]
fn a_backup_reports_a_missing_quorum_before_that_is_a_problem() {
    for (state, has_quorum, failures) in
        [(State::Backup, false, 1), (State::Backup, true, 0), (State::Master, false, 0)]
    {
        let real = real("10.0.0.5:80", has_quorum, "");
        let items = vec![server("10.0.0.100:80/tcp", has_quorum), real, server("10.0.0.7:80/tcp", false)];
        assert_eq!(report_of(state, items).failing.len(), failures, "{state}");
    }
}

#[test]
fn a_virtual_server_that_the_kernel_lacks_is_failing() {
    for is_missing in [false, true] {
        for state in [State::Master, State::Backup] {
            let StatusItem::Server(server) = server("10.0.0.100:80/tcp", true) else { unreachable!() };
            let web = report_of(state, vec![StatusItem::Server(ServerStatus { is_missing, ..server })]);
            let failing: Vec<String> = web.failing.into_iter().map(String::from).collect();
            assert_eq!(failing, Vec::from_iter(is_missing.then_some("IPVS service 10.0.0.100:80/tcp")));
            assert!(!web.service_down);
        }
    }
}

/// Returns the report on an instance with the VIP 10.0.0.100.
fn report_of(state: State, items: Vec<StatusItem>) -> InstanceReport {
    let mut cache = cache_for(
        "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress {\n10.0.0.100\n}\n}\n",
    );
    cache.set_statuses(vec![("web".into(), instance_status(state), Vec::new())]);
    cache.virtual_servers = servers(items);
    cache.node_report().instances.remove(0)
}
