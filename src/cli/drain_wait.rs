//! Makes `vrrpd maintenance on` wait until the instances have drained their TCP connections, and until the daemon
//! has verified that their VIPs are still served. `vrrpd switchover` waits only until the drains have begun to work.

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use vrrpd_control::api::{DrainRole, Instance, LastMove, MoveState, Node, Problem, Verification, VipVerdict};
use vrrpd_control::client::{self, ClientError};
use vrrpd_control::text::describe_drain;
use vrrpd_model::text::visible;
use vrrpd_proto::health::Code;

use super::stream::Stream;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The same when only the beginning of a drain, or one run of the client probe, is awaited.
const SHORT_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The time between two lines of progress on a terminal, and in a pipe or file.
const TERMINAL_INTERVAL: Duration = Duration::from_secs(2);
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// How long the status may be unavailable, as it is while the VRRP process is being replaced.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);
/// The time in which a working successor has sent several queries. The drain itself waits for seconds, but a switchover
/// is documented to return at once.
const START_TIMEOUT: Duration = Duration::from_millis(750);
const UNCONFIRMED: &str = "the new master has not confirmed that it forwards this node's TCP connections. \
    They break unless it does so within 3 s, and `vrrpd status` then shows why.";
/// Limit on the instances that one line describes.
const MAX_INSTANCES: usize = 3;

/// Why the node must not be taken out of service yet.
#[derive(Debug, thiserror::Error)]
pub(super) enum DrainError {
    #[error(
        "maintenance mode is on, but connections may still be draining, because the status is unavailable: {0}"
    )]
    StatusUnavailable(String),
    #[error("{}", .0.message)]
    MoveFailed(LastMove),
    #[error("maintenance mode is on, but {0}")]
    NotServed(String),
}

impl DrainError {
    pub(super) fn state(&self) -> MoveState {
        match self {
            Self::MoveFailed(last) => last.verification.clone(),
            Self::StatusUnavailable(_) | Self::NotServed(_) => MoveState::Failed,
        }
    }
}

