//! Tests of the checks before a switchover, and before a node leaves maintenance.

use super::*;

#[test]
fn a_switchover_to_a_named_node_needs_that_node_to_be_the_healthy_winner() {
    for (states, to, expected) in [
        ("master, backup, backup", "lb2", "Verified"),
        ("master, fault a, backup", "192.0.2.3", "Verified"),
        ("master, backup, backup", "lb3", "lb2 has the same or a higher priority"),
        ("master a, backup a", "lb2", "check a is failing on lb2"),
        ("master, backup, ?", "lb2", "192.0.2.3 does not answer, and might win"),
        ("master, ?", "192.0.2.2:9165", "192.0.2.2 does not answer\n"),
        ("master, backup", "lb1", "it is this node"),
        ("master, backup", "lb9", "UnknownNode"),
    ] {
        let text = before(&cluster(states), &[], Some(to), false);
        assert!(text.contains(expected), "{states}: {text}");
    }
}

#[test]
fn a_backup_with_nopreempt_wins_a_switchover_only_if_the_vip_is_released() {
    let nodes = [(1, "", "master"), (2, "nopreempt", "backup"), (3, "", "backup a")];
    let views = views(nodes.map(|(number, lines, state)| Some(report(number, &block(WEB, lines), state))));
    for (to, expected) in [(None, "lb3 is next in the election"), (Some("lb2"), "Add --release")] {
        assert!(before(&views, &[], to, false).contains(expected), "{to:?}");
        assert_eq!(before(&views, &[], to, true), "Verified");
    }
}

#[test]
fn a_switchover_is_refused_if_the_next_master_is_known_to_be_worse() {
    for (states, expected) in [
        ("master, backup", "Verified"),
        ("master a, backup a", "Verified"),
        ("master, fault a, backup", "Verified"),
        ("master, backup, backup a", "Verified"),
        ("master, backup a, backup", "web: lb2 is next in the election, but check a is failing on lb2\n"),
        ("master, ?, backup a", "web: lb3 is next in the election, but check a is failing on lb3\n"),
        ("master, backup, ?", "Unverified"),
        ("master, fault a, ?", "Unverified"),
        ("master, init", "Unverified"),
        ("master, master", "web: split brain: lb2 is also MASTER\n"),
        ("backup, fault a", "Unverified"),
        ("master, backup maintenance", "web: no other node can take over: lb2 is in maintenance\n"),
        ("master, backup +silence", "web: no other node can take over: lb2 receives no adverts for web, so"),
        ("master, backup +silence, backup", "web: lb2 is next in the election, but lb2 receives no adverts"),
        (
            "master, fault a, backup b",
            "web: no other node can take over: lb2 is in FAULT (check a); check b is failing on lb3\n",
        ),
    ] {
        for names in [&[][..], &["web"]] {
            let text = before(&cluster(states), names, None, false);
            assert!(text.starts_with(expected), "{states}: {text}");
        }
    }
}

#[test]
fn a_switchover_is_refused_if_the_other_nodes_exchange_no_adverts() {
    let node = |number, peers, state| {
        let lines = format!("unicast_src_ip 10.0.0.{number}\nunicast_peer {{\n{peers}\n}}");
        Some(report(number, &block(WEB, &lines), state))
    };
    for (third, expected) in [("backup", "two nodes could take over"), ("backup maintenance", "Verified")] {
        let nodes = [
            node(1, "10.0.0.2\n10.0.0.3", "master"),
            node(2, "10.0.0.1", "backup"),
            node(3, "10.0.0.1", third),
        ];
        let text = before(&views(nodes), &[], Some("lb2"), false);
        assert!(text.contains(expected), "{third}: {text}");
    }
}

#[test]
fn a_switchover_is_refused_if_the_next_master_lacks_a_vip() {
    for (second, third, expected) in [
        ("100", "100 101", "web: lb2 would take over, but the configuration of lb2 lacks 192.0.2.101\n"),
        ("102", "100 101", "lb2 lacks 192.0.2.100, 192.0.2.101\n"),
        ("101 100", "100", "Verified"),
        ("100 101 102", "103", "Verified"),
    ] {
        let views = with_vips(&[("100 101", "master"), (second, "backup +from1"), (third, "backup +from1")]);
        for to in [None, Some("lb2")] {
            let text = before(&views, &[], to, false);
            assert!(text.contains(expected), "{second}, {third}: {text}");
        }
    }
    let on_another_link = with_vips(&[("100", "master"), ("102", "backup +from9")]);
    assert_eq!(before(&on_another_link, &[], None, false), "Unverified");
}

