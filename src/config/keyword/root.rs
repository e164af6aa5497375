//! The top level of the configuration: the blocks, and a few keywords outside them.

use std::time::Duration;

use vrrpd_model::config::{DynamicInterfaces, Linkbeat, UpDownDelay};
use vrrpd_model::text::nearest;
use vrrpd_model::units::IfName;

use super::bfd_instance::BFD_INSTANCE;
use super::garp_group::{GARP_GROUP, GarpGroupDraft};
use super::global_defs::GLOBAL_DEFS;
use super::line::{Line, LineResult, Rejected, U32, expected, only_name};
use super::sync_group::VRRP_SYNC_GROUP;
use super::table::{Keyword, Table};
use super::takeover::VRRP_TAKEOVER;
use super::track_file::{FileDraft, TRACK_FILE};
use super::track_group::TRACK_GROUP;
use super::track_process::{ProcessDraft, VRRP_TRACK_PROCESS};
use super::virtual_server::{SSL, VIRTUAL_SERVER, ssl};
use super::vrrp_instance::{AUTHENTICATION, VRRP_INSTANCE};
use super::vrrp_script::{ScriptDraft, VRRP_SCRIPT};
use super::vrrp_service::VRRP_SERVICE;
use super::{address, bfd_instance, route, rule, takeover, virtual_server, vrrp_service};
use crate::context::{Context, TrackDefaults};
use crate::draft::{Draft, InstanceDraft, Located, MembersDraft, Seen, SyncGroupDraft, TrackGroupDraft};
use crate::enforcement::Enforcement;
use crate::problem_kind::ProblemKind;
use crate::text::{Position, Word};
use crate::tree::{Shapes, Statement, Tree};

type Row = Keyword<Draft>;

/// The top-level keywords.
pub(super) static ROOT: Table<Draft> = Table::new(
    "/",
    &[
        Row::opens("global_defs", "{ ... }", &GLOBAL_DEFS, global_defs),
        Row::opens("vrrp_script", "<name> { ... }", &VRRP_SCRIPT, vrrp_script),
        Row::opens("vrrp_instance", "<name> { ... }", &VRRP_INSTANCE, vrrp_instance),
        Row::number("child_wait_time", "<seconds>", 0..=U32, |d, n| {
            d.global.model.child_wait_time = Duration::from_secs(n.into())
        }),
        Row::unique("instance", "<name>", |d, l| {
            d.global.model.place.instance = Some(l.first()?.to_string());
            Ok(())
        }),
        Row::words("use_pid_dir", "[<directory>]", use_pid_dir).bare_is_allowed(),
        Row::unique("net_namespace", "<name>", net_namespace),
        Row::words("net_namespace_ipvs", "[<name>]", |d, l| {
            let name = l.arguments().first().map_or(String::new(), |word| word.to_string());
            d.global.model.place.net_namespace_ipvs = Some(name);
            Ok(())
        })
        .bare_is_allowed()
        .non_repeatable(),
        // Only needed for ipsets on kernels before 3.13. vrrpd uses nftables.
        Row::flag("namespace_with_ipsets", |_| {}),
        Row::flag("linkbeat_use_polling", |d| d.linkbeat_polling = true),
        Row::entries("linkbeat_interfaces", "{ <interface> [MII|ETHTOOL|IOCTL] ... }", linkbeat),
        Row::entries("interface_up_down_delays", "{ <interface> <down> [<up>] ... }", up_down_delay),
        Row::opens("garp_group", "{ ... }", &GARP_GROUP, garp_group),
        Row::opens("SSL", "{ ... }", &SSL, ssl).secret(),
        Row::opens("track_file", "<name> { ... }", &TRACK_FILE, track_file).bare_is_fatal(),
        Row::opens("vrrp_track_file", "<name> { ... }", &TRACK_FILE, track_file).bare_is_fatal(),
        Row::opens("vrrp_track_process", "<name> { ... }", &VRRP_TRACK_PROCESS, track_process)
            .bare_is_fatal(),
        Row::opens("vrrp_sync_group", "<name> { ... }", &VRRP_SYNC_GROUP, sync_group).bare_is_error(),
        Row::opens("track_group", "<name> { ... }", &TRACK_GROUP, track_group).bare_is_error(),
        Row::entries(
            "static_ipaddress",
            "{ <address>[/<prefix>] [dev <interface>] ... }",
            address::static_address,
        ),
        Row::entries(
            "static_routes",
            "{ <prefix> [via <address>] [dev <interface>] ... }",
            route::static_route,
        ),
        Row::entries("static_rules", "{ [from <prefix>] [table <table>] ... }", rule::static_rule),
        Row::opens("bfd_instance", "<name> { ... }", &BFD_INSTANCE, bfd_instance::open).bare_is_error(),
        Row::opens("vrrp_service", "<name> { ... }", &VRRP_SERVICE, vrrp_service::open).bare_is_error(),
        Row::opens(
            "vrrp_takeover",
            "<vrrp_sync_group>|<vrrp_instance> { ... }",
            &VRRP_TAKEOVER,
            takeover::open,
        )
        .bare_is_error(),
        Row::opens_entries("virtual_server_group", "<name> { ... }", virtual_server::group).bare_is_fatal(),
        Row::opens(
            "virtual_server",
            "<address> [<port>]|fwmark <n>|group <name> { ... }",
            &VIRTUAL_SERVER,
            virtual_server::open,
        )
        .bare_is_fatal(),
    ],
);

