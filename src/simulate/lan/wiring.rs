//! Derives simulated hosts from configurations alone: their interfaces, network segments and own addresses.

use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use vrrpd_model::config::{Model, Prefix, Transport, VrrpInstance};
use vrrpd_model::units::{IfName, Vrid};

use super::host::MAX_HOSTS;
use super::{Error, Interface, Machine};

/// Returns one simulated host for each configuration.
///
/// Interfaces that run the same virtual router (same VRID and a common VIP) share a network segment, whatever
/// their names. Other interfaces share a segment if they have the same name. A host gets its configured
/// source addresses, and the address that all its unicast peers list for it. Otherwise it gets a default
/// address, which is higher for hosts later in the list.
///
/// # Errors
/// [`Error::TooManyHosts`].
pub fn wire(models: impl IntoIterator<Item = Model>) -> Result<Vec<Machine>, Error> {
    let models: Vec<Model> = models.into_iter().collect();
    if models.len() > MAX_HOSTS {
        return Err(Error::TooManyHosts(MAX_HOSTS));
    }
    let routers: Vec<Routers<'_>> = models.iter().map(index_routers).collect();
    let mut machines: Vec<Machine> = Vec::with_capacity(models.len());
    // The segments of earlier hosts, by interface name and by the virtual routers on them.
    let mut by_name: HashMap<IfName, usize> = HashMap::new();
    let mut by_router: HashMap<RouterKey, usize> = HashMap::new();
    let mut segments = 0;
    for (number, model) in models.iter().enumerate() {
        let host = u8::try_from(number + 1).map_err(|_| Error::TooManyHosts(MAX_HOSTS))?;
        let mut instances: HashMap<Option<IfName>, Vec<&VrrpInstance>> = HashMap::new();
        for instance in &model.instances {
            instances.entry(interface_of(instance)).or_default().push(instance);
        }
        let on = |name: &IfName| instances.get(&Some(name.clone())).map_or(&[][..], Vec::as_slice);
        let keys_on = |name: &IfName| on(name).iter().flat_map(|instance| router_keys(instance));
        let mut interfaces = Vec::new();
        for name in interface_names(model) {
            let same_router = keys_on(&name).filter_map(|key| by_router.get(&key)).min();
            let segment = same_router.or(by_name.get(&name)).copied().unwrap_or_else(|| {
                segments += 1;
                segments - 1
            });
            let addresses = own_addresses(on(&name), number, &routers, host);
            interfaces.push(Interface { name, segment, addresses });
        }
        for Interface { name, segment, .. } in &interfaces {
            by_name.entry(name.clone()).or_insert(*segment);
            for key in keys_on(name) {
                by_router.entry(key).or_insert(*segment);
            }
        }
        machines.push(Machine { model: model.clone(), interfaces });
    }
    Ok(machines)
}

/// A VRID and one VIP. Instances on different hosts that have a key in common run the same virtual router.
type RouterKey = (Vrid, IpAddr);

/// The instances of one host.
type Routers<'m> = HashMap<RouterKey, &'m VrrpInstance>;

fn router_keys(instance: &VrrpInstance) -> impl Iterator<Item = RouterKey> {
    instance.addresses.iter().map(|address| (instance.vrid, address.prefix.address()))
}

fn index_routers(model: &Model) -> Routers<'_> {
    // Reversed, so that the first instance with a key is kept.
    let instances = model.instances.iter().rev();
    instances.flat_map(|instance| router_keys(instance).map(move |key| (key, &**instance))).collect()
}

/// Returns every interface that the configuration refers to and does not create itself.
fn interface_names(model: &Model) -> Vec<IfName> {
    let mut names = Vec::new();
    for instance in &model.instances {
        names.extend(interfaces_used_by(instance));
    }
    names.extend(model.statics.addresses.iter().filter_map(|address| address.dev.clone()));

    // Remove duplicates, and the interfaces that the daemon creates.
    let mut seen: HashSet<IfName> = model.own_interfaces().into_iter().map(|own| own.name).collect();
    names.retain(|name| seen.insert(name.clone()));
    names
}

fn interfaces_used_by(instance: &VrrpInstance) -> Vec<IfName> {
    let mut names = Vec::new();
    names.extend(interface_of(instance));
    names.extend(instance.track_interfaces.iter().map(|tracked| tracked.name.clone()));
    names.extend(instance.all_addresses().filter_map(|address| address.dev.clone()));
    names.extend(instance.routes.iter().filter_map(|route| route.dev.clone()));
    names
}

/// Returns the interface on which an instance sends. A unicast instance that names none gets `eth0`.
fn interface_of(instance: &VrrpInstance) -> Option<IfName> {
    let named = instance.interface.as_ref().or(instance.vrf.as_ref());
    named.cloned().or_else(|| IfName::new("eth0"))
}

/// Returns the addresses of the interface on which host `number` runs `instances`.
fn own_addresses(
    instances: &[&VrrpInstance],
    number: usize,
    routers: &[Routers<'_>],
    host: u8,
) -> Vec<Prefix> {
    let mut seen = HashSet::new();
    let sources = instances
        .iter()
        .filter_map(|instance| instance.source.or_else(|| address_in_peer_lists(instance, number, routers)));
    let mut addresses: Vec<IpAddr> = sources.filter(|address| seen.insert(*address)).collect();
    // Every host has an address of each family.
    if !addresses.iter().any(IpAddr::is_ipv4) {
        addresses.push(Ipv4Addr::new(169, 254, 0, host).into());
    }
    if !addresses.iter().any(IpAddr::is_ipv6) {
        // Use the EUI-64 form, because fe80::1 may be a VIP.
        addresses.push(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0xff, 0xfe00, host.into()).into());
    }
    let length = |address: &IpAddr| if address.is_ipv4() { 24 } else { 64 };
    addresses.iter().filter_map(|address| Prefix::new(*address, length(address))).collect()
}

/// Infers a host's own address from `unicast_peer` lists: the address that all other hosts list for the
/// virtual router, and that this host does not list.
fn address_in_peer_lists(instance: &VrrpInstance, number: usize, routers: &[Routers<'_>]) -> Option<IpAddr> {
    let own = peers(instance)?;
    let others = routers.iter().enumerate().filter(|(other, _)| *other != number);
    let mut lists =
        others.filter_map(|(_, theirs)| peers(router_keys(instance).find_map(|key| theirs.get(&key))?));
    let first = lists.next()?;
    let rest: Vec<Vec<IpAddr>> = lists.collect();
    let by_all = |address: &IpAddr| rest.iter().all(|list| list.contains(address));
    first.into_iter().find(|address| !own.contains(address) && by_all(address))
}

fn peers(instance: &VrrpInstance) -> Option<Vec<IpAddr>> {
    let Transport::Unicast(unicast) = &instance.transport else { return None };
    Some(unicast.peers.iter().map(|peer| peer.address).collect())
}
