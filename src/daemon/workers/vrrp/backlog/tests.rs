//! Tests of the order in which the backlog runs jobs: in slices, round-robin, and after firewall rules.

use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;

use vrrpd_model::config::{Prefix, Rule, RuleAction, VirtualAddress};
use vrrpd_model::units::{Family, IfIndex, MacAddr, Priority};
use vrrpd_proto::vrrp::{Notice, NoticeKind, Reason, State, Subject};

use super::*;

const ID: InstanceId = InstanceId(0);
const FIREWALL_TIMEOUT: Instant = Instant::from_nanos(1_000_000_000);

fn addresses(count: u32) -> Arc<[InterfaceAddress]> {
    let interface = IfIndex::new(1).unwrap();
    let address = |n| VirtualAddress::plain(Prefix::host(IpAddr::V4(Ipv4Addr::from_bits(n))));
    (0..count).map(|n| InterfaceAddress { interface, address: address(n) }).collect()
}

fn announcements(count: u32) -> Arc<[Announcement]> {
    let announce = |placed: &InterfaceAddress| Announcement {
        interface: placed.interface,
        mac: MacAddr::BROADCAST,
        address: placed.address.prefix.address(),
    };
    addresses(count).iter().map(announce).collect()
}

fn ranges(backlog: &mut Backlog) -> Vec<(&'static str, Range<usize>)> {
    std::iter::from_fn(|| {
        Some(match backlog.next()? {
            Slice::DropRefusals(_, addresses) => ("drop refusals", 0..addresses.len()),
            Slice::StopDroppingRefusals(_) => ("stop dropping refusals", 0..0),
            Slice::Block(_, addresses) => ("block", 0..addresses.len()),
            Slice::Unblock(_, addresses) => ("unblock", 0..addresses.len()),
            Slice::Probe(_) => ("probe", 0..0),
            Slice::SweepFirewall | Slice::SweepDrains => ("sweep", 0..0),
            Slice::Add(_, _, range) => ("add", range),
            Slice::Remove(_, _, range) => ("remove", range),
            Slice::AddRouting(_, _, range) => ("route", range),
            Slice::RemoveRouting(_, _, range) => ("unroute", range),
            Slice::Announce(_, range) => ("announce", range),
            Slice::RemoveInterface(_) | Slice::Notify(..) | Slice::Drain(..) => ("whole", 0..0),
        })
    })
    .collect()
}

#[test]
fn jobs_run_in_order_and_in_slices() {
    let mut backlog = Backlog::default();
    backlog.push(ID, Action::RemoveAddresses(addresses(1)));
    backlog.push(ID, Action::AddAddresses(addresses(33)));
    backlog.push(ID, Action::Announce { addresses: announcements(65), repeat: 2 });
    let done = ranges(&mut backlog);
    let expected = [
        ("remove", 0..1),
        ("add", 0..16),
        ("announce", 0..16),
        ("add", 16..32),
        ("announce", 16..32),
        ("add", 32..33),
        ("announce", 32..65),
        ("announce", 0..64),
        ("announce", 64..65),
    ];
    assert_eq!(done, expected);
    assert!(backlog.is_empty());
}

/// Runs all queued jobs slice by slice. Returns, for each slice, the number of addresses in its whole job.
fn sizes(backlog: &mut Backlog) -> Vec<usize> {
    let size = |slice: Slice| match slice {
        Slice::Add(_, of, _) | Slice::Remove(_, of, _) => of.len(),
        Slice::Announce(of, _) => of.len(),
        other => panic!("{other:?}"),
    };
    std::iter::from_fn(|| backlog.next().map(size)).collect()
}

#[test]
fn an_instance_with_many_addresses_lets_the_others_go_first() {
    let mut backlog = Backlog::default();
    for (id, count) in [(ID, 40), (InstanceId(1), 1), (InstanceId(2), 20)] {
        backlog.push(id, Action::AddAddresses(addresses(count)));
        backlog.push(id, Action::Announce { addresses: announcements(count), repeat: 1 });
    }
    assert_eq!(sizes(&mut backlog), [40, 40, 1, 1, 20, 20, 40, 40, 20, 20, 40, 40]);
}

