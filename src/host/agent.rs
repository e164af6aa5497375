//! Queries and parses the meta-data of a resource agent (OCF 1.1, `meta-data`).

use std::io::{self, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use super::access::request_agent;
use super::files::{code_lines, source_of};
use super::init_script::is_init_script;
use crate::resources::shortage;

/// Timeout for an agent to print its meta-data. It is generous because a booting host is busy.
const METADATA_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of bytes read from an agent's meta-data.
const MAX_BYTES: u64 = 1 << 20;
/// Pacemaker's command-line tools. An agent that calls one of them may depend on Pacemaker.
const PACEMAKER_TOOLS: [&str; 7] =
    ["crm_attribute", "crm_resource", "crm_node", "crm_mon", "crm_master", "attrd_updater", "cibadmin"];

/// Why an agent cannot be used. Each message completes the phrase "an agent that ...".
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AgentError {
    #[error("cannot be executed")]
    NotExecutable,
    #[error("cannot be started, because the host is out of PIDs, memory or file descriptors")]
    OutOfResources,
    /// The agent did not finish the named action in time.
    #[error("timed out on the `{0}` action")]
    Timeout(&'static str),
    #[error("does fabric fencing, which leaves the node running; use a power fencing agent")]
    FabricFencing,
}

/// The parameters, suggested timeouts and other properties of a resource agent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentMetadata {
    /// Names of the agent's parameters. `None` if the agent provides no meta-data.
    pub params: Option<Vec<String>>,
    /// Names of the required parameters.
    pub required: Vec<String>,
    /// Suggested timeout of the `start` action.
    pub start: Option<Duration>,
    /// Suggested timeout of the `stop` action.
    pub stop: Option<Duration>,
    /// Suggested timeout of the `monitor` action.
    pub monitor: Option<Duration>,
    /// Suggested interval of the `monitor` action.
    pub interval: Option<Duration>,
    /// A Pacemaker tool that the agent's source text calls.
    pub pacemaker_tool: Option<&'static str>,
    /// The OCF resource agent is promotable (it has a `promote` action) and appears not to work without
    /// promotion.
    pub needs_promotion: bool,
    /// The program is an LSB init script.
    pub is_init_script: bool,
}

/// Runs the agent's `meta-data` action.
pub(super) fn query(program: &Path) -> Result<AgentMetadata, AgentError> {
    let mut command = Command::new(program);
    command.arg("meta-data").envs([("OCF_ROOT", "/usr/lib/ocf"), ("OCF_RA_VERSION_MAJOR", "1")]);
    command.env("OCF_RA_VERSION_MINOR", "1");
    let text = run_for_output(command, "")?.ok_or(AgentError::Timeout("meta-data"))?;
    if !text.contains("<resource-agent") {
        return Ok(AgentMetadata { is_init_script: is_init_script(program), ..AgentMetadata::default() });
    }
    Ok(AgentMetadata::new(&text, &source_of(program)))
}

impl AgentMetadata {
    /// Evaluates an OCF agent's meta-data and source text.
    fn new(meta_data: &str, source: &str) -> Self {
        let metadata = parse_metadata(meta_data);
        let uses = |name: &str| code_lines(source).any(|line| line.contains(name));
        if action(meta_data, "promote").is_some() {
            // Agents with a standalone mode, such as pgsql and mysql, select it with `ocf_is_ms`. They use Pacemaker's
            // tools for replication.
            return Self { needs_promotion: !uses("ocf_is_ms"), ..metadata };
        }
        Self { pacemaker_tool: PACEMAKER_TOOLS.into_iter().find(|tool| uses(tool)), ..metadata }
    }
}

/// Runs `command` with `input` on stdin and returns its stdout, or `None` on timeout.
pub(super) fn run_for_output(mut command: Command, input: &str) -> Result<Option<String>, AgentError> {
    if !request_agent() {
        return Err(AgentError::NotExecutable);
    }
    command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn().map_err(spawn_error)?;
    // The input fits in the pipe buffer. A write error only means that the agent does not read it.
    let _ = child.stdin.take().map(|mut pipe| pipe.write_all(input.as_bytes()));
    let text = output(&mut child);
    // Kill any processes that the agent left running.
    let group = i32::try_from(child.id()).map(Pid::from_raw);
    let _ = group.map(|group| killpg(group, Signal::SIGKILL));
    let _ = child.wait();
    text.map_err(spawn_error)
}

fn spawn_error(error: io::Error) -> AgentError {
    shortage::record(&error);
    if shortage::is_shortage(&error) { AgentError::OutOfResources } else { AgentError::NotExecutable }
}

/// Reads the child's stdout to the end. Returns `None` on timeout.
fn output(child: &mut Child) -> io::Result<Option<String>> {
    let Some(pipe) = child.stdout.take() else { return Ok(None) };
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new().spawn(move || {
        let mut text = Vec::new();
        // The receiver is gone after a timeout.
        let _ = pipe.take(MAX_BYTES).read_to_end(&mut text).map(|_| sender.send(text));
    })?;
    Ok(receiver.recv_timeout(METADATA_TIMEOUT).ok().map(|text| String::from_utf8_lossy(&text).into_owned()))
}

/// Finds the `action` element called `name` in an OCF agent's meta-data.
///
/// vrrpd never promotes a service, so it prefers an element without a `role`, then the unpromoted role, then
/// the lowest check depth.
fn action<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    let named = elements(text, "action").filter(|action| attribute(action, "name") == Some(name));
    named.min_by_key(|action| {
        let role = match attribute(action, "role").map(str::to_ascii_lowercase).as_deref() {
            None | Some("started") => 0,
            Some("unpromoted" | "slave") => 1,
            Some(_) => 2,
        };
        (role, attribute(action, "depth").and_then(|depth| depth.parse::<u32>().ok()).unwrap_or(0))
    })
}

