//! Writes the configuration file of one node.

use std::net::{IpAddr, SocketAddr};

use vrrpd_model::units::Family;

use super::scenario::{Fault, Layout, Scenario};
use crate::vrrp::harness::conf::own_address;

pub(super) const CHECK: &str = "haproxy";
pub(super) const SERVICE: &str = "app";
pub(super) const REAL_SERVER: &str = "10.1.0.1";

pub(crate) fn node_name(node: usize) -> String {
    format!("node{node}")
}

pub(crate) fn node_address(node: usize) -> IpAddr {
    own_address(Family::V4, node)
}

pub(crate) fn listener(node: usize) -> SocketAddr {
    SocketAddr::new(node_address(node), 9165)
}

pub(super) struct NodeConfig<'a> {
    layout: &'a Layout,
    node: usize,
    fault: Fault,
}

impl<'a> NodeConfig<'a> {
    pub(super) fn new(scenario: &'a Scenario, node: usize) -> Self {
        Self { layout: &scenario.layout, node, fault: scenario.fault_of(node) }
    }

    pub(super) fn text(&self) -> String {
        let mut text = self.global_defs();
        text += &format!(
            "vrrp_script {CHECK} {{\nscript /bin/true\ninterval 2\nweight {}\n}}\n",
            self.layout.weight
        );

        let mut members = String::new();
        for index in 0..self.layout.instances - u8::from(self.fault == Fault::MissingMember) {
            text += &self.instance(index);
            members += &format!("VI_{index}\n");
        }
        if self.layout.instances > 1 {
            text += &format!("vrrp_sync_group G {{\nsync_group_tracking_weight\ngroup {{\n{members}}}\n}}\n");
        }

        text + &self.takeover() + &self.virtual_servers()
    }

    pub(super) fn preempts(&self) -> bool {
        self.layout.preempts != (self.fault == Fault::OtherPreemption)
    }

    fn global_defs(&self) -> String {
        let nodes: Vec<String> = (0..self.layout.nodes()).map(|node| listener(node).to_string()).collect();
        format!(
            "global_defs {{\nmetrics {}\nnodes {}\nfast_handover {}\n}}\n",
            listener(self.node),
            nodes.join(" "),
            self.layout.has_fast_handover
        )
    }

    fn instance(&self, index: u8) -> String {
        let mut vrid = 51 + index;
        let mut advert_int = self.layout.advert_int;
        let mut version = self.layout.version;
        let mut password = "secret";
        let mut vips = 0..self.layout.vips_per_instance;
        let mut lines = self.unicast();
        match self.fault {
            Fault::OtherVrid if index == 0 => vrid = 99,
            Fault::OtherPassword if index == 0 => password = "other",
            Fault::MissingVip if index == 0 => vips.end -= 1,
            Fault::OtherVips if index == 0 => vips = 5..5 + vips.end,
            Fault::OtherInterval => advert_int += 1,
            Fault::OtherVersion => version = if version == 2 { 3 } else { 2 },
            Fault::PreemptDelay => lines += "preempt_delay 10\n",
            _ => {}
        }

        if !self.preempts() {
            lines += "nopreempt\n";
        }
        if version == 2 {
            lines += &format!("authentication {{\nauth_type PASS\nauth_pass {password}\n}}\n");
        }
        let vips: String = vips.map(|vip| format!("10.0.0.1{index}{vip}/24\n")).collect();
        let priority = self.layout.priorities[self.node];
        format!(
            "vrrp_instance VI_{index} {{\nstate BACKUP\ninterface eth0\nversion {version}\n\
             virtual_router_id {vrid}\npriority {priority}\nadvert_int {advert_int}\n{lines}\
             virtual_ipaddress {{\n{vips}}}\ntrack_script {{\n{CHECK}\n}}\n}}\n"
        )
    }

    fn unicast(&self) -> String {
        if !self.layout.is_unicast {
            return String::new();
        }

        let others = (0..self.layout.nodes()).filter(|node| *node != self.node);
        let mut peers: Vec<String> = others.map(|node| node_address(node).to_string()).collect();
        if self.fault == Fault::WrongUnicastPeer {
            peers[0] = "10.0.0.99".to_owned();
        }
        format!("unicast_src_ip {}\nunicast_peer {{\n{}\n}}\n", node_address(self.node), peers.join("\n"))
    }

    fn takeover(&self) -> String {
        let mut services = String::new();
        let mut lines = String::new();
        if self.layout.has_services {
            let mut order = "fs\naddress\n".to_owned();
            services += &service("fs");
            if self.fault != Fault::MissingService {
                services += &service(SERVICE);
                order += SERVICE;
            }
            lines += &format!("services {{\n{order}\n}}\n");
        }
        if self.layout.has_lease && self.fault != Fault::MissingLease {
            lines += "lease {\netcd http://192.0.2.1:2379\non_store_loss release\n}\n";
        }

        if lines.is_empty() {
            return String::new();
        }
        format!("{services}vrrp_takeover {} {{\n{lines}}}\n", self.layout.unit())
    }

    fn virtual_servers(&self) -> String {
        if !self.layout.has_servers {
            return String::new();
        }

        let mut text = virtual_server("10.0.0.100 80");
        if !matches!(self.fault, Fault::MissingServer | Fault::MissingServerBesideMark) {
            text += &virtual_server("10.0.0.100 443");
        }
        if matches!(self.fault, Fault::AdditionalMark | Fault::MissingServerBesideMark) {
            text += &virtual_server("fwmark 7");
        }
        text
    }
}

fn service(name: &str) -> String {
    format!("vrrp_service {name} {{\nagent /agent\nstart_timeout 3\nstop_timeout 3\ninterval 5\n}}\n")
}

fn virtual_server(service: &str) -> String {
    format!(
        "virtual_server {service} {{\nprotocol TCP\nlb_algo rr\nlb_kind NAT\ndelay_loop 5\n\
         real_server {REAL_SERVER} 80 {{\nTCP_CHECK {{\nretry 0\n}}\n}}\n}}\n"
    )
}