#[test]
fn an_address_is_removed_by_one_instance_before_another_adds_it() {
    let mut backlog = Backlog::default();
    backlog.push(ID, Action::RemoveAddresses(addresses(40)));
    backlog.push(InstanceId(1), Action::AddAddresses(addresses(1)));
    assert_eq!(sizes(&mut backlog), [40, 40, 40, 1]);
}

#[test]
fn a_removal_cancels_the_addition_and_the_announcements() {
    let mut backlog = Backlog::default();
    let (all, announced) = (addresses(40), announcements(40));
    backlog.push(ID, Action::AddAddresses(all.clone()));
    backlog.push(ID, Action::Announce { addresses: announced, repeat: 5 });
    backlog.next();
    backlog.push(ID, Action::RemoveAddresses(all));
    assert_eq!(ranges(&mut backlog), [("remove", 0..16), ("remove", 16..32), ("remove", 32..40)]);
}

/// When a reload removes some addresses while they are still being added, the others are still added and announced.
#[test]
fn a_partial_removal_leaves_the_other_additions_and_announcements() {
    let (all, announced) = (addresses(40), announcements(40));
    for slices in 0..4 {
        let mut backlog = Backlog::default();
        backlog.push(ID, Action::AddAddresses(all.clone()));
        backlog.push(ID, Action::Announce { addresses: announced.clone(), repeat: 2 });
        let (mut added, mut notified) = (Vec::new(), Vec::new());
        let mut record = |slice: Slice| match slice {
            Slice::Add(_, of, range) => {
                added.extend(of[range].iter().map(|one| one.address.prefix.address()))
            }
            Slice::Announce(of, range) => notified.extend(of[range].iter().map(|one| one.address)),
            Slice::Remove(..) => {}
            other => panic!("{other:?}"),
        };
        (0..slices).for_each(|_| record(backlog.next().unwrap()));
        // The first and the last address are kept.
        backlog.push(ID, Action::RemoveAddresses(all[1..39].into()));
        std::iter::from_fn(|| backlog.next()).for_each(&mut record);
        let times =
            |list: &[IpAddr], one: usize| list.iter().filter(|ip| **ip == announced[one].address).count();
        assert_eq!([times(&added, 0), times(&added, 39)], [1, 1], "after {slices}");
        assert_eq!([times(&notified, 0), times(&notified, 39)], [2, 2], "after {slices}");
        assert_eq!(times(&added, 38), 0, "after {slices}");
    }
}

#[test]
fn a_route_removal_cancels_the_addition() {
    let rule = |priority| Routing::Rule(Box::new(Rule::plain(Family::V4, priority, RuleAction::Nop)));
    let all: Arc<[Routing]> = (0..40).map(rule).collect();
    let mut backlog = Backlog::default();
    backlog.push(ID, Action::AddRouting(all.clone()));
    backlog.next();
    backlog.push(ID, Action::RemoveRouting(all[..39].into()));
    let Some(Slice::AddRouting(_, left, range)) = backlog.next() else { panic!() };
    assert_eq!(left[range], all[39..]);
}

#[test]
fn a_removal_that_cancels_all_additions_does_not_wait_for_the_firewall() {
    let mut backlog = with_suspended_instance();
    backlog.push(ID, Action::AddAddresses(addresses(1)));
    backlog.push(ID, Action::RemoveAddresses(addresses(2)));
    assert_eq!(ranges(&mut backlog), [("remove", 0..2)]);
    assert!(backlog.is_empty());
}

#[test]
fn a_timeout_concerns_an_addition_only_if_one_is_waiting() {
    let mut backlog = with_suspended_instance();
    backlog.push(ID, Action::AddAddresses(addresses(1)));
    assert!(!backlog.has_timed_out_addition(Instant::ZERO));
    assert!(backlog.has_timed_out_addition(FIREWALL_TIMEOUT));

    let mut backlog = with_suspended_instance();
    backlog.push(ID, Action::RemoveAddresses(addresses(1)));
    assert_eq!(ranges(&mut backlog), []);
    assert!(!backlog.has_timed_out_addition(FIREWALL_TIMEOUT));
}

