//! The length and comparison of VRRPv2 passwords, shared by `auth_type PASS` and `AH`.

/// Bytes of authentication data after the address list of an IPv4 VRRPv2 packet.
pub(super) const AUTH_DATA_LEN: usize = 8;

/// A VRRPv2 password, padded with zeros.
pub(super) type Password = [u8; AUTH_DATA_LEN];

/// Compares two byte arrays in constant time.
pub(super) fn constant_time_eq<const N: usize>(one: &[u8; N], other: &[u8; N]) -> bool {
    one.iter().zip(other).fold(0, |difference, (a, b)| difference | (a ^ b)) == 0
}
