//! Runs each cluster in a process of its own, whose daemons, mounts and interfaces cannot outlive it.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_test_support::command::print_line;
use vrrpd_test_support::guest;

use crate::cluster;
use crate::observation::Recording;
use crate::plan::{Event, Plan};
use crate::topology::Node;

/// The first argument of a cluster's process. The second one is its [`Request`] as JSON.
pub(crate) const CLUSTER_ARGUMENT: &str = "__cluster";
const TIMEOUT: Duration = Duration::from_secs(900);

#[derive(Serialize, Deserialize)]
struct Request {
    seed: u64,
    events: Vec<usize>,
    event_delay: Duration,
    programs: BTreeMap<Node, PathBuf>,
}

/// Runs a plan in a new process, and waits for its recording.
pub(crate) fn launch(
    plan: &Plan,
    programs: BTreeMap<Node, PathBuf>,
    event_delay: Duration,
) -> io::Result<Recording> {
    let events = plan.events().iter().map(Event::number).collect();
    let request = serde_json::to_string(&Request { seed: plan.seed(), events, event_delay, programs })?;
    let mut command = guest::isolation(plan.site().has_virtual_server(), TIMEOUT);
    let output = command.arg(std::env::current_exe()?).args([CLUSTER_ARGUMENT, &request]).output()?;

    let stdout = String::from_utf8_lossy(&output.stdout);
    // A guest merges standard error into standard output.
    match stdout.lines().last() {
        Some(recording) if output.status.success() => Ok(serde_json::from_str(recording)?),
        _ => {
            let stderr = String::from_utf8_lossy(&output.stderr);
            Err(io::Error::other(format!(
                "the cluster's process failed ({}): {stdout}{stderr}",
                output.status
            )))
        }
    }
}

/// The main function of the process that [`launch`] starts.
pub(crate) fn cluster_main(request: &str) -> io::Result<()> {
    let request: Request = serde_json::from_str(request)?;
    let plan = Plan::new(request.seed).select(|number| request.events.contains(&number));
    print_line(&serde_json::to_string(&cluster::record(&plan, &request.programs, request.event_delay)?)?)
}
