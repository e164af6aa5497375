//! Assembles the output of `vrrpd status`.

use chrono::{DateTime, Utc};

use super::format::paragraphs;
use super::style::Style;
use super::{instances, monitors, problems, services, vips, virtual_servers};
use crate::api::Node;
use crate::diagnosis::{Diagnosis, Evidence};

const EDITED: &str =
    "The configuration has been edited and not loaded; `vrrpd reload --dry-run` shows what would change";

/// Formats the verdict and the problems, followed by a table for each type of object that the node has.
pub fn table(node: &Node, now: DateTime<Utc>, style: Style) -> String {
    paragraphs([
        opening(node, now, style),
        instances::table(node, now, style),
        monitors::tables(&node.monitors, now, style),
        services::table(&node.instances, style),
        virtual_servers::table(&node.virtual_servers, now, style),
    ])
}

/// Formats [`table`] for selected instances, followed by all VIPs of those that have several.
pub fn selection(node: &Node, now: DateTime<Utc>, style: Style) -> String {
    paragraphs([table(node, now, style), instances::vip_lists(node, style)])
}

/// Formats the verdict, the problems, and which parts of the status are unavailable.
pub(super) fn opening(node: &Node, now: DateTime<Utc>, style: Style) -> String {
    let health = &node.health;
    let mut unavailable = String::new();
    if let Some(error) = &node.error {
        unavailable += &style.sentence(&format!("The state of the instances is unknown: {error}"));
    }
    if let Some(error) = &node.virtual_servers_error {
        unavailable += &style.sentence(&format!("The state of the virtual servers is unknown: {error}"));
    }

    let evidence =
        Evidence { vips: &node.vips, problems: &health.problems, instances: &node.instances, findings: &[] };
    let diagnosis = Diagnosis::new(evidence, problems::MAX_CAUSES);
    let verdict = problems::verdict(&node.node, health.verdict, &diagnosis, style);
    let edited = if node.config_edited { style.sentence(EDITED) } else { String::new() };

    // Only the worst verdict precedes the causes, so that the first remedy stays near the top.
    let leading =
        if diagnosis.causes.is_empty() { diagnosis.vips.len() } else { diagnosis.vips.len().min(1) };
    let (first_vips, other_vips) = diagnosis.vips.split_at(leading);
    paragraphs([
        verdict + &vips::lines(first_vips, style),
        problems::list(&diagnosis, now, style),
        vips::lines(other_vips, style),
        unavailable,
        edited,
    ])
}