/// Waits until none of the instances or sync groups in `names` is draining; no name selects all. Prints why
/// connections break, as soon as that is known. Returns a line that describes the end of the drain, if there was one.
///
/// If the command `is_verified`, the VIPs must be served when the drain has ended.
pub(super) fn wait(
    socket: &Path,
    names: &[String],
    is_verified: bool,
    shows_progress: bool,
) -> Result<Option<String>, DrainError> {
    let interval = if Stream::Stderr.is_terminal() { TERMINAL_INTERVAL } else { LOG_INTERVAL };
    let mut last_status = Instant::now();
    let mut last_line: Option<Instant> = None;
    let mut ending = Ending::default();
    loop {
        match status(socket, names) {
            Ok(node) => {
                last_status = Instant::now();
                print(&ending.new_warnings(&node.instances));
                let is_verifying = is_verified && is_being_verified(&node)?;
                let draining: Vec<Instance> =
                    node.instances.iter().filter(|one| is_draining(one)).cloned().collect();
                if draining.is_empty() && is_verifying {
                    thread::sleep(SHORT_POLL_INTERVAL);
                    continue;
                }
                if draining.is_empty() {
                    let outage = ending.outage(&node).filter(|_| is_verified);
                    return outage.map_or_else(|| Ok(ending.describe()), Err);
                }

                ending.record(&draining);
                print(&ending.new_script_failures(&node.health.problems));
                if shows_progress
                    && last_line.is_none_or(|at| at.elapsed() >= interval)
                    && let Some(line) = progress_line(&draining)
                {
                    print(&line);
                    last_line = Some(Instant::now());
                }
            }
            Err(error) if last_status.elapsed() >= STATUS_TIMEOUT => return Err(error),
            Err(_) => {}
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Waits briefly for the drains of the instances or sync groups in `names` to begin, and prints why connections break.
pub(super) fn report_start(socket: &Path, names: &[String]) {
    let deadline = Instant::now() + START_TIMEOUT;
    // The move has succeeded, whether or not the status is available.
    while let Ok(node) = status(socket, names) {
        let is_starting = |instance| is_uncounted(instance) || is_unconfirmed(instance);
        if node.instances.iter().any(is_starting) && Instant::now() < deadline {
            thread::sleep(SHORT_POLL_INTERVAL);
            continue;
        }

        print(&Ending::default().new_warnings(&node.instances));
        for instance in node.instances.iter().filter(|instance| is_unconfirmed(instance)) {
            print(&format!("{}: {UNCONFIRMED}\n", visible(&instance.name)));
        }
        return;
    }
}

fn is_uncounted(instance: &Instance) -> bool {
    is_draining(instance) && instance.drain.as_ref().is_some_and(|drain| drain.connections.is_none())
}

fn is_unconfirmed(instance: &Instance) -> bool {
    instance.drain.as_ref().is_some_and(|drain| drain.awaits_forwarding && drain.connections > Some(0))
}

fn is_draining(instance: &Instance) -> bool {
    instance.drain.as_ref().is_some_and(|drain| drain.role == DrainRole::Draining)
}

/// Returns whether the daemon is still verifying a move, or the failure with which that has ended.
fn is_being_verified(node: &Node) -> Result<bool, DrainError> {
    let mut moves = node.instances.iter().filter_map(|instance| instance.last_move.as_deref());
    match moves.clone().find(|last| last.verification.is_failure()) {
        Some(failed) => Err(DrainError::MoveFailed(failed.clone())),
        None => Ok(moves.any(|last| last.verification == MoveState::Verifying)),
    }
}

/// Progress is optional, so a failed write is not an error.
fn print(lines: &str) {
    drop(Stream::Stderr.write(lines.as_bytes()));
}

/// What has been seen of the drains so far.
#[derive(Default)]
struct Ending {
    /// The instances that have been draining, without those that have given up.
    drained: HashSet<String>,
    /// The instances whose warning has been printed.
    warned: HashSet<String>,
    /// The failures of notify scripts that have been printed.
    script_failures: HashSet<String>,
    /// The connections that each instance had in the last second of its drain.
    left_at_limit: HashMap<String, u64>,
}

impl Ending {
    /// Returns a line for each warning that has not been printed yet.
    fn new_warnings(&mut self, instances: &[Instance]) -> String {
        let mut lines = String::new();
        for Instance { name, drain, drain_warning, .. } in instances {
            if let Some(warning) = drain_warning
                && self.warned.insert(name.clone())
            {
                lines += &format!("{}\n", visible(&format!("{name}: {warning}")));
                if drain.is_none() {
                    self.drained.remove(name);
                }
            }
        }
        lines
    }

    /// Returns a line for each failed notify script that has not been printed yet. The operator can still do the work of
    /// `notify_drain` by hand, and the problem ends with the next state change.
    fn new_script_failures(&mut self, problems: &[Problem]) -> String {
        let mut lines = String::new();
        for problem in problems.iter().filter(|problem| problem.code.known() == Some(Code::NotifyFailed)) {
            if self.script_failures.insert(problem.cause.clone()) {
                lines += &format!("{}\n", visible(&problem.cause));
            }
        }
        lines
    }

    fn record(&mut self, draining: &[Instance]) {
        for instance in draining {
            self.drained.insert(instance.name.clone());
            if let Some(drain) = instance.drain.as_ref().filter(|drain| drain.seconds_left <= 1) {
                self.left_at_limit.insert(instance.name.clone(), drain.connections.unwrap_or_default());
            }
        }
    }

    /// Returns the outage of a drained instance that the daemon has not verified to the end, as after an upgrade.
    fn outage(&self, node: &Node) -> Option<DrainError> {
        let unverified =
            node.instances.iter().filter(|one| one.last_move.is_none() && self.drained.contains(&one.name));
        let names: HashSet<&String> = unverified.map(|instance| &instance.name).collect();
        let mut vips = node.vips.iter().filter(|vip| names.contains(&vip.name));
        let vip =
            vips.find(|vip| vip.verdict == VipVerdict::NoMaster || vip.verification == Verification::Failed)?;
        Some(DrainError::NotServed(vip.message.clone()))
    }

    fn describe(&self) -> Option<String> {
        match self.left_at_limit.values().sum::<u64>() {
            _ if self.drained.is_empty() => None,
            // The other instances of a gateway may have drained, although the one that matters has not.
            0 if !self.warned.is_subset(&self.drained) => None,
            0 => Some("The drain has ended.\n".to_owned()),
            left => Some(format!(
                "The drain has reached its time limit; TCP connections that were still open: {left}. They have been reset.\n"
            )),
        }
    }
}

fn status(socket: &Path, names: &[String]) -> Result<Node, DrainError> {
    let unavailable = |error: ClientError| DrainError::StatusUnavailable(error.to_string());
    let node = client::status(socket, names).map_err(unavailable)?.value;
    if let Some(error) = &node.error {
        return Err(DrainError::StatusUnavailable(error.to_string()));
    }
    Ok(node)
}

/// Returns `None` until the connections of all instances have been counted, and while none has any.
fn progress_line(draining: &[Instance]) -> Option<String> {
    if draining.iter().filter_map(|instance| instance.drain.as_ref()).any(|drain| drain.connections.is_none())
    {
        return None;
    }

    let mut parts = Vec::new();
    for instance in draining {
        if let Some(drain) = instance.drain.as_ref().filter(|drain| drain.connections > Some(0)) {
            parts.push(format!("{} is {}", instance.name, describe_drain(drain)));
        }
    }
    if parts.len() > MAX_INSTANCES {
        let more = parts.split_off(MAX_INSTANCES).len();
        parts.push(format!("and {more} more"));
    }
    (!parts.is_empty()).then(|| format!("{}\n", visible(&parts.join("; "))))
}
