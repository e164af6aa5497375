//! Scripts against the host: there, executable, and safe to run as root.

use vrrpd_host::BadProgram;
use vrrpd_model::config::{Command, Test, VrrpScript};

use crate::context::Context;
use crate::draft::{GlobalDraft, Hook, HookDrafts, Located};
use crate::fault::Fault;
use crate::text::Position;

/// The account that keepalived takes by itself for scripts.
pub(super) const DEFAULT_USER: &str = "keepalived_script";

/// The scripts that can run; hooks that cannot are taken out of their instances and groups.
pub(super) fn complete(
    scripts: Vec<Located<VrrpScript>>,
    hooks: Vec<&mut HookDrafts>,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> Vec<VrrpScript> {
    let secure = global.model.script_security;
    let (mut used, anybody) = (None, !hooks.is_empty());
    let mut kept = Vec::with_capacity(scripts.len());
    for Located { value: mut script, place } in scripts {
        let verdict = runs(&script, place, global, context);
        if matches!(script.test, Test::Run(_)) && verdict.as_ref().map_or_else(is_tried, |()| true) {
            used.get_or_insert(place);
        }
        if verdict.is_err() {
            continue;
        }
        script.unproven |= left_out_by_keepalived(&script, place, global, context);
        kept.push(script);
    }
    let mut nobody_told = false;
    for hook in hooks.into_iter().flat_map(HookDrafts::all) {
        let kept = keep_hook(hook, global, &mut nobody_told, context);
        used = used.or(kept);
    }
    let looked_at = context.host.is_real() && !context.interface_missing && anybody;
    if let Some(place) = used.filter(|_| looked_at && !secure) {
        context.problems.add(place, Fault::NoScriptSecurity);
    }
    kept
}

/// Whether keepalived counts a script that cannot run among those that do, and finds out when it should.
pub(super) fn is_tried(why: &Option<BadProgram>) -> bool {
    matches!(why, Some(BadProgram::NotExecutable | BadProgram::NotAFile))
}

/// Whether a check can run; reports why not, and answers what is wrong with its program.
fn runs(
    script: &VrrpScript,
    place: Position,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> Result<(), Option<BadProgram>> {
    let command = match &script.test {
        Test::Readable(_) => return Ok(()),
        Test::Run(command) => command,
    };
    let secure = global.model.script_security;
    if nobody_runs(command, global, context) {
        let what =
            format!("`{}` has no user to run as and is left out: name one in `script_user`", script.name);
        context.problems.add(place, Fault::Adjusted { keyword: "vrrp_script", what });
        return Err(None);
    }
    program(command, secure, context).map_err(|(path, why)| {
        let noted = why == BadProgram::NotExecutable;
        context.problems.add(place, Fault::Script { path, why: why.to_string(), noted });
        Some(why)
    })
}

/// A check that has never run comes to life when vrrpd takes keepalived's place. Where it always fails no node would serve
/// from that day on, so it counts from its first success on.
fn left_out_by_keepalived(
    script: &VrrpScript,
    place: Position,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> bool {
    let Test::Run(command) = &script.test else { return false };
    let Some(why) = disabled_by_keepalived(command, global, context) else { return false };
    let what = format!("`{}` counts from its first success on: keepalived {why}", script.name);
    context.problems.add(place, Fault::Remark { keyword: "vrrp_script", what });
    true
}

/// Why keepalived would disable a check with this command although vrrpd can run it, and what to write instead.
pub(super) fn disabled_by_keepalived(
    command: &Command,
    global: &GlobalDraft,
    context: &Context<'_>,
) -> Option<String> {
    let default = context.host.account(DEFAULT_USER, None).then_some(DEFAULT_USER);
    let named = command.account.as_ref().or(global.model.script_user.as_ref());
    let user = named.map(|account| account.user.as_str()).or(default);
    context.host.left_out(command.argv.first()?, user)
}

pub(super) fn program(
    command: &Command,
    secure: bool,
    context: &Context<'_>,
) -> Result<(), (String, BadProgram)> {
    let Some(name) = command.argv.first() else { return Ok(()) };
    context.host.program(name, secure).map_err(|why| (name.clone(), why))
}

/// Takes a hook out when it cannot run; answers where one stands that can, or that keepalived tries all the same.
fn keep_hook(
    hook: &mut Hook,
    global: &GlobalDraft,
    nobody_told: &mut bool,
    context: &mut Context<'_>,
) -> Option<Position> {
    let Located { value: command, place } = hook.as_deref()?;
    let (place, mut tried) = (*place, false);
    let fault = match program(command, global.model.script_security, context) {
        // Whether it is there or not.
        _ if nobody_runs(command, global, context) => {
            let what = "hooks have no user to run as and are left out: name one in `script_user`".to_owned();
            // keepalived says it once.
            (!std::mem::replace(nobody_told, true)).then_some(Fault::Adjusted { keyword: "notify", what })
        }
        Ok(()) => return Some(place),
        Err((path, why)) => {
            let fault = Fault::Script { path, why: why.to_string(), noted: true };
            tried = is_tried(&Some(why));
            Some(fault)
        }
    };
    fault.into_iter().for_each(|fault| context.problems.add(place, fault));
    *hook = None;
    tried.then_some(place)
}

/// Under `enable_script_security` nothing runs as root only because nobody else was named; and never because the one who
/// was named is unknown.
pub(super) fn nobody_runs(command: &Command, global: &GlobalDraft, context: &Context<'_>) -> bool {
    let nobody_named = || {
        let unnamed = global.model.script_security && global.model.script_user.is_none();
        unnamed && !context.host.account(DEFAULT_USER, None)
    };
    command.account.is_none() && (global.unknown_script_user.is_some() || nobody_named())
}
