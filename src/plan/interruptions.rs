//! Finds the instances, VIPs, routes and services that a reload itself stops or restarts.

use std::sync::Arc;

use vrrpd_model::config::{VrrpInstance, VrrpService, VrrpTakeover};
use vrrpd_proto::vrrp::State;

use super::changes;
use super::edit::{Edit, keeps_own_interface};
use super::facts::Facts;
use super::pair::Pair;
use super::report::ImpactKind::{InstanceRestart, Interruption, ServiceRestart, ServiceStop};
use super::report::{Change, ChangeAction, Plan};

pub(super) fn add(edit: &Edit<'_>, facts: &Facts, plan: &mut Plan) {
    for pair in edit.edited_instances() {
        of_instance(pair, facts, plan);
    }
    for change in changes::of_statics(edit.models()) {
        of_resource(&change.name, &change, plan);
    }
    for pair in edit.models().children(|all| &all.takeovers, |one| &one.name) {
        if let Pair::Kept(old, new) = pair
            && facts.active_takeovers.contains(&old.name)
        {
            of_services(old, new, plan);
        }
    }
}

fn of_instance(pair: Pair<&VrrpInstance>, facts: &Facts, plan: &mut Plan) {
    let Some(old @ VrrpInstance { name, .. }) = pair.before() else { return };
    let restarts = pair.after().is_some_and(|new| new.key() != old.key());
    if restarts {
        plan.add_impact(InstanceRestart, name, format!("instance {name} restarts"));
    }
    if !facts.is(name, State::Master) {
        return;
    }
    let cause = match pair.after() {
        None => "is removed; they move to a standby if there is one",
        Some(_) if restarts => "restarts as BACKUP; they may move to another node",
        Some(new) if !keeps_own_interface(old, new) => {
            "gets another interface; they may move to another node"
        }
        Some(new) if new.blocks_packets() && !old.blocks_packets() => "no longer accepts packets (no_accept)",
        Some(_) => {
            return changes::of_resources(pair).iter().for_each(|change| of_resource(name, change, plan));
        }
    };
    plan.add_impact(
        Interruption,
        name,
        format!("traffic to the VIPs of {name} is interrupted, because it {cause}"),
    );
}

fn of_resource(owner: &str, change: &Change, plan: &mut Plan) {
    let effect = match change.action {
        ChangeAction::Add => return,
        ChangeAction::Remove => "removed, which interrupts its traffic",
        ChangeAction::Change => "removed and added again, which interrupts its traffic briefly",
    };
    plan.add_impact(Interruption, owner, format!("{} is {effect}", change.object()));
}

/// The first service that is removed or replaced is stopped, and so is everything after it in the start order.
fn of_services(old: &VrrpTakeover, new: &VrrpTakeover, plan: &mut Plan) {
    let Some(first_stopped) = old.services().position(|service| !includes(new.services(), service)) else {
        return;
    };
    let stopped: Vec<_> = old.services().skip(first_stopped).cloned().collect();
    for service in &stopped {
        of_stopped_service(&service.name, new, plan);
    }

    // The services in `above` start before the VIPs are added, and stop after they are removed.
    let removes_vips =
        first_stopped < old.above.len() || new.above.iter().any(|service| includes(&stopped, service));

    // The same edit may put a restarted service ahead of others, which then restart too. Without the VIPs, a new
    // service has the same effect.
    let mut restarts_from_here = false;
    for service in new.services() {
        let is_new = !includes(old.services(), service);
        if includes(&stopped, service) || (removes_vips && is_new) {
            restarts_from_here = true;
        }
        if restarts_from_here && !is_new {
            of_stopped_service(&service.name, new, plan);
        }
    }

    if removes_vips {
        for name in &old.members {
            let message =
                format!("traffic to the VIPs of {name} is interrupted while its services stop and start");
            plan.add_impact(Interruption, name, message);
        }
    }
}

/// Adds the impact on a service that the reload stops. The service starts again if the `new` block has its name.
fn of_stopped_service(name: &str, new: &VrrpTakeover, plan: &mut Plan) {
    if new.services().any(|service| service.name == name) {
        plan.add_impact(ServiceRestart, name, format!("service {name} restarts"));
    } else {
        plan.add_impact(ServiceStop, name, format!("service {name} stops"));
    }
}

fn includes<'a>(services: impl IntoIterator<Item = &'a Arc<VrrpService>>, wanted: &VrrpService) -> bool {
    services.into_iter().any(|service| service.is_same(wanted))
}
