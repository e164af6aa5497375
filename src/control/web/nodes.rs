//! The section of the status page that shows all nodes of the `nodes` line.

use std::net::SocketAddr;

use chrono::{DateTime, Utc};

use super::html::Html;
use super::table::{badge, class, name_cell, not_shown, table, value_cell};
use crate::api::{ClusterFinding, ClusterNode, ClusterStatus};
use crate::text::Tone;
use crate::text::nodes::{States, label, last_seen, omission};

/// Limit on the instances that get a column each. With more, each instance gets a row in a second table.
const MAX_INSTANCE_COLUMNS: usize = 5;
/// Limit on the findings of one kind that the page shows.
const MAX_FINDINGS_PER_KIND: usize = 5;
/// The subcommand that prints what the page omits.
const COMMAND: &str = "vrrpd nodes";

/// Returns the findings for which the page has space.
pub(super) fn listed_findings(cluster: &ClusterStatus) -> Vec<&ClusterFinding> {
    cluster.listed_findings(MAX_FINDINGS_PER_KIND)
}

/// Writes the section. `remaining` are those of [`listed_findings`] that the top of the page does not show.
pub(super) fn write(
    out: &mut Html,
    cluster: &ClusterStatus,
    remaining: &[&ClusterFinding],
    now: DateTime<Utc>,
) {
    let states = States::of_all(cluster);
    let names: Vec<&str> = cluster.instances.iter().map(|instance| instance.name.as_str()).collect();
    let (columns, rows) =
        if names.len() <= MAX_INSTANCE_COLUMNS { (&names[..], &[][..]) } else { (&[][..], &names[..]) };
    out.markup("<section class=\"nodes\">\n<h2>Nodes</h2>\n");
    let header = [&["Node", "Version", "Last seen"], columns].concat();
    table(out, &header, &states, COMMAND, |out, states| {
        let node = states.node();
        node_cell(out, node);
        value_cell(out, "Version", node.version.as_deref().unwrap_or("-"));
        value_cell(out, "Last seen", last_seen(node, now));
        for name in columns {
            state_cell(out, name, states.describe(name));
        }
    });
    findings(out, remaining);
    not_shown(out, cluster.findings.len() - listed_findings(cluster).len(), "findings", "vrrpd nodes --json");
    if !rows.is_empty() {
        let labels: Vec<String> = cluster.nodes.iter().map(|node| label(cluster, node)).collect();
        let header: Vec<&str> = ["Instance"].into_iter().chain(labels.iter().map(String::as_str)).collect();
        table(out, &header, rows, COMMAND, |out, name| {
            name_cell(out, name, "");
            for (label, states) in labels.iter().zip(&states) {
                state_cell(out, label, states.describe(name));
            }
        });
    }
    if let Some(note) = omission(cluster) {
        out.element("<p>", note, "</p>\n");
    }
    out.markup("</section>\n");
}

/// Writes the name and address of a node, with a link to its status page. The link is built from the configured address, so a
/// reply cannot redirect it.
fn node_cell(out: &mut Html, node: &ClusterNode) {
    let address = node.address.to_string();
    let (name, subtitle) = node.name.as_deref().map_or((&*address, ""), |name| (name, &address));
    // Browsers do not accept the zone of a link-local address in a URL.
    let has_zone = matches!(node.address, SocketAddr::V6(address) if address.scope_id() != 0);
    if node.is_self || has_zone {
        return name_cell(out, name, subtitle);
    }
    out.element("<th scope=\"row\"><a href=\"http://", &address, "/\">");
    out.element("", name, "</a>");
    out.element("<small>", subtitle, "</small></th>");
}

/// Writes a cell with the state of an instance on a node. `title` replaces the column's title on a narrow screen.
fn state_cell(out: &mut Html, title: &str, (text, tone): (String, Tone)) {
    out.element("<td data-label=\"", title, "\">");
    badge(out, tone, &text);
    out.markup("</td>");
}

fn findings(out: &mut Html, listed: &[&ClusterFinding]) {
    if listed.is_empty() {
        return;
    }
    out.markup("<ul class=\"problems\">\n");
    for finding in listed {
        out.element("<li class=\"", class(Tone::of_verdict(finding.severity.into())), "\">");
        out.element("", &finding.message, "</li>\n");
    }
    out.markup("</ul>\n");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_support::cluster::{add_instances, hostile, now, pair};

    fn render(cluster: &ClusterStatus) -> String {
        let mut out = Html::default();
        write(&mut out, cluster, &listed_findings(cluster), now());
        out.into_string()
    }

    #[test]
    fn only_other_nodes_are_linked_and_only_by_their_configured_address() {
        let mut cluster = pair();
        for (address, link) in [
            ("192.0.2.2:9165", Some("http://192.0.2.2:9165/")),
            ("[2001:db8::2]:80", Some("http://[2001:db8::2]:80/")),
            ("[fe80::2%3]:9165", None),
        ] {
            cluster.nodes[1].address = address.parse().unwrap();
            let page = render(&cluster);
            let links = page.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next());
            assert_eq!(links.collect::<Vec<_>>(), Vec::from_iter(link), "{page}");
        }
    }

    #[test]
    fn text_from_a_peer_is_escaped_in_both_layouts() {
        for more in [0, MAX_INSTANCE_COLUMNS] {
            let mut cluster = hostile();
            add_instances(&mut cluster, more);
            let page = render(&cluster);
            assert_eq!(page.matches("<table>").count(), if more == 0 { 1 } else { 2 });
            assert!(page.contains("&quot;&gt;&lt;img&gt;"), "{page}");
            assert!(!page.to_lowercase().contains("<img") && !page.contains(['\x1b', '\u{202e}']), "{page}");
        }
    }
}
