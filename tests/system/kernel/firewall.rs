//! The nftables rules: changes by other programs, many addresses, and VMAC interfaces that do not exist yet.

use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use vrrpd::config::model::{FirewallTable, NameWish, OwnInterface, OwnKind, Prefix, VirtualAddress};
use vrrpd::units::{Family, IfName, Vrid};
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::InterfaceAddress;
use vrrpd_sys::kernel::Firewall;

use super::fixtures::{TIMEOUT, block_on, index, ip, with_link};

const ONE: InstanceId = InstanceId(1);
const TWO: InstanceId = InstanceId(2);

fn placed(addresses: &[&str]) -> Arc<[InterfaceAddress]> {
    let one = |address: &&str| {
        let address = VirtualAddress::plain(Prefix::host(address.parse().unwrap()));
        InterfaceAddress { interface: index("hv0"), address }
    };
    addresses.iter().map(one).collect()
}

fn nft(arguments: &str) -> String {
    let output =
        Command::new("nft").args(arguments.split_whitespace()).output().expect("nftables is installed");
    assert!(output.status.success(), "nft {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn block(firewall: &mut Firewall, id: InstanceId, addresses: &[&str]) {
    let ticket = firewall.block(id, placed(addresses));
    block_on(firewall.wait_for(ticket)).unwrap();
}

fn unblock(firewall: &mut Firewall, id: InstanceId, addresses: &[&str]) {
    let ticket = firewall.unblock(id, placed(addresses));
    block_on(firewall.wait_for(ticket)).unwrap();
}

/// Polls a condition on the nftables ruleset until it holds.
fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(started.elapsed() < TIMEOUT, "{what}: {}", nft("list ruleset"));
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn vmac(family: Family) -> OwnInterface {
    let vrid = Vrid::new(51).unwrap();
    OwnInterface {
        name: IfName::new("vrrp.51").unwrap(),
        parent: IfName::new("hv0").unwrap(),
        kind: OwnKind::Vmac(OwnInterface::virtual_mac(family, vrid)),
        family,
        keeps_ipv6: false,
        copies_link_local: family == Family::V6,
        group: None,
        wish: NameWish { given: None, prefix: "vrrp".to_owned(), vrid },
    }
}

#[test]
fn an_address_of_two_instances_is_blocked_until_both_release_it() {
    with_link(|| {
        let mut firewall = Firewall::new(FirewallTable::default());
        let both = ["192.0.2.1"];
        block(&mut firewall, ONE, &both);
        block(&mut firewall, TWO, &both);
        unblock(&mut firewall, TWO, &both);
        assert!(nft("list ruleset").contains("192.0.2.1"));
        unblock(&mut firewall, ONE, &both);
        assert!(!nft("list ruleset").contains("192.0.2.1"));
        block_on(firewall.remove()).unwrap();
        assert_eq!(nft("list ruleset"), "");
    });
}

#[test]
fn a_flushed_ruleset_is_restored_immediately() {
    with_link(|| {
        let mut firewall = Firewall::new(FirewallTable::default());
        block(&mut firewall, ONE, &["192.0.2.1", "2001:db8::1"]);
        nft("flush ruleset");
        wait_until("everything is back", || {
            let rules = nft("list ruleset");
            rules.contains("192.0.2.1") && rules.contains("2001:db8::1")
        });
        // A second deletion is repaired with the next change, not immediately.
        nft("delete table ip keepalived");
        block(&mut firewall, ONE, &["192.0.2.3"]);
        assert!(nft("list ruleset").contains("192.0.2.1, 192.0.2.3"));
        nft("flush ruleset");
        block_on(firewall.remove()).unwrap();
        assert_eq!(nft("list ruleset"), "");
    });
}

#[test]
fn changes_to_foreign_tables_are_ignored() {
    with_link(|| {
        let mut firewall = Firewall::new(FirewallTable::default());
        block(&mut firewall, ONE, &["192.0.2.1"]);
        let before = nft("-a list table ip keepalived");
        nft("add table ip other");
        nft("delete table ip other");
        nft("add table ip6 keepalived_ipvs");
        nft("flush table ip6 keepalived_ipvs");
        block(&mut firewall, ONE, &["192.0.2.1"]);
        assert_eq!(nft("-a list table ip keepalived"), before, "the table was recreated");
    });
}

#[test]
fn the_first_table_has_the_pending_addresses_and_no_leftovers() {
    with_link(|| {
        let mut predecessor = Firewall::new(FirewallTable::default());
        block(&mut predecessor, ONE, &["192.0.2.1", "2001:db8::1", "fe80::1"]);
        drop(predecessor);
        let mut firewall = Firewall::new(FirewallTable::default());
        firewall.block(TWO, placed(&["192.0.2.3", "fe80::3"]));
        block(&mut firewall, ONE, &["192.0.2.2"]);
        let rules = nft("list ruleset");
        for (text, is_expected) in [
            ("192.0.2.1", false),
            ("192.0.2.2, 192.0.2.3", true),
            ("2001:db8::1", false),
            ("fe80::3 . \"hv0\"", true),
            ("fe80::1", false),
        ] {
            assert_eq!(rules.contains(text), is_expected, "{text}: {rules}");
        }
    });
}

#[test]
fn a_sweep_deletes_unused_tables() {
    with_link(|| {
        let mut predecessor = Firewall::new(FirewallTable::default());
        block(&mut predecessor, ONE, &["192.0.2.1", "2001:db8::1"]);
        drop(predecessor);
        let mut firewall = Firewall::new(FirewallTable::default());
        firewall.sweep();
        block(&mut firewall, ONE, &["192.0.2.2"]);
        assert_eq!(nft("list tables"), "table ip keepalived\n");
        drop(firewall);
        Firewall::sweep_now(&FirewallTable::default());
        assert_eq!(nft("list tables"), "");
    });
}

#[test]
fn new_settings_replace_the_table_and_keep_its_addresses() {
    with_link(|| {
        let mut firewall = Firewall::new(FirewallTable::default());
        block(&mut firewall, ONE, &["192.0.2.1", "2001:db8::1"]);
        let table = FirewallTable { name: "guard".to_owned(), priority: -300, counters: true };
        firewall.reconfigure(&table);
        block(&mut firewall, ONE, &["192.0.2.1"]);
        assert_eq!(nft("list tables"), "table ip guard\ntable ip6 guard\n");
        let rules = nft("list ruleset");
        for text in ["192.0.2.1", "2001:db8::1", "priority raw", "counter"] {
            assert!(rules.contains(text), "{text}: {rules}");
        }
    });
}

#[test]
fn thousands_of_addresses_are_blocked_in_one_transaction() {
    with_link(|| {
        let many: Vec<_> = (0..10_000).map(|n| format!("fe80::1:{n:x}")).collect();
        let many: Vec<&str> = many.iter().map(String::as_str).collect();
        let mut firewall = Firewall::new(FirewallTable::default());
        block(&mut firewall, ONE, &many);
        assert_eq!(nft("list set ip6 keepalived vips_link_local").matches("fe80::1:").count(), many.len());
        unblock(&mut firewall, ONE, &many);
        assert!(!nft("list ruleset").contains("fe80::1:"));
    });
}

#[test]
fn a_rejected_change_is_retried_with_the_next_one() {
    with_link(|| {
        let longest = FirewallTable { name: "x".repeat(300), ..FirewallTable::default() };
        let mut firewall = Firewall::new(longest);
        block(&mut firewall, ONE, &["192.0.2.1"]);
        assert_eq!(nft("list ruleset"), "");
        firewall.reconfigure(&FirewallTable::default());
        block(&mut firewall, ONE, &["192.0.2.2"]);
        assert!(nft("list ruleset").contains("192.0.2.1, 192.0.2.2"));
    });
}

#[test]
fn vmac_rules_precede_the_interface_and_are_removed_with_it() {
    with_link(|| {
        let mut firewall = Firewall::new(FirewallTable::default());
        let (four, six) = (vmac(Family::V4), vmac(Family::V6));
        let ticket = firewall.guard_all(std::slice::from_ref(&four));
        block_on(firewall.wait_for(ticket)).unwrap();
        let rules = nft("list ruleset");
        let wanted =
            "ip protocol igmp meta oifkind \"macvlan\" dup to ip daddr device oifname map @vmac_map drop";
        for text in ["type ifname : iface_index", "\"vrrp.51\" : \"hv0\"", wanted] {
            assert!(rules.contains(text), "{text}: {rules}");
        }
        assert!(!rules.contains("ip6") && !rules.contains("hook input"), "{rules}");
        firewall.unguard(&four);
        // Give the parent's name to another interface.
        ip("link set hv0 down");
        ip("link set hv0 name hv1");
        ip("link set peer0 name hv0");
        firewall.guard(&four, None);
        let ticket = firewall.guard(
            &OwnInterface { name: IfName::new("vrrp6.51").unwrap(), ..six.clone() },
            Some("fe80::7".parse().unwrap()),
        );
        block_on(firewall.wait_for(ticket)).unwrap();
        let rules = nft("list ruleset");
        let wanted = [
            "\"vrrp.51\" : \"hv0\"",
            "\"vrrp6.51\" : \"hv0\"",
            "fe80::7 . \"vrrp6.51\"",
            "icmpv6 type nd-neighbor-advert meta oifkind \"macvlan\" ip6 saddr . oifname @parent_link_local drop",
            "icmpv6 type @mld-report meta oifkind \"macvlan\" dup to ip6 daddr device oifname map @vmac_map drop",
            "icmpv6 type nd-router-solicit meta oifkind \"macvlan\" oifname @vmac_set drop",
        ];
        for text in wanted {
            assert!(rules.contains(text), "{text}: {rules}");
        }
    });
}
