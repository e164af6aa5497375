//! Formats the daemon's event stream for `vrrpd watch`.

use std::collections::HashSet;

use chrono::Utc;
use vrrpd_model::text::visible;

use super::style::{Style, Tone};
use super::{changes, problems, status};
use crate::api::{Change, Health, HealthEvent, Instance, Node, Problem, Selector, Timestamp, json_line};

/// Limit on the lines for one change of the problem list.
const MAX_LINES: usize = 100;

/// Filters and formats the lines of `/v1/events`.
#[derive(Debug)]
pub struct Watch {
    /// What the operator asked for. Empty means everything.
    selectors: Vec<Selector>,
    /// The selected instances. A state change names only its instance, not the sync group or the VIP.
    instances: HashSet<String>,
    /// The problems that have been printed and are not resolved yet.
    problems: Vec<Problem>,
    json: bool,
    style: Style,
}

impl Watch {
    pub fn new(names: &[String], json: bool, style: Style) -> Self {
        let selectors = names.iter().map(|name| Selector::new(name)).collect();
        Self { selectors, instances: HashSet::new(), problems: Vec::new(), json, style }
    }

    /// Returns the output for one line of the event stream, or `None` if there is nothing to print.
    pub fn format(&mut self, line: &str) -> Option<String> {
        if let Ok(change) = serde_json::from_str::<Change>(line) {
            let text = if self.json { line.to_owned() } else { changes::line(&change, self.style) };
            return self.is_selected(&change.name).then_some(text);
        }
        if let Ok(node) = serde_json::from_str::<Node>(line) {
            let node = self.select(node);
            self.problems.clone_from(&node.health.problems);
            return Some(if self.json {
                json_line(&node)
            } else {
                status::table(&node, Utc::now(), self.style) + "\n"
            });
        }
        match serde_json::from_str::<HealthEvent>(line) {
            _ if self.json => Some(line.to_owned()),
            Ok(event) => Some(self.problem_changes(event.health)).filter(|text| !text.is_empty()),
            Err(_) => None,
        }
    }

    fn is_selected(&self, name: &str) -> bool {
        let matches =
            |one: &Selector| one.matches_server(name) || one.matches_instance(name, None, std::iter::empty());
        self.selectors.is_empty() || self.instances.contains(name) || self.selectors.iter().any(matches)
    }

    fn select(&mut self, mut node: Node) -> Node {
        if self.selectors.is_empty() {
            return node;
        }

        node.instances.retain(|instance| self.matches_instance(instance));
        for instance in &node.instances {
            self.instances.insert(instance.name.clone());
        }

        node.virtual_servers.retain(|server| self.is_selected(&server.name));
        node.vips.retain(|vip| self.instances.contains(&vip.name));
        node.health = self.select_problems(node.health);
        node
    }

    /// Whether a selector names `instance`, its sync group or one of its VIPs.
    fn matches_instance(&self, instance: &Instance) -> bool {
        for selector in &self.selectors {
            let vips = instance.addresses.iter().map(|vip| vip.address.as_str());
            if selector.matches_instance(&instance.name, instance.group.as_deref(), vips) {
                return true;
            }
        }
        false
    }

    fn select_problems(&self, Health { mut problems, .. }: Health) -> Health {
        problems
            .retain(|one| one.affects.is_empty() || one.affects.iter().any(|name| self.is_selected(name)));
        Health::new(problems)
    }

    /// Formats a line for each problem that has ended, begun or changed its severity.
    fn problem_changes(&mut self, health: Health) -> String {
        let current = self.select_problems(health).problems;
        let previous = std::mem::replace(&mut self.problems, current);
        let remaining: HashSet<_> = self.problems.iter().map(Problem::key).collect();
        let known: HashSet<_> = previous.iter().map(|one| (one.key(), one.severity)).collect();
        let (now, resolved) = (Timestamp(Utc::now()), self.style.paint(Tone::Good, "RESOLVED"));
        let mut lines = Vec::new();
        for problem in previous.iter().filter(|one| !remaining.contains(&one.key())) {
            lines.push(format!("{now}  {resolved}  {}\n", problems::subject(problem)));
        }
        for problem in self.problems.iter().filter(|one| !known.contains(&(one.key(), one.severity))) {
            lines.push(format!(
                "{now}  {}  {}\n",
                problems::heading(problem, self.style),
                visible(&problem.cause)
            ));
        }
        if let more @ 1.. = lines.len().saturating_sub(MAX_LINES) {
            lines.truncate(MAX_LINES);
            lines.push(format!("{now}  ... and {more} more problems began or ended\n"));
        }
        lines.concat()
    }
}
