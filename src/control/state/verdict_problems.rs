//! Lists the problems that follow from the verdicts on the VIPs among the node's other problems.

use std::cell::{LazyCell, RefCell};
use std::collections::HashMap;

use vrrpd_proto::health::{Code, ObjectKind};

use crate::api::{ClusterFinding, Problem, Timestamp, VipStatus};

/// When each current problem of a verdict began, by the name of its instance. A verdict itself has no history.
#[derive(Debug, Default)]
pub(super) struct VerdictProblems(RefCell<HashMap<String, HashMap<Code, Timestamp>>>);

impl VerdictProblems {
    /// Returns the problems of `vips`, except those that `reported` has already, as adverts show a split brain.
    /// `start_time` dates a new problem from the name of its instance and that instance's other problems.
    pub(super) fn list(
        &self,
        vips: &[VipStatus],
        reported: &[Problem],
        start_time: impl Fn(&str, &[&Problem]) -> Timestamp,
    ) -> Vec<Problem> {
        let by_instance = LazyCell::new(|| by_instance(reported));
        let mut start_times = self.0.borrow_mut();
        let mut listed = Vec::new();
        for vip in vips {
            let mut earlier = start_times.remove(&vip.name).unwrap_or_default();
            for finding in &vip.problems {
                let Some(code) = finding.kind.code() else { continue };
                let others = by_instance.get(vip.name.as_str()).map_or(&[][..], Vec::as_slice);
                let since = earlier.remove(&code).unwrap_or_else(|| start_time(&vip.name, others));
                start_times.entry(vip.name.clone()).or_default().insert(code, since);
                if !others.iter().any(|other| other.code.is(code)) {
                    listed.push(to_problem(finding, code, &vip.name, since));
                }
            }
        }
        listed
    }
}

/// Indexes `problems` by the names that they affect.
fn by_instance(problems: &[Problem]) -> HashMap<&str, Vec<&Problem>> {
    let mut index: HashMap<&str, Vec<&Problem>> = HashMap::new();
    for problem in problems {
        for name in &problem.affects {
            index.entry(name).or_default().push(problem);
        }
    }
    index
}

fn to_problem(finding: &ClusterFinding, code: Code, instance: &str, since: Timestamp) -> Problem {
    let usual = Problem::new(code, ObjectKind::Instance, instance, since, finding.message.clone());
    Problem {
        severity: finding.severity,
        affects: vec![instance.to_owned()],
        remedy: finding.remedy.clone().unwrap_or(usual.remedy),
        ..usual
    }
}
