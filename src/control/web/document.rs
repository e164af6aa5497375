//! Assembles the status page, and defines its content security policy.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, Utc};
use sha2::{Digest, Sha256};

use super::html::Html;
use super::table::TIME_FORMAT;
use super::{health, instances, monitors, nodes, servers, timeline};
use crate::api::{Timestamp, Verdict};
use crate::diagnosis::{Diagnosis, Evidence};
use crate::privacy::Audience;
use crate::state::StateCache;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");
/// Limit on the state changes that the page lists.
const MAX_CHANGES: usize = 50;
/// Limit on the causes that the page shows.
const MAX_CAUSES: usize = 50;

/// The HTTP content type of the status page.
pub(crate) const CONTENT_TYPE: &str = "text/html; charset=utf-8";

/// Security headers for the status page. They allow only its inline style and script, identified by their
/// hashes.
pub(crate) static SECURITY_HEADERS: LazyLock<String> = LazyLock::new(|| {
    format!(
        "Content-Security-Policy: default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; \
         connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n\
         X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n",
        STANDARD.encode(Sha256::digest(STYLE)),
        STANDARD.encode(Sha256::digest(SCRIPT))
    )
});

/// Renders the status page at time `now`. If `is_responding` is false, the VRRP process did not respond, and the page
/// shows only the problems.
pub(crate) fn document(
    cache: &StateCache,
    audience: Audience,
    is_responding: bool,
    now: DateTime<Utc>,
) -> String {
    let mut out = Html::default();
    let name = &cache.description().node;
    let mut node = audience.view(cache.node(None).ok().filter(|_| is_responding));
    let health = match &mut node {
        Some(node) => std::mem::take(&mut node.health),
        None => audience.view(cache.unavailable()).health,
    };

    let cluster = if node.is_some() { cache.cluster() } else { None };
    let findings = cluster.as_deref().map(nodes::listed_findings).unwrap_or_default();
    let mut evidence = Evidence { problems: &health.problems, findings: &findings, ..Evidence::default() };
    if let Some(node) = &node {
        evidence.vips = &node.vips;
        evidence.instances = &node.instances;
    }
    let diagnosis = Diagnosis::new(evidence, MAX_CAUSES);

    begin(&mut out, name, health.verdict);
    health::verdict(&mut out, name, health.verdict, &diagnosis, node.as_ref());
    health::problems(&mut out, &diagnosis, now);
    if let Some(node) = &node {
        if let Some(cluster) = &cluster {
            nodes::write(&mut out, cluster, &diagnosis.findings, now);
        }
        instances::instances(&mut out, cache, audience, node, now);
        monitors::write(&mut out, &node.monitors, now);
        instances::services(&mut out, &node.instances);
        servers::write(&mut out, node, now);

        let mut changes = cache.recent_changes(node, usize::MAX);
        let outages = cache.recent_outages(&node.instances, usize::MAX);
        timeline::write(&mut out, audience, &node.instances, &changes, &outages, now);
        changes.truncate(MAX_CHANGES);
        instances::changes(&mut out, &audience.view(changes));
    }
    out.element("\n<footer>vrrpd ", env!("CARGO_PKG_VERSION"), " &middot; updated ");
    out.text(&Timestamp(now).local(TIME_FORMAT));
    out.markup("</footer>\n</main>\n<script>");
    out.markup(SCRIPT);
    out.markup("</script>\n</body>\n</html>\n");
    out.into_string()
}

fn begin(out: &mut Html, node: &str, verdict: Verdict) {
    out.markup("<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<title>");
    out.text(&format!("{}: {node}", verdict.label()));
    out.markup(
        " - vrrpd</title>\n<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta name=\"color-scheme\" content=\"light dark\">\n\
         <noscript><meta http-equiv=\"refresh\" content=\"10\"></noscript>\n<style>",
    );
    out.markup(STYLE);
    out.markup(
        "</style>\n</head>\n<body>\n<main>\n\
         <p id=\"stale\" class=\"alarm\" role=\"alert\" hidden></p>\n",
    );
}

#[cfg(test)]
mod tests;
