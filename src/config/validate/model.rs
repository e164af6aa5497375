//! Runs the validation steps in order and assembles the model.

use std::collections::BTreeSet;
use std::sync::Arc;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{AnnounceLimits, DynamicInterfaces, Model, VrrpInstance};
use vrrpd_model::units::IfName;

use super::global_scripts::ConfiguredBlocks;
use super::shrinking_drain::ShrinkingDrain;
use super::{
    client_probes, conflict, fast_handover, fifos, global_scripts, instance, links, ranks, scripts, statics,
    sync_daemon, sync_group, takeover, tls_client, virtual_server,
};
use crate::context::Context;
use crate::draft::{Draft, GlobalDraft, InstanceDraft, NotifyDraft, SyncGroupDraft, TrackGroupDraft, values};
use crate::incremental::{BaseModel, ModelUpdate, add_fingerprints};
use crate::omitted_scripts::Tracker;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Validates the whole configuration. Anything that cannot run is reported and omitted.
pub(crate) fn complete(draft: Draft, context: &mut Context<'_>) -> ModelUpdate {
    let Draft {
        has_block: _,
        mut global,
        scripts,
        mut checks_without_script,
        needs_vrrpd,
        role_checks,
        link_delays,
        linkbeats,
        linkbeat_polling: all_polled,
        track_files,
        track_processes,
        mut instances,
        sync_groups,
        track_groups,
        services,
        takeovers,
        statics,
        garp_groups,
        bfd_instances,
        bfd_interfaces,
        virtual_server_groups,
        virtual_servers,
        ssl,
        instance_names: _,
        seen_in_global: _,
    } = draft;

    let configured =
        ConfiguredBlocks { instances: !instances.is_empty(), virtual_servers: !virtual_servers.is_empty() };
    global_scripts::validate(&mut global, configured, context);
    // Resolve groups first, so that the notify scripts of dropped groups are not checked.
    let mut sync_groups = sync_group::resolve(sync_groups, &mut instances, context);
    let notify = notify_drafts(&mut instances, &mut sync_groups);
    let (mut scripts, formerly_ignored_checks) = scripts::complete(scripts, notify, &global, context);
    let usable_scripts: FxHashSet<&str> = scripts.iter().map(|script| script.name.as_str()).collect();

    resolve_mail_alerts(&mut global);
    global.model.fifos = fifos::complete(&mut global, context);

    check_track_groups(&track_groups, &instances, context);
    let sync_interfaces = sync_daemon::take_from_instances(&mut instances);
    let polled = polled_interfaces(&instances, all_polled);
    let client_probe_lines = client_probes::take_from_instances(&mut instances);
    let probe_lines = ranks::take_from_instances(&mut instances, &mut global);
    let CompletedInstances { mut instances, with_rejected_vips } =
        complete_instances(instances, &usable_scripts, &global, context);

    sync_daemon::complete(&mut global, sync_interfaces, instances.iter().map(Arc::as_ref), context);
    let statics = statics::complete(statics, &track_groups, &mut instances);
    let sync_groups = sync_group::complete(sync_groups, &mut instances, &usable_scripts, &global, context);
    let takeovers = takeover::complete(services, takeovers, &instances, &sync_groups, context);
    let omitted_scripts = std::mem::take(&mut context.defined.omitted_scripts);
    let omitted_scripts = omitted_scripts.finish(&usable_scripts, &instances, &sync_groups);
    scripts.extend(ranks::complete(probe_lines, &mut instances, &sync_groups, &takeovers, context));
    fast_handover::resolve(&mut instances, &sync_groups, &takeovers);
    global.model.has_fast_handover = instances.iter().any(|instance| instance.fast_handover);
    global.model.has_drain_connections =
        instances.iter().any(|instance| instance.drain_connections.is_some());

    let link_delays = links::delays(link_delays, &instances, context);
    let linkbeats = links::linkbeats(linkbeats, polled.into_iter());

    let virtual_servers = virtual_server::complete(virtual_servers, &virtual_server_groups, &global, context);
    let parsed: Vec<_> = virtual_servers.iter().filter_map(|server| server.value.parsed()).collect();
    tls_client::validate(ssl, &global.model.balancing.tls, &parsed, context);
    let virtual_server_groups = values(virtual_server_groups);
    virtual_server::assign_marks(&mut global, &parsed, &virtual_server_groups);

    let GlobalDraft {
        model: global,
        announce_gaps,
        // The parser and the validation steps have already applied these fields.
        vrrp: _,
        garp: _,
        has_garp_interval: _,
        lower_prio_no_advert: _,
        higher_prio_send_advert: _,
        fast_handover: _,
        drain_connections: _,
        owner_ignore_adverts: _,
        check_unicast_src: _,
        skip_check_adv_addr: _,
        v3_checksum_as_v2: _,
        strict: _,
        vmac_prefix: _,
        vmac_addr_prefix: _,
        notify: _,
        receive_buffers: _,
        all_problems_fatal: _,
        has_ipsets: _,
        script_user: _,
        sync_daemon: _,
        unknown_script_user: _,
        startup_timeout: _,
        shutdown_timeout: _,
        scripts: _,
    } = global;
    let announce_limits = AnnounceLimits { alone: announce_gaps, groups: garp_groups };

    if needs_vrrpd {
        checks_without_script.clear();
    }

    let mut model = Model {
        global,
        scripts,
        omitted_scripts,
        formerly_ignored_checks,
        checks_without_script,
        role_checks,
        track_files,
        track_processes,
        link_delays,
        linkbeats,
        announce_limits,
        instances,
        client_probes: Vec::new(),
        instances_with_rejected_vips: with_rejected_vips,
        sync_groups,
        takeovers,
        unmonitored_units: std::mem::take(&mut context.defined.unmonitored_units),
        statics,
        bfd_instances,
        bfd_interfaces,
        virtual_server_groups,
        virtual_servers: Vec::new(),
        allowed_lints: Default::default(),
    };
    model.client_probes = client_probes::complete(client_probe_lines, &model, context);

    let base = BaseModel::new(model);
    ModelUpdate { base, virtual_servers: add_fingerprints(virtual_servers, context.lines, context.problems) }
}

