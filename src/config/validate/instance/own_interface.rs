//! Validates `use_vmac` and `use_ipvlan`, and determines the interfaces to create.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::Arc;

use vrrpd_model::config::{NameWish, OwnInterface, OwnKind, VrrpInstance};
use vrrpd_model::units::{Family, IfName, MacAddr, Vrid};

use super::basics::Basics;
use crate::context::Context;
use crate::draft::{GlobalDraft, InstanceDraft, OwnInterfaceOptions};

/// The VMAC and ipvlan interfaces of one instance, and the settings that follow from them.
#[derive(Default)]
pub(super) struct InstanceInterfaces {
    pub(super) of_instance: Option<OwnInterface>,
    pub(super) of_addresses: Vec<OwnInterface>,
    /// Whether adverts use the parent interface instead of the VMAC (`vmac_xmit_base`, configured or
    /// implied).
    pub(super) xmit_base: bool,
    /// The ipvlan's address, which is the default source address of adverts.
    pub(super) source: Option<IpAddr>,
}

/// Determines the instance's VMAC or ipvlan interfaces, and reports options that conflict with them.
pub(super) fn resolve(
    draft: &mut InstanceDraft,
    basics: Basics,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> InstanceInterfaces {
    let family = basics.family;
    if let Some(position) = draft.vmac_mac.filter(|_| basics.strict) {
        context.adjusted(position, "use_vmac", "ignores a custom MAC address in strict mode");
        draft.own_options().mac = None;
    }
    if let Some(position) = draft.vmac.filter(|_| draft.unicast.is_some()) {
        if draft.interface.is_none() {
            context.adjusted(position, "use_vmac", "needs `interface` and is ignored");
            draft.vmac = None;
        } else if draft.vmac_xmit_base.is_none() && draft.ipvlan.is_none() {
            context.adjusted_with_warning(
                position,
                "use_vmac",
                "with unicast peers requires `vmac_xmit_base`, which is enabled automatically",
            );
            draft.vmac_xmit_base = Some(position);
        }
    }
    // Strict mode requires the virtual MAC address as the source of multicast adverts.
    if let Some(position) = draft.vmac_xmit_base.filter(|_| basics.strict && draft.unicast.is_none()) {
        context.adjusted(position, "vmac_xmit_base", "is ignored in strict mode");
        draft.vmac_xmit_base = None;
    }
    if let Some(position) = draft.ipvlan.filter(|_| family == Family::V4 && options(draft).address.is_none())
    {
        context.adjusted(position, "use_ipvlan", "needs an address for IPv4; the instance stays in FAULT");
    }
    check_address_vmacs(draft, context);
    build(draft, family, global).unwrap_or_default()
}

/// Reports `use_vmac` on VIPs that the instance's VMAC already covers.
fn check_address_vmacs(draft: &InstanceDraft, context: &mut Context<'_>) {
    if draft.vmac.is_none() || draft.ipvlan.is_some() {
        return;
    }
    let own = draft.interface.as_ref().map(|interface| &interface.value);
    for vmac in draft.address_vmacs.iter().filter(|vmac| vmac.value.is_none() || vmac.value.as_ref() == own) {
        let what = "on a VIP is redundant, because it is already set for the instance";
        context.adjusted_rejecting_reload(vmac.position, "use_vmac", what);
    }
}

/// Builds the instance's VMAC or ipvlan interfaces. Returns `None` if it has no VRID, which is reported
/// separately.
fn build(draft: &InstanceDraft, family: Family, global: &GlobalDraft) -> Option<InstanceInterfaces> {
    let vrid = draft.vrid.as_ref()?.value;
    let prefix = global.vmac_prefix.clone().unwrap_or_else(|| OwnInterface::PREFIX.to_owned());
    let of_instance = instance_interface(draft, family, vrid, &prefix);
    let prefix = global.vmac_addr_prefix.clone().unwrap_or(prefix);
    let of_addresses = address_interfaces(draft, of_instance.as_ref(), vrid, &prefix);
    let is_vmac = of_instance.as_ref().is_some_and(|own| matches!(own.kind, OwnKind::Vmac(_)));
    let address = options(draft).address.filter(|_| of_instance.is_some() && !is_vmac);
    Some(InstanceInterfaces {
        of_instance,
        of_addresses,
        xmit_base: is_vmac && draft.vmac_xmit_base.is_some(),
        source: address.map(|address| address.address()),
    })
}

fn instance_interface(
    draft: &InstanceDraft,
    family: Family,
    vrid: Vrid,
    prefix: &str,
) -> Option<OwnInterface> {
    draft.vmac?;
    let parent = draft.interface.as_ref()?.value.clone();
    let OwnInterfaceOptions { name, mac, group, mode, address } = options(draft);
    let keeps_ipv6 = draft
        .vips()
        .any(|vip| vip.prefix.family() == Family::V6 && vip.dev.as_ref().is_none_or(|dev| *dev == parent));
    let is_vmac = draft.ipvlan.is_none();
    let kind = match is_vmac {
        true => OwnKind::Vmac(mac_address(mac, family, vrid)),
        false => OwnKind::Ipvlan { mode, address },
    };
    let wish = NameWish { given: name, prefix: prefix.to_owned(), vrid };
    let copies_link_local = is_vmac && family == Family::V6 && draft.vmac_xmit_base.is_none();
    Some(OwnInterface {
        name: parent.clone(),
        parent,
        kind,
        family,
        keeps_ipv6,
        copies_link_local,
        group,
        wish,
    })
}

/// Returns the options of `use_vmac` or `use_ipvlan`.
fn options(draft: &InstanceDraft) -> OwnInterfaceOptions {
    draft.own.as_deref().cloned().unwrap_or_default()
}

/// Returns the additional VMAC interfaces for VIPs that have `use_vmac`. There is one per parent interface
/// and address family, unless the instance's own VMAC already covers that pair.
fn address_interfaces(
    draft: &InstanceDraft,
    own: Option<&OwnInterface>,
    vrid: Vrid,
    prefix: &str,
) -> Vec<OwnInterface> {
    let mut covered: HashSet<(&IfName, Family)> = HashSet::new();
    if let Some(own) = own
        && matches!(own.kind, OwnKind::Vmac(_))
    {
        covered.insert((&own.parent, own.family));
    }

    let default_parent = draft.interface.as_ref().map(|interface| &interface.value);
    let mut interfaces = Vec::new();
    for vip in draft.vips().filter(|vip| vip.on_vmac || draft.use_vmac_addr) {
        let Some(parent) = vip.dev.as_ref().or(default_parent) else { continue };
        let family = vip.prefix.family();
        if !covered.insert((parent, family)) {
            continue;
        }

        interfaces.push(OwnInterface {
            name: parent.clone(),
            parent: parent.clone(),
            kind: OwnKind::Vmac(OwnInterface::virtual_mac(family, vrid)),
            family,
            keeps_ipv6: false,
            copies_link_local: family == Family::V6,
            group: None,
            wish: NameWish { given: None, prefix: prefix.to_owned(), vrid },
        });
    }
    interfaces
}

/// Gives each VMAC and ipvlan the first name that is unused in the configuration. Names are checked against
/// the host later.
pub(in crate::validate) fn name_all(instances: &mut [Arc<VrrpInstance>], context: &Context<'_>) {
    let mut taken = context.defined.own_interfaces.clone();
    let mut named: Vec<OwnInterface> = Vec::new();
    for own in instances.iter_mut().flat_map(|instance| Arc::make_mut(instance).own_interfaces_mut()) {
        let shared = named.iter().find(|other| other.is_same_as(own)).map(|other| other.name.clone());
        let free = |name: &IfName| own.wish.given.as_ref() == Some(name) || !taken.contains(name);
        if let Some(name) = shared.or_else(|| own.candidates().find(free)) {
            own.name = name;
        }
        taken.insert(own.name.clone());
        named.push(own.clone());
    }
}

/// Returns the configured MAC address, with the VRID as a missing sixth byte, or else the virtual MAC address
/// (RFC 9568 §7.3).
fn mac_address(given: Option<Vec<u8>>, family: Family, vrid: Vrid) -> MacAddr {
    match given.as_deref() {
        Some(&[a, b, c, d, e]) => MacAddr([a, b, c, d, e, vrid.get()]),
        Some(&[a, b, c, d, e, f]) => MacAddr([a, b, c, d, e, f]),
        _ => OwnInterface::virtual_mac(family, vrid),
    }
}

#[cfg(test)]
mod tests;
