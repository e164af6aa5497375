//! Tests that plans are reproducible, consistent and varied.

use super::*;

fn plans() -> impl Iterator<Item = Plan> {
    (1..=80).map(Plan::new)
}

#[test]
fn a_seed_determines_its_plan() {
    for plan in plans() {
        assert_eq!(plan, Plan::new(plan.seed));
        assert_ne!(plan.events, Plan::new(plan.seed + 4).events);
    }
}

#[test]
fn plans_are_the_same_in_every_build() {
    let text: String = plans().map(|plan| plan.to_string()).collect();
    let checksum = text.bytes().fold(0_u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    assert_eq!(
        checksum, 757_992_777,
        "the plans have changed; check that the seeds in tests/run.sh still fit its comment"
    );
}

#[test]
fn every_fourth_seed_has_a_virtual_server() {
    let balancing = plans().filter(|plan| plan.site.configuration(Node::A).contains("virtual_server"));
    assert!(balancing.map(|plan| plan.seed).eq((4..=80).step_by(4)));
}

#[test]
fn the_mixed_cluster_has_both_daemons() {
    for plan in plans() {
        assert!((1..plan.site.nodes().len()).contains(&plan.migrated_nodes.len()), "{plan}");
    }
}

#[test]
fn a_selection_keeps_the_start_and_does_not_change_the_events() {
    let plan = Plan::new(1);
    let selected = plan.select(|number| number == 3 || number == 7);
    assert_eq!(selected.events, [0, 3, 7].map(|number| plan.events[number].clone()));
}

#[test]
fn a_repair_follows_its_failure_in_a_later_event() {
    for plan in plans() {
        let mut failures = Vec::new();
        for event in &plan.events {
            let earlier = failures.clone();
            for action in event.actions() {
                if let Action::Fail(failure) = action {
                    failures.push(failure);
                } else if let Action::Repair(failure) = action {
                    assert!(earlier.contains(&failure), "{plan}");
                    failures.retain(|other| *other != failure);
                }
            }
        }
    }
}

#[test]
fn eighty_seeds_have_every_feature_failure_and_edit() {
    let text: String = plans().map(|plan| plan.to_string()).collect();
    let expected = [
        "use_vmac unicast_peer vrrp_sync_group nopreempt preempt_delay virtual_routes vrrp_notify_fifo 2001:db8",
        "NAT DR TCP_CHECK HTTP_GET alpha inhibit_on_failure lvs_sync_daemon",
        "Tracker(Script) Tracker(File) Tracker(Uplink) Stopped Paused InterfaceDown InterfaceDeleted",
        "AddressesFlushed AdvertsDropped NoCarrier SwitchDown Disconnected( FromBothLans SplitBrain DeleteVip",
        "Nothing Priority Preemption Transport SecondVip Gateway AddInstance RemoveInstance Policy(Weight",
        "Unhealthy Disconnected) VirtualServer(Weight Remove( Scheduler Check InhibitOnFailure",
    ];
    for name in expected.iter().flat_map(|line| line.split(' ')) {
        assert!(text.contains(name), "no plan has {name}");
    }
}
