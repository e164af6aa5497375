//! Formats the verdicts on the VIPs, with which `status`, `why` and `nodes` begin.

use std::collections::HashSet;

use vrrpd_model::text::visible;

use super::style::{Style, Tone};
use crate::api::{Verdict, VipStatus, VipVerdict};
use crate::diagnosis::VipLine;

pub(super) fn lines(lines: &[VipLine<'_>], style: Style) -> String {
    let mut text = String::new();
    for line in lines {
        let tone = if line.severity == Verdict::Ok { Tone::Plain } else { Tone::of_verdict(line.severity) };
        text += &style.paint(tone, style.wrap("", &visible(&line.text)).trim_end());
        text.push('\n');
        if let Some(detail) = line.detail {
            text += &style.field("Cause", detail);
        }
        if let Some(remedy) = line.remedy {
            text += &style.field("Action", remedy);
        }
    }
    text
}

/// The names of the instances with a split brain, for which MASTER must not look like a success.
pub(crate) struct SplitBrains<'a>(HashSet<&'a str>);

impl<'a> SplitBrains<'a> {
    pub(crate) fn of(vips: &'a [VipStatus]) -> Self {
        let split = vips.iter().filter(|vip| vip.verdict == VipVerdict::SplitBrain);
        Self(split.map(|vip| vip.name.as_str()).collect())
    }

    /// Returns the tone for `state`, as named in JSON, of the instance `name`.
    pub(crate) fn tone(&self, name: &str, state: &str) -> Tone {
        if state == "master" && self.0.contains(name) { Tone::Critical } else { Tone::of_state(state) }
    }
}