#[test]
fn a_comment_allows_a_switchover_to_a_node_with_fewer_vips() {
    let mut views = with_vips(&[("100 101", "master"), ("100", "backup +from1")]);
    edit_local(&mut views[0].contact, |report| {
        report.settings.allowed_lints.allow("addresses-differ", "web");
    });
    assert_eq!(before(&views, &[], None, false), "Verified");
}

#[test]
fn a_forced_switchover_names_the_vips_that_it_has_dropped() {
    let query = SwitchoverQuery::After { moved: vec!["web".to_owned()], to: None, peers: Vec::new() };
    let views = with_vips(&[("100 101", "backup +from2"), ("100", "master")]);
    let progress = format!("{:?}", query.answer(&views));
    assert!(progress.contains("Failing(\"the configuration of lb2 lacks 192.0.2.101"), "{progress}");
}

#[test]
fn a_switchover_is_refused_if_the_next_master_sends_no_adverts_to_this_node() {
    let unicast = |own: u8, peer: u8| {
        block(WEB, &format!("unicast_src_ip 10.0.0.{own}\nunicast_peer {{\n10.0.0.{peer}\n}}"))
    };
    // In the last case, the master's adverts evidently pass through NAT.
    for (ours, theirs, expected) in
        [(2, 11, "lb2 sends no adverts to lb1"), (2, 1, "Verified"), (12, 11, "Verified")]
    {
        let reports = [report(1, &unicast(1, ours), "master"), report(2, &unicast(2, theirs), "backup")];
        let text = before(&views(reports.map(Some)), &[], None, false);
        assert!(text.contains(expected), "{ours}, {theirs}: {text}");
    }
}

