//! Runs `startup_script` before the workers start and `shutdown_script` after they have stopped.

use std::io;
use std::process::ExitStatus;
use std::time::Duration;

use nix::sys::signal::Signal;
use tracing::{error, info, warn};
use vrrpd_model::config::TimedCommand;
use vrrpd_sys::script::{Group, ScriptPermissions, start_without_pool};

use crate::daemon::systemd;

/// Time from SIGTERM to SIGKILL for a script that has timed out.
const GRACE: Duration = Duration::from_secs(2);

/// Runs the script until it exits, times out, or `cancelled` completes. The result is only logged.
pub(crate) async fn run(
    keyword: &str,
    script: &TimedCommand,
    permissions: &mut ScriptPermissions,
    cancelled: impl Future<Output = ()>,
) {
    let args = script.command.argv.get(1..).unwrap_or_default();
    let permission = match permissions.get(&script.command) {
        Ok(permission) => permission,
        Err(refusal) => return warn!("{keyword} {} {refusal} - disabling", script.command),
    };
    info!("Running {keyword} {}", permission.called.display());
    systemd::extend_timeout(script.timeout + GRACE);
    let group = Group::default();
    // The daemon forks into the background after its startup script.
    let start = start_without_pool(&group, permission, args);
    let mut leader = match tokio::time::timeout(script.timeout, start).await {
        Ok(Ok(leader)) => leader,
        Ok(Err(error)) => return error!("{keyword} could not be started: {error}"),
        Err(_) => {
            group.end(Signal::SIGKILL);
            return error!("{keyword} could not be started within {} s", script.timeout.as_secs());
        }
    };
    tokio::select! {
        ended = leader.ended() => return log_result(keyword, ended),
        () = cancelled => info!("Terminating {keyword}, because the daemon is stopping"),
        () = tokio::time::sleep(script.timeout) => {
            warn!("{keyword} timed out after {} s; terminating it", script.timeout.as_secs());
        }
    }
    group.end(Signal::SIGTERM);
    if let Ok(ended) = tokio::time::timeout(GRACE, leader.ended()).await {
        return log_result(keyword, ended);
    }
    warn!("{keyword} ignores SIGTERM; killing it");
    group.end(Signal::SIGKILL);
    drop(leader.ended().await);
}

fn log_result(keyword: &str, ended: io::Result<ExitStatus>) {
    match ended {
        Ok(status) if status.success() => info!("{keyword} succeeded"),
        Ok(status) => warn!("{keyword} failed: {status}"),
        Err(error) => warn!("cannot get the exit status of {keyword}: {error}"),
    }
}
