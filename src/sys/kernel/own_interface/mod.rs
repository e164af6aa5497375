//! Creates, repairs and deletes the VMAC (macvlan) and ipvlan interfaces of instances, and manages the
//! sysctls that they need.
//!
//! The nftables rules for VMACs are in `firewall/vmac.rs`.

mod message;
mod names;
mod settings;

use std::io;
use std::net::IpAddr;

pub use names::choose_names;
use netlink_packet_core::{NLM_F_CREATE, NLM_F_EXCL};
use netlink_packet_route::link::{LinkAttribute, LinkMessage};
use nix::errno::Errno;
use tracing::{debug, info};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::{OwnInterface, OwnKind, Prefix, ReceiveBuffer, VirtualAddress};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::InterfaceRequest;
use vrrpd_proto::track::{Link, Stacking, StackingKind};
use vrrpd_proto::vrrp::InterfaceAddress;

use super::address::{AddressError, Addresses};
use super::netlink::{NetlinkError, Requests, link_of, request_link, request_link_by_name};
use super::promote_secondaries;
use super::sysctl::{ChangedSetting, RpFilterWatch, Settings, UnmetSetting};

/// Why a VMAC or ipvlan could not be set up or deleted.
#[derive(Debug, thiserror::Error)]
pub enum OwnInterfaceError {
    #[error("cannot create it: {0}")]
    Make(#[source] NetlinkError),
    #[error("cannot change it: {0}")]
    Change(#[source] NetlinkError),
    /// The name of the VMAC or ipvlan is already used by an interface of another type.
    #[error("another interface already has this name")]
    NameTaken,
    #[error("cannot query the kernel: {0}")]
    Ask(#[from] io::Error),
    /// An IP address that the VMAC or ipvlan interface needs could not be added.
    #[error("source address: {0}")]
    Address(#[source] AddressError),
    /// The VMAC or ipvlan interface disappeared while it was being set up.
    #[error("it disappeared during the setup")]
    Gone,
}

impl OwnInterfaceError {
    /// Whether a VMAC or ipvlan could not be created because its parent was just deleted, before netlink reported that.
    pub fn is_parent_missing(&self) -> bool {
        matches!(self, Self::Make(error) if error.is(Errno::ENODEV))
    }
}

/// Creates and deletes VMAC and ipvlan interfaces.
pub struct OwnInterfaces {
    requests: Requests,
    settings: Settings,
    rp_filter_watch: RpFilterWatch,
}

/// The result of deleting a VMAC or ipvlan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// The VMAC or ipvlan interface has been deleted, or was already gone.
    Done,
    /// A different interface now has the name of the VMAC or ipvlan, and was not deleted.
    Replaced,
}

impl OwnInterfaces {
    /// Opens the netlink socket. `changed` lists the sysctls that an earlier process changed and has not
    /// restored.
    pub fn new(changed: Vec<ChangedSetting>) -> io::Result<Self> {
        let (settings, rp_filter_watch) = (Settings::new(changed), RpFilterWatch::default());
        Ok(Self { requests: Requests::new()?, settings, rp_filter_watch })
    }

    pub fn set_receive_buffer(&self, wanted: ReceiveBuffer) {
        self.requests.set_receive_buffer(wanted);
    }

    /// Returns the sysctls that vrrpd has changed, or `None` if they are the same as at the last call. A restarted
    /// process needs this list to restore them.
    pub fn changed_settings(&mut self) -> Option<Vec<ChangedSetting>> {
        self.settings.take_update()
    }

    /// Waits until the kernel reports that another process changed a required sysctl, and brings
    /// [`Self::deadline`] forward. Needs a tokio runtime. Cancel-safe.
    pub async fn settings_changed(&mut self) {
        if !self.settings.is_enforcing() || self.rp_filter_watch.next().await.is_err() {
            // The periodic check finds the change a little later.
            std::future::pending::<()>().await;
        }
        self.settings.schedule_check();
    }

    /// When the required sysctls are next due for a check by [`Self::enforce_settings`].
    pub fn deadline(&self) -> Option<Instant> {
        self.settings.deadline()
    }

    /// Restores required sysctls that other processes have changed.
    pub fn enforce_settings(&mut self, now: Instant) {
        settings::enforce(now, &mut self.settings);
    }

    /// Returns the required sysctls that cannot be set.
    pub fn unmet_settings(&self) -> impl Iterator<Item = &UnmetSetting> {
        self.settings.unmet()
    }

    /// Sets the sysctls of a VMAC or ipvlan that an earlier daemon left, for example in a container that was killed.
    /// [`Self::make`] is not called for an interface that is already up.
    pub fn adopt(&mut self, own: &OwnInterface) {
        if !settings::is_applied(own, &self.settings)
            && self.named(own).ok().flatten().is_some_and(|link| is_kind(own, &link))
        {
            settings::apply(own, &mut self.settings);
        }
    }

    /// Enables `promote_secondaries` on the interface, if it exists, until [`Self::demote_secondaries`].
    pub fn promote_secondaries(&mut self, of: &IfName) {
        promote_secondaries::promote(of, &mut self.settings);
    }

    /// Restores the previous value of `promote_secondaries`.
    pub fn demote_secondaries(&mut self, of: &IfName) {
        promote_secondaries::demote(of, &mut self.settings);
    }

    /// Creates a VMAC or ipvlan interface, or repairs an existing one. An interface with the same parent and MAC
    /// address is adopted under any name. Any other macvlan or ipvlan with the configured name is replaced.
    ///
    /// # Errors
    /// The interface could not be set up completely. A later call continues from the state that it finds.
    pub fn make(
        &mut self,
        make: &InterfaceRequest,
        addresses: &mut Addresses,
    ) -> Result<(), OwnInterfaceError> {
        let own = &make.interface;
        let link = if let Some(link) = self.usable(make)? {
            link
        } else if let Some(link) = self.renamed(make)? {
            link
        } else {
            self.create(make)?
        };
        if link.vrf != make.vrf {
            self.change(message::set_vrf(link.index, make.vrf))?;
        }
        settings::apply(own, &mut self.settings);
        if !link.up {
            self.change(message::set_up(link.index, true))?;
        }
        let wanted =
            needed_addresses(make).map(|address| InterfaceAddress { interface: link.index, address });
        let wanted: Vec<InterfaceAddress> = wanted.collect();
        match addresses.add(&wanted).into_iter().next() {
            Some((_, error)) => Err(OwnInterfaceError::Address(error)),
            None => Ok(()),
        }
    }

    /// Deletes a VMAC or ipvlan interface, and restores the sysctls that no other interface needs. Does nothing if a
    /// reload has given its name to another interface.
    ///
    /// # Errors
    /// The kernel rejected the deletion; the sysctls are restored anyway.
    pub fn remove(&mut self, own: &OwnInterface) -> Result<Removal, OwnInterfaceError> {
        let removed = self.remove_link(own);
        if !matches!(removed, Ok(Removal::Replaced)) {
            self.settings.release(own.name.as_str());
        }
        removed
    }

    fn remove_link(&mut self, own: &OwnInterface) -> Result<Removal, OwnInterfaceError> {
        let Some(link) = self.named(own)? else { return Ok(Removal::Done) };
        let over = link.stacking.and_then(|over| over.parent);
        let parent = self.get(over.map(request_link))?.and_then(|found| link_of(&found));
        let of_parent = parent.is_none_or(|parent| parent.name == own.parent);
        if !(is_kind(own, &link) && of_parent) {
            return Ok(Removal::Replaced);
        }
        self.change(message::remove(link.index))?;
        info!("Removed interface {}", own.name);
        Ok(Removal::Done)
    }

    /// The existing interface with the configured VMAC or ipvlan name, if it can be used. A macvlan or ipvlan
    /// that does not match the configuration is repaired or deleted.
    fn usable(&mut self, make: &InterfaceRequest) -> Result<Option<Link>, OwnInterfaceError> {
        let own = &make.interface;
        let Some(link) = self.named(own)? else { return Ok(None) };
        if is_kind(own, &link) && link.stacking.is_some_and(|over| over.parent == Some(make.parent)) {
            return Ok(Some(link));
        }
        let Some(over) = link.stacking else { return Err(OwnInterfaceError::NameTaken) };
        if let OwnKind::Vmac(mac) = own.kind
            && over == (Stacking { parent: Some(make.parent), kind: StackingKind::PrivateMacvlan })
            && self.settings.has_user(own.name.as_str())
        {
            info!("The MAC address of interface {} was changed; restoring the virtual MAC address", own.name);
            self.change(message::set_mac(link.index, mac))?;
            return Ok(Some(link));
        }
        debug!(interface = %own.name, "removing another macvlan or ipvlan with the same name");
        self.change(message::remove(link.index))?;
        Ok(None)
    }

    fn create(&mut self, make: &InterfaceRequest) -> Result<Link, OwnInterfaceError> {
        let group = self.group(make)?;
        let message = message::create(make, group);
        self.requests.perform_one(message, NLM_F_CREATE | NLM_F_EXCL).map_err(OwnInterfaceError::Make)?;
        info!("Created interface {} on {}", make.interface.name, make.interface.parent);
        self.named(&make.interface)?.ok_or(OwnInterfaceError::Gone)
    }

    /// Returns the link group for a VMAC or ipvlan: the configured one, or else that of its parent interface.
    fn group(&mut self, make: &InterfaceRequest) -> io::Result<u32> {
        if let Some(group) = make.interface.group {
            return Ok(group);
        }
        let parent = self.get(request_link(make.parent))?;
        let attributes = parent.into_iter().flat_map(|message| message.attributes);
        let group = |attribute| if let LinkAttribute::Group(group) = attribute { Some(group) } else { None };
        Ok(attributes.into_iter().find_map(group).unwrap_or(0))
    }

    /// Finds a VMAC that vrrpd created and another program has renamed, and restores its name.
    fn renamed(&mut self, make: &InterfaceRequest) -> Result<Option<Link>, OwnInterfaceError> {
        let own = &make.interface;
        if !self.settings.has_user(own.name.as_str()) {
            return Ok(None);
        }
        let over = Stacking { parent: Some(make.parent), kind: StackingKind::PrivateMacvlan };
        let mut links = self.requests.links()?.into_iter();
        let Some(link) = links.find(|link| link.stacking == Some(over) && is_kind(own, link)) else {
            return Ok(None);
        };
        info!("Interface {} was renamed to {}; restoring its name", own.name, link.name);
        // Older kernels can rename only an interface that is down.
        self.change(message::set_up(link.index, false))?;
        self.change(message::rename(link.index, &own.name))?;
        Ok(Some(Link { up: false, ..link }))
    }

    fn change(&mut self, message: RouteNetlinkMessage) -> Result<(), OwnInterfaceError> {
        self.requests.perform_one(message, 0).map_err(OwnInterfaceError::Change)
    }

    fn named(&mut self, own: &OwnInterface) -> io::Result<Option<Link>> {
        Ok(self.get(request_link_by_name(&own.name))?.and_then(|found| link_of(&found)))
    }

    fn get(&mut self, query: impl Into<Option<RouteNetlinkMessage>>) -> io::Result<Option<LinkMessage>> {
        let Some(query) = query.into() else { return Ok(None) };
        match self.requests.get(query) {
            Ok(RouteNetlinkMessage::NewLink(found)) => Ok(Some(found)),
            Ok(_) => Ok(None),
            Err(error) if error.raw_os_error() == Some(libc::ENODEV) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Whether the existing interface `link` has the type and MAC address configured in `own`. Its parent is ignored.
fn is_kind(own: &OwnInterface, link: &Link) -> bool {
    let kind = link.stacking.map(|over| over.kind);
    match own.kind {
        OwnKind::Vmac(mac) => kind == Some(StackingKind::PrivateMacvlan) && link.mac == Some(mac),
        OwnKind::Ipvlan { .. } => kind == Some(StackingKind::IpvlanL2),
    }
}

/// Returns the addresses that a VMAC or ipvlan needs: an ipvlan's own address, and a copy of the parent's link-local
/// address. The copy is marked deprecated, so that the kernel does not select it as a source address.
fn needed_addresses(make: &InterfaceRequest) -> impl Iterator<Item = VirtualAddress> {
    /// The prefix length of the link-local address that is copied from the parent interface.
    const LINK_LOCAL_LENGTH: u8 = 64;
    const LINK_SCOPE: u8 = 253;
    let copy = make.link_local.and_then(|address| Prefix::new(IpAddr::V6(address), LINK_LOCAL_LENGTH));
    let copy = copy.map(|prefix| VirtualAddress {
        preferred_lifetime: 0,
        scope: LINK_SCOPE,
        ..VirtualAddress::plain(prefix)
    });
    let own = match make.interface.kind {
        OwnKind::Ipvlan { address, .. } => address.map(VirtualAddress::plain),
        OwnKind::Vmac(_) => None,
    };
    copy.into_iter().chain(own)
}
