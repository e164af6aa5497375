//! `keepalived.data`: sections of objects. Sections without any are left out.

use std::collections::HashMap;

use vrrpd_model::config::{GarpGroup, SyncGroup, VrrpInstance};
use vrrpd_proto::engine::Snapshot;
use vrrpd_sys::script::ScriptPermissions;

use super::page::Page;
use super::route::route;
use super::rule::rule;
use super::values::address;

/// A text on its way, with what is looked up for it.
pub(super) struct Data<'s> {
    pub(super) snapshot: &'s Snapshot,
    pub(super) page: Page,
    /// Who scripts run as, and where their programs are.
    pub(super) permissions: ScriptPermissions,
    /// The group of each instance that is in one.
    groups: HashMap<&'s str, &'s SyncGroup>,
    /// Whether it tells of the moment, or of the configuration alone.
    pub(super) moment: bool,
}

/// What the file is understood to say (`-d`), line by line.
pub fn configuration(snapshot: &Snapshot) -> String {
    Data { moment: false, ..Data::of(snapshot) }.whole()
}

impl<'s> Data<'s> {
    /// May take as long as name services do.
    pub(super) fn of(snapshot: &'s Snapshot) -> Self {
        let groups = snapshot.model.sync_groups.iter();
        let members = |group: &'s SyncGroup| group.members.iter().map(move |name| (name.as_str(), group));
        Self {
            snapshot,
            page: Page::default(),
            permissions: ScriptPermissions::of(&snapshot.model),
            groups: groups.flat_map(members).collect(),
            moment: true,
        }
    }

    pub(super) fn group_of(&self, instance: &VrrpInstance) -> Option<&'s SyncGroup> {
        self.groups.get(instance.name.as_str()).copied()
    }

    /// What the supervisor has to say.
    pub(super) fn parent(mut self) -> String {
        self.global();
        self.page.into_text()
    }

    pub(super) fn whole(mut self) -> String {
        let snapshot = self.snapshot;
        let model = &snapshot.model;
        self.global();
        self.garp_groups(&model.announce_limits.groups);
        let statics = &model.statics;
        let set = if self.moment { " set" } else { "" };
        let addresses = statics.addresses.iter().map(|one| format!("{}{set}", address(one, None)));
        self.page.section_of("Static Addresses", addresses);
        self.page.section_of("Static Routes", statics.routes.iter().map(route));
        self.page.section_of("Static Rules", statics.rules.iter().map(rule));
        self.section("VRRP Topology", &snapshot.instances, Self::instance);
        self.section("VRRP Sync groups", &model.sync_groups, Self::sync_group);
        // One that nobody tracks does not run.
        let tracked = |name: &str| {
            let mut all = model.instances.iter().flat_map(|instance| &instance.track_scripts);
            all.any(|tracked| tracked.name == name)
        };
        let checks = snapshot.checks.iter().filter(|check| tracked(&check.settings().name));
        self.section("VRRP Scripts", checks, Self::script);
        self.section("VRRP Track files", &model.track_files, Self::file);
        self.section("VRRP Track processes", &snapshot.quorums, Self::process);
        let sessions = model.bfd_instances.iter().filter(|session| session.for_vrrp);
        self.section("VRRP Track BFDs", sessions, Self::session);
        self.section("Interfaces", snapshot.interfaces.all(), Self::interface);
        self.page.into_text()
    }

    fn garp_groups(&mut self, groups: &[GarpGroup]) {
        if !groups.is_empty() {
            self.page.section("Gratuitous ARP delays");
        }
        for group in groups {
            self.page.section("GARP delay group");
            self.page.object("GARP interval", format_args!("{:.6}", group.gaps.arp.as_secs_f64()));
            self.page.object("GNA interval", format_args!("{:.6}", group.gaps.na.as_secs_f64()));
            self.page.remark("Interfaces");
            group.interfaces.iter().for_each(|name| self.page.remark(format_args!(" {name}")));
        }
    }

    fn section<T>(
        &mut self,
        name: &str,
        objects: impl IntoIterator<Item = &'s T>,
        write: fn(&mut Self, &'s T),
    ) where
        T: 's,
    {
        let mut objects = objects.into_iter().peekable();
        if objects.peek().is_some() {
            self.page.section(name);
            objects.for_each(|object| write(self, object));
        }
    }
}
