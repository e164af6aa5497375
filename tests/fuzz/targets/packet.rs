//! Fuzzes the decoding and validation of VRRP packets, for an instance with arbitrary settings.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| vrrpd_proto::packet::invariants::hold(bytes));
