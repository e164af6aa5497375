//! Adding and removing addresses with all their options, verified with `ip`.

use serde_json::{Value, json};
use vrrpd::config::model::{AddressFlags, Prefix, VirtualAddress};
use vrrpd::units::{IfIndex, Instant};
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::InterfaceAddress;
use vrrpd_sys::kernel::{AddressError, Addresses, LinkChange, LinkMonitor, NetlinkError, OwnRemovals};

use super::fixtures::{block_on, in_namespace, index, ip, with_link, write};

const FOREVER: u32 = u32::MAX;

fn address(text: &str) -> VirtualAddress {
    let (ip, length) = text.split_once('/').unwrap();
    VirtualAddress::plain(Prefix::new(ip.parse().unwrap(), length.parse().unwrap()).unwrap())
}

fn with(text: &str, change: impl FnOnce(&mut VirtualAddress)) -> VirtualAddress {
    let mut address = address(text);
    change(&mut address);
    address
}

fn with_flags(text: &str, change: impl FnOnce(&mut AddressFlags)) -> VirtualAddress {
    with(text, |address| change(&mut address.flags))
}

fn on(device: &str, address: VirtualAddress) -> InterfaceAddress {
    InterfaceAddress { interface: index(device), address }
}

fn addresses() -> Addresses {
    Addresses::new(OwnRemovals::default()).unwrap()
}

/// Returns the addresses of an interface from `ip -j addr`.
fn shown(device: &str) -> Vec<Value> {
    let all: Value = serde_json::from_str(&ip(&format!("-j addr show dev {device}"))).unwrap();
    all[0]["addr_info"].as_array().cloned().unwrap_or_default()
}

fn shown_address(device: &str, local: &str) -> Option<Value> {
    shown(device).into_iter().find(|entry| entry["local"] == local)
}

/// Returns lines of `virtual_ipaddress`, each with its parsed form and the address that keepalived 2.4.3
/// creates on `hv0`.
fn cases() -> Vec<(&'static str, VirtualAddress, Value)> {
    let v4 = |rest: Value| merge(json!({"family": "inet", "label": "hv0", "scope": "global"}), rest);
    let v6 = |rest: Value| merge(json!({"family": "inet6", "scope": "global", "nodad": true}), rest);
    vec![
        ("10.0.0.101", address("10.0.0.101/32"), v4(json!({"local": "10.0.0.101", "prefixlen": 32}))),
        (
            "10.1.0.102/24 brd + scope link label hv0:lab",
            with("10.1.0.102/24", |address| {
                address.scope = 253;
                address.broadcast = Some([10, 1, 0, 255].into());
                address.label = Some("hv0:lab".to_owned());
            }),
            v4(json!({"local": "10.1.0.102", "prefixlen": 24, "broadcast": "10.1.0.255", "scope": "link",
                      "label": "hv0:lab"})),
        ),
        (
            "10.2.0.103/32 peer 10.9.9.9",
            with("10.2.0.103/32", |address| address.peer = Some([10, 9, 9, 9].into())),
            v4(json!({"local": "10.2.0.103", "address": "10.9.9.9", "prefixlen": 32})),
        ),
        (
            "10.5.0.1/24 scope host",
            with("10.5.0.1/24", |address| address.scope = 254),
            v4(json!({"local": "10.5.0.1", "prefixlen": 24, "scope": "host"})),
        ),
        (
            "10.6.0.1/24 scope site noprefixroute",
            with("10.6.0.1/24", |address| {
                address.scope = 200;
                address.flags.noprefixroute = true;
            }),
            v4(json!({"local": "10.6.0.1", "prefixlen": 24, "scope": "site", "noprefixroute": true})),
        ),
        (
            "10.0.2.105/24 brd -",
            with("10.0.2.105/24", |address| address.broadcast = Some([10, 0, 2, 0].into())),
            v4(json!({"local": "10.0.2.105", "prefixlen": 24, "broadcast": "10.0.2.0"})),
        ),
        (
            "10.0.3.105/24 preferred_lft 100",
            with("10.0.3.105/24", |address| address.preferred_lifetime = 100),
            v4(json!({"local": "10.0.3.105", "prefixlen": 24})),
        ),
        (
            "10.0.4.106/24 home mngtmpaddr -nodad",
            with_flags("10.0.4.106/24", |flags| {
                *flags = AddressFlags { home: true, mngtmpaddr: true, detect_duplicates: true, ..*flags };
            }),
            v4(json!({"local": "10.0.4.106", "prefixlen": 24})),
        ),
        (
            "224.0.0.77/32 autojoin",
            with_flags("224.0.0.77/32", |flags| flags.autojoin = true),
            v4(json!({"local": "224.0.0.77", "prefixlen": 32, "autojoin": true})),
        ),
        (
            "fe80::100/64",
            address("fe80::100/64"),
            v6(json!({"local": "fe80::100", "prefixlen": 64, "scope": "link"})),
        ),
        (
            "2001:db8:1::1/64",
            address("2001:db8:1::1/64"),
            v6(json!({"local": "2001:db8:1::1", "prefixlen": 64})),
        ),
        (
            "2001:db8::2",
            address("2001:db8::2/128"),
            v6(
                json!({"local": "2001:db8::2", "prefixlen": 128, "deprecated": true, "preferred_life_time": 0}),
            ),
        ),
        (
            "2001:db8::a/128 preferred_lft forever",
            with("2001:db8::a/128", |address| address.preferred_lifetime = FOREVER),
            v6(json!({"local": "2001:db8::a", "prefixlen": 128})),
        ),
        (
            "2001:db8:4::1/64 home mngtmpaddr noprefixroute preferred_lft 0",
            with("2001:db8:4::1/64", |address| {
                address.preferred_lifetime = 0;
                let flags = &mut address.flags;
                *flags = AddressFlags { home: true, mngtmpaddr: true, noprefixroute: true, ..*flags };
            }),
            v6(json!({"local": "2001:db8:4::1", "prefixlen": 64, "home": true, "deprecated": true,
                      "mngtmpaddr": true, "noprefixroute": true, "preferred_life_time": 0})),
        ),
        (
            "2001:db8:3::9/128 peer 2001:db8:3::99",
            with("2001:db8:3::9/128", |address| address.peer = Some("2001:db8:3::99".parse().unwrap())),
            v6(json!({"local": "2001:db8:3::9", "address": "2001:db8:3::99", "prefixlen": 128,
                      "deprecated": true, "preferred_life_time": 0})),
        ),
        (
            "ff05::1234/128 autojoin",
            with_flags("ff05::1234/128", |flags| flags.autojoin = true),
            v6(json!({"local": "ff05::1234", "prefixlen": 128, "scope": "site", "deprecated": true,
                      "autojoin": true, "preferred_life_time": 0})),
        ),
    ]
}

