//! Fuzzes the configuration's line reader: every byte of a logical line must have a source position.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| vrrpd_config::invariants::lines_have_places(bytes));