#[test]
fn the_wait_for_the_firewall_times_out() {
    let mut backlog = with_suspended_instance();
    backlog.push(ID, Action::AddAddresses(addresses(1)));
    assert_eq!((ranges(&mut backlog), backlog.firewall_timeout()), (vec![], Some(FIREWALL_TIMEOUT)));
    backlog.resume_timed_out(Instant::ZERO);
    assert_eq!(ranges(&mut backlog), []);
    backlog.resume_timed_out(FIREWALL_TIMEOUT);
    assert_eq!((ranges(&mut backlog), backlog.firewall_timeout()), (vec![("add", 0..1)], None));
}

#[test]
fn a_group_is_notified_after_its_members() {
    let notice = |subject| {
        Action::Notify(Notice {
            name: "V".into(),
            kind: NoticeKind::Entered(State::Master),
            subject,
            scripts: Arc::default(),
            reason: Reason::Start,
            cause: None,
        })
    };
    let mut backlog = with_suspended_instance();
    backlog.push(ID, notice(Subject::Instance(Priority::OWNER)));
    backlog.push(InstanceId(7), notice(Subject::Group));
    assert_eq!(ranges(&mut backlog), []);
    backlog.resume_ready(|_| true);
    let notified = std::iter::from_fn(|| backlog.next()).map(|slice| match slice {
        Slice::Notify(id, _) => id,
        other => panic!("{other:?}"),
    });
    assert_eq!(notified.collect::<Vec<_>>(), [ID, InstanceId(7)]);
}

#[test]
fn routes_and_rules_are_added_after_addresses_and_removed_in_reverse() {
    let rule = Routing::Rule(Box::new(Rule::plain(Family::V4, 5, RuleAction::Nop)));
    let statics = HeldResources { addresses: addresses(1), routing: vec![rule; 20].into() };
    let mut backlog = Backlog::default();
    backlog.add_statics(statics.clone());
    assert_eq!(ranges(&mut backlog), [("add", 0..1), ("route", 0..16), ("route", 16..20)]);
    backlog.remove_statics(statics);
    assert_eq!(ranges(&mut backlog), [("unroute", 4..20), ("unroute", 0..4), ("remove", 0..1)]);
}

#[test]
fn queued_firewall_rules_can_be_listed_in_advance() {
    let mut backlog = Backlog::default();
    backlog.push(ID, Action::BlockPackets(addresses(257)));
    backlog.push(ID, Action::AddAddresses(addresses(1)));
    backlog.push(InstanceId(1), Action::BlockPackets(addresses(2)));
    let ahead: Vec<_> = backlog.blocks().map(|(id, addresses)| (id, addresses.len())).collect();
    assert_eq!(ahead, [(ID, 257), (InstanceId(1), 2)]);
}

/// Returns a job queue in which instance `ID` is suspended until the firewall rules of one address are installed.
fn with_suspended_instance() -> Backlog {
    let mut backlog = Backlog::default();
    backlog.push(ID, Action::BlockPackets(addresses(1)));
    assert_eq!(backlog.next(), Some(Slice::Block(ID, addresses(1))));
    backlog.suspend(ID, FirewallTicket::default(), FIREWALL_TIMEOUT);
    backlog
}

#[test]
fn an_address_comes_after_its_rules_and_others_do_not_wait() {
    let mut backlog = with_suspended_instance();
    backlog.push(ID, Action::AddAddresses(addresses(2)));
    backlog.push(InstanceId(1), Action::AddAddresses(addresses(3)));
    backlog.push(ID, Action::UnblockPackets(addresses(1)));
    backlog.push(InstanceId(1), Action::RemoveAddresses(addresses(2)));
    assert_eq!(ranges(&mut backlog), [("add", 0..1), ("remove", 0..2)]);
    assert!(backlog.is_idle() && !backlog.is_empty());
    backlog.resume_ready(|_| false);
    assert_eq!(ranges(&mut backlog), []);
    backlog.resume_ready(|_| true);
    assert_eq!(ranges(&mut backlog), [("add", 0..2), ("unblock", 0..1)]);
    assert!(backlog.is_empty());
}

#[test]
fn an_address_addition_waits_for_suspended_removals() {
    let mut backlog = with_suspended_instance();
    backlog.push(ID, Action::AddAddresses(addresses(2)));
    backlog.push(ID, Action::RemoveAddresses(addresses(1)));
    backlog.push(InstanceId(1), Action::AddAddresses(addresses(2)));
    backlog.add_statics(HeldResources { addresses: addresses(3), routing: [].into() });
    assert_eq!(ranges(&mut backlog), []);
    assert!(backlog.is_idle() && !backlog.is_empty());
    backlog.resume_ready(|_| true);
    let done = [("add", 0..1), ("remove", 0..1), ("add", 0..2), ("add", 0..3), ("route", 0..0)];
    assert_eq!(ranges(&mut backlog), done);
}

