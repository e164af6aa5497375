//! The netlink monitor's reports of interfaces and addresses that other programs change.

use std::io::Write as _;
use std::net::IpAddr;
use std::process::{Command, Stdio};

use vrrpd::config::model::{Prefix, VirtualAddress};
use vrrpd::units::MacAddr;
use vrrpd_proto::track::LinkAddress;
use vrrpd_proto::vrrp::InterfaceAddress;
use vrrpd_sys::kernel::{Addresses, Fact, Monitor, OwnRemovals};

use crate::fixtures::{alone, index, ip, wait, with_link, with_peer};

/// Returns the next event that `wanted` accepts, skipping others such as changes of link-local addresses.
async fn next(monitor: &mut Monitor, wanted: impl Fn(&Fact) -> bool) -> Fact {
    loop {
        let fact = monitor.next().await.unwrap();
        if wanted(&fact) {
            return fact;
        }
    }
}

fn address_of(fact: &Fact) -> Option<&LinkAddress> {
    match fact {
        Fact::Address(address) | Fact::AddressGone(address) | Fact::AddressSwept(address) => Some(address),
        Fact::Link(_) | Fact::LinkGone(_) => None,
    }
}

fn is_ipv4(fact: &Fact) -> bool {
    address_of(fact).is_some_and(|address| address.address.is_ipv4())
}

fn is_link(fact: &Fact) -> bool {
    address_of(fact).is_none()
}

/// Formats an event briefly, for example as `hv0 up`, `gone` or `+192.0.2.1/24`.
fn short(fact: &Fact) -> String {
    match fact {
        Fact::Link(link) => format!("{} {}", link.name, if link.up { "up" } else { "down" }),
        Fact::LinkGone(_) => "gone".to_owned(),
        Fact::Address(address) => format!("+{}/{}", address.address, address.prefix_len),
        Fact::AddressGone(address) => format!("-{}/{}", address.address, address.prefix_len),
        Fact::AddressSwept(address) => format!("~{}/{}", address.address, address.prefix_len),
    }
}

fn placed(device: &str, address: IpAddr, length: u8) -> InterfaceAddress {
    let prefix = Prefix::new(address, length).unwrap();
    InterfaceAddress { interface: index(device), address: VirtualAddress::plain(prefix) }
}

#[test]
fn the_first_facts_are_all_links_then_all_addresses() {
    alone(|| {
        ip("link add d0 address 02:00:00:00:00:07 mtu 1400 type veth peer name d1");
        ip("addr add 192.0.2.9/24 dev d0");
        ip("addr add 192.0.2.1/24 dev d0");
        let (_monitor, facts) = wait(Monitor::start(OwnRemovals::default())).unwrap();
        let reported: Vec<_> = facts.iter().map(short).collect();
        assert_eq!(
            reported,
            ["lo up", "d1 down", "d0 down", "+127.0.0.1/8", "+192.0.2.9/24", "+192.0.2.1/24", "+::1/128"]
        );
        let (Fact::Link(lo), Fact::Link(d0)) = (&facts[0], &facts[2]) else { panic!("{facts:?}") };
        assert_eq!((lo.loopback, lo.multicast, lo.mac), (true, false, None));
        assert_eq!((d0.loopback, d0.noarp, d0.mtu), (false, false, 1400));
        assert_eq!(d0.mac, Some(MacAddr([2, 0, 0, 0, 0, 7])));
    });
}

#[test]
//=> down_up_and_loss_of_carrier_are_reported
fn down_up_and_the_loss_of_carrier_are_told() {
    with_peer(|peer| {
        wait(async {
            let (mut monitor, _) = Monitor::start(OwnRemovals::default()).await.unwrap();
            ip("link set hv0 down");
            assert_eq!(short(&next(&mut monitor, is_link).await), "hv0 down");
            ip("link set hv0 up");
            assert_eq!(short(&next(&mut monitor, is_link).await), "hv0 up");
            peer.inside(|| ip("link set peer0 down"));
            assert_eq!(short(&next(&mut monitor, is_link).await), "hv0 down");
            peer.inside(|| ip("link set peer0 up"));
            assert_eq!(short(&next(&mut monitor, is_link).await), "hv0 up");
        });
    });
}

