//! A daemon that runs allocates nothing for the adverts that it sends and hears: its whole worker, with the event loop,
//! the timer, the sockets and the reports.
//!
//! This program is the daemon too, as the examples are, with an allocator that counts. The worker tells its count each
//! second, so that what a start allocates plays no part.
#![allow(clippy::unwrap_used, clippy::panic)]

use std::alloc::System;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::thread;
use std::time::Duration;

use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};
use vrrpd_test_support::command::{exit_code, say};
use vrrpd_test_support::lan::observer::Observer;
use vrrpd_test_support::lan::{self, Daemon};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Instances of each kind; each sends an advert a second.
const EACH: usize = 12;
/// Seconds after which everything has the size that it keeps: the second burst of announcements is out, over IPv6 too.
const WARM_UP: usize = 5;
/// Seconds that are measured; in the middle of them a worker that signs adverts reports to its supervisor.
const MEASURED: usize = 8;
/// Kinds whose adverts the observer knows: IPv4 without an authentication header.
const SEEN: usize = 3;
const LIMIT: Duration = Duration::from_secs(60);
/// How the worker begins the lines that tell its count.
const COUNTED: &str = "allocations of the worker: ";

/// Further lines of the instances of each kind.
const KINDS: [(&str, u8, &str); 6] = [
    ("VRRPv3", 3, ""),
    ("VRRPv3 over IPv6", 3, ""),
    ("PASS", 2, "authentication {\n auth_type PASS\n auth_pass secret1\n }\n"),
    ("AH", 2, "authentication {\n auth_type AH\n auth_pass secret\n }\n"),
    ("VRRPv2 with HMAC", 2, HMAC),
    ("VRRPv3 with HMAC over IPv6", 3, HMAC),
];
const HMAC: &str = "auth_hmac {\n key 7 0123456789abcdef0123456789abcdef\n active_key 7\n }\n";

fn main() -> ExitCode {
    if !vrrpd::daemon::has_role() {
        return match lan::daemon_arguments() {
            Some(arguments) => vrrpd::main(arguments),
            None => exit_code("allocations", a_running_daemon_allocates_nothing_for_its_adverts()),
        };
    }
    thread::spawn(|| {
        loop {
            thread::sleep(Duration::from_secs(1));
            let _closed = writeln!(io::stderr(), "{COUNTED}{}", ALLOCATOR.stats().allocations);
        }
    });
    vrrpd::main(std::env::args_os())
}

fn a_running_daemon_allocates_nothing_for_its_adverts() -> io::Result<()> {
    let hosts = lan::two_hosts()?;
    let directory = tempfile::tempdir()?;
    let observer = Observer::new(&hosts[0])?;
    let start = |node: usize, priority| {
        Daemon::start_embedded(&hosts[node], directory.path(), &configuration(priority))
    };
    let daemons = [start(0, 200)?, start(1, 100)?];
    let mut counts = Vec::new();
    for seconds in [WARM_UP, MEASURED] {
        for _ in 0..seconds * EACH * SEEN {
            observer.wait(LIMIT, |what| what.is_advert_of(&hosts[0]))?;
        }
        counts.push([counted(&daemons[0])?, counted(&daemons[1])?]);
    }
    let adverts = MEASURED * EACH * KINDS.len();
    for (role, of) in ["sent", "heard"].into_iter().enumerate() {
        let more = counts[1][role] - counts[0][role];
        say(&format!("{more} allocations for {adverts} adverts {of}"))?;
        assert!(more * 2 < adverts, "an advert that is {of} allocates");
    }
    Ok(())
}

/// The last count that the worker told.
fn counted(daemon: &Daemon<'_>) -> io::Result<usize> {
    let log = daemon.log();
    let count = log.lines().rev().find_map(|line| line.strip_prefix(COUNTED)?.parse().ok());
    count.ok_or_else(|| io::Error::other(format!("the worker did not tell its count:\n{log}")))
}

fn configuration(priority: u8) -> String {
    let mut text = String::from("global_defs {\n vrrp_garp_master_delay 1\n}\n");
    for (kind, (name, version, more)) in KINDS.into_iter().enumerate() {
        for vrid in (kind * EACH + 1)..=(kind * EACH + EACH) {
            let address = if name.ends_with("IPv6") {
                format!("fe80::1:{vrid}/64")
            } else {
                format!("10.0.1.{vrid}/32")
            };
            write!(
                text,
                "vrrp_instance V{vrid} {{\n interface eth0\n version {version}\n virtual_router_id {vrid}\n \
                 priority {priority}\n advert_int 1\n {more}virtual_ipaddress {{\n {address}\n }}\n}}\n"
            )
            .unwrap();
        }
    }
    text
}