/// Returns the notify settings of all instances and sync groups.
fn notify_drafts<'d>(
    instances: &'d mut [InstanceDraft],
    groups: &'d mut [SyncGroupDraft],
) -> Vec<&'d mut NotifyDraft> {
    let of_instances = instances.iter_mut().map(|instance| &mut instance.notify);
    let of_groups = groups.iter_mut().map(|group| &mut group.notify);
    of_instances.chain(of_groups).collect()
}

/// Makes `smtp_alert` the default for alerts about health checks. SNMP reports the settings as they were configured.
fn resolve_mail_alerts(global: &mut GlobalDraft) {
    let GlobalDraft { model, notify, .. } = global;
    model.snmp.mail_alerts = [notify.smtp_alert, notify.smtp_alert_vrrp, model.mail.checkers];
    model.mail.checkers = model.mail.checkers.or(notify.smtp_alert);
}

/// Returns the interfaces to which `linkbeat_use_polling` applies, starting with that of the last instance.
fn polled_interfaces(instances: &[InstanceDraft], all_polled: bool) -> Vec<IfName> {
    let mut polled = Vec::new();
    for instance in instances.iter().rev() {
        if let Some(interface) = &instance.interface
            && (all_polled || instance.linkbeat_polling)
        {
            polled.push(interface.value.clone());
        }
    }
    polled
}

struct CompletedInstances {
    instances: Vec<Arc<VrrpInstance>>,
    /// See [`Model::instances_with_rejected_vips`].
    with_rejected_vips: BTreeSet<String>,
}

/// Validates the instances, first individually and then against each other.
fn complete_instances(
    drafts: Vec<InstanceDraft>,
    usable_scripts: &FxHashSet<&str>,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> CompletedInstances {
    let mut with_rejected_vips = BTreeSet::new();
    let mut instances = Vec::with_capacity(drafts.len());
    let mut positions = Vec::with_capacity(drafts.len());
    for mut draft in ShrinkingDrain(drafts) {
        let tracker = || Tracker::Instance(draft.name.value.clone());
        scripts::remove_unusable(&mut draft.tracks.scripts, usable_scripts, tracker, context);

        let position = draft.name.position;
        let lists_vips = draft.lists_vips;
        if let Some(instance) = instance::complete(draft, global, context) {
            if lists_vips && instance.all_addresses().next().is_none() {
                with_rejected_vips.insert(instance.name.clone());
            }
            instances.push(Arc::new(instance));
            positions.push(position);
        }
    }
    // `ShrinkingDrain` yields the last draft first.
    instances.reverse();
    positions.reverse();

    instance::name_all(&mut instances, context);
    CompletedInstances {
        instances: remove_conflicts(instances, &positions, global, context),
        with_rejected_vips,
    }
}

/// Reports instances whose VRID conflicts with an earlier one. This is fatal, except with `allow_if_changes`,
/// where keepalived holds them in FAULT and vrrpd omits them.
fn remove_conflicts(
    instances: Vec<Arc<VrrpInstance>>,
    positions: &[Position],
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> Vec<Arc<VrrpInstance>> {
    let waits = global.model.dynamic_interfaces == DynamicInterfaces::AllowChanges;
    let mut left_out = FxHashSet::default();
    for (later, earlier) in conflict::find(&instances, context) {
        let (name, vrid, other) = (&instances[later].name, instances[later].vrid, &instances[earlier].name);
        let what = format!("has the same virtual_router_id {vrid} as `{other}` on the same link");
        let problem = if waits {
            left_out.insert(later);
            let what = format!("`{name}` {what} and is ignored");
            ProblemKind::Remark { keyword: "vrrp_instance", what }
        } else {
            ProblemKind::Unusable { name: name.clone(), what }
        };
        context.problems.add_related(
            positions[later],
            problem,
            Some((positions[earlier], "first used here")),
        );
    }
    let numbered = instances.into_iter().enumerate();
    numbered.filter(|(index, _)| !left_out.contains(index)).map(|(_, instance)| instance).collect()
}

/// Warns about `track_group` members that are not instances. keepalived only logs them.
fn check_track_groups(groups: &[TrackGroupDraft], instances: &[InstanceDraft], context: &mut Context<'_>) {
    if groups.is_empty() {
        return;
    }
    let names: FxHashSet<&str> = instances.iter().map(|instance| instance.name.value.as_str()).collect();
    let members = groups.iter().flat_map(|group| &group.members);
    for name in members.filter(|name| !names.contains(name.value.as_str())) {
        let what = format!("refers to `{}`, which is not a defined vrrp_instance", name.value);
        context.warn(name.position, "track_group", what);
    }
}
