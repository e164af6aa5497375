//! VIPs that another program removes, that a dead daemon left behind, or that the kernel rejects.

use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};

use crate::harness::capture::Capture;
use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::namespace::{Namespace, write_sysctl};
use crate::harness::node::{Node, Program};
use crate::harness::pair::{Pair, SLACK, SubjectIs, wait_for_vip};
use crate::harness::protocol::{HIGH, Protocol};

const LIMIT: Duration = Duration::from_secs(10);

#[test]
fn a_manually_removed_vip_is_restored_within_the_skew_time() {
    for protocol in [Protocol::V2, Protocol::V3, Protocol::V3Ipv6] {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &[]));
        wait_for_vip(&lab, &node, protocol);

        let removed = Instant::now();
        node.host().ip(&format!("address del {} dev eth0", protocol.vip()));
        let back = || node.has_address(protocol.vip()) && node.logged_since(removed, "Entering MASTER STATE");
        lab.wait(protocol.skew(HIGH) + SLACK, "the address is back and the node MASTER again", back);
    }
}

#[test]
fn a_backup_holds_a_vip_removed_from_the_master_only_until_it_is_restored() {
    let pair = Pair::settled(Protocol::V3, SubjectIs::Master);
    pair.master.host().ip("address del 10.0.0.100/24 dev eth0");
    let limit = Protocol::V3.skew(HIGH) + SLACK;
    pair.lab.wait(limit, "node 1 has the address back", || pair.master.has_address("10.0.0.100/24"));
    let alone = || !pair.backup.has_address("10.0.0.100/24") && pair.master.has_address("10.0.0.100/24");
    pair.lab.wait(SLACK, "node 1 alone holds the VIP", alone);
    pair.lab.assert_holds(Duration::from_secs(1), "node 1 alone holds the VIP", alone);
    pair.validated_frames();
}

#[test]
fn a_stale_vip_is_removed_at_startup() {
    let protocol = Protocol::V2;
    let lab = Lab::new(1);
    lab.host(1).ip("address add 10.0.0.100/24 dev eth0");
    let node = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &[]));
    // The node becomes MASTER only after 3.2 s, so the VIP must be absent until then.
    lab.wait(Duration::from_secs(2), "the address is gone", || !node.has_address(protocol.vip()));
}

#[test]
fn a_stale_vip_that_is_the_only_address_is_removed_at_startup() {
    let protocol = Protocol::V2;
    let lab = Lab::new(1);
    lab.host(1).ip("address flush dev eth0 scope global");
    lab.host(1).ip("address add 10.0.0.100/24 dev eth0");
    let node = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &[]));
    // The instance has no source address and stays in FAULT, while another node may hold the VIP.
    lab.wait(Duration::from_secs(2), "the address is gone", || !node.has_address(protocol.vip()));
}

#[test]
fn removing_a_vip_keeps_the_other_addresses_of_its_subnet() {
    fails_in_keepalived("removing_a_vip_keeps_the_other_addresses_of_its_subnet", || {
        let lab = Lab::new(1);
        let host = lab.host(1);
        let configuration = |first: &str| {
            let lines = ["virtual_ipaddress_excluded {", first, "10.9.0.2/24", "}"];
            Protocol::V3.configuration(1, HIGH, &lines)
        };
        let node = host.start(Program::Subject, &configuration("10.9.0.1/24"));
        wait_for_vip(&lab, &node, Protocol::V3);
        lab.wait(SLACK, "both of a subnet", || {
            node.has_address("10.9.0.1/24") && node.has_address("10.9.0.2/24")
        });
        node.write_configuration(&configuration(""));
        node.signal(Signal::SIGHUP);
        lab.wait(Duration::from_secs(5), "the first is gone", || !node.has_address("10.9.0.1/24"));
        lab.assert_holds(Duration::from_secs(1), "the second stays", || node.has_address("10.9.0.2/24"));
        assert_eq!(host.count_removals("10.9.0.2/24"), 0);
        node.assert_logged("Entering MASTER STATE", 1);
    });
}

#[test]
fn promote_secondaries_is_set_while_the_daemon_runs() {
    const SETTING: &str = "net/ipv4/conf/eth0/promote_secondaries";
    let lab = Lab::new(1);
    let host = lab.host(1);
    host.set_sysctl(SETTING, "0");
    let second = "10.9.0.2/24";
    let lines = ["promote_secondaries", "virtual_ipaddress_excluded {", "10.9.0.1/24", second, "}"];
    let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &lines));
    wait_for_vip(&lab, &node, Protocol::V3);
    lab.wait(SLACK, "both of a subnet", || node.has_address("10.9.0.1/24") && node.has_address(second));
    assert_eq!(host.sysctl(SETTING), "1");
    node.stop(Duration::from_secs(5));
    assert_eq!(host.sysctl(SETTING), "0");
}

