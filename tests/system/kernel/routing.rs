//! Routes and rules, with changes by other programs and rejections by the kernel.

use std::time::Duration;

use vrrpd::config::model::{Placing, Prefix, Route, Rule, RuleAction};
use vrrpd::units::{Family, IfName, Instant};
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::{InterfaceRoute, Routing};
use vrrpd_sys::kernel::{AddressChange, RoutingError, RoutingTables};
use vrrpd_test_support::command::ip_batch;

use super::fixtures::{block_on, index, ip, with_link};

fn route(to: &str, change: impl FnOnce(&mut Route)) -> Routing {
    let (address, length) = to.split_once('/').unwrap();
    let mut route = Route::plain(Prefix::new(address.parse().unwrap(), length.parse().unwrap()).unwrap());
    route.dev = IfName::new("hv0");
    change(&mut route);
    Routing::Route(Box::new(InterfaceRoute { interface: Some(index("hv0")), hops: Vec::new(), route }))
}

fn rule(priority: u32) -> Routing {
    Routing::Rule(Box::new(Rule::plain(Family::V4, priority, RuleAction::Table(5))))
}

fn add(tables: &mut RoutingTables, routing: &[Routing]) {
    assert_eq!(tables.add(Instant::ZERO, None, routing), []);
}

#[test]
fn foreign_removals_are_reported_and_our_own_are_not() {
    with_link(|| {
        block_on(async {
            let mut tables = RoutingTables::new().unwrap();
            tables.watch(true).unwrap();
            let kept = route("2001:db8:9::/48", |_| {});
            let ours = [
                route("10.1.0.0/16", |_| {}),
                rule(5),
                route("10.2.0.0/16", |route| route.no_track = true),
                route("10.3.0.0/16", |_| {}),
                kept.clone(),
            ];
            add(&mut tables, &ours);
            ip("route add 10.1.0.0/16 dev hv0 metric 5");
            // None of these commands affects one of our routes.
            for others in [
                "route del 10.1.0.0/16 metric 5",
                "route add 10.3.0.0/16 dev hv0 table 9",
                "route flush table 9",
            ] {
                ip(others);
            }
            assert_eq!(tables.remove(None, &ours[3..4]), []);
            add(&mut tables, &ours[3..4]);
            ip("route del 10.3.0.0/16");
            ip("rule del preference 5");
            ip("-6 route del 2001:db8:9::/48");
            let mut reported = Vec::new();
            for _ in 0..3 {
                reported.push(tables.next().await.unwrap().routing);
            }
            assert_eq!(reported, [ours[3].clone(), ours[1].clone(), kept]);
        });
    });
}

#[test]
fn removals_are_detected_despite_lost_notifications() {
    with_link(|| {
        block_on(async {
            let mut tables = RoutingTables::new().unwrap();
            tables.watch(true).unwrap();
            let ours = [route("10.1.0.0/16", |_| {}), rule(5), route("2001:db8:9::/48", |_| {}), rule(6)];
            add(&mut tables, &ours);
            let flood = |verb: &'static str| {
                (0..20_000).map(move |n| {
                    format!("route {verb} 172.{}.{}.0/24 dev hv0", 16 + n / 256 % 16, n % 256)
                        + &format!(" metric {n} proto 18")
                })
            };
            ip_batch(&flood("add").collect::<Vec<_>>().join("\n")).unwrap();
            ip_batch(&flood("del").collect::<Vec<_>>().join("\n")).unwrap();
            ip("route del 10.1.0.0/16");
            ip("rule del preference 6");
            let mut reported =
                vec![tables.next().await.unwrap().routing, tables.next().await.unwrap().routing];
            reported.sort_by_key(|routing| matches!(routing, Routing::Rule(_)));
            assert_eq!(reported, [ours[0].clone(), ours[3].clone()]);
            let quiet = tokio::time::timeout(Duration::from_millis(50), tables.next()).await;
            assert!(quiet.is_err(), "{quiet:?}");
        });
    });
}

