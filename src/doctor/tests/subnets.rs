//! Tests of the prefixes of VIPs, and of other interfaces inside their subnets.

use vrrpd_model::config::{Rule, RuleAction};

use super::*;

fn prefix(text: &str) -> Prefix {
    let (address, length) = text.split_once('/').unwrap();
    Prefix::new(ip(address), length.parse().unwrap()).unwrap()
}

impl Host {
    /// Returns a host without a daemon that has only the given addresses on eth0.
    fn addressed(own: &[&str], vip: &str) -> Self {
        let mut host = Self::new();
        host.interfaces.forget([(ETH0, ip(OWN))]);
        host.instance.addresses[0].prefix = prefix(vip);
        for address in own {
            host.add_prefix(ETH0, address);
        }
        host
    }

    fn add_prefix(&mut self, interface: IfIndex, text: &str) {
        self.interfaces.insert_address(LinkAddress {
            interface,
            address: prefix(text).address(),
            prefix_len: prefix(text).length(),
            secondary: false,
            tentative: false,
        });
    }

    /// Adds a bridge with one guest, through which all routes lead that a run looks up.
    fn with_bridge(mut self, bridge: &str, address: &str) -> Self {
        self.interfaces.insert(Link::plain(ETH1, name(bridge)));
        self.add_prefix(ETH1, address);
        self.observation.guest_links.insert(ETH1);
        self.observation.ports.insert(VMAC, Port { controller: ETH1, kind: PortKind::Bridge });

        let model = Model { instances: vec![self.instance.clone().into()], ..Model::default() };
        let route = SelectedRoute { interface: ETH1, source: None, gateway: None, is_from_kernel: true };
        for query in Examination::new(&model, &self.interfaces, None).plan().routes {
            self.observation.routes.insert(query, route);
        }
        self
    }
}

#[test]
fn the_prefix_of_a_vip_is_compared_with_its_subnet_without_a_client_probe() {
    for (own, vip, remedy) in [
        (&["10.1.2.1/24"][..], "10.1.2.100/16", Some("10.1.2.100/24")),
        (&["10.1.2.1/24"], "10.1.3.100/16", Some("10.1.3.100/32")),
        (&["10.1.2.1/24"], "10.1.2.100/25", Some("10.1.2.100/24")),
        (&["2001:db8::1/64"], "2001:db8::100/48", Some("2001:db8::100/64")),
        (&["10.1.2.1/24"], "10.1.2.100/24", None),
        (&["10.1.2.1/24"], "10.1.2.100/32", None),
        (&["10.1.2.1/24"], "10.7.0.100/16", None),
        (&["10.1.2.1/24", "10.1.9.1/16"], "10.1.2.100/16", None),
        (&["10.1.2.1/32"], "10.1.2.100/24", None),
        (&["2001:db8::1/128"], "2001:db8::100/64", None),
        (&["2001:db8::1/64"], "2001:db8::100/112", None),
        (&["2001:db8::1/64"], "2001:db8::100/128", None),
    ] {
        let host = Host::addressed(own, vip);
        let Some(remedy) = remedy else {
            assert_eq!(host.codes(), [""; 0], "{vip}");
            continue;
        };
        assert_eq!(host.codes(), ["vip-prefix-differs"], "{vip}");
        assert!(host.finding().notes[1].ends_with(remedy), "{:?}", host.finding());
    }
}

#[test]
fn the_prefix_of_a_vip_without_a_route_does_not_matter() {
    let mut host = Host::addressed(&["10.1.2.1/24"], "10.1.2.100/16");
    host.instance.addresses[0].flags.noprefixroute = true;
    assert_eq!(host.codes(), [""; 0]);
}

#[test]
fn a_backup_reports_a_bridge_inside_the_subnet_of_a_vip() {
    for (own, vip, bridge, address, is_reported) in [
        ("10.1.2.1/24", "10.1.2.100/24", "br-app", "10.1.2.33/27", true),
        ("10.1.2.1/24", "10.1.2.100/32", "docker0", "10.1.2.33/27", true),
        ("10.1.2.1/24", "10.7.0.100/24", "br0", "10.7.0.33/27", true),
        ("2001:db8::1/64", "2001:db8::100/64", "br-app", "2001:db8::1:1/112", true),
        ("10.1.2.1/24", "10.1.2.100/24", "br-100", "10.1.2.33/27", false),
        ("10.1.2.1/24", "10.1.2.100/24", "docker0", "172.17.0.1/16", false),
        // The master's route for the VIP is more specific.
        ("10.1.2.1/24", "172.17.5.100/24", "docker0", "172.17.0.1/16", false),
    ] {
        let host = Host::addressed(&[own], vip).with_bridge(bridge, address);
        assert_eq!(host.codes(), if is_reported { &["replies-diverted"][..] } else { &[] }, "{vip} {bridge}");
    }
}

#[test]
fn a_backup_does_not_predict_the_effect_of_virtual_rules() {
    let mut host = Host::new().with_bridge("br-app", "192.0.2.33/27");
    assert!(host.finding().message.ends_with("would leave by br-app instead of eth0"));
    host.instance.rules.push(Rule::plain(Family::V4, 100, RuleAction::Table(7)));
    assert_eq!(host.codes(), [""; 0]);
}
