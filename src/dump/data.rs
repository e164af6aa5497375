//! `keepalived.data` and `keepalived_parent.data`. Sections without objects are omitted.

use vrrpd_model::config::GarpGroup;
use vrrpd_proto::engine::Snapshot;

use super::global::write_global;
use super::instance::{groups_by_member, write_instance};
use super::interface::write_interface;
use super::page::Page;
use super::route::route;
use super::rule::rule;
use super::scripts::Scripts;
use super::sync_group::write_sync_group;
use super::tracked::{write_bfd_session, write_process, write_script, write_track_file};
use super::values::address;

/// Renders the parsed configuration without run-time state, for `-d`.
pub fn configuration(snapshot: &Snapshot) -> String {
    vrrp_data(snapshot, false)
}

/// Renders `keepalived_parent.data`, which has only the global definitions.
pub(super) fn parent_data(snapshot: &Snapshot) -> String {
    let mut page = Page::default();
    write_global(&mut page, &mut Scripts::new(&snapshot.model), snapshot);
    page.into_text()
}

/// Renders `keepalived.data`. The run-time state is only included if `with_state` is set.
pub(super) fn vrrp_data(snapshot: &Snapshot, with_state: bool) -> String {
    let model = &snapshot.model;
    let mut page = Page::default();
    let mut scripts = Scripts::new(model);
    write_global(&mut page, &mut scripts, snapshot);
    write_garp_groups(&mut page, &model.announce_limits.groups);
    let statics = &model.statics;
    let set = if with_state { " set" } else { "" };
    let addresses = statics.addresses.iter().map(|one| format!("{}{set}", address(one, None)));
    page.section_of("Static Addresses", addresses);
    page.section_of("Static Routes", statics.routes.iter().map(route));
    page.section_of("Static Rules", statics.rules.iter().map(rule));
    let groups = groups_by_member(model);
    page.section_with("VRRP Topology", &snapshot.instances, |page, instance| {
        let group = groups.get(instance.settings.name.as_str()).copied();
        write_instance(page, &mut scripts, snapshot, with_state, instance, group);
    });
    page.section_with("VRRP Sync groups", &model.sync_groups, |page, group| {
        write_sync_group(page, &mut scripts, snapshot, with_state, group);
    });
    // A script that no instance tracks never runs.
    let is_tracked = |name: &str| {
        let mut all = model.instances.iter().flat_map(|instance| &instance.track_scripts);
        all.any(|tracked| tracked.name == name)
    };
    let checks = snapshot.checks.iter().filter(|check| is_tracked(&check.settings().name));
    page.section_with("VRRP Scripts", checks, |page, check| {
        write_script(page, &mut scripts, snapshot, with_state, check);
    });
    page.section_with("VRRP Track files", &model.track_files, |page, file| {
        write_track_file(page, snapshot, with_state, file);
    });
    page.section_with("VRRP Track processes", &snapshot.quorums, |page, quorum| {
        write_process(page, snapshot, with_state, quorum);
    });
    let sessions = model.bfd_instances.iter().filter(|session| session.for_vrrp);
    page.section_with("VRRP Track BFDs", sessions, |page, session| {
        write_bfd_session(page, snapshot, with_state, session);
    });
    page.section_with("Interfaces", snapshot.interfaces.all(), |page, link| {
        write_interface(page, snapshot, link)
    });
    page.into_text()
}

fn write_garp_groups(page: &mut Page, groups: &[GarpGroup]) {
    if !groups.is_empty() {
        page.section("Gratuitous ARP delays");
    }
    for group in groups {
        page.section("GARP delay group");
        page.object("GARP interval", format_args!("{:.6}", group.gaps.arp.as_secs_f64()));
        page.object("GNA interval", format_args!("{:.6}", group.gaps.na.as_secs_f64()));
        page.remark("Interfaces");
        group.interfaces.iter().for_each(|name| page.remark(format_args!(" {name}")));
    }
}
