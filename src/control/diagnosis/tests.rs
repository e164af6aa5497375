//! Tests of what an operator reads during ordinary failures of a simulated pair.

use std::time::Duration;

use chrono::DateTime;
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand};

use crate::api::Monitors;
use crate::privacy::Audience;
use crate::state::StateCache;
use crate::test_support::explain;
use crate::test_support::pair::Pair;
use crate::text::{self, Style};
use crate::web;

const LB1: usize = 0;
const LB2: usize = 1;
const FAILURE_DURATION: Duration = Duration::from_secs(150);

const WEB: &str = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\npriority 150\nadvert_int 1\n\
                   mcast_src_ip 192.0.2.1\nauthentication {\nauth_type PASS\nauth_pass first\n}\n\
                   virtual_ipaddress {\n192.0.2.100/24\n}\n}\n";
const SPLIT_BRAIN: &str = "has a split brain";
const CHECK_FAILED: &str = "Health check haproxy failed";
const REPAIR_SERVICE: &str = "Repair the service";

/// What the first five lines must contain.
struct Opening {
    clients: &'static str,
    cause: &'static str,
    action: &'static str,
}

/// Starts a pair, in which lb2 gets its own address and a lower priority.
fn start(first: &str, second: &str) -> Pair {
    let second = second.replace("priority 150", "priority 100").replace("192.0.2.1\n", "192.0.2.2\n");
    Pair::start([first, &second])
}

/// Returns a pair that has run with `setting` replaced on lb2.
fn differing(setting: &str, replacement: &str) -> Pair {
    let mut pair = start(WEB, &WEB.replace(setting, replacement));
    pair.lan.run_for(FAILURE_DURATION);
    pair
}

/// Returns a pair whose check, which has `weight`, has been failing on `hosts`.
fn failing_check(weight: i32, hosts: &[usize]) -> Pair {
    let instance = WEB.replace("advert_int", "track_script {\nhaproxy\n}\nadvert_int");
    let configuration = format!("vrrp_script haproxy {{\nscript /bin/true\nweight {weight}\n}}\n{instance}");
    let mut pair = start(&configuration, &configuration);
    for host in hosts {
        pair.lan.set_check(*host, "haproxy", false).unwrap();
    }
    pair.lan.run_for(FAILURE_DURATION);
    pair
}

fn firewall_on_lb2() -> Pair {
    let mut pair = start(WEB, WEB);
    pair.lan.network.firewalls.push(LB2);
    pair.lan.run_for(FAILURE_DURATION);
    pair
}

fn link_down_on_lb1() -> Pair {
    let mut pair = start(WEB, WEB);
    pair.lan.set_link(LB1, &IfName::new("eth0").unwrap(), false).unwrap();
    pair.lan.run_for(FAILURE_DURATION);
    pair
}

fn stopped_lb2() -> Pair {
    let mut pair = start(WEB, WEB);
    pair.lan.stop(LB2).unwrap();
    pair.lan.run_for(FAILURE_DURATION);
    pair
}

fn status(pair: &Pair, cache: &StateCache) -> String {
    text::table(&cache.node(None).unwrap(), pair.now, Style::PLAIN)
}

/// Checks the views of `host` with and without a `nodes` line, and returns them for a snapshot.
fn views(pair: &Pair, host: usize, opening: &Opening) -> String {
    let without = checked_views(pair, &pair.cache(host), opening);
    let with = checked_views(pair, &pair.cache_with_nodes(host), opening);
    format!("=== Without `nodes`\n{without}\n=== With `nodes`\n{with}")
}

