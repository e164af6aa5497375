//! Validates virtual servers after the whole configuration has been read, in the same order as keepalived.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::virtual_server::{
    Checker, Forwarding, GroupEntry, Protocol, RealServer, Service, SorryServer,
};
use vrrpd_model::config::{Command, Given, VirtualServer, VirtualServerGroup};

use super::port_rule::PortRule;
use super::scripts::keepalived_tries;
use super::{script_content, scripts};
use crate::context::Context;
use crate::draft::{GlobalDraft, Located, ServerDraft};
use crate::enforcement::Enforcement;
use crate::incremental::ServerUpdate;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Builds the virtual servers. Those that name no usable group are omitted.
pub(super) fn complete(
    drafts: Vec<ServerDraft>,
    groups: &[Located<VirtualServerGroup>],
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> Vec<Located<ServerUpdate>> {
    let mut done = Vec::with_capacity(drafts.len());
    let mut used = None;
    for mut draft in drafts {
        let position = draft.position;
        if let Some(index) = draft.unchanged {
            done.push(Located::new(ServerUpdate::Unchanged(index), position));
            continue;
        }
        let mut positions = std::mem::take(&mut draft.commands);
        let Some(mut server) = (ServerValidator { draft, entries: &[], context }).run(groups) else {
            continue;
        };
        let mut missing = Vec::new();
        let mut usable = FxHashMap::default();
        for command in server.commands() {
            let position = positions.next(&command.argv).unwrap_or(position);
            let (is_tried, runs) = check_command(command, position, global, context);
            used = used.or(is_tried.then_some(position));
            if runs {
                script_content::check(command, position, context);
                usable.entry(command.clone()).or_insert(position);
            } else {
                missing.push((command.clone(), position));
            }
        }
        if missing.iter().any(|(command, _)| scripts::lacks_user(command, global, context)) {
            remove_commands_without_account(&mut server);
        }
        remove_checks(&mut server, &missing, context);
        adapt_misc_checks(&mut server, usable, global, context);
        done.push(Located::new(ServerUpdate::Parsed(Box::new(server), None), position));
    }
    if let Some(position) = used.filter(|_| context.host.is_real() && !global.model.script_security) {
        context.problems.add(position, ProblemKind::NoScriptSecurity);
    }
    done
}

/// Removes the scripts and `MISC_CHECK`s that name no user, when there is no default user. They would run as root.
fn remove_commands_without_account(server: &mut VirtualServer) {
    let has_no_account = |command: &mut Command| command.account.is_none();
    server.quorum_up.take_if(has_no_account);
    server.quorum_down.take_if(has_no_account);
    for real in &mut server.real_servers {
        real.notify_up.take_if(has_no_account);
        real.notify_down.take_if(has_no_account);
        real.checkers
            .retain(|checker| !matches!(checker, Checker::Misc(check) if check.command.account.is_none()));
    }
}

/// Removes each `MISC_CHECK` whose command is in `commands`, the commands that cannot run. A check with
/// `alpha` stays, so that its real server gets no traffic, as in keepalived.
fn remove_checks(server: &mut VirtualServer, commands: &[(Command, Position)], context: &mut Context<'_>) {
    if commands.is_empty() {
        return;
    }
    let above = server.defaults.alpha;
    for real in &mut server.real_servers {
        let usual = real.defaults.alpha.or(above).unwrap_or(false);
        real.checkers.retain(|checker| match checker {
            Checker::Misc(check) => {
                let missing = commands.iter().find(|(command, _)| *command == check.command);
                let Some((_, position)) = missing else { return true };
                let waits = check.schedule.alpha.unwrap_or(usual);
                if waits {
                    let what = format!(
                        "cannot run, so real server {} gets no traffic until the health check passes",
                        real.address
                    );
                    context.warn(*position, "MISC_CHECK", what);
                }
                waits
            }
            _ => true,
        });
    }
}

/// Keeps a `MISC_CHECK` that has never worked with keepalived from removing every real server after a migration. One that
/// keepalived skips is ignored until its first success. One without a usable interpreter always passes in keepalived, even
/// with `alpha`, and is removed unless `strict_script_exec` is set.
///
/// `usable` maps each command that can run to the position for its warning.
fn adapt_misc_checks(
    server: &mut VirtualServer,
    mut usable: FxHashMap<Command, Position>,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) {
    // Mutable access would copy a health check list that real servers share, so skip lists without a
    // `MISC_CHECK`.
    let has_program =
        |real: &&mut RealServer| real.checkers.iter().any(|checker| matches!(checker, Checker::Misc(_)));
    for real in server.real_servers.iter_mut().filter(has_program) {
        if !global.model.strict_script_exec {
            real.checkers.retain(
                |checker| !matches!(checker, Checker::Misc(check) if script_content::lacks_interpreter(&check.command, context)),
            );
        }
        for checker in real.checkers.iter_mut() {
            let Checker::Misc(check) = checker else { continue };
            let Some(skipped) = scripts::skipped_by_keepalived(&check.command, global, context) else {
                continue;
            };
            check.unproven |= skipped.by_all_versions;
            if let Some(position) = usable.remove(&check.command) {
                context.warn(position, "MISC_CHECK", scripts::skip_warning(&skipped));
            }
        }
    }
}

/// Validates a virtual server's script, and reports why it cannot run, if so. Returns whether keepalived would try to
/// run it, and whether vrrpd runs it.
fn check_command(
    command: &Command,
    position: Position,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> (bool, bool) {
    if scripts::lacks_user(command, global, context) {
        let what = "has scripts that are disabled, because they have no user to run as; set `script_user`";
        context.adjusted(position, "virtual_server", what);
        return (false, false);
    }
    let secure = global.model.script_security;
    let account = command.account.as_ref().or(global.model.script_user.as_ref());
    let account = account.map(|account| (account.user.as_str(), account.group.as_deref()));
    let name = command.argv.first().map_or("", String::as_str);
    let runs = scripts::check_program(command, context);
    let allowed = || context.host.may_run(account, name, secure).map_err(|why| (name.to_owned(), why));
    let Err((path, why)) = runs.and_then(|()| allowed()) else { return (true, true) };
    context.problems.add(position, ProblemKind::Script { path, why: why.to_string(), noted: true });
    (keepalived_tries(&why), false)
}

/// The state of validating one `virtual_server` block.
struct ServerValidator<'b, 'c> {
    draft: ServerDraft,
    /// The entries of the virtual server's group, if it has one.
    entries: &'b [GroupEntry],
    context: &'b mut Context<'c>,
}

impl<'b> ServerValidator<'b, '_> {
    fn run(mut self, groups: &'b [Located<VirtualServerGroup>]) -> Option<VirtualServer> {
        if !self.group(groups) {
            return None;
        }
        self.marks();
        self.service();
        self.remove_duplicates();
        self.resolve_forwarding();
        self.sorry_server();
        self.quorum();
        self.ports();
        self.check_missing_ports();
        Some(self.draft.finish())
    }

    /// Resolves the virtual server's group. Returns `false` if it is undefined or of another family, which
    /// keepalived only logs.
    fn group(&mut self, groups: &'b [Located<VirtualServerGroup>]) -> bool {
        let Service::Group(name) = &self.draft.server.service else { return true };
        let group = groups.iter().find(|group| group.value.name == *name);
        let family = self.draft.server.family;
        let what = match group {
            None => format!("is ignored, because its group `{name}` is not defined"),
            Some(group) => {
                let other =
                    |entry: &GroupEntry| entry.family().zip(family).is_some_and(|(one, two)| one != two);
                if !group.value.entries.iter().any(other) {
                    self.entries = &group.value.entries;
                    return true;
                }
                format!("is ignored, because its group `{name}` has a different address family")
            }
        };
        self.context.warn(self.draft.position, "virtual_server", what);
        false
    }

    fn has_marks(&self) -> bool {
        let mark = |entry: &GroupEntry| matches!(entry, GroupEntry::Fwmark { .. });
        matches!(self.draft.server.service, Service::Fwmark(_)) || self.entries.iter().any(mark)
    }

    /// Returns the virtual server's ports. A firewall mark service has none.
    fn service_ports(&self) -> Vec<u16> {
        match self.draft.server.service {
            Service::Address { port, .. } => vec![port],
            Service::Fwmark(_) => Vec::new(),
            Service::Group(_) => self.entries.iter().filter_map(range_port).collect(),
        }
    }

    fn marks(&mut self) {
        if self.draft.server.ha_suspend && self.has_marks() {
            self.draft.server.ha_suspend = false;
            let position = self.draft.position_of("ha_suspend");
            self.context.adjusted_with_warning(
                position,
                "ha_suspend",
                "does not apply to firewall marks and is ignored",
            );
        }
    }

    fn service(&mut self) {
        let position = self.draft.position;
        let ports = self.service_ports();
        if ports.is_empty() {
            if self.draft.server.protocol.take().is_some() {
                let position = self.draft.position_of("protocol");
                self.context.adjusted_with_warning(
                    position,
                    "protocol",
                    "does not apply to firewall marks and is ignored",
                );
            }
        } else {
            if self.draft.server.protocol.is_none() {
                self.draft.server.protocol = Some(Protocol::Udp);
                let enforcement =
                    if self.has_udp_check() { Enforcement::WarnOnly } else { Enforcement::FailsCheck };
                self.context.adjusted_with(
                    enforcement,
                    position,
                    "virtual_server",
                    "has no `protocol`; UDP is used",
                );
            }
            if self.draft.server.one_packet && self.draft.server.protocol != Some(Protocol::Udp) {
                self.draft.server.one_packet = false;
                let position = self.draft.position_of("ops");
                self.context.adjusted_with_warning(position, "ops", "needs `protocol UDP` and is ignored");
            }
            if ports.contains(&0) && self.draft.server.persistence.is_none() {
                self.draft.server.persistence = Some(Duration::from_secs(360));
                let what = "has no port and therefore needs persistence; `persistence_timeout 360` is used";
                self.context.adjusted_with_warning(position, "virtual_server", what);
            }
        }
        if self.draft.server.scheduler.is_none() {
            self.draft.server.scheduler = Some("wlc".to_owned());
            let what = self.context.problems.describe_missing("lb_algo") + "; wlc is used";
            self.context.adjusted_with_warning(position, "virtual_server", what);
        }
    }

    fn has_udp_check(&self) -> bool {
        let mut checkers = self.draft.real_servers.iter().flat_map(|real| &real.value.checkers);
        checkers.any(|checker| matches!(checker, Checker::Udp(_) | Checker::Dns(_)))
    }

    fn remove_duplicates(&mut self) {
        let mut known = FxHashSet::default();
        let again = |real: &mut Located<RealServer>| !known.insert((real.value.address, real.value.port));
        for real in self.draft.real_servers.extract_if(.., again) {
            let what = format!("{} is listed twice; the first entry is used", real.value.address);
            self.context.adjusted_with_warning(real.position, "real_server", what);
        }
    }

    fn resolve_forwarding(&mut self) {
        let sorry = self.draft.sorry.as_ref();
        let open = sorry.is_some_and(|sorry| sorry.value.forwarding.is_none())
            || self.draft.real_servers.iter().any(|real| real.value.forwarding.is_none());
        if open && self.draft.server.forwarding.is_none() {
            self.draft.server.forwarding = Some(Forwarding::Nat);
            let position = self.draft.position;
            self.context.adjusted_with_warning(position, "virtual_server", "has no `lb_kind`; NAT is used");
        }
        let own = self.draft.server.forwarding;
        for real in &mut self.draft.real_servers {
            real.value.forwarding = real.value.forwarding.or(own);
        }
        if let Some(sorry) = &mut self.draft.sorry {
            sorry.value.forwarding = sorry.value.forwarding.or(own);
        }
    }

    /// Gives a sorry server that is also a real server the same inhibit setting as that real server.
    fn sorry_server(&mut self) {
        let own = self.draft.server.defaults.inhibit;
        let Some(sorry) = &mut self.draft.sorry else { return };
        let same = |real: &&Located<RealServer>| {
            real.value.address == sorry.value.address && real.value.port == sorry.value.port
        };
        let Some(twin) = self.draft.real_servers.iter().find(same) else { return };
        let inhibit = twin.value.defaults.inhibit.or(own).unwrap_or(false);
        if std::mem::replace(&mut sorry.value.inhibit, inhibit) != inhibit {
            let position = sorry.position;
            let what = "is also a real server, whose `inhibit_on_failure` setting is used for both";
            self.context.adjusted_with_warning(position, "sorry_server", what);
        }
    }

    fn quorum(&mut self) {
        let own = self.draft.server.weight;
        let weight = |real: &Located<RealServer>| u64::from(real.value.weight.unwrap_or(own));
        let sum: u64 = self.draft.real_servers.iter().map(weight).sum();
        if u64::from(self.draft.server.quorum) > sum {
            self.draft.server.quorum = u32::try_from(sum).unwrap_or(u32::MAX);
            let position = self.draft.position_of("quorum");
            let what = format!("exceeds the total weight of the real servers; {sum} is used");
            self.context.adjusted_with_warning(position, "quorum", what);
        }
        let (quorum, hysteresis) = (self.draft.server.quorum, self.draft.server.hysteresis);
        if hysteresis >= quorum {
            let most = quorum.saturating_sub(1);
            self.draft.server.hysteresis = most;
            let position = self.draft.position_of("hysteresis");
            if quorum > 0 {
                let what = format!("must be less than `quorum`; {most} is used");
                self.context.adjusted_rejecting_reload(position, "hysteresis", what);
            }
        }
    }

    /// Reports real and sorry servers whose port differs from the service's. Only NAT can rewrite the port.
    fn ports(&mut self) {
        let mut ports = PortRule::new(self.service_ports(), self.has_marks());
        // Addresses of a group may have several ports, so a real server keeps its port for its name and its
        // checks.
        let has_group = matches!(self.draft.server.service, Service::Group(_));
        for real in &mut self.draft.real_servers {
            let RealServer { forwarding, port, checkers, .. } = &mut real.value;
            if *forwarding != Some(Forwarding::Nat) && ports.is_replaced(*port) {
                ports.report(*port, real.position, "real_server", self.context);
                if has_group {
                    continue;
                }
                let written = std::mem::take(port);
                // Health checks still use the configured port.
                for connection in checkers.iter_mut().filter_map(Checker::connection_mut) {
                    connection.port.get_or_insert(written);
                }
            }
        }
        if let Some(sorry) = &mut self.draft.sorry {
            let SorryServer { forwarding, port, .. } = &mut sorry.value;
            if *forwarding != Some(Forwarding::Nat) && ports.is_replaced(*port) {
                ports.report(*port, sorry.position, "sorry_server", self.context);
                *port = if has_group { *port } else { 0 };
            }
        }
    }

    /// Warns about real servers whose health checks have no port and can therefore never pass.
    fn check_missing_ports(&mut self) {
        let service = match self.draft.server.service {
            Service::Address { port, .. } => port,
            Service::Fwmark(_) | Service::Group(_) => 0,
        };
        for real in &mut self.draft.real_servers {
            let RealServer { address, port, checkers, .. } = &mut real.value;
            let needs_port = |checker: &mut Checker| {
                let connection = checker.connection_mut().map(|connection| connection.port.unwrap_or(0));
                connection == Some(0) && !matches!(checker, Checker::Ping(_))
            };
            if *port == 0 && service == 0 && checkers.iter_mut().any(needs_port) {
                let what = format!(
                    "{address} has a health check without a port, which never passes; set `connect_port`"
                );
                self.context.warn(real.position, "real_server", what);
            }
        }
    }
}

fn range_port(entry: &GroupEntry) -> Option<u16> {
    match entry {
        GroupEntry::Range { port, .. } => Some(*port),
        GroupEntry::Fwmark { .. } => None,
    }
}

/// Implements `nftables_ipvs`: assigns one firewall mark per virtual server group and protocol, in file order.
/// Groups with `fwmark` entries get none.
pub(super) fn assign_marks(
    global: &mut GlobalDraft,
    servers: &[&VirtualServer],
    groups: &[VirtualServerGroup],
) {
    let marks = &mut global.model.balancing.marks;
    if marks.table.is_none() {
        return;
    }
    let is_marked = |entry: &GroupEntry| matches!(entry, GroupEntry::Fwmark { .. });
    let marked = groups.iter().filter(|group| group.entries.iter().any(is_marked));
    let marked: FxHashSet<&str> = marked.map(|group| group.name.as_str()).collect();
    let used = servers.iter().filter_map(|server| match &server.service {
        Service::Group(name) if !marked.contains(&**name) => {
            Some((name.clone(), server.effective_protocol()))
        }
        Service::Group(_) | Service::Address { .. } | Service::Fwmark(_) => None,
    });
    marks.give(used, &Given::new());
}
