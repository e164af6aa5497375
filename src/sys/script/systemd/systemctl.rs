//! Runs `systemctl` and interprets its output.

use std::io;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::error::Error;

const SYSTEMCTL: &str = "/usr/bin/systemctl";
/// The `systemctl` option that selects the unit properties needed to determine a unit's [`State`].
const STATE_PROPERTIES: &str = "--property=LoadState,ActiveState,SubState,Result,Job,Type,RemainAfterExit";

/// The state of a systemd unit that is neither starting nor stopping. Each string lists systemd's properties,
/// for error messages.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum State {
    /// The unit is active or reloading.
    Running,
    /// The unit is inactive or has failed.
    Stopped(String),
    /// The unit is an inactive `Type=oneshot` service, which is also its state after a successful start.
    Completed(String),
    /// The unit is inactive, and is masked or has no unit file.
    Missing(String),
    /// The unit has failed, and systemd will start it again (`Restart=`).
    Restarting(String),
}

/// Queries the state of a systemd unit. Returns `None` while the unit is starting or stopping, or has a
/// queued job.
pub(super) fn state(unit: &str) -> Result<Option<State>, Error> {
    if systemctl("is-active").args(["--quiet", "--", unit]).output()?.status.success() {
        return Ok(Some(State::Running));
    }
    Ok(parse_state(&run("show", [STATE_PROPERTIES, "--", unit])?))
}

fn parse_state(properties: &str) -> Option<State> {
    let value = |name: &str| {
        properties.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).unwrap_or_default()
    };
    let describe = |names: [&str; 2]| names.map(|name| format!("{name}={}", value(name))).join(", ");
    let result = describe(["ActiveState", "Result"]);
    Some(match value("ActiveState") {
        "active" | "reloading" | "refreshing" => State::Running,
        "activating" if value("SubState").starts_with("auto-restart") => State::Restarting(result),
        "activating" | "deactivating" | "maintenance" => return None,
        _ if !value("Job").is_empty() => return None,
        _ if matches!(value("LoadState"), "not-found" | "masked") => {
            State::Missing(describe(["ActiveState", "LoadState"]))
        }
        "inactive" if value("Type") == "oneshot" && value("RemainAfterExit") == "no" => {
            State::Completed(result)
        }
        _ => State::Stopped(result),
    })
}

/// The space-separated values of one property, for all of `units`.
pub(super) fn property(name: &str, units: &[String]) -> Result<Vec<String>, Error> {
    // Without a unit, systemctl would show the manager's properties.
    if units.is_empty() {
        return Ok(Vec::new());
    }
    let args = ["--value", "--property", name, "--"].into_iter().chain(units.iter().map(String::as_str));
    // systemctl quotes names that contain a backslash.
    let unquote = |value: &str| value.trim_matches('"').replace("\\\\", "\\");
    Ok(run("show", args)?.split_whitespace().map(unquote).collect())
}

pub(super) fn is_shutting_down() -> io::Result<bool> {
    Ok(systemctl("is-system-running").output()?.stdout.trim_ascii() == b"stopping")
}

pub(super) fn daemon_reload() -> Result<(), Error> {
    run("daemon-reload", []).map(drop)
}

/// A `systemctl` process that waits for a start or stop job.
pub(super) struct Job(Child);

/// The result of a systemd start or stop job.
pub(super) struct JobResult {
    pub(super) succeeded: bool,
    pub(super) message: String,
}

impl Job {
    pub(super) fn start(unit: &str) -> io::Result<Self> {
        Self::spawn("start", "--job-mode=replace", unit)
    }

    pub(super) fn stop(unit: &str) -> io::Result<Self> {
        Self::spawn("stop", "--job-mode=replace", unit)
    }

    /// Makes a queued stop job run without waiting for the units that are ordered after `unit`.
    pub(super) fn stop_out_of_order(unit: &str) -> io::Result<Self> {
        Self::spawn("stop", "--job-mode=ignore-dependencies", unit)
    }

    fn spawn(command: &str, mode: &str, unit: &str) -> io::Result<Self> {
        systemctl(command).args([mode, "--", unit]).stderr(Stdio::piped()).spawn().map(Self)
    }

    pub(super) fn ends_within(&mut self, timeout: Duration) -> io::Result<bool> {
        const STEP: Duration = Duration::from_millis(10);
        let deadline = Instant::now() + timeout;
        while self.0.try_wait()?.is_none() {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(STEP);
        }
        Ok(true)
    }

    pub(super) fn wait(self) -> io::Result<JobResult> {
        let output = self.0.wait_with_output()?;
        let message = first_line(&output.stderr).unwrap_or_else(|| "systemctl reported no error".to_owned());
        Ok(JobResult { succeeded: output.status.success(), message })
    }
}

fn run<'a>(command: &'static str, args: impl IntoIterator<Item = &'a str>) -> Result<String, Error> {
    let output = systemctl(command).args(args).output()?;
    if !output.status.success() {
        let message = first_line(&output.stderr).unwrap_or_else(|| output.status.to_string());
        return Err(Error::Systemctl { command, message });
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn systemctl(command: &str) -> Command {
    let mut systemctl = Command::new(SYSTEMCTL);
    systemctl.arg(command);
    systemctl
}

fn first_line(text: &[u8]) -> Option<String> {
    String::from_utf8_lossy(text).lines().next().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_inactive_unit_without_a_job_is_stopped() {
        for (properties, expected) in [
            ("ActiveState=active Job=7", "Some(Running"),
            ("ActiveState=reloading", "Some(Running"),
            ("ActiveState=activating SubState=start", "None"),
            ("ActiveState=deactivating LoadState=not-found", "None"),
            ("ActiveState=inactive Job=7", "None"),
            ("ActiveState=activating SubState=auto-restart", "Some(Restarting"),
            ("ActiveState=inactive Job= LoadState=loaded", "Some(Stopped"),
            ("ActiveState=failed Type=oneshot RemainAfterExit=no", "Some(Stopped"),
            ("ActiveState=inactive Type=oneshot RemainAfterExit=yes", "Some(Stopped"),
            ("ActiveState=inactive Type=oneshot RemainAfterExit=no", "Some(Completed"),
            ("ActiveState=inactive LoadState=not-found", "Some(Missing"),
            ("ActiveState=inactive LoadState=masked", "Some(Missing"),
        ] {
            let state = format!("{:?}", parse_state(&properties.replace(' ', "\n")));
            assert!(state.starts_with(expected), "{properties}: {state}");
        }
    }
}