fn checked_views(pair: &Pair, cache: &StateCache, opening: &Opening) -> String {
    let status = status(pair, cache);
    let why = text::explanation(&explain(cache, None), pair.now, Style::PLAIN);
    for view in [&status, &why] {
        for part in [opening.clients, opening.cause, opening.action] {
            assert!(view.lines().take(5).any(|line| line.contains(part)), "{part}:\n{view}");
        }
        assert_eq!(view.matches("Action:").count(), 1, "{view}");
    }

    let page = web::document(cache, Audience::Trusted, true, pair.now);
    assert_eq!(page.matches("What to do:").count(), 1, "{page}");
    if opening.clients == SPLIT_BRAIN {
        assert_eq!(page.matches("<li ").count(), 1, "{page}");
        assert!(!page.contains("badge good"), "{page}");
    }

    for view in [&status, &why, &page] {
        assert_eq!(view.matches(opening.cause).count(), 1, "{view}");
        for problem in cache.health(&[]).problems {
            assert!(view.contains(problem.code.as_str()), "{}:\n{view}", problem.code);
        }
    }
    mask_times(&format!("$ vrrpd status\n{status}\n$ vrrpd why\n{why}"))
}

/// Replaces the digits of dates and their times, which depend on the clock and the time zone, with zeros.
fn mask_times(text: &str) -> String {
    let zeroed = text.replace(|character: char| character.is_ascii_digit(), "0");
    let mut masked = text.to_owned();
    for pattern in ["0000-00-00 00:00:00.000", "0000-00-00 00:00:00"] {
        for (start, _) in zeroed.match_indices(pattern) {
            masked.replace_range(start..start + pattern.len(), pattern);
        }
    }
    masked
}

#[test]
fn different_password() {
    let opening = Opening { clients: SPLIT_BRAIN, cause: "password", action: "`auth_pass`" };
    insta::assert_snapshot!(views(&differing("first", "second"), LB1, &opening));
}

#[test]
fn different_interval() {
    let opening =
        Opening { clients: SPLIT_BRAIN, cause: "different advert interval", action: "same `advert_int`" };
    insta::assert_snapshot!(views(&differing("advert_int 1", "advert_int 2"), LB1, &opening));
}

#[test]
fn different_vrid() {
    let opening = Opening { clients: SPLIT_BRAIN, cause: "with VRID 52", action: "same `virtual_router_id`" };
    insta::assert_snapshot!(views(&differing("id 51", "id 52"), LB1, &opening));
}

#[test]
fn different_vips() {
    let opening = Opening {
        clients: "is on no node",
        cause: "different list of VIPs",
        action: "same `virtual_ipaddress`",
    };
    insta::assert_snapshot!(views(&differing(".100/24", ".101/24"), LB2, &opening));
}

#[test]
fn firewall_drops_adverts() {
    let pair = firewall_on_lb2();
    let opening = Opening { clients: SPLIT_BRAIN, cause: "are dropped by this host", action: "Allow VRRP" };
    insta::assert_snapshot!(views(&pair, LB2, &opening));
}

#[test]
fn interface_down() {
    let pair = link_down_on_lb1();
    let opening =
        Opening { clients: "has an unknown master", cause: "Interface eth0 is down", action: "`ip link`" };
    insta::assert_snapshot!(views(&pair, LB1, &opening));
}

#[test]
fn check_fails_on_one_node() {
    let opening = Opening { clients: "is held by", cause: CHECK_FAILED, action: REPAIR_SERVICE };
    insta::assert_snapshot!(views(&failing_check(0, &[LB1]), LB1, &opening));
}

#[test]
fn check_fails_on_all_nodes() {
    let opening = Opening { clients: "is on no node", cause: CHECK_FAILED, action: REPAIR_SERVICE };
    insta::assert_snapshot!(views(&failing_check(0, &[LB1, LB2]), LB1, &opening));
}

#[test]
fn weighted_check_fails_on_the_master() {
    let opening = Opening { clients: "is held by", cause: CHECK_FAILED, action: REPAIR_SERVICE };
    insta::assert_snapshot!(views(&failing_check(-60, &[LB1]), LB1, &opening));
}

