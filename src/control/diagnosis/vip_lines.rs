//! The sentences on who holds the VIPs, with which every view begins.

use std::cmp::Reverse;
use std::collections::HashSet;

use crate::api::{Verdict, VipStatus, VipVerdict};

/// Limit on the instances with the same verdict that get a sentence each.
const MAX_PER_VERDICT: usize = 5;

/// The verdict on the VIPs of one instance, or the number of instances that get no sentence.
#[derive(Debug)]
pub(crate) struct VipLine<'a> {
    verdict: VipVerdict,
    /// The name of the instance, unless the line counts several.
    pub(crate) name: Option<&'a str>,
    /// Whether the sentence is also that of a listed cause.
    pub(crate) is_cause: bool,
    pub(crate) severity: Verdict,
    pub(crate) text: String,
    /// Why there is no standby, unless that is shown with a cause.
    pub(crate) detail: Option<&'a str>,
    /// What to do, unless that is shown with a cause or with the next line.
    pub(crate) remedy: Option<&'a str>,
}

impl<'a> VipLine<'a> {
    pub(super) fn new(vip: &'a VipStatus) -> Self {
        Self {
            verdict: vip.verdict,
            name: Some(&vip.name),
            is_cause: false,
            severity: vip.severity,
            text: vip.message.clone(),
            detail: None,
            remedy: vip.remedy.as_deref(),
        }
    }
}

/// Returns a limited number of distinct `lines`, the worst first.
pub(super) fn summarize(mut lines: Vec<VipLine<'_>>) -> Vec<VipLine<'_>> {
    // A split brain between two VRIDs is the verdict on both virtual routers.
    let mut seen = HashSet::new();
    lines.retain(|line| line.verdict != VipVerdict::SplitBrain || seen.insert(line.text.clone()));
    lines.sort_by_key(|line| (Reverse(line.severity), line.verdict.as_str()));

    let mut summary = Vec::new();
    for alike in lines.chunk_by(|line, next| line.severity == next.severity && line.verdict == next.verdict) {
        let (shown, omitted) = alike.split_at(alike.len().min(MAX_PER_VERDICT));
        for (index, line) in shown.iter().enumerate() {
            let is_shared = shown.get(index + 1).is_some_and(|next| next.remedy == line.remedy);
            let remedy = if is_shared { None } else { line.remedy };
            summary.push(VipLine { text: line.text.clone(), remedy, ..*line });
        }
        if let Some(first) = omitted.first() {
            let text = format!("... and {} more {}", omitted.len(), phrase(first.verdict));
            summary.push(VipLine { text, name: None, detail: None, remedy: None, ..*first });
        }
    }
    summary
}

fn phrase(verdict: VipVerdict) -> &'static str {
    match verdict {
        VipVerdict::Served => "with a standby",
        VipVerdict::StandbyUnknown => "with an unknown standby",
        VipVerdict::NoStandby => "without a standby",
        VipVerdict::MasterFailing => "on a failing node",
        VipVerdict::NoMaster => "on no node",
        VipVerdict::SplitBrain => "with a split brain",
        VipVerdict::Unknown => "with an unknown master",
    }
}
