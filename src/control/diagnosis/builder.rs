//! Builds the diagnosis: finds the causes among the problems, and assigns everything else to them.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use vrrpd_proto::health::Code;

use super::relations::{EFFECTS, covers, explains, explains_verdict};
use super::root_cause::RootCause;
use super::vip_lines::{VipLine, summarize};
use crate::api::{
    ClusterFinding, Instance, InstanceState, Problem, ReportedObjectKind, Verdict, VipStatus, VipVerdict,
};

/// The parts of the replies that a view has.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Evidence<'a> {
    pub(crate) vips: &'a [VipStatus],
    /// The problems of this node, the most severe first.
    pub(crate) problems: &'a [Problem],
    pub(crate) instances: &'a [Instance],
    pub(crate) findings: &'a [&'a ClusterFinding],
}

/// What a view shows, in this order.
#[derive(Debug)]
pub(crate) struct Diagnosis<'a> {
    pub(crate) vips: Vec<VipLine<'a>>,
    /// The causes of an outage, and then the others by severity.
    pub(crate) causes: Vec<RootCause<'a>>,
    /// The number of causes beyond the limit.
    pub(crate) omitted: usize,
    /// The findings that neither `vips` nor `causes` show.
    pub(crate) findings: Vec<&'a ClusterFinding>,
}

impl<'a> Diagnosis<'a> {
    /// Keeps the first `limit` causes, and the first one of every other code.
    pub(crate) fn new(evidence: Evidence<'a>, limit: usize) -> Self {
        let mut builder = Builder::new(evidence.problems, evidence.vips);
        let vips = summarize(builder.add_verdicts(evidence.vips, evidence.instances));
        let findings = builder.add_findings(evidence.findings, &vips);

        let total = builder.causes.len();
        let causes = select(builder.causes, limit);
        Self { vips, omitted: total - causes.len(), causes, findings }
    }
}

#[derive(Default)]
struct Builder<'a> {
    causes: Vec<RootCause<'a>>,
    /// For the name of each instance, the positions of the causes that affect it.
    by_instance: HashMap<&'a str, Vec<usize>>,
    /// The position of each cause whose object is an instance, by code and sentence. Instances can share such a cause.
    by_sentence: HashMap<[&'a str; 2], usize>,
    /// For the name of an instance, the problem that has the sentence of its verdict.
    of_verdicts: HashMap<&'a str, &'a Problem>,
}

impl<'a> Builder<'a> {
    fn new(problems: &'a [Problem], vips: &[VipStatus]) -> Self {
        let verdicts: HashSet<_> = vips.iter().map(|vip| (&vip.name, &vip.message)).collect();
        let mut builder = Self::default();
        let mut possible_effects = Vec::new();
        for problem in problems {
            match problem.code.known() {
                Some(code)
                    if !EFFECTS.contains(&code)
                        && verdicts.contains(&(&problem.object.name, &problem.cause)) =>
                {
                    builder.of_verdicts.insert(&problem.object.name, problem);
                }
                Some(code) if EFFECTS.contains(&code) => {
                    possible_effects.push((code, problem));
                }
                _ => builder.add_cause(problem),
            }
        }

        for (code, problem) in possible_effects {
            let cause = builder.find(&problem.object.name, |cause| explains(cause, code));
            if !cause.is_some_and(|cause| cause.add_consequence(code, &problem.cause)) {
                builder.add_cause(problem);
            }
        }
        builder
    }

    fn add_cause(&mut self, problem: &'a Problem) {
        let mut position = self.causes.len();
        if problem.object.kind == ReportedObjectKind::Instance {
            position = *self.by_sentence.entry([problem.code.as_str(), &problem.cause]).or_insert(position);
        }
        if position == self.causes.len() {
            self.causes.push(RootCause::new(problem));
        }

        for name in &problem.affects {
            self.causes[position].add_affected(name);
            self.by_instance.entry(name).or_default().push(position);
        }
    }

