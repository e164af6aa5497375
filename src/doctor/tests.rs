//! Tests of the diagnosis, on observations that are built by hand.

mod split_brain;
mod subnets;

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::virtual_server::{Defaults, Forwarding, RealServer, Service, VirtualServer};
use vrrpd_model::config::{
    Model, NameWish, OldChecksum, OwnInterface, OwnKind, Prefix, Transport, UnicastPeer, UnicastPeers,
    VirtualAddress, VrrpInstance,
};
use vrrpd_model::units::{
    AdvertInterval, Centiseconds, Family, IfIndex, IfName, MacAddr, Priority, Vrid, WirePriority,
};
use vrrpd_proto::packet::{Addresses, Advert, Authentication, ChecksumForm, Datagram};
use vrrpd_proto::track::{Interfaces, Link, LinkAddress, Stacking, StackingKind};

use super::firewall::SAVE_RULE;
use super::*;

const ETH0: IfIndex = IfIndex::new(2).unwrap();
const ETH1: IfIndex = IfIndex::new(3).unwrap();
const VMAC: IfIndex = IfIndex::new(4).unwrap();
const OWN: &str = "192.0.2.1";
const PEER: &str = "192.0.2.2";
const VIP: &str = "192.0.2.100";
const GROUP: &str = "224.0.0.18";
const OTHER_MAC: MacAddr = MacAddr([2, 0, 0, 0, 0, 0x22]);
const ETH1_MAC: MacAddr = MacAddr([2, 0, 0, 0, 0, 3]);
const VIRTUAL_MAC: MacAddr = MacAddr([0, 0, 0x5e, 0, 1, 51]);
const SHELL: Shell<'static> = Shell { namespace: None, has_program: |_| false };

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn name(text: &str) -> IfName {
    IfName::new(text).unwrap()
}

fn interval(centiseconds: u16) -> AdvertInterval {
    AdvertInterval::V3(Centiseconds::new(centiseconds).unwrap())
}

/// Records one advert in each of the three seconds of a run.
fn record(log: &mut AdvertLog, interface: IfIndex, [source, destination]: [&str; 2], vrid: u8, vip: &str) {
    for second in 0..3 {
        record_one(log, second, interface, [source, destination], vrid, vip);
    }
}

fn record_one(log: &mut AdvertLog, second: u64, interface: IfIndex, ends: [&str; 2], vrid: u8, vip: &str) {
    let [source, destination] = ends.map(ip);
    let advert = Advert {
        vrid: Vrid::new(vrid).unwrap(),
        priority: WirePriority::from_byte(100),
        interval: interval(100),
        addresses: Addresses::new(Family::V4, [ip(vip)]).unwrap(),
    };
    let mut bytes = Vec::new();
    advert.encode(&Authentication::None, ChecksumForm::PseudoHeader, source, destination, &mut bytes);
    log.record(Duration::from_secs(second), interface, &Datagram::new(source, destination, &bytes));
}

/// A host with the instance `web` on eth0, and what a run observed there.
struct Host {
    instance: VrrpInstance,
    servers: Vec<VirtualServer>,
    interfaces: Interfaces,
    observation: Observation,
    tests: EndpointTests,
    rounds: Vec<ProbeRound>,
    shell: Shell<'static>,
}

impl Host {
    /// Returns a host without a daemon, on a silent link.
    fn new() -> Self {
        let mut instance = VrrpInstance::with_defaults("web", Vrid::new(51).unwrap(), interval(100));
        instance.addresses.push(VirtualAddress::plain(Prefix::new(ip(VIP), 24).unwrap()));
        let mut host = Self {
            instance,
            servers: Vec::new(),
            interfaces: Interfaces::default(),
            observation: Observation { duration: Duration::from_secs(3), ..Observation::default() },
            tests: EndpointTests { own: Some(TestResult::Delivered), ..EndpointTests::default() },
            rounds: vec![ProbeRound::default(); 3],
            shell: SHELL,
        };
        host.interfaces.insert(Link::plain(ETH0, name("eth0")));
        host.interfaces.insert(Link { mac: Some(ETH1_MAC), ..Link::plain(ETH1, name("eth1")) });
        host.add_address(ETH0, OWN);
        host
    }

