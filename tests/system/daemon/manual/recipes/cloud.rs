//! The floating IP recipe of `docs/guides/containers-and-clouds.md`, with the real agent and a mock of the cloud.

use tempfile::TempDir;

use super::cloud_mock::CloudMock;
use super::{LIMIT, VIP, recipe, start_pair};
use crate::daemon::takeover::real_agents::start_isolated;
use crate::harness::lab::Lab;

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
