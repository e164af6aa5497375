//! `check_speed [--all]`: CPU time and peak memory of `vrrpd --check-config` and `keepalived -t`, for 10 to
//! 50,000 instances.
//!
//! Needs root. keepalived reads the largest file only with `--all`, because that takes at least half a
//! minute.
#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark prints its results and fails by panicking"
)]

use std::ffi::OsString;
use std::fmt::Write;
use std::fs;
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use nix::sys::resource::{UsageWho, getrusage};
use vrrpd_test_support::keepalived;
use vrrpd_test_support::namespace::enter_new_network;

use crate::contestant::vrrpd;

/// Number of VRRP instances in each benchmark configuration. Every instance has five VIPs.
const SIZES: [u32; 4] = [10, 1_000, COMPARED, LARGE];
/// Number of instances at which the benchmark's CPU time and memory targets are evaluated.
const COMPARED: u32 = 10_000;
/// Number of instances in the largest benchmark configuration. keepalived reads it only once, and only with `--all`.
const LARGE: u32 = 50_000;
/// Number of times that the benchmark checks each configuration file; the fastest run is reported.
const RUNS: usize = 3;
/// Benchmark targets: the highest ratios of vrrpd's CPU time and memory to keepalived's, at [`COMPARED`] instances.
const TARGET_RATIOS: (f64, f64) = (0.1, 1.0);
/// Benchmark option that measures keepalived on the largest configuration too, which is skipped by default.
pub(crate) const ALL: &str = "--all";
/// Internal option that runs a command and prints its resource usage.
pub(crate) const MEASURE: &str = "--measure";

/// CPU time and peak memory of one run.
#[derive(Clone, Copy)]
struct Cost {
    seconds: f64,
    megabytes: f64,
}

pub(crate) fn run(all: bool) -> io::Result<()> {
    // Keep the programs away from this machine's network.
    enter_new_network();
    let (vrrpd, keepalived) = (vrrpd()?, keepalived::path()?);
    let directory = tempfile::tempdir().unwrap();
    println!("             vrrpd --check-config        keepalived -t          our share of");
    println!("instances      CPU s    peak MB       CPU s    peak MB      CPU    memory");
    let mut ours_by_size = Vec::new();
    let mut share = None;
    for instances in SIZES {
        let file = directory.path().join(format!("{instances}.conf"));
        fs::write(&file, configuration(instances)).unwrap();
        let ours = best(RUNS, &[vrrpd.clone().into(), "--check-config".into(), file.clone().into()]);
        ours_by_size.push((instances, ours));
        print!("{instances:9} {:10.3} {:10.1}", ours.seconds, ours.megabytes);
        if instances == LARGE && !all {
            println!("    (with `{ALL}`: half a minute or more)");
            continue;
        }
        let runs = if instances < LARGE { RUNS } else { 1 };
        let theirs = best(runs, &keepalived_command(&keepalived, &file, directory.path()));
        let of_theirs = (ours.seconds / theirs.seconds, ours.megabytes / theirs.megabytes);
        println!(
            "  {:10.3} {:10.1} {:8.3} {:9.2}",
            theirs.seconds, theirs.megabytes, of_theirs.0, of_theirs.1
        );
        if instances == COMPARED {
            share = Some(of_theirs);
        }
    }
    summary(share.unwrap(), &ours_by_size);
    Ok(())
}

/// Prints whether the benchmark met its CPU time and memory targets, and how both grow with the number of instances.
fn summary(share: (f64, f64), ours: &[(u32, Cost)]) {
    let label = |good: bool| if good { "reached" } else { "MISSED" };
    let (cpu, memory) = TARGET_RATIOS;
    println!(
        "at most {cpu} of keepalived's CPU time at {COMPARED}: {:.3}, {}",
        share.0,
        label(share.0 <= cpu)
    );
    println!("at most {memory} of its memory at {COMPARED}: {:.2}, {}", share.1, label(share.1 <= memory));
    let [.., (few, small), (many, large)] = ours else { return };
    let (few, many) = (f64::from(*few), f64::from(*many));
    // Subtract the fixed cost, approximated by the smallest file.
    let fixed = ours[0].1;
    let per = |cost: &Cost, count: f64| {
        ((cost.seconds - fixed.seconds) / count, (cost.megabytes - fixed.megabytes) / count)
    };
    let (small, large) = (per(small, few), per(large, many));
    println!(
        "an instance of {many} costs {:.2} times the CPU time and {:.2} times the memory of one of {few}; \
         linear growth is 1",
        large.0 / small.0,
        large.1 / small.1
    );
}

/// Returns a configuration with up to 255 instances per VLAN. The VLAN interfaces need not exist.
fn configuration(instances: u32) -> String {
    let mut text = String::from("global_defs {\n    router_id node1\n    dynamic_interfaces\n}\n\n");
    for index in 0..instances {
        let (vlan, vrid) = (index / 255, index % 255 + 1);
        writeln!(text, "vrrp_instance VI_{index} {{").unwrap();
        writeln!(text, "    state BACKUP\n    interface vlan{vlan}\n    virtual_router_id {vrid}").unwrap();
        text.push_str("    priority 100\n    version 3\n    advert_int 0.5\n    virtual_ipaddress {\n");
        for number in index * 5..index * 5 + 5 {
            let [_, high, middle, low] = number.to_be_bytes();
            // With a shorter prefix, some of these would get a warning as network or broadcast addresses.
            writeln!(text, "        10.{high}.{middle}.{low}/32").unwrap();
        }
        text.push_str("    }\n}\n\n");
    }
    text
}

fn keepalived_command(keepalived: &Path, file: &Path, directory: &Path) -> Vec<OsString> {
    let mut command = vec![keepalived.into(), "-t".into(), "-f".into(), file.into()];
    for (option, name) in [("-p", "pid"), ("-r", "vrrp"), ("-c", "checkers")] {
        command.extend([option.into(), directory.join(name).into()]);
    }
    command
}

/// Runs `command` several times and returns the cost of the run with the least CPU time.
fn best(runs: usize, command: &[OsString]) -> Cost {
    let runs = (0..runs).map(|_| {
        // `getrusage` combines all children of a process, so each run needs its own parent.
        let this = std::env::current_exe().unwrap();
        let output = Command::new(this).args(["--bench", MEASURE]).args(command).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let mut numbers = text.split_whitespace().map(|word| word.parse().unwrap());
        let status: f64 = numbers.next().unwrap();
        assert!(status == 0.0, "{command:?} exited with status {status}");
        Cost { seconds: numbers.next().unwrap(), megabytes: numbers.next().unwrap() }
    });
    runs.min_by(|one, other| f64::total_cmp(&one.seconds, &other.seconds)).unwrap()
}

/// Runs `command` and prints its exit status, CPU seconds and peak memory in MB.
pub(crate) fn measure(command: &[&str]) -> io::Result<()> {
    let mut child = Command::new(command[0]);
    let status = child.args(&command[1..]).stdout(Stdio::null()).stderr(Stdio::null()).status().unwrap();
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).unwrap();
    let seconds = [usage.user_time(), usage.system_time()]
        .map(|time| time.tv_sec() as f64 + time.tv_usec() as f64 / 1e6);
    let peak = usage.max_rss() as f64 / 1024.0;
    println!("{} {} {peak}", status.code().unwrap_or(-1), seconds[0] + seconds[1]);
    Ok(())
}
