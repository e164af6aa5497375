//! Parses the command line.

use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use vrrpd_test_support::keepalived;

use crate::plan::{LAST_EVENT, Plan};

pub(crate) const USAGE: &str = "\
usage, as root: random-differential (--vrrpd PATH | --noise | --plan) [OPTION...]
  --vrrpd PATH   compare this binary, alone and in a mixed cluster, with keepalived
  --noise        compare keepalived with itself
  --plan         print the events and configurations without running them
  --seeds LIST   the seeds, such as 1-80 or 3,7 (default 1); multiples of 4 have a virtual server
  --events LIST  run only these of the events 1-12 after the start, which is event 0
  --jobs N       run N seeds at a time (default 1)
  --runs N       fail if a result is worse in each of N runs (default 3); with 1, it stays unconfirmed
  --keep DIR     save plans, observations, all differences and logs in DIR
KEEPALIVED=PATH selects the keepalived. Exit status: 0 passed, 1 repeatably worse, 2 inconclusive or error.";

#[derive(PartialEq, Eq)]
pub(crate) enum Mode {
    Vrrpd(PathBuf),
    Noise,
    Plan,
}

pub(crate) struct Options {
    mode: Mode,
    plans: Vec<Plan>,
    jobs: usize,
    runs: usize,
    keep: Option<PathBuf>,
}

impl Options {
    pub(crate) fn parse(arguments: &[&str]) -> io::Result<Self> {
        let mut modes = Vec::new();
        let mut seeds = vec![1];
        let mut events: Vec<usize> = (0..=LAST_EVENT).collect();
        let mut jobs = 1;
        let mut runs = 3;
        let mut keep = None;

        let mut arguments = arguments.iter().copied();
        while let Some(option) = arguments.next() {
            let mut value =
                || arguments.next().ok_or_else(|| usage_error(&format!("{option} needs a value")));
            match option {
                "--vrrpd" => modes.push(Mode::Vrrpd(absolute(Path::new(value()?))?)),
                "--noise" => modes.push(Mode::Noise),
                "--plan" => modes.push(Mode::Plan),
                "--seeds" => seeds = list(value()?)?,
                "--events" => events = list(value()?)?,
                "--jobs" => jobs = number::<NonZeroUsize>(value()?)?.get(),
                "--runs" => runs = number::<NonZeroUsize>(value()?)?.get(),
                "--keep" => keep = Some(value()?.into()),
                _ => return Err(usage_error(&format!("unknown option {option}"))),
            }
        }

        let Ok([mode]) = <[Mode; 1]>::try_from(modes) else {
            return Err(usage_error("exactly one of --vrrpd, --noise and --plan is required"));
        };
        if let Some(event) = events.iter().find(|event| **event > LAST_EVENT) {
            return Err(usage_error(&format!("event {event} does not exist")));
        }
        let plans = seeds.iter().map(|&seed| Plan::new(seed as u64).select(|event| events.contains(&event)));
        Ok(Self { mode, plans: plans.collect(), jobs, runs, keep })
    }

    pub(crate) fn mode(&self) -> &Mode {
        &self.mode
    }

    pub(crate) fn plans(&self) -> &[Plan] {
        &self.plans
    }

    pub(crate) fn jobs(&self) -> usize {
        self.jobs
    }

    pub(crate) fn runs(&self) -> usize {
        self.runs
    }

    pub(crate) fn keep(&self) -> Option<&Path> {
        self.keep.as_deref()
    }

    /// Returns the program of a node that is either under test or runs keepalived.
    pub(crate) fn program(&self, is_tested: bool) -> io::Result<PathBuf> {
        match &self.mode {
            Mode::Vrrpd(vrrpd) if is_tested => Ok(vrrpd.clone()),
            _ => absolute(&keepalived::path()?),
        }
    }
}

/// Resolves the path of a program, because the daemons start in another directory.
fn absolute(program: &Path) -> io::Result<PathBuf> {
    program.canonicalize().map_err(|error| io::Error::other(format!("{}: {error}", program.display())))
}

/// Parses numbers and ranges, such as `1-4,9`.
fn list(text: &str) -> io::Result<Vec<usize>> {
    let mut numbers = Vec::new();
    for item in text.split(',') {
        let (first, last) = item.split_once('-').unwrap_or((item, item));
        let range = number::<usize>(first)?..=number(last)?;
        if range.is_empty() {
            return Err(usage_error(&format!("the range {item} is empty")));
        }
        numbers.extend(range);
    }
    Ok(numbers)
}

fn number<T: FromStr>(text: &str) -> io::Result<T> {
    text.parse().map_err(|_| usage_error(&format!("invalid number '{text}'")))
}

fn usage_error(problem: &str) -> io::Error {
    io::Error::other(format!("{problem}\n{USAGE}"))
}
