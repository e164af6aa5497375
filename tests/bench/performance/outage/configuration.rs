//! Generates the configuration of a node. Whatever a scenario does not need keeps its default.

use super::check;
use super::scenario::{Scenario, Setup};
use super::service::PORT;
use crate::pair::configuration::{block, global_defs, instances};
use crate::pair::lab::Lab;
use crate::pair::{Network, Node, Program};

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
        let mut blocks = vec![global_defs(&self.global_settings())];
        if let Some(weight) = self.check_weight() {
            blocks.push(check::definitions(self.lab, weight));
        }
        blocks.push(instances(self.lab, self.node, &self.instance_settings()));
        if self.scenario.network() == Network::Ipvs {
            blocks.extend([self.virtual_server("UDP"), self.virtual_server("TCP")]);
        }
        blocks.concat()
    }

    fn global_settings(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.scenario.setup() == Setup::FastHandover && self.scenario.program(self.node) == Program::Vrrpd
        {
            lines.push("fast_handover".to_owned());
        }
        lines
    }

    /// The backup has no health check, because its service never fails.
    fn check_weight(&self) -> Option<i16> {
        if self.node == Node::Master { self.scenario.event().check_weight() } else { None }
    }

    fn instance_settings(&self) -> Vec<String> {
        let mut lines = vec![
            format!("priority {}", self.scenario.priority(self.node)),
            format!("advert_int {}", self.scenario.advert_interval().as_secs_f64()),
        ];
        if self.scenario.event().is_command() {
            lines.push("nopreempt".to_owned());
        }
        if self.check_weight().is_some() {
            lines.push(check::TRACKING.to_owned());
        }
        lines
    }

    fn virtual_server(&self, protocol: &str) -> String {
        let address = self.lab.server(self.node).address();
        let real_server = block(&format!("real_server {address} {PORT}"), "weight 1");
        let body = format!("protocol {protocol}\nlb_algo rr\nlb_kind DR\n{real_server}");
        block(&format!("virtual_server {} {PORT}", self.lab.vips()[0]), &body)
    }
}
