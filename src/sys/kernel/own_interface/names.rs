//! Chooses names for VMAC and ipvlan interfaces that are free on this host.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;

use tracing::{info, warn};
use vrrpd_model::config::{Model, OwnInterface, OwnKind};
use vrrpd_model::units::IfName;
use vrrpd_proto::track::{Link, StackingKind};

use super::is_kind;
use crate::kernel::netlink::Requests;

/// Assigns the final names to the VMAC and ipvlan interfaces in `model`.
///
/// An existing interface with the same parent and MAC address is adopted under its name. Otherwise the first
/// unused candidate name is chosen. A private macvlan or an ipvlan that has an explicitly configured name
/// will be replaced.
///
/// # Errors
/// The host's interfaces cannot be read; the configured names are kept.
pub fn choose_names(model: &mut Model) -> io::Result<()> {
    if model.own_interfaces().is_empty() {
        return Ok(());
    }
    let links = Requests::new()?.links()?;
    let mut chosen: Vec<OwnInterface> = Vec::new();
    for instance in &mut model.instances {
        let instance_name = instance.name.clone();
        for own in Arc::make_mut(instance).own_interfaces_mut() {
            let shared = chosen.iter().find(|other| other.is_same_as(own)).map(|other| other.name.clone());
            let taken: HashSet<&IfName> = chosen.iter().map(|other| &other.name).collect();
            let name = shared.or_else(|| choose(own, &links, &taken, &instance_name));
            own.name = name.unwrap_or_else(|| own.name.clone());
            chosen.push(own.clone());
        }
    }
    Ok(())
}

fn choose(own: &OwnInterface, links: &[Link], taken: &HashSet<&IfName>, instance: &str) -> Option<IfName> {
    let is_vmac = matches!(own.kind, OwnKind::Vmac(_));
    if let Some(found) = find_existing(own, links, taken)
        && (is_vmac || found.name == own.name)
    {
        if found.name != own.name {
            info!("({instance}) Found matching interface {}", found.name);
        }
        return Some(found.name.clone());
    }

    let name = own.candidates().find(|name| !taken.contains(name) && is_available(name, own, links));
    if let Some(given) = &own.wish.given
        && name.as_ref() != Some(given)
    {
        warn!(
            "({instance}) interface {given} already exists and is not this instance's VMAC or ipvlan; using \
             another name"
        );
    }
    name
}

/// Finds an interface on the parent of `own` that matches it, and whose name is not `taken`.
fn find_existing<'l>(own: &OwnInterface, links: &'l [Link], taken: &HashSet<&IfName>) -> Option<&'l Link> {
    let parent = links.iter().find(|link| link.name == own.parent)?;
    for link in links {
        let Some(stacking) = link.stacking else { continue };
        if stacking.parent == Some(parent.index) && is_kind(own, link) && !taken.contains(&link.name) {
            return Some(link);
        }
    }
    None
}

/// Whether no interface has this name, or only an interface that `own` may replace.
fn is_available(name: &IfName, own: &OwnInterface, links: &[Link]) -> bool {
    let is_configured = own.wish.given.as_ref() == Some(name);
    links.iter().all(|link| link.name != *name || (is_configured && same_kind(own, link)))
}

/// Whether the existing `link` is of the same type as the configured VMAC or ipvlan. MAC addresses are not compared.
fn same_kind(own: &OwnInterface, link: &Link) -> bool {
    let is_private_macvlan = link.stacking.is_some_and(|over| over.kind == StackingKind::PrivateMacvlan);
    match own.kind {
        OwnKind::Vmac(_) => is_private_macvlan && link.mac.is_some(),
        OwnKind::Ipvlan { .. } => is_kind(own, link),
    }
}