#[test]
fn a_rejected_route_has_the_kernel_s_message_and_is_retried_until_removed() {
    with_link(|| {
        let mut tables = RoutingTables::new().unwrap();
        let gateway = route("10.1.0.0/16", |route| {
            route.dev = None;
            route.gateway = Some([192, 0, 2, 9].into());
        });
        let Routing::Route(mut placed) = gateway else { unreachable!() };
        placed.interface = None;
        let wanted = [Routing::Route(placed), route("10.2.0.0/16", |_| {}), rule(5)];
        let failed = tables.add(Instant::ZERO, None, &wanted);
        let [(0, RoutingError::Add(refusal))] = &failed[..] else { panic!("{failed:?}") };
        assert!(refusal.to_string().contains("Nexthop has invalid gateway"), "{refusal}");

        let first = tables.deadline().unwrap();
        tables.retry(first, |_| true);
        let second = tables.deadline().unwrap();
        assert!(second > first);
        ip("address add 192.0.2.1/24 dev hv0");
        tables.retry(second, |_| true);
        assert_eq!(tables.deadline(), None);
        assert!(ip("route show proto 18").contains("10.1.0.0/16 via 192.0.2.9"));
        assert_eq!(tables.remove(None, &wanted), []);
        assert_eq!(ip("route show proto 18"), "");
        assert!(!ip("rule show").contains("lookup 5"));

        let never = [route("10.9.9.9/16", |_| {})];
        assert_eq!(tables.add(Instant::ZERO, None, &never).len(), 1);
        assert_eq!(tables.remove(None, &never), [], "removing an absent route succeeds");
        assert_eq!(tables.deadline(), None);
    });
}

#[test]
fn an_existing_route_is_adopted_but_add_fails_next_to_a_different_one() {
    with_link(|| {
        let mut tables = RoutingTables::new().unwrap();
        let alone = [route("10.1.0.0/16", |route| route.placing = Placing::Add), rule(5)];
        add(&mut tables, &alone);
        add(&mut tables, &alone);
        ip("route flush proto 18");
        ip("route add 10.1.0.0/16 dev lo");
        let failed = tables.add(Instant::ZERO, None, &alone);
        let [(0, RoutingError::Add(refusal))] = &failed[..] else { panic!("{failed:?}") };
        assert!(refusal.to_string().starts_with("File exists"), "{refusal}");
    });
}

#[test]
fn a_route_stays_until_its_replacement_is_added() {
    with_link(|| {
        let mut tables = RoutingTables::new().unwrap();
        ip("address add 192.0.2.1/24 dev hv0");
        ip("address add 2001:db8::1/64 dev hv0 nodad");
        let through =
            |to: &str, gateway: &str| route(to, |route| route.gateway = Some(gateway.parse().unwrap()));
        for (to, one, two, family) in [
            ("10.1.0.0/16", "192.0.2.7", "192.0.2.8", "-4"),
            ("2001:db8:9::/48", "2001:db8::7", "2001:db8::8", "-6"),
        ] {
            let shown = || ip(&format!("{family} route show proto 18"));
            let (old, new) = ([through(to, one)], [through(to, two)]);
            add(&mut tables, &old);
            assert_eq!(tables.remove_or_replace(None, &old, new.iter()), []);
            assert!(shown().contains(one), "{}", shown());
            add(&mut tables, &new);
            assert!(shown().contains(two) && !shown().contains(one), "{}", shown());

            // If the kernel rejects the replacement, the old route is removed too.
            let unreachable = [through(to, if family == "-4" { "198.51.100.1" } else { "2001:db8:77::1" })];
            assert_eq!(tables.remove_or_replace(None, &new, unreachable.iter()), []);
            assert_eq!(tables.add(Instant::ZERO, None, &unreachable).len(), 1);
            assert_eq!(shown(), "");
            assert_eq!(tables.remove(None, &unreachable), []);

            // The old route is also removed if the replacement is withdrawn before it is added.
            add(&mut tables, &old);
            assert_eq!(tables.remove_or_replace(None, &old, new.iter()), []);
            assert_eq!(tables.remove(None, &new), []);
            assert_eq!(shown(), "");

            // With two routes to one destination the old one is removed first, because the kernel could
            // replace either.
            let both = [through(to, one), through(to, two)];
            add(&mut tables, &both);
            assert_eq!(tables.remove_or_replace(None, &both[..1], both[1..].iter()), []);
            assert!(!shown().contains(one), "{}", shown());
            assert_eq!(tables.remove(None, &both), []);
            assert_eq!(shown(), "");
        }
    });
}

