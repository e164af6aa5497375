//! Formats the tables of costs as text and as JSON.

use serde_json::{Value, json};
use vrrpd_control::text::count;
use vrrpd_model::text::visible;

use super::{Connections, Cost, Costs, Downtime, Estimate, Event, Proposal, Row, Table};

/// Limit on the instances that a heading names.
const MAX_NAMES: usize = 6;
const PROCEDURE: &str = "`vrrpd maintenance on --all` on the backup; edit and reload the backup, then the master; \
    `vrrpd maintenance off --all`";
const GUIDE: &str =
    "`man vrrpd-recommended` has these steps in a safe order, and adds `nodes` and `client_probe`";

/// Returns the lines of all tables. `is_before_migration` is set while keepalived runs in place of vrrpd.
pub(in crate::cli::doctor) fn text(costs: &Costs, is_before_migration: bool) -> Vec<String> {
    let mut lines = Vec::new();
    for table in &costs.tables {
        lines.push(String::new());
        lines.push(format!(
            "What an event on the master costs the clients of {}",
            visible(&names(&table.instances))
        ));
        lines.extend(table_lines(&table.estimate).iter().map(|line| format!("  {}", visible(line))));
    }
    if costs.omitted_instances > 0 {
        lines.push(format!(
            "No table is shown for {} with other settings",
            count(costs.omitted_instances, "instance")
        ));
    }
    if costs.tables.iter().any(|table| !table.estimate.proposals.is_empty()) {
        let first =
            if is_before_migration { "migrate all nodes to vrrpd before you add these lines; " } else { "" };
        lines.push(format!("  note: {first}{GUIDE}"));
    }
    if !lines.is_empty() {
        lines.push(String::new());
    }
    lines
}

fn names(instances: &[String]) -> String {
    let shown = instances[..instances.len().min(MAX_NAMES)].join(", ");
    match instances.len().saturating_sub(MAX_NAMES) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

fn table_lines(estimate: &Estimate) -> Vec<String> {
    let mut header = vec!["EVENT", "NO ANSWER FOR", "OPEN CONNECTIONS"];
    if !estimate.proposals.is_empty() {
        header.extend(["COULD BE", "WITH"]);
    }
    let mut rows = vec![header.into_iter().map(str::to_owned).collect()];
    rows.extend(estimate.rows.iter().map(cells));

    let mut lines = align(&rows);
    for group in estimate.proposals.chunk_by(|one, next| instruction(one) == instruction(next)) {
        lines.push(instruction(&group[0]));
        lines.extend(group.iter().flat_map(|proposal| &proposal.lines).map(|line| format!("    {line}")));
    }
    lines.extend(estimate.notes.iter().map(|note| format!("note: {note}")));
    lines
}

fn instruction(proposal: &Proposal) -> String {
    let block = if proposal.is_global { "global_defs" } else { "the vrrp_instance" };
    if proposal.is_simultaneous {
        format!("set in {block} on all nodes together ({PROCEDURE}):")
    } else {
        format!("add to {block} on each node, and reload:")
    }
}

fn cells(row: &Row) -> Vec<String> {
    let event = match row.event {
        Event::PowerLoss => "power loss",
        Event::Crash => "service crash",
        Event::Hang => "service hang",
        Event::PlannedMove => "planned move",
    };
    let mut cells =
        vec![event.to_owned(), downtime(&row.cost.downtime), row.cost.connections.name().to_owned()];
    if let Some(improved) = &row.improved {
        let keywords: Vec<&str> = row.lines.iter().filter_map(|line| line.split(' ').next()).collect();
        cells.push(format!("{}, {}", downtime(&improved.downtime), improved.connections.name()));
        cells.push(keywords.join(", "));
    }
    cells
}

fn downtime(downtime: &Downtime) -> String {
    match downtime {
        Downtime::Range(range) if range.start() == range.end() => {
            format!("{:.1} s", range.end().as_secs_f64())
        }
        Downtime::Range(range) => {
            format!("{:.1} to {:.1} s", range.start().as_secs_f64(), range.end().as_secs_f64())
        }
        Downtime::NotDetected => "not detected".to_owned(),
        Downtime::Unknown => "unknown".to_owned(),
    }
}

fn align(rows: &[Vec<String>]) -> Vec<String> {
    let width =
        |column| rows.iter().filter_map(|row| row.get(column)).map(String::len).max().unwrap_or_default();
    let mut lines = Vec::new();
    for row in rows {
        let padded = row.iter().enumerate().map(|(column, cell)| format!("{cell:0$}  ", width(column)));
        lines.push(padded.collect::<String>().trim_end().to_owned());
    }
    lines
}

impl Connections {
    fn name(self) -> &'static str {
        match self {
            Self::Kept => "kept",
            Self::Reset => "reset",
            Self::Broken => "broken",
            Self::Hang => "hanging",
            Self::Unknown => "unknown",
        }
    }
}

pub(in crate::cli::doctor) fn json(costs: &Costs) -> Value {
    costs.tables.iter().map(table_json).collect()
}

fn table_json(Table { instances, estimate }: &Table) -> Value {
    json!({
        "instances": instances,
        "events": estimate.rows.iter().map(row_json).collect::<Value>(),
        "proposals": estimate.proposals.iter().map(proposal_json).collect::<Value>(),
        "notes": estimate.notes,
    })
}

fn row_json(row: &Row) -> Value {
    let mut value = cost_json(&row.cost);
    value["event"] = match row.event {
        Event::PowerLoss => "power_loss",
        Event::Crash => "service_crash",
        Event::Hang => "service_hang",
        Event::PlannedMove => "planned_move",
    }
    .into();
    value["lines"] = row.lines.clone().into();
    value["improved"] = row.improved.as_ref().map(cost_json).into();
    value
}

fn cost_json(cost: &Cost) -> Value {
    let (result, range) = match &cost.downtime {
        Downtime::Range(range) => ("failover", Some(range)),
        Downtime::NotDetected => ("not_detected", None),
        Downtime::Unknown => ("unknown", None),
    };
    json!({
        "result": result,
        "min_seconds": range.map(|range| range.start().as_secs_f64()),
        "max_seconds": range.map(|range| range.end().as_secs_f64()),
        "connections": cost.connections.name(),
    })
}

fn proposal_json(proposal: &Proposal) -> Value {
    json!({
        "lines": proposal.lines,
        "block": if proposal.is_global { "global_defs" } else { "vrrp_instance" },
        "all_nodes_together": proposal.is_simultaneous,
    })
}
