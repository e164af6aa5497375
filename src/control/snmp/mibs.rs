//! The root OIDs of the supported MIBs.

/// The root OID of KEEPALIVED-MIB, below Debian's enterprise number.
pub(super) const KEEPALIVED: [u32; 9] = [1, 3, 6, 1, 4, 1, 9586, 100, 5];

/// The root OID of VRRP-MIB (RFC 2787).
pub(super) const VRRP_V2: [u32; 7] = [1, 3, 6, 1, 2, 1, 68];

/// The root OID of VRRPV3-MIB (RFC 6527).
pub(super) const VRRP_V3: [u32; 7] = [1, 3, 6, 1, 2, 1, 207];

/// The root OIDs of all MIBs. Each is registered separately.
pub(super) const MIBS: [&[u32]; 3] = [&KEEPALIVED, &VRRP_V2, &VRRP_V3];
