//! A view of the address list in a received advert.

use std::fmt::Write as _;
use std::net::IpAddr;

use vrrpd_model::units::Family;

/// The virtual addresses in a received advert, in the sender's order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listing<'a> {
    family: Family,
    bytes: &'a [u8],
}

impl<'a> Listing<'a> {
    /// Creates a view of the IP addresses packed in `bytes`. An incomplete last address is ignored.
    pub(super) fn new(family: Family, bytes: &'a [u8]) -> Self {
        Self { family, bytes }
    }

    /// Returns the number of virtual addresses that the advert lists.
    pub fn count(&self) -> usize {
        self.bytes.len() / self.family.address_len()
    }

    /// Iterates over the virtual addresses that the advert lists.
    pub fn iter(&self) -> impl Iterator<Item = IpAddr> + use<'a> {
        let Self { family, bytes } = *self;
        bytes.chunks_exact(family.address_len()).filter_map(move |bytes| match family {
            Family::V4 => <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from),
            Family::V6 => <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from),
        })
    }
}

/// Formats addresses for a log line: the first eight, and a count of the rest.
pub fn format_addresses(mut addresses: impl Iterator<Item = IpAddr>) -> String {
    const SHOWN: usize = 8;
    let mut text = String::new();
    for address in addresses.by_ref().take(SHOWN) {
        let comma = if text.is_empty() { "" } else { ", " };
        let _infallible = write!(text, "{comma}{address}");
    }
    match addresses.count() {
        0 if text.is_empty() => "none".to_owned(),
        0 => text,
        more => format!("{text} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_takes_no_more_than_a_line() {
        let list = |count: u8| (0..count).map(|last| IpAddr::from([10, 0, 0, last]));
        assert_eq!(format_addresses(list(0)), "none");
        assert_eq!(format_addresses(list(2)), "10.0.0.0, 10.0.0.1");
        assert!(format_addresses(list(8)).ends_with(", 10.0.0.7"));
        assert!(format_addresses(list(255)).ends_with(", 10.0.0.7 and 247 more"));
    }
}