fn merge(mut base: Value, rest: Value) -> Value {
    let object = base.as_object_mut().unwrap();
    object.insert("valid_life_time".to_owned(), FOREVER.into());
    object.insert("preferred_life_time".to_owned(), FOREVER.into());
    object.extend(rest.as_object().unwrap().clone());
    base
}

#[test]
fn every_address_option_has_the_same_effect_as_in_keepalived() {
    with_link(|| {
        let mut addresses = addresses();
        for (line, address, want) in cases() {
            let placed = [on("hv0", address)];
            assert_eq!(addresses.add(&placed), [], "{line}");
            assert_eq!(shown_address("hv0", want["local"].as_str().unwrap()), Some(want.clone()), "{line}");
            assert_eq!(addresses.remove(&placed), [], "{line}");
            assert_eq!(shown_address("hv0", want["local"].as_str().unwrap()), None, "{line}");
        }
    });
}

#[test]
fn only_without_nodad_is_an_ipv6_address_checked_for_duplicates() {
    with_link(|| {
        let checked = with_flags("2001:db8::3/64", |flags| flags.detect_duplicates = true);
        assert_eq!(addresses().add(&[on("hv0", checked)]), []);
        assert_eq!(shown_address("hv0", "2001:db8::3").unwrap().get("nodad"), None);
    });
}

#[test]
fn a_limited_preferred_lifetime_counts_down() {
    with_link(|| {
        let limited = with("2001:db8::7/64", |address| address.preferred_lifetime = 77);
        assert_eq!(addresses().add(&[on("hv0", limited)]), []);
        let entry = shown_address("hv0", "2001:db8::7").unwrap();
        assert!((40..=77).contains(&entry["preferred_life_time"].as_u64().unwrap()), "{entry}");
        assert_eq!(entry["valid_life_time"], FOREVER);
    });
}

#[test]
fn an_address_that_exists_is_adopted_and_can_be_removed() {
    with_link(|| {
        ip("addr add 192.0.2.1/24 dev hv0");
        ip("addr add 2001:db8::1/64 dev hv0");
        let placed = [on("hv0", address("192.0.2.1/24")), on("hv0", address("2001:db8::1/64"))];
        let mut addresses = addresses();
        assert_eq!(addresses.add(&placed), []);
        assert_eq!(addresses.add(&placed), []);
        assert_eq!(addresses.remove(&placed), []);
        assert_eq!([shown_address("hv0", "192.0.2.1"), shown_address("hv0", "2001:db8::1")], [None, None]);
    });
}