#[test]
fn weighted_check_fails_without_a_failover() {
    let opening =
        Opening { clients: "is held by a failing node", cause: CHECK_FAILED, action: REPAIR_SERVICE };
    insta::assert_snapshot!(views(&failing_check(-10, &[LB1]), LB1, &opening));
}

/// Without `nodes`, a master cannot notice that its backup has stopped.
#[test]
fn peer_stopped() {
    let pair = stopped_lb2();
    let opening =
        Opening { clients: "is held by lb1", cause: "(connection refused)", action: "192.0.2.2:9165" };
    let mut cache = pair.cache_with_nodes(LB1);
    insta::assert_snapshot!(checked_views(&pair, &cache, &opening));

    // The views must also help before the alert is raised.
    cache.set_problems(Vec::new());
    checked_views(&pair, &cache, &opening);
}

/// Returns the status reply of `host` as JSON, without the parts that depend on the clock or the release.
fn stable_reply(pair: &Pair, host: usize) -> String {
    let mut node = pair.cache_with_nodes(host).node(None).unwrap();
    node.version.clear();
    node.monitors = Monitors::default();
    for problem in &mut node.health.problems {
        problem.since.0 = DateTime::UNIX_EPOCH;
    }
    for instance in &mut node.instances {
        instance.since.0 = DateTime::UNIX_EPOCH;
        instance.master = None;
        instance.conflicts.clear();
    }
    serde_json::to_string_pretty(&node).unwrap()
}

/// These snapshots are the input of `src/cli/doctor/tests/scenario.rs`, which cannot use this crate's fixtures.
#[test]
fn status_replies() {
    for (name, pair, host) in [
        ("different_password", differing("first", "second"), LB1),
        ("different_interval", differing("advert_int 1", "advert_int 2"), LB1),
        ("different_vrid", differing("id 51", "id 52"), LB1),
        ("different_vips", differing(".100/24", ".101/24"), LB2),
        ("firewall_drops_adverts", firewall_on_lb2(), LB2),
        ("interface_down", link_down_on_lb1(), LB1),
        ("check_fails_on_one_node", failing_check(0, &[LB1]), LB1),
        ("check_fails_on_all_nodes", failing_check(0, &[LB1, LB2]), LB1),
        ("weighted_check_fails_without_a_failover", failing_check(-10, &[LB1]), LB1),
        ("peer_stopped", stopped_lb2(), LB1),
    ] {
        insta::assert_snapshot!(format!("reply_{name}"), stable_reply(&pair, host));
    }
}

#[test]
fn nodes_shows_a_split_brain_between_two_vrids_once_with_one_remedy() {
    let pair = differing("id 51", "id 52");
    let cache = pair.cache_with_nodes(LB1);
    for (problems, action) in
        [(cache.health(&[]).problems, "Use the same"), (Vec::new(), "Run `vrrpd doctor`")]
    {
        let text = text::nodes(&cache.cluster().unwrap(), &problems, pair.now, Style::PLAIN);
        for part in [SPLIT_BRAIN, "Action:", action] {
            assert_eq!(text.matches(part).count(), 1, "{part}:\n{text}");
        }
    }
}

#[test]
fn instances_with_the_same_cause_share_one_paragraph() {
    let db = WEB.replace("web", "db").replace("id 51", "id 52").replace(".100/24", ".101/24");
    let both = format!("{WEB}{db}");
    let pair = start(&both, &both.replace("first", "second"));
    let text = status(&pair, &pair.cache(LB1));
    for part in ["1 problem", "Action:", "Effect:", "Affects: db, web"] {
        assert_eq!(text.matches(part).count(), 1, "{part}:\n{text}");
    }
}

#[test]
fn an_unrelated_failure_does_not_replace_the_remedy_for_a_split_brain() {
    let mut pair = failing_check(-10, &[LB1]);
    pair.lan.network.firewalls.push(LB2);
    pair.lan.run_for(FAILURE_DURATION);
    let text = status(&pair, &pair.cache(LB1));
    for part in ["2 problems", "Run `vrrpd doctor`", REPAIR_SERVICE] {
        assert_eq!(text.matches(part).count(), 1, "{part}:\n{text}");
    }
}

