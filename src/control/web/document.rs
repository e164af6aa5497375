//! Assembles the status page, and defines its content security policy.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, Utc};
use sha2::{Digest, Sha256};

use super::html::Html;
use super::sections::{self, TIME_FORMAT};
use crate::api::Timestamp;
use crate::state::StateCache;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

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

/// Renders the status page at time `now`. If `is_responding` is false, the page only reports that the VRRP
/// process does not respond.
pub(crate) fn document(cache: &StateCache, is_responding: bool, now: DateTime<Utc>) -> String {
    let mut out = Html::default();
    begin(&mut out, &cache.description().node);
    match cache.node(None) {
        Ok(node) if is_responding => {
            sections::summary(&mut out, &node, now);
            sections::instances(&mut out, cache, &node.instances, now);
            sections::services(&mut out, &node.instances);
            sections::checks(&mut out, &cache.global().scripts);
            sections::virtual_servers(&mut out, &node, now);
            sections::changes(&mut out, &cache.last_changes(sections::MAX_CHANGES));
        }
        _ => out.markup(
            "</header>\n<p class=\"alarm\">The VRRP process does not answer. The log of this node says why.</p>",
        ),
    }
    out.element("\n<footer>vrrpd ", env!("CARGO_PKG_VERSION"), ", ");
    out.text(&Timestamp(now).local(TIME_FORMAT));
    out.markup("<span class=\"stale\">: no answer since then</span></footer>\n</main>\n<script>");
    out.markup(SCRIPT);
    out.markup("</script>\n</body>\n</html>\n");
    out.into_string()
}

fn begin(out: &mut Html, node: &str) {
    out.markup("<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<title>");
    out.text(node);
    out.markup(
        " - VRRP</title>\n<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta name=\"color-scheme\" content=\"light dark\">\n\
         <noscript><meta http-equiv=\"refresh\" content=\"10\"></noscript>\n<style>",
    );
    out.markup(STYLE);
    out.element("</style>\n</head>\n<body>\n<main>\n<header><h1>", node, "</h1>");
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
