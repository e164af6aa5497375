//! Decides when the interfaces of `use_vmac` and `use_ipvlan` must be created or corrected.
//!
//! Their state comes only from the kernel's link events. A request that has had no effect is repeated after a
//! delay.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, OwnInterface, OwnKind};
use vrrpd_model::units::{Family, IfName, Instant};

use super::action::{Action, InterfaceRequest};
use crate::track::{Interfaces, Link, Stacking, StackingKind};
use crate::vrrp::{Announcement, InterfaceAddress};

/// Delay before an unsuccessful request to create or correct a VMAC or ipvlan interface is repeated.
const RETRY: Duration = Duration::from_secs(1);

/// The VMAC and ipvlan interfaces of the configuration.
#[derive(Debug, Default)]
pub(super) struct OwnInterfaces {
    wanted: Vec<Wanted>,
    /// Indexes into the list of configured VMAC and ipvlan interfaces (`wanted`), by their own name and their parent's.
    by_name: HashMap<IfName, Vec<usize>>,
    retry: Option<Instant>,
}

#[derive(Debug)]
struct Wanted {
    interface: Arc<OwnInterface>,
    requested: Option<SentRequest>,
    /// Whether the VMAC or ipvlan interface has ever been up. If it has and is down now, an administrator has
    /// set it down.
    was_up: bool,
}

impl OwnInterfaces {
    /// Applies a configuration, and returns the VMAC and ipvlan interfaces that it no longer has.
    pub(super) fn replace(&mut self, model: &Model) -> Vec<Arc<OwnInterface>> {
        let before = std::mem::take(&mut self.wanted);
        let wanted: Vec<Arc<OwnInterface>> = model.own_interfaces().into_iter().map(Arc::new).collect();
        let stays = |old: &&Wanted| {
            wanted.iter().any(|new| new.is_same_as(&old.interface) && new.name == old.interface.name)
        };
        let gone = before.iter().filter(|old| !stays(old)).map(|old| old.interface.clone()).collect();
        self.by_name.clear();
        for (index, interface) in wanted.iter().enumerate() {
            for name in [&interface.name, &interface.parent] {
                self.by_name.entry(name.clone()).or_default().push(index);
            }
        }
        let new = |interface| Wanted { interface, requested: None, was_up: false };
        self.wanted = wanted.into_iter().map(new).collect();
        self.retry = None;
        gone
    }

    /// Returns all VMAC and ipvlan interfaces, for removal at shutdown.
    pub(super) fn all(&self) -> impl Iterator<Item = Arc<OwnInterface>> {
        self.wanted.iter().map(|wanted| wanted.interface.clone())
    }

    /// Whether `name` is a VMAC or ipvlan interface that has not been up yet. Its first link-up is not
    /// delayed.
    pub(super) fn awaits(&self, name: &IfName) -> bool {
        self.wanted.iter().any(|wanted| wanted.interface.name == *name && !wanted.was_up)
    }

    /// Returns when [`Self::ensure_all`] must next retry creating or correcting VMAC and ipvlan interfaces.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.retry
    }

    /// Requests the creation of every VMAC or ipvlan interface that is missing or misconfigured.
    pub(super) fn ensure_all(&mut self, now: Instant, interfaces: &Interfaces, out: &mut Vec<Action>) {
        self.ensure_each(0..self.wanted.len(), now, interfaces, out);
    }

    /// Requests the creation of the missing or misconfigured VMAC and ipvlan interfaces that are called
    /// `name` or have `name` as their parent.
    pub(super) fn ensure(
        &mut self,
        name: &IfName,
        now: Instant,
        interfaces: &Interfaces,
        out: &mut Vec<Action>,
    ) {
        if let Some(indexes) = self.by_name.get(name).cloned() {
            self.ensure_each(indexes, now, interfaces, out);
        }
    }

    /// Requests the creation of the VMAC and ipvlan interfaces that a reload will need. Skips names that the running
    /// configuration uses.
    pub(super) fn prepare(&self, later: &[OwnInterface], interfaces: &Interfaces, out: &mut Vec<Action>) {
        let is_ours = |name: &IfName| self.wanted.iter().any(|wanted| wanted.interface.name == *name);
        let new = later.iter().filter(|own| !is_ours(&own.name)).map(|own| Arc::new(own.clone()));
        out.extend(new.filter_map(|own| missing(&own, interfaces, false)).map(Action::CreateInterface));
    }

    fn ensure_each(
        &mut self,
        indexes: impl IntoIterator<Item = usize>,
        now: Instant,
        interfaces: &Interfaces,
        out: &mut Vec<Action>,
    ) {
        for index in indexes {
            let wanted = &mut self.wanted[index];
            let found = interfaces.by_name(&wanted.interface.name);
            wanted.was_up = found.is_some_and(|link| link.up || wanted.was_up);
            let request = missing(&wanted.interface, interfaces, wanted.was_up);
            let Some(request) = request else {
                wanted.requested = None;
                continue;
            };
            if wanted.requested.as_ref().is_some_and(|sent| sent.request == request && now < sent.retry_at) {
                continue;
            }
            wanted.requested = Some(SentRequest { request: request.clone(), retry_at: now + RETRY });
            out.push(Action::CreateInterface(request));
        }

        let sent = self.wanted.iter().filter_map(|wanted| wanted.requested.as_ref());
        self.retry = sent.map(|sent| sent.retry_at).min();
    }
}