/// Checks that a route or rule that was added twice, by different owners, stays until both have removed it.
#[test]
fn an_entry_with_two_owners_stays_until_both_remove_it() {
    let via = |to: &str, gateway: &str| {
        let gateway = gateway.parse().unwrap();
        route(to, |route| route.gateway = Some(gateway))
    };
    let changed = |routing: &Routing, change: fn(&mut InterfaceRoute)| {
        let Routing::Route(mut placed) = routing.clone() else { unreachable!() };
        change(&mut placed);
        Routing::Route(placed)
    };
    let from = |change: fn(&mut Rule)| {
        let mut rule = Rule::plain(Family::V4, 5, RuleAction::Table(5));
        rule.from = Some(Prefix::new([10, 0, 0, 0].into(), 8).unwrap());
        change(&mut rule);
        Routing::Rule(Box::new(rule))
    };
    with_link(move || {
        ip("address add 192.0.2.1/24 dev hv0");
        ip("address add 192.0.2.2/24 dev hv0");
        ip("address add 2001:db8::1/64 dev hv0 nodad");
        let (v4, v6) = (via("10.1.0.0/16", "192.0.2.9"), via("2001:db8:9::/48", "2001:db8::9"));
        let without_dev = |placed: &mut InterfaceRoute| {
            placed.route.dev = None;
            placed.interface = None;
        };
        let rule = from(|_| {});
        // Each pair is followed by the number of kernel entries that it creates.
        let cases = [
            (v4.clone(), v4.clone(), 1),
            (v4.clone(), changed(&v4, |placed| placed.route.no_track = true), 1),
            (v4.clone(), changed(&v4, without_dev), 1),
            (v4.clone(), changed(&v4, |placed| placed.route.metric = Some(0)), 1),
            (v4.clone(), changed(&v4, |placed| placed.route.source = Some([192, 0, 2, 2].into())), 2),
            (v4.clone(), via("10.1.0.0/16", "192.0.2.8"), 2),
            (v4.clone(), route("10.1.0.0/16", |_| {}), 2),
            (v6.clone(), changed(&v6, without_dev), 1),
            (v6.clone(), changed(&v6, |placed| placed.route.metric = Some(1024)), 1),
            (v6.clone(), via("2001:db8:9::/48", "2001:db8::8"), 2),
            (rule.clone(), rule.clone(), 1),
            (rule.clone(), from(|rule| rule.no_track = true), 1),
            (rule.clone(), from(|rule| rule.incoming = IfName::new("hv0")), 2),
            (rule.clone(), from(|rule| rule.action = RuleAction::Table(6)), 2),
        ];
        let shown = || {
            let all = ["-4 route show proto 18", "-6 route show proto 18", "rule show preference 5"].map(ip);
            // The kernel merges IPv6 routes into one with several next hops, so count the next hops.
            let is_one = |line: &&str| line.contains(" dev ") || line.starts_with("5:");
            all.iter().flat_map(|text| text.lines()).filter(is_one).count()
        };
        let holders = [None, Some(InstanceId(1))];
        for (one, other, count) in &cases {
            for (first, second) in [(one, other), (other, one)] {
                for (goes, stays) in [(0, 1), (1, 0)] {
                    let both = [[first.clone()], [second.clone()]];
                    let mut tables = RoutingTables::new().unwrap();
                    for (holder, wanted) in holders.iter().zip(&both) {
                        assert_eq!(tables.add(Instant::ZERO, *holder, wanted), []);
                    }
                    assert_eq!(shown(), *count, "{both:?}");
                    assert_eq!(tables.remove(holders[goes], &both[goes]), []);
                    assert_eq!(shown(), 1, "{both:?}, {goes} gone");
                    // The remaining entry is the right one if its own definition removes it.
                    assert_eq!(RoutingTables::new().unwrap().remove(None, &both[stays]), []);
                    assert_eq!(shown(), 0, "{both:?}, {goes} gone");
                }
            }
        }
    });
}

#[test]
fn only_a_related_address_removal_restores_a_route() {
    with_link(|| {
        let mut tables = RoutingTables::new().unwrap();
        add(&mut tables, &[route("10.1.0.0/16", |_| {})]);
        ip("route del 10.1.0.0/16");
        for (interface, is_restored) in [("peer0", false), ("hv0", true)] {
            tables.record_own_address_change(AddressChange::Removed(index(interface), [192, 0, 2, 1].into()));
            tables.retry(Instant::ZERO, |_| true);
            assert_eq!(ip("route show proto 18").contains("10.1.0.0/16"), is_restored, "{interface}");
        }
    });
}

#[test]
fn a_route_that_outlasts_the_subnet_of_its_gateway_is_not_reported_as_rejected() {
    with_link(|| {
        ip("address add 198.51.100.1/24 dev hv0");
        for (to, address, length, gateway) in
            [("0.0.0.0/0", "192.0.2.1", 24, "192.0.2.9"), ("::/0", "2001:db8::1", 64, "2001:db8::9")]
        {
            let mut tables = RoutingTables::new().unwrap();
            ip(&format!("address add {address}/{length} dev hv0"));
            add(&mut tables, &[route(to, |route| route.gateway = gateway.parse().ok())]);
            ip(&format!("address del {address}/{length} dev hv0"));
            tables.record_own_address_change(AddressChange::Removed(index("hv0"), address.parse().unwrap()));
            tables.retry(Instant::ZERO, |_| true);
            assert_eq!(tables.rejected().count(), 0, "{to}");
        }
    });
}
