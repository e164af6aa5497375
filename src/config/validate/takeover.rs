//! Validates `vrrp_takeover` and `vrrp_service` blocks: references must resolve, and agents must support
//! their parameters.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_host::{AgentMetadata, UnitTimeouts};
use vrrpd_model::config::{Agent, LeaseStore, StoreLoss, SyncGroup, VrrpInstance, VrrpService, VrrpTakeover};
use vrrpd_model::text::nearest;

use super::scripts::check_agent;
use super::takeover_problem::{report, report_block};
use super::{etcd_access, fence};
use crate::context::Context;
use crate::draft::{LeaseDraft, Located, ServiceDraft, ServiceEntry, TakeoverDraft, values};
use crate::text::Position;

/// Default timeout of an agent action and default monitor interval, if neither the configuration nor the
/// agent sets one.
const DEFAULT_DURATION: Duration = Duration::from_secs(20);

/// Time added to the timeout of a systemd unit, in which systemd kills the unit's processes and reports the result.
const UNIT_TIMEOUT_MARGIN: Duration = Duration::from_secs(10);

/// Parameters that every OCF agent accepts without listing them in its meta-data.
const COMMON_PARAMS: [&str; 4] = ["OCF_CHECK_LEVEL", "trace_ra", "trace_file", "trace_dir"];

/// Builds all `vrrp_takeover` blocks. Any error prevents the daemon from starting, so invalid parts can
/// simply be omitted.
pub(super) fn complete(
    services: Vec<ServiceDraft>,
    takeovers: Vec<TakeoverDraft>,
    instances: &[Arc<VrrpInstance>],
    groups: &[SyncGroup],
    context: &mut Context<'_>,
) -> Vec<VrrpTakeover> {
    // A service belongs only to the first `vrrp_takeover` block that lists it.
    let mut free = HashMap::new();
    for draft in services {
        let name = draft.name.clone();
        free.insert(name.value, (name.position, service(draft, context)));
    }
    let mut owners: HashMap<String, String> = HashMap::new();
    let mut done = Vec::with_capacity(takeovers.len());
    for TakeoverDraft { name, services, fail_limit: (fail_limit, fail_time), lease, fences } in takeovers {
        let members = members(&name, instances, groups, context);
        let lease = lease.map(|lease| self::lease(&name, lease, context));
        let has = [lease.is_some(), services.iter().any(|listed| listed.value != ServiceEntry::Address)];
        if !fences.is_empty() && lease.as_ref().is_some_and(|lease| lease.on_loss == StoreLoss::Vrrp) {
            let what =
                "has a `fence` with `on_store_loss vrrp`, which lets a node hold the VIPs without the lease";
            report(&name, what, None, context);
        }
        let fence = fence::complete(&name, fences, has, context);
        if services.is_empty() && lease.is_none() {
            report(&name, "lists no `services`", None, context);
        }
        let address = services.iter().position(|listed| listed.value == ServiceEntry::Address);
        let (mut above, mut below) = (Vec::new(), Vec::new());
        for (at, Located { value, position }) in services.into_iter().enumerate() {
            let ServiceEntry::Service(listed) = value else { continue };
            if let Some((_, service)) = free.remove(&listed) {
                let list = if address.is_some_and(|address| at < address) { &mut above } else { &mut below };
                list.extend(service.map(Arc::new));
            } else if let Some(other) = owners.get(&listed) {
                let what = format!("lists `{listed}`, which already belongs to `{other}`");
                report_block("vrrp_takeover", &name.value, position, &what, None, context);
            } else {
                let near = nearest(&listed, free.keys().map(String::as_str).chain(["address"]));
                let what = format!("lists `{listed}`, which is not a defined vrrp_service");
                report_block("vrrp_takeover", &name.value, position, &what, near.map(str::to_owned), context);
            }
            owners.insert(listed, name.value.clone());
        }
        done.push(VrrpTakeover {
            name: name.value,
            members,
            above,
            below,
            fail_limit,
            fail_time,
            lease,
            fence,
        });
    }
    for (name, (position, _)) in free {
        let what = "is not listed in any vrrp_takeover and would never be started";
        report_block("vrrp_service", &name, position, what, None, context);
    }
    done
}