    fn add_address(&mut self, interface: IfIndex, address: &str) {
        let address = LinkAddress {
            interface,
            address: ip(address),
            prefix_len: 24,
            secondary: false,
            tentative: false,
        };
        self.interfaces.insert_address(address);
    }

    fn unicast(mut self) -> Self {
        let peers = vec![UnicastPeer { address: ip(PEER), min_ttl: 0, max_ttl: 255 }];
        let peers = UnicastPeers { peers, ttl: None, check_source: false, old_checksum: OldChecksum::Never };
        self.instance.transport = Transport::Unicast(peers);
        self
    }

    fn with_vmac(mut self) -> Self {
        self.instance.own_interface = Some(Box::new(OwnInterface {
            name: name("vrrp.51"),
            parent: name("eth0"),
            kind: OwnKind::Vmac(VIRTUAL_MAC),
            family: Family::V4,
            keeps_ipv6: false,
            copies_link_local: false,
            group: None,
            wish: NameWish { given: None, prefix: "vrrp".to_owned(), vrid: self.instance.vrid },
        }));
        let stacking = Some(Stacking { parent: Some(ETH0), kind: StackingKind::PrivateMacvlan });
        self.interfaces.insert(Link {
            mac: Some(VIRTUAL_MAC),
            stacking,
            ..Link::plain(VMAC, name("renamed.51"))
        });
        self
    }

    fn holding(mut self, interface: IfIndex) -> Self {
        self.add_address(interface, VIP);
        self.rounds.iter_mut().for_each(|round| round.held_on.push(interface));
        self
    }

    fn master(mut self, interface: IfIndex) -> Self {
        record(&mut self.observation.sent, ETH0, [OWN, GROUP], 51, VIP);
        self.holding(interface)
    }

    fn answered_by(mut self, mac: MacAddr) -> Self {
        self.rounds.iter_mut().for_each(|round| round.answers.push(mac));
        self
    }

    /// Lets the peer's adverts arrive on eth0, and reach a socket on the interface `delivered_on`.
    fn peer_advertises(mut self, delivered_on: Option<IfIndex>) -> Self {
        let ends = [PEER, if matches!(self.instance.transport, Transport::Unicast(_)) { OWN } else { GROUP }];
        record(&mut self.observation.arrived, ETH0, ends, 51, VIP);
        if let Some(interface) = delivered_on {
            record(&mut self.observation.delivered, interface, ends, 51, VIP);
        }
        self
    }

    fn test_result(mut self, result: TestResult) -> Self {
        self.tests.own = Some(result);
        self
    }

    fn peer_test(mut self, result: TestResult, is_tracked_as_reply: Option<bool>) -> Self {
        self.tests.peers.push(PeerTest { peer: ip(PEER), result, is_tracked_as_reply });
        self.test_result(TestResult::Dropped)
    }

    fn chain(mut self, family: TableFamily, table: &str, name: &str, hook: Hook, drops: bool) -> Self {
        let (table, name) = (table.to_owned(), name.to_owned());
        self.observation.firewall.chains.push(Chain { family, table, name, hook, drops, has_rules: true });
        self
    }

    fn report(&self) -> Report {
        let instances = vec![self.instance.clone().into()];
        let model = Model { instances, virtual_servers: self.servers.clone(), ..Model::default() };
        let examination = Examination::new(&model, &self.interfaces, None);
        let (plan, mut observation) = (examination.plan(), self.observation.clone());
        observation.tests.extend(plan.endpoints.into_iter().map(|endpoint| (endpoint, self.tests.clone())));
        observation.vips.extend(plan.vips.into_iter().map(|vip| (vip, self.rounds.clone())));
        examination.diagnose(&observation, self.shell, self.shell)
    }

    fn codes(&self) -> Vec<&'static str> {
        self.report().instances[0].findings.iter().map(|finding| finding.code.as_str()).collect()
    }

    fn finding(&self) -> Finding {
        self.report().instances[0].findings[0].clone()
    }
}