#[test]
fn removing_an_absent_address_succeeds() {
    with_link(|| {
        let gone = IfIndex::new(4_000_000).unwrap();
        let absent = ["192.0.2.1/24", "2001:db8::1/64"].map(address);
        let placed = [
            on("hv0", absent[0].clone()),
            on("hv0", absent[1].clone()),
            InterfaceAddress { interface: gone, address: absent[0].clone() },
            InterfaceAddress { interface: gone, address: absent[1].clone() },
        ];
        assert_eq!(addresses().remove(&placed), []);
    });
}

#[test]
fn rejections_in_a_large_batch_are_reported_by_index_and_the_rest_is_added() {
    with_link(|| {
        let gone = IfIndex::new(4_000_000).unwrap();
        let mut placed: Vec<_> = (0..350u32)
            .map(|n| on("hv0", address(&format!("10.0.{}.{}/16", n / 200, n % 200 + 1))))
            .collect();
        placed[99].interface = gone;
        placed[100].interface = gone;
        placed[349].interface = gone;
        let mut addresses = addresses();
        let failed: Vec<_> =
            addresses.add(&placed).into_iter().map(|(place, error)| (place, errno(&error))).collect();
        assert_eq!(failed, [(99, libc::ENODEV), (100, libc::ENODEV), (349, libc::ENODEV)]);
        let shown: Vec<_> = shown("hv0").iter().filter(|entry| entry["family"] == "inet").cloned().collect();
        assert_eq!(shown.len(), 347);
        assert_eq!((&shown[0]["local"], &shown[346]["local"]), (&json!("10.0.0.1"), &json!("10.0.1.149")));
    });
}

#[test]
fn a_rejection_includes_the_kernel_s_message() {
    with_link(|| {
        ip("addr add 192.0.2.1/24 dev hv0");
        let wrong_scope = with("192.0.2.2/24", |address| address.scope = 253);
        let failed = addresses().add(&[on("hv0", wrong_scope)]);
        let [(0, AddressError::Add(NetlinkError::Errno { errno: libc::EINVAL, text: Some(text) }))] =
            &failed[..]
        else {
            panic!("{failed:?}")
        };
        assert!(text.contains("scope"), "{text}");
    });
}

#[test]
fn only_stale_addresses_of_a_previous_daemon_are_removed() {
    with_link(|| {
        ip("addr add 192.0.2.1/24 dev hv0");
        ip("addr add 192.0.2.100/24 dev hv0");
        ip("addr add 2001:db8::100/64 dev hv0");
        let configured = [
            on("hv0", address("192.0.2.100/24")),
            on("hv0", address("198.51.100.1/24")),
            on("hv0", address("2001:db8::100/64")),
            on("hv0", address("192.0.2.1/32")),
        ];
        assert_eq!(addresses().remove_leftovers(&configured).unwrap(), []);
        let left: Vec<_> = shown("hv0").into_iter().filter(|entry| entry["scope"] == "global").collect();
        assert_eq!(left.iter().map(|entry| &entry["local"]).collect::<Vec<_>>(), ["192.0.2.1"]);
    });
}

#[test]
fn a_dump_reports_the_secondary_and_tentative_flags() {
    in_namespace(|| {
        ip("link add d0 type veth peer name d1");
        ip("link set d0 up");
        ip("addr add 192.0.2.1/24 dev d0");
        ip("addr add 192.0.2.2/24 dev d0");
        ip("addr add 198.51.100.1 peer 198.51.100.2/32 dev d0");
        ip("addr add 2001:db8::1/64 dev d0 nodad");
        let all = addresses().dump().unwrap();
        let dumped: Vec<_> = all
            .iter()
            .filter(|found| found.interface == index("d0") && !found.address.to_string().starts_with("fe80"))
            .map(|found| {
                format!("{}/{} {} {}", found.address, found.prefix_len, found.secondary, found.tentative)
            })
            .collect();
        let want = [
            "192.0.2.1/24 false false",
            "198.51.100.1/32 false false",
            "192.0.2.2/24 true false",
            "2001:db8::1/64 false false",
        ];
        assert_eq!(dumped, want);
    });
}

fn errno(error: &AddressError) -> i32 {
    match error {
        AddressError::Add(NetlinkError::Errno { errno, .. })
        | AddressError::Remove(NetlinkError::Errno { errno, .. }) => *errno,
        other => panic!("{other:?}"),
    }
}

/// Runs `Addresses::verify`, which checks in the netlink monitor's address list that removed addresses are
/// gone.
fn verify(addresses: &mut Addresses, monitor: &mut LinkMonitor, now: Instant) {
    addresses.verify(now, monitor.addresses());
}

