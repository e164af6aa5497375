//! Tests that a higher-priority node which starts later preempts the master, unless it has `nopreempt`.

use std::time::Duration;

use crate::harness::capture::Capture;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::pair::{EARLY, SLACK, SubjectIs, wait_for_vip};
use crate::harness::protocol::{HIGH, LOW, Protocol};

/// Allowance for a daemon's startup, before its timers run.
const START: Duration = Duration::from_secs(2);

macro_rules! in_both_roles {
    ($($module:ident: $protocol:ident $role:ident,)*) => {$(
        mod $module {
            use crate::harness::{pair::SubjectIs::$role, protocol::Protocol::$protocol};

            #[test]
            fn a_higher_priority_that_starts_later_takes_over() {
                super::preempt($protocol, $role);
            }

            #[test]
            fn with_nopreempt_a_higher_priority_waits_until_the_master_is_gone() {
                super::no_preemption($protocol, $role);
            }
        }
    )*};
}

in_both_roles! {
    v2_subject_is_master: V2 Master,
    v2_subject_is_backup: V2 Backup,
    v3_subject_is_master: V3 Master,
    v3_subject_is_backup: V3 Backup,
    v3_ipv6_subject_is_master: V3Ipv6 Master,
    v3_ipv6_subject_is_backup: V3Ipv6 Backup,
}

fn preempt(protocol: Protocol, subject: SubjectIs) {
    let (lab, low, high, capture) = low_priority_first(protocol, subject, &[]);
    let due = protocol.master_down(HIGH);
    lab.wait(due + START, "the higher-priority node has the address", || high.has_address(protocol.vip()));
    let took = high.uptime();
    assert!(took + EARLY >= due, "{took:?} after its start, before its down time of {due:?}");
    lab.wait(SLACK, "the lower-priority node gives way", || !low.has_address(protocol.vip()));
    let settled = || high.has_address(protocol.vip()) && !low.has_address(protocol.vip());
    lab.assert_holds(protocol.interval() * 2, "the higher-priority node alone holds the VIP", settled);

    let frames = capture.frames();
    frames.assert_valid(protocol);
    let first = frames.of(1).next().expect("the higher-priority node advertises").at;
    let after = frames.of(2).filter(|advert| advert.at > first + Duration::from_millis(200)).count();
    assert_eq!(after, 0, "the lower-priority node still advertises: {frames:#?}");
    assert!(
        frames.of(2).all(|advert| advert.priority == LOW),
        "a preempted master sends no priority 0: {frames:#?}"
    );
}

fn no_preemption(protocol: Protocol, subject: SubjectIs) {
    let (lab, low, high, _capture) = low_priority_first(protocol, subject, &["nopreempt"]);
    lab.wait(START, "the higher-priority node is BACKUP", || high.count_log("Entering BACKUP STATE") > 0);
    let waits = || low.has_address(protocol.vip()) && !high.has_address(protocol.vip());
    lab.assert_holds(protocol.master_down(HIGH) * 3 / 2, "the lower-priority node keeps the VIP", waits);

    low.kill();
    let due = protocol.master_down(HIGH) + SLACK;
    lab.wait(due, "the higher-priority node has the address", || high.has_address(protocol.vip()));
}

/// Starts the lower-priority node 2, waits until it is MASTER, and then starts the higher-priority node 1.
fn low_priority_first(protocol: Protocol, subject: SubjectIs, lines: &[&str]) -> (Lab, Node, Node, Capture) {
    let lab = Lab::new(2);
    let capture = Capture::start(&lab);
    let [one, two] = subject.programs();
    let low = lab.host(2).start(two, &protocol.configuration(2, LOW, &[]));
    wait_for_vip(&lab, &low, protocol);
    let high = lab.host(1).start(one, &protocol.configuration(1, HIGH, lines));
    (lab, low, high, capture)
}