#[test]
fn healthy_hosts_have_no_findings() {
    let backup = || Host::new().peer_advertises(Some(ETH0)).answered_by(OTHER_MAC);
    let unicast_backup = || Host::new().unicast().peer_advertises(Some(ETH0));
    let mut owner = Host::new().holding(ETH0);
    owner.instance.priority = Priority::new(255).unwrap();
    let mut reflected = Host::new().master(ETH0);
    record(&mut reflected.observation.arrived, ETH0, [OWN, GROUP], 51, VIP);
    let mut killed = Host::new().with_vmac().peer_advertises(None);
    killed.observation.idle_uppers.push(VMAC);
    let mut failover = backup();
    record_one(&mut failover.observation.sent, 0, ETH0, [OWN, GROUP], 51, VIP);
    failover.rounds[..2].iter_mut().for_each(|round| round.held_on.push(ETH0));
    for (case, host) in [
        ("no daemon", Host::new()),
        ("lone master", Host::new().master(ETH0)),
        ("backup", backup()),
        ("backup with a VMAC", Host::new().with_vmac().peer_advertises(Some(VMAC)).answered_by(VIRTUAL_MAC)),
        ("master with a VMAC", Host::new().with_vmac().master(VMAC)),
        ("address owner without a daemon", owner),
        ("link that reflects adverts", reflected),
        ("failover", failover),
        ("VMAC left by a killed backup", killed),
        ("second interface on the link", Host::new().master(ETH0).answered_by(ETH1_MAC)),
        ("VIP on an unrelated interface", backup().holding(ETH1)),
        ("firewall that accepts only the peer", backup().test_result(TestResult::Dropped)),
        ("the same on a unicast master", Host::new().unicast().peer_test(TestResult::Delivered, None)),
        ("rule with both addresses", unicast_backup().peer_test(TestResult::Dropped, Some(false))),
        ("output rule for the real adverts", Host::new().master(ETH0).test_result(TestResult::SendBlocked)),
    ] {
        let report = host.report();
        assert_eq!(report.instances[0].findings, [], "{case}");
        assert!(report.instances[0].is_checked && report.unchecked.is_empty(), "{case}: {report:?}");
        assert_eq!(report.routers, [], "{case}");
    }
}

#[test]
fn each_fault_gets_its_code() {
    let split = |host: Host, mac| host.peer_advertises(None).answered_by(mac);
    let both = ["adverts-dropped", "duplicate-address"].as_slice();
    let blocked = Host::new().holding(ETH0).peer_advertises(Some(ETH0)).answered_by(OTHER_MAC);
    for (case, host, codes) in [
        ("both firewalls", split(Host::new().master(ETH0), OTHER_MAC), both),
        ("both firewalls, VMAC", split(Host::new().with_vmac().master(VMAC), VIRTUAL_MAC), both),
        (
            "rule for the parent only",
            Host::new().with_vmac().peer_advertises(Some(ETH0)),
            &["adverts-dropped"],
        ),
        (
            "master's firewall",
            Host::new().master(ETH0).test_result(TestResult::Dropped),
            &["adverts-would-be-dropped"],
        ),
        (
            "established only, before the start",
            Host::new().unicast().peer_advertises(None),
            &["adverts-dropped"],
        ),
        (
            "established only, after the start",
            Host::new().unicast().peer_advertises(Some(ETH0)).peer_test(TestResult::Dropped, Some(true)),
            &["adverts-would-be-dropped"],
        ),
        ("output chain", blocked.test_result(TestResult::SendBlocked), &["cannot-send", "duplicate-address"]),
        ("VIP on another host", Host::new().master(ETH0).answered_by(OTHER_MAC), &["duplicate-address"]),
        ("the same without a master", Host::new().answered_by(OTHER_MAC), &["stray-address"]),
        ("VIP on a backup", Host::new().holding(ETH0).peer_advertises(Some(ETH0)), &["stray-address"]),
        ("VIP left by a killed daemon", Host::new().holding(ETH0), &["stray-address"]),
    ] {
        assert_eq!(host.codes(), codes, "{case}");
    }
}

#[test]
fn one_lost_advert_is_no_finding_but_most_are() {
    for (delivered, codes) in [(2, &[][..]), (1, &["adverts-dropped"])] {
        let mut host = Host::new().peer_advertises(None);
        for second in 0..delivered {
            record_one(&mut host.observation.delivered, second, ETH0, [PEER, GROUP], 51, VIP);
        }
        assert_eq!(host.codes(), codes);
    }
}

