//! Validates the scripts of `global_defs` against the host.

use std::time::Duration;

use vrrpd_host::Identity;
use vrrpd_model::config::TimedCommand;

use super::script_content;
use super::scripts::{check_program, keepalived_tries};
use crate::context::Context;
use crate::draft::{GlobalDraft, GlobalScript, Located};
use crate::problem_kind::ProblemKind;

/// Whether the configuration has instances and virtual servers. keepalived checks a notify FIFO's script only
/// if the matching blocks exist.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConfiguredBlocks {
    pub(super) instances: bool,
    pub(super) virtual_servers: bool,
}

/// Reports and removes scripts that cannot run. Warns once if scripts run without `enable_script_security`.
pub(super) fn validate(global: &mut GlobalDraft, blocks: ConfiguredBlocks, context: &mut Context<'_>) {
    if let Some(Located { value: problem, position }) = &global.unknown_script_user {
        context.problems.add(*position, problem.clone());
    }

    let mut removed = Vec::new();
    let mut first_used = None;
    let mut has_reported_fifo_script = false;
    for script in &global.scripts {
        if lacks_user(script, global, context) {
            removed.push(script.keyword);
            // keepalived reports this problem only once for all FIFO scripts.
            let is_fifo_script = script.keyword.ends_with("fifo_script");
            if !(is_fifo_script && has_reported_fifo_script) {
                let what = "is disabled, because it has no user to run as; set `script_user`";
                context.adjusted(script.command.position, script.keyword, what);
            }
            has_reported_fifo_script |= is_fifo_script;
            continue;
        }

        let program = check_script(script, context);
        if !program.can_run {
            removed.push(script.keyword);
        }
        if program.is_started_by_keepalived && keepalived_checks(script.keyword, blocks, context) {
            first_used.get_or_insert(script.command.position);
        }
    }
    if let Some(position) = first_used.filter(|_| context.host.is_real() && !global.model.script_security) {
        context.problems.add(position, ProblemKind::NoScriptSecurity);
    }

    global.model.process.startup = timed_script(global, "startup_script", global.startup_timeout, &removed);
    global.model.process.shutdown =
        timed_script(global, "shutdown_script", global.shutdown_timeout, &removed);
    disable(global, &removed);
}

/// The result of checking a script's program.
struct ProgramCheck {
    can_run: bool,
    /// keepalived also tries to start some programs that cannot run.
    is_started_by_keepalived: bool,
}

/// Reports the problems of a script's program and of its content.
fn check_script(script: &GlobalScript, context: &mut Context<'_>) -> ProgramCheck {
    let Located { value: command, position } = &script.command;
    match check_program(command, context) {
        Ok(()) => {
            script_content::check(command, *position, context);
            ProgramCheck { can_run: true, is_started_by_keepalived: true }
        }
        Err((path, why)) => {
            context.problems.add(*position, ProblemKind::Script { path, why: why.to_string(), noted: true });
            ProgramCheck { can_run: false, is_started_by_keepalived: keepalived_tries(&why) }
        }
    }
}

/// Returns the first script of `keyword`, which is the one that keepalived uses, unless it is among the `removed`.
fn timed_script(
    global: &GlobalDraft,
    keyword: &str,
    timeout: Option<Duration>,
    removed: &[&str],
) -> Option<TimedCommand> {
    if removed.contains(&keyword) {
        return None;
    }
    let script = global.scripts.iter().find(|script| script.keyword == keyword)?;
    Some(TimedCommand {
        command: script.command.value.clone(),
        timeout: timeout.unwrap_or(TimedCommand::TIMEOUT),
    })
}

/// Whether a script has no user to run as, because `script_user` names an unknown one or none is configured.
fn lacks_user(script: &GlobalScript, global: &GlobalDraft, context: &Context<'_>) -> bool {
    let needs_unknown_user = global.unknown_script_user.is_some() && script.command.value.account.is_none();
    needs_unknown_user || has_no_user(script, global, context)
}

/// Whether `enable_script_security` forbids a global script, because no user is configured for it.
pub(super) fn has_no_user(script: &GlobalScript, global: &GlobalDraft, context: &Context<'_>) -> bool {
    // Only keepalived's own keywords ignore a `script_user` that follows them.
    let has_later_user = script.keyword == "notify_alert" && global.model.script_user.is_some();
    script.lacks_user && !has_later_user && !context.host.account(Identity::DEFAULT_USER, None)
}

/// Removes the notify scripts that `keywords` configure.
pub(super) fn disable(global: &mut GlobalDraft, keywords: &[&str]) {
    global.notify.alert.take_if(|_| keywords.contains(&"notify_alert"));
    global.notify.fifo.reader.take_if(|_| keywords.contains(&"notify_fifo_script"));
    global.notify.vrrp_fifo.reader.take_if(|_| keywords.contains(&"vrrp_notify_fifo_script"));
    global.notify.lvs_fifo.reader.take_if(|_| keywords.contains(&"lvs_notify_fifo_script"));
}

/// Whether keepalived would check the permissions of the script that `keyword` configures. It checks a notify FIFO
/// script only if the VRRP or checker process that uses the FIFO runs, and all other scripts always.
fn keepalived_checks(keyword: &str, blocks: ConfiguredBlocks, context: &Context<'_>) -> bool {
    let runs_vrrp = blocks.instances && !context.interface_missing;
    match keyword {
        "notify_fifo_script" => runs_vrrp || blocks.virtual_servers,
        "vrrp_notify_fifo_script" => runs_vrrp,
        "lvs_notify_fifo_script" => blocks.virtual_servers,
        _ => true,
    }
}
