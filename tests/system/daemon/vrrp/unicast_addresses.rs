//! Tests of unicast without `unicast_src_ip`, where a peer's adverts do not come from its `unicast_peer` address.

use std::time::Duration;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(6);
/// How long a test watches the nodes: two master down intervals at an advert interval of 300 ms.
const LONG: Duration = Duration::from_millis(2_400);

/// Returns the configuration of a unicast instance with one peer.
fn configuration(priority: u8, peer: &str, vip: &str, lines: &str) -> String {
    format!(
        "vrrp_instance VI_1 {{\n interface eth0\n virtual_router_id 51\n version 3\n advert_int 0.3\n \
         priority {priority}\n {lines}\n unicast_peer {{\n  {peer}\n }}\n virtual_ipaddress {{\n  {vip}\n }}\n}}\n"
    )
}

fn pair(lab: &Lab, [one, two]: [&str; 2], vip: &str, lines: &str) -> [Node; 2] {
    let first = lab.host(1).start(Program::Subject, &configuration(200, two, vip, lines));
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(vip));
    let second = lab.host(2).start(Program::Subject, &configuration(100, one, vip, lines));
    lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
    [first, second]
}

#[test]
fn ipv4_peers_that_are_named_by_another_address_than_the_first_have_one_master() {
    fails_in_keepalived(
        "ipv4_peers_that_are_named_by_another_address_than_the_first_have_one_master",
        || {
            let lab = Lab::new(2);
            (1..=2).for_each(|node| lab.host(node).ip(&format!("address add 10.0.0.1{node}/24 dev eth0")));
            let vip = "10.0.0.100/24";
            let [first, second] = pair(&lab, ["10.0.0.11", "10.0.0.12"], vip, "");
            lab.assert_holds(LONG, "node 1 alone holds the VIP", || {
                first.has_address(vip) && !second.has_address(vip)
            });
            first.kill();
            lab.wait(LIMIT, "node 2 holds the VIP", || second.has_address(vip));
        },
    );
}

#[test]
fn ipv6_peers_that_are_named_by_their_global_addresses_have_one_master() {
    fails_in_keepalived("ipv6_peers_that_are_named_by_their_global_addresses_have_one_master", || {
        let lab = Lab::new(2);
        let vip = "2001:db8::100/64";
        let [first, second] = pair(&lab, ["2001:db8::1", "2001:db8::2"], vip, "");
        lab.assert_holds(LONG, "node 1 alone holds the VIP", || {
            first.has_address(vip) && !second.has_address(vip)
        });
    });
}

#[test]
fn adverts_to_another_local_address_are_logged_with_the_remedy() {
    fails_in_keepalived("adverts_to_another_local_address_are_logged_with_the_remedy", || {
        let lab = Lab::new(2);
        (1..=2).for_each(|node| lab.host(node).ip(&format!("address add 10.0.0.1{node}/24 dev eth0")));
        let [_first, second] = pair(&lab, ["10.0.0.11", "10.0.0.12"], "10.0.0.100/24", "check_unicast_src");
        let text = "does not accept adverts to 10.0.0.12 (its source address is 10.0.0.2)";
        lab.wait(LIMIT, "node 2 logs the cause", || second.count_log(text) > 0);
        lab.assert_holds(LONG, "the cause is logged once", || second.count_log(text) == 1);
    });
}
