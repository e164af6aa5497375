//! Generates the configuration of a node. Whatever a scenario does not need keeps its default.

use std::net::IpAddr;

use super::check;
use super::lab::Lab;
use super::scenario::{Network, Node, Program, Scenario, Setup};
use super::service::PORT;

const FIRST_VRID: u8 = 51;

pub(super) struct Configuration<'a> {
    lab: &'a Lab,
    scenario: Scenario,
    node: Node,
}

impl<'a> Configuration<'a> {
    pub(super) fn new(lab: &'a Lab, scenario: Scenario, node: Node) -> Self {
        Self { lab, scenario, node }
    }

    pub(super) fn text(&self) -> String {
        let mut blocks = vec![self.global_defs()];
        if let Some(weight) = self.check_weight() {
            blocks.push(check::definitions(self.lab, weight));
        }
        for (vrid, &vip) in (FIRST_VRID..).zip(self.lab.vips()) {
            blocks.push(self.instance(vrid, vip));
        }
        match self.scenario.network() {
            Network::SyncGroup => blocks.push(sync_group()),
            Network::Ipvs => blocks.extend([self.virtual_server("UDP"), self.virtual_server("TCP")]),
            _ => {}
        }
        blocks.concat()
    }

    fn global_defs(&self) -> String {
        let mut lines = vec!["vrrp_version 3", "script_user root"];
        if self.scenario.setup() == Setup::FastHandover && self.scenario.program(self.node) == Program::Vrrpd
        {
            lines.push("fast_handover");
        }
        block("global_defs", &lines.join("\n"))
    }

    /// The backup has no health check, because its service never fails.
    fn check_weight(&self) -> Option<i16> {
        if self.node == Node::Master { self.scenario.event().check_weight() } else { None }
    }

    fn instance(&self, vrid: u8, vip: IpAddr) -> String {
        let mut lines = vec![
            "interface eth0".to_owned(),
            format!("virtual_router_id {vrid}"),
            format!("priority {}", self.scenario.priority(self.node)),
            format!("advert_int {}", self.scenario.advert_interval().as_secs_f64()),
            block("virtual_ipaddress", &vip.to_string()),
        ];
        if self.scenario.event().is_command() {
            lines.push("nopreempt".to_owned());
        }
        if self.check_weight().is_some() {
            lines.push(check::TRACKING.to_owned());
        }
        let peer = self.lab.host(self.node.peer()).address();
        match self.scenario.network() {
            Network::Vmac => lines.push("use_vmac".to_owned()),
            Network::Unicast => lines.push(block("unicast_peer", &peer.to_string())),
            _ => {}
        }
        block(&format!("vrrp_instance vrid{vrid}"), &lines.join("\n"))
    }

    fn virtual_server(&self, protocol: &str) -> String {
        let address = self.lab.server(self.node).address();
        let real_server = block(&format!("real_server {address} {PORT}"), "weight 1");
        let body = format!("protocol {protocol}\nlb_algo rr\nlb_kind DR\n{real_server}");
        block(&format!("virtual_server {} {PORT}", self.lab.vips()[0]), &body)
    }
}

fn sync_group() -> String {
    let members = block("group", &format!("vrid{FIRST_VRID}\nvrid{}", FIRST_VRID + 1));
    block("vrrp_sync_group both", &format!("{members}sync_group_tracking_weight"))
}

fn block(heading: &str, body: &str) -> String {
    format!("{heading} {{\n{body}\n}}\n")
}
