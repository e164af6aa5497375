//! Formats the output of `vrrpd nodes`: the verdicts, the state of each instance on each node, and further findings.

use std::collections::HashMap;
use std::rc::Rc;

use chrono::{DateTime, Utc};
use vrrpd_model::text::visible;

use super::format::paragraphs;
use super::problems;
use super::state_tones::StateTones;
use super::style::{Style, Tone};
use super::table::{self, Cell};
use super::vips;
use crate::api::{ClusterFinding, ClusterNode, ClusterStatus, InstanceState, NodeInstance, Problem};
use crate::diagnosis::{Diagnosis, Evidence, is_conflict};

/// Limit on the instances that get a column each in a pipe or file. With more, each instance gets a row.
const MAX_INSTANCE_COLUMNS: usize = 8;
/// Limit on the findings of one kind that a terminal shows.
const MAX_FINDINGS_PER_KIND: usize = 10;

/// The instances of one node, indexed by name.
pub(crate) struct States<'c> {
    node: &'c ClusterNode,
    instances: HashMap<&'c str, &'c NodeInstance>,
    state_tones: Rc<StateTones<'c>>,
}

impl<'c> States<'c> {
    /// Returns the states of each node of `cluster`.
    pub(crate) fn of_all(cluster: &'c ClusterStatus) -> Vec<Self> {
        let state_tones = Rc::new(StateTones::of_cluster(cluster));
        let mut all = Vec::new();
        for node in &cluster.nodes {
            let instances =
                node.instances.iter().map(|instance| (instance.name.as_str(), instance)).collect();
            all.push(Self { node, instances, state_tones: Rc::clone(&state_tones) });
        }
        all
    }

    pub(crate) fn node(&self) -> &'c ClusterNode {
        self.node
    }

    /// Describes the state of the instance `name` on this node, such as `MASTER 150`.
    pub(crate) fn describe(&self, name: &str) -> (String, Tone) {
        let Some(instance) = self.instances.get(name) else {
            return match self.node.unknown {
                Some(_) => ("unknown".to_owned(), Tone::Warning),
                None => ("-".to_owned(), Tone::Plain),
            };
        };
        let mut text = instance.state.as_str().to_ascii_uppercase();
        if matches!(instance.state, InstanceState::Master | InstanceState::Backup) {
            text += &format!(" {}", instance.priority);
        }
        if instance.maintenance {
            (text + " (maintenance)", Tone::Warning)
        } else {
            (text, self.state_tones.tone(name, &instance.state))
        }
    }

    fn cell(&self, name: &str) -> Cell {
        let (text, tone) = self.describe(name);
        Cell::new(text, tone)
    }
}

/// Formats the table of the nodes and the findings. A pipe gets every finding, each on one line. Of this node's
/// `own_problems`, only the causes of a split brain are shown.
pub fn nodes(cluster: &ClusterStatus, own_problems: &[Problem], now: DateTime<Utc>, style: Style) -> String {
    let limit = if style.width().is_some() { MAX_FINDINGS_PER_KIND } else { usize::MAX };
    let listed = cluster.listed_findings(limit);
    let conflicts: Vec<Problem> =
        own_problems.iter().filter(|problem| is_conflict(problem)).cloned().collect();
    let evidence = Evidence { vips: &cluster.vips, problems: &conflicts, instances: &[], findings: &listed };
    let diagnosis = Diagnosis::new(evidence, limit);

    let states = States::of_all(cluster);
    let wide = node_rows(cluster, &states, true, now);
    let fits = match style.width() {
        Some(width) => table::width(&wide) <= width,
        None => cluster.instances.len() <= MAX_INSTANCE_COLUMNS,
    };
    let mut parts = vec![vips::lines(&diagnosis.vips, style), problems::list(&diagnosis, now, style)];
    if fits {
        parts.push(table::align(&wide, style));
    } else {
        parts.push(table::align(&node_rows(cluster, &states, false, now), style));
        parts.extend(instance_tables(cluster, &states, style));
    }
    parts.push(findings(cluster, &diagnosis.findings, cluster.findings.len() - listed.len(), style));
    paragraphs(parts)
}

