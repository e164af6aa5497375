//! The benchmarks that compare vrrpd with keepalived in `docs/performance.md` and `docs/dev/benchmarks.md`.
//!
//! `cargo bench --bench performance -- BENCHMARK [ARGUMENT...]` runs one benchmark; each module describes its
//! arguments. Without a benchmark, all of them run on the `dist` build, and `quick` selects a subset that omits
//! the scorecard, client outages, broken connections, failures and hiccups, the largest configurations, busy hosts, scripts, load
//! balancing, BFD and probes.
//!
//! `KEEPALIVED` and `VRRPD` name the programs to compare. The defaults are the keepalived in `PATH` and the vrrpd that
//! cargo built for this benchmark. Most benchmarks need root or unprivileged user namespaces.

mod balancing;
mod bar_chart;
mod busy;
mod check_speed;
mod connections;
mod contestant;
mod daemons;
mod footprint;
mod guest;
mod latency;
mod load;
mod outage;
mod pair;
mod probes;
mod reaction;
mod rounds;
mod scorecard;
mod scripts;
mod sessions;
mod steady;
mod table;
mod waiting;

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::str::FromStr;
use std::time::Duration;

use vrrpd_test_support::command::{bench_main, print_line};
use vrrpd_test_support::keepalived;

use crate::connections::{accept_rate, failover, long, many};
use crate::rounds::ROUNDS;

const USAGE: &str = "usage: cargo bench --bench performance -- [quick | scorecard [ipv6] [EVENT...] | pair_memory [FILE] | \
    outage [variants] [ROUNDS] | \
    connections [variants] [NAME...] [MOVES] | connections many [ROUNDS] | connections long | \
    accept_rate [ROUNDS] | waiting | failover [NAME...] [RUNS] | hiccups [NAME...] [COUNT] | \
    steady [quick] [here] [ROUNDS] | latency [RUNS] | busy [ROUNDS] | reaction [RUNS] | scripts [ROUNDS] | \
    daemons [ROUNDS] | footprint [quick] | reloads [ROUNDS] | check_speed [--all] | balancing [ROUNDS] | \
    sessions [SECONDS] | probes [SECONDS]]";

/// The benchmarks of the documentation, each with its arguments. They are run when none is named, with fewer rounds
/// than on their own, so that they take less than two hours.
const ALL: &[&str] = &[
    "scorecard",
    "pair_memory",
    "outage",
    "outage variants",
    "connections",
    "connections variants 2",
    "connections many 3",
    "connections long",
    "accept_rate",
    "waiting",
    "failover",
    "hiccups",
    "hiccups proxy-pause 4s 6s 9s 20",
    "balancing",
    "daemons 1",
    "steady here 3",
    "reloads 3",
    "scripts 3",
    "latency",
    "reaction",
    "footprint quick",
    "check_speed",
    "sessions 10",
    "probes 15",
    "busy 1",
];
/// The benchmarks, each with its arguments, that are run when `quick` is given.
const QUICK: &[&str] = &["steady quick", "latency 5", "reaction 5", "footprint quick", "check_speed"];