    /// Returns the first cause that affects `instance` and whose problem `matches`.
    fn find(&mut self, instance: &str, matches: impl Fn(&Problem) -> bool) -> Option<&mut RootCause<'a>> {
        for &position in self.by_instance.get(instance)? {
            if matches(self.causes[position].problem()) {
                return Some(&mut self.causes[position]);
            }
        }
        None
    }

    fn add_verdicts(&mut self, vips: &'a [VipStatus], instances: &[Instance]) -> Vec<VipLine<'a>> {
        let mut masters = HashSet::new();
        for instance in instances {
            if instance.state == InstanceState::Master {
                masters.insert(&instance.name);
            }
        }
        vips.iter().map(|vip| self.add_verdict(vip, masters.contains(&vip.name))).collect()
    }

    fn add_verdict(&mut self, vip: &'a VipStatus, is_master: bool) -> VipLine<'a> {
        let mut line = VipLine::new(vip);
        if vip.severity == Verdict::Ok {
            return line;
        }
        // The sentence of this verdict does not name the holder.
        if vip.verdict == VipVerdict::NoStandby
            && let Some(holder) = &vip.holder
        {
            line.text = format!("{} is {}, without a standby", vip.name, vip.holder_phrase(holder));
            line.detail = Some(&vip.message);
            line.remedy.get_or_insert(Code::NoStandby.remedy());
        }

        let treatment_by = |problem: &Problem| explains_verdict(problem, vip.verdict, is_master);
        let own_problem = self.of_verdicts.remove(vip.name.as_str());
        if let Some(cause) = self.find(&vip.name, |problem| treatment_by(problem).is_some())
            && let Some(treatment) = treatment_by(cause.problem())
        {
            line.remedy = cause.add_verdict(vip, treatment);
            if let Some(code) = own_problem.and_then(|problem| problem.code.known()) {
                cause.add_consequence(code, code.title());
            }
            if let Some(detail) = line.detail.take()
                && detail != cause.problem().cause
                && !cause.add_consequence(Code::NoStandby, detail)
            {
                line.detail = Some(detail);
            }
        } else if let Some(problem) = own_problem {
            self.add_cause(problem);
            line.is_cause = true;
            line.remedy = None;
        }
        line
    }

    /// Assigns `findings` to their causes. Returns the rest, except for those whose sentence is already shown.
    fn add_findings(
        &mut self,
        findings: &[&'a ClusterFinding],
        vips: &[VipLine<'_>],
    ) -> Vec<&'a ClusterFinding> {
        let mut shown = HashSet::new();
        for line in vips {
            shown.insert(line.text.as_str());
            shown.extend(line.detail);
        }
        for cause in &self.causes {
            shown.insert(cause.problem().cause.as_str());
            shown.extend(cause.consequences().iter().map(|consequence| consequence.text));
        }

        let mut rest = Vec::new();
        for &finding in findings {
            if shown.insert(&finding.message) && !self.add_finding(finding) {
                rest.push(finding);
            }
        }
        rest
    }

    /// Returns whether `finding` is now listed beneath a cause.
    fn add_finding(&mut self, finding: &'a ClusterFinding) -> bool {
        let Some(code) = finding.kind.code() else { return false };
        let Some(cause) = self.find(&finding.subject, |problem| covers(problem, code)) else { return false };
        cause.add_consequence(code, &finding.message)
    }
}

/// Sorts and limits `causes`. Thousands of one code cannot hide a different one.
fn select(mut causes: Vec<RootCause<'_>>, limit: usize) -> Vec<RootCause<'_>> {
    causes.sort_by_key(|cause| {
        let problem = cause.problem();
        (Reverse(cause.severity()), !cause.causes_outage(), problem.affects.is_empty(), problem.since)
    });

    let mut selected = Vec::new();
    let mut codes = HashSet::new();
    let mut previous_remedy = None;
    for mut cause in causes {
        let is_new_code = codes.insert(&cause.problem().code);
        if selected.len() >= limit && !is_new_code {
            continue;
        }
        if previous_remedy.replace(cause.remedy()) == Some(cause.remedy()) {
            cause.refer_to_previous_remedy();
        }
        selected.push(cause);
    }
    selected
}
