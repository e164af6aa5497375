//! A client's connections through a virtual server. Runs under user-mode Linux if the host's kernel lacks IPVS.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use vrrpd_test_support::service::{Service, request};

use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::namespace::write_sysctl;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};

const VIP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 100);
const TIMEOUT: Duration = Duration::from_secs(60);

#[test]
fn connections_reach_only_the_real_servers_whose_check_passes() {
    if !Path::new("/proc/net/ip_vs").exists() && !guest::is_inside() {
        return guest::rerun_in_uml();
    }
    let lab = Lab::new(3);
    let mut text = Protocol::V3.configuration(1, HIGH, &[]);
    text += &format!("virtual_server {VIP} 80 {{\nlb_algo rr\nlb_kind DR\nprotocol TCP\ndelay_loop 1\n");
    for number in [2, 3] {
        let host = lab.host(number);
        host.namespace().inside(|| {
            write_sysctl("net/ipv4/conf/all/arp_ignore", "1");
            write_sysctl("net/ipv4/conf/all/arp_announce", "2");
        });
        host.ip(&format!("address add {VIP}/32 dev lo"));
        text += &format!("real_server 10.0.0.{number} 80 {{\nTCP_CHECK {{\n}}\n}}\n");
    }
    let start = |number, name| lab.host(number).namespace().inside(|| Service::start(name)).unwrap();
    let (_first, second) = (start(2, "first"), start(3, "second"));
    let _node = lab.host(1).start(Program::Subject, &(text + "}\n"));
    let wait_for_replies = |names: &[&str]| {
        lab.wait(TIMEOUT, &format!("exactly {names:?} reply, and no request fails"), || {
            let replies: Option<BTreeSet<String>> =
                lab.bridge.inside(|| (0..6).map(|_| request(VIP, Duration::from_secs(1))).collect());
            replies.is_some_and(|replies| replies.iter().eq(names))
        });
    };
    wait_for_replies(&["first", "second"]);
    drop(second);
    wait_for_replies(&["first"]);
    let _second = start(3, "second");
    wait_for_replies(&["first", "second"]);
}
