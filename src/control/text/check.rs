//! Formats `vrrpd status --check`: one line and an exit status, as Nagios and compatible systems expect of a plugin.

use vrrpd_model::text::visible;

use super::format::count;
use crate::api::{Health, InstanceState, Node, Problem, Verdict};

/// Limit on the problems that the line names.
const MAX_PROBLEMS: usize = 30;
/// Once the listed problems take this many bytes, further ones get only their code and object. Monitoring systems truncate
/// long lines, which would cut off the performance data.
const MAX_LEN_WITH_CAUSES: usize = 700;
/// Limits on the length of a cause and of an object's name, in characters.
const MAX_CAUSE_LEN: usize = 400;
const MAX_NAME_LEN: usize = 120;

/// Returns the output line and the exit status. `expected` holds the instance names and states of `--expect`.
pub fn check(node: &Node, expected: &[(String, String)]) -> (String, u8) {
    let health = &node.health;
    let mut parts = unmet_expectations(node, expected);
    let verdict = if parts.is_empty() { health.verdict } else { Verdict::Critical };
    parts.extend(problems(health));

    let (mut summary, mut performance_data) = (Vec::new(), String::new());
    for state in [InstanceState::Master, InstanceState::Backup, InstanceState::Fault] {
        let number = node.instances.iter().filter(|instance| instance.state == state).count();
        summary.extend((number > 0).then(|| format!("{number} {state}")));
        performance_data += &format!(" {state}={number}");
    }
    let in_init = node.instances.iter().filter(|instance| instance.state == InstanceState::Init);
    let stopping = in_init.clone().filter(|instance| instance.reason == "stop").count();
    let starting = in_init.count() - stopping;
    summary.extend((starting > 0).then(|| format!("{starting} starting")));
    summary.extend((stopping > 0).then(|| format!("{stopping} stopping")));

    if !node.virtual_servers.is_empty() {
        summary.push(count(node.virtual_servers.len(), "virtual server"));
        let reals = node.virtual_servers.iter().flat_map(|server| &server.real_servers);
        let down = reals.clone().filter(|real| real.is_down()).count();
        performance_data += &format!(" real_up={} real_down={down}", reals.count() - down);
    }
    let text = if parts.is_empty() { summary.join(", ") } else { parts.join("; ") };
    (format!("{} - {} |{performance_data}\n", verdict.label(), plugin_text(&text)), verdict.exit_status())
}

/// Escapes text for a monitoring plugin's output, in which `|` would start the performance data.
pub fn plugin_text(text: &str) -> String {
    visible(text).replace('|', "\\x7c")
}

fn unmet_expectations(node: &Node, expected: &[(String, String)]) -> Vec<String> {
    let unmet = |(name, state): &(String, String)| match node.instances.iter().find(|one| one.name == *name) {
        Some(instance) => {
            (instance.state.as_str() != state).then(|| format!("{name} is {}, not {state}", instance.state))
        }
        None if node.error.is_some() => Some(format!("the state of {name} is unknown")),
        // An `--expect` for a renamed or removed instance must not pass silently.
        None => Some(format!("there is no instance {name}")),
    };
    expected.iter().filter_map(unmet).collect()
}

/// Lists the problems, the most severe first.
fn problems(health: &Health) -> Vec<String> {
    let mut parts = Vec::new();
    let mut length = 0;
    for Problem { code, object, cause, .. } in health.listed(MAX_PROBLEMS) {
        let mut part = format!("{code} {}", truncated(&object.name, MAX_NAME_LEN));
        if length < MAX_LEN_WITH_CAUSES {
            part += &format!(": {}", truncated(cause, MAX_CAUSE_LEN));
        }
        length += part.len();
        parts.push(part);
    }

    let omitted = health.problems.len() - parts.len();
    if omitted > 0 {
        parts.push(format!("{omitted} more"));
    }
    parts
}

fn truncated(text: &str, limit: usize) -> String {
    match text.char_indices().nth(limit) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}
