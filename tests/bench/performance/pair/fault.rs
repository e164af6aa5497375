//! The parts of a host's pause that the benchmarks share.

use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::process::Command;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use vrrpd_test_support::lan::Host;

/// The frames for a paused virtual machine wait in its tap device. These arguments of `tbf` imitate that.
pub(crate) const HOLDING_QUEUE: &str = "rate 8bit burst 1600";
pub(crate) const PASSING_QUEUE: &str = "rate 10gbit burst 1000000";

/// Sets the queue of a switch port, in the namespace of the calling thread. [`fill_queue`] must follow.
pub(crate) fn shape_port(port: &str, limits: &str) -> io::Result<()> {
    let arguments = format!("qdisc replace dev {port} root tbf {limits} limit 1000000");
    crate::run(Command::new("tc").args(arguments.split(' ')))
}

/// Sends two frames, which use up the tokens of a slow queue, and wake a fast one. A broadcast needs no ARP.
pub(crate) fn fill_queue(sender: &Host) -> io::Result<()> {
    let filler = sender.inside(|| UdpSocket::bind((sender.address(), 0)))?;
    filler.set_broadcast(true)?;
    for _ in 0..2 {
        filler.send_to(&[0; 1400], (Ipv4Addr::BROADCAST, 9))?;
    }
    Ok(())
}

/// Returns rules that drop all frames from a switch port, because the kernel behind it is not paused.
pub(crate) fn frame_filter(port: &str) -> String {
    format!(
        "table netdev pause {{ chain frames {{ type filter hook ingress device {port} priority 0; drop; }}; }}"
    )
}

pub(crate) fn signal(processes: &[Pid], signal: Signal) -> io::Result<()> {
    for &pid in processes {
        match kill(pid, signal) {
            // A health check may have exited since the processes were listed.
            Ok(()) | Err(Errno::ESRCH) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
