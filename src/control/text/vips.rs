//! Formats the verdicts on the VIPs, with which `status`, `why` and `nodes` begin.

use vrrpd_model::text::visible;

use super::style::{Style, Tone};
use crate::api::Verdict;
use crate::diagnosis::VipLine;

pub(super) fn lines(lines: &[VipLine<'_>], style: Style) -> String {
    let mut text = String::new();
    // The paragraph of a cause has the same sentence.
    for line in lines.iter().filter(|line| !line.is_cause) {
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
