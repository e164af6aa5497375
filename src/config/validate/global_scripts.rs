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
    let mut reported_no_user = false;
    let mut removed = Vec::new();
    let mut used = None;
    for script in &global.scripts {
        let position = script.command.position;
        let unknown = global.unknown_script_user.is_some() && script.command.value.account.is_none();
        if unknown || has_no_user(script, global, context) {
            removed.push(script.keyword);
            // keepalived reports this problem only once for all FIFO scripts.
            if !script.keyword.ends_with("fifo_script") || !std::mem::replace(&mut reported_no_user, true) {
                let what = "is disabled, because it has no user to run as; set `script_user`";
                context.adjusted(position, script.keyword, what);
            }
            continue;
        }
        let tried = match check_program(&script.command.value, context) {
            Ok(()) => {
                script_content::check(&script.command.value, position, context);
                true
            }
            Err((path, why)) => {
                removed.push(script.keyword);
                let problem = ProblemKind::Script { path, why: why.to_string(), noted: true };
                context.problems.add(position, problem);
                // keepalived still tries to start such a script.
                keepalived_tries(&why)
            }
        };
        if tried && keepalived_checks(script.keyword, blocks, context) {
            used.get_or_insert(position);
        }
    }
    if let Some(position) = used.filter(|_| context.host.is_real() && !global.model.script_security) {
        context.problems.add(position, ProblemKind::NoScriptSecurity);
    }
    let keeps = |keyword| !removed.contains(&keyword);
    let timed = |keyword, timeout: Option<Duration>| {
        let timeout = timeout.unwrap_or(TimedCommand::TIMEOUT);
        // keepalived uses the first occurrence.
        let script = global.scripts.iter().find(|script| script.keyword == keyword && keeps(keyword));
        script.map(|script| TimedCommand { command: script.command.value.clone(), timeout })
    };
    global.model.process.startup = timed("startup_script", global.startup_timeout);
    global.model.process.shutdown = timed("shutdown_script", global.shutdown_timeout);
    disable(global, &removed);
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