fn main() -> ExitCode {
    bench_main("performance", |arguments| match arguments {
        [] => run_all(ALL),
        ["quick"] => run_all(QUICK),
        ["scorecard", arguments @ ..] => scorecard::run(arguments),
        [scorecard::TRIAL, scenario] => scorecard::trial_main(scenario),
        ["pair_memory"] => scorecard::memory::run(None),
        ["pair_memory", file] => scorecard::memory::run(Some(file)),
        [scorecard::memory::TRIAL, scenario] => scorecard::memory::trial_main(scenario),
        ["outage", "variants", rounds @ ..] => outage::run_variants(number_or(rounds, 1)?),
        ["outage", rounds @ ..] => outage::run(number_or(rounds, 3)?),
        [outage::TRIAL, scenario] => outage::trial_main(scenario),
        ["connections", "many", rounds @ ..] => many::run(number_or(rounds, ROUNDS)?),
        [many::TRIAL, size] => many::trial_main(size),
        ["connections", "long"] => long::run(),
        ["connections", arguments @ ..] => {
            let (names, moves) = names_and_count(arguments, 20)?;
            connections::run(&names, moves)
        }
        [connections::TRIAL, scenario] => connections::trial_main(scenario),
        ["accept_rate", rounds @ ..] => accept_rate::run(number_or(rounds, ROUNDS)?),
        [accept_rate::TRIAL, setup] => accept_rate::trial_main(setup),
        ["waiting"] => waiting::run(),
        [waiting::TRIAL, scenario] => waiting::trial_main(scenario),
        ["failover", arguments @ ..] => {
            let (names, runs) = names_and_count(arguments, 10)?;
            failover::run(&names, runs)
        }
        ["hiccups", arguments @ ..] => {
            let (names, count) = names_and_count(arguments, 100)?;
            failover::run_hiccups(&names, count)
        }
        [failover::TRIAL, scenario] => failover::trial_main(scenario),
        ["steady", arguments @ ..] => {
            let (options, rounds): (Vec<_>, Vec<_>) =
                arguments.iter().partition(|argument| ["quick", "here"].contains(argument));
            let (quick, here) = (options.contains(&"quick"), options.contains(&"here"));
            steady::run(quick, here, number_or(&rounds, if here && !quick { ROUNDS } else { 1 })?)
        }
        ["reloads", rounds @ ..] => steady::run_reloads(number_or(rounds, ROUNDS)?),
        ["latency", runs @ ..] => latency::run(number_or(runs, 20)?),
        ["busy", rounds @ ..] => latency::run_busy(number_or(rounds, ROUNDS)?),
        ["scripts", rounds @ ..] => scripts::run(number_or(rounds, ROUNDS)?),
        ["daemons", rounds @ ..] => daemons::run(number_or(rounds, ROUNDS)?),
        ["reaction", runs @ ..] => reaction::run(number_or(runs, 20)?),
        ["footprint"] => footprint::run(false),
        ["footprint", "quick"] => footprint::run(true),
        ["check_speed"] => check_speed::run(false),
        ["check_speed", check_speed::ALL] => check_speed::run(true),
        [check_speed::MEASURE, command @ ..] => check_speed::measure(command),
        ["balancing", rounds @ ..] => balancing::run(number_or(rounds, 1)?),
        ["sessions", seconds @ ..] => sessions::run(Duration::from_secs(number_or(seconds, 20)?)),
        ["probes", seconds @ ..] => probes::run(Duration::from_secs(number_or(seconds, 20)?)),
        _ => Err(io::Error::other(USAGE)),
    })
}

/// Parses an optional count or duration. Zero is rejected, because it would give no samples.
fn number_or<T: FromStr + PartialOrd + From<u8>>(arguments: &[&str], default: T) -> io::Result<T> {
    match arguments {
        [] => Ok(default),
        [number] => {
            number.parse().ok().filter(|number| *number > T::from(0)).ok_or_else(|| io::Error::other(USAGE))
        }
        _ => Err(io::Error::other(USAGE)),
    }
}

/// Separates names from an optional count, which may be anywhere among them.
fn names_and_count<'a>(arguments: &[&'a str], default: usize) -> io::Result<(Vec<&'a str>, usize)> {
    let (numbers, names): (Vec<_>, Vec<_>) =
        arguments.iter().partition(|argument| argument.parse::<i64>().is_ok());
    Ok((names, number_or(&numbers, default)?))
}

/// Fails without root, for the benchmarks that cannot run in an unprivileged user namespace.
fn require_root() -> io::Result<()> {
    if nix::unistd::geteuid().is_root() { Ok(()) } else { Err(io::Error::other("this benchmark needs root")) }
}

/// Runs each benchmark in a process of its own, so that none inherits threads or namespaces from another.
fn run_all(benchmarks: &[&str]) -> io::Result<()> {
    // Check the prerequisites before the build, which takes minutes.
    require_root()?;
    keepalived::path()?;
    let vrrpd = std::env::var_os("VRRPD").map_or_else(build_dist, |path| Ok(path.into()))?;
    for benchmark in benchmarks {
        print_line(&format!("\n== {benchmark}"))?;
        let mut command = Command::new(std::env::current_exe()?);
        run(command.arg("--bench").args(benchmark.split(' ')).env("VRRPD", &vrrpd))?;
    }
    Ok(())
}

/// Builds vrrpd as the packages do, with the system's OpenSSL, and returns its path.
fn build_dist() -> io::Result<PathBuf> {
    let install = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/setup/install-packages.sh");
    if run(Command::new("pkg-config").args(["--exists", "openssl", "libpcre2-8"])).is_err() {
        run(Command::new(install).args(["libssl-dev", "libpcre2-dev", "pkg-config"]))?;
    }
    let build = ["build", "--profile", "dist"];
    run(Command::new(env!("CARGO")).current_dir(env!("CARGO_MANIFEST_DIR")).args(build))?;
    Ok(Path::new(env!("CARGO_BIN_EXE_vrrpd")).with_file_name("../dist/vrrpd"))
}

fn run(command: &mut Command) -> io::Result<()> {
    let status = command.status()?;
    let failed = || io::Error::other(format!("{}: {status}", command.get_program().display()));
    status.success().then_some(()).ok_or_else(failed)
}
