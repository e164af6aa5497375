//! The status of virtual servers that the balancer reports to clients.

use vrrpd_proto::balancer::{
    Outcome, RealStatus, ServerState, ServerTransition, StatusCursor, StatusItem, StatusPage,
};

use super::harness::Harness;

/// Returns the configuration of a virtual server whose only real server has the health checks `checks`.
fn one(checks: &str) -> String {
    format!(
        "virtual_server 10.0.0.1 80 {{\nprotocol TCP\nlb_algo rr\nlb_kind NAT\ndelay_loop 10\n\
         real_server 10.1.0.1 80 {{\n{checks}\n}}\n}}\n"
    )
}

/// Reads the load balancer's whole status in pages of at most `most` entries.
fn read_status(harness: &Harness, most: usize) -> Vec<StatusItem> {
    let (mut pieces, mut from) = (Vec::new(), Some(StatusCursor::default()));
    while let Some(cursor) = from {
        let part = harness.balancer.status_page(cursor, most);
        assert!(part.items.len() <= most && part.requested == cursor);
        assert_eq!(part.is_first, pieces.is_empty());
        pieces.extend(part.items);
        from = part.next;
    }
    pieces
}

fn reals(harness: &Harness) -> Vec<RealStatus> {
    let real = |piece| match piece {
        StatusItem::Real(real) => Some(real),
        StatusItem::Server(_) | StatusItem::Transition(_) => None,
    };
    read_status(harness, 7).into_iter().filter_map(real).collect()
}

fn lines(turns: &[ServerTransition]) -> Vec<String> {
    let line = |turn: &ServerTransition| {
        let what = turn.real.as_ref().unwrap_or(&turn.server);
        format!("{what} {} {}: {}", turn.to.as_str(), turn.cause.as_str(), turn.detail)
    };
    turns.iter().map(line).collect()
}

#[test]
fn a_failed_server_is_reported_with_the_result_of_its_check() {
    let mut harness = Harness::new(&one("TCP_CHECK {\nretry 0\n}"));
    harness.run(0);
    let [real] = &reals(&harness)[..] else { panic!("one real server") };
    assert!(real.state == ServerState::Up && !real.is_checked && real.checks[0].last.is_none());
    harness.run(120);
    assert_eq!(harness.state_changes, [], "the initial state is not a change");
    harness.fails("10.1.0.1:80");
    harness.run(120);
    let why = "TCP_CHECK 10.1.0.1:80: connection refused";
    let quorum = "10.0.0.1:80/tcp down quorum: total weight 0, quorum 1";
    assert_eq!(lines(&harness.state_changes), [format!("10.1.0.1:80 down check: {why}"), quorum.to_owned()]);
    let [real] = &reals(&harness)[..] else { panic!("one real server") };
    assert_eq!((real.state, real.weight, real.since), (ServerState::Down, None, harness.state_changes[0].at));
    let known = read_status(&harness, 100).into_iter().filter_map(|piece| match piece {
        StatusItem::Transition(turn) => Some(turn),
        StatusItem::Server(_) | StatusItem::Real(_) => None,
    });
    assert_eq!(known.collect::<Vec<_>>(), harness.state_changes, "the history equals the published changes");
}

#[test]
fn paged_status_is_complete_and_restarts_after_a_reload() {
    let server = |id: u32| {
        let reals: String =
            (1..=id).map(|real| format!("real_server 10.1.{id}.{real} 80 {{\n}}\n")).collect();
        format!("virtual_server 10.0.0.{id} 80 {{\nprotocol TCP\nlb_algo rr\nlb_kind NAT\n{reals}}}\n")
    };
    let text: String = (1..=9).map(server).collect();
    let mut harness = Harness::new(&text);
    harness.run(1);
    let all = read_status(&harness, usize::MAX);
    assert_eq!(all.len(), 9 + 45);
    for most in 1..12 {
        assert_eq!(read_status(&harness, most), all);
    }
    let StatusPage { next: Some(cursor), .. } = harness.balancer.status_page(StatusCursor::default(), 20)
    else {
        panic!("more")
    };
    harness.reload(&server(2));
    let part = harness.balancer.status_page(cursor, 20);
    assert!(part.is_first && part.next.is_none() && part.items.len() == 3);
}

#[test]
fn status_hides_command_arguments_and_url_queries() {
    let checks = "MISC_CHECK {\nmisc_path \"/bin/check --password hidden\"\n}\n\
                  HTTP_GET {\nurl {\npath /health?token=hidden\n}\n}";
    let mut harness = Harness::new(&one(checks));
    let refused = "/bin/check --password hidden is not executable".to_owned();
    harness.results.insert("/bin/check --password hidden".to_owned(), Outcome::Unknown(refused));
    harness.fails("10.1.0.1:80/health?token=hidden");
    harness.run(300);
    let known = format!("{:?} {:?}", read_status(&harness, 100), harness.state_changes);
    assert!(!known.contains("hidden"), "{known}");
    let checks = &reals(&harness)[0].checks;
    let shown = |check: &vrrpd_proto::balancer::CheckStatus| {
        let reason = check.last.as_ref().unwrap().reason.clone();
        format!("{} {}: {reason}", check.keyword, check.target)
    };
    let shown: Vec<String> = checks.iter().map(shown).collect();
    assert_eq!(
        shown,
        [
            "MISC_CHECK check: the script cannot be run; see the log for the reason",
            "HTTP_GET /health: connection refused"
        ]
    );
}

#[test]
fn the_history_stays_bounded_when_ten_thousand_real_servers_fail() {
    let real = |id: u32| {
        format!("real_server 10.1.{}.{} 80 {{\nTCP_CHECK {{\nretry 0\n}}\n}}\n", id / 250, id % 250 + 1)
    };
    let reals: String = (0..10_000).map(real).collect();
    let mut harness = Harness::new(&format!(
        "virtual_server 10.0.0.1 80 {{\nprotocol TCP\nlb_algo rr\nlb_kind NAT\ndelay_loop 10\n{reals}}}\n"
    ));
    // Skip the comparison of the whole table after each event, which would take minutes.
    harness.has_rejected = true;
    harness.run(0);
    (0..10_000).for_each(|id| harness.fails(&format!("10.1.{}.{}:80", id / 250, id % 250 + 1)));
    harness.run(30);
    assert!(harness.state_changes.len() > 10_000);
    assert_eq!(read_status(&harness, 128).len(), 1 + 10_000 + 32);
}