#[test]
fn a_duplicate_without_adverts_points_to_the_switch() {
    let finding = Host::new().master(ETH0).answered_by(OTHER_MAC).finding();
    assert_eq!(finding.message, "this node holds 192.0.2.100, but 02:00:00:00:00:22 also answers for it");
    assert!(finding.notes[0].contains("switch or hypervisor") && finding.notes[0].contains("`unicast_peer`"));
}

#[test]
fn a_unicast_node_without_its_address_does_not_blame_the_master() {
    let mut host = Host::new().unicast().answered_by(OTHER_MAC);
    assert_eq!(host.codes(), ["stray-address"]);
    host.interfaces.forget([(ETH0, ip(OWN))]);
    for source in [None, Some(ip(OWN))] {
        host.instance.source = source;
        let report = host.report();
        assert_eq!(report.instances[0].findings, []);
        assert!(report.unchecked[0].reason.contains("lacks the address"), "{report:?}");
    }
}

#[test]
fn the_removal_of_a_stray_address_is_followed_by_an_announcement() {
    let finding = Host::new().holding(ETH0).peer_advertises(Some(ETH0)).finding();
    assert!(finding.notes[0].contains("`vrrpd announce --all` on 192.0.2.2"), "{finding:?}");
}

#[test]
fn a_stray_address_is_removed_in_the_examined_namespace() {
    let mut host = Host::new().holding(ETH0).peer_advertises(Some(ETH0));
    host.shell.namespace = Some("it's");
    assert_eq!(host.finding().commands, [r"ip netns exec 'it'\''s' ip address del 192.0.2.100/24 dev eth0"]);
}

#[test]
fn a_unicast_node_with_the_vip_may_be_a_master_whose_adverts_are_blocked() {
    let host = Host::new().unicast().holding(ETH0).peer_advertises(Some(ETH0));
    let mut host = host.chain(TableFamily::Inet, "filter", "output", Hook::Output, false);
    assert_eq!(host.finding().commands, ["ip address del 192.0.2.100/24 dev eth0"]);
    host.instance.priority = Priority::new(101).unwrap();
    assert_eq!(host.finding().commands, ["nft insert rule inet filter output meta l4proto vrrp accept"]);
}

#[test]
fn rp_filter_is_turned_off_for_all_and_for_the_interface() {
    let mut host = Host::new().peer_advertises(None);
    host.instance.interface = Some(name("eth0.7"));
    host.interfaces.insert(Link::plain(ETH0, name("eth0.7")));
    let path = ReversePath { interface: ETH0, source: ip(PEER), filter_of_all: 1, filter_of_interface: 2 };
    host.observation.reverse_paths.push(path);
    assert_eq!(host.codes(), ["reverse-path"]);
    assert_eq!(
        host.finding().commands,
        ["sysctl -w net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0/7.rp_filter=0"]
    );

    let mut silent = Host::new().unicast();
    silent.observation.reverse_paths.push(ReversePath { filter_of_all: 0, ..path });
    assert_eq!(silent.codes(), ["adverts-would-be-dropped"]);
    assert_eq!(silent.finding().commands, ["sysctl -w net.ipv4.conf.eth0.rp_filter=0"]);
}

#[test]
fn the_hint_names_the_chains_with_policy_drop_or_else_those_with_rules() {
    let host = Host::new()
        .peer_advertises(None)
        .chain(TableFamily::Ip, "keepalived", "in", Hook::Input, false)
        .chain(TableFamily::Ip6, "v6", "input", Hook::Input, true)
        .chain(TableFamily::Inet, "filter", "output", Hook::Output, true)
        .chain(TableFamily::Netdev, "edge", "ingress", Hook::Ingress, false);
    assert_eq!(host.finding().commands, ["nft insert rule netdev edge ingress meta l4proto vrrp accept"]);
    let finding = host.chain(TableFamily::Inet, "filter", "input", Hook::Input, true).finding();
    assert_eq!(finding.message, "this host drops adverts from 192.0.2.2 (3 of 3)");
    assert_eq!(finding.notes[0], "chain `input` of table `inet filter` has policy drop");
    assert_eq!(finding.commands, ["nft insert rule inet filter input meta l4proto vrrp accept"]);
}

