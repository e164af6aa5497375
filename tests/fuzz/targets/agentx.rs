//! Fuzzes the AgentX requests that an SNMP master agent sends.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| vrrpd_control::agentx_invariants::hold(bytes));
