//! Formats the verdicts on the VIPs, with which `status`, `why`, `nodes` and the status page begin.

use std::cmp::Reverse;

use vrrpd_model::text::visible;

use super::style::{Style, Tone};
use crate::api::{Verdict, VipStatus, VipVerdict};

/// Limit on the instances with the same verdict that get a sentence each.
const MAX_PER_VERDICT: usize = 5;

/// Returns a limited number of sentences, each with its severity and remedy, the worst first. They are not escaped.
pub(crate) fn summary(vips: &[VipStatus]) -> Vec<(Verdict, String, Option<&str>)> {
    let key = |vip: &&VipStatus| (Reverse(vip.severity), vip.verdict.as_str());
    let mut sorted: Vec<_> = vips.iter().collect();
    sorted.sort_by_key(key);
    let mut lines = Vec::new();
    for group in sorted.chunk_by(|one, next| key(one) == key(next)) {
        lines.extend(
            group
                .iter()
                .take(MAX_PER_VERDICT)
                .map(|vip| (vip.severity, vip.message.clone(), vip.remedy.as_deref())),
        );
        if let Some(next) = group.get(MAX_PER_VERDICT) {
            let more = group.len() - MAX_PER_VERDICT;
            lines.push((next.severity, format!("... and {more} more {}", phrase(next.verdict)), None));
        }
    }
    lines
}

pub(super) fn lines(vips: &[VipStatus], style: Style) -> String {
    let line = |(severity, text, remedy): (Verdict, String, Option<&str>)| {
        let tone = if severity == Verdict::Ok { Tone::Plain } else { Tone::of_verdict(severity) };
        let action = remedy.map(|remedy| style.wrap("  Action:  ", &visible(remedy))).unwrap_or_default();
        format!("{}\n{action}", style.paint(tone, style.wrap("", &visible(&text)).trim_end()))
    };
    summary(vips).into_iter().map(line).collect()
}

fn phrase(verdict: VipVerdict) -> &'static str {
    match verdict {
        VipVerdict::Served => "served with a standby",
        VipVerdict::StandbyUnknown => "served with an unknown standby",
        VipVerdict::NoStandby => "without a standby",
        VipVerdict::MasterFailing => "on a failing node",
        VipVerdict::NoMaster => "on no node",
        VipVerdict::SplitBrain => "with a split brain",
        VipVerdict::Unknown => "with an unknown master",
    }
}
