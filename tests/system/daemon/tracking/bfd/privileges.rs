//! What the unprivileged BFD process needs privileges for: its socket buffers, scheduling, log file and dump.

use std::fs;
use std::os::unix::fs::MetadataExt as _;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use super::{UP_TIMEOUT, bfd_process, block, wait_until_listening, wait_until_up};
use crate::daemon::process::settings::{proc_field, scheduling};
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::seccomp::lacking;

/// Capability numbers, which are their bits in `CapEff`.
const NET_BIND_SERVICE: u32 = 10;
const NET_RAW: u32 = 13;
const IPC_LOCK: u32 = 14;
/// Keeps a session up while a loaded host stalls one of its processes.
const TOLERANT: &str = "multiplier 10\nmin_rx 500\nmin_tx 500";

#[test]
fn the_bfd_process_works_without_privileges() {
    fails_in_keepalived("the_bfd_process_works_without_privileges", || {
        let lab = Lab::new(2);
        // Only root can enter this directory.
        let logs = TempDir::new().unwrap();
        let configuration = |global: &str, more: &str| {
            format!("global_defs {{\nbfd_priority -5\n{global}\n}}\n{}{more}", block("a", 2, false, TOLERANT))
        };
        let option = format!("--log-file={}/daemon.log", logs.path().display());
        let ours = lab.host(1).start_with(Program::Subject, &configuration("", ""), &[&option]);
        let theirs = lab.host(2).start(Program::Subject, &block("a", 1, false, TOLERANT));
        wait_until_up(&lab, &[&ours, &theirs], &["a"]);
        let first = bfd_process(&ours).unwrap();
        assert_ne!(proc_field(first, "status", "Uid"), "0 0 0 0");
        assert_eq!(scheduling(first)[0], "-5");

        let log = logs.path().join("daemon_bfd.log");
        let is_logged = |text| fs::read_to_string(&log).is_ok_and(|lines| lines.contains(text));
        lab.wait(UP_TIMEOUT, "the log file is written", || is_logged("(a) Entering Up"));
        fs::rename(&log, logs.path().join("rotated")).unwrap();
        kill(first, Signal::SIGUSR1).unwrap();
        lab.wait(UP_TIMEOUT, "the log file is reopened", || is_logged("Printing BFD data"));
        let dump = ours.directory().join("keepalived_bfd.data");
        lab.wait(UP_TIMEOUT, "the dump is written", || dump.exists());
        assert!(fs::read_to_string(&dump).unwrap().contains("10.0.0.2"));
        assert_eq!(fs::metadata(&dump).map(|file| (file.uid(), file.mode() & 0o777)).unwrap(), (0, 0o600));

        // The IPv6 session needs a second receive socket, and only a new process can run without the filter.
        ours.write_configuration(&configuration("seccomp off", &block("b", 9, true, "")));
        ours.signal(Signal::SIGHUP);
        lab.wait(UP_TIMEOUT, "the process is replaced", || {
            bfd_process(&ours).is_some_and(|pid| pid != first)
        });
        let sockets = || ours.host().output("ss -uanm sport = :3784");
        lab.wait(UP_TIMEOUT, "both buffers are enlarged", || sockets().matches("rb8388608").count() == 2);
        assert_eq!([theirs.count_log("Entering Down"), ours.count_log("ended unexpectedly")], [0, 0]);
    });
}

#[test]
fn the_bfd_process_keeps_the_capabilities_that_the_host_requires() {
    fails_in_keepalived("the_bfd_process_keeps_the_capabilities_that_the_host_requires", || {
        // Before Linux 5.7, `SO_BINDTODEVICE` fails like this without `CAP_NET_RAW`.
        let old_kernel = lacking("[('setsockopt', {1: 1, 2: 25}, 'EPERM')]");
        let raise_ports = r#"echo 5000 >/proc/sys/net/ipv4/ip_unprivileged_port_start && exec "$@""#;
        for (wrapper, global, capability) in [
            (&old_kernel[..], "", NET_RAW),
            (&["sh", "-c", raise_ports, "sh"][..], "", NET_BIND_SERVICE),
            (&["env"][..], "bfd_no_swap", IPC_LOCK),
        ] {
            let lab = Lab::new(1);
            let text = format!("global_defs {{\n{global}\n}}\n{}", block("a", 2, false, ""));
            let node = lab.host(1).start_wrapped(wrapper, Program::Subject, &text);
            let field = |name| bfd_process(&node).map(|pid| proc_field(pid, "status", name));
            wait_until_listening(&lab, &node);
            let kept = u64::from_str_radix(&field("CapEff").unwrap(), 16).unwrap();
            // The kernel that runs this test may itself require `CAP_NET_RAW`.
            assert!(
                [1 << capability, 1 << capability | 1 << NET_RAW].contains(&kept),
                "{kept:x} {wrapper:?}"
            );
        }
    });
}
