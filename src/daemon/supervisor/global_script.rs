//! `startup_script` and `shutdown_script`: what runs before the worker and after it.

use std::future::Future;
use std::io;
use std::process::ExitStatus;
use std::time::Duration;

use nix::sys::signal::Signal;
use tracing::{error, info, warn};
use vrrpd_model::config::TimedCommand;
use vrrpd_sys::script::{Leader, ScriptPermissions};

use crate::daemon::systemd;

/// Time from SIGTERM to SIGKILL for a script that takes too long.
const GRACE: Duration = Duration::from_secs(2);

/// Runs the script and waits for its end, for as long as it may take or until `enough`. Whatever comes of it, the daemon
/// goes on.
pub(in crate::daemon) async fn run(
    keyword: &str,
    script: &TimedCommand,
    permissions: &mut ScriptPermissions,
    enough: impl Future<Output = ()>,
) {
    let words = script.command.argv.get(1..).unwrap_or_default();
    let permission = match permissions.get(&script.command) {
        Ok(permission) => permission,
        Err(refusal) => return warn!("{keyword} {} {refusal} - disabling", script.command.argv.join(" ")),
    };
    info!("Running {keyword} {}", permission.called.display());
    systemd::extend(script.timeout + GRACE);
    let mut leader = match tokio::time::timeout(script.timeout, Leader::start(permission, words)).await {
        Ok(Ok(leader)) => leader,
        Ok(Err(error)) => return error!("{keyword} could not be started: {error}"),
        Err(_) => return error!("{keyword} could not be started within {} s", script.timeout.as_secs()),
    };
    let group = leader.group();
    tokio::select! {
        ended = leader.ended() => return tell(keyword, ended),
        () = enough => info!("The daemon is to stop; ending {keyword}"),
        () = tokio::time::sleep(script.timeout) => {
            warn!("{keyword} runs for more than {} s; ending it", script.timeout.as_secs());
        }
    }
    group.end(Signal::SIGTERM);
    if let Ok(ended) = tokio::time::timeout(GRACE, leader.ended()).await {
        return tell(keyword, ended);
    }
    warn!("{keyword} ignores SIGTERM; killing it");
    group.end(Signal::SIGKILL);
    drop(leader.ended().await);
}

fn tell(keyword: &str, ended: io::Result<ExitStatus>) {
    match ended {
        Ok(status) if status.success() => info!("{keyword} succeeded"),
        Ok(status) => warn!("{keyword} failed: {status}"),
        Err(error) => warn!("{keyword}: {error}"),
    }
}
