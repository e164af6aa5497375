//! `vrrpd __systemd ACTION UNIT`: the built-in resource agent for `systemd:` services.
//!
//! It returns an OCF exit status and writes an exit reason to standard error. The caller handles timeouts and
//! recovery, as for any other agent.

mod drop_in;
mod error;
mod systemctl;

use std::ffi::OsString;
use std::fmt::Display;
use std::io::{self, Write};
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use vrrpd_model::config::{Agent, VrrpTakeover};
use vrrpd_proto::takeover::services::{Task, ocf};

use self::error::Error;
use self::systemctl::{Job, State};
use super::ScriptPermission;
use super::exec_strings::OWN_EXECUTABLE;
use super::group::Group;
use super::spawn::Launch;
use super::starter::Starter;

/// The first argument that makes vrrpd act as the resource agent for a systemd unit.
pub const SYSTEMD_ROLE: &str = "__systemd";

/// Interval at which systemd is polled while a unit is starting or stopping.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Returns the command line with which vrrpd runs itself to start, stop or monitor the systemd `unit`.
pub(super) fn command(unit: &str, task: Task) -> (PathBuf, Vec<String>) {
    let action = match task {
        Task::Start => "start",
        Task::Stop => "stop",
        Task::Monitor | Task::Probe => "monitor",
    };
    (OWN_EXECUTABLE.into(), [SYSTEMD_ROLE, action, unit].map(str::to_owned).into())
}

/// Removes the systemd drop-ins of units whose whole `vrrp_takeover` block was removed by a reload. Those
/// units are left running, so no stop action would remove their drop-ins. Must be called within a runtime.
pub fn release_units(before: &[VrrpTakeover], after: &[VrrpTakeover]) {
    let is_kept =
        |agent: &Agent| after.iter().flat_map(VrrpTakeover::services).any(|kept| kept.agent == *agent);
    let removed = before.iter().filter(|old| after.iter().all(|new| new.name != old.name));
    for service in removed.flat_map(VrrpTakeover::services) {
        if let Agent::Systemd(unit) = &service.agent
            && !is_kept(&service.agent)
        {
            let args = [SYSTEMD_ROLE, "release", unit].map(str::to_owned).into();
            tokio::spawn(async move {
                let launch = Launch::new(ScriptPermission::for_agent(OWN_EXECUTABLE.into()), args);
                // A drop-in that is left behind only delays the stop of its unit at shutdown.
                if let Ok(mut agent) = Starter::default().start(Group::default(), launch).await {
                    let _ = agent.ended().await;
                }
            });
        }
    }
}

/// Performs the action named by the arguments after [`SYSTEMD_ROLE`], and returns the OCF exit status.
pub fn systemd_role(args: impl IntoIterator<Item = OsString>) -> u8 {
    let args: Vec<OsString> = args.into_iter().collect();
    let args: Option<Vec<&str>> = args.iter().map(|arg| arg.to_str()).collect();
    let result = match args.as_deref() {
        Some(["start", unit]) => start(unit),
        Some(["stop", unit]) => stop(unit),
        Some(["monitor", unit]) => monitor(unit),
        Some(["release", unit]) => drop_in::remove(unit),
        _ => Err(Error::Usage(SYSTEMD_ROLE)),
    };
    let Err(error) = result else { return ocf::SUCCESS };
    set_exit_reason(&error);
    match error {
        Error::Usage(_) => ocf::ERR_ARGS,
        Error::NotInstalled(_) => ocf::ERR_INSTALLED,
        Error::NotRunning(_) => ocf::NOT_RUNNING,
        _ => ocf::ERR_GENERIC,
    }
}

fn start(unit: &str) -> Result<(), Error> {
    let job = Job::start(unit)?.wait()?;

    // systemctl also succeeds when a `Condition...=` has skipped the start.
    let state = match systemctl::state(unit)? {
        Some(state) => state,
        None if job.succeeded => settled_state(unit)?,
        // With `Restart=`, systemd may repeat a failing start for ever.
        None => State::Restarting("starting or stopping again".to_owned()),
    };
    match state {
        State::Running => {
            order_for_shutdown(unit);
            Ok(())
        }
        State::Completed(_) if job.succeeded => Ok(()),
        State::Missing(state) => Err(Error::NotInstalled(state)),
        State::Stopped(state) | State::Completed(state) | State::Restarting(state) => {
            Err(Error::NotStarted { state, message: job.message })
        }
    }
}

fn monitor(unit: &str) -> Result<(), Error> {
    match settled_state(unit)? {
        State::Running => {
            // The unit may have been started by hand.
            order_for_shutdown(unit);
            Ok(())
        }
        State::Restarting(state) => Err(Error::Restarting(state)),
        State::Stopped(state) | State::Completed(state) | State::Missing(state) => {
            // The unit is stopped whether or not this works, and the next stop tries again.
            let _ = drop_in::remove(unit);
            Err(Error::NotRunning(state))
        }
    }
}

fn stop(unit: &str) -> Result<(), Error> {
    // While vrrpd's own unit is stopping, the drop-in would make this stop job wait for vrrpd to exit.
    let has_drop_in = drop_in::remove(unit).is_err();
    let mut job = Job::stop(unit)?;
    while !job.ends_within(POLL_INTERVAL)? {
        // At shutdown, every service stops before the local mounts and sockets do, so their stop jobs wait for vrrpd.
        if (has_drop_in || systemctl::is_shutting_down()?) && !has_stopping_dependents(unit)? {
            Job::stop_out_of_order(unit)?.wait()?;
            break;
        }
    }
    let job = job.wait()?;
    match settled_state(unit)? {
        State::Stopped(_) | State::Completed(_) | State::Missing(_) => Ok(()),
        State::Running | State::Restarting(_) => Err(Error::NotStopped(job.message)),
    }
}

/// Whether a unit other than vrrpd's is ordered after `unit` and is still stopping, and so may be using it.
fn has_stopping_dependents(unit: &str) -> Result<bool, Error> {
    let mut dependents = systemctl::property("Before", &[unit.to_owned()])?;
    let own_unit = drop_in::own_unit();
    dependents.retain(|dependent| *dependent != own_unit);
    Ok(systemctl::property("ActiveState", &dependents)?.iter().any(|state| state == "deactivating"))
}

/// Waits until the unit is neither starting nor stopping.
fn settled_state(unit: &str) -> Result<State, Error> {
    let mut has_waited = false;
    loop {
        if let Some(state) = systemctl::state(unit)? {
            return Ok(state);
        }
        if !has_waited {
            // This is what the operator sees if the action times out.
            set_exit_reason(&"unit is still starting or stopping");
            has_waited = true;
        }
        sleep(POLL_INTERVAL);
    }
}

/// Installs the drop-in that keeps `unit` running at shutdown until vrrpd stops it. An error does not fail
/// the service; the next monitor action tries again.
fn order_for_shutdown(unit: &str) {
    if let Err(error) = drop_in::install(unit) {
        set_exit_reason(&error);
    }
}

fn set_exit_reason(reason: &dyn Display) {
    // The exit status still reports the outcome if standard error is closed.
    let _ = writeln!(io::stderr(), "ocf-exit-reason:{reason}");
}