/// Returns the names of the instances that a `vrrp_takeover` block applies to.
fn members(
    name: &Located<String>,
    instances: &[Arc<VrrpInstance>],
    groups: &[SyncGroup],
    context: &mut Context<'_>,
) -> Vec<String> {
    let of_group = groups.iter().find(|group| group.name == name.value);
    if let Some(group) = of_group {
        return group.members.clone();
    }
    if let Some(group) = groups.iter().find(|group| group.members.contains(&name.value)) {
        let what = format!("names a member of sync group `{}` instead of the group", group.name);
        report(name, &what, Some(group.name.clone()), context);
    } else if !instances.iter().any(|instance| instance.name == name.value) {
        let names = instances.iter().map(|instance| instance.name.as_str());
        let near = nearest(&name.value, names.chain(groups.iter().map(|group| group.name.as_str())));
        report(name, "does not name a vrrp_instance or vrrp_sync_group", near.map(str::to_owned), context);
    }
    vec![name.value.clone()]
}

/// Validates a `lease` block, which prevents two nodes from holding the VIPs at once.
fn lease(name: &Located<String>, draft: Located<LeaseDraft>, context: &mut Context<'_>) -> Arc<LeaseStore> {
    const DEFAULT_TTL: u32 = 6;
    let position = draft.position;
    let here = Located::new(name.value.clone(), position);
    let access = etcd_access::complete(&here, &draft.value, context);
    let LeaseDraft {
        has_etcd,
        servers,
        hosts,
        has_on_store_loss,
        on_loss,
        ttl,
        // These fields are part of `access`.
        encrypted: _,
        tls: _,
        user: _,
        password_file: _,
    } = draft.value;
    if !has_etcd {
        report(&here, "has a `lease` without `etcd` endpoints", None, context);
    }
    if !has_on_store_loss {
        let what = "has a `lease` without `on_store_loss`, which selects the behavior while etcd is down: \
             `release`, `keep` or `vrrp`";
        report(&here, what, None, context);
    }
    if let Some(short) = ttl.as_ref().filter(|ttl| ttl.value < DEFAULT_TTL) {
        let what =
            "is shorter than the default, so an etcd leader election may cause the VIPs to be released";
        context.warn(short.position, "ttl", what);
    }
    let is_remote = servers.iter().any(|server| !server.ip().is_loopback())
        || hosts.iter().any(|host| host.name.trim_end_matches('.') != "localhost");
    if !access.is_encrypted && is_remote {
        let what = if access.user.is_some() {
            "is not encrypted: an eavesdropper can read the password and take the VIPs away"
        } else {
            "is not encrypted: any client that reaches etcd can take the VIPs away"
        };
        context.warn(position, "etcd", what);
    }
    let ttl = Duration::from_secs(ttl.map_or(DEFAULT_TTL, |ttl| ttl.value).into());
    Arc::new(LeaseStore { servers, hosts, ttl, on_loss, access })
}

