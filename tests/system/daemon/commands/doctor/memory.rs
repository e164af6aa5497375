//! `vrrpd doctor` notes a VRRP process that may not lock its code.

use super::site::Report;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::Protocol;

/// Starts a daemon through the command `wrapper`. Returns whether `vrrpd doctor` has the note.
fn has_note(wrapper: &str) -> bool {
    let lab = Lab::new(1);
    let wrapper: Vec<&str> = wrapper.split(' ').collect();
    let node = lab.host(1).start_wrapped(&wrapper, Program::Vrrpd, &Protocol::V3.configuration(1, 255, &[]));
    wait_for_vip(&lab, &node, Protocol::V3);

    let report = Report::beside(&node);
    assert_eq!(report.status, Some(0), "{}", report.json);
    report.json.to_string().contains("cannot lock its code")
}

#[test]
fn a_limit_on_locked_memory_is_noted_unless_the_daemon_has_cap_ipc_lock() {
    // The limit allows some of the mappings.
    assert!(has_note("prlimit --memlock=8388608 setpriv --bounding-set=-ipc_lock"));
    assert!(!has_note("prlimit --memlock=8388608"));
}
