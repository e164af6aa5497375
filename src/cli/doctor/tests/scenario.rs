//! The output of `vrrpd doctor` for ordinary failures, from captured packets and the status reply of a simulated node.

use std::net::{IpAddr, Ipv4Addr};

use vrrpd_doctor::{AdvertLog, Chain, Code, Counters, Hook, ProbeRound, RealServerCounters, TableFamily};
use vrrpd_model::config::virtual_server::Protocol;
use vrrpd_model::units::{Family, IfIndex, IfName, MacAddr, WirePriority};
use vrrpd_proto::balancer::{DestinationId, Selector, ServiceDestination, ServiceId};
use vrrpd_proto::packet::{Addresses, Advert, Authentication, ChecksumForm, Datagram};
use vrrpd_proto::track::{Link, LinkAddress};

use super::super::*;
use crate::cli::stream::Terminal;

const LO: IfIndex = IfIndex::new(1).unwrap();
const ETH0: IfIndex = IfIndex::new(2).unwrap();
const LB1: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const LB2: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));
const VIP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 100));
const GROUP: IpAddr = IpAddr::V4(Ipv4Addr::new(224, 0, 0, 18));
const WEB: &str = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\nadvert_int 1\n\
                   virtual_ipaddress {\n192.0.2.100/24\n}\n}\n";

fn model_of(configuration: &str) -> Model {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), configuration).unwrap();
    read(&Request::offline(file.path())).for_start().unwrap()
}

/// Records three adverts of a master with this configuration.
fn record(log: &mut AdvertLog, source: IpAddr, model: &Model) {
    let settings = &model.instances[0];
    let advert = Advert {
        vrid: settings.vrid,
        priority: WirePriority::from_byte(100),
        interval: settings.advert_interval,
        addresses: Addresses::new(Family::V4, [settings.addresses[0].prefix.address()]).unwrap(),
    };
    let mut bytes = Vec::new();
    advert.encode(&Authentication::None, ChecksumForm::PseudoHeader, source, GROUP, &mut bytes);
    for second in 0..3 {
        log.record(Duration::from_secs(second), ETH0, &Datagram::new(source, GROUP, &bytes));
    }
}

/// The node on which the command runs.
struct Node {
    own: IpAddr,
    peer: IpAddr,
    model: Model,
    interfaces: Interfaces,
    observation: Observation,
    probe: ProbeRound,
}

impl Node {
    fn lb1(configuration: &str) -> Self {
        Self::new(configuration, LB1, LB2)
    }

    fn lb2(configuration: &str) -> Self {
        Self::new(configuration, LB2, LB1)
    }

    fn new(configuration: &str, own: IpAddr, peer: IpAddr) -> Self {
        let mut interfaces = Interfaces::default();
        interfaces.insert(Link { loopback: true, ..Link::plain(LO, IfName::new("lo").unwrap()) });
        interfaces.insert(Link::plain(ETH0, IfName::new("eth0").unwrap()));
        let node = Self {
            own,
            peer,
            model: model_of(configuration),
            interfaces,
            observation: Observation { duration: Duration::from_secs(3), ..Observation::default() },
            probe: ProbeRound::default(),
        };
        node.address(ETH0, own)
    }

    fn address(mut self, interface: IfIndex, address: IpAddr) -> Self {
        self.interfaces.insert_address(LinkAddress {
            interface,
            address,
            prefix_len: 24,
            secondary: false,
            tentative: false,
        });
        self
    }

    fn master(mut self) -> Self {
        record(&mut self.observation.sent, self.own, &self.model);
        self.probe.held_on.push(ETH0);
        self.address(ETH0, VIP)
    }

    fn peer_is_master(mut self, configuration: &str) -> Self {
        let model = model_of(configuration);
        record(&mut self.observation.arrived, self.peer, &model);
        record(&mut self.observation.delivered, self.peer, &model);
        if model.instances[0].addresses[0].prefix.address()
            == self.model.instances[0].addresses[0].prefix.address()
        {
            self.probe.answers.push(MacAddr([2, 0, 0, 0, 0, 2]));
        }
        self
    }

