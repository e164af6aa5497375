//! The blocks of a node's configuration that all benchmarks of a pair share.

use std::time::Duration;

use super::lab::Lab;
use super::{Network, Node};

/// The default of `garp_master_delay`, after which a new master repeats its gratuitous ARPs.
pub(crate) const GARP_DELAY: Duration = Duration::from_secs(5);
const FIRST_VRID: u8 = 51;

/// Returns `global_defs` for VRRPv3, with additional `settings`.
pub(crate) fn global_defs(settings: &[String]) -> String {
    block("global_defs", &format!("vrrp_version 3\nscript_user root\n{}", settings.join("\n")))
}

/// Returns an instance with `settings` for each VIP of the lab, and their sync group if the network has one.
pub(crate) fn instances(lab: &Lab, node: Node, settings: &[String]) -> String {
    let mut text = String::new();
    for (vrid, vip) in (FIRST_VRID..).zip(lab.vips()) {
        let mut lines = vec![
            "interface eth0".to_owned(),
            format!("virtual_router_id {vrid}"),
            block("virtual_ipaddress", &vip.to_string()),
        ];
        lines.extend_from_slice(settings);
        match lab.network() {
            Network::Vmac => lines.push("use_vmac".to_owned()),
            Network::Unicast => {
                lines.push(block("unicast_peer", &lab.host(node.peer()).address().to_string()))
            }
            _ => {}
        }
        text += &block(&format!("vrrp_instance vrid{vrid}"), &lines.join("\n"));
    }
    if lab.network() == Network::SyncGroup {
        text += &sync_group();
    }
    text
}

fn sync_group() -> String {
    let members = block("group", &format!("vrid{FIRST_VRID}\nvrid{}", FIRST_VRID + 1));
    block("vrrp_sync_group both", &format!("{members}sync_group_tracking_weight"))
}

pub(crate) fn block(heading: &str, body: &str) -> String {
    format!("{heading} {{\n{body}\n}}\n")
}
