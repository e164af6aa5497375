//! Virtual servers on a kernel without IPVS. The guest tests cover kernels that have it.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::lab::Lab;
use crate::harness::node::Program;

const LIMIT: Duration = Duration::from_secs(10);
const BALANCED: &str = "virtual_server 10.0.0.100 80 {\n lb_algo rr\n lb_kind NAT\n protocol TCP\n \
                        real_server 10.0.0.7 80 {\n TCP_CHECK {\n }\n }\n}\n";

fn instance(name: &str, vrid: u8, address: &str) -> String {
    format!(
        "vrrp_instance {name} {{\n interface eth0\n virtual_router_id {vrid}\n priority 255\n \
         virtual_ipaddress {{\n {address}\n }}\n}}\n"
    )
}

#[test]
fn without_ipvs_only_the_balanced_instance_is_in_fault() {
    let lab = Lab::new(1);
    let text = instance("BALANCES", 51, "10.0.0.100/24") + &instance("OTHER", 52, "10.0.0.101/24") + BALANCED;
    let node = lab.host(1).start(Program::Subject, &text);
    // If this kernel does have IPVS, the virtual server works. The guest tests cover that case.
    let balances = || std::path::Path::new("/proc/net/ip_vs").exists();
    lab.wait(LIMIT, "the missing IPVS is logged", || {
        balances() || node.count_log("Cannot load balance the virtual servers") > 0
    });
    lab.wait(LIMIT, "the other VIP is held, and the balanced one only with IPVS", || {
        node.has_address("10.0.0.101/24") && node.has_address("10.0.0.100/24") == balances()
    });
    if !balances() {
        lab.wait(LIMIT, "the instance enters FAULT", || node.count_log("(BALANCES) Entering FAULT") > 0);
        assert_eq!(node.count_log("(BALANCES) Entering MASTER"), 0, "not for a moment");
    }
    node.write_configuration(&instance("BALANCES", 51, "10.0.0.100/24"));
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "without the virtual server the node holds the VIP", || {
        node.has_address("10.0.0.100/24")
    });
    assert!(node.stop(LIMIT).success());
}

#[test]
fn an_instance_waits_for_its_ipvs_table_and_logs_why() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &(instance("OTHER", 52, "10.0.0.101/24") + BALANCED));
    lab.wait(LIMIT, "the process runs", || {
        node.count_log("Startup complete") == 1 && node.checker().is_some()
    });
    // The next checker process waits for this one to exit before it changes the IPVS table.
    let first = node.checker().unwrap();
    kill(first, Signal::SIGSTOP).unwrap();
    [node.supervisor(), node.worker().unwrap()]
        .into_iter()
        .for_each(|pid| kill(pid, Signal::SIGKILL).unwrap());
    lab.wait(LIMIT, "the daemon has exited", || node.exit_status().is_some());
    node.write_configuration(&(instance("BALANCES", 51, "10.0.0.100/24") + BALANCED));
    node.restart();
    lab.wait(LIMIT, "the next checker process waits", || {
        node.count_log("Startup complete") == 2 && node.checker().is_some_and(|next| next != first)
    });
    assert_eq!(node.count_log("(BALANCES) Entering"), 0);
    kill(node.checker().unwrap(), Signal::SIGKILL).unwrap();
    let why = "IPVS cannot provide the virtual servers: the checker process is not running";
    lab.wait(LIMIT, "the instance logs why it is not MASTER", || node.count_log(why) > 0);
}
