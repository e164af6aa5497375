//! Virtual servers on a host whose kernel has no IPVS; with it they are tried in the guest.

use std::time::Duration;

use crate::lab::Lab;
use crate::node::Program;

const LIMIT: Duration = Duration::from_secs(10);

#[test]
fn who_cannot_balance_draws_no_traffic_and_the_others_serve_on() {
    let lab = Lab::new(1);
    let instance = |name: &str, vrid: u8, address: &str| {
        format!(
            "vrrp_instance {name} {{\n interface eth0\n virtual_router_id {vrid}\n priority 255\n \
             virtual_ipaddress {{\n {address}\n }}\n}}\n"
        )
    };
    let balanced = "virtual_server 10.0.0.100 80 {\n lb_algo rr\n lb_kind NAT\n protocol TCP\n \
                    real_server 10.0.0.7 80 {\n TCP_CHECK {\n }\n }\n}\n";
    let text = instance("BALANCES", 51, "10.0.0.100/24") + &instance("OTHER", 52, "10.0.0.101/24") + balanced;
    let node = lab.place(1).start(Program::Subject, &text);
    // A kernel that has IPVS after all balances; the guest has scenarios for that.
    let balances = || std::path::Path::new("/proc/net/ip_vs").exists();
    lab.wait(LIMIT, "it says why not", || balances() || node.said("virtual servers cannot be served") > 0);
    lab.wait(LIMIT, "the other address is served, and this one only by who balances", || {
        node.has("10.0.0.101/24") && node.has("10.0.0.100/24") == balances()
    });
    if !balances() {
        lab.wait(LIMIT, "the instance says so", || node.said("(BALANCES) Entering FAULT") > 0);
        assert_eq!(node.said("(BALANCES) Entering MASTER"), 0, "not for a moment");
    }
    node.rewrite(&instance("BALANCES", 51, "10.0.0.100/24"));
    node.signal(nix::sys::signal::Signal::SIGHUP);
    lab.wait(LIMIT, "without the virtual server it is served", || node.has("10.0.0.100/24"));
    assert!(node.stop(LIMIT).success());
}
