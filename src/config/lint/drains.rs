//! Lints for `drain_connections` and `notify_drain`.

use vrrpd_model::config::{DrainScope, InitialState, Model, VrrpInstance};

use super::Finding;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    lint_unused_scripts(model, found);
    if !model.global.has_drain_connections {
        return;
    }
    let traffic = model.balanced_traffic(&[]);

    for instance in model.instances.iter().filter(|instance| instance.drain_connections.is_some()) {
        let name = &instance.name;
        let mut add = |code, text| {
            let name = name.clone();
            found.push(Finding { code, block: "vrrp_instance", name, keyword: "drain_connections", text });
        };

        let scope = match DrainScope::new(instance, model, &traffic) {
            Ok(scope) => scope,
            Err(obstacle) => {
                let text = format!("`drain_connections` has no effect on `{name}`, because {obstacle}");
                add("drain-without-effect", text);
                continue;
            }
        };

        if let Some(text) = omitted_connections(instance, &scope) {
            add("drain-incomplete", text);
        }
        if !instance.routes.is_empty() || !instance.rules.is_empty() {
            let text = format!(
                "a node that drains `{name}` has removed its virtual routes and rules, so it does not drain while it has \
                 a client that it can reach only through them; make such routes static, or remove `drain_connections`"
            );
            add("drain-without-routes", text);
        }
        if let Some(check) = model.role_checks.tracked_by(instance) {
            let text = format!(
                "`{name}` tracks `{check}`, which has `selects_role`, but a drain keeps clients on the node that has \
                 lost the role; remove `drain_connections` from this instance"
            );
            add("drain-with-role", text);
        }
    }
}

/// Reports each `notify_drain` of an instance or sync group that never drains.
fn lint_unused_scripts(model: &Model, found: &mut Vec<Finding>) {
    let mut add = |block, name: &String, reason| {
        let text = format!(
            "the `notify_drain` script of `{name}` never runs, because {reason}; add that keyword, or remove `notify_drain`"
        );
        found.push(Finding {
            code: "drain-without-effect",
            block,
            name: name.clone(),
            keyword: "notify_drain",
            text,
        });
    };

    for instance in &model.instances {
        if instance.notify.drain.is_some() && instance.drain_connections.is_none() {
            add("vrrp_instance", &instance.name, "the instance has no `drain_connections`");
        }
    }
    for group in model.sync_groups.iter().filter(|group| group.notify.drain.is_some()) {
        let mut draining = model.instances.iter().filter(|instance| instance.drain_connections.is_some());
        if !draining.any(|instance| group.members.contains(&instance.name)) {
            add("vrrp_sync_group", &group.name, "no member has `drain_connections`");
        }
    }
}

/// Describes the first VIP, port or move that the drain does not cover. Clients do not connect to a link-local VIP.
fn omitted_connections(instance: &VrrpInstance, scope: &DrainScope) -> Option<String> {
    let name = &instance.name;
    if let Some(server) = scope.balanced().first() {
        return Some(format!(
            "`drain_connections` of `{name}` does not cover the virtual server {server}, whose connections survive a \
             move only with `lvs_sync_daemon`"
        ));
    }

    if instance.priority.is_owner() && instance.initial_state == InitialState::Master {
        return Some(format!(
            "`{name}` has priority 255 and `state MASTER`, so a start of this node takes the VIPs before it can forward \
             the other node's connections; set `state BACKUP`"
        ));
    }

    let elsewhere =
        instance.all_addresses().find(|vip| vip.dev.is_some() && vip.dev != instance.interface)?;
    Some(format!(
        "`drain_connections` of `{name}` does not cover the VIP {}, which is not on the instance's interface",
        elsewhere.prefix.address()
    ))
}