/// Returns the table that tells the syntax tree parser which top-level keywords open a block.
pub(crate) fn shapes() -> &'static dyn Shapes {
    &ROOT
}

/// Returns the block in which a keyword is valid, for reporting a misplaced keyword.
pub(crate) fn block_of_keyword(word: &str) -> Option<&'static str> {
    let tables: [(bool, &str); 5] = [
        (VRRP_INSTANCE.contains(word), "vrrp_instance"),
        (GLOBAL_DEFS.contains(word), "global_defs"),
        (VRRP_SCRIPT.contains(word), "vrrp_script"),
        (AUTHENTICATION.contains(word), "authentication"),
        (ROOT.contains(word), "the top level"),
    ];
    let found = tables.into_iter().find(|(contains, _)| *contains).map(|(_, block)| block);
    found.or_else(|| virtual_server::block_of_keyword(word))
}

/// Parses the syntax tree into the unvalidated configuration: first `global_defs` and `net_namespace`, then
/// the other blocks in file order.
///
/// `last_global` is the last line on which `global_defs` or `net_namespace` may start. Statements up to that
/// line are buffered. Later blocks are processed one at a time to save memory.
pub(crate) fn apply(tree: &mut Tree<'_>, last_global: Option<u32>, context: &mut Context<'_>) -> Draft {
    let mut draft = Draft::default();
    let mut seen = Seen::default();
    let mut waiting = Vec::new();
    for statement in tree.by_ref() {
        let behind = last_global.is_none_or(|last| statement.position().line > last);
        waiting.push(statement);
        if behind {
            break;
        }
    }
    let is_global = |statement: &&Statement| matches!(statement.keyword(), "global_defs" | "net_namespace");
    for statement in waiting.iter().filter(is_global) {
        draft.has_block |= statement.block.is_some();
        ROOT.statement(statement, &mut draft, &mut seen, context);
    }
    context.dynamic_interfaces = draft.global.model.dynamic_interfaces != DynamicInterfaces::Off;
    waiting.retain(|statement| !is_global(&statement));
    for statement in waiting.into_iter().chain(tree) {
        draft.has_block |= statement.block.is_some();
        if !(context.vrrp_only && statement.keyword().starts_with("virtual_server")) {
            ROOT.statement(&statement, &mut draft, &mut seen, context);
        }
    }
    context.problems.find_later_definitions(|kind, name| context.defined.position_of(kind, name));
    draft
}

/// Parses `use_pid_dir`. With an invalid directory, the default one is used, as in keepalived 2.4.3.
fn use_pid_dir(draft: &mut Draft, line: &mut Line<'_, '_>) -> LineResult {
    let global = &mut draft.global.model;
    global.use_pid_dir = true;
    global.pid_directory = match line.arguments().first() {
        // Up to 2.4.3 the argument is ignored, so working files have `use_pid_dir true`.
        _ if line.boolean().is_ok() => None,
        Some(word) if !word.starts_with('/') => return Err(expected(word, "an absolute path")),
        directory => directory.map(|word| word.to_string()),
    };
    Ok(())
}

/// Parses `net_namespace`. All interfaces are looked up in that namespace, wherever the keyword appears.
fn net_namespace(draft: &mut Draft, line: &mut Line<'_, '_>) -> LineResult {
    let name = line.first()?;
    draft.global.model.place.net_namespace = Some(name.to_string());
    let usable = !name.is_empty() && !name.contains('/');
    // The `-s` option overrides `net_namespace`. A failure to enter that namespace has already been reported.
    if !line.context.namespace_unavailable && (!usable || !line.context.host.enter(name)) {
        line.context.namespace_unavailable = true;
        let what = format!("`{}` cannot be entered, so interfaces are not checked", &**name);
        line.warn(name.position, what);
    }
    Ok(())
}

