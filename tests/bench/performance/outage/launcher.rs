//! Runs several trials at a time, each in a process of its own.

use std::sync::Mutex;
use std::time::Duration;
use std::{io, thread};

use vrrpd_test_support::command::print_line;
use vrrpd_test_support::guest;

use super::measurement::{Measurement, Series};
use super::scenario::{Program, Scenario};
use super::trial::{self, Outcome};

/// The first argument of a trial's process. The second one is its [`Scenario`] as JSON.
pub(crate) const TRIAL: &str = "__outage";
/// Labs mostly wait, so this many fit on two CPUs.
const CONCURRENT_LABS: u32 = 6;
/// A guest needs most of a CPU.
const CONCURRENT_GUESTS: u32 = 1;
/// The delay between the first labs, so that their daemons do not start and hand over at the same time.
const STAGGER: Duration = Duration::from_millis(370);
const ATTEMPTS: usize = 4;
const TIMEOUT: Duration = Duration::from_secs(180);

pub(super) fn measure(scenarios: &[Scenario], rounds: usize) -> io::Result<Vec<Series>> {
    crate::require_root()?;
    let launcher = Launcher::new(rounds)?;
    let mut results: Vec<Series> = scenarios.iter().copied().map(Series::new).collect();

    let measurable = results.iter_mut().filter(|series| series.scenario().reason_to_skip().is_none());
    let (in_guest, on_host) = measurable.partition(|series| series.scenario().needs_guest());
    launcher.run_concurrently(on_host, CONCURRENT_LABS);
    launcher.run_concurrently(in_guest, CONCURRENT_GUESTS);
    Ok(results)
}

/// The main function of a trial's process, whose last line of output is its [`Outcome`].
pub(crate) fn trial_main(scenario: &str) -> io::Result<()> {
    let outcome = trial::run(serde_json::from_str(scenario)?)?;
    print_line(&serde_json::to_string(&outcome)?)
}

struct Launcher {
    rounds: usize,
    /// Arguments for `env`, because a guest does not inherit the environment.
    variables: [String; 2],
}

impl Launcher {
    fn new(rounds: usize) -> io::Result<Self> {
        let variables = [
            format!("VRRPD={}", Program::Vrrpd.path()?.display()),
            format!("KEEPALIVED={}", Program::Keepalived.path()?.display()),
        ];
        Ok(Self { rounds, variables })
    }

    /// Starts with the last scenarios, which include the longest ones.
    fn run_concurrently(&self, pending: Vec<&mut Series>, workers: u32) {
        let pending = Mutex::new(pending);
        thread::scope(|scope| {
            for _ in 0..workers {
                scope.spawn(|| self.work(&pending));
                thread::sleep(STAGGER);
            }
        });
    }

    fn work(&self, pending: &Mutex<Vec<&mut Series>>) {
        loop {
            let Some(series) = pending.lock().expect("no worker has panicked").pop() else { return };
            for _ in 0..self.rounds {
                series.push(self.run_undisturbed(series.scenario()));
            }
        }
    }

    /// Repeats a disturbed trial, but never a failed one, which may have found a bug.
    fn run_undisturbed(&self, scenario: Scenario) -> io::Result<Measurement> {
        for _ in 0..ATTEMPTS {
            match self.launch(scenario)? {
                Outcome::Measured(measurement) => return Ok(measurement),
                Outcome::Disturbed(reason) => print_line(&format!("discarded: {scenario}: {reason}"))?,
            }
        }
        Err(io::Error::other(format!("{ATTEMPTS} trials missed their timing; use an idle machine")))
    }

    fn launch(&self, scenario: Scenario) -> io::Result<Outcome> {
        let mut command = guest::isolation(scenario.needs_guest(), TIMEOUT);
        command.arg("env").args(&self.variables).arg(std::env::current_exe()?);
        let output = command.args(["--bench", TRIAL, &serde_json::to_string(&scenario)?]).output()?;

        let stdout = String::from_utf8_lossy(&output.stdout);
        let stderr = String::from_utf8_lossy(&output.stderr);
        match stdout.lines().last() {
            Some(outcome) if output.status.success() => Ok(serde_json::from_str(outcome)?),
            _ => Err(io::Error::other(format!("{}\n{stdout}{stderr}", output.status))),
        }
    }
}