#[test]
fn an_address_that_reappears_is_removed_until_it_stays_absent() {
    with_link(|| {
        block_on(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = LinkMonitor::start(own.clone()).await.unwrap();
            let mut addresses = Addresses::new(own).unwrap();
            let ours = [on("hv0", address("10.0.0.100/24")), on("hv0", address("2001:db8::100/64"))];
            assert_eq!(addresses.add(&ours), []);
            assert_eq!(addresses.remove(&ours), []);
            let mut now = Instant::ZERO;
            // Another program keeps adding the address back.
            for _ in 0..3 {
                ip("address add 10.0.0.100/24 dev hv0");
                now = addresses.deadline().unwrap();
                verify(&mut addresses, &mut monitor, now);
                assert_eq!(shown_address("hv0", "10.0.0.100"), None);
            }
            assert!(now > Instant::ZERO, "retries are delayed");
            verify(&mut addresses, &mut monitor, now);
            assert_eq!(addresses.deadline(), None, "all are gone");

            // An address that is added again is not removed.
            assert_eq!(addresses.remove(&ours), []);
            assert_eq!(addresses.add(&ours), []);
            assert_eq!(addresses.deadline(), None);
        });
    });
}

#[test]
fn lifetimes_are_renewed_a_few_addresses_at_a_time() {
    with_link(|| {
        let (mut addresses, holder) = (addresses(), Some(InstanceId(1)));
        let ours: Vec<InterfaceAddress> =
            (1..=40).map(|last| on("hv0", address(&format!("10.0.0.{last}/24")))).collect();
        let lifetimes = || {
            let mut lifetimes: Vec<u64> =
                shown("hv0").iter().filter_map(|one| one["valid_life_time"].as_u64()).collect();
            lifetimes.retain(|lifetime| *lifetime != u64::from(FOREVER));
            lifetimes
        };
        let renew_all = |addresses: &mut Addresses, now| {
            let mut refused = Vec::new();
            while addresses.has_pending_lifetimes() {
                refused.extend(addresses.renew_lifetimes(now));
            }
            refused
        };
        let at = |seconds| Instant::ZERO + std::time::Duration::from_secs(seconds);
        addresses.expire(holder, Some(at(102)));
        assert_eq!(addresses.acquire(at(1), holder, &ours), []);
        assert_eq!(lifetimes().len(), 40);
        addresses.expire(holder, Some(at(1_002)));
        assert_eq!(addresses.renew_lifetimes(at(1)), []);
        let renewed = |lifetimes: Vec<u64>| lifetimes.iter().filter(|lifetime| **lifetime > 900).count();
        assert!((1..40).contains(&renewed(lifetimes())), "adverts are due in between");
        assert_eq!(renew_all(&mut addresses, at(1)), []);
        assert_eq!(renewed(lifetimes()), 40);
        addresses.expire(holder, None);
        assert_eq!(renew_all(&mut addresses, at(1)), []);
        assert_eq!(lifetimes(), [0_u64; 0]);

        addresses.expire(holder, Some(at(102)));
        assert_eq!(addresses.acquire(at(1), holder, &ours[..1]), []);
        ip("link delete hv0");
        for errors in [1, 0] {
            addresses.expire(holder, Some(at(102)));
            assert_eq!(renew_all(&mut addresses, at(1)).len(), errors, "the error is reported once");
        }
    });
}

#[test]
fn the_host_s_address_with_another_prefix_length_stays() {
    with_link(|| {
        block_on(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = LinkMonitor::start(own.clone()).await.unwrap();
            let mut addresses = Addresses::new(own).unwrap();
            ip("address add 10.0.0.1/24 dev hv0");
            let ours = [on("hv0", address("10.0.0.1/32"))];
            assert_eq!(addresses.add(&ours), []);
            assert_eq!(addresses.remove(&ours), []);
            verify(&mut addresses, &mut monitor, Instant::ZERO);
            assert_eq!(shown_address("hv0", "10.0.0.1").unwrap()["prefixlen"], 24);
            assert_eq!(addresses.deadline(), None);
        });
    });
}

#[test]
fn removing_a_primary_address_keeps_its_secondaries() {
    with_link(|| {
        let setting = "/proc/sys/net/ipv4/conf/hv0/promote_secondaries";
        write(setting, "0");
        block_on(async {
            let own = OwnRemovals::default();
            let (mut monitor, _) = LinkMonitor::start(own.clone()).await.unwrap();
            let mut addresses = Addresses::new(own).unwrap();
            let first = [on("hv0", address("10.9.0.1/24"))];
            assert_eq!(addresses.add(&first), []);
            assert_eq!(addresses.add(&[on("hv0", address("10.9.0.2/24"))]), []);
            ip("address add 10.9.0.3/24 dev hv0");
            while monitor.try_next().is_some() {}
            assert_eq!(addresses.remove(&first), []);
            for stays in ["10.9.0.2", "10.9.0.3"] {
                assert!(shown_address("hv0", stays).is_some(), "{stays}");
            }
            while let Some(event) = monitor.try_next() {
                assert!(!matches!(event, LinkChange::AddressGone(_)), "{event:?}");
            }
        });
        assert_eq!(std::fs::read_to_string(setting).unwrap().trim(), "0");
    });
}