#[test]
fn leaving_maintenance_is_refused_if_it_would_cause_a_split_brain_or_drop_a_vip() {
    let preempting = with_vips(&[("100", "backup maintenance +from2"), ("100 101", "master")]);
    let edited = |text: String, state| {
        let mut own = report(1, &text, state);
        own.instances[0].priority = 1;
        views([Some(own), Some(report(2, &block(WEB, ""), "master"))])
    };
    let other_vrid = |state| edited(block(("web", 61, WEB.2), ""), state);
    let second_path = |priority| {
        let text = block(WEB, "")
            + &block(("db", 52, "192.0.2.101"), "")
            + "vrrp_sync_group both {\ngroup {\nweb\ndb\n}\n}\n";
        let mut own = report(1, &text, "backup maintenance +from2");
        own.instances[1] = report(1, &text, "backup maintenance +silence").instances.remove(1);
        own.instances.iter_mut().for_each(|one| one.priority = priority);
        views([Some(own), Some(report(2, &text, "master"))])
    };
    let mut following = preempting.clone();
    edit_local(&mut following[0].contact, |report| report.instances[0].priority = 1);
    for (views, expected) in [
        (cluster("backup maintenance +silence, master"), "lb2 is MASTER, but this node does not receive"),
        (cluster("backup maintenance +from2 +rejects, master"), "this node rejects its adverts"),
        (preempting, "lb1 would take over, but the configuration of lb1 lacks 192.0.2.101"),
        (with_vips(&[("10", "backup maintenance +from2"), ("100", "master")]), "lb1 lacks 192.0.2.100"),
        (following, "Unverified"),
        (cluster("backup maintenance +from2, master"), "Unverified"),
        (cluster("backup maintenance, master"), "this node does not receive its adverts"),
        (other_vrid("backup maintenance +from2 +rejects"), "could become MASTER too"),
        (other_vrid("backup maintenance"), "could become MASTER too"),
        (edited(block(WEB, "advert_int 2"), "backup maintenance +from2"), "could become MASTER too"),
        (edited(block(WEB, "advert_int 2"), "backup +from2"), "Unverified"),
        (edited(block(("db", 52, "192.0.2.101"), ""), "backup maintenance"), "Unverified"),
        (
            cluster("backup maintenance +from2 a, master"),
            "lb1 would take over, but check a is failing on lb1",
        ),
        (cluster("backup maintenance +from2 a, master a"), "Unverified"),
        (cluster("fault maintenance +from2 a, master"), "Unverified"),
        (second_path(1), "Unverified"),
        (second_path(250), "lb1 would take over, but lb1 receives no adverts for db"),
        (cluster("backup maintenance +silence, fault a"), "Unverified"),
        (cluster("backup maintenance +silence, ?"), "Unverified"),
        (cluster("fault a +silence, master"), "Unverified"),
    ] {
        let text = format!(
            "{:?}",
            SwitchoverQuery::Rejoin { names: Vec::new(), needs_health: false }.answer(&views)
        );
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
fn a_failing_check_does_not_delay_the_end_of_a_pause() {
    let end = SwitchoverQuery::Rejoin { names: Vec::new(), needs_health: true };
    assert!(matches!(end.answer(&cluster("fault +from2 a, master")), SwitchoverAnswer::Unhealthy(_)));
    assert_eq!(end.answer(&cluster("fault +from2 +paused a, master")), SwitchoverAnswer::Unverified);
}

#[test]
fn a_missing_member_does_not_prevent_a_switchover_that_keeps_its_vip() {
    let db = block(("db", 52, "192.0.2.101"), "");
    for (second, third) in [(grouped(), block(WEB, "")), (block(WEB, ""), db)] {
        let reports =
            [report(1, &grouped(), "master"), report(2, &second, "backup"), report(3, &third, "backup")];
        assert_eq!(before(&views(reports.map(Some)), &[], None, false), "Verified", "{second}");
    }
}

#[test]
fn leaving_maintenance_is_refused_beside_a_node_that_holds_a_separate_election() {
    for (vrid, lines, peer, is_refused) in [
        (61, "", "backup", true),
        (51, "advert_int 2", "backup", true),
        (51, "", "backup", false),
        (61, "", "backup maintenance", false),
        (61, "", "fault a", false),
    ] {
        let own = report(1, &block(("web", vrid, WEB.2), lines), "backup maintenance");
        let views = views([Some(own), Some(report(2, &block(WEB, ""), peer))]);
        let answer = SwitchoverQuery::Rejoin { names: Vec::new(), needs_health: false }.answer(&views);
        assert_eq!(matches!(answer, SwitchoverAnswer::Refused(_)), is_refused, "{vrid} {peer}: {answer:?}");
    }
}

#[test]
fn rejected_adverts_take_precedence_over_reports_from_before_a_switchover() {
    let views = cluster("backup maintenance +from3 +rejects, master, backup +from2");
    assert_eq!(Assessment::of(&views).vips[0].holder.as_deref(), Some("lb3"));
}

#[test]
fn a_switchover_considers_the_node_that_has_the_vip_under_another_vrid() {
    for (peers, expected) in [
        (&[(61, "backup maintenance")][..], "web: no other node can take over: web differs: VIP"),
        (&[(61, "fault a"), (51, "backup maintenance")], "web: no other node can take over: lb3 is in"),
        (&[(61, "backup maintenance"), (51, "backup")], "Verified"),
        (&[(61, "master"), (51, "backup")], "web: split brain: lb2 is also MASTER\n"),
        (&[(51, "backup"), (61, "master")], "web: split brain: lb3 is also MASTER\n"),
    ] {
        let nodes = (1..).zip([&(51, "master")].into_iter().chain(peers));
        let reports = nodes
            .map(|(number, (vrid, state))| Some(report(number, &block(("web", *vrid, WEB.2), ""), state)));
        let text = before(&views(reports), &["web"], None, false);
        assert!(text.starts_with(expected), "{peers:?}: {text}");
    }
}

#[test]
fn leaving_maintenance_is_refused_if_each_of_three_nodes_has_its_own_vrid() {
    let nodes =
        [(1, 61, "backup maintenance +from3 +rejects"), (2, 51, "backup maintenance"), (3, 71, "master")];
    let views = views(
        nodes.map(|(number, vrid, state)| Some(report(number, &block(("web", vrid, WEB.2), ""), state))),
    );
    let answer = SwitchoverQuery::Rejoin { names: Vec::new(), needs_health: false }.answer(&views);
    assert!(format!("{answer:?}").contains("lb3 is MASTER, but this node rejects"), "{answer:?}");
}

#[test]
fn without_a_report_the_adverts_show_whether_this_node_may_preempt() {
    for (state, lines, expected) in [
        ("+outranks", "", "Unverified"),
        ("+outranks +foreign_vip", "", "the configuration of this node lacks 192.0.2.101"),
        (
            "+outranks +not_in_peers",
            "",
            "192.0.2.2 would stay MASTER too, because this node's `unicast_peer`",
        ),
        ("+foreign_vip +not_in_peers", "", "Unverified"),
        ("+outranks +foreign_vip", "state BACKUP\nnopreempt", "Unverified"),
        // A reload has added the VIP since the last advert.
        ("+outranks +foreign_vip", "virtual_ipaddress_excluded {\n192.0.2.101\n}", "Unverified"),
    ] {
        let own = report(1, &block(WEB, lines), &format!("backup maintenance +from2 {state}"));
        let answer =
            SwitchoverQuery::Rejoin { names: Vec::new(), needs_health: false }.answer(&views([Some(own)]));
        let text = if let SwitchoverAnswer::Refused(text) = answer { text } else { format!("{answer:?}") };
        assert!(text.contains(expected), "{state}: {text}");
    }
}