    /// Adds a daemon, with the reply that the test `status_replies` of `vrrpd-control` has recorded for `scenario`.
    fn daemon(mut self, scenario: &str) -> Self {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/src/control/diagnosis/snapshots");
        let file = format!("{directory}/vrrpd_control__diagnosis__tests__reply_{scenario}.snap");
        let snapshot = insta::Snapshot::from_file(file.as_ref()).unwrap();
        let reply = snapshot.as_text().unwrap().to_string();
        self.observation.daemon = running::views(&self.model, serde_json::from_str(&reply).unwrap());
        self
    }

    fn report(mut self) -> Report {
        let examination = Examination::new(&self.model, &self.interfaces, None);
        for vip in examination.plan().vips {
            self.observation.vips.insert(vip, vec![self.probe.clone(); 3]);
        }
        let shell = Shell { namespace: None, has_program: |_| false };
        examination.diagnose(&self.observation, shell, shell)
    }

    fn output(self) -> String {
        let report = self.report();
        format!(
            "{}exit status {}",
            text::render(&report, &Costs::default(), None, Terminal::default()),
            status(&report).code()
        )
    }
}

#[test]
fn different_password() {
    let node = Node::lb1(WEB).master().peer_is_master(WEB).daemon("different_password");
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): clients are affected by a split brain
      cause: Configuration mismatch: 192.0.2.2 has a different authentication type, password or key; its adverts are rejected, which causes split brain
      action: Use the same `auth_type` and `auth_pass`, or `auth_hmac` keys, on all nodes, then run `vrrpd reload`.
      error[duplicate-address]: this node holds 192.0.2.100, but 02:00:00:00:00:02 also answers for it
    1 error, 0 warnings
    exit status 2
    ");
}

#[test]
fn different_interval() {
    let node = Node::lb1(WEB)
        .master()
        .peer_is_master(&WEB.replace("advert_int 1", "advert_int 2"))
        .daemon("different_interval");
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): clients are affected by a split brain
      cause: Configuration mismatch: 192.0.2.2 has a different advert interval (`advert_int`); its adverts are rejected, which causes split brain
      action: Use the same `advert_int` on all nodes, then run `vrrpd reload`.
      error[duplicate-address]: this node holds 192.0.2.100, but 02:00:00:00:00:02 also answers for it
    1 error, 0 warnings
    exit status 2
    ");
}

#[test]
fn different_vrid() {
    let node = Node::lb1(WEB).master().peer_is_master(&WEB.replace("51", "52")).daemon("different_vrid");
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): clients are affected by a split brain
      cause: VRID mismatch: 192.0.2.2 advertises our VIP 192.0.2.100 with VRID 52 (ours is 51)
      action: Use the same `virtual_router_id` on all nodes that share the VIP, then run `vrrpd reload`.
      error[duplicate-address]: this node holds 192.0.2.100, but 02:00:00:00:00:02 also answers for it
    Other routers on eth0: VRID 52 from 192.0.2.2 (VRRPv2, priority 100, 192.0.2.100)
    1 error, 0 warnings
    exit status 2
    ");
}

#[test]
fn different_vips() {
    let node = Node::lb2(&WEB.replace(".100", ".101")).peer_is_master(WEB).daemon("different_vips");
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): clients are not served
      error[vrid-collision]: 192.0.2.1 also uses VRID 51, for other addresses (192.0.2.100)
        if it is a node of this cluster, give all nodes the same `virtual_ipaddress`; otherwise give one of the two clusters another `virtual_router_id`, on all its nodes
    Other routers on eth0: VRID 51 from 192.0.2.1 (VRRPv2, priority 100, 192.0.2.100)
    1 error, 0 warnings
    exit status 2
    ");
}

#[test]
fn firewall_drops_adverts() {
    let mut node = Node::lb2(WEB).master().peer_is_master(WEB).daemon("firewall_drops_adverts");
    node.observation.delivered = AdvertLog::default();
    node.observation.firewall.chains.push(Chain {
        family: TableFamily::Inet,
        table: "filter".to_owned(),
        name: "input".to_owned(),
        hook: Hook::Input,
        drops: true,
        has_rules: true,
    });
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): clients are affected by a split brain
      error[adverts-dropped]: this host drops adverts from 192.0.2.1 (3 of 3)
        chain `input` of table `inet filter` has policy drop
        to keep the rule after a reboot, also add it to the rules that this host loads at boot
        try: nft insert rule inet filter input meta l4proto vrrp accept
      error[duplicate-address]: this node holds 192.0.2.100, but 02:00:00:00:00:02 also answers for it
    2 errors, 0 warnings
    exit status 2
    ");
}

