//! Validates scripts and agents against the host: they must exist, be executable and be safe to run as root.

use std::collections::BTreeSet;
use std::path::Path;

use rustc_hash::FxHashSet;
use vrrpd_host::script::{SkipReason, Skipped};
use vrrpd_host::{BadProgram, Identity};
use vrrpd_model::config::{Command, Test, TrackScript, VrrpScript};
use vrrpd_model::text::nearest;

use super::script_content;
use crate::context::Context;
use crate::draft::{GlobalDraft, Located, NotifyDraft, NotifySlot};
use crate::omitted_scripts::Tracker;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Returns the track scripts that can run, and the names for `Model::formerly_ignored_checks`. Removes the notify scripts
/// that cannot run from `notify`.
pub(super) fn complete(
    scripts: Vec<Located<VrrpScript>>,
    notify: Vec<&mut NotifyDraft>,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> (Vec<VrrpScript>, BTreeSet<String>) {
    let secure = global.model.script_security;
    let (mut used, has_instances) = (None, !notify.is_empty());
    let mut kept = Vec::with_capacity(scripts.len());
    let mut formerly_ignored = BTreeSet::new();
    for Located { value: mut script, position } in scripts {
        let result = check_script(&script, position, global, context);
        let is_tried = match &result {
            Ok(()) => true,
            Err(why) => why.as_ref().is_some_and(keepalived_tries),
        };
        if matches!(script.test, Test::Run(_)) && is_tried {
            used.get_or_insert(position);
        }
        if result.is_err() {
            continue;
        }
        if let Test::Run(command) = &script.test {
            script_content::check(command, position, context);
            let skipped = skipped_by_keepalived(command, global, context);
            if let Some(skipped) = &skipped {
                context.warn(position, "vrrp_script", format!("`{}` {}", script.name, skip_warning(skipped)));
                script.unproven |= skipped.by_all_versions;
            }
            if !script.unproven
                && (skipped.is_some() || context.defined.shell_commands.contains(&command.argv))
            {
                formerly_ignored.insert(script.name.clone());
            }
        }
        kept.push(script);
    }
    let mut reported_no_user = false;
    for slot in notify.into_iter().flat_map(NotifyDraft::all) {
        let kept = check_notify_script(slot, global, &mut reported_no_user, context);
        used = used.or(kept);
    }
    let keepalived_checks = context.host.is_real() && !context.interface_missing && has_instances;
    if let Some(position) = used.filter(|_| keepalived_checks && !secure) {
        context.problems.add(position, ProblemKind::NoScriptSecurity);
    }
    (kept, formerly_ignored)
}

/// Removes the `track_script` entries whose scripts are not `usable`.
pub(super) fn remove_unusable(
    entries: &mut Vec<Located<TrackScript>>,
    usable: &FxHashSet<&str>,
    tracker: impl Fn() -> Tracker,
    context: &mut Context<'_>,
) {
    for entry in entries.extract_if(.., |entry| !usable.contains(entry.value.name.as_str())) {
        context.defined.omitted_scripts.add_entry(&entry.value.name, tracker(), "its script cannot run");
    }
}

/// Whether keepalived still tries to run a script with this problem and only fails at run time.
pub(super) fn keepalived_tries(why: &BadProgram) -> bool {
    matches!(why, BadProgram::NotExecutable | BadProgram::NotAFile)
}

/// Checks that a `vrrp_script` can run, and reports a problem if not. Fails with `Some` if its program is unusable, and
/// with `None` if it has no user to run as.
fn check_script(
    script: &VrrpScript,
    position: Position,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> Result<(), Option<BadProgram>> {
    let command = match &script.test {
        Test::Readable(_) | Test::Probes(_) | Test::Ranking(_) => return Ok(()),
        Test::Run(command) => command,
    };
    if lacks_user(command, global, context) {
        let what =
            format!("`{}` is disabled, because it has no user to run as; set `script_user`", script.name);
        context.adjusted(position, "vrrp_script", what);
        let reason = "it has no user to run as; set `script_user` to an existing user";
        context.defined.omitted_scripts.add_block(&script.name, reason);
        return Err(None);
    }
    check_program(command, context).map_err(|(path, why)| {
        let noted = why == BadProgram::NotExecutable;
        context.defined.omitted_scripts.add_unusable_program(&script.name, &path, &why);
        context.problems.add(position, ProblemKind::Script { path, why: why.to_string(), noted });
        Some(why)
    })
}

/// Explains why keepalived would not run a health check with this command, although vrrpd can.
///
/// A check that no version of keepalived runs may never have worked. If it always failed, no node would become MASTER, so
/// its failures are ignored until its first success.
pub(super) fn skipped_by_keepalived(
    command: &Command,
    global: &GlobalDraft,
    context: &Context<'_>,
) -> Option<Skipped> {
    let account = command.account.as_ref().or(global.model.script_user.as_ref());
    let skipped = context
        .host
        .skipped_by_keepalived(command.argv.first()?, account.map(|account| account.user.as_str()));
    // Current versions run such a script, so it only concerns a migration from an old one.
    skipped.filter(|skipped| skipped.reason != SkipReason::NoHeader)
}

/// Returns the warning that follows the name of a health check that keepalived would not run.
pub(super) fn skip_warning(Skipped { reason, by_all_versions }: &Skipped) -> String {
    if *by_all_versions {
        format!("takes effect only after its first success, because {reason}")
    } else {
        format!("counts from its first run, as in keepalived 2.2, but {reason}")
    }
}

pub(super) fn check_program(command: &Command, context: &Context<'_>) -> Result<(), (String, BadProgram)> {
    let Some(name) = command.argv.first() else { return Ok(()) };
    context.host.program(name).map_err(|why| (name.clone(), why))
}

/// Validates the notify script in `slot`, and clears `slot` if the script cannot run. Returns the script's position in
/// the configuration, unless keepalived would not try to run it either.
fn check_notify_script(
    slot: &mut NotifySlot,
    global: &GlobalDraft,
    reported_no_user: &mut bool,
    context: &mut Context<'_>,
) -> Option<Position> {
    let Located { value: command, position } = slot.as_deref()?;
    let position = *position;
    let tried = match check_program(command, context) {
        // A missing user takes precedence over a missing program.
        _ if lacks_user(command, global, context) => {
            // keepalived reports this only once.
            if !std::mem::replace(reported_no_user, true) {
                let what = "scripts are disabled, because they have no user to run as; set `script_user`";
                context.adjusted(position, "notify", what);
            }
            false
        }
        Ok(()) => {
            script_content::check(command, position, context);
            return Some(position);
        }
        Err((path, why)) => {
            context.problems.add(position, ProblemKind::Script { path, why: why.to_string(), noted: true });
            keepalived_tries(&why)
        }
    };
    *slot = None;
    tried.then_some(position)
}

/// Whether the command has no account to run as. Scripts never fall back to root under
/// `enable_script_security`, or when `script_user` does not exist.
pub(super) fn lacks_user(command: &Command, global: &GlobalDraft, context: &Context<'_>) -> bool {
    let no_default_user = || {
        let unnamed = global.model.script_security && global.model.script_user.is_none();
        unnamed && !context.host.account(Identity::DEFAULT_USER, None)
    };
    command.account.is_none() && (global.unknown_script_user.is_some() || no_default_user())
}

/// Checks that root can safely run the program of a resource or fence agent. On failure, returns the reason and an
/// optional suggestion: a similar file name from the same directory, formatted by `named`.
pub(super) fn check_agent(
    program: &Path,
    context: &Context<'_>,
    named: impl FnOnce(&str) -> String,
) -> Result<(), (String, Option<String>)> {
    let path = program.to_string_lossy();
    let result = context.host.program(&path);
    let result = result.and_then(|()| context.host.may_run(Some(("root", None)), &path, true));
    result.map_err(|why| {
        let files = program.parent().map(|directory| context.host.names_in(directory)).unwrap_or_default();
        let file = program.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let near = nearest(file, files.iter().map(String::as_str)).filter(|near| *near != file);
        (format!("has an agent that cannot run: `{path}` {why}"), near.map(named))
    })
}
