//! Polls the link state of interfaces each second (`linkbeat_interfaces`, `linkbeat_use_polling`). For these
//! interfaces, the polled state replaces the one in netlink notifications.

use std::collections::HashMap;
use std::io;

use nix::net::if_::InterfaceFlags;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};
use vrrpd_model::config::Linkbeat;
use vrrpd_model::units::IfName;
use vrrpd_proto::track::Link;

use super::LinkChange;
use super::sys;

/// The interfaces whose link state is polled (`linkbeat_interfaces`), and their last polled state.
pub struct Linkbeats {
    methods: HashMap<IfName, Linkbeat>,
    /// All interfaces as netlink last reported them.
    links: HashMap<IfName, Link>,
    polled_states: HashMap<IfName, bool>,
}

impl Linkbeats {
    pub fn new(polled: &[(IfName, Linkbeat)]) -> Self {
        let methods = polled.iter().cloned().collect();
        Self { methods, links: HashMap::new(), polled_states: HashMap::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.methods.is_empty()
    }

    /// Replaces the set of polled interfaces. Returns the current state of each interface in the old or the
    /// new set.
    pub fn set(&mut self, polled: &[(IfName, Linkbeat)]) -> Vec<LinkChange> {
        let before = std::mem::replace(&mut self.methods, polled.iter().cloned().collect());
        self.polled_states.clear();
        let concerns = |name: &IfName| before.contains_key(name) || self.methods.contains_key(name);
        let links: Vec<Link> = self.links.values().filter(|link| concerns(&link.name)).cloned().collect();
        links.into_iter().map(|link| self.apply(LinkChange::Link(link))).collect()
    }

    /// Records a netlink change, and returns it with the polled link state substituted.
    pub fn apply(&mut self, change: LinkChange) -> LinkChange {
        match change {
            LinkChange::Link(link) => {
                self.links.insert(link.name.clone(), link.clone());
                let up = self
                    .methods
                    .get(&link.name)
                    .map(|method| is_link_up(&link.name, *method).unwrap_or(false));
                self.polled_states.extend(up.map(|up| (link.name.clone(), up)));
                LinkChange::Link(Link { up: up.unwrap_or(link.up), ..link })
            }
            LinkChange::LinkGone(index) => {
                self.links.retain(|_, link| link.index != index);
                change
            }
            LinkChange::Address(_) | LinkChange::AddressGone(_) | LinkChange::AddressSwept(_) => change,
        }
    }

    /// Polls all interfaces and returns those whose state has changed.
    pub fn poll(&mut self) -> Vec<LinkChange> {
        let mut changed = Vec::new();
        for (name, method) in &self.methods {
            let Some(link) = self.links.get(name) else { continue };
            let up = is_link_up(name, *method).unwrap_or(false);
            if self.polled_states.insert(name.clone(), up) != Some(up) {
                changed.push(LinkChange::Link(Link { up, ..link.clone() }));
            }
        }
        changed
    }
}

/// Whether the interface is up and has a carrier. Callers treat a failed query as down.
fn is_link_up(name: &IfName, method: Linkbeat) -> io::Result<bool> {
    let socket = socket(AddressFamily::Inet, SockType::Datagram, SockFlag::SOCK_CLOEXEC, None)?;
    let flags = sys::link_flags(&socket, name)?;
    let running = flags.contains(InterfaceFlags::IFF_RUNNING);
    let ethtool = || sys::ethtool_link(&socket, name);
    // If the driver does not support the configured method, fall back to the next one, as keepalived does.
    let beats = match method {
        Linkbeat::Mii | Linkbeat::Any => sys::mii_link(&socket, name).or_else(|_| ethtool()),
        Linkbeat::Ethtool => ethtool(),
        Linkbeat::Ioctl => Ok(running),
    };
    Ok(flags.contains(InterfaceFlags::IFF_UP) && beats.unwrap_or(running))
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::IfIndex;

    use super::*;

    fn loopback() -> (IfName, Link) {
        let name = IfName::new("lo").unwrap();
        let link = Link {
            index: IfIndex::new(1).unwrap(),
            name: name.clone(),
            up: false,
            loopback: true,
            multicast: false,
            noarp: false,
            mac: None,
            mtu: 65_536,
            stacking: None,
            vrf: None,
        };
        (name, link)
    }

    #[test]
    fn polled_state_overrides_netlink_while_polling_is_on() {
        let (name, link) = loopback();
        let up = |change: &LinkChange| matches!(change, LinkChange::Link(link) if link.up);
        // The loopback interface has no MII registers, so the fallback methods apply.
        for method in [Linkbeat::Any, Linkbeat::Mii, Linkbeat::Ethtool, Linkbeat::Ioctl] {
            let mut beats = Linkbeats::new(&[(name.clone(), method)]);
            assert!(up(&beats.apply(LinkChange::Link(link.clone()))), "{method:?}");
            assert_eq!(beats.poll(), [], "nothing new");
            assert_eq!(beats.set(&[]).iter().map(up).collect::<Vec<_>>(), [false], "polling is off");
        }
    }

    #[test]
    fn a_change_without_a_netlink_notification_is_reported_once() {
        let (name, link) = loopback();
        let mut beats = Linkbeats::new(&[(name.clone(), Linkbeat::Ioctl)]);
        beats.apply(LinkChange::Link(link.clone()));
        beats.polled_states.insert(name, false);
        assert_eq!(beats.poll(), [LinkChange::Link(Link { up: true, ..link })]);
        assert_eq!(beats.poll(), []);
    }
}
