//! The configuration of `examples/haproxy-pair`, with other addresses and with test servers in place of HAProxy.

use std::fs;
use std::time::Duration;

use super::client_probes::wait_for_status;
use super::pair::{BACK, Pair, SWITCHOVER};
use super::server::{Client, Server, UNHEALTHY};
use super::site::{LIMIT, Site, VIP};
use crate::harness::cli::run_command;
use crate::harness::node::Program;
use crate::harness::tap::{Frame, Tap};

const CONFIGURATION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/haproxy-pair/keepalived.conf");
/// By default, dynamic ARP inspection disables a port that sends more ARP packets in a second.
const MAX_ARP_RATE: usize = 15;
const SECOND: Duration = Duration::from_secs(1);
/// Longer than `garp_master_delay` and `garp_lower_prio_delay`, after which a master announces its VIPs again.
const ADVERT_LOSS: Duration = Duration::from_secs(8);

struct ShippedPair {
    pair: Pair,
    /// The server behind the health check of each node.
    health: [Server; 2],
    tap: Tap,
}

impl ShippedPair {
    /// Starts both nodes, and waits until lb1 answers the client probe.
    fn start(site: Site) -> Self {
        let tap = Tap::new(&site.lab);
        let health = [1, 2].map(|number| Server::start_on(&site, number, "127.0.0.1:8008"));
        let configuration = fs::read_to_string(CONFIGURATION).unwrap().replace("192.0.2.", "10.0.0.");
        let nodes = [1, 2].map(|number| {
            Server::start(&site, number);
            let name = format!("lb{number}");
            let node = site.lab.host(number).start_with(Program::Subject, &configuration, &["-i", &name]);
            site.lab.wait(LIMIT, "lb1 has the VIP", || site.lab.host(1).has_address(VIP));
            node
        });
        wait_for_status(&site, &nodes[1], "web PASSING");
        Self { pair: Pair { site, nodes }, health, tap }
    }

    /// Runs a switchover command on lb1, and waits until node `successor` has the VIP.
    fn switch(&self, command: &[&str], successor: usize) {
        let (status, output) = run_command(&self.pair.nodes[0], command);
        assert_eq!(status, Some(0), "{output}");
        self.pair.wait_for_holder(successor);
    }

    /// Drops the adverts that arrive at node `backup`, which becomes a second master for a while.
    fn lose_adverts_to(&self, backup: usize) {
        let host = self.pair.site.lab.host(backup);
        host.output(
            "nft add table ip loss ; add chain ip loss in { type filter hook input priority 0 ; } ; \
             add rule ip loss in ip protocol vrrp drop",
        );
        self.pair.site.lab.wait(LIMIT, "the backup takes over", || host.has_address(VIP));
        self.assert_arp_rate(ADVERT_LOSS, "the loss of adverts");

        host.output("nft delete table ip loss");
        self.pair.wait_for_holder(3 - backup);
        self.assert_arp_rate(SECOND, "the end of the loss of adverts");
    }

    /// Asserts that no node has exceeded [`MAX_ARP_RATE`] so far, and that none does for `span`.
    #[track_caller]
    fn assert_arp_rate(&self, span: Duration, event: &str) {
        let is_exceeded = |number| self.busiest_second(number).len() > MAX_ARP_RATE;
        self.pair.site.lab.host(1).wait(span, || is_exceeded(1) || is_exceeded(2));

        for number in [1, 2] {
            let packets = self.busiest_second(number);
            println!("up to {event}, lb{number} has sent at most {} ARP packets in a second", packets.len());
            assert!(!packets.is_empty(), "no ARP packet of lb{number} was captured");
            assert!(packets.len() <= MAX_ARP_RATE, "{:#?}", packets.iter().map(describe).collect::<Vec<_>>());
        }
    }

    /// Returns the ARP packets of node `number` in the second in which it has sent the most.
    fn busiest_second(&self, number: u8) -> Vec<Frame> {
        let source_and_type = [2, 0, 0, 0, 0, number, 0x08, 0x06];
        let packets = self.tap.filter(|frame| frame.bytes[6..14] == source_and_type);
        let mut busiest: &[Frame] = &[];
        for (start, first) in packets.iter().enumerate() {
            let count = packets[start..].iter().take_while(|frame| frame.at <= first.at + SECOND).count();
            if count > busiest.len() {
                busiest = &packets[start..start + count];
            }
        }
        busiest.to_vec()
    }
}

fn describe(arp: &Frame) -> String {
    let (operation, sender, target) = (arp.bytes[21], &arp.bytes[28..32], &arp.bytes[38..42]);
    format!("{:.3?}: operation {operation} from {sender:?} for {target:?}", arp.at)
}

#[test]
fn the_arp_rate_stays_low_in_moves_a_link_flap_and_a_loss_of_the_adverts_of_lb1() {
    let shipped = ShippedPair::start(Site::new(2));
    // An open connection makes each move a drain.
    let _client = Client::connect(&shipped.pair.site).unwrap();
    shipped.lose_adverts_to(2);

    shipped.switch(SWITCHOVER, 2);
    shipped.switch(BACK, 1);
    shipped.assert_arp_rate(SECOND, "the takeover and the return");

    let master = shipped.pair.site.lab.host(1);
    master.unplug();
    shipped.pair.wait_for_holder(2);
    shipped.assert_arp_rate(SECOND * 2 / 3, "the loss of the link");
    master.plug();
    shipped.pair.wait_for_holder(1);
    shipped.assert_arp_rate(SECOND * 2, "the return of the link");
}

#[test]
fn the_arp_rate_stays_low_after_a_failed_check_and_in_a_loss_of_the_adverts_of_lb2() {
    let shipped = ShippedPair::start(Site::new(2));
    let _client = Client::connect(&shipped.pair.site).unwrap();
    shipped.health[0].respond_with(UNHEALTHY);
    shipped.pair.wait_for_holder(2);
    shipped.lose_adverts_to(1);
}

#[test]
fn with_ipv6_disabled_the_ipv4_vip_is_probed_and_drained() {
    let site = Site::new(2);
    for number in [1, 2] {
        site.lab.host(number).set_sysctl("net/ipv6/conf/all/disable_ipv6", "1");
    }
    let shipped = ShippedPair::start(site);
    let Pair { site, nodes } = &shipped.pair;
    let mut client = Client::connect(site).unwrap();
    assert!(client.is_answered());

    // The exit status reports the missing IPv6 VIP.
    run_command(&nodes[0], &["maintenance", "on", "--all", "--force"]);
    shipped.pair.wait_for_holder(2);
    // The new master stops forwarding unless its queries of both families are answered within 2.5 s.
    site.lab.assert_holds(SECOND * 3, "the connection works", || client.is_answered());
}
