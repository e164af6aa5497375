//! The netlink monitor's reports of interfaces and addresses that other programs change.

use std::io::Write as _;
use std::net::IpAddr;
use std::process::{Command, Stdio};

use vrrpd::config::model::{Prefix, VirtualAddress};
use vrrpd::units::MacAddr;
use vrrpd_proto::track::LinkAddress;
use vrrpd_proto::vrrp::InterfaceAddress;
use vrrpd_sys::kernel::{Addresses, LinkChange, LinkMonitor, OwnRemovals};

use super::fixtures::{block_on, in_namespace, index, ip, with_link, with_peer};

/// Returns the next event that `wanted` accepts, skipping others such as changes of link-local addresses.
async fn next(monitor: &mut LinkMonitor, wanted: impl Fn(&LinkChange) -> bool) -> LinkChange {
    loop {
        let event = monitor.next().await.unwrap();
        if wanted(&event) {
            return event;
        }
    }
}

fn address_of(event: &LinkChange) -> Option<&LinkAddress> {
    match event {
        LinkChange::Address(address)
        | LinkChange::AddressGone(address)
        | LinkChange::AddressSwept(address) => Some(address),
        LinkChange::Link(_) | LinkChange::LinkGone(_) => None,
    }
}

fn is_ipv4(event: &LinkChange) -> bool {
    address_of(event).is_some_and(|address| address.address.is_ipv4())
}

fn is_link(event: &LinkChange) -> bool {
    address_of(event).is_none()
}

/// Formats an event briefly, for example as `hv0 up`, `gone` or `+192.0.2.1/24`.
fn short(event: &LinkChange) -> String {
    match event {
        LinkChange::Link(link) => format!("{} {}", link.name, if link.up { "up" } else { "down" }),
        LinkChange::LinkGone(_) => "gone".to_owned(),
        LinkChange::Address(address) => format!("+{}/{}", address.address, address.prefix_len),
        LinkChange::AddressGone(address) => format!("-{}/{}", address.address, address.prefix_len),
        LinkChange::AddressSwept(address) => format!("~{}/{}", address.address, address.prefix_len),
    }
}

fn placed(device: &str, address: IpAddr, length: u8) -> InterfaceAddress {
    let prefix = Prefix::new(address, length).unwrap();
    InterfaceAddress { interface: index(device), address: VirtualAddress::plain(prefix) }
}

#[test]
fn the_first_events_are_all_links_then_all_addresses() {
    in_namespace(|| {
        ip("link add d0 address 02:00:00:00:00:07 mtu 1400 type veth peer name d1");
        ip("addr add 192.0.2.9/24 dev d0");
        ip("addr add 192.0.2.1/24 dev d0");
        let (_monitor, facts) = block_on(LinkMonitor::start(OwnRemovals::default())).unwrap();
        let reported: Vec<_> = facts.iter().map(short).collect();
        assert_eq!(
            reported,
            ["lo up", "d1 down", "d0 down", "+127.0.0.1/8", "+192.0.2.9/24", "+192.0.2.1/24", "+::1/128"]
        );
        let (LinkChange::Link(lo), LinkChange::Link(d0)) = (&facts[0], &facts[2]) else {
            panic!("{facts:?}")
        };
        assert_eq!((lo.loopback, lo.multicast, lo.mac), (true, false, None));
        assert_eq!((d0.loopback, d0.noarp, d0.mtu), (false, false, 1400));
        assert_eq!(d0.mac, Some(MacAddr([2, 0, 0, 0, 0, 7])));
    });
}

#[test]
fn down_up_and_loss_of_carrier_are_reported() {
    with_peer(|peer| {
        block_on(async {
            let (mut monitor, _) = LinkMonitor::start(OwnRemovals::default()).await.unwrap();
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
fn a_recreated_link_has_a_new_index() {
    in_namespace(|| {
        ip("link add d0 type veth peer name d1");
        ip("link set d0 up");
        ip("addr add 192.0.2.1/24 dev d0");
        let first = index("d0");
        block_on(async {
            let (mut monitor, _) = LinkMonitor::start(OwnRemovals::default()).await.unwrap();
            ip("link del d0");
            assert_eq!(short(&next(&mut monitor, is_ipv4).await), "-192.0.2.1/24");
            assert_eq!(
                next(&mut monitor, |event| matches!(event, LinkChange::LinkGone(_))).await,
                LinkChange::LinkGone(first)
            );
            ip("link add d0 type veth peer name d1");
            let is_d0 =
                |event: &LinkChange| matches!(event, LinkChange::Link(link) if link.name.as_str() == "d0");
            let LinkChange::Link(again) = next(&mut monitor, is_d0).await else { panic!("a link") };
            assert_eq!(again.index, index("d0"));
            assert_ne!(again.index, first);
        });
    });
}

#[test]
fn a_bridge_that_loses_a_port_does_not_lose_the_link() {
    in_namespace(|| {
        ip("link add d0 type veth peer name d1");
        ip("link add br0 type bridge");
        ip("link set d0 master br0");
        block_on(async {
            let (mut monitor, _) = LinkMonitor::start(OwnRemovals::default()).await.unwrap();
            ip("link set d0 nomaster");
            ip("link set d0 mtu 1300");
            let reported = next(&mut monitor, |event| match event {
                LinkChange::Link(link) => link.name.as_str() == "d0",
                other => is_link(other),
            });
            assert!(matches!(reported.await, LinkChange::Link(link) if link.mtu == 1300));
        });
    });
}

#[test]
fn a_foreign_removal_is_reported_and_our_own_is_not() {
    with_link(|| {
        block_on(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = LinkMonitor::start(own.clone()).await.unwrap();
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

/// Tests that secondary addresses deleted along with their primary address are not blamed on another program. The
/// kernel reports the primary address last, so the secondaries seem to be deleted on their own.
#[test]
fn a_secondary_that_goes_with_its_primary_is_not_reported_as_a_foreign_removal() {
    with_link(|| {
        crate::kernel::fixtures::write("/proc/sys/net/ipv4/conf/hv0/promote_secondaries", "0");
        block_on(async {
            let (mut monitor, _) = LinkMonitor::start(OwnRemovals::default()).await.unwrap();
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
        block_on(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = LinkMonitor::start(own.clone()).await.unwrap();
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
fn a_tentative_address_is_reported_again_after_dad() {
    with_link(|| {
        block_on(async {
            let (mut monitor, _) = LinkMonitor::start(OwnRemovals::default()).await.unwrap();
            crate::kernel::fixtures::write("/proc/sys/net/ipv6/conf/hv0/accept_dad", "1");
            ip("addr add 2001:db8::1/64 dev hv0");
            let is_new_address = |event: &LinkChange| {
                address_of(event).is_some_and(|a| a.address.to_string() == "2001:db8::1")
            };
            let tentative = |event: &LinkChange| address_of(event).map(|address| address.tentative);
            assert_eq!(tentative(&next(&mut monitor, is_new_address).await), Some(true));
            assert_eq!(tentative(&next(&mut monitor, is_new_address).await), Some(false));
        });
    });
}

#[test]
fn after_lost_notifications_only_the_differences_are_reported() {
    in_namespace(|| {
        ip("link add d0 type veth peer name d1");
        ip("addr add 192.0.2.1/24 dev d0");
        block_on(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = LinkMonitor::start(own.clone()).await.unwrap();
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
fn the_removal_of_a_vip_is_reported_despite_lost_notifications() {
    in_namespace(|| {
        ip("link add d0 type veth peer name d1");
        block_on(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = LinkMonitor::start(own.clone()).await.unwrap();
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
