//! The metrics of the node's health: its verdict, its problems, and its BFD sessions.

use std::collections::HashMap;

use super::exposition::Exposition;
use crate::api::{BfdSession, Health, Problem};

/// Limit on the problems of one code that get their own series. A failed switch can break thousands of instances at once.
pub(super) const MAX_PER_CODE: usize = 256;

/// Writes the verdict and the problems. Returns the number of problems omitted because of the series limit.
pub(super) fn write(out: &mut Exposition, health: &Health) -> usize {
    let help = "Health of the node, as in `vrrpd status --check`: 0 is OK, 1 is WARNING, 2 is CRITICAL.";
    out.gauge("vrrpd_health_status", help).sample(&[], health.verdict.exit_status());
    let (mut counts, mut exported) = (HashMap::new(), Vec::new());
    for problem in &health.problems {
        let count = counts.entry(&problem.code).or_insert(0);
        *count += 1;
        if *count <= MAX_PER_CODE {
            exported.push(problem);
        }
    }
    let mut family = out.gauge("vrrpd_problem", "1 for each current problem that `vrrpd status` lists.");
    for problem in &exported {
        family.sample(&labels(problem), 1);
    }
    let mut family = out.gauge("vrrpd_problem_start_time_seconds", "Unix time at which the problem began.");
    for problem in &exported {
        family.sample(&labels(problem), problem.since.0.timestamp());
    }
    health.problems.len() - exported.len()
}

fn labels(problem: &Problem) -> [(&'static str, &str); 4] {
    let Problem { code, severity, object, .. } = problem;
    [
        ("code", code.as_str()),
        ("severity", severity.as_str()),
        ("kind", object.kind.as_str()),
        ("object", &object.name),
    ]
}

pub(super) fn write_bfd_sessions(out: &mut Exposition, sessions: &[BfdSession]) {
    let mut gauge = |name, help, value: fn(&BfdSession) -> i64| {
        let mut family = out.gauge(name, help);
        for session in sessions {
            let neighbor = session.neighbor.to_string();
            family.sample(&[("session", &session.name), ("neighbor", &neighbor)], value(session));
        }
    };
    gauge("vrrpd_bfd_session_up", "Whether the BFD session is up.", |session| session.up.into());
    let help = "Unix time at which the BFD session last went up or down.";
    gauge("vrrpd_bfd_session_state_timestamp_seconds", help, |session| session.since.0.timestamp());
}