fn service(draft: ServiceDraft, context: &mut Context<'_>) -> Option<VrrpService> {
    let ServiceDraft { name, agent, params, start_timeout, stop_timeout, timeout, interval, on_fail } = draft;
    let mut wrong = |position: Position, what: &str, near: Option<String>| {
        report_block("vrrp_service", &name.value, position, what, near, context);
    };
    let Some(Located { value: agent, position }) = agent else {
        wrong(name.position, "has no `agent`", None);
        return None;
    };
    if let (Agent::Systemd(_), Some(param)) = (&agent, params.first()) {
        wrong(param.position, "has `params`, which systemd units do not support", None);
    }
    let metadata = match query_agent(&agent, context) {
        Ok(metadata) => metadata,
        Err((why, near)) => {
            report_block("vrrp_service", &name.value, position, &why, near, context);
            return None;
        }
    };
    if let Agent::Systemd(unit) = &agent {
        let is_monitored = interval != Some(Duration::ZERO);
        check_unit(&name.value, unit, position, is_monitored, context);
    }
    if let Some(tool) = metadata.pacemaker_tool {
        let what =
            format!("calls `{tool}`, which fails without Pacemaker; test that the service starts and stops");
        context.warn(position, "agent", what);
    }
    if metadata.is_init_script {
        let what = "names an LSB init script, which has no `monitor` action, so vrrpd calls `status` instead; check that \
                    `status` exits with 3 while the service is stopped, or use `systemd:UNIT`";
        context.warn(position, "agent", what);
    }
    if metadata.needs_promotion {
        let what = "names a promotable agent, which vrrpd starts but never promotes: check that the service works in its \
                    unpromoted role";
        context.warn(position, "agent", what);
    }
    for Located { value: (param, _), position } in &params {
        if let Some(known) = &metadata.params
            && !known.contains(param)
            && !COMMON_PARAMS.contains(&param.as_str())
        {
            let near =
                nearest(param, known.iter().map(String::as_str).chain(COMMON_PARAMS)).map(str::to_owned);
            let what = format!("has the parameter `{param}`, which its agent does not support");
            report_block("vrrp_service", &name.value, *position, &what, near, context);
        }
    }
    let missing = metadata.required.iter().find(|one| !params.iter().any(|known| known.value.0 == **one));
    if let Some(missing) = missing {
        let what = format!("lacks the parameter `{missing}`, which its agent requires");
        report_block("vrrp_service", &name.value, name.position, &what, None, context);
    }
    Some(VrrpService {
        name: name.value,
        agent,
        params: values(params),
        start_timeout: start_timeout.or(metadata.start).unwrap_or(DEFAULT_DURATION),
        stop_timeout: stop_timeout.or(metadata.stop).unwrap_or(DEFAULT_DURATION),
        timeout: timeout.or(metadata.monitor).unwrap_or(DEFAULT_DURATION),
        interval: interval.or(metadata.interval).unwrap_or(DEFAULT_DURATION),
        on_fail,
        has_default_start_timeout: start_timeout.is_none(),
        has_default_stop_timeout: stop_timeout.is_none(),
    })
}

/// Warns if a systemd unit is a poor choice for `service`, and records if the unit would not show a failure.
fn check_unit(service: &str, unit: &str, position: Position, is_monitored: bool, context: &mut Context<'_>) {
    for warning in context.host.unit_warnings(unit) {
        if !is_monitored && warning.concerns_only_monitoring() {
            continue;
        }
        context.warn(position, "agent", format!("names the unit `{unit}`, which {warning}"));
        if let Some(reason) = warning.hides_failures() {
            context.defined.unmonitored_units.insert(service.to_owned(), reason);
        }
    }
}

/// Queries a resource agent's meta-data. On failure, returns an error message and possibly a suggested correction.
fn query_agent(agent: &Agent, context: &Context<'_>) -> Result<AgentMetadata, (String, Option<String>)> {
    let program = agent.program();
    check_agent(&program, context, |near| match agent {
        Agent::Ocf { provider, .. } => format!("ocf:{provider}:{near}"),
        Agent::Systemd(_) | Agent::Program(_) => program.with_file_name(near).display().to_string(),
    })?;
    match agent {
        Agent::Systemd(unit) => {
            let known = context.host.units();
            let template = unit.split_once('@').zip(unit.rsplit_once('.'));
            let template = template.map(|((name, _), (_, kind))| format!("{name}@.{kind}"));
            let is_it = |one: &String| one == unit || Some(one) == template.as_ref();
            match known.filter(|known| !known.iter().any(is_it)) {
                None => Ok(unit_metadata(context.host.unit_timeouts(unit))),
                Some(known) => {
                    let near = nearest(unit, known.iter().map(String::as_str));
                    let near = near.map(|near| format!("systemd:{near}"));
                    Err((format!("names the unit `{unit}`, which does not exist"), near))
                }
            }
        }
        Agent::Ocf { .. } | Agent::Program(_) => {
            context.host.agent_metadata(&program).map_err(|why| (format!("has an agent that {why}"), None))
        }
    }
}

/// Returns how long a systemd unit is expected to start and stop at most, which bounds the waits for another node. This
/// node's own calls end with systemd's job, which can take longer.
fn unit_metadata(timeouts: UnitTimeouts) -> AgentMetadata {
    let outlast = |timeout: Duration| {
        timeout.saturating_add(UNIT_TIMEOUT_MARGIN).clamp(DEFAULT_DURATION, VrrpService::MAX_DEFAULT_TIMEOUT)
    };
    AgentMetadata {
        start: Some(outlast(timeouts.start)),
        stop: Some(outlast(timeouts.stop)),
        ..AgentMetadata::default()
    }
}
