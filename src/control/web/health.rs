//! The top of the status page: the verdicts and the problems.

use chrono::{DateTime, Utc};
use vrrpd_proto::health::Code;

use super::html::Html;
use super::table::{TIME_FORMAT, badge, class, not_shown};
use crate::api::{Instance, InstanceState, Node, Verdict};
use crate::diagnosis::{Diagnosis, RootCause, VipLine};
use crate::text::format::duration;
use crate::text::instances::vip_summary;
use crate::text::state_tones::StateTones;
use crate::text::{Tone, describe_drain, problems};

/// Writes the page header: the node's name and verdict, the number of instances in each state, and the verdicts on the VIPs.
pub(super) fn verdict(
    out: &mut Html,
    name: &str,
    verdict: Verdict,
    diagnosis: &Diagnosis<'_>,
    node: Option<&Node>,
) {
    out.element("<header class=\"", class(Tone::of_verdict(verdict)), "\">");
    out.element("<h1>", name, "</h1>");
    out.element("<p class=\"verdict\"><strong>", verdict.label(), "</strong> ");
    out.element("", problems::summary(diagnosis), "</p><p class=\"counts\">");
    if let Some(node) = node {
        state_counts(out, node);
    }
    out.markup("</p>\n");

    for line in &diagnosis.vips {
        let instance = node.and_then(|node| node.instances.iter().find(|one| Some(&*one.name) == line.name));
        vip_line(out, line, instance);
    }
    out.markup("</header>\n");
}

fn state_counts(out: &mut Html, node: &Node) {
    let state_tones = StateTones::of_node(node);
    for state in [InstanceState::Master, InstanceState::Backup, InstanceState::Fault, InstanceState::Init] {
        let instances = node.instances.iter().filter(|instance| instance.state == state);
        let tones: Vec<Tone> = instances.map(|instance| state_tones.tone(&instance.name, &state)).collect();
        if let Some(&first) = tones.first() {
            let tone = if tones.contains(&Tone::Critical) { Tone::Critical } else { first };
            badge(out, tone, &format!("{} {}", tones.len(), state.as_str().to_ascii_uppercase()));
        }
    }
}

fn vip_line(out: &mut Html, line: &VipLine<'_>, instance: Option<&Instance>) {
    out.markup("<div class=\"vip\">");
    // An unknown master is no alarm, but must not look like a success.
    if line.severity != Verdict::Ok {
        badge(out, Tone::of_verdict(line.severity), line.severity.label());
    }
    out.markup("<div><p class=\"message\">");
    text_with_code(out, &line.text);
    out.markup("</p>");

    if let Some(addresses) = instance.and_then(vip_summary) {
        field(out, "VIP", &addresses);
    }
    if let Some(drain) = instance.and_then(|instance| instance.drain.as_deref()) {
        field(out, "Drain", &format!("This node is {}", describe_drain(drain)));
    }
    if let Some(warning) = instance.and_then(|instance| instance.drain_warning.as_deref()) {
        field(out, "Drain", warning);
    }
    if let Some(detail) = line.detail {
        field(out, "Cause", detail);
    }
    if let Some(remedy) = line.remedy {
        field(out, "What to do", remedy);
    }
    out.markup("</div></div>\n");
}

fn field(out: &mut Html, label: &str, text: &str) {
    out.element("<p><b>", label, ":</b> ");
    text_with_code(out, text);
    out.markup("</p>");
}

/// Writes text that marks commands and keywords with backticks.
fn text_with_code(out: &mut Html, text: &str) {
    for (index, part) in text.split('`').enumerate() {
        if index % 2 == 0 { out.text(part) } else { out.element("<code>", part, "</code>") }
    }
}

pub(super) fn problems(out: &mut Html, diagnosis: &Diagnosis<'_>, now: DateTime<Utc>) {
    if diagnosis.causes.is_empty() {
        return;
    }
    out.markup("<h2>Problems</h2>\n<ul class=\"problems\">\n");
    for cause in &diagnosis.causes {
        card(out, cause, now);
    }
    out.markup("</ul>\n");
    not_shown(out, diagnosis.omitted, "problems", "vrrpd status --json");
}

fn card(out: &mut Html, cause: &RootCause<'_>, now: DateTime<Utc>) {
    let problem = cause.problem();
    let verdict = cause.severity();
    let tone = Tone::of_verdict(verdict);
    out.element("<li class=\"", class(tone), "\"><h3>");
    badge(out, tone, verdict.label());
    let title = problem.code.known().map_or("Problem", Code::title);
    out.element(" <span>", title, ": ");
    out.element("", &problem.object.name, "</span></h3>");
    out.element("<p>", &problem.cause, "</p>");

    field(out, "What to do", cause.remedy());
    if let Some(alternative) = cause.alternative() {
        field(out, "Or", alternative);
    }
    for consequence in cause.consequences() {
        out.element("<p class=\"consequence\">", consequence.label(), ": ");
        text_with_code(out, consequence.text);
        out.element(" &middot; <code>", consequence.code, "</code></p>");
    }

    out.element("<small><code>", problem.code.as_str(), "</code> &middot; since ");
    out.text(&format!("{} ({} ago)", problem.since.local(TIME_FORMAT), duration(now - problem.since.0)));
    if let Some(names) = cause.affected() {
        out.element(" &middot; affects ", names, "");
    }
    out.markup("</small></li>\n");
}