#[test]
fn promote_secondaries_is_set_on_an_interface_that_appears_later() {
    fails_in_keepalived("promote_secondaries_is_set_on_an_interface_that_appears_later", || {
        const SETTING: &str = "net/ipv4/conf/eth0/promote_secondaries";
        let lab = Lab::new(1);
        let host = lab.host(1);
        host.set_sysctl("net/ipv4/conf/default/promote_secondaries", "0");
        let node =
            host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["promote_secondaries"]));
        wait_for_vip(&lab, &node, Protocol::V3);
        host.ip("link del eth0");
        lab.reconnect(1);
        lab.wait(Duration::from_secs(5), "the setting is applied to the new interface", || {
            host.sysctl(SETTING) == "1"
        });
        node.stop(Duration::from_secs(5));
        assert_eq!(host.sysctl(SETTING), "0");
    });
}

#[test]
fn a_process_that_keeps_removing_the_vip_is_logged_once() {
    let protocol = Protocol::V3;
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &[]));
    // All removals come from one process, as they would from a network manager.
    let mut batch = Batch::new(node.host().namespace());
    for removals in 1..=4 {
        wait_for_vip(&lab, &node, protocol);
        lab.assert_holds(Duration::from_millis(100), "the node has the address", || {
            node.has_address(protocol.vip())
        });
        batch.run("address del 10.0.0.100/24 dev eth0");
        let gone = || node.host().count_removals("10.0.0.100/24") >= removals;
        lab.wait(SLACK, "the address is gone", gone);
    }
    wait_for_vip(&lab, &node, protocol);
    if !Program::is_keepalived_under_test() {
        let named =
            format!("keeps removing VIPs: the last removal from eth0 was by ip (PID {})", batch.process());
        node.assert_logged(&named, 1);
        node.assert_logged("keeps removing VIPs", 1);
    }
    batch.end();
}

/// A single `ip -batch` process that executes one command per line.
struct Batch(Child);

impl Batch {
    fn new(namespace: &Namespace) -> Self {
        let mut ip = Command::new("ip");
        ip.args(["-batch", "-"]).stdin(Stdio::piped());
        Self(namespace.inside(move || ip.spawn()).unwrap())
    }

    fn process(&self) -> u32 {
        self.0.id()
    }

