//! `waiting`: when the idle clients of a master that loses power get their errors, and what the lists of connections cost.
//! It fails if vrrpd misses a goal.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use vrrpd_test_support::command::{ip_batch, print_line};
use vrrpd_test_support::idle_connections::{CLIENT_NETWORK, IdleConnections};
use vrrpd_test_support::lan::switch::hosts_on_a_switch;
use vrrpd_test_support::lan::{Daemon, Host};
use vrrpd_test_support::sandbox;

use crate::pair::Program;
use crate::pair::fault::signal;
use crate::pair::process::{self, TrialProcess};

/// The first argument of a trial's process. The second one is its [`Scenario`] as JSON.
pub(crate) const TRIAL: &str = "__waiting";
const VIP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 100);
const PER_CLIENT: u32 = 500;
const GOALS: [Goal; 3] = [
    Goal { connections: 100, age: 6, seconds: 12 },
    Goal { connections: 10_000, age: 6, seconds: 15 },
    Goal { connections: 100_000, age: 30, seconds: 30 },
];
/// The share of a CPU that either node may use.
const MAX_CPU: f64 = 0.02;
/// The time for the election.
const SETTLE_TIME: Duration = Duration::from_secs(2);
/// It covers several lists of the largest size.
const CPU_TIME_SPAN: Duration = Duration::from_secs(60);

/// The connections of that `age` must have their errors within these `seconds`.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Goal {
    connections: u32,
    age: u64,
    seconds: u64,
}

#[derive(Serialize, Deserialize)]
struct Scenario {
    goal: Goal,
    program: Program,
    /// Whether to measure the CPU time instead of causing a failure.
    measures_cpu: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct Figures {
    /// The connections that have no error at the end.
    waiting: u32,
    time: Duration,
    /// The share of a CPU that all processes of the master and the backup use.
    cpu: [f64; 2],
}

pub(crate) fn run() -> io::Result<()> {
    let process = TrialProcess::new(TRIAL)?;
    let mut has_missed = false;
    for goal in GOALS {
        let trial =
            |program, measures_cpu| process.run::<Figures>(Scenario { goal, program, measures_cpu }, false);
        let (vrrpd, keepalived) = (trial(Program::Vrrpd, false)?, trial(Program::Keepalived, false)?);
        let [master, backup] = trial(Program::Vrrpd, true)?.cpu;
        print_line(&format!(
            "{} connections: vrrpd leaves {} waiting after {:.1} s, and keepalived {} after {:.1} s. \
             vrrpd uses {:.2} % of a CPU on the master, and {:.2} % on the backup",
            goal.connections,
            vrrpd.waiting,
            vrrpd.time.as_secs_f64(),
            keepalived.waiting,
            keepalived.time.as_secs_f64(),
            master * 100.0,
            backup * 100.0,
        ))?;
        has_missed |= vrrpd.waiting > 0 || master.max(backup) > MAX_CPU;
    }
    if has_missed { Err(io::Error::other("vrrpd has missed a goal")) } else { Ok(()) }
}

pub(crate) fn trial_main(scenario: &str) -> io::Result<()> {
    process::trial_main(scenario, run_trial)
}

fn configuration(number: u8) -> String {
    format!(
        "global_defs {{\n@vrrpd nodes 10.0.0.1:9165 10.0.0.2:9165\n}}\n\
         vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\nversion 3\nadvert_int 0.1\npriority {}\n\
         virtual_ipaddress {{\n{VIP}/24\n}}\n@vrrpd reset_connections\n}}\n",
        250 - number
    )
}

fn start_daemon<'a>(host: &'a Host, client: &Host, program: Program, lab: &Path) -> io::Result<Daemon<'a>> {
    host.inside(|| ip_batch(&format!("route add {CLIENT_NETWORK} via {}", client.address())))?;
    let directory = lab.join(format!("host{}", host.number()));
    fs::create_dir(&directory)?;
    let daemon = Daemon::start(host, &program.path()?, &directory, &configuration(host.number()))?;
    thread::sleep(SETTLE_TIME);
    Ok(daemon)
}

fn run_trial(Scenario { goal, program, measures_cpu }: Scenario) -> io::Result<Figures> {
    let directory = sandbox::directory();
    let ([master, backup, client], switch) = hosts_on_a_switch::<3>()?;
    client.inside(|| ip_batch(&format!("route add local {CLIENT_NETWORK} dev lo")))?;
    let _first = start_daemon(&master, &client, program, directory.path())?;
    let second = start_daemon(&backup, &client, program, directory.path())?;
    let (from, to) = (client.namespace_path(), master.namespace_path());
    let _connections = IdleConnections::open_in_groups(&from, &to, VIP, goal.connections, PER_CLIENT)?;

    let cpu_times = || [&master, &backup].map(Host::cpu_time);
    let before = cpu_times();
    thread::sleep(if measures_cpu { CPU_TIME_SPAN } else { Duration::from_secs(goal.age) });
    if second.log().contains("Entering MASTER STATE") {
        return Err(second.with_log(&io::Error::other("the master's adverts were late")));
    }
    if measures_cpu {
        let after = cpu_times();
        let cpu = [0, 1].map(|node| after[node].saturating_sub(before[node]).div_duration_f64(CPU_TIME_SPAN));
        return Ok(Figures { cpu, ..Figures::default() });
    }

    switch.connect(&master, false)?;
    let failed_at = Instant::now();
    signal(&master.processes(), Signal::SIGKILL)?;
    loop {
        let (waiting, time) = (established(&client)?, failed_at.elapsed());
        if waiting == 0 || time.as_secs() >= goal.seconds {
            return Ok(Figures { waiting, time, ..Figures::default() });
        }
        thread::sleep(Duration::from_millis(50));
    }
}

/// Returns the counter `CurrEstab` of `host`.
fn established(host: &Host) -> io::Result<u32> {
    let statistics = host.inside(|| fs::read_to_string("/proc/thread-self/net/snmp"))?;
    let mut lines = statistics.lines().filter(|line| line.starts_with("Tcp:"));
    let (names, values) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    let field = names.split(' ').zip(values.split(' ')).find(|(name, _)| *name == "CurrEstab");
    field
        .and_then(|(_, value)| value.parse().ok())
        .ok_or_else(|| io::Error::other("no counter of connections"))
}
