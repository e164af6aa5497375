//! The floating IP recipes of `docs/guides/containers-and-clouds.md`, with the real agent and a mock of the cloud.

use std::fs;

use tempfile::TempDir;

use super::cloud_mock::CloudMock;
use super::{LIMIT, VIP, recipe, start_pair};
use crate::daemon::takeover::real_agents::start_isolated;
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const PAGE: &str = include_str!("../../../../../docs/guides/containers-and-clouds.md");

#[test]
fn a_floating_ip_stays_during_an_api_outage_and_follows_a_failover() {
    let (lab, directory) = (Lab::new(2), TempDir::with_prefix("vrrpd-cloud-").unwrap());
    let cloud = CloudMock::start(&lab);
    let client = cloud.write_client(directory.path());
    let variables = cloud.proxy_variables();
    let [first, second] = start_pair(&lab, VIP, |node| {
        let configuration = recipe(PAGE, "Moving a cloud floating IP", "conf", node)
            .replace("/usr/bin/aws", client.to_str().unwrap());
        start_isolated(&lab, node, &variables.each_ref().map(String::as_str), &configuration)
    });
    lab.wait(LIMIT, "the floating IP is assigned to node 1", || cloud.is_assigned_to(1));

    // Without `on_fail retry`, the first failed start would cost the VIP.
    cloud.set_outage(true);
    lab.wait(LIMIT, "node 1 retries the assignment", || {
        assert!(first.has_address(VIP) && !second.has_address(VIP), "the outage moved the VIP");
        cloud.failed_assignments() >= 2
    });

    first.kill();
    let failed_before = cloud.failed_assignments();
    lab.wait(LIMIT, "node 2 takes over during the outage", || second.has_address(VIP));
    lab.wait(LIMIT, "node 2 tries to assign the floating IP", || cloud.failed_assignments() > failed_before);
    cloud.set_outage(false);
    lab.wait(LIMIT, "the floating IP is assigned to node 2", || cloud.is_assigned_to(2));
    assert_eq!(second.host().count_removals(VIP), 0);
}

/// A pair that runs the recipe with a script. The script writes its node's number to a file, which stands for the cloud.
struct ScriptedPair {
    nodes: [Node; 2],
    directory: TempDir,
}

impl ScriptedPair {
    /// Starts the recipe without the line that begins with `omitted`, if any.
    fn start(lab: &Lab, omitted: Option<&str>) -> Self {
        let directory = TempDir::with_prefix("vrrpd-cloud-").unwrap();
        let nodes = start_pair(lab, VIP, |node| {
            let commands = format!("echo {node} > {}/assigned", directory.path().display());
            let script = executable(directory.path(), &format!("assign{node}"), &commands);
            let mut configuration =
                recipe(&PAGE.replace("\n### ", "\n## "), "Calling the provider's API", "conf", node)
                    .replace("/usr/local/sbin/assign-floating-ip", script.to_str().unwrap())
                    .replace("interface eth0", "interface eth0\nversion 3\nadvert_int 0.5");
            if let Some(keyword) = omitted {
                configuration = configuration.replace(keyword, "#");
            }
            lab.host(node).start(Program::Subject, &configuration)
        });
        Self { nodes, directory }
    }

    fn is_assigned_to(&self, node: usize) -> bool {
        fs::read_to_string(self.directory.path().join("assigned"))
            .is_ok_and(|text| text == format!("{node}\n"))
    }

    /// Separates the nodes until the backup has taken the floating IP, and waits until the backup has yielded.
    fn take_over_briefly(&self, lab: &Lab) {
        lab.wait(LIMIT, "the floating IP is assigned to node 1", || self.is_assigned_to(1));
        lab.wait(LIMIT, "node 2 follows node 1", || {
            run_command(&self.nodes[1], &["wait", "web", "held"]).0 == Some(0)
        });

        let backup = lab.host(2);
        backup.output(
            "nft add table ip block ; add chain ip block in { type filter hook input priority 0 ; } ; \
             add rule ip block in ip protocol 112 drop ; add chain ip block out { type filter hook output priority 0 ; } ; \
             add rule ip block out ip protocol 112 drop",
        );
        lab.wait(LIMIT, "the floating IP is assigned to node 2", || self.is_assigned_to(2));
        backup.output("nft delete table ip block");
        lab.wait(LIMIT, "node 2 yields", || !self.nodes[1].has_address(VIP));
    }

    fn master_status(&self) -> String {
        run_command(&self.nodes[0], &["status", "--check"]).1
    }
}

#[test]
fn the_script_recipe_takes_the_floating_ip_back_after_a_brief_takeover() {
    let lab = Lab::new(2);
    let pair = ScriptedPair::start(&lab, None);
    for _ in 0..2 {
        pair.take_over_briefly(&lab);
        lab.wait(LIMIT, "the floating IP returns to node 1", || pair.is_assigned_to(1));
        lab.wait(LIMIT, "node 1 has no problem", || pair.master_status().starts_with("OK"));
    }
}

#[test]
fn without_the_remedy_the_master_reports_a_brief_takeover() {
    let lab = Lab::new(2);
    let pair = ScriptedPair::start(&lab, Some("notify_master_rx_lower_pri"));
    pair.take_over_briefly(&lab);
    lab.wait(LIMIT, "node 1 warns", || {
        pair.master_status().starts_with("WARNING - brief_takeover web: 10.0.0.2 was")
    });
    assert!(pair.is_assigned_to(2));
    assert!(run_command(&pair.nodes[0], &["why", "web"]).1.contains("10.0.0.2 was also MASTER"));
}
