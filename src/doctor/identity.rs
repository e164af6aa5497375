//! Finds signs that a configuration that several nodes share selects the wrong `@ID` lines on this node.

use vrrpd_model::config::Model;
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::report::{Finding, MAX_LISTED, Report};

/// The name of this node, and the names that the configuration compares with it.
pub struct Identity {
    name: String,
    /// The IDs of the `@ID` and `@^ID` conditions, except for `vrrpd`.
    config_ids: Vec<String>,
}

impl Identity {
    pub fn new(name: String, config_ids: Vec<String>) -> Self {
        Self { name, config_ids }
    }

    /// Adds the findings to the first instance only, because they concern the whole node.
    pub fn add_findings(&self, model: &Model, interfaces: &Interfaces, report: &mut Report) {
        if let Some(instance) = report.instances.first_mut() {
            instance.findings.extend(self.foreign_metrics_address(model, interfaces));
            instance.findings.extend(self.unknown_node_name(model));
        }
    }

    /// Predicts the daemon's problem `metrics_unavailable`.
    fn foreign_metrics_address(&self, model: &Model, interfaces: &Interfaces) -> Option<Finding> {
        let addresses = model.metrics_node_addresses();
        if addresses.is_empty() || addresses.iter().any(|address| interfaces.holding(*address).is_some()) {
            return None;
        }

        let message = format!(
            "the `metrics` address {} is not on this host, so no other host can poll this node",
            format_addresses(addresses.into_iter())
        );
        let mut finding = Finding::new(Code::ForeignMetricsAddress, message);
        if self.config_ids.is_empty() {
            finding.notes.push("set `metrics` to this node's own address".to_owned());
        } else {
            finding.notes.push(self.selection_note());
            finding.notes.push(
                "correct the name in every `@ID` and `@^ID` line, or the address that those lines select for `metrics`"
                    .to_owned(),
            );
        }
        Some(finding)
    }

    fn unknown_node_name(&self, model: &Model) -> Option<Finding> {
        // A node needs no condition of its own, but the conditions can then name only the other nodes.
        let other_nodes = model.global.nodes.len().checked_sub(1)?;
        if self.config_ids.contains(&self.name) || self.config_ids.len() <= other_nodes {
            return None;
        }

        let message = format!(
            "a name in the `@ID` lines matches no node: none is this node's, and `nodes` lists only {other_nodes} more"
        );
        let remedy = "correct the name in every `@ID` and `@^ID` line".to_owned();
        Some(Finding {
            notes: vec![self.selection_note(), remedy],
            ..Finding::new(Code::UnknownNodeName, message)
        })
    }

    fn selection_note(&self) -> String {
        let listed: Vec<String> =
            self.config_ids.iter().take(MAX_LISTED).map(|id| format!("`@{id}`")).collect();
        let more = if self.config_ids.len() > MAX_LISTED { " and others" } else { "" };
        format!(
            "the host name up to its first dot, or -i, selects the `@ID` lines; this node's name is `{}`, and the \
             configuration has {}{more}",
            self.name,
            listed.join(", ")
        )
    }
}