    fn run(&mut self, line: &str) {
        writeln!(self.0.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    fn end(mut self) {
        drop(self.0.stdin.take());
        assert!(self.0.wait().unwrap().success());
    }
}

/// A rejected address is retried. The test sets `disable_ipv6` to make the kernel reject it, and then clears that.
#[test]
fn a_rejected_address_is_retried_while_it_is_configured() {
    fails_in_keepalived("a_rejected_address_is_retried_while_it_is_configured", || {
        let lab = Lab::new(1);
        let capture = Capture::start(&lab);
        let host = lab.host(1);
        let switch_off =
            |value| host.namespace().inside(|| write_sysctl("net/ipv6/conf/eth0/disable_ipv6", value));
        let plain = Protocol::V2.configuration(1, 255, &["garp_master_delay 0"]);
        let text = plain.replacen(
            "virtual_ipaddress",
            "virtual_ipaddress_excluded {\n 2001:db8::100/64\n }\n virtual_ipaddress",
            1,
        );
        switch_off("1");
        let node = host.start(Program::Subject, &text);
        let refused = || node.count_log("2001:db8::100/64 on interface");
        lab.wait(LIMIT, "the node holds the VIP and logs the rejected address", || {
            node.has_address("10.0.0.100/24") && refused() == 1
        });
        // This is long enough for at least one failed retry, which must not be logged.
        lab.assert_holds(Duration::from_millis(1_500), "the rejection is logged once", || refused() == 1);
        switch_off("0");
        lab.wait(LIMIT, "the address comes", || node.has_address("2001:db8::100/64"));
        lab.wait(LIMIT, "the added address is logged", || {
            node.count_log("added address 2001:db8::100/64 on interface 2 after a retry") == 1
        });
        let announced =
            capture.frames().announcements.into_iter().filter(|one| one.address == "2001:db8::100").count();
        assert_eq!(announced, 1, "the address is not announced while the kernel rejects it");

        switch_off("1");
        lab.wait(LIMIT, "the address is rejected again", || {
            refused() == 3 && node.has_address("10.0.0.100/24")
        });
        node.write_configuration(&plain);
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the daemon reloads", || node.count_log("Reload complete") == 1);
        switch_off("0");
        lab.assert_holds(Duration::from_secs(4), "the unwanted address stays absent", || {
            !node.has_address("2001:db8::100/64")
        });
    });
}

/// A VIP that the kernel rejected is not retried after the instance has left MASTER. In this test the VIP's interface
/// is missing at that moment, and returns later.
#[test]
fn a_rejected_vip_is_not_added_after_leaving_master() {
    let lab = Lab::new(1).with_second_link();
    let host = lab.host(1);
    host.namespace().inside(|| write_sysctl("net/ipv6/conf/eth1/disable_ipv6", "1"));
    let lines = ["virtual_ipaddress_excluded {", "2001:db8:1::100/64 dev eth1 no_track", "}"];
    let node = host.start(Program::Subject, &Protocol::V2.configuration(1, 255, &lines));
    wait_for_vip(&lab, &node, Protocol::V2);
    let number = host.namespace().inside(|| nix::net::if_::if_nametoindex("eth1")).unwrap();
    host.ip("link del eth1");
    host.unplug();
    lab.wait(LIMIT, "the node gives up", || {
        node.count_log("Entering FAULT STATE") == 1 && !node.has_address("10.0.0.100/24")
    });
    host.ip(&format!("link add eth1 index {number} type veth"));
    host.ip("link set eth1 up");
    lab.assert_holds(Duration::from_secs(4), "the unwanted address stays absent", || {
        !node.has_address("2001:db8:1::100/64")
    });
}

/// Tests that run alone, because their thousands of address changes hold the RTNL lock, which all network
/// namespaces share.
mod exclusive {
    use super::*;

    /// A removed VIP is restored even if its netlink notification was lost, because the socket overflowed while the
    /// daemon was paused.
    #[test]
    fn a_vip_removed_during_a_netlink_overflow_is_restored() {
        fails_in_keepalived("a_vip_removed_during_a_netlink_overflow_is_restored", || {
            let protocol = Protocol::V3;
            let lab = Lab::new(1);
            // With a short advert interval, the daemon would assume that a peer took over during the pause,
            // and restore everything anyway.
            let text =
                protocol.configuration(1, 255, &["state MASTER"]).replace("advert_int 0.3", "advert_int 30");
            let node = lab.host(1).start(Program::Subject, &text);
            wait_for_vip(&lab, &node, protocol);
            let worker = node.worker().expect("the vrrp pid file names a process");
            // The supervisor is stopped too, because it would kill the worker as hung.
            node.signal(Signal::SIGSTOP);
            kill(worker, Signal::SIGSTOP).unwrap();
            // 20,000 notifications about unrelated addresses.
            let mut batch = Batch::new(node.host().namespace());
            for n in 0..10_000 {
                let address = format!("127.2.{}.{}/32 dev lo", n / 250, n % 250 + 1);
                batch.run(&format!("address add {address}"));
                batch.run(&format!("address del {address}"));
            }
            batch.end();
            node.host().ip("address del 10.0.0.100/24 dev eth0");
            assert!(!node.has_address(protocol.vip()));
            node.signal(Signal::SIGCONT);
            kill(worker, Signal::SIGCONT).unwrap();
            lab.wait(Duration::from_secs(5), "the address is back", || node.has_address(protocol.vip()));
            let words = "notifications were lost; reading all interfaces and addresses again";
            lab.wait(SLACK, "the overflow is logged", || node.count_log(words) == 1);
        });
    }

    /// The daemon handles SIGTERM promptly while thousands of netlink address notifications are pending.
    #[test]
    fn a_stop_is_handled_among_thousands_of_address_notifications() {
        const COUNT: u32 = 4_000;
        let lab = Lab::new(1);
        let addresses: String = (1..=COUNT).map(|n| format!("2001:db8:9::{n:x}/128\n")).collect();
        let lines = ["virtual_ipaddress_excluded {", &addresses, "}"];
        let node = lab.host(1).start(Program::Subject, &Protocol::V3.configuration(1, 255, &lines));
        let last = format!("2001:db8:9::{COUNT:x}/128");
        lab.wait(Duration::from_secs(30), "all are there", || node.has_address(&last));
        node.signal(Signal::SIGTERM);
        lab.wait(Duration::from_secs(3), "the node gives up", || node.count_log("sent 0 priority") == 1);
    }

    /// A stopping daemon cancels its queued address additions, because a peer may take over immediately.
    #[test]
    fn a_stop_cancels_pending_address_additions() {
        const COUNT: u32 = 20_000;
        let lab = Lab::new(1);
        let host = lab.host(1);
        let addresses: String = (1..=COUNT).map(|n| format!("2001:db8:9::{n:x}/128\n")).collect();
        let lines = ["state MASTER", "virtual_ipaddress_excluded {", &addresses, "}"];
        let node = host.start(Program::Subject, &Protocol::V3.configuration(1, 255, &lines));
        lab.wait(Duration::from_secs(30), "the first effect is visible", || {
            node.has_address("2001:db8:9::1/128")
        });
        node.stop(Duration::from_secs(30));
        assert_eq!(host.count_events(&format!("2001:db8:9::{COUNT:x}/128")), 0, "the last one never came");
        assert!(!node.has_address("2001:db8:9::1/128"));
    }
}

#[test]
fn a_link_local_vip_is_the_gateway_of_each_interface_that_lists_it() {
    let configuration = |priority: u8| {
        format!(
            "vrrp_instance gateway {{\n interface eth0\n virtual_router_id 6\n advert_int 0.2\n priority {priority}\n \
             virtual_ipaddress {{\n fe80::99/64\n fe80::99/64 dev eth1\n 2001:db8:1::1/64 dev eth1\n }}\n}}\n"
        )
    };
    let count_gateways = |node: &Node| node.host().ip_output("-o -6 address").matches("fe80::99/").count();
    // keepalived 2.2 rejects an advert that lists fewer addresses than it has.
    let lab = Lab::new(2).with_second_link();
    let master = lab.host(1).start(Program::Vrrpd, &configuration(150));
    lab.wait(LIMIT, "both interfaces have the gateway", || count_gateways(&master) == 2);
    let backup = lab.host(2).start(Program::Peer, &configuration(100));
    backup.wait_for_log("Entering BACKUP STATE");
    lab.assert_holds(Duration::from_secs(2), "there is one master", || count_gateways(&backup) == 0);

    let (status, output) = run_command(&master, &["maintenance", "on", "gateway"]);
    assert_eq!(status, Some(0), "{output}");
    lab.wait(LIMIT, "the gateways move", || count_gateways(&master) == 0 && count_gateways(&backup) > 0);
}

#[test]
fn a_repeated_vip_causes_no_second_master_beside_keepalived() {
    let configuration = |priority: u8| {
        format!(
            "vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n version 3\n advert_int 0.2\n priority {priority}\n \
             virtual_ipaddress {{\n 10.0.0.100/32\n 10.0.0.100/32 dev eth0\n 10.0.0.100/32 dev eth1\n }}\n}}\n"
        )
    };
    let count_vips = |node: &Node| node.host().ip_output("-o address").matches("10.0.0.100/").count();
    let lab = Lab::new(2).with_second_link();
    let master = lab.host(1).start(Program::Vrrpd, &configuration(150));
    lab.wait(LIMIT, "both interfaces have the VIP", || count_vips(&master) == 2);
    let backup = lab.host(2).start(Program::Peer, &configuration(100));
    backup.wait_for_log("Entering BACKUP STATE");
    lab.assert_holds(Duration::from_secs(2), "there is one master", || count_vips(&backup) == 0);

    let (status, output) = run_command(&master, &["maintenance", "on", "web"]);
    assert_eq!((status, count_vips(&master)), (Some(0), 0), "{output}");
}

#[test]
fn a_unicast_gateway_runs_in_strict_mode() {
    let lab = Lab::new(2);
    let start = |number: usize, priority: u8| {
        lab.host(number).set_sysctl("net/ipv4/ip_forward", "1");
        let unicast = format!("strict_mode\nunicast_peer {{\n10.0.0.{}\n}}", 3 - number);
        lab.host(number).start(Program::Vrrpd, &Protocol::V3.configuration(number, priority, &[&unicast]))
    };
    let master = start(1, HIGH);
    wait_for_vip(&lab, &master, Protocol::V3);
    let backup = start(2, HIGH - 1);
    backup.wait_for_log("Startup complete");
    lab.assert_holds(Duration::from_secs(2), "there is one master", || {
        !backup.has_address(Protocol::V3.vip())
    });
    assert_eq!(run_command(&backup, &["status", "--check"]).0, Some(0));
}
