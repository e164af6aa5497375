//! The top of the status page: the verdicts and the problems.

use chrono::{DateTime, Utc};
use vrrpd_proto::health::Code;

use super::html::Html;
use super::table::{TIME_FORMAT, badge, class, not_shown};
use crate::api::{Health, Node, Problem, Verdict, VipStatus};
use crate::text::format::duration;
use crate::text::{Tone, problems, vips};

/// Limit on the problems that the page shows.
const MAX_PROBLEMS: usize = 50;

/// Writes the page header: the node's name and verdict, the number of instances in each state, and the verdicts on the VIPs.
pub(super) fn verdict(out: &mut Html, name: &str, health: &Health, node: Option<&Node>) {
    let instances = node.map_or(&[][..], |node| &node.instances);
    out.element("<header class=\"", class(Tone::of_verdict(health.verdict)), "\">");
    out.element("<h1>", name, "</h1>");
    out.element("<p class=\"verdict\"><strong>", health.verdict.label(), "</strong> ");
    out.element("", problems::summary(health), "</p><p class=\"counts\">");
    for state in ["master", "backup", "fault", "init"] {
        if let count @ 1.. = instances.iter().filter(|instance| instance.state == state).count() {
            badge(out, Tone::of_state(state), &format!("{count} {}", state.to_ascii_uppercase()));
        }
    }
    out.markup("</p>\n");
    vip_verdicts(out, node.map_or(&[], |node| &node.vips));
    out.markup("</header>\n");
}

fn vip_verdicts(out: &mut Html, statuses: &[VipStatus]) {
    for (severity, message, advice) in vips::summary(statuses) {
        out.markup("<div class=\"vip\">");
        // An unknown master is no alarm, but must not look like a success.
        if severity != Verdict::Ok {
            badge(out, Tone::of_verdict(severity), severity.label());
        }
        out.markup("<div><p class=\"message\">");
        text_with_code(out, &message);
        out.markup("</p>");
        if let Some(advice) = advice {
            remedy(out, advice);
        }
        out.markup("</div></div>\n");
    }
}

fn remedy(out: &mut Html, text: &str) {
    out.markup("<p><b>What to do:</b> ");
    text_with_code(out, text);
    out.markup("</p>");
}

/// Writes text that marks commands and keywords with backticks.
fn text_with_code(out: &mut Html, text: &str) {
    for (index, part) in text.split('`').enumerate() {
        if index % 2 == 0 { out.text(part) } else { out.element("<code>", part, "</code>") }
    }
}

pub(super) fn problems(out: &mut Html, health: &Health, now: DateTime<Utc>) {
    let listed = health.listed(MAX_PROBLEMS);
    if listed.is_empty() {
        return;
    }
    out.markup("<h2>Problems</h2>\n<ul class=\"problems\">\n");
    for problem in &listed {
        card(out, problem, now);
    }
    out.markup("</ul>\n");
    not_shown(out, health.problems.len() - listed.len(), "problems", "vrrpd status --json");
}

fn card(out: &mut Html, problem: &Problem, now: DateTime<Utc>) {
    let verdict = Verdict::from(problem.severity);
    let tone = Tone::of_verdict(verdict);
    out.element("<li class=\"", class(tone), "\"><h3>");
    badge(out, tone, verdict.label());
    let title = Code::from_name(&problem.code).map_or("Problem", Code::title);
    out.element(" <span>", title, ": ");
    out.element("", &problem.object.name, "</span></h3>");
    out.element("<p>", &problem.cause, "</p>");
    remedy(out, &problem.remedy);
    out.element("<small><code>", &problem.code, "</code> &middot; since ");
    out.text(&format!("{} ({} ago)", problem.since.local(TIME_FORMAT), duration(now - problem.since.0)));
    if let Some(names) = problems::affected(problem) {
        out.element(" &middot; affects ", names, "");
    }
    out.markup("</small></li>\n");
}