#[test]
fn interface_down() {
    let mut node = Node::lb1(WEB).daemon("interface_down");
    node.interfaces.insert(Link { up: false, ..Link::plain(ETH0, IfName::new("eth0").unwrap()) });
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): this node cannot observe which node holds the VIPs
      cause: Interface eth0 is down
      action: Check with `ip link` that the interface exists and is up, then check the cable and the switch port.
      not fully checked; see below
    skipped: could not check instance web
    0 errors, 0 warnings, 1 check skipped
    exit status 3
    ");
}

#[test]
fn check_fails_on_one_node() {
    let node = Node::lb1(WEB).peer_is_master(WEB).daemon("check_fails_on_one_node");
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): held by lb2, without a standby
      cause: Health check haproxy failed: exited with status 1
      action: Repair the service that the `vrrp_script` checks. Run the script by hand to see its full output.
    0 errors, 0 warnings
    exit status 0
    ");
}

#[test]
fn check_fails_on_all_nodes() {
    let node = Node::lb1(WEB).daemon("check_fails_on_all_nodes");
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): clients are not served
      cause: Health check haproxy failed: exited with status 1
      action: Repair the service that the `vrrp_script` checks. Run the script by hand to see its full output.
      error[not-served]: web is on no node: lb1 is in FAULT (check haproxy); lb2 is in FAULT (check haproxy)
    1 error, 0 warnings
    exit status 2
    ");
}

#[test]
fn weighted_check_fails_without_a_failover() {
    let node = Node::lb1(WEB).master().daemon("weighted_check_fails_without_a_failover");
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): clients are affected by a failure on the MASTER
      cause: Health check haproxy failed, which lowers the priority by 10: exited with status 1
      action: Repair the service that the `vrrp_script` checks. Run the script by hand to see its full output.
      error[not-served]: web is held by a failing node: check haproxy is failing on lb1; the `weight` is too small for a failover, because lb1 still has priority 140 and lb2 has 100
        Run `vrrpd switchover --release web` on lb1, and then repair that node.
    1 error, 0 warnings
    exit status 2
    ");
}

