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
mod launcher;
mod measurement;
mod report;
mod scenario;
mod service;
mod trace;
mod trial;

use std::io;

pub(crate) use launcher::{TRIAL, trial_main};
use scenario::{Event, Scenario, Setup};
use vrrpd_test_support::command::print_line;

use crate::bar_chart;
use crate::pair::{Network, Program};

pub(crate) fn run(rounds: usize) -> io::Result<()> {
    let mut scenarios = Vec::new();
    for event in Event::ALL {
        for setup in Setup::ALL {
            scenarios.push(Scenario::new(event, setup));
        }
    }
    let results = launcher::measure(&scenarios, rounds)?;
    report::print(&results, |scenario| scenario.setup().name().to_owned())?;
    bar_chart::save(&chart::draw(&results), "OUTAGE_CHART", "outage.svg")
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
