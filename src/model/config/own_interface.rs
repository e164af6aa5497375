//! `use_vmac` and `use_ipvlan`: the interfaces that the daemon creates for its instances.

use serde::{Deserialize, Serialize};

use super::Prefix;
use crate::units::{Family, IfName, MacAddr, Vrid};

/// A VMAC or ipvlan interface, created at startup and deleted at shutdown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnInterface {
    /// Name of the VMAC or ipvlan interface. It starts as the first of [`Self::candidates`], and may change when it is
    /// checked against the host's existing interfaces.
    pub name: IfName,
    /// The interface on which the VMAC or ipvlan is created.
    pub parent: IfName,
    /// Whether the interface is a VMAC or an ipvlan.
    pub kind: OwnKind,
    /// Address family that the interface is created for. It determines the interface's sysctl settings.
    pub family: Family,
    /// Whether IPv6 stays enabled on the VMAC or ipvlan of an IPv4 instance, because the instance also has IPv6
    /// addresses.
    pub keeps_ipv6: bool,
    /// Whether the VMAC or ipvlan gets a copy of its parent's IPv6 link-local address, as the source address of
    /// adverts.
    pub copies_link_local: bool,
    /// `group`: the interface group number. `None` inherits the parent's group.
    pub group: Option<u32>,
    /// The configured name, prefix and VRID from which the name of the VMAC or ipvlan is chosen.
    pub wish: NameWish,
}

/// The type of an interface that the daemon creates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OwnKind {
    /// A macvlan in private mode with this Ethernet address.
    Vmac(MacAddr),
    /// An ipvlan in L2 mode.
    Ipvlan {
        /// Whether ipvlans on the same parent interface can reach each other: `bridge`, `private` or `vepa`.
        mode: IpvlanMode,
        /// The address of the ipvlan, which is the source address of adverts.
        address: Option<Prefix>,
    },
}

/// Isolation between the ipvlans on one parent interface.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum IpvlanMode {
    /// Bridge mode: ipvlan interfaces on the same parent reach each other directly.
    #[default]
    Bridge,
    /// Private mode: ipvlan interfaces on the same parent cannot reach each other.
    Private,
    /// VEPA mode: ipvlan interfaces on the same parent reach each other through the external switch.
    Vepa,
}

/// The inputs from which the name of a VMAC or ipvlan is chosen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameWish {
    /// The name that the configuration gives to the VMAC or ipvlan, if any.
    pub given: Option<IfName>,
    /// The prefix of a generated interface name, from `vmac_prefix` or `vmac_addr_prefix`.
    pub prefix: String,
    /// The instance's VRID, which is the suffix of a generated interface name such as `vrrp.51`.
    pub vrid: Vrid,
}

impl OwnInterface {
    /// Default of `vmac_prefix`.
    pub const PREFIX: &str = "vrrp";
    /// The start of every address that [`Self::virtual_mac`] returns.
    pub const VIRTUAL_MAC_PREFIX: [u8; 4] = [0, 0, 0x5e, 0];

    /// Returns the interface names to try, in order: the configured name, `vrrp.51`, `vrrp6.51` for IPv6,
    /// `vrrp1.51`, `vrrp2.51` and so on. The prefix is truncated to fit.
    pub fn candidates(&self) -> impl Iterator<Item = IfName> {
        let NameWish { given, prefix, vrid } = self.wish.clone();
        let special = (self.family == Family::V6).then(|| "6".to_owned());
        let numbers = (1..1000).filter(move |number| self.family == Family::V4 || *number != 6);
        let infixes =
            std::iter::once(String::new()).chain(special).chain(numbers.map(|n: u32| n.to_string()));
        given.into_iter().chain(infixes.filter_map(move |infix| generated_name(&prefix, &infix, vrid)))
    }

    /// Returns the virtual router MAC address for this family and VRID (RFC 9568 §7.3).
    pub fn virtual_mac(family: Family, vrid: Vrid) -> MacAddr {
        let of_family = match family {
            Family::V4 => 1,
            Family::V6 => 2,
        };
        MacAddr([0, 0, 0x5e, 0, of_family, vrid.get()])
    }

    /// Whether `self` and `other` describe the same VMAC or ipvlan interface, even if it was given different names.
    pub fn is_same_as(&self, other: &Self) -> bool {
        let kind = match (&self.kind, &other.kind) {
            (OwnKind::Vmac(one), OwnKind::Vmac(two)) => one == two,
            (OwnKind::Ipvlan { .. }, OwnKind::Ipvlan { .. }) => self.wish == other.wish,
            _ => false,
        };
        kind && self.parent == other.parent
    }
}

fn generated_name(prefix: &str, infix: &str, vrid: Vrid) -> Option<IfName> {
    let tail = format!("{infix}.{vrid}");
    let max_prefix = IfName::MAX.saturating_sub(tail.len());
    let mut end = prefix.len().min(max_prefix);
    while !prefix.is_char_boundary(end) {
        end -= 1;
    }
    IfName::new(&format!("{}{tail}", &prefix[..end]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(family: Family, given: Option<&str>, prefix: &str) -> Vec<String> {
        let vrid = Vrid::new(51).unwrap();
        let given = given.and_then(IfName::new);
        let own = OwnInterface {
            name: IfName::new("x").unwrap(),
            parent: IfName::new("eth0").unwrap(),
            kind: OwnKind::Vmac(OwnInterface::virtual_mac(family, vrid)),
            family,
            keeps_ipv6: false,
            copies_link_local: false,
            group: None,
            wish: NameWish { given, prefix: prefix.to_owned(), vrid },
        };
        own.candidates().take(8).map(String::from).collect()
    }

    #[test]
    fn names_are_tried_in_the_same_order_as_keepalived() {
        let v4 =
            ["vrrp.51", "vrrp1.51", "vrrp2.51", "vrrp3.51", "vrrp4.51", "vrrp5.51", "vrrp6.51", "vrrp7.51"];
        assert_eq!(names(Family::V4, None, "vrrp"), v4);
        let v6 =
            ["vrrp.51", "vrrp6.51", "vrrp1.51", "vrrp2.51", "vrrp3.51", "vrrp4.51", "vrrp5.51", "vrrp7.51"];
        assert_eq!(names(Family::V6, None, "vrrp"), v6);
        assert_eq!(names(Family::V4, Some("lan"), "vrrp")[..2], ["lan", "vrrp.51"]);
        assert_eq!(names(Family::V6, None, "averylongprefix")[..2], ["averylongpre.51", "averylongpr6.51"]);
    }

    #[test]
    fn virtual_macs_are_those_of_the_rfc() {
        let vrid = Vrid::new(0x33).unwrap();
        assert_eq!(OwnInterface::virtual_mac(Family::V4, vrid).to_string(), "00:00:5e:00:01:33");
        assert_eq!(OwnInterface::virtual_mac(Family::V6, vrid).to_string(), "00:00:5e:00:02:33");
    }
}