#[test]
fn peer_stopped() {
    let node = Node::lb1(WEB).master().daemon("peer_stopped");
    insta::assert_snapshot!(node.output(), @r"
    web (eth0, VRID 51, multicast): held by lb1, without a standby
      cause: web has no standby: 192.0.2.2 is unknown (connection refused)
      action: Start vrrpd on 192.0.2.2 if it is not running. Otherwise, check that it listens at 192.0.2.2:9165 (`ss -ltn`), and that its firewall allows TCP port 9165 from this node.
    0 errors, 0 warnings
    exit status 0
    ");
}

#[test]
fn without_a_daemon_the_adverts_reveal_a_mismatch() {
    for (old, new, keyword) in [
        ("51", "52", "`virtual_router_id`"),
        ("advert_int 1", "advert_int 2", "`advert_int`"),
        ("advert_int 1", "version 3", "`version`"),
    ] {
        let mut silent = Node::lb1(WEB).master();
        silent.observation.sent = AdvertLog::default();
        for node in [Node::lb1(WEB).master(), silent] {
            let output = node.peer_is_master(&WEB.replace(old, new)).output();
            assert!(output.contains(keyword) && !output.contains("`vrrpd "), "{output}");
        }
    }
}

#[test]
fn load_balancers_that_are_real_servers_are_reported_only_if_connections_loop() {
    let plain = format!(
        "{WEB}virtual_server 192.0.2.100 80 {{\nlb_algo rr\nlb_kind DR\nprotocol TCP\n\
         real_server 192.0.2.1 80 {{\n}}\nreal_server 192.0.2.2 80 {{\n}}\n}}\n"
    );
    let synchronized = format!("global_defs {{\nlvs_sync_daemon eth0 inst web\n}}\n{plain}");
    for (configuration, backup_only, loops) in [
        (&plain, false, true),
        (&plain, true, true),
        (&synchronized, false, true),
        (&synchronized, true, false),
        (&plain.replace("lb_algo rr", "lb_algo sh"), false, false),
        (&plain.replace("192.0.2.100 80", "fwmark 1"), false, false),
        (&plain.replace(".1 80", ".11 80"), false, false),
        (&plain.replace(".2 80", ".12 80"), false, false),
    ] {
        let mut node = Node::lb1(configuration).address(LO, VIP).peer_is_master(WEB);
        node.observation.ipvs_backup_only = Some(backup_only);
        let web = &node.report().instances[0];
        assert_eq!(web.has_finding(Code::DirectorLoop), loops, "{backup_only} {configuration}");
        assert!(web.notes.is_empty(), "{web:?}");
    }

    // A master receives no adverts, so the other real server may be any host.
    let web = &Node::lb1(&plain).address(LO, VIP).master().report().instances[0];
    assert!(web.findings.is_empty() && web.notes[0].contains("backup_only"), "{web:?}");
}

#[test]
fn a_stray_vip_suggests_a_different_password_only_while_another_daemon_runs() {
    for is_daemon_absent in [false, true] {
        let mut node = Node::lb1(WEB).master().peer_is_master(WEB);
        node.observation.sent = AdvertLog::default();
        node.observation.is_daemon_absent = is_daemon_absent;
        let output = node.output();
        assert!(output.contains("stray-address"), "{output}");
        assert_eq!(output.contains("`authentication`"), !is_daemon_absent, "{output}");
    }
}

#[test]
fn without_a_daemon_a_master_with_another_vrid_is_named_as_the_cause() {
    let output = Node::lb2(WEB).peer_is_master(&WEB.replace("51", "52")).output();
    insta::assert_snapshot!(output, @r"
    web (eth0, VRID 51, multicast)
      cause: Configuration mismatch: 192.0.2.1 advertises our VIP with VRID 52 (ours is 51)
      action: Use the same `virtual_router_id` on all nodes, and reload.
    Other routers on eth0: VRID 52 from 192.0.2.1 (VRRPv2, priority 100, 192.0.2.100)
    0 errors, 0 warnings
    exit status 0
    ");
}

/// Returns a configuration with one virtual server, whose two real servers have health checks.
fn balanced(service: &str, lines: &str) -> String {
    let reals =
        [11, 12].map(|host| format!("real_server 10.1.0.{host} 80 {{\nTCP_CHECK {{\n}}\n}}\n")).concat();
    format!("{WEB}virtual_server {service} {{\nlb_algo rr\n{lines}\n{reals}}}\n")
}

fn server_codes(node: Node) -> Vec<Code> {
    node.report().servers.iter().map(|server| server.finding.code).collect()
}

/// Returns a master on which IPVS has these counters for the real server 10.1.0.11, each as connections and replies.
fn counting(configuration: &str, selector: Selector, at_start: [u64; 2], at_end: [u64; 2]) -> Node {
    let counters = |[connections, replies]: [u64; 2]| Counters { connections, replies };
    let entry = ServiceDestination {
        service: ServiceId { family: Family::V4, selector },
        destination: DestinationId { address: [10, 1, 0, 11].into(), port: 80 },
    };
    let mut node = Node::lb1(configuration).master();
    node.observation.forwarding.insert(Family::V4, true);
    let counted = RealServerCounters { at_start: counters(at_start), at_end: counters(at_end) };
    node.observation.balancer.counters.insert(entry, counted);
    node
}

#[test]
fn a_nat_real_server_is_reported_only_if_replies_are_due_and_missing() {
    for (case, kind, protocol, at_start, at_end, is_reported) in [
        ("never replied", "NAT", Protocol::Tcp, [9, 0], [9, 0], true),
        ("stopped replying", "NAT", Protocol::Tcp, [9, 40], [14, 40], true),
        ("SCTP", "NAT", Protocol::Sctp, [9, 0], [9, 0], true),
        ("replies", "NAT", Protocol::Tcp, [9, 40], [14, 60], false),
        ("idle", "NAT", Protocol::Tcp, [9, 40], [9, 40], false),
        ("first connection", "NAT", Protocol::Tcp, [0, 0], [1, 0], false),
        ("syslog", "NAT", Protocol::Udp, [9, 0], [14, 0], false),
        ("direct routing", "DR", Protocol::Tcp, [9, 0], [14, 0], false),
    ] {
        let configuration =
            balanced("192.0.2.100 80", &format!("lb_kind {kind}\nprotocol {}", protocol.name()));
        let node = counting(
            &configuration,
            Selector::Address { protocol, address: VIP, port: 80 },
            at_start,
            at_end,
        );
        assert_eq!(server_codes(node) == [Code::NoReplies], is_reported, "{case}");
    }
}

#[test]
fn a_firewall_mark_needs_replies_only_if_it_carries_tcp() {
    let mut node = counting(&balanced("fwmark 7", "lb_kind NAT"), Selector::Fwmark(7), [9, 0], [9, 0]);
    node.observation.balancer.connections.half_open.insert([10, 1, 0, 11].into());
    assert_eq!(server_codes(node), [Code::NoReplies]);
    let node = counting(&balanced("fwmark 7", "lb_kind NAT"), Selector::Fwmark(7), [9, 0], [9, 0]);
    assert_eq!(server_codes(node), []);
}

#[test]
fn a_direct_routing_real_server_may_be_on_a_link_of_the_master_alone() {
    let plain = balanced("192.0.2.100 80", "lb_kind DR\nprotocol TCP");
    for (configuration, count) in [
        (plain.clone(), 2),
        (plain.replace("100/24\n", "100/24\n10.1.0.100/24\n"), 0),
        (plain.replace("advert_int 1", "virtual_routes {\n10.1.0.0/24 dev eth0\n}"), 0),
        (plain.replace("advert_int 1", "virtual_routes {\n10.1.0.0/24 via 192.0.2.9 dev eth0\n}"), 2),
    ] {
        let node = Node::lb2(&configuration);
        let plan = Examination::new(&node.model, &node.interfaces, None).plan();
        assert_eq!(plan.balancer.direct_servers.len(), count, "{configuration}");
    }
}

#[test]
fn udp_flows_are_reported_only_if_the_sysctl_would_move_them() {
    let udp = |lines: &str| balanced("192.0.2.100 80", &format!("lb_kind DR\n{lines}"));
    for (configuration, sysctl, is_reported) in [
        (udp("protocol UDP"), Some(false), true),
        (udp(""), Some(false), true),
        (udp("protocol UDP"), Some(true), false),
        (udp("protocol UDP"), None, false),
        (udp("protocol TCP"), Some(false), false),
        (udp("protocol UDP\nops"), Some(false), false),
        (udp("protocol UDP\ninhibit_on_failure"), Some(false), false),
        (udp("protocol UDP").replace("TCP_CHECK {\n}\n", ""), Some(false), false),
        (balanced("fwmark 7", "lb_kind DR"), Some(false), false),
    ] {
        let mut node = Node::lb1(&configuration).master();
        node.observation.balancer.expire_nodest_conn = sysctl;
        assert_eq!(server_codes(node) == [Code::UdpFlowsStuck], is_reported, "{sysctl:?} {configuration}");
    }
}

#[test]
fn a_firewall_mark_has_udp_flows_if_the_connection_table_shows_one() {
    let mut node = Node::lb1(&balanced("fwmark 7", "lb_kind DR")).master();
    node.observation.balancer.expire_nodest_conn = Some(false);
    node.observation.balancer.connections.with_udp.insert([10, 1, 0, 11].into());
    assert_eq!(server_codes(node), [Code::UdpFlowsStuck]);
}

#[test]
fn an_instance_without_a_valid_vip_is_an_error_even_without_a_daemon() {
    let report = Node::lb1(&WEB.replace("100/24", "100/24 label eth0:web-frontend")).report();
    assert!(report.instances[0].has_finding(Code::NoVip) && report.instances[0].has_error());
}
