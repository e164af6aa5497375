//! `outage [ROUNDS]`: for how long a client gets no reply when the VIP moves. `outage variants [ROUNDS]`: the same with
//! `fast_handover` on each kind of network, with vrrpd and with keepalived as the backup.
//!
//! Each measurement is a trial in a new lab of two nodes and a client. "Master" and "backup" always name the roles that
//! the nodes have before the event. `outage` also writes an SVG chart to the file that `OUTAGE_CHART` names, by default
//! `target/tmp/outage.svg`.

mod chart;
mod check;
mod client;
mod cluster;
mod configuration;
mod lab;
mod launcher;
mod measurement;
mod report;
mod scenario;
mod service;
mod timeline;
mod trace;
mod trial;

use std::path::PathBuf;
use std::{fs, io};

pub(crate) use launcher::{TRIAL, trial_main};
use scenario::{Event, Network, Program, Scenario, Setup};
use vrrpd_test_support::command::print_line;

const DEFAULT_CHART: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/outage.svg");

pub(crate) fn run(rounds: usize) -> io::Result<()> {
    let mut scenarios = Vec::new();
    for event in Event::ALL {
        for setup in Setup::ALL {
            scenarios.push(Scenario::new(event, setup));
        }
    }
    let results = launcher::measure(&scenarios, rounds)?;
    report::print(&results, |scenario| scenario.setup().name().to_owned())?;

    let file = PathBuf::from(std::env::var_os("OUTAGE_CHART").unwrap_or_else(|| DEFAULT_CHART.into()));
    fs::write(&file, chart::draw(&results))
        .map_err(|error| io::Error::other(format!("cannot write {}: {error}", file.display())))?;
    print_line(&format!("\nchart: {}", file.display()))
}

pub(crate) fn run_variants(rounds: usize) -> io::Result<()> {
    let mut scenarios = Vec::new();
    for event in Event::FAST_HANDOVERS {
        for network in Network::ALL {
            for backup in [Program::Vrrpd, Program::Keepalived] {
                scenarios.push(Scenario::variant(event, network, backup));
            }
        }
    }
    let results = launcher::measure(&scenarios, rounds)?;
    print_line("The master is vrrpd with fast_handover. IPVS runs in user-mode Linux, which is slower.")?;
    report::print(&results, Scenario::variant_name)
}
