//! Tests of the reloads that the reports of other nodes must prevent.

use super::*;

/// Plans an edit on the first node of a cluster in which all nodes run `old`, except the second, which runs `peer`.
fn plan_reload(states: &str, old: &str, peer: &str, new: &str) -> Plan {
    let mut reports = Vec::new();
    for (number, state) in (1..).zip(states.split(", ")) {
        reports.push((state != "?").then(|| report(number, if number == 2 { peer } else { old }, state)));
    }
    let views = views(reports);
    let cluster = ReloadQuery::new(NodeSettings::of(&model(new)), Vec::new()).answer(&views);
    let mut facts = Facts { cluster, ..Facts::default() };
    for instance in &views[0].report().unwrap().instances {
        facts.states.insert(instance.name.clone(), instance.known_state().unwrap());
        facts.maintenance.extend(instance.maintenance.then(|| instance.name.clone()));
    }
    plan(&model(old), &model(new), &facts)
}

#[test]
fn a_reload_is_rejected_if_a_running_peer_would_be_a_second_master() {
    let password = |word| format!("authentication {{\nauth_type PASS\nauth_pass {word}\n}}");
    let peers = |last| format!("unicast_peer {{\n192.0.2.1\n192.0.2.{last}\n}}");
    let web = |lines: &str| block(WEB, lines);
    for (old, new, difference) in [
        (web(""), web("advert_int 2"), "`advert_int` is 2 s on lb1"),
        (web(""), web("version 3"), "VRRPv3"),
        (web(""), block(("www", 52, WEB.2), ""), "VRID 52 on lb1"),
        (web(""), web(&peers(2)), "uses multicast"),
        (web(""), web(&password("one")), "no authentication"),
        (web(&password("one")), web(&password("two")), "lb2 still has the old password"),
        (web(&peers(2)), web(&peers(9)), "192.0.2.2 is no longer a `unicast_peer`"),
    ] {
        for states in ["master, backup +from1", "backup +from2, master", "backup +from2, master, ?"] {
            let plan = plan_reload(states, &old, &old, &new);
            assert!(plan.full_text().contains("vrrpd maintenance on web"), "{states}: {plan:?}");
            assert!(plan.rejection.unwrap().message.contains(difference), "{states}: {new}");
        }
        for states in [
            "master, backup maintenance +from1",
            "backup maintenance +from2, master",
            "master, fault +from1",
            "fault +from2, master",
            "master, ?",
            "master, master",
            "backup +from2 +rejects, master",
        ] {
            assert_eq!(plan_reload(states, &old, &old, &new).rejection, None, "{states}: {new}");
        }
    }
}

#[test]
fn a_backup_in_maintenance_does_not_hide_another_that_would_take_over() {
    let (old, new) = (block(WEB, ""), block(WEB, "advert_int 2"));
    let plan = plan_reload("master, backup maintenance, backup", &old, &old, &new);
    assert!(plan.rejection.unwrap().message.contains("this node and lb3"));
}

#[test]
fn edits_that_add_no_second_master_are_accepted() {
    let web = |lines| block(WEB, lines);
    let two = |web, db| block(("web", 51, web), "") + &block(("db", 52, db), "");
    let (unmoved, moved) =
        (two("192.0.2.100 192.0.2.102", "192.0.2.101"), two(WEB.2, "192.0.2.101 192.0.2.102"));
    for (old, peer, new) in [
        (web("version 3"), web("version 3"), web("version 3\nadvert_int 2")),
        (web(""), web(""), block(("web", 51, "192.0.2.100 192.0.2.101"), "")),
        (web(""), web(""), two(WEB.2, "192.0.2.101")),
        (web(""), web("advert_int 2"), web("advert_int 2")),
        (web(""), web("advert_int 2"), web("priority 50")),
        (unmoved.clone(), unmoved, moved),
    ] {
        for states in ["master, backup +from1", "backup +from2, master"] {
            assert_eq!(plan_reload(states, &old, &peer, &new).rejection, None, "{states}: {new}");
        }
    }
}

#[test]
fn a_reload_that_adds_the_master_to_unicast_peer_reports_no_difference() {
    let with_peer = |last| block(WEB, &format!("unicast_peer {{\n192.0.2.{last}\n}}"));
    let plan =
        plan_reload("backup +from2 +not_in_peers, master", &with_peer(22), &with_peer(1), &with_peer(2));
    assert_eq!(plan.disagreements, [""; 0]);
}