fn parse_metadata(text: &str) -> AgentMetadata {
    let time = |name: &str, key| {
        action(text, name).and_then(|action| attribute(action, key)).and_then(parse_duration)
    };
    let names = |wanted: fn(&&str) -> bool| {
        let named = elements(text, "parameter").filter(wanted).filter_map(|one| attribute(one, "name"));
        named.map(str::to_owned).collect()
    };
    AgentMetadata {
        params: Some(names(|_| true)),
        required: names(|one| matches!(attribute(one, "required"), Some("1" | "true"))),
        start: time("start", "timeout"),
        stop: time("stop", "timeout"),
        monitor: time("monitor", "timeout"),
        interval: time("monitor", "interval"),
        ..AgentMetadata::default()
    }
}

/// Returns the attribute text of every XML start tag called `name`.
pub(super) fn elements<'t>(text: &'t str, name: &'t str) -> impl Iterator<Item = &'t str> {
    text.split('<').skip(1).filter_map(move |tag| {
        let rest = tag.strip_prefix(name)?;
        rest.starts_with([' ', '\t', '\n', '>']).then(|| rest.split('>').next())?
    })
}

pub(super) fn attribute<'t>(tag: &'t str, name: &str) -> Option<&'t str> {
    tag.match_indices(name).find_map(|(at, _)| {
        let before = tag[..at].chars().next_back();
        let value = tag[at + name.len()..].trim_start().strip_prefix('=')?.trim_start();
        let quote = value.chars().next().filter(|quote| matches!(quote, '"' | '\''))?;
        before.is_some_and(char::is_whitespace).then(|| value[1..].split(quote).next())?
    })
}

/// Parses a duration such as `20s`, `20`, `2min` or `500ms`. Returns `None` for zero.
fn parse_duration(text: &str) -> Option<Duration> {
    let text = text.trim();
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(end);
    let millis: u64 = match unit.trim() {
        "" | "s" | "sec" => 1_000,
        "ms" | "msec" => 1,
        "m" | "min" => 60_000,
        "h" | "hr" => 3_600_000,
        _ => return None,
    };
    let time = Duration::from_millis(number.parse::<u64>().ok()?.checked_mul(millis)?);
    (!time.is_zero()).then_some(time)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DUMMY: &str = r#"<?xml version="1.0"?>
<resource-agent name="Dummy" version="1.0">
<parameters>
<parameter name="state" unique-group="state">
<content type="string" default="x" />
</parameter>
<parameter name="device"
  required="1"><shortdesc lang="en">name="other"</shortdesc></parameter>
</parameters>
<actions>
<action name="start"        timeout="20s" />
<action name="monitor"      timeout="1min" interval="10s" depth="0"/>
<action name="stop" timeout="500ms" />
</actions>
</resource-agent>"#;

    #[test]
    fn parses_parameters_and_timeouts() {
        let seconds = |seconds| Some(Duration::from_secs(seconds));
        let metadata = AgentMetadata {
            params: Some(vec!["state".to_owned(), "device".to_owned()]),
            required: vec!["device".to_owned()],
            start: seconds(20),
            stop: Some(Duration::from_millis(500)),
            monitor: seconds(60),
            interval: seconds(10),
            ..AgentMetadata::default()
        };
        assert_eq!(parse_metadata(DUMMY), metadata);
    }

    #[test]
    fn monitor_times_come_from_the_action_without_a_role() {
        let promoted = r#"<action name="monitor" role="Promoted" timeout="1" interval="2"/>"#;
        let unpromoted = r#"<action name="monitor" role="Slave" timeout="3" interval="4"/>"#;
        let deep = r#"<action name="monitor" depth="10" timeout="5" interval="6"/>"#;
        let plain = r#"<action name="monitor" depth="0" timeout="7" interval="8"/>"#;
        for (actions, seconds) in [
            (&[promoted, unpromoted, deep, plain][..], [7, 8]),
            (&[promoted, unpromoted], [3, 4]),
            (&[promoted], [1, 2]),
        ] {
            let metadata = parse_metadata(&actions.concat());
            assert_eq!([metadata.monitor, metadata.interval], seconds.map(|s| Some(Duration::from_secs(s))));
        }
    }

    #[test]
    fn a_promotable_agent_needs_promotion_unless_it_has_a_standalone_mode() {
        let promotable = DUMMY.replace("<actions>", r#"<actions><action name="promote"/>"#);
        let standalone = AgentMetadata::new(&promotable, "if ocf_is_ms; then crm_master -v 1; fi");
        assert_eq!(standalone, parse_metadata(DUMMY));
        assert!(AgentMetadata::new(&promotable, "# ocf_is_ms\ncrm_master -v 1").needs_promotion);
        assert_eq!(AgentMetadata::new(DUMMY, "crm_master -v 1").pacemaker_tool, Some("crm_master"));
    }

    #[test]
    fn a_timeout_may_be_in_hours_but_not_in_an_unknown_unit() {
        let metadata = parse_metadata(&DUMMY.replace("20s", "2h").replace("500ms", "1week"));
        assert_eq!((metadata.start, metadata.stop), (Some(Duration::from_secs(7200)), None));
    }
}
