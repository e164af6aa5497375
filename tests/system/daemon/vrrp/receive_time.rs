//! A backup counts its timers from the arrival of an advert, even if it is preempted while it reads the packet.

use std::process::{Command, Stdio};

use crate::harness::bench::{Bench, HIGHEST, START, SUBJECT};
use crate::harness::node::Program;
use crate::harness::notifier::Lines;
use crate::harness::protocol::{LOW, Protocol};

#[test]
fn a_delay_before_priority_0_is_read_does_not_make_the_takeover_early() {
    let bench = Bench::new(Protocol::V2);
    let node = bench.start_at(SUBJECT, Program::Vrrpd, LOW, &[]);
    node.wait_for_log("Entering BACKUP STATE");
    let mut strace = Command::new("strace");
    strace.args(["-e", "trace=recvmsg", "-e", "inject=recvmsg:delay_enter=30ms"]);
    strace.args(["-p", &node.worker().unwrap().to_string()]).stderr(Stdio::piped());
    let mut strace = strace.spawn().expect("strace is installed");
    let trace = Lines::default();
    trace.follow(strace.stderr.take().unwrap(), &bench.lab.notifier);
    bench.lab.wait(START, "strace delays the reads", || {
        bench.advertise(&bench.advert(HIGHEST), 1);
        trace.text().contains("DELAYED")
    });

    bench.send(&bench.advert(0));
    bench.assert_advertises(bench.last_sent(), Protocol::V2.skew(LOW), "the takeover");
    node.kill();
    strace.wait().unwrap();
}
