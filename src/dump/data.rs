//! Renders the dump files `keepalived.data` and `keepalived_parent.data`. Empty sections are omitted.

use vrrpd_model::config::GarpGroup;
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
    let model = &snapshot.model;
    let mut page = Page::new(snapshot);
    write_global(&mut page);
    page.section_with("Gratuitous ARP delays", &model.announce_limits.groups, write_garp_group);
    let statics = &model.statics;
    let set = if with_state { " set" } else { "" };
    let addresses = statics.addresses.iter().map(|one| format!("{}{set}", address(one, None)));
    page.section_with("Static Addresses", addresses, Page::item);
    page.section_with("Static Routes", statics.routes.iter().map(route), Page::item);
    page.section_with("Static Rules", statics.rules.iter().map(rule), Page::item);
    let groups = groups_by_member(model);
    page.section_with("VRRP Topology", &snapshot.instances, |page, instance| {
        let group = groups.get(instance.settings.name.as_str()).copied();
        write_instance(page, with_state, instance, group);
    });
    page.section_with("VRRP Sync groups", &model.sync_groups, |page, group| {
        write_sync_group(page, with_state, group)
    });
    // A script that no instance tracks never runs.
    let is_tracked = |name: &str| {
        let mut all = model.instances.iter().flat_map(|instance| &instance.track_scripts);
        all.any(|tracked| tracked.name == name)
    };
    let checks = snapshot.checks.iter().filter(|check| is_tracked(&check.settings().name));
    page.section_with("VRRP Scripts", checks, |page, check| write_script(page, with_state, check));
    page.section_with("VRRP Track files", &model.track_files, |page, file| {
        write_track_file(page, with_state, file)
    });
    page.section_with("VRRP Track processes", &snapshot.quorums, |page, quorum| {
        write_process(page, with_state, quorum)
    });
    let sessions = model.bfd_instances.iter().filter(|session| session.for_vrrp);
    page.section_with("VRRP Track BFDs", sessions, |page, session| {
        write_bfd_session(page, with_state, session)
    });
    page.section_with("Interfaces", snapshot.interfaces.all(), write_interface);
    page.into_text()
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
