//! `pair_memory [FILE]`: the memory of the daemons of `examples/haproxy-pair`, and of the scorecard's keepalived pair.
//!
//! FILE replaces the pair's `keepalived.conf`, so that `VRRPD` can name a release with other keywords.

use std::net::Ipv4Addr;
use std::time::Duration;
use std::{fs, io, thread};

use serde::{Deserialize, Serialize};
use vrrpd_test_support::command::{ip_batch, print_line};
use vrrpd_test_support::lan::switch::hosts_on_a_switch;
use vrrpd_test_support::lan::{Daemon, process_memory};
use vrrpd_test_support::sandbox;

use super::backend::Backend;
use super::files;
use super::node::{DAEMON_DELAY, Node};
use crate::contestant::{median, private_copy};
use crate::pair::Program;
use crate::pair::process::{self, TrialProcess};
use crate::rounds::ROUNDS;

/// The first argument of a trial's process. The second one is its [`Scenario`] as JSON.
pub(crate) const TRIAL: &str = "__pair_memory";
/// The time in which the nodes have polled and probed each other several times.
const SETTLE_TIME: Duration = Duration::from_secs(15);
const DRAIN_LIMIT: u32 = 60;

#[derive(Serialize, Deserialize)]
struct Scenario {
    program: Program,
    shared_file: Option<String>,
}

/// The proportional set size of the master's and the backup's processes, in MB.
type Sizes = [f64; 2];

pub(crate) fn run(file: Option<&str>) -> io::Result<()> {
    let shared_file = file.map(fs::read_to_string).transpose()?;
    let ours = medians(&Scenario { program: Program::Vrrpd, shared_file })?;
    let theirs = medians(&Scenario { program: Program::Keepalived, shared_file: None })?;

    print_line(&format!("{:<12}{:>12}{:>12}{:>8}", "PSS, MB", "vrrpd", "keepalived", "ratio"))?;
    for (index, role) in ["master", "backup"].into_iter().enumerate() {
        let (ours, theirs) = (ours[index], theirs[index]);
        print_line(&format!("{role:<12}{ours:>12.1}{theirs:>12.1}{:>8.2}", ours / theirs))?;
    }
    Ok(())
}

fn medians(scenario: &Scenario) -> io::Result<Sizes> {
    let process = TrialProcess::new(TRIAL)?;
    let rounds: Vec<Sizes> = (0..ROUNDS).map(|_| process.run(scenario, false)).collect::<io::Result<_>>()?;
    Ok([0, 1].map(|node| median(rounds.iter().map(|sizes| sizes[node]))))
}

pub(crate) fn trial_main(scenario: &str) -> io::Result<()> {
    process::trial_main(scenario, |scenario: Scenario| measure(&scenario))
}

fn measure(Scenario { program, shared_file }: &Scenario) -> io::Result<Sizes> {
    let directory = sandbox::directory();
    let ([lb1, lb2, application], switch) = hosts_on_a_switch::<3>()?;
    application
        .inside(|| ip_batch("address add 10.0.0.11/24 dev eth0\naddress add 10.0.0.12/24 dev eth0"))?;
    let mut backends = [11, 12].map(|last| Backend::new(&application, Ipv4Addr::new(10, 0, 0, last)));
    backends.iter_mut().try_for_each(Backend::start)?;

    let mut nodes =
        [Node::new(&lb1, &switch, 1, directory.path())?, Node::new(&lb2, &switch, 2, directory.path())?];
    nodes.iter_mut().try_for_each(Node::boot)?;
    thread::sleep(DAEMON_DELAY);
    let proxies = [lb1.processes(), lb2.processes()].concat();

    let mut daemons = Vec::new();
    for (host, number) in [(&lb1, 1), (&lb2, 2)] {
        let files_of_node = directory.path().join(format!("daemon{number}"));
        fs::create_dir(&files_of_node)?;
        let copy = private_copy(&program.path()?, program.name(), &files_of_node)?;
        let configuration = match shared_file {
            Some(text) => files::for_node(text, number),
            None => files::daemon(*program, number, DRAIN_LIMIT),
        };
        daemons.push(Daemon::start(host, &copy, &files_of_node, &configuration)?);
    }
    thread::sleep(SETTLE_TIME);
    if !nodes[0].is_master()? || nodes[1].is_master()? {
        return Err(io::Error::other("the pair has not settled"));
    }

    Ok([&lb1, &lb2].map(|host| {
        let processes = host.processes().into_iter().filter(|process| !proxies.contains(process));
        processes.map(|process| process_memory(process, "Pss:")).sum()
    }))
}
