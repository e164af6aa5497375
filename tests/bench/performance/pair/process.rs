//! Runs several trials at a time, each in a process and in namespaces of its own.

use std::fmt::Display;
use std::sync::Mutex;
use std::time::Duration;
use std::{io, thread};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use vrrpd_test_support::command::print_line;
use vrrpd_test_support::guest;

use super::Program;

/// The delay between the first labs, so that their daemons do not start and hand over at the same time.
const STAGGER: Duration = Duration::from_millis(370);
const TIMEOUT: Duration = Duration::from_secs(180);
const ATTEMPTS: usize = 4;

/// The outcome of a trial that checks its own timing.
#[derive(Serialize, Deserialize)]
pub(crate) enum Outcome<T> {
    Measured(T),
    /// The benchmark missed its own timing for this reason, so the trial must be repeated.
    Disturbed(String),
}

/// Starts this program again for each trial.
pub(crate) struct TrialProcess {
    /// The first argument, by which `main` selects the function that calls [`trial_main`].
    entry_point: &'static str,
    /// Arguments for `env`, because a guest does not inherit the environment.
    variables: [String; 2],
}

impl TrialProcess {
    pub(crate) fn new(entry_point: &'static str) -> io::Result<Self> {
        crate::require_root()?;
        let variables = [
            format!("VRRPD={}", Program::Vrrpd.path()?.display()),
            format!("KEEPALIVED={}", Program::Keepalived.path()?.display()),
        ];
        Ok(Self { entry_point, variables })
    }

    /// Runs one trial, and returns its outcome. An error includes all the output of the process.
    pub(crate) fn run<T: DeserializeOwned>(&self, scenario: impl Serialize, in_guest: bool) -> io::Result<T> {
        let mut command = guest::isolation(in_guest, TIMEOUT);
        command.arg("env").args(&self.variables).arg(std::env::current_exe()?);
        let output =
            command.args(["--bench", self.entry_point, &serde_json::to_string(&scenario)?]).output()?;

        let stdout = String::from_utf8_lossy(&output.stdout);
        let stderr = String::from_utf8_lossy(&output.stderr);
        match stdout.lines().last() {
            Some(outcome) if output.status.success() => Ok(serde_json::from_str(outcome)?),
            _ => Err(io::Error::other(format!("{}\n{stdout}{stderr}", output.status))),
        }
    }

    /// Repeats a disturbed trial, but never a failed one, which may have found a bug.
    pub(crate) fn run_undisturbed<T: DeserializeOwned>(
        &self,
        scenario: impl Serialize + Display,
        in_guest: bool,
    ) -> io::Result<T> {
        for _ in 0..ATTEMPTS {
            match self.run(&scenario, in_guest)? {
                Outcome::Measured(measurement) => return Ok(measurement),
                Outcome::Disturbed(reason) => print_line(&format!("discarded: {scenario}: {reason}"))?,
            }
        }
        Err(io::Error::other(format!("{ATTEMPTS} trials missed their timing; use an idle machine")))
    }
}

/// The main function of a trial's process. Its argument is the scenario, and its last line of output the outcome.
pub(crate) fn trial_main<S: DeserializeOwned, T: Serialize>(
    scenario: &str,
    trial: fn(S) -> io::Result<T>,
) -> io::Result<()> {
    let outcome = trial(serde_json::from_str(scenario)?)?;
    print_line(&serde_json::to_string(&outcome)?)
}

/// Calls `work` for each job on one of `workers` threads. It starts with the last jobs.
pub(crate) fn run_concurrently<J: Send>(jobs: Vec<J>, workers: usize, work: impl Fn(J) + Sync) {
    let workers = workers.min(jobs.len());
    let pending = Mutex::new(jobs);
    let next_job = || pending.lock().expect("no worker has panicked").pop();
    thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(|| {
                while let Some(job) = next_job() {
                    work(job);
                }
            });
            thread::sleep(STAGGER);
        }
    });
}