fn global_defs(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    GLOBAL_DEFS.apply(statement.children(), &mut draft.global, &mut draft.seen_in_global, context);
    draft.needs_vrrpd |= needs_vrrpd(statement, context);
}

/// Whether `block` uses one of the main extensions without the `@vrrpd` condition that hides it from keepalived.
fn needs_vrrpd(block: &Statement, context: &Context<'_>) -> bool {
    const EXTENSIONS: [&str; 6] =
        ["client_probe", "drain_connections", "fast_handover", "metrics", "nodes", "notify_drain"];

    let extensions = block.children().iter().filter(|statement| EXTENSIONS.contains(&statement.keyword()));
    let mut lines = extensions.filter_map(|statement| context.lines.physical(statement.position()));
    lines.any(|line| !line.before().contains("@vrrpd"))
}

fn vrrp_script(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let Some(name) = statement.words.get(1) else {
        let (keyword, what) = ("vrrp_script".to_owned(), "a name");
        return context
            .problems
            .add(statement.position(), ProblemKind::MissingWord { keyword, what, early: false });
    };
    let script = ScriptDraft::parse(statement, context);
    if !script.has_test() {
        context.defined.omitted_scripts.add_block(name, "its vrrp_script block has no valid `script` line");
        let what = format!("`{}` has no `script` and is ignored", &**name);
        return context.adjusted(statement.position(), "vrrp_script", what);
    }
    if script.has_only_probes() {
        draft.checks_without_script.insert(name.to_string());
    }
    if script.selects_role() {
        draft.role_checks.scripts.insert(name.to_string());
    }
    let Some(script) = script.finish(name.to_string()) else {
        return context
            .defined
            .omitted_scripts
            .add_block(name, "the user or group in its `user` line does not exist");
    };
    record_check_name("vrrp_script", name, context);
    let defaults = TrackDefaults { weight: script.weight, reverse: script.reverse };
    context.scripts.entry(name.to_string()).or_insert(defaults);
    draft.scripts.push(Located::new(script, statement.position()));
}

fn vrrp_instance(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let Some(name) = only_name("vrrp_instance", statement, context) else { return };
    draft.needs_vrrpd |= needs_vrrpd(statement, context);
    let first = *draft.instance_names.entry(name.value.clone()).or_insert(name.position);
    if first != name.position {
        return redefined("vrrp_instance", name, first, context);
    }
    let mut instance = InstanceDraft::new(name);
    VRRP_INSTANCE.parse(statement, &mut instance, context);
    instance.finish_block();
    instance.lists_vips = instance.vips().next().is_some() || statement.children().iter().any(is_vip_list);
    draft.instances.push(instance);
}

/// Whether a statement of an instance is a list of VIPs that is not empty, or one with a misspelled keyword.
fn is_vip_list(statement: &Statement) -> bool {
    const KEYWORDS: [&str; 2] = ["virtual_ipaddress", "virtual_ipaddress_excluded"];
    let keyword = statement.keyword();
    if VRRP_INSTANCE.contains(keyword) {
        KEYWORDS.contains(&keyword) && !statement.children().is_empty()
    } else {
        nearest(keyword, KEYWORDS).is_some()
    }
}

fn sync_group(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let Some(name) = only_name("vrrp_sync_group", statement, context) else { return };
    if let Some(first) = draft.sync_groups.iter().find(|known| known.name.value == name.value) {
        return redefined("vrrp_sync_group", name, first.name.position, context);
    }
    let mut group = SyncGroupDraft { name, ..SyncGroupDraft::default() };
    VRRP_SYNC_GROUP.parse(statement, &mut group, context);
    if group.members.is_empty() {
        let (name, what) = (group.name.value, "has no members and is ignored".to_owned());
        let problem = ProblemKind::SyncGroup { name, what };
        return context.problems.add_with_enforcement(
            group.name.position,
            problem,
            None,
            Enforcement::WarnOnly,
        );
    }
    draft.sync_groups.push(group);
}

fn track_group(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let Some(name) = only_name("track_group", statement, context) else { return };
    if let Some(first) = context.defined.track_groups.get(&name.value) {
        return redefined("track_group", name, *first, context);
    }
    let mut members = MembersDraft::default();
    TRACK_GROUP.parse(statement, &mut members, context);
    if members.is_empty() {
        let what = format!("`{}` has no members and is ignored", name.value);
        return context.adjusted_rejecting_reload(name.position, "track_group", what);
    }
    context.defined.track_groups.insert(name.value.clone(), name.position);
    draft.track_groups.push(TrackGroupDraft { name: name.value, members });
}

