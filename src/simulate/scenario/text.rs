//! Renders a report as text: the events and state changes, the nodes that held each VIP, what its
//! client saw, and the expectations.

use std::fmt::Write;
use std::time::Duration;

use vrrpd_model::text::visible;

use super::report::{Address, Report, VirtualServer, describe_servers};
use super::time::Time;

/// Maximum number of lines in each section of a simulation's text report. JSON and SVG reports are not cut.
const MAX_LINES: usize = 1_000;

/// Periods shorter than this are left out, such as the overlap of two masters while an advert is in transit.
const MIN_SPAN: Time = Time(Duration::from_millis(1));

impl Report {
    /// Renders the report as text for a terminal.
    pub fn text(&self) -> String {
        // The second field sorts an event before the changes that it causes at the same time.
        let mut lines: Vec<(Time, u8, String)> = Vec::new();
        lines
            .extend(self.events.iter().map(|event| (event.at, 0, format!("-- {} --", visible(&event.what)))));
        let width = self.nodes.iter().map(String::len).max().unwrap_or_default();
        for change in &self.changes {
            let (node, instance, state) =
                (visible(&change.node), visible(&change.instance), change.state.to_uppercase());
            let line = format!("{node:width$}  {instance} {state}  {}", visible(&change.reason));
            lines.push((change.at, 1, line.trim_end().to_owned()));
        }
        for call in &self.notify_calls {
            let command = call.command.join(" ");
            lines.push((call.at, 1, format!("{:width$}  runs {}", visible(&call.node), visible(&command))));
        }
        lines.sort_by_key(|(at, kind, _)| (*at, *kind));
        let mut text = String::new();
        for (at, _, line) in lines.iter().take(MAX_LINES) {
            let _ = writeln!(text, "{:>10.3}  {line}", at.seconds());
        }
        let left_out = self.left_out + lines.len().saturating_sub(MAX_LINES);
        if left_out > 0 {
            let _ = writeln!(text, "            ... and {left_out} more");
        }
        text.push('\n');
        for address in &self.addresses {
            owners(&mut text, address);
            outages(&mut text, address);
        }
        for server in &self.virtual_servers {
            traffic(&mut text, server);
        }
        for result in &self.expectations {
            let label = if result.met { "met" } else { "NOT MET" };
            let _ = writeln!(text, "{label}: {}: {}", visible(&result.expected), visible(&result.found));
        }
        text
    }
}

fn owners(text: &mut String, address: &Address) {
    let _ = writeln!(text, "{} ({})", address.address, visible(&address.instance));
    for span in address.spans.iter().filter(|span| span.length() >= MIN_SPAN).take(MAX_LINES) {
        let nodes = span.owners.join(" and ");
        let holders = match span.owners.len() {
            0 => "no node".to_owned(),
            1 => nodes,
            _ if span.is_split_brain() => format!("SPLIT BRAIN: {nodes}"),
            _ => format!("{nodes} (handover)"),
        };
        let _ = writeln!(text, "{:>10.3}  {} for {}", span.from.seconds(), visible(&holders), span.length());
    }
}

fn outages(text: &mut String, address: &Address) {
    let _ = writeln!(text, "The client of {} {}", address.address, address.client.summary());
    for outage in address.client.outages.iter().filter(|outage| outage.length() >= MIN_SPAN).take(MAX_LINES) {
        let cause = outage.cause.to_string();
        let _ =
            writeln!(text, "{:>10.3}  for {}: {}", outage.from.seconds(), outage.length(), visible(&cause));
    }
}

fn traffic(text: &mut String, server: &VirtualServer) {
    let _ = writeln!(text, "{}", visible(&server.name));
    let spans = server.map_spans(|span, servers| (span, describe_servers(servers)));
    for (span, servers) in spans.iter().filter(|(span, _)| span.length() >= MIN_SPAN).take(MAX_LINES) {
        let route = if span.directors.is_empty() {
            "no node".to_owned()
        } else {
            format!("{} to {servers}", visible(&span.directors.join(" and ")))
        };
        let _ = writeln!(text, "{:>10.3}  {route} for {}", span.from.seconds(), span.length());
    }
}