#[test]
fn a_chain_with_policy_drop_does_not_hide_the_others_of_its_hook() {
    let host = Host::new()
        .peer_advertises(None)
        .chain(TableFamily::Ip, "keepalived", "in", Hook::Input, false)
        .chain(TableFamily::Inet, "filter", "input", Hook::Input, true);
    assert_eq!(host.finding().notes, ["chain `input` of table `inet filter` has policy drop", SAVE_RULE]);
    let finding = host.chain(TableFamily::Ip, "extra", "in", Hook::Input, false).finding();
    assert_eq!(
        finding.notes[1..],
        ["chain `in` of table `ip extra` has rules that may drop adverts", SAVE_RULE]
    );
    assert_eq!(
        finding.commands,
        [
            "nft insert rule inet filter input meta l4proto vrrp accept",
            "nft insert rule ip extra in meta l4proto vrrp accept"
        ]
    );
}

#[test]
fn a_blocked_test_packet_is_inconclusive_on_a_unicast_node() {
    let blocked = |host: Host| {
        host.test_result(TestResult::SendBlocked).chain(TableFamily::Inet, "f", "out", Hook::Output, true)
    };
    let backup = || blocked(Host::new().unicast().peer_advertises(Some(ETH0)));
    let master = |can_send| {
        let mut host = blocked(Host::new().unicast().holding(ETH0));
        host.observation.daemon.insert("web".to_owned(), DaemonView { can_send, ..DaemonView::default() });
        host
    };
    assert_eq!(master(Some(true)).codes(), [""; 0]);
    let mut without_rules = backup();
    without_rules.observation.firewall.chains[0].has_rules = false;
    for (case, host, severity, is_qualified) in [
        ("unicast backup", backup(), Severity::Warning, true),
        ("chain without rules", without_rules, Severity::Error, false),
        ("unicast master whose peer may be off", master(None), Severity::Warning, true),
        ("unicast master that fails to send", master(Some(false)), Severity::Error, true),
        ("two unicast masters", backup().holding(ETH0), Severity::Error, true),
        ("multicast backup", blocked(Host::new().peer_advertises(Some(ETH0))), Severity::Error, false),
    ] {
        assert_eq!((host.codes(), host.report().count(severity)), (vec!["cannot-send"], 1), "{case}");
        assert_eq!(host.finding().message.contains("unless a rule accepts"), is_qualified, "{case}");
    }
}

#[test]
fn a_unicast_node_with_the_vip_and_no_adverts_is_neither_faulty_nor_verified() {
    let mut host = Host::new().unicast().holding(ETH0);
    let Report { instances, unchecked, .. } = host.report();
    let web = &instances[0];
    assert!(web.findings.is_empty() && unchecked.is_empty(), "{web:?} {unchecked:?}");
    assert!(
        !web.is_checked && web.master.is_none() && web.notes[0].contains("no advert was seen"),
        "{web:?}"
    );

    record(&mut host.observation.sent, ETH0, [OWN, PEER], 51, VIP);
    let web = &host.report().instances[0];
    assert!(web.is_checked && web.notes.is_empty(), "{web:?}");
}

#[test]
fn a_vmac_that_does_not_exist_yet_is_noted() {
    let mut host = Host::new().with_vmac();
    assert!(host.report().instances[0].notes.is_empty());
    host.interfaces = Host::new().interfaces;
    let Report { instances, unchecked, .. } = host.report();
    assert!(instances[0].findings.is_empty() && unchecked.is_empty());
    assert!(instances[0].notes[0].starts_with("VMAC vrrp.51 does not exist"), "{instances:?}");
}

#[test]
fn the_command_suits_the_program_that_manages_the_chain() {
    let dropping = || Host::new().peer_advertises(None);
    let iptables = || dropping().chain(TableFamily::Ip, "filter", "INPUT", Hook::Input, true);
    let (mut installed, mut ufw, mut legacy) = (iptables(), iptables(), dropping());
    installed.shell.has_program = |_| true;
    ufw.observation.firewall.ufw.push(Family::V4);
    let chain = LegacyChain { family: Family::V4, hook: Hook::Input, drops: true, has_rules: false };
    legacy.observation.firewall.legacy_chains.push(chain);
    for (host, command) in [
        (iptables(), "nft insert rule ip filter INPUT meta l4proto vrrp accept"),
        (installed, "iptables-nft -I INPUT -p vrrp -j ACCEPT"),
        (legacy, "iptables -I INPUT -p vrrp -j ACCEPT"),
        (ufw, "ufw allow to 224.0.0.18"),
        (
            dropping().chain(TableFamily::Inet, "firewalld", "filter_INPUT", Hook::Input, false),
            r#"firewall-cmd --add-protocol=vrrp --zone="$(firewall-cmd --get-zone-of-interface=eth0 2>/dev/null)""#,
        ),
    ] {
        assert_eq!(host.finding().commands, [command]);
    }
}

