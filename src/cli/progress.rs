//! Shows on stderr what a subcommand is waiting for.

use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use vrrpd_control::api::{ClusterStatus, Instance, InstanceState, Node};
use vrrpd_control::client::{self, Reply};
use vrrpd_model::text::visible;
use vrrpd_proto::takeover::fence::describe_wait;

use super::stream::Stream;

/// How long a subcommand runs before its progress appears on a terminal.
const TERMINAL_DELAY: Duration = Duration::from_millis(100);
/// How long a subcommand runs before it writes one line of progress to a pipe or file. Quick commands stay silent in scripts.
const LOG_DELAY: Duration = Duration::from_secs(1);
const REFRESH_INTERVAL: Duration = Duration::from_millis(500);
/// Limit on the instances whose state is described in one line.
const MAX_INSTANCES: usize = 3;

/// Runs `work`, and shows `message` on stderr if it takes a while. A terminal also shows the elapsed time, and the state of the
/// instances or sync groups in `names` according to the daemon at `socket`.
pub(super) fn show_while<T>(message: &str, socket: &Path, names: &[String], work: impl FnOnce() -> T) -> T {
    let (finished, until_finished) = mpsc::channel::<()>();
    thread::scope(|scope| {
        // If no thread can be started, the work is done without progress.
        drop(
            thread::Builder::new().spawn_scoped(scope, move || show(message, socket, names, &until_finished)),
        );
        let result = work();
        drop(finished);
        result
    })
}

fn show(message: &str, socket: &Path, names: &[String], until_finished: &Receiver<()>) {
    let started = Instant::now();
    let is_running_after = |delay| until_finished.recv_timeout(delay) == Err(RecvTimeoutError::Timeout);
    // Progress is optional, so a failed write is not an error.
    let write = |text: String| drop(Stream::Stderr.write(text.as_bytes()));
    let is_terminal = Stream::Stderr.is_terminal();
    if !is_running_after(if is_terminal { TERMINAL_DELAY } else { LOG_DELAY }) {
        return;
    }
    write(format!("{}\n", visible(message)));
    if !is_terminal {
        return;
    }
    let state = poll_state(socket, names);
    let mut shown = 0;
    while is_running_after(REFRESH_INTERVAL) {
        let state = state.lock().map(|state| state.clone()).unwrap_or_default();
        // A line that filled the terminal would scroll, and could not be overwritten.
        let width = Stream::Stderr.terminal().text_width() - 1;
        let line: String =
            format!("  {}s  {state}", started.elapsed().as_secs()).chars().take(width).collect();
        write(format!("\r{line:shown$}"));
        shown = line.chars().count();
    }
    write(format!("\r{:shown$}\r", ""));
}

/// Keeps the returned text up to date with the state of `names`, until it is dropped. The polling thread is detached, so that a
/// slow reply does not delay the end of the subcommand.
fn poll_state(socket: &Path, names: &[String]) -> Arc<Mutex<String>> {
    let state = Arc::new(Mutex::new(String::new()));
    let names: Vec<String> = names.iter().take(MAX_INSTANCES).cloned().collect();
    let (weak, socket) = (Arc::downgrade(&state), socket.to_owned());
    let poll = move || {
        let mut has_nodes = true;
        while !names.is_empty() {
            let mut text = String::new();
            if let Ok(Reply { value: node, .. }) = client::status(&socket, &names) {
                text = describe(&node);
                if has_nodes && node.instances.iter().any(|instance| instance.state == InstanceState::Backup)
                {
                    let cluster = client::nodes(&socket);
                    has_nodes = cluster.is_ok();
                    // It comes first, because the line is cut at the terminal's width.
                    let peer = cluster.ok().and_then(|reply| describe_waiting_peer(&reply.value, &node));
                    text.insert_str(0, &peer.map(|peer| peer + "; ").unwrap_or_default());
                }
            }
            match weak.upgrade().as_deref().map(Mutex::lock) {
                Some(Ok(mut state)) => *state = text,
                _ => return,
            }
            thread::sleep(REFRESH_INTERVAL);
        }
    };
    drop(thread::Builder::new().spawn(poll));
    state
}

/// Describes the state of the instances in `node` in one line, with control characters escaped.
pub(super) fn describe(node: &Node) -> String {
    let mut parts: Vec<String> = node.instances.iter().take(MAX_INSTANCES).map(describe_instance).collect();
    if node.instances.len() > MAX_INSTANCES {
        parts.push(format!("and {} more", node.instances.len() - MAX_INSTANCES));
    }
    visible(&parts.join("; ")).into_owned()
}

/// Describes what another node is waiting for in its takeover of one of the instances in `own`.
fn describe_waiting_peer(cluster: &ClusterStatus, own: &Node) -> Option<String> {
    cluster.nodes.iter().filter(|peer| !peer.is_self).find_map(|peer| {
        let mut shared =
            peer.instances.iter().filter(|one| own.instances.iter().any(|own| own.name == one.name));
        let what = shared.find_map(|instance| instance.waits_for.as_ref())?;
        Some(visible(&format!("{} is waiting for {what}", peer.name.as_ref()?)).into_owned())
    })
}

fn describe_instance(instance: &Instance) -> String {
    let mut notes = vec![format!("{} is {}", instance.name, instance.state.as_str().to_ascii_uppercase())];
    if let Some(master) = &instance.master
        && !master.is_self
        && let Some(address) = master.address
    {
        notes.push(format!("the master is {address}"));
    }
    if instance.maintenance.is_some() {
        notes.push("in maintenance".to_owned());
    }
    if let Some(hold) = &instance.hold {
        let note = if hold.is_pause { "automatic moves paused" } else { "not preempting after a switchover" };
        notes.push(note.to_owned());
    }

    if let Some(pending) = &instance.waits_for {
        notes.push(format!("waiting for service {} ({})", pending.service, pending.task));
    }
    if let Some(fence) = &instance.waits_for_fence {
        notes.push(format!("waiting for {}", describe_wait(&fence.node)));
    }
    if instance.missing_lease.is_some() {
        notes.push("waiting for the etcd lease".to_owned());
    }
    notes.join(", ")
}
