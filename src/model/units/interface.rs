//! Interface indexes, interface names and MAC addresses.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// A kernel interface index. Never 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IfIndex(u32);

impl IfIndex {
    /// Creates an interface index. Returns `None` for 0, which the kernel uses for "no interface".
    pub const fn new(index: u32) -> Option<Self> {
        if index == 0 { None } else { Some(Self(index)) }
    }

    /// Returns the raw interface index.
    pub const fn get(self) -> u32 {
        self.0
    }
}

/// An interface name: 1 to 15 bytes without `/`, `:` or white space (`IFNAMSIZ`).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct IfName(Arc<str>);

impl IfName {
    /// Maximum length of an interface name in bytes.
    pub const MAX: usize = 15;

    /// Creates an interface name. Returns `None` if the kernel would reject it.
    pub fn new(name: &str) -> Option<Self> {
        let fits = (1..=Self::MAX).contains(&name.len()) && name != "." && name != "..";
        let clean = !name.contains(|c: char| c == '/' || c == ':' || c.is_ascii_whitespace() || c == '\0');
        (fits && clean).then(|| Self(name.into()))
    }

    /// Returns the name as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for IfName {
    type Error = String;
    fn try_from(name: String) -> Result<Self, Self::Error> {
        Self::new(&name).ok_or_else(|| format!("`{name}` is not a valid interface name"))
    }
}

impl From<IfName> for String {
    fn from(name: IfName) -> Self {
        name.as_str().to_owned()
    }
}

impl fmt::Display for IfName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for IfName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// An Ethernet address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MacAddr(pub [u8; 6]);

impl MacAddr {
    /// The Ethernet broadcast address, `ff:ff:ff:ff:ff:ff`.
    pub const BROADCAST: Self = Self([0xff; 6]);
}

impl fmt::Display for MacAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c, d, e, g] = self.0;
        write!(f, "{a:02x}:{b:02x}:{c:02x}:{d:02x}:{e:02x}:{g:02x}")
    }
}

impl fmt::Debug for MacAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_the_kernel_refuses_are_refused() {
        for bad in ["", ".", "..", "a/b", "a:0", "a b", "abcdefghijklmnop"] {
            assert_eq!(IfName::new(bad), None, "{bad:?}");
        }
        for good in ["eth0", "vrrp.51", "abcdefghijklmno", "br-é"] {
            assert_eq!(IfName::new(good).map(String::from).as_deref(), Some(good));
        }
    }
}
