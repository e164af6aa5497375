//! Lists the problems that follow from the verdicts on the VIPs among the node's other problems.

use std::cell::{LazyCell, RefCell};
use std::collections::HashMap;

use chrono::Utc;
use vrrpd_proto::health::{Code, ObjectKind};

use super::cache::StateCache;
use crate::api::{Problem, Timestamp, VerdictProblem, VipStatus};

/// When each current problem of a verdict began, by the name of its instance. A verdict itself has no history.
#[derive(Debug, Default)]
pub(super) struct VerdictProblems(RefCell<HashMap<String, HashMap<Code, Timestamp>>>);

impl VerdictProblems {
    /// Returns the problems of `vips`, except those that `reported` has already, as adverts show a split brain.
    pub(super) fn list(&self, cache: &StateCache, vips: &[VipStatus], reported: &[Problem]) -> Vec<Problem> {
        let by_instance = LazyCell::new(|| by_instance(reported));
        let mut start_times = self.0.borrow_mut();
        let mut listed = Vec::new();
        for vip in vips {
            let mut earlier = start_times.remove(&vip.name).unwrap_or_default();
            for problem in &vip.problems {
                let others = by_instance.get(vip.name.as_str()).map_or(&[][..], Vec::as_slice);
                let since =
                    earlier.remove(&problem.code).unwrap_or_else(|| start_time(cache, &vip.name, others));
                start_times.entry(vip.name.clone()).or_default().insert(problem.code, since);
                if !others.iter().any(|other| other.code.is(problem.code)) {
                    listed.push(to_api(&vip.name, problem, since));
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

/// Estimates when a problem of the instance `name` began that this process sees for the first time. `others` are the
/// instance's other problems.
fn start_time(cache: &StateCache, name: &str, others: &[&Problem]) -> Timestamp {
    let now = Timestamp(Utc::now());
    if cache.monitors_verdicts() {
        return now;
    }
    // This process may have just been started for the request, so the latest change on this node is a better guess.
    others.iter().map(|other| other.since).chain(cache.state_entered(name)).max().unwrap_or(now)
}

fn to_api(name: &str, problem: &VerdictProblem, since: Timestamp) -> Problem {
    let usual = Problem::new(problem.code, ObjectKind::Instance, name, since, problem.cause.clone());
    Problem {
        severity: problem.severity,
        affects: vec![name.to_owned()],
        remedy: problem.remedy.clone().unwrap_or(usual.remedy),
        ..usual
    }
}
