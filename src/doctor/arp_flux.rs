//! Finds a second interface of this host that is on the LAN of an IPv4 VIP, and answers ARP requests for it.
//!
//! A client that gets that answer first sends its packets to the second interface, whose firewall rules may differ.

use std::collections::BTreeMap;
use std::net::IpAddr;

use vrrpd_model::units::{Family, IfIndex, MacAddr};
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::track::{Interfaces, Link, StackingKind};

use super::code::Code;
use super::observation::{Hook, Observation, TableFamily};
use super::plan::VipProbe;
use super::report::{Finding, InstanceReport, MAX_LISTED};
use super::shell::{SAVE_SYSCTL, Shell, interface_setting};
use super::target::Target;

/// The inputs for the findings about the interfaces that answer for one instance's VIPs.
pub(super) struct ArpFlux<'a> {
    pub(super) target: &'a Target<'a>,
    pub(super) observation: &'a Observation,
    pub(super) interfaces: &'a Interfaces,
    /// The name of the daemon's nftables table.
    pub(super) own_table: &'a str,
    pub(super) shell: Shell<'a>,
}

impl ArpFlux<'_> {
    pub(super) fn add_to(&self, report: &mut InstanceReport) {
        let mut vips_by_interface = BTreeMap::<IfIndex, Vec<IpAddr>>::new();
        for vip in self.target.vips.iter().filter(|vip| vip.address.is_ipv4()) {
            for link in self.second_interfaces(*vip) {
                vips_by_interface.entry(link.index).or_default().push(vip.address);
            }
        }

        for (index, vips) in vips_by_interface.into_iter().take(MAX_LISTED) {
            let Some(Link { name, .. }) = self.interfaces.by_index(index) else { continue };
            let message =
                format!("{name} also answers ARP requests for {}", format_addresses(vips.into_iter()));
            if self.has_input_filter() {
                report.findings.push(self.finding(name.as_str(), message));
            } else {
                report.notes.push(format!(
                    "{message}; if clients must not use {name}, set its sysctl `arp_ignore` to 1"
                ));
            }
        }
    }

    /// Returns the other interfaces that have answered the last two probes for a VIP that this node holds.
    fn second_interfaces(&self, vip: VipProbe) -> Vec<&Link> {
        let rounds = self.observation.vips.get(&vip).and_then(|rounds| rounds.last_chunk());
        let Some([earlier, last]) = rounds else { return Vec::new() };
        if last.held_on.is_empty() {
            return Vec::new();
        }

        let holders = last.held_on.iter().chain([&vip.interface]);
        let intended: Vec<MacAddr> =
            holders.filter_map(|index| self.interfaces.by_index(*index)?.mac).collect();
        let answers =
            last.answers.iter().filter(|mac| earlier.answers.contains(mac) && !intended.contains(mac));
        answers.filter_map(|mac| self.interface_with(*mac)).collect()
    }

    /// Returns the interface that uses `mac`, if it answers clients as it answers the probes.
    fn interface_with(&self, mac: MacAddr) -> Option<&Link> {
        let mut links = self.interfaces.all();
        links.retain(|link| {
            // A second master has a VMAC with the same address.
            let is_vmac = link.stacking.is_some_and(|on| on.kind == StackingKind::PrivateMacvlan);
            link.mac == Some(mac) && link.up && !is_vmac && !self.observation.ports.contains_key(&link.index)
        });

        // A VLAN has the MAC address of its parent, which then usually has no IP address.
        let has_address =
            |link: &&Link| self.interfaces.addresses_on(link.index).any(|(own, _)| own.is_ipv4());
        let link = links.iter().copied().find(has_address).or(links.first().copied())?;
        (!self.observation.arp_filtering.contains(&link.index)).then_some(link)
    }

    /// Whether a firewall other than the daemon's own can drop incoming IPv4 packets.
    fn has_input_filter(&self) -> bool {
        let firewall = &self.observation.firewall;
        let is_incoming = |hook| matches!(hook, Hook::Ingress | Hook::Prerouting | Hook::Input);
        let in_nftables = firewall.chains.iter().any(|chain| {
            let is_relevant = chain.family != TableFamily::Ip6 && chain.table != self.own_table;
            is_relevant && is_incoming(chain.hook) && (chain.drops || chain.has_rules)
        });
        let in_iptables = firewall.legacy_chains.iter().any(|chain| {
            chain.family == Family::V4 && is_incoming(chain.hook) && (chain.drops || chain.has_rules)
        });
        in_nftables || in_iptables
    }

    fn finding(&self, interface: &str, message: String) -> Finding {
        let effect = format!(
            "clients that get this answer send their packets to {interface}, where this host's firewall may drop them"
        );
        let repair = "set `arp_ignore` as below on every node, then run `vrrpd announce --all` on the master";
        let settings =
            ["arp_ignore=1", "arp_announce=2"].map(|setting| interface_setting(interface, setting));
        Finding {
            notes: vec![effect, repair.to_owned(), SAVE_SYSCTL.to_owned()],
            commands: self.shell.sysctl(&settings).into_iter().collect(),
            ..Finding::new(Code::ArpFlux, message)
        }
    }
}
