//! Runs the changed probes of a reload once, in a temporary check client of the supervisor.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use vrrpd_model::config::VrrpScript;
use vrrpd_plan::ProbeResults;
use vrrpd_sys::checker::Closing;

use super::{CheckClient, ClientFailures, ClientSettings, ProcessSettings};
use crate::daemon::ipc::check_client::{Job, RunId, RunOutcome};

/// Limit on the timeout of a probe, which delays the reload.
const MAX_TIMEOUT: Duration = Duration::from_secs(15);
const START_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the results of `checks`. A check that a local error has prevented has none.
pub(crate) async fn try_probes(checks: Vec<VrrpScript>, process: ProcessSettings) -> ProbeResults {
    let mut results = ProbeResults::new();
    let timeout = |check: &VrrpScript| check.timeout.unwrap_or(check.interval).min(MAX_TIMEOUT);
    let Some(longest) = checks.iter().map(timeout).max() else { return results };
    let deadline = Instant::now() + START_TIMEOUT + longest;
    let mut client = CheckClient::new(ClientFailures::of_probes());
    client
        .configure(Some(ClientSettings::for_any_probes(process, checks.iter().flat_map(VrrpScript::probes))));
    let (mut id, mut running) = (RunId::default(), HashMap::new());
    for check in checks {
        client.start(id.advance(), Job::Script(check.probes().into(), timeout(&check), Closing::Normal));
        running.insert(id, check.name);
    }
    while !running.is_empty()
        && let Ok(reports) = timeout_at(deadline, client.next()).await
    {
        for (id, outcome) in reports {
            let result = match outcome {
                RunOutcome::Passed => Some(Ok(())),
                RunOutcome::Failed(reason, _) | RunOutcome::ProbeFailed(_, reason) => {
                    Some(Err(reason.to_string()))
                }
                RunOutcome::Unknown(_) | RunOutcome::Client { .. } => None,
            };
            results.extend(running.remove(&id).zip(result));
        }
    }
    client.stop().await;
    results
}
