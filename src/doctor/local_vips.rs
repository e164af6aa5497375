//! Finds an IPv4 VIP that this host also has on an unrelated interface, such as `lo` or `kube-ipvs0`.
//!
//! By default, Linux answers an ARP request for any of its addresses on every interface. The node therefore answers for
//! such a VIP even as a backup. Neighbor discovery has no such behavior.

use std::collections::BTreeMap;

use vrrpd_model::units::IfIndex;
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::observation::Observation;
use super::plan::{RouteQuery, VipProbe};
use super::report::{Finding, bounded};
use super::shell::{Shell, interface_setting};
use super::target::Target;

/// The inputs for the findings about one instance's VIPs on other interfaces.
pub(super) struct LocalVips<'a> {
    pub(super) target: &'a Target<'a>,
    pub(super) interfaces: &'a Interfaces,
}

impl LocalVips<'_> {
    pub(super) fn queries(&self) -> Vec<RouteQuery> {
        let held = self.ipv4_vips().filter(|vip| self.interfaces.holding(vip.address).is_some());
        held.map(|vip| self.route_to(vip)).collect()
    }

    pub(super) fn findings(&self, observation: &Observation, shell: Shell<'_>) -> Vec<Finding> {
        // A drain that has begun during the run has no route lookup that would reveal it.
        if observation.daemon.get(&self.target.settings.name).is_some_and(|view| view.has_drain) {
            return Vec::new();
        }

        let mut by_interfaces = BTreeMap::<_, Vec<_>>::new();
        for vip in self.ipv4_vips() {
            if let Some(holder) = self.answering_holder(vip, observation) {
                by_interfaces.entry((vip.interface, holder)).or_default().push(vip);
            }
        }
        bounded(
            by_interfaces
                .iter()
                .filter_map(|((own, holder), vips)| self.describe(*own, *holder, vips, shell)),
        )
    }

    fn ipv4_vips(&self) -> impl Iterator<Item = VipProbe> {
        self.target.vips.iter().copied().filter(|vip| vip.address.is_ipv4())
    }

    fn route_to(&self, vip: VipProbe) -> RouteQuery {
        let vrf = self.interfaces.by_index(vip.interface).and_then(|link| link.vrf);
        RouteQuery { destination: vip.address, source: None, vrf }
    }

    /// Returns the unrelated interface whose address makes this host answer ARP requests for `vip`.
    fn answering_holder(&self, vip: VipProbe, observation: &Observation) -> Option<IfIndex> {
        // The VIP on `lo` of a draining node is not a local address, and therefore has a unicast route.
        let is_local = !observation.routes.contains_key(&self.route_to(vip));
        if !is_local || !observation.without_arp_ignore.contains(&vip.interface) {
            return None;
        }

        let [earlier, last] = observation.vips.get(&vip)?.last_chunk()?;
        let vrf = self.interfaces.by_index(vip.interface)?.vrf;
        let is_configured_on =
            |interface| observation.vips.contains_key(&VipProbe { interface, address: vip.address });
        let is_unrelated = |index: &IfIndex| {
            self.interfaces.by_index(*index).is_some_and(|link| {
                let parent = link.stacking.and_then(|stacking| stacking.parent);
                link.vrf == vrf && !is_configured_on(*index) && !parent.is_some_and(is_configured_on)
            })
        };
        last.held_on.iter().copied().filter(|index| earlier.held_on.contains(index)).find(is_unrelated)
    }

    fn describe(
        &self,
        own: IfIndex,
        holder: IfIndex,
        vips: &[VipProbe],
        shell: Shell<'_>,
    ) -> Option<Finding> {
        let (own, holder) = (&self.interfaces.by_index(own)?.name, &self.interfaces.by_index(holder)?.name);
        let list = format_addresses(vips.iter().map(|vip| vip.address));
        let message =
            format!("this node also has {list} on {holder}, so it answers ARP on {own} even as a backup");
        let note = format!(
            "remove the address from {holder}, or hide it with the sysctls below, as kube-proxy does with `strictARP`; then \
             run `vrrpd announce --all` on the master"
        );
        let settings =
            ["arp_ignore=1", "arp_announce=2"].map(|setting| interface_setting(own.as_str(), setting));
        let commands = shell.sysctl(&settings).into_iter().collect();
        Some(Finding { notes: vec![note], commands, ..Finding::new(Code::StrayAddress, message) })
    }
}
