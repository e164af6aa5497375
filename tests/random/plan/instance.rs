//! A random VRRP instance: its interface, transport, VIPs and route.

use std::net::IpAddr;
use std::time::Duration;

use super::policy::{Policy, PolicyEdit};
use super::random::Random;
use super::syntax::block;
use crate::clock::SECOND;
use crate::topology::{FIRST_VIP, Family, Lan, Node, SECOND_VIP};

const TRANSPORTS: [Transport; 4] =
    [Transport::Multicast, Transport::Multicast, Transport::Unicast, Transport::Vmac];
const SECOND_VIPS: [Option<Lan>; 5] = [None, None, None, Some(Lan::Front), Some(Lan::Back)];
const GATEWAYS: [Option<u8>; 4] = [None, None, Some(201), Some(202)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transport {
    Multicast,
    Unicast,
    Vmac,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InstanceEdit {
    Policy(PolicyEdit),
    Transport(Transport),
    SecondVip(Option<Lan>),
    Gateway(Option<u8>),
}

impl InstanceEdit {
    /// Returns an edit that leaves the policy unchanged.
    pub(super) fn random(random: &mut Random) -> Self {
        match random.below(3) {
            0 => Self::Transport(random.pick(&TRANSPORTS)),
            1 => Self::SecondVip(random.pick(&SECOND_VIPS)),
            _ => Self::Gateway(random.pick(&GATEWAYS)),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Instance {
    number: u8,
    family: Family,
    lan: Lan,
    transport: Transport,
    second_vip: Option<Lan>,
    has_prefix_length: bool,
    /// The host part of the gateway of the virtual route, if the instance has one.
    gateway: Option<u8>,
    policy: Policy,
}

impl Instance {
    pub(super) fn random(random: &mut Random, number: u8, policy: Policy) -> Self {
        Self {
            number,
            family: random.pick(&[Family::V4, Family::V4, Family::V6]),
            lan: if number % 2 == 1 && random.percent(67) { Lan::Back } else { Lan::Front },
            transport: random.pick(&TRANSPORTS),
            second_vip: random.pick(&SECOND_VIPS),
            has_prefix_length: random.percent(50),
            gateway: random.pick(&GATEWAYS),
            policy,
        }
    }

    /// Returns an instance whose VIPs are the virtual server's address and the real servers' gateway for NAT.
    pub(super) fn for_virtual_server(random: &mut Random, policy: Policy) -> Self {
        Self { family: Family::V4, second_vip: Some(Lan::Back), ..Self::random(random, 0, policy) }
    }

    pub(super) fn number(&self) -> u8 {
        self.number
    }

    pub(crate) fn name(&self) -> String {
        format!("i{}", self.number)
    }

    pub(super) fn lan(&self) -> Lan {
        self.lan
    }

    pub(super) fn policy(&self) -> &Policy {
        &self.policy
    }

    pub(crate) fn vips(&self) -> Vec<IpAddr> {
        self.vips_with_lans().map(|(vip, _)| vip).collect()
    }

    /// Returns the VIPs and the virtual route, as `ip` prints them.
    pub(crate) fn resources(&self) -> Vec<String> {
        self.vips().iter().map(IpAddr::to_string).chain(self.route()).collect()
    }

    pub(super) fn apply(&mut self, edit: InstanceEdit) {
        match edit {
            InstanceEdit::Policy(edit) => self.policy.apply(edit),
            InstanceEdit::Transport(transport) => self.transport = transport,
            InstanceEdit::SecondVip(lan) => self.second_vip = lan,
            InstanceEdit::Gateway(gateway) => self.gateway = gateway,
        }
    }

    pub(super) fn configuration(&self, node: Node, nodes: &[Node], interval: Duration) -> Vec<String> {
        let version = if self.family == Family::V4 && interval == SECOND { 2 } else { 3 };
        let mut entries = vec![
            format!("interface {}", self.lan.interface()),
            format!("virtual_router_id {}", 51 + self.number),
            format!("version {version}"),
            format!("advert_int {}", interval.as_secs_f64()),
        ];
        entries.extend(self.policy.configuration(node));

        match self.transport {
            Transport::Multicast => {}
            Transport::Vmac => entries.push("use_vmac".into()),
            Transport::Unicast => {
                let address = |node: &Node| self.lan.address(self.family, node.number()).to_string();
                entries.push(format!("unicast_src_ip {}", address(&node)));
                entries.push(block("unicast_peer", nodes.iter().filter(|peer| **peer != node).map(address)));
            }
        }

        entries.push(block(
            "virtual_ipaddress",
            self.vips_with_lans().map(|(vip, lan)| self.vip_entry(vip, lan)),
        ));
        if let Some(route) = self.route() {
            entries.push(block("virtual_routes", [format!("{route} dev {} metric 9", self.lan.interface())]));
        }
        entries
    }

    fn vips_with_lans(&self) -> impl Iterator<Item = (IpAddr, Lan)> {
        let first = (self.lan.address(self.family, FIRST_VIP + self.number), self.lan);
        let second = self.second_vip.map(|lan| (lan.address(self.family, SECOND_VIP + self.number), lan));
        [first].into_iter().chain(second)
    }

    fn vip_entry(&self, vip: IpAddr, lan: Lan) -> String {
        let mut entry = vip.to_string();
        if self.has_prefix_length {
            entry += &format!("/{}", self.family.prefix_length());
        }
        if lan != self.lan {
            entry += &format!(" dev {}", lan.interface());
        }
        entry
    }

    fn route(&self) -> Option<String> {
        let destination = match self.family {
            Family::V4 => format!("203.0.113.{}/28", self.number * 16),
            Family::V6 => format!("2001:db8:f{}::/64", self.number),
        };
        let gateway = self.lan.address(self.family, self.gateway?);
        Some(format!("{destination} via {gateway}"))
    }
}