/// A request whose result has not appeared in the interface table yet.
#[derive(Debug)]
struct SentRequest {
    request: InterfaceRequest,
    retry_at: Instant,
}

/// Returns the request to create or correct a VMAC or ipvlan interface; `None` if it is correct or its parent
/// does not exist.
///
/// With `may_be_down`, an interface that is down counts as correct.
fn missing(own: &Arc<OwnInterface>, interfaces: &Interfaces, may_be_down: bool) -> Option<InterfaceRequest> {
    let parent = interfaces.by_name(&own.parent)?;
    let copied = || interfaces.source(parent.index, Family::V6, |_| false);
    let link_local = match own.copies_link_local.then(copied).flatten() {
        Some(IpAddr::V6(address)) => Some(address),
        _ => None,
    };
    let is_right = |link: &Link| {
        let holds = |address| interfaces.has_address(link.index, address);
        let address = match own.kind {
            OwnKind::Ipvlan { address: Some(address), .. } => Some(address.address()),
            _ => None,
        };
        is_expected_link(own, link, parent)
            && (link.up || !parent.up || may_be_down)
            && link.vrf == parent.vrf
            && link_local.into_iter().map(IpAddr::V6).chain(address).all(holds)
    };
    if interfaces.by_name(&own.name).is_some_and(is_right) {
        return None;
    }
    Some(InterfaceRequest { interface: own.clone(), parent: parent.index, vrf: parent.vrf, link_local })
}

/// Returns a neighbour advertisement for the parent interface's link-local address, to send after a VMAC has
/// lost its IPv6 VIPs. The VMAC sends neighbour solicitations from a copy of that address, so neighbours may
/// have mapped the address to the virtual MAC address.
pub(super) fn parent_announcement(
    gone: &[InterfaceAddress],
    interfaces: &Interfaces,
) -> Option<Announcement> {
    let vip = gone.iter().find(|vip| vip.address.prefix.family() == Family::V6)?;
    let vmac = interfaces.by_index(vip.interface)?;
    let over = vmac.stacking.filter(|over| over.kind == StackingKind::PrivateMacvlan)?;
    let parent = interfaces.by_index(over.parent?)?;
    let address =
        interfaces.source(parent.index, Family::V6, |own| !interfaces.has_address(vmac.index, own))?;
    Some(Announcement { interface: parent.index, mac: parent.mac?, address })
}

/// Whether the existing interface `link` has the kind, parent and MAC address of the configured VMAC or ipvlan `own`.
fn is_expected_link(own: &OwnInterface, link: &Link, parent: &Link) -> bool {
    let (kind, mac_fits) = match &own.kind {
        OwnKind::Vmac(mac) => (StackingKind::PrivateMacvlan, link.mac == Some(*mac)),
        OwnKind::Ipvlan { .. } => (StackingKind::IpvlanL2, true),
    };
    mac_fits && link.stacking == Some(Stacking { parent: Some(parent.index), kind })
}

#[cfg(test)]
mod tests;
