//! `scripts [ROUNDS]`: the CPU time per run of a `vrrp_script`, including that of the script itself.
//!
//! Fifty copies of `true` run once a second each, as root and as another user. Needs root.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use tempfile::TempDir;
use vrrpd_test_support::lan::own_cpu_time;

use crate::contestant::{Contestant, contestants};
use crate::load::{Load, PRIORITY, every, micros, with_masters};
use crate::rounds::Rounds;
use crate::table;

const SCRIPTS: u32 = 50;
const INTERVAL: Duration = Duration::from_secs(1);
/// Duration of a measurement. The kernel reports the CPU time of children in steps of 10 ms.
const WINDOW: Duration = Duration::from_secs(10);
const GOAL: f64 = 0.9;

/// The script user and the number of instances in each row.
const CASES: [(&str, u32); 3] = [("root", 1), ("daemon", 1), ("daemon", 4_000)];

pub(crate) fn run(rounds: usize) -> io::Result<()> {
    crate::require_root()?;
    let (contestants, scripts) = (contestants()?, Scripts::new()?);
    table::print_header()?;
    for (user, routers) in CASES {
        let load = Load { routers, interval: 100 };
        let links = (1..load.links()).flat_map(|link| contestants.iter().map(move |it| (it, link)));
        for (contestant, link) in links {
            contestant.hosts[1].add_empty_link(link)?;
        }
        let of = |contestant: &Contestant| scripts.cost(contestant, load, user);
        let results = Rounds::measure_with_baseline(&contestants, rounds, of, || scripts.baseline())?;
        let name = format!("{routers}: a script run as {user}, CPU us");
        results.row_with_baseline(&name, |cost| *cost).with_goal(GOAL).print()?;
    }
    table::finish()
}

/// A directory with the scripts. They are separate files, so that inotify reports each run.
struct Scripts {
    directory: TempDir,
    runs: Inotify,
}

impl Scripts {
    fn new() -> io::Result<Self> {
        let scripts = Self { directory: tempfile::tempdir()?, runs: Inotify::init(InitFlags::IN_NONBLOCK)? };
        fs::set_permissions(scripts.directory.path(), Permissions::from_mode(0o755))?;
        scripts.paths().try_for_each(|path| fs::copy("/bin/true", path).map(drop))?;
        scripts.runs.add_watch(scripts.directory.path(), AddWatchFlags::IN_OPEN)?;
        Ok(scripts)
    }

    fn paths(&self) -> impl Iterator<Item = PathBuf> {
        (0..SCRIPTS).map(|number| self.directory.path().join(format!("check{number}")))
    }

    /// Returns the number of runs since the last call.
    fn take_runs(&self) -> usize {
        std::iter::from_fn(|| self.runs.read_events().ok()).map(|events| events.len()).sum()
    }

    /// Returns the CPU microseconds per run. With many instances, the cost of their adverts is subtracted.
    fn cost(&self, contestant: &Contestant, load: Load, user: &str) -> io::Result<f64> {
        let host = &contestant.hosts[1];
        let measure = |configuration: &str| {
            with_masters(contestant, load, configuration, |_| {
                self.take_runs();
                let before = host.cpu_time_with_children();
                std::thread::sleep(WINDOW);
                Ok((host.cpu_time_with_children().saturating_sub(before), self.take_runs() as f64))
            })
        };
        let (used, runs) = measure(&self.configuration(load, user))?;
        let expected = f64::from(SCRIPTS) * WINDOW.div_duration_f64(INTERVAL);
        if (runs / expected - 1.0).abs() > 0.15 {
            let name = contestant.name;
            return Err(io::Error::other(format!("{name} ran {runs} scripts instead of {expected}")));
        }
        let adverts =
            if load.routers > 1 { measure(&load.configuration(PRIORITY))?.0 } else { Duration::ZERO };
        Ok(used.checked_sub(adverts).map_or(f64::NAN, |used| micros(used) / runs))
    }

    /// Returns a configuration whose first instance tracks all scripts, and is MASTER only while they succeed.
    fn configuration(&self, load: Load, user: &str) -> String {
        let (mut blocks, mut tracked) = (format!("global_defs {{\nscript_user {user}\n}}\n"), String::new());
        for (number, path) in self.paths().enumerate() {
            let (path, interval) = (path.display(), INTERVAL.as_secs());
            blocks += &format!("vrrp_script check{number} {{\nscript {path}\ninterval {interval}\n}}\n");
            tracked += &format!("check{number}\n");
        }
        let tracking = format!("track_script {{\n{tracked}}}\nvirtual_ipaddress {{");
        blocks + &load.configuration(PRIORITY).replacen("virtual_ipaddress {", &tracking, 1)
    }

    /// Returns the CPU microseconds per run of a loop that only starts the scripts and waits for them.
    fn baseline(&self) -> io::Result<f64> {
        let used = || -> io::Result<f64> {
            let children = getrusage(UsageWho::RUSAGE_CHILDREN)?;
            Ok(micros(own_cpu_time()?)
                + (children.user_time() + children.system_time()).num_microseconds() as f64)
        };
        let (before, mut runs) = (used()?, 0);
        every(INTERVAL, WINDOW / 2, || {
            runs += SCRIPTS;
            self.paths()
                .try_for_each(|path| Command::new(path).env_remove("LD_LIBRARY_PATH").status().map(drop))
        })?;
        Ok((used()? - before) / f64::from(runs))
    }
}