#[test]
//=> a_recreated_link_has_a_new_index
fn a_link_that_is_made_again_is_another_one() {
    alone(|| {
        ip("link add d0 type veth peer name d1");
        ip("link set d0 up");
        ip("addr add 192.0.2.1/24 dev d0");
        let first = index("d0");
        wait(async {
            let (mut monitor, _) = Monitor::start(OwnRemovals::default()).await.unwrap();
            ip("link del d0");
            assert_eq!(short(&next(&mut monitor, is_ipv4).await), "-192.0.2.1/24");
            assert_eq!(
                next(&mut monitor, |fact| matches!(fact, Fact::LinkGone(_))).await,
                Fact::LinkGone(first)
            );
            ip("link add d0 type veth peer name d1");
            let is_d0 = |fact: &Fact| matches!(fact, Fact::Link(link) if link.name.as_str() == "d0");
            let Fact::Link(again) = next(&mut monitor, is_d0).await else { panic!("a link") };
            assert_eq!(again.index, index("d0"));
            assert_ne!(again.index, first);
        });
    });
}

#[test]
fn a_bridge_that_loses_a_port_does_not_lose_the_link() {
    alone(|| {
        ip("link add d0 type veth peer name d1");
        ip("link add br0 type bridge");
        ip("link set d0 master br0");
        wait(async {
            let (mut monitor, _) = Monitor::start(OwnRemovals::default()).await.unwrap();
            ip("link set d0 nomaster");
            ip("link set d0 mtu 1300");
            let reported = next(&mut monitor, |fact| match fact {
                Fact::Link(link) => link.name.as_str() == "d0",
                other => is_link(other),
            });
            assert!(matches!(reported.await, Fact::Link(link) if link.mtu == 1300));
        });
    });
}

#[test]
//=> a_foreign_removal_is_reported_and_our_own_is_not
fn an_address_removed_by_another_is_told_and_our_own_removal_is_not() {
    with_link(|| {
        wait(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = Monitor::start(own.clone()).await.unwrap();
            let mut addresses = Addresses::new(own).unwrap();
            let vip = [placed("hv0", [192, 0, 2, 100].into(), 24)];
            let mut reported = Vec::new();
            for _ in 0..2 {
                assert_eq!(addresses.add(&vip), []);
                assert_eq!(addresses.remove(&vip), []);
            }
            assert_eq!(addresses.add(&vip), []);
            ip("addr del 192.0.2.100/24 dev hv0");
            ip("addr add 198.51.100.1/24 dev hv0");
            while reported.last().is_none_or(|last| last != "+198.51.100.1/24") {
                reported.push(short(&next(&mut monitor, is_ipv4).await));
            }
            let added = "+192.0.2.100/24";
            assert_eq!(reported, [added, added, added, "-192.0.2.100/24", "+198.51.100.1/24"]);
        });
    });
}

/// The kernel reports the removal of the primary address last, so a fast reader sees its secondaries go
/// first.
#[test]
//=> a_secondary_that_goes_with_its_primary_is_not_reported_as_a_foreign_removal
fn an_address_that_goes_with_the_first_of_its_subnet_is_never_taken_for_one_that_somebody_removed() {
    with_link(|| {
        crate::fixtures::write("/proc/sys/net/ipv4/conf/hv0/promote_secondaries", "0");
        wait(async {
            let (mut monitor, _) = Monitor::start(OwnRemovals::default()).await.unwrap();
            // Run `ip` concurrently, so that the first notification is read before the last one is queued.
            let mut others = Command::new("ip").args(["-batch", "-"]).stdin(Stdio::piped()).spawn().unwrap();
            let mut input = others.stdin.take().unwrap();
            for _ in 0..200 {
                let lines =
                    ["add 192.0.2.1", "add 192.0.2.2", "add 192.0.2.3", "del 192.0.2.3", "del 192.0.2.1"];
                let text: String = lines.iter().map(|line| format!("address {line}/24 dev hv0\n")).collect();
                input.write_all(text.as_bytes()).unwrap();
                let mut reported = Vec::new();
                for _ in 0..6 {
                    reported.push(short(&next(&mut monitor, is_ipv4).await));
                }
                assert_eq!(reported[3..], ["-192.0.2.3/24", "-192.0.2.1/24", "~192.0.2.2/24"]);
            }
            drop(input);
            assert!(others.wait().unwrap().success());
        });
    });
}

