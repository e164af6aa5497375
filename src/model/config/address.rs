//! Virtual IPs: the entries of `virtual_ipaddress` and `virtual_ipaddress_excluded`.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

use serde::{Deserialize, Serialize};

use crate::units::{Family, IfName};

/// An address with its prefix length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Prefix {
    address: IpAddr,
    length: u8,
}

impl Prefix {
    /// Creates an IP prefix. Returns `None` if `length` exceeds the number of bits in `address`.
    pub const fn new(address: IpAddr, length: u8) -> Option<Self> {
        let max_length = Self::host_length(address);
        if length <= max_length { Some(Self { address, length }) } else { None }
    }

    /// Returns the host prefix of `address`: /32 or /128.
    pub const fn host(address: IpAddr) -> Self {
        Self { address, length: Self::host_length(address) }
    }

    /// Returns `address` with prefix length 0, which matches every address of its family.
    pub const fn whole(address: IpAddr) -> Self {
        Self { address, length: 0 }
    }

    /// Returns the address, including its host bits.
    pub const fn address(self) -> IpAddr {
        self.address
    }

    /// Prefix length in bits.
    pub const fn length(self) -> u8 {
        self.length
    }

    /// Family of the address.
    pub const fn family(self) -> Family {
        Family::of(self.address)
    }

    /// Returns this prefix with the host bits cleared.
    #[must_use]
    pub fn subnet(self) -> Self {
        let length = u32::from(self.length);
        let address = match self.address {
            IpAddr::V4(address) => {
                let mask = u32::MAX.checked_shl(32 - length).unwrap_or(0);
                IpAddr::V4((address.to_bits() & mask).into())
            }
            IpAddr::V6(address) => {
                let mask = u128::MAX.checked_shl(128 - length).unwrap_or(0);
                IpAddr::V6((address.to_bits() & mask).into())
            }
        };
        Self { address, length: self.length }
    }

    const fn host_length(address: IpAddr) -> u8 {
        match address {
            IpAddr::V4(_) => 32,
            IpAddr::V6(_) => 128,
        }
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.length)
    }
}

/// The resolved value of the `brd` or `broadcast` option, as sent to the kernel in `IFA_BROADCAST`.
pub type Broadcast = Ipv4Addr;

/// The flag options of a virtual IP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressFlags {
    /// `home`: IPv6 mobility home address.
    pub home: bool,
    /// `-nodad`: enables IPv6 duplicate address detection, which is off by default.
    pub detect_duplicates: bool,
    /// `mngtmpaddr`: template for temporary addresses (IPv6).
    pub mngtmpaddr: bool,
    /// `noprefixroute`: the kernel adds no route for the prefix.
    pub noprefixroute: bool,
    /// `autojoin`: the kernel joins the multicast group of the address.
    pub autojoin: bool,
}

/// A virtual IP (VIP) with its options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualAddress {
    /// Address and prefix length. Without `/N` in the configuration, the prefix is /32 or /128.
    pub prefix: Prefix,
    /// `dev`: the interface to add the address to. `None` means the instance's interface.
    pub dev: Option<IfName>,
    /// `scope`: the address scope as the kernel numbers it (global 0, site 200, link 253, host 254). Always 0
    /// for IPv6.
    pub scope: u8,
    /// `brd`: broadcast address, IPv4 only.
    pub broadcast: Option<Broadcast>,
    /// `label`: interface label, at most 15 bytes, IPv4 only.
    pub label: Option<String>,
    /// `peer`: the other end of a point-to-point address, of the same family.
    pub peer: Option<IpAddr>,
    /// Flag options such as `noprefixroute`.
    pub flags: AddressFlags,
    /// `preferred_lft` in seconds. `u32::MAX` means forever, and 0 deprecates the address immediately.
    ///
    /// The default is 0 for an IPv6 /128 and forever otherwise.
    pub preferred_lifetime: u32,
    /// `no_track`: the instance ignores removal of the address and the state of its `dev`.
    pub no_track: bool,
    /// `use_vmac`, or the instance's `use_vmac_addr`: the address is added to a VMAC on top of its interface.
    pub on_vmac: bool,
}

impl VirtualAddress {
    /// The `preferred_lft` value `forever`.
    pub const FOREVER: u32 = u32::MAX;

    /// Creates a VIP on the instance's interface with default options.
    pub fn plain(prefix: Prefix) -> Self {
        let lone_ipv6 = prefix.family() == Family::V6 && prefix.length() == 128;
        Self {
            prefix,
            dev: None,
            scope: 0,
            broadcast: None,
            label: None,
            peer: None,
            flags: AddressFlags::default(),
            preferred_lifetime: if lone_ipv6 { 0 } else { Self::FOREVER },
            no_track: false,
            on_vmac: false,
        }
    }
}
