//! Renders the dump files `keepalived.data` and `keepalived_parent.data`. Empty sections are omitted.

use vrrpd_model::config::{GarpGroup, Model};
use vrrpd_proto::engine::Snapshot;

use super::global::write_global;
use super::instance::{groups_by_member, write_instance, write_sync_group};
use super::interface::write_interface;
use super::page::Page;
use super::route::{route, rule};
use super::tracked::{write_bfd_session, write_process, write_script, write_track_file};
use super::values::{address, precise_seconds};

/// Renders the parsed configuration without run-time state, for `-d`.
pub fn configuration(snapshot: &Snapshot) -> String {
    vrrp_data(snapshot, false)
}

/// Renders `keepalived_parent.data`, which has only the global definitions.
pub(super) fn parent_data(snapshot: &Snapshot) -> String {
    let mut page = Page::new(snapshot);
    write_global(&mut page);
    page.into_text()
}

/// Renders `keepalived.data`. The run-time state is only included if `with_state` is set.
pub(super) fn vrrp_data(snapshot: &Snapshot, with_state: bool) -> String {
    let mut page = Page::new(snapshot);
    write_global(&mut page);
    page.section_with("Gratuitous ARP delays", &snapshot.model.announce_limits.groups, write_garp_group);
    write_statics(&mut page, with_state);
    write_instances_and_groups(&mut page, with_state);
    write_tracked_scripts(&mut page, with_state);
    write_tracked_files_and_processes(&mut page, with_state);
    write_tracked_bfd_sessions(&mut page, with_state);
    page.section_with("Interfaces", snapshot.interfaces.all(), write_interface);
    page.into_text()
}

fn write_statics(page: &mut Page, with_state: bool) {
    let statics = &page.snapshot().model.statics;
    let suffix = if with_state { " set" } else { "" };
    let addresses = statics.addresses.iter().map(|entry| address(entry, None) + suffix);
    page.section_with("Static Addresses", addresses, Page::item);
    page.section_with("Static Routes", statics.routes.iter().map(route), Page::item);
    page.section_with("Static Rules", statics.rules.iter().map(rule), Page::item);
}

fn write_instances_and_groups(page: &mut Page, with_state: bool) {
    let snapshot = page.snapshot();
    let groups = groups_by_member(&snapshot.model);
    page.section_with("VRRP Topology", &snapshot.instances, |page, instance| {
        let group = groups.get(instance.settings.name.as_str()).copied();
        write_instance(page, with_state, instance, group);
    });
    page.section_with("VRRP Sync groups", &snapshot.model.sync_groups, |page, group| {
        write_sync_group(page, with_state, group)
    });
}

fn write_tracked_scripts(page: &mut Page, with_state: bool) {
    let snapshot = page.snapshot();
    // A script that no instance tracks never runs.
    let checks = snapshot.checks.iter().filter(|check| is_tracked(&snapshot.model, &check.settings().name));
    page.section_with("VRRP Scripts", checks, |page, check| write_script(page, with_state, check));
}

fn is_tracked(model: &Model, script_name: &str) -> bool {
    let mut entries = model.instances.iter().flat_map(|instance| &instance.track_scripts);
    entries.any(|tracked| tracked.name == script_name)
}

fn write_tracked_files_and_processes(page: &mut Page, with_state: bool) {
    let snapshot = page.snapshot();
    page.section_with("VRRP Track files", &snapshot.model.track_files, |page, file| {
        write_track_file(page, with_state, file)
    });
    page.section_with("VRRP Track processes", &snapshot.quorums, |page, quorum| {
        write_process(page, with_state, quorum)
    });
}

fn write_tracked_bfd_sessions(page: &mut Page, with_state: bool) {
    let sessions = page.snapshot().model.bfd_instances.iter().filter(|session| session.for_vrrp);
    page.section_with("VRRP Track BFDs", sessions, |page, session| {
        write_bfd_session(page, with_state, session)
    });
}

fn write_garp_group(page: &mut Page, group: &GarpGroup) {
    page.section("GARP delay group");
    page.object("GARP interval", precise_seconds(group.gaps.arp));
    page.object("GNA interval", precise_seconds(group.gaps.na));
    page.top_level("Interfaces");
    for name in &group.interfaces {
        page.top_level(format_args!(" {name}"));
    }
}
