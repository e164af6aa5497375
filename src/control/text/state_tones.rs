//! Chooses the tone for the current state of an instance, which also depends on its health.

use std::collections::HashSet;

use super::style::Tone;
use crate::api::{ClusterStatus, InstanceState, Node, Verdict, VipStatus, VipVerdict};

/// The names of the instances whose state alone would give the wrong impression.
#[derive(Default)]
pub(crate) struct StateTones<'a> {
    /// MASTER is no success for these instances.
    split_brains: HashSet<&'a str>,
    /// FAULT is no failure for these instances: another node holds their VIPs and they have no problem, as with `selects_role`.
    healthy: HashSet<&'a str>,
}

impl<'a> StateTones<'a> {
    pub(crate) fn of_node(node: &'a Node) -> Self {
        let mut tones = Self::of_verdicts(&node.vips);
        for problem in &node.health.problems {
            for name in &problem.affects {
                tones.healthy.remove(name.as_str());
            }
        }
        tones
    }

    pub(crate) fn of_cluster(cluster: &'a ClusterStatus) -> Self {
        let mut tones = Self::of_verdicts(&cluster.vips);
        for finding in &cluster.findings {
            tones.healthy.remove(finding.subject.as_str());
        }
        tones
    }

    fn of_verdicts(vips: &'a [VipStatus]) -> Self {
        let mut tones = Self::default();
        for vip in vips {
            if vip.verdict == VipVerdict::SplitBrain {
                tones.split_brains.insert(&vip.name);
            } else if vip.severity == Verdict::Ok && vip.holder.is_some() {
                tones.healthy.insert(&vip.name);
            }
        }
        tones
    }

    /// Returns the tone for `state` of the instance `name`.
    pub(crate) fn tone(&self, name: &str, state: &InstanceState) -> Tone {
        match state {
            InstanceState::Master if self.split_brains.contains(name) => Tone::Critical,
            InstanceState::Fault if self.healthy.contains(name) => Tone::Plain,
            _ => Tone::of_state(state.as_str()),
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::Priority;
    use vrrpd_proto::engine::InstanceStatus;
    use vrrpd_proto::health::{Code, ObjectKind, Problem};
    use vrrpd_proto::vrrp::{AdvertStatus, Fault, State};

    use super::*;
    use crate::test_support::{at, cache_for, instance_status};

    #[test]
    fn a_role_fault_is_critical_only_with_a_problem_or_without_a_master() {
        let from_master = AdvertStatus::From([10, 0, 0, 2].into(), Priority::DEFAULT);
        let problem =
            Problem::new(Code::CheckFailed, ObjectKind::Check, "haproxy", at(1), "").affecting(["web"]);
        for (adverts, problems, expected) in [
            (from_master, Vec::new(), Tone::Plain),
            (from_master, vec![problem], Tone::Critical),
            (AdvertStatus::Absent, Vec::new(), Tone::Critical),
        ] {
            let mut cache = cache_for(
                "track_file leader {\nfile /run/leader\nselects_role\n}\n\
                 vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress {\n10.0.0.100\n}\n}\n",
            );
            let faults = vec![Fault::File("leader".into())];
            let status = InstanceStatus { adverts, faults, ..instance_status(State::Fault) };
            cache.set_statuses(vec![("web".into(), status, Vec::new())]);
            cache.set_problems(problems);
            let node = cache.node(None).unwrap();
            assert_eq!(StateTones::of_node(&node).tone("web", &InstanceState::Fault), expected);
        }
    }
}