#[test]
fn a_name_from_the_kernel_is_never_run_as_a_command() {
    let finding = |table| {
        Host::new().peer_advertises(None).chain(TableFamily::Inet, table, "c", Hook::Input, true).finding()
    };
    let command = &finding("a; flush ruleset").commands[0];
    assert!(
        command.starts_with("nft -j '{") && command.contains(r#""table":"a; flush ruleset""#),
        "{command}"
    );
    let hidden = finding("a\u{202e}b");
    assert!(hidden.commands.is_empty() && hidden.notes[0].contains(r"a\u{202e}b"), "{hidden:?}");
}

#[test]
fn other_routers_are_listed_and_those_with_our_vrid_collide() {
    let mut host = Host::new().master(ETH0);
    record(&mut host.observation.arrived, ETH0, ["192.0.2.9", GROUP], 52, "192.0.2.200");
    record(&mut host.observation.arrived, ETH1, ["198.51.100.9", GROUP], 51, "198.51.100.200");
    assert_eq!((host.codes(), host.report().routers.len()), (vec![], 2));
    for last in 10..30 {
        record(&mut host.observation.arrived, ETH0, [&format!("192.0.2.{last}"), GROUP], 51, "192.0.2.201");
    }
    assert_eq!(host.codes(), ["vrid-collision"; 8]);
    assert_eq!(host.finding().message, "192.0.2.10 also uses VRID 51, for other addresses (192.0.2.201)");
    assert!(host.unicast().codes().is_empty());
}

#[test]
fn only_a_remote_nat_server_needs_forwarding() {
    for (method, address, is_on, count) in [
        (None, "10.1.0.11", false, 1),
        (None, "10.1.0.11", true, 0),
        (None, OWN, false, 0),
        (Some(Forwarding::Direct), "10.1.0.11", false, 0),
    ] {
        let mut server = VirtualServer::of(Service::Address { address: ip(VIP), port: 80 });
        server.real_servers.push(RealServer {
            address: ip(address),
            port: 80,
            forwarding: method,
            weight: None,
            upper_threshold: 0,
            lower_threshold: 0,
            defaults: Defaults::default(),
            notify_up: None,
            notify_down: None,
            checkers: Default::default(),
        });
        let mut host = Host { servers: vec![server], ..Host::new() };
        host.observation.forwarding.insert(Family::V4, is_on);
        let report = host.report();
        assert_eq!(
            (report.count(Severity::Error), report.unchecked.len()),
            (count, 0),
            "{method:?} {address}"
        );
    }
}

#[test]
fn what_was_not_checked_is_listed_and_causes_no_finding() {
    let mut missing = Host::new();
    missing.instance.interface = Some(name("eth9"));
    let mut unprivileged = Host::new().holding(ETH0);
    let skipped =
        Skipped { check: Check::Capture, interface: None, reason: "requires CAP_NET_RAW".to_owned() };
    unprivileged.observation.skipped.push(skipped);
    let mut slow = Host::new().answered_by(OTHER_MAC);
    slow.instance.advert_interval = interval(2000);
    let mut flooded = Host::new().peer_advertises(None);
    flooded.observation.delivered.mark_incomplete();
    for (host, reason) in [
        (missing, "interface eth9 does not exist"),
        (unprivileged, "requires CAP_NET_RAW"),
        (slow, "use --for 31s"),
        (flooded, "more arrived than could be recorded"),
    ] {
        let Report { instances, unchecked, .. } = host.report();
        assert!(instances[0].findings.is_empty() && !instances[0].is_checked, "{reason}: {instances:?}");
        assert!(matches!(&unchecked[..], [one] if one.reason.ends_with(reason)), "{reason}: {unchecked:?}");
    }
}

#[test]
fn an_instance_whose_vmac_appears_during_the_run_is_not_judged() {
    let (before, after) = (Host::new().peer_advertises(None), Host::new().with_vmac());
    let model = Model { instances: vec![after.instance.into()], ..Model::default() };
    let mut examination = Examination::new(&model, &before.interfaces, None);
    examination.exclude_changed(&after.interfaces);
    let report = examination.diagnose(&before.observation, SHELL, SHELL);
    assert_eq!((report.count(Severity::Error), report.unchecked.len()), (0, 1));
}

#[test]
fn the_run_lasts_three_intervals_within_limits() {
    for (centiseconds, seconds) in [(10, 3), (200, 6), (4000, 10)] {
        let mut host = Host::new();
        host.instance.advert_interval = interval(centiseconds);
        let model = Model { instances: vec![host.instance.into()], ..Model::default() };
        assert_eq!(Examination::new(&model, &host.interfaces, None).default_duration().as_secs(), seconds);
    }
}

#[test]
fn a_service_that_clients_cannot_reach_is_a_finding_unless_that_may_be_intended() {
    let any = "0.0.0.0";
    for (case, accepts, forwards, addresses, port, severity, notes) in [
        ("web server", true, false, &[any][..], 80, None, 0),
        ("sshd on the node's address", true, false, &[OWN], 22, None, 0),
        ("web server on the node's address", true, false, &[OWN], 80, None, 1),
        ("web server on both addresses", true, false, &[OWN, VIP], 80, None, 0),
        ("blocked web server", false, false, &["::"], 80, Some(Severity::Warning), 0),
        ("blocked web server on the VIP", false, true, &[VIP], 80, Some(Severity::Error), 0),
        ("gateway with sshd", false, true, &[any], 22, None, 0),
        ("gateway with BIND", false, true, &[OWN, VIP], 53, None, 1),
    ] {
        let mut host = Host::new().master(ETH0);
        host.instance.accept = accepts;
        host.observation.forwarding.insert(Family::V4, forwards);
        host.observation.listeners =
            addresses.iter().map(|one| Listener { address: ip(one), port, protocol: "tcp" }).collect();
        let web = &host.report().instances[0];
        assert_eq!(
            (web.findings.first().map(|one| one.severity), web.notes.len()),
            (severity, notes),
            "{case}"
        );
    }
}

#[test]
fn only_a_tcp_service_is_advised_to_listen_on_all_addresses() {
    for (protocol, advice) in [("tcp", "bind it to all addresses"), ("udp", "bind it to the VIP too")] {
        let mut host = Host::new().master(ETH0);
        host.observation.listeners.insert(Listener { address: ip(OWN), port: 53, protocol });
        let notes = &host.report().instances[0].notes;
        assert!(notes[0].contains(advice), "{notes:?}");
    }
}

#[test]
fn the_remedy_for_a_port_names_the_interface_at_the_top() {
    let [bond, bridge] = [8, 9].map(|index| IfIndex::new(index).unwrap());
    let mut host = Host::new().peer_advertises(None);
    host.interfaces.insert(Link::plain(bond, name("bond0")));
    host.interfaces.insert(Link::plain(bridge, name("br0")));
    host.observation.ports.insert(ETH0, Port { controller: bond, kind: PortKind::Bond });
    assert_eq!(host.codes(), ["interface-is-port"]);
    assert!(host.finding().notes[0].starts_with("set `interface bond0`"));

    host.observation.ports.insert(bond, Port { controller: bridge, kind: PortKind::Bridge });
    assert!(host.finding().message.starts_with("eth0 is a port of the bond bond0"));
    assert!(host.finding().notes[0].starts_with("set `interface br0`"));
}

#[test]
fn a_vip_with_a_longer_prefix_displaces_a_part_of_the_subnet_route() {
    let mut host = Host::new().master(ETH0);
    host.instance.addresses[0].prefix = Prefix::new(ip(VIP), 25).unwrap();
    let query = RouteQuery { destination: ip("192.0.2.64"), source: None, vrf: None };
    let route = SelectedRoute { interface: ETH0, source: Some(ip(VIP)), gateway: None, is_from_kernel: true };
    host.observation.routes.insert(query, route);
    assert!(host.finding().message.starts_with("the route to 192.0.2.0/25 has the VIP"));

    host.instance.priority = Priority::new(255).unwrap();
    assert_eq!(host.codes(), [""; 0]);
}

#[test]
fn a_vip_outside_every_subnet_is_only_a_note() {
    let mut host = Host::new();
    host.instance.addresses.push(VirtualAddress::plain(Prefix::host(ip("198.51.100.7"))));
    host.add_address(ETH0, "198.51.100.7");
    let web = &host.report().instances[0];
    assert!(web.findings.is_empty() && web.notes[0].contains("contains 198.51.100.7;"), "{web:?}");
}

#[test]
fn the_zone_of_a_vmac_must_allow_what_that_of_its_parent_does() {
    let repair = ["firewall-cmd --zone=internal --change-interface=renamed.51"];
    for (members, public, expected) in [
        ("eth0", "services: ssh", &repair[..]),
        ("eth0", "ports: 80/tcp", &[]),
        ("eth0", "target: ACCEPT", &[]),
        ("eth0 renamed+", "", &[]),
        ("eth1", "", &[]),
    ] {
        let listing = format!(
            "internal (active)\n  interfaces: {members}\n  services: mdns ssh\n  ports: 80/tcp\n  protocols: vrrp\n\n\
             public\n  {public}\n"
        );
        let mut host = Host::new().with_vmac().master(VMAC);
        host.observation.firewalld =
            Some(Firewalld { zones: Some(Zones::parse("public\n", &listing)), has_strict_rpfilter: true });
        let findings = host.report().instances.remove(0).findings;
        assert_eq!(Vec::from_iter(findings.iter().map(|one| one.commands.concat())), expected, "{listing}");
    }
}

#[test]
fn a_vmac_is_moved_only_to_a_zone_that_accepts_adverts() {
    let commands = ["--add-protocol=vrrp", "--change-interface=renamed.51"]
        .map(|option| format!("firewall-cmd --zone=internal {option}"));
    for (setting, expected) in [
        ("protocols: igmp", &commands[..]),
        ("services: vrrp", &commands[1..]),
        ("target: ACCEPT", &commands[1..]),
        (r#"rule protocol value="vrrp" accept"#, &commands[1..]),
    ] {
        let listing = format!("internal\n  interfaces: eth0\n  ports: 80/tcp\n  {setting}\npublic\n");
        let mut host = Host::new().with_vmac().master(VMAC);
        host.observation.firewalld =
            Some(Firewalld { zones: Some(Zones::parse("public", &listing)), has_strict_rpfilter: false });
        assert_eq!(host.finding().commands, expected, "{setting}");
    }
}

#[test]
fn only_a_full_conntrack_table_is_reported() {
    for (entries, limit, is_full) in
        [(0, 1000, false), (900, 1000, false), (995, 1000, true), (5000, 0, false)]
    {
        let mut host = Host::new().master(ETH0);
        host.observation.conntrack = Some(ConntrackUsage { entries, limit });
        assert_eq!(host.codes() == ["conntrack-full"], is_full, "{entries} of {limit}");
    }
}

#[test]
fn a_full_conntrack_table_replaces_the_advice_about_the_firewall_and_the_service() {
    let mut host = Host::new().master(ETH0).test_result(TestResult::Dropped).chain(
        TableFamily::Inet,
        "filter",
        "input",
        Hook::Input,
        true,
    );
    host.observation.conntrack = Some(ConntrackUsage { entries: 1000, limit: 1000 });
    host.shell.namespace = Some("blue");
    let code = vrrpd_proto::health::Code::CheckFailed;
    let cause =
        CauseAndRemedy { message: "Check haproxy fails".to_owned(), remedy: code.remedy().to_owned() };
    let problems = vec![DaemonProblem { code, severity: Severity::Error, cause }];
    host.observation.daemon.insert("web".to_owned(), DaemonView { problems, ..DaemonView::default() });

    let report = host.report().instances.remove(0);
    let commands: Vec<_> = report.findings.iter().flat_map(|finding| &finding.commands).collect();
    assert_eq!(commands, ["sysctl -w net.netfilter.nf_conntrack_max=2000"]);
    assert!(report.causes[0].remedy.contains("conntrack table"), "{report:?}");
}
