//! The Internet checksum (RFC 1071), with and without the pseudo-headers of IPv4 and IPv6.

use std::net::IpAddr;

/// IP protocol number of VRRP.
pub(super) const VRRP: u8 = 112;

/// An unfolded ones' complement sum of big-endian 16-bit words. An odd last byte is the high half of a word.
#[derive(Clone, Copy, Default)]
pub(super) struct Sum(u64);

impl Sum {
    /// Adds `bytes` to the checksum. Only the last slice that is added may have an odd length.
    #[inline]
    pub(super) fn add(mut self, bytes: &[u8]) -> Self {
        // Adding 32 bits at a time gives the same result after folding.
        let (fours, rest) = bytes.as_chunks::<4>();
        for four in fours {
            self.0 += u64::from(u32::from_be_bytes(*four));
        }
        if !rest.is_empty() {
            self.0 += rest.iter().zip([8, 0, 8]).map(|(byte, shift)| u64::from(*byte) << shift).sum::<u64>();
        }
        self
    }

    /// Adds the pseudo-header of a VRRP message of `len` bytes (RFC 8200 §8.1; for IPv4, the common reading
    /// of RFC 5798). Addresses of different families give a meaningless but harmless result.
    #[inline]
    pub(super) fn pseudo_header(self, source: IpAddr, destination: IpAddr, len: usize) -> Self {
        Self(self.address(source).address(destination).0 + len as u64 + u64::from(VRRP))
    }

    #[inline]
    fn address(self, address: IpAddr) -> Self {
        match address {
            IpAddr::V4(address) => Self(self.0 + u64::from(address.to_bits())),
            IpAddr::V6(address) => self.add(&address.octets()),
        }
    }

    /// Whether the summed data contains a correct checksum.
    pub(super) fn is_valid(self) -> bool {
        self.folded() == 0xffff
    }

    /// Folds the sum into 16 bits. The result is 0xffff for data that contains a correct checksum.
    fn folded(self) -> u16 {
        let mut sum = self.0;
        while sum > 0xffff {
            sum = (sum & 0xffff) + (sum >> 16);
        }
        u16::try_from(sum).unwrap_or(u16::MAX)
    }

    /// Returns the Internet checksum of the summed data: the complement of the sum folded to 16 bits.
    pub(super) fn checksum(self) -> u16 {
        !self.folded()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_of_rfc_1071() {
        let sum = Sum::default().add(&[0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7]);
        assert_eq!(sum.folded(), 0xddf2);
    }

    #[test]
    fn an_odd_byte_is_the_high_half() {
        assert_eq!(Sum::default().add(&[0x12]).folded(), 0x1200);
    }
}