/// Returns a header and a row for each node, with a column for each instance if `with_instances` is set.
fn node_rows(
    cluster: &ClusterStatus,
    states: &[States<'_>],
    with_instances: bool,
    now: DateTime<Utc>,
) -> Vec<Vec<Cell>> {
    let instances = if with_instances { &cluster.instances[..] } else { &[] };
    let names = || instances.iter().map(|instance| instance.name.as_str());
    let header = ["NODE", "ADDRESS", "VERSION", "LAST SEEN"].into_iter().chain(names()).map(Cell::heading);
    let row = |states: &States<'_>| {
        let node = states.node;
        let or_dash = |text: &Option<String>| text.as_deref().unwrap_or("-").to_owned();
        let fields = [or_dash(&node.name), address(cluster, node), or_dash(&node.version)];
        let mut cells = Vec::from(fields.map(|text| Cell::new(text, Tone::Plain)));
        let tone = if node.unknown.is_some() { Tone::Warning } else { Tone::Plain };
        cells.push(Cell::new(last_seen(node, now), tone));
        cells.extend(names().map(|name| states.cell(name)));
        cells
    };
    [header.collect()].into_iter().chain(states.iter().map(row)).collect()
}

/// Formats a row for each instance and a column for each node. Nodes that do not fit the terminal go into a further table.
fn instance_tables(cluster: &ClusterStatus, mut states: &[States<'_>], style: Style) -> Vec<String> {
    let mut tables = Vec::new();
    while !states.is_empty() && !cluster.instances.is_empty() {
        let fits = |count: &usize| {
            style
                .width()
                .is_none_or(|width| table::width(&instance_rows(cluster, &states[..*count])) <= width)
        };
        let (shown, rest) = states.split_at((1..=states.len()).rfind(fits).unwrap_or(1));
        tables.push(table::align(&instance_rows(cluster, shown), style));
        states = rest;
    }
    tables
}

fn instance_rows(cluster: &ClusterStatus, states: &[States<'_>]) -> Vec<Vec<Cell>> {
    let mut header = vec![Cell::heading("INSTANCE")];
    header.extend(states.iter().map(|states| Cell::heading(&label(cluster, states.node))));
    let rows = cluster.instances.iter().map(|instance| {
        let name = Cell::new(instance.name.clone(), Tone::Plain);
        [name].into_iter().chain(states.iter().map(|states| states.cell(&instance.name))).collect()
    });
    [header].into_iter().chain(rows).collect()
}

fn findings(cluster: &ClusterStatus, findings: &[&ClusterFinding], unlisted: usize, style: Style) -> String {
    let mut text = String::new();
    for finding in findings {
        let lines = style.wrap("", &visible(&finding.message));
        text += &style.paint(Tone::of_verdict(finding.severity.into()), lines.trim_end());
        text.push('\n');
    }
    if unlisted > 0 {
        text +=
            &style.wrap("", &format!("... and {unlisted} more. `vrrpd nodes | less` lists all findings."));
    }
    if let Some(note) = omission(cluster) {
        text += &style.wrap("", &note);
    }
    text
}

/// Describes what the daemon has left out of its reply, if anything.
pub(crate) fn omission(cluster: &ClusterStatus) -> Option<String> {
    let count = cluster.omitted;
    (count > 0).then(|| {
        format!("{count} findings and instances of other nodes exceed the size limit and are omitted.")
    })
}

/// Formats the IP address of `node`, with the port if another node has the same IP address.
fn address(cluster: &ClusterStatus, node: &ClusterNode) -> String {
    let is_shared = cluster.nodes.iter().filter(|other| other.address.ip() == node.address.ip()).count() > 1;
    if is_shared { node.address.to_string() } else { node.address.ip().to_string() }
}

/// Returns the name of `node`, or its address if it has no name or shares it with another node.
pub(crate) fn label(cluster: &ClusterStatus, node: &ClusterNode) -> String {
    let is_unique = cluster.nodes.iter().filter(|other| other.name == node.name).count() == 1;
    node.name.clone().filter(|_| is_unique).unwrap_or_else(|| address(cluster, node))
}

/// Describes when `node` last replied, such as `2 s ago`.
pub(crate) fn last_seen(node: &ClusterNode, now: DateTime<Utc>) -> String {
    if node.is_self {
        return "this node".to_owned();
    }
    let Some(at) = node.last_seen else { return "never".to_owned() };
    match (now - at.0).num_seconds().max(0) {
        seconds @ ..120 => format!("{seconds} s ago"),
        seconds @ ..7200 => format!("{} min ago", seconds / 60),
        seconds @ ..172_800 => format!("{} h ago", seconds / 3600),
        seconds => format!("{} d ago", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests;
