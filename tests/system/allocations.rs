//! Tests that the VRRP process allocates no memory to send and receive adverts, including its event loop and timer.
//!
//! This program is also the daemon under test, with a counting allocator. The VRRP process logs its count every second.
#![allow(clippy::unwrap_used, clippy::panic)]

use std::alloc::System;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use libtest_mimic::{Arguments, Trial};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};
use vrrpd_test_support::command::print_line;
use vrrpd_test_support::lan::observer::Observer;
use vrrpd_test_support::lan::{self, Daemon};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Number of VRRP instances for each [`Kind`]. Each instance sends one advert per second.
const EACH: usize = 12;
/// Warm-up time in seconds. By then the second burst of gratuitous ARP and neighbour advertisements has been
/// sent, so all buffers have their final size.
const WARM_UP: usize = 5;
/// Length of the measurement in seconds.
const MEASURED: usize = 8;
/// Number of consecutive seconds that must be free of allocations with `auth_hmac`. The VRRP process
/// allocates every ten seconds to send its replay protection state to the supervisor.
const BETWEEN_REPORTS: usize = 6;
const LIMIT: Duration = Duration::from_secs(60);
/// Prefix of the log lines with the allocation count.
const COUNTED: &str = "allocations of the worker: ";

/// A kind of instance: its name, its VRRP version and its additional configuration lines.
type Kind = (&'static str, u8, &'static str);

const WITHOUT_HMAC: [Kind; 4] = [
    ("VRRPv3", 3, ""),
    ("VRRPv3 over IPv6", 3, ""),
    ("PASS", 2, "authentication {\n auth_type PASS\n auth_pass secret1\n }\n"),
    ("AH", 2, "authentication {\n auth_type AH\n auth_pass secret\n }\n"),
];
const WITH_HMAC: [Kind; 2] = [("VRRPv2 with HMAC", 2, HMAC), ("VRRPv3 with HMAC over IPv6", 3, HMAC)];
const HMAC: &str = "auth_hmac {\n key 7 0123456789abcdef0123456789abcdef\n active_key 7\n }\n";

fn main() -> ExitCode {
    if !vrrpd::daemon::has_role() {
        return match lan::daemon_arguments() {
            Some(arguments) => vrrpd::main(arguments),
            None => {
                let test = || Ok(a_running_daemon_allocates_nothing_for_its_adverts()?);
                let tests = vec![Trial::test("a_running_daemon_allocates_nothing_for_its_adverts", test)];
                libtest_mimic::run(&Arguments::from_args(), tests).exit_code()
            }
        };
    }
    thread::spawn(|| {
        loop {
            thread::sleep(Duration::from_secs(1));
            let stats = ALLOCATOR.stats();
            let _closed = writeln!(io::stderr(), "{COUNTED}{}", stats.allocations + stats.reallocations);
        }
    });
    vrrpd::main(std::env::args_os())
}

fn a_running_daemon_allocates_nothing_for_its_adverts() -> io::Result<()> {
    let hosts = lan::two_hosts()?;
    // `is_advert_of` recognizes only IPv4 adverts without an authentication header.
    for (kinds, observed_kinds, quiet) in [(&WITHOUT_HMAC[..], 2, MEASURED), (&WITH_HMAC, 1, BETWEEN_REPORTS)]
    {
        let directory = tempfile::tempdir()?;
        let observer = Observer::new(&hosts[0])?;
        let start = |node: usize, priority| {
            Daemon::start_embedded(&hosts[node], directory.path(), &configuration(kinds, priority))
        };
        let daemons = [("MASTER", start(0, 200)?), ("BACKUP", start(1, 100)?)];
        let advertise_for = |seconds| {
            let mut adverts = 0..seconds * EACH * observed_kinds;
            adverts.try_for_each(|_| observer.wait(LIMIT, |seen| seen.is_advert_of(&hosts[0])).map(drop))
        };
        advertise_for(WARM_UP)?;
        let skipped = daemons.each_ref().map(|(_, daemon)| counts(daemon).len());
        // With HMAC, the measurement must span a whole period between two messages to the supervisor.
        let seconds = if quiet == MEASURED { MEASURED } else { 2 * MEASURED };
        for ((role, daemon), skipped) in daemons.iter().zip(skipped) {
            let deadline = Instant::now() + LIMIT;
            while counts(daemon).len() <= skipped + seconds {
                assert!(Instant::now() < deadline, "the {role} logs no counts:\n{}", daemon.log());
                advertise_for(1)?;
            }
            let counts = &counts(daemon)[skipped..][..=seconds];
            let per_second: Vec<usize> = counts.windows(2).map(|pair| pair[1] - pair[0]).collect();
            print_line(&format!(
                "{role}, {} adverts a second: allocations {per_second:?}",
                kinds.len() * EACH
            ))?;
            let is_quiet = per_second.windows(quiet).any(|run| run.iter().all(|count| *count == 0));
            assert!(is_quiet, "the {role} allocates for adverts:\n{}", daemon.log());
        }
    }
    Ok(())
}

/// The running totals of allocations that the VRRP process has logged, one per second.
fn counts(daemon: &Daemon<'_>) -> Vec<usize> {
    daemon.log().lines().filter_map(|line| line.strip_prefix(COUNTED)?.parse().ok()).collect()
}

fn configuration(kinds: &[Kind], priority: u8) -> String {
    let mut text = String::from("global_defs {\n vrrp_garp_master_delay 1\n}\n");
    for (kind, (name, version, more)) in kinds.iter().enumerate() {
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
