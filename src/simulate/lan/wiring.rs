//! Derives simulated hosts from configurations alone: their interfaces, network segments and own addresses.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use vrrpd_model::config::{Model, Prefix, Transport, VrrpInstance};
use vrrpd_model::units::IfName;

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
    let mut machines: Vec<Machine> = Vec::with_capacity(models.len());
    let mut segments = 0;
    for (number, model) in models.iter().enumerate() {
        let host = u8::try_from(number + 1).map_err(|_| Error::TooManyHosts(MAX_HOSTS))?;
        let mut interfaces = Vec::new();
        for name in interface_names(model) {
            let segment = segment_of(&name, model, &machines).unwrap_or_else(|| {
                segments += 1;
                segments - 1
            });
            let addresses = own_addresses(&name, number, &models, host);
            interfaces.push(Interface { name, segment, addresses });
        }
        machines.push(Machine { model: model.clone(), interfaces });
    }
    Ok(machines)
}

/// Returns every interface that the configuration refers to and does not create itself.
fn interface_names(model: &Model) -> Vec<IfName> {
    let created: Vec<IfName> = model.own_interfaces().into_iter().map(|own| own.name).collect();
    let of_instance = |instance: &VrrpInstance| {
        let tracked = instance.track_interfaces.iter().map(|tracked| &tracked.name);
        let addresses = instance.all_addresses().filter_map(|address| address.dev.as_ref());
        let routes = instance.routes.iter().filter_map(|route| route.dev.as_ref());
        let others = tracked.chain(addresses).chain(routes).cloned();
        interface_of(instance).into_iter().chain(others).collect::<Vec<_>>()
    };
    let of_instances = model.instances.iter().flat_map(|instance| of_instance(instance));
    let statics = model.statics.addresses.iter().filter_map(|address| address.dev.clone());
    let mut names: Vec<IfName> = Vec::new();
    for name in of_instances.chain(statics) {
        if !names.contains(&name) && !created.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// Returns the interface on which an instance sends. A unicast instance that names none gets `eth0`.
fn interface_of(instance: &VrrpInstance) -> Option<IfName> {
    let named = instance.interface.as_ref().or(instance.vrf.as_ref());
    named.cloned().or_else(|| IfName::new("eth0"))
}

/// Returns the network segment for the interface `name`. Prefers a segment on which an earlier host runs the
/// same virtual router, then one on which an earlier host has an interface of the same name.
fn segment_of(name: &IfName, model: &Model, before: &[Machine]) -> Option<usize> {
    let on = |name: &IfName, model: &Model| -> Vec<_> {
        let there = model.instances.iter().filter(|instance| interface_of(instance).as_ref() == Some(name));
        there.cloned().collect()
    };
    let ours = on(name, model);
    let runs_same_router = |machine: &Machine, interface: &Interface| {
        let theirs = on(&interface.name, &machine.model);
        ours.iter().any(|ours| theirs.iter().any(|theirs| is_same_router(ours, theirs)))
    };
    let all = || before.iter().flat_map(|machine| machine.interfaces.iter().map(move |one| (machine, one)));
    let same = all().find(|(machine, interface)| runs_same_router(machine, interface));
    same.or_else(|| all().find(|(_, interface)| interface.name == *name)).map(|(_, found)| found.segment)
}

fn is_same_router(one: &VrrpInstance, other: &VrrpInstance) -> bool {
    let shared = one.addresses.iter().any(|address| {
        other.addresses.iter().any(|theirs| theirs.prefix.address() == address.prefix.address())
    });
    one.vrid == other.vrid && one.family == other.family && shared
}

fn own_addresses(name: &IfName, number: usize, models: &[Model], host: u8) -> Vec<Prefix> {
    let mut addresses: Vec<IpAddr> = Vec::new();
    let here =
        models[number].instances.iter().filter(|instance| interface_of(instance).as_ref() == Some(name));
    for instance in here {
        let source = instance.source.or_else(|| address_in_peer_lists(instance, number, models));
        addresses.extend(source.filter(|address| !addresses.contains(address)));
    }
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
fn address_in_peer_lists(instance: &VrrpInstance, number: usize, models: &[Model]) -> Option<IpAddr> {
    let own = peers(instance)?;
    let others = models.iter().enumerate().filter(|(other, _)| *other != number);
    let mut lists = others.filter_map(|(_, model)| {
        let same = model.instances.iter().find(|other| is_same_router(instance, other))?;
        peers(same)
    });
    let first = lists.next()?;
    let rest: Vec<Vec<IpAddr>> = lists.collect();
    let by_all = |address: &IpAddr| rest.iter().all(|list| list.contains(address));
    first.into_iter().find(|address| !own.contains(address) && by_all(address))
}

fn peers(instance: &VrrpInstance) -> Option<Vec<IpAddr>> {
    let Transport::Unicast(unicast) = &instance.transport else { return None };
    Some(unicast.peers.iter().map(|peer| peer.address).collect())
}
