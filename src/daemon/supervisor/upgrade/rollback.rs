//! The rollback process, which takes over if the new binary dies before its upgrade is complete.
//!
//! It runs the old binary and has all descriptors of the handover open. While it waits it is systemd's main process, because
//! otherwise the death of the supervisor would stop the service.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, dup2_stdout};
use vrrpd_sys::os::{self, Forked};

use super::handover::UpgradeHandover;
use crate::daemon::ipc::channel;
use crate::daemon::ipc::vrrp::DISMISS_ROLLBACK;
use crate::daemon::process::exec;
use crate::daemon::process::signals::raise_sigterm;
use crate::daemon::subprocess::child::has_hung_up;
use crate::daemon::subprocess::role::{self, Role};
use crate::daemon::systemd;
use crate::exit::Exit;

/// Timeout for the start of the rollback process.
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// Time that the new binary has to complete the upgrade. The startup of its VRRP process alone may take a minute.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(120);
/// Interval between the rollback process's watchdog pings, in milliseconds.
const PING_INTERVAL_MS: u16 = 1000;
/// Timeout for the exit of a dismissed rollback process or a killed supervisor.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts a rollback process for an upgrade to `version`, and adds its socket to `handover`. Returns the handover file.
pub(super) fn spawn(
    handover: &mut UpgradeHandover,
    descriptors: &mut exec::InheritableFds,
    version: &str,
) -> io::Result<File> {
    let role = Role::Rollback { supervisor: Pid::this().as_raw(), version: version.to_owned() };
    let ((mut child, file), mut socket) = role.start(|mut command, socket| {
        handover.open.rollback = Some(descriptors.add(socket)?);
        let file = handover.to_file()?;
        Ok((command.as_std_mut().stdout(Stdio::from(file.try_clone()?)).spawn()?, file))
    })?;
    // The child forks and exits. systemd inherits the grandchild, and so sees its exit if it becomes the supervisor.
    child.wait()?;
    socket.set_read_timeout(Some(START_TIMEOUT))?;
    systemd::set_main_pid(channel::read(&mut socket)?);
    Ok(file)
}

/// Makes the rollback process at the other end of `socket` exit. The caller becomes systemd's main process again.
pub(super) fn dismiss(socket: OwnedFd) {
    let mut socket = UnixStream::from(socket);
    let sent = socket.set_read_timeout(Some(EXIT_TIMEOUT)).and_then(|()| socket.write_all(&DISMISS_ROLLBACK));
    // Wait for the exit: systemd ignores this process until the rollback process has sent `MAINPID=`.
    drop(sent.and_then(|()| socket.read(&mut [0])));
}

/// Runs the rollback process for the upgrade of the process `supervisor` to `version`, and returns the exit status.
pub(crate) fn run(supervisor: i32, version: &str) -> Exit {
    match os::fork_process() {
        Ok(Forked::Child) => {}
        Ok(Forked::Parent(_)) => return Exit::Success,
        Err(_) => return Exit::Failure,
    }
    let Some(handover) = exec::read_handover(io::stdout()) else { return Exit::Failure };
    let result =
        role::supervisor().and_then(|socket| wait(socket, &handover, Pid::from_raw(supervisor), version));
    let Ok(Some(reason)) = result else { return Exit::Success };
    // This returns only on failure. The VRRP process has then lost its last supervisor, and shuts down in order.
    drop(take_over(&handover, &reason));
    Exit::Failure
}

/// Waits for the end of the upgrade. Returns the reason if it has failed, or `None` if this process has been dismissed.
fn wait(
    mut socket: UnixStream,
    handover: &[u8],
    supervisor: Pid,
    version: &str,
) -> io::Result<Option<String>> {
    if let Ok(UpgradeHandover { open, .. }) = UpgradeHandover::read(handover)
        && let Some(other_end) = open.rollback
    {
        // Only the new binary may hold the other end, or its death would go unnoticed.
        drop(os::adopt_descriptor(other_end));
    }
    channel::write(&mut socket, &std::process::id())?;
    let signals = SignalFd::with_flags(&SigSet::all(), SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;
    let deadline = Instant::now() + UPGRADE_TIMEOUT;
    let mut is_stop_requested = false;
    loop {
        let mut polled = [socket.as_fd(), signals.as_fd()].map(|fd| PollFd::new(fd, PollFlags::POLLIN));
        match poll(&mut polled, PollTimeout::from(PING_INTERVAL_MS)) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
        let is_readable = polled[0].any().unwrap_or(false);
        systemd::ping_watchdog();
        while let Ok(Some(signal)) = signals.read_signal() {
            // systemd sends signals to its main process, which is this one for now.
            let number = signal.ssi_signo.cast_signed();
            is_stop_requested |= [libc::SIGTERM, libc::SIGINT].contains(&number);
            os::send_signal(number, supervisor);
        }
        if is_readable {
            let is_dismissed = socket.read(&mut [0]).is_ok_and(|read| read > 0);
            if is_dismissed {
                systemd::set_main_pid(supervisor.as_raw().cast_unsigned());
                return Ok(None);
            }
            if is_stop_requested {
                // There may be no worker left to release the VIPs. The signal stays pending for the old version, which does.
                raise_sigterm();
            }
            return Ok(Some(format!("{version} exited during its startup")));
        }
        if Instant::now() >= deadline {
            let _ = kill(supervisor, Signal::SIGKILL);
            // The new VRRP process must find this process still waiting, or it would release the VIPs.
            has_hung_up(&socket, EXIT_TIMEOUT);
            return Ok(Some(format!(
                "{version} did not complete its startup within {} s",
                UPGRADE_TIMEOUT.as_secs()
            )));
        }
    }
}

/// Executes the old binary as the new supervisor. Returns only on failure.
fn take_over(text: &[u8], reason: &str) -> io::Result<()> {
    let UpgradeHandover { open, .. } = UpgradeHandover::read(text).map_err(io::Error::other)?;
    let mut handover: serde_json::Value = serde_json::from_slice(text)?;
    handover["failed"] = format!("{reason}; the daemon's PID is now {}", std::process::id()).into();
    handover["open"]["fallback"] = serde_json::Value::Null;
    dup2_stdout(File::open("/dev/null")?)?;
    Err(exec::execute(open.old_binary, &exec::handover_file(&serde_json::to_vec(&handover)?)?))
}
