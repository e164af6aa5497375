//! A backup counts its timers from the arrival of an advert, even if it is preempted while it reads the packet.

use crate::harness::bench::{Bench, HIGHEST, START, SUBJECT};
use crate::harness::node::Program;
use crate::harness::protocol::{LOW, Protocol};
use crate::harness::strace::Strace;

#[test]
fn a_delay_before_priority_0_is_read_does_not_make_the_takeover_early() {
    let bench = Bench::new(Protocol::V2);
    let node = bench.start_at(SUBJECT, Program::Vrrpd, LOW, &[]);
    node.wait_for_log("Entering BACKUP STATE");
    let strace = Strace::delay(&node, "recvmsg", "delay_enter=30ms", &bench.lab.notifier);
    bench.lab.wait(START, "strace delays the reads", || {
        bench.advertise(&bench.advert(HIGHEST), 1);
        strace.has_delayed()
    });

    bench.send(&bench.advert(0));
    bench.assert_advertises(bench.last_sent(), Protocol::V2.skew(LOW), "the takeover");
    node.kill();
    strace.wait();
}