fn track_file(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let Some(name) = statement.words.get(1) else { return };
    let mut file = FileDraft::default();
    TRACK_FILE.parse(statement, &mut file, context);
    if file.selects_role() {
        draft.role_checks.files.insert(name.to_string());
    }
    match file.finish(name, context) {
        Ok((file, known)) => {
            if record_check_name("track_file", name, context) {
                context.defined.files.insert(name.to_string(), known);
                draft.track_files.push(file);
            }
        }
        Err((position, why)) => {
            let (position, what) = (position.unwrap_or(name.position), format!("`{}` {why}", &**name));
            context.adjusted(position, "track_file", what);
        }
    }
}

fn track_process(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let Some(name) = statement.words.get(1) else { return };
    let mut process = ProcessDraft::default();
    VRRP_TRACK_PROCESS.parse(statement, &mut process, context);
    match process.finish(name) {
        Some((process, known)) => {
            if record_check_name("vrrp_track_process", name, context) {
                context.defined.processes.insert(name.to_string(), known);
                draft.track_processes.push(process);
            }
        }
        None => {
            let what = format!("`{}` has no `process` and is ignored", &**name);
            context.adjusted(name.position, "vrrp_track_process", what);
        }
    }
}

fn garp_group(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let mut group = GarpGroupDraft::default();
    GARP_GROUP.parse(statement, &mut group, context);
    if group.has_interval {
        draft.garp_groups.push(group.group);
    } else {
        let what = "has neither `garp_interval` nor `gna_interval` and is ignored";
        context.adjusted_rejecting_reload(statement.position(), "garp_group", what);
    }
}

/// Records the name of a valid block with the keyword `kind`. Warns and returns `false` if an earlier one has that name.
fn record_check_name(kind: &'static str, name: &Word, context: &mut Context<'_>) -> bool {
    let first = *context.defined.check_names.entry((kind, name.to_string())).or_insert(name.position);
    if first != name.position {
        let problem = ProblemKind::RedefinedCheck { kind, name: name.to_string() };
        context.problems.add_related(name.position, problem, Some((first, "first defined here")));
    }
    first == name.position
}

fn redefined(kind: &'static str, name: Located<String>, first: Position, context: &mut Context<'_>) {
    let problem = ProblemKind::Redefined { kind, name: name.value };
    context.problems.add_related(name.position, problem, Some((first, "first defined here")));
}

/// Parses an entry of `linkbeat_interfaces`: `IF [MII|ETHTOOL|IOCTL]`.
fn linkbeat(draft: &mut Draft, line: &mut Line<'_, '_>) -> LineResult {
    let name = existing_interface(line)?;
    let method = match line.arguments().first() {
        None => Linkbeat::Any,
        Some(word) => match &**word {
            "MII" => Linkbeat::Mii,
            "ETHTOOL" => Linkbeat::Ethtool,
            "IOCTL" => Linkbeat::Ioctl,
            _ => return Err(line.unknown_option(word)),
        },
    };
    line.at_most(1)?;
    draft.linkbeats.retain(|(known, _)| *known != name);
    draft.linkbeats.push((name, method));
    Ok(())
}

/// Parses an entry of `interface_up_down_delays`: `IF DOWN [UP]`.
fn up_down_delay(draft: &mut Draft, line: &mut Line<'_, '_>) -> LineResult {
    let name = existing_interface(line)?;
    if line.arguments().is_empty() {
        line.warn(line.position(), "entry has no delay; the line is ignored");
        return Ok(());
    }
    let mut delays = [Duration::ZERO; 2];
    for (delay, word) in delays.iter_mut().zip(line.arguments()) {
        *delay = line.seconds_of(word, 6, 0, 255_000_000)?;
    }
    let [down, up] = delays;
    draft.link_delays.retain(|known| known.value.name != name);
    draft.link_delays.push(Located::new(UpDownDelay { name, down, up }, line.position()));
    Ok(())
}

/// Parses the interface name at the start of a list entry. If the interface does not exist, the entry is
/// dropped, but the error is not fatal.
fn existing_interface(line: &mut Line<'_, '_>) -> Result<IfName, Rejected> {
    let first = line.all().first().ok_or_else(|| line.missing("an interface"))?;
    let there = |name: &IfName| line.context.accepts_interface(name, first.position);
    let problem = ProblemKind::NoInterface { name: first.to_string(), ends: false };
    IfName::new(first).filter(there).ok_or(Rejected { position: first.position, problem })
}