#[test]
fn the_remedies_name_the_protocol_of_the_adverts() {
    for (auth_type, expected, wrong) in
        [("PASS", "protocol 112", "AH"), ("AH", "protocol 51", "protocol 112")]
    {
        let configuration = WEB.replace("PASS", auth_type);
        let mut pair = start(&configuration, &configuration);
        pair.lan.network.firewalls.push(LB2);
        pair.lan.run_for(FAILURE_DURATION);

        for cache in [pair.cache(LB2), pair.cache_with_nodes(LB2)] {
            let node = cache.node(None).unwrap();
            let mut remedies: Vec<_> = node.health.problems.into_iter().map(|one| one.remedy).collect();
            remedies.extend(node.vips.into_iter().filter_map(|vip| vip.remedy));
            let text = remedies.join(" ");
            assert!(text.contains(expected) && !text.contains(wrong), "{text}");
        }
    }
}

#[test]
fn why_names_nopreempt_only_on_the_backup_with_the_higher_priority() {
    let configuration = WEB.replace("advert_int", "nopreempt\nadvert_int");
    let mut pair = start(&configuration, &configuration);
    let names_nopreempt = |pair: &Pair, host| {
        text::explanation(&explain(&pair.cache(host), None), pair.now, Style::PLAIN).contains("`nopreempt`")
    };
    assert!(!names_nopreempt(&pair, LB2));

    for is_up in [false, true] {
        pair.lan.set_link(LB1, &IfName::new("eth0").unwrap(), is_up).unwrap();
        pair.lan.run_for(FAILURE_DURATION);
    }
    assert!(names_nopreempt(&pair, LB1));
}

#[test]
fn a_host_that_does_not_answer_at_all_may_be_off() {
    let pair = stopped_lb2();
    for reason in ["timed out after 2 s", "host unreachable"] {
        let mut cache = pair.cache_with_nodes(LB1);
        cache.set_problems(Vec::new());
        cache.nodes.record("192.0.2.2:9165".parse().unwrap(), Err(reason.to_owned()));
        let status = status(&pair, &cache);
        assert!(status.contains("192.0.2.2 is powered on") && !status.contains("Start vrrpd"), "{status}");
    }
}

#[test]
fn the_start_of_a_maintenance_does_not_change_with_the_reading_of_the_clocks() {
    let mut pair = start(WEB, WEB);
    let info = CommandInfo { at: 20, ..CommandInfo::default() };
    let action = OperatorAction::EnterMaintenance { release: false, force: false };
    pair.lan
        .send_command(LB2, OperatorCommand { id: 1, names: Vec::new(), action, info: info.into() })
        .unwrap();

    let mut cache = pair.cache(LB2);
    let (unix_at_zero, error) = (Duration::from_secs(1_000), Duration::from_micros(20));
    let [early, late] = [unix_at_zero - error, unix_at_zero + error].map(|reading| {
        cache.set_clock(reading);
        serde_json::to_string(&cache.health(&[]).problems[0].since).unwrap()
    });
    assert_eq!(early, late);
}

#[test]
fn why_claims_no_higher_priority_after_an_election_that_the_address_has_decided() {
    let mut pair = start(WEB, &WEB.replace("priority 150", "priority  150"));
    pair.lan.network.firewalls.extend([LB1, LB2]);
    pair.lan.run_for(FAILURE_DURATION);
    pair.lan.network.firewalls.clear();
    pair.lan.run_for(FAILURE_DURATION);

    let why = text::explanation(&explain(&pair.cache(LB1), None), pair.now, Style::PLAIN);
    assert!(why.contains("another node won the election") && !why.contains("higher"), "{why}");
}
