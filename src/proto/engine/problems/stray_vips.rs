//! Finds the VIPs that this host has although another node is their MASTER.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::time::Duration;

use vrrpd_model::units::Instant;

use crate::engine::view::EngineView;
use crate::health::{Code, ObjectKind, Problem, Severity, merge};
use crate::track::LinkAddress;
use crate::vrrp::{AdvertStatus, InterfaceAddress};

/// How long after a state change the removal of the VIPs may still be verified and repeated.
const REMOVAL_GRACE: Duration = Duration::from_secs(2);

const REMEDY: &str = "Remove the address from this node; `vrrpd doctor` prints the command. Right afterwards, run \
    `vrrpd announce --all` on the master.";

/// Returns a problem for each instance that follows a master while one of its VIPs is among the `present` addresses.
/// The engine's own address table cannot replace those, because it may keep a VIP that was held only briefly.
pub fn stray_vips(
    view: EngineView<'_>,
    now: Instant,
    present: impl Iterator<Item = LinkAddress>,
) -> Vec<Problem> {
    let held = LazyCell::new(|| view.held_addresses().map(InterfaceAddress::key).collect::<HashSet<_>>());
    merge(present.filter_map(|LinkAddress { interface, address, tentative, .. }| {
        let slot = view.index.with_vip(address)?;
        let (instance, since) = (&view.instances[slot], view.instances.since(slot));
        let AdvertStatus::From(master, _) = instance.adverts(now) else { return None };
        let (path, name) = (instance.election().conditions().path.as_ref()?, &instance.settings().name);
        let is_entitled = instance.settings().priority.is_owner()
            || address == path.source
            || held.contains(&(interface, address));
        // This excludes `no_track`, and other interfaces such as `lo` with direct routing.
        let is_exclusive =
            || path.monitored.iter().any(|vip| vip.interface == interface && vip.address == address);
        (!is_entitled && !tentative && now.since(since) >= REMOVAL_GRACE && is_exclusive()).then(|| {
            let cause = format!("This node has the VIP {address} of {name}, although {master} is MASTER");
            // Not critical, because ARP filters or a cloud's routing may keep clients away from this node.
            Problem::new(Code::DuplicateAddress, ObjectKind::Instance, name, since, cause)
                .with_severity(Severity::Warning)
                .with_remedy(REMEDY)
                .affecting([name])
        })
    }))
}