/// When a reload swaps the addresses of two instances, all removals must precede all additions, even while both
/// instances wait for firewall rules.
#[test]
fn suspended_instances_that_swap_addresses_remove_before_they_add() {
    let (one, other) = (InstanceId(1), InstanceId(2));
    // It must not matter which instance resumes first, or how far it gets before the other one does.
    for (first, slices) in
        [one, other].into_iter().flat_map(|first| (0..4).map(move |slices| (first, slices)))
    {
        let mut backlog = Backlog::default();
        for (id, until) in [(one, 1), (other, 2)] {
            backlog.push(id, Action::BlockPackets(addresses(1)));
            backlog.next();
            let timeout_at = Instant::from_nanos(until);
            backlog.suspend(id, FirewallTicket::default(), timeout_at);
        }
        backlog.push(one, Action::RemoveAddresses(addresses(1)));
        backlog.push(other, Action::RemoveAddresses(addresses(2)));
        backlog.push(one, Action::AddAddresses(addresses(2)));
        backlog.push(other, Action::AddAddresses(addresses(1)));
        assert_eq!(ranges(&mut backlog), []);
        let mut done = Vec::new();
        let mut record = |slice: Option<Slice>| match slice {
            Some(Slice::Remove(_, of, _)) => done.push(("remove", of.len())),
            Some(Slice::Add(_, of, _)) => done.push(("add", of.len())),
            None => {}
            Some(other) => panic!("{other:?}"),
        };
        backlog.resume(|id, _| id == first);
        (0..slices).for_each(|_| record(backlog.next()));
        backlog.resume(|_, _| true);
        while !backlog.is_empty() {
            record(backlog.next());
        }
        let place = |what| done.iter().position(|one| *one == what).unwrap();
        for address in [1, 2] {
            assert!(place(("remove", address)) < place(("add", address)), "{first:?} {slices}: {done:?}");
        }
    }
}

#[test]
fn a_route_addition_waits_for_suspended_removals() {
    let rule: Arc<[Routing]> = [Routing::Rule(Box::new(Rule::plain(Family::V4, 5, RuleAction::Nop)))].into();
    let mut backlog = with_suspended_instance();
    backlog.push(ID, Action::RemoveRouting(rule.clone()));
    backlog.push(InstanceId(1), Action::AddRouting(rule));
    assert_eq!(ranges(&mut backlog), []);
    backlog.resume_ready(|_| true);
    assert_eq!(ranges(&mut backlog), [("unroute", 0..1), ("route", 0..1)]);
}

#[test]
fn thousands_of_instances_take_their_turns_without_delay() {
    const COUNT: u32 = 2_000;
    let (of, announced) = (addresses(40), announcements(40));
    let mut backlog = Backlog::default();
    for id in (0..COUNT).map(InstanceId) {
        backlog.push(id, Action::AddAddresses(of.clone()));
        backlog.push(id, Action::Announce { addresses: announced.clone(), repeat: 5 });
    }
    let began = std::time::Instant::now();
    let done = ranges(&mut backlog);
    // Scanning all jobs after each slice would take more than a minute.
    assert!(began.elapsed() < std::time::Duration::from_secs(5), "{:?}", began.elapsed());
    let firsts = done.iter().take(2 * COUNT as usize).filter(|(_, range)| *range == (0..16));
    assert_eq!(firsts.count(), 2 * COUNT as usize, "no instance gets a second turn early");
}

#[test]
fn every_round_of_an_announcement_covers_every_address() {
    for (count, repeat) in [(1, 1), (1, 5), (64, 5), (128, 3)] {
        let mut backlog = Backlog::default();
        backlog.push(ID, Action::Announce { addresses: announcements(count), repeat });
        let announced: usize = ranges(&mut backlog).iter().map(|(_, range)| range.len()).sum();
        assert_eq!(announced, (count * repeat) as usize, "{count} x {repeat}");
    }
}
