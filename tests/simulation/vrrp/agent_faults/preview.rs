//! Plans a reload of a simulated host as the supervisor does, and compares the plan with what then happens.

use std::collections::BTreeSet;
use std::net::IpAddr;

use vrrpd_model::config::{Model, VrrpInstance};
use vrrpd_plan::{Facts, ImpactKind, Plan, plan};
use vrrpd_proto::takeover::services::{Condition, Task};
use vrrpd_proto::vrrp::AdminState;
use vrrpd_simulate::lan::{Host, Step};

use super::invariants::calls;

pub(super) fn preview(host: &Host, new: &Model) -> Plan {
    let (old, saved) = (host.model(), host.engine().unwrap().view().save());
    let mut facts = Facts::default();
    for (instance, record) in old.instances.iter().zip(&saved.instances) {
        facts.states.insert(instance.name.clone(), record.state);
        facts.maintenance.extend(is_in_maintenance(host, instance).then(|| instance.name.clone()));
    }
    if saved.services.iter().any(|(_, condition)| *condition != Condition::Stopped)
        || !saved.left_running.is_empty()
    {
        facts.active_takeovers.insert(old.takeovers[0].name.clone());
    }
    plan(old, new, &facts)
}

pub(super) fn is_in_maintenance(host: &Host, instance: &VrrpInstance) -> bool {
    let mut states = host.admin_states().iter();
    states.any(|(saved, admin)| *saved.key() == instance.key() && admin.state == AdminState::Maintenance)
}

/// The VIPs and services whose interruption a plan has predicted.
#[derive(Default)]
pub(super) struct Predicted {
    vips: BTreeSet<IpAddr>,
    services: BTreeSet<String>,
}

impl Predicted {
    pub(super) fn add(&mut self, plan: &Plan, running: &Model) {
        for impact in &plan.impacts {
            match impact.kind {
                ImpactKind::Interruption | ImpactKind::VipMove => {
                    let named = running.instances.iter().filter(|instance| instance.name == impact.name);
                    self.vips.extend(named.map(|instance| instance.addresses[0].prefix.address()));
                }
                ImpactKind::ServiceStop | ImpactKind::ServiceRestart => {
                    self.services.insert(impact.name.clone());
                }
                _ => {}
            }
        }
    }

    /// Returns a VIP or service that `step` interrupts although no plan has named it.
    pub(super) fn omission(&self, step: &Step<'_>) -> Option<String> {
        let is_absent = |vip: IpAddr| step.hosts.iter().all(|host| host.holds_since(vip).is_none());
        let vip = step.removed.iter().find(|vip| is_absent(**vip) && !self.vips.contains(vip));
        let stop = calls(step).find(|(name, task)| *task == Task::Stop && !self.services.contains(*name));
        vip.map(IpAddr::to_string).or(stop.map(|(name, _)| name.to_owned()))
    }
}