#[test]
fn a_removal_that_found_nothing_hides_no_later_one() {
    with_link(|| {
        wait(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = Monitor::start(own.clone()).await.unwrap();
            let mut addresses = Addresses::new(own).unwrap();
            assert_eq!(addresses.remove(&[placed("hv0", [192, 0, 2, 100].into(), 24)]), []);
            ip("addr add 192.0.2.100/24 dev hv0");
            ip("addr del 192.0.2.100/24 dev hv0");
            assert_eq!(short(&next(&mut monitor, is_ipv4).await), "+192.0.2.100/24");
            assert_eq!(short(&next(&mut monitor, is_ipv4).await), "-192.0.2.100/24");
        });
    });
}

#[test]
//=> a_tentative_address_is_reported_again_after_dad
fn a_tentative_address_is_told_again_when_it_is_good() {
    with_link(|| {
        wait(async {
            let (mut monitor, _) = Monitor::start(OwnRemovals::default()).await.unwrap();
            crate::fixtures::write("/proc/sys/net/ipv6/conf/hv0/accept_dad", "1");
            ip("addr add 2001:db8::1/64 dev hv0");
            let is_new_address =
                |fact: &Fact| address_of(fact).is_some_and(|a| a.address.to_string() == "2001:db8::1");
            let tentative = |fact: &Fact| address_of(fact).map(|address| address.tentative);
            assert_eq!(tentative(&next(&mut monitor, is_new_address).await), Some(true));
            assert_eq!(tentative(&next(&mut monitor, is_new_address).await), Some(false));
        });
    });
}

#[test]
//=> after_lost_notifications_only_the_differences_are_reported
fn after_lost_notices_only_what_changed_or_vanished_is_told() {
    alone(|| {
        ip("link add d0 type veth peer name d1");
        ip("addr add 192.0.2.1/24 dev d0");
        wait(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = Monitor::start(own.clone()).await.unwrap();
            let mut addresses = Addresses::new(own).unwrap();
            let many: Vec<_> = (0..200u8).map(|n| placed("d0", [10, 0, 0, n].into(), 32)).collect();
            // Overflow the receive buffer. Without the overflow, hundreds of events would follow.
            for _ in 0..100 {
                assert_eq!(addresses.add(&many), []);
                assert_eq!(addresses.remove(&many), []);
            }
            assert_eq!(addresses.add(&many[..1]), []);
            ip("addr del 192.0.2.1/24 dev d0");
            assert_eq!(addresses.remove(&many[..1]), []);
            ip("addr add 192.0.2.2/24 dev d0");
            assert_eq!(short(&monitor.next().await.unwrap()), "-192.0.2.1/24");
            assert_eq!(short(&monitor.next().await.unwrap()), "+192.0.2.2/24");
            assert_eq!(monitor.try_next(), None);
            // The monitor still works, and the lost notifications of our own removals do not hide a foreign
            // removal.
            assert_eq!(addresses.add(&many[..1]), []);
            ip("addr del 10.0.0.0/32 dev d0");
            assert_eq!(short(&monitor.next().await.unwrap()), "+10.0.0.0/32");
            assert_eq!(short(&monitor.next().await.unwrap()), "-10.0.0.0/32");
        });
    });
}

#[test]
//=> the_removal_of_a_vip_is_reported_despite_lost_notifications
fn an_address_of_ours_that_was_removed_before_its_notices_were_lost_is_told_to_be_gone() {
    alone(|| {
        ip("link add d0 type veth peer name d1");
        wait(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = Monitor::start(own.clone()).await.unwrap();
            let mut addresses = Addresses::new(own).unwrap();
            assert_eq!(addresses.add(&[placed("d0", [192, 0, 2, 100].into(), 24)]), []);
            ip("addr del 192.0.2.100/24 dev d0");
            let many: Vec<_> = (0..200u8).map(|n| placed("d0", [10, 0, 0, n].into(), 32)).collect();
            for _ in 0..100 {
                assert_eq!(addresses.add(&many), []);
                assert_eq!(addresses.remove(&many), []);
            }
            assert_eq!(short(&monitor.next().await.unwrap()), "-192.0.2.100/24");
            assert_eq!(monitor.try_next(), None);
        });
    });
}
