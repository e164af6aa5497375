//! Parses the command line.

use std::io;
use std::num::{NonZeroUsize, ParseIntError};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Parser};
use vrrpd_test_support::keepalived;

use crate::plan::{LAST_EVENT, Plan};

/// Compares vrrpd with keepalived under random configurations and events. Run it as root.
#[derive(Parser)]
#[command(group(ArgGroup::new("mode").required(true)))]
#[command(after_help = "KEEPALIVED=PATH selects the keepalived. \
                        Exit status: 0 passed, 1 repeatably worse, 2 inconclusive or error.")]
pub(crate) struct Options {
    /// Compare this binary, alone and in a mixed cluster, with keepalived
    #[arg(long, group = "mode", value_name = "PATH")]
    vrrpd: Option<PathBuf>,
    /// Compare keepalived with itself
    #[arg(long, group = "mode")]
    noise: bool,
    /// Print the events and configurations without running them
    #[arg(long, group = "mode")]
    plan: bool,
    /// The seeds, such as 1-80 or 3,7; multiples of 4 have a virtual server
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = range, default_value = "1")]
    seeds: Vec<RangeInclusive<usize>>,
    /// Run only these of the events 1-12 after the start, which is event 0
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = event_range)]
    events: Vec<RangeInclusive<usize>>,
    /// Run N seeds at a time
    #[arg(long, value_name = "N", default_value = "1")]
    jobs: NonZeroUsize,
    /// Fail if a result is worse in each of N runs; with 1, it stays unconfirmed
    #[arg(long, value_name = "N", default_value = "3")]
    runs: NonZeroUsize,
    /// Save plans, observations, all differences and logs in DIR
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

impl Options {
    pub(crate) fn measures_noise(&self) -> bool {
        self.noise
    }

    pub(crate) fn prints_plans(&self) -> bool {
        self.plan
    }

    pub(crate) fn plans(&self) -> Vec<Plan> {
        let mut plans = Vec::new();
        for seed in self.seeds.iter().cloned().flatten() {
            plans.push(Plan::new(seed as u64).select(|event| self.includes_event(event)));
        }
        plans
    }

    fn includes_event(&self, event: usize) -> bool {
        self.events.is_empty() || self.events.iter().any(|range| range.contains(&event))
    }

    pub(crate) fn jobs(&self) -> usize {
        self.jobs.get()
    }

    pub(crate) fn runs(&self) -> usize {
        self.runs.get()
    }

    pub(crate) fn keep(&self) -> Option<&Path> {
        self.keep.as_deref()
    }

    /// Returns the program of a node that is either under test or runs keepalived.
    pub(crate) fn program(&self, is_tested: bool) -> io::Result<PathBuf> {
        match &self.vrrpd {
            Some(vrrpd) if is_tested => absolute(vrrpd),
            _ => absolute(&keepalived::path()?),
        }
    }
}

/// Resolves the path of a program, because the daemons start in another directory.
fn absolute(program: &Path) -> io::Result<PathBuf> {
    program.canonicalize().map_err(|error| io::Error::other(format!("{}: {error}", program.display())))
}

#[derive(Debug, thiserror::Error)]
enum RangeError {
    #[error(transparent)]
    Number(#[from] ParseIntError),
    #[error("the range is empty")]
    Empty,
    #[error("the last event is {LAST_EVENT}")]
    NoSuchEvent,
}

/// Parses a number, or a range such as `1-4`.
fn range(text: &str) -> Result<RangeInclusive<usize>, RangeError> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let range = first.parse()?..=last.parse()?;
    if range.is_empty() { Err(RangeError::Empty) } else { Ok(range) }
}

fn event_range(text: &str) -> Result<RangeInclusive<usize>, RangeError> {
    let range = range(text)?;
    if *range.end() > LAST_EVENT { Err(RangeError::NoSuchEvent) } else { Ok(range) }
}
