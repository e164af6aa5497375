//! The read-only status page for browsers: instances, services, health checks, virtual servers and recent
//! state changes.
//!
//! The page is a single HTML document that loads no other resources. All dynamic text is escaped.

mod balancing;
mod html;
mod sections;
mod services;

use std::fmt::Write;
use std::sync::LazyLock;

use chrono::{DateTime, Local, Utc};
use html::Html;
use sha2::{Digest, Sha256};

use super::board::Board;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// The HTTP content type of the status page.
//=> CONTENT_TYPE
pub(super) const KIND: &str = "text/html; charset=utf-8";

/// Security headers for the status page. They allow only its inline style and script, identified by their
/// hashes.
//=> SECURITY_HEADERS
pub(super) static POLICY: LazyLock<String> = LazyLock::new(|| {
    format!(
        "Content-Security-Policy: default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; \
         connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n\
         X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n",
        base64(&Sha256::digest(STYLE)),
        base64(&Sha256::digest(SCRIPT))
    )
});

/// Renders the status page at time `now`. If `is_responding` is false, the page only reports that the VRRP
/// process does not respond.
pub(super) fn document(cache: &Board, is_responding: bool, now: DateTime<Utc>) -> String {
    let mut out = Html::default();
    begin(&mut out, cache.name());
    match cache.node(None) {
        Ok(node) if is_responding => {
            sections::summary(&mut out, &node, now);
            sections::instances(&mut out, cache, &node.instances, now);
            services::services(&mut out, &node.instances);
            sections::checks(&mut out, &cache.overall().checks);
            balancing::virtual_servers(&mut out, &node, now);
            sections::changes(&mut out, &cache.last_changes(sections::CHANGES));
        }
        _ => out.markup(
            "</header>\n<p class=\"alarm\">The process that speaks VRRP does not answer. The log of this node says why.</p>",
        ),
    }
    end(&mut out, env!("CARGO_PKG_VERSION"), now);
    out.text()
}

fn begin(out: &mut Html, node: &str) {
    out.markup("<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<title>");
    out.text_of(node);
    out.markup(
        " - VRRP</title>\n<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta name=\"color-scheme\" content=\"light dark\">\n\
         <noscript><meta http-equiv=\"refresh\" content=\"10\"></noscript>\n<style>",
    );
    out.markup(STYLE);
    out.markup("</style>\n</head>\n<body>\n<main>\n<header><h1>");
    out.text_of(node);
    out.markup("</h1>");
}

fn end(out: &mut Html, version: &str, now: DateTime<Utc>) {
    out.markup("\n<footer>vrrpd ");
    out.text_of(version);
    out.markup(", ");
    out.text_of(&clock(&now));
    out.markup("<span class=\"stale\">: no answer since then</span></footer>\n</main>\n<script>");
    out.markup(SCRIPT);
    out.markup("</script>\n</body>\n</html>\n");
}

/// Formats a time in the node's time zone, to match its log.
fn clock(at: &DateTime<Utc>) -> String {
    at.with_timezone(&Local).format("%Y-%m-%d %H:%M:%S %:z").to_string()
}

fn base64(bytes: &[u8]) -> String {
    const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    bytes.chunks(3).fold(String::new(), |mut text, chunk| {
        let three = [chunk[0], *chunk.get(1).unwrap_or(&0), *chunk.get(2).unwrap_or(&0)];
        let bits = u32::from_be_bytes([0, three[0], three[1], three[2]]);
        for place in 0..4 {
            let letter = LETTERS[(bits >> (18 - 6 * place)) as usize & 63];
            let _ = write!(text, "{}", if place <= chunk.len() { char::from(letter) } else { '=' });
        }
        text
    })
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
