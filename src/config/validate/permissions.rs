//! Checks that each script's user may run it, by the same rules that the daemon applies at startup.
//!
//! Scripts that no user could run, and scripts without a user, are reported later during validation.

use vrrpd_host::BadProgram;
use vrrpd_model::config::{Command, Test};

use super::global_scripts::{disable, has_no_user};
use super::scripts::lacks_user;
use crate::context::Context;
use crate::draft::{Draft, GlobalDraft, Located, NotifyDraft};
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Reports and removes the scripts that their user may not run.
pub(crate) fn check_script_permissions(draft: &mut Draft, context: &mut Context<'_>) {
    let Draft { global, scripts, instances, sync_groups, .. } = draft;
    scripts.retain(|script| match &script.value.test {
        Test::Run(command) => {
            let stays = is_kept(command, script.position, false, global, context);
            if !stays
                && let Some((why, program)) =
                    permission_error(command, global, context).zip(command.argv.first())
            {
                context.defined.omitted_scripts.add_unusable_program(&script.value.name, program, why);
            }
            stays
        }
        Test::Readable(_) | Test::Probes(_) | Test::Ranking(_) => true,
    });
    let of_groups = sync_groups.iter_mut().map(|group| &mut group.notify);
    let notify = instances.iter_mut().map(|instance| &mut instance.notify).chain(of_groups);
    for slot in notify.flat_map(NotifyDraft::all) {
        slot.take_if(|slot| !is_kept(&slot.value, slot.position, true, global, context));
    }
    let (mut global_scripts, mut removed) = (std::mem::take(&mut global.scripts), Vec::new());
    global_scripts.retain(|script| {
        let Located { value: command, position } = &script.command;
        let stays =
            has_no_user(script, global, context) || is_kept(command, *position, true, global, context);
        removed.extend((!stays).then_some(script.keyword));
        stays
    });
    global.scripts = global_scripts;
    disable(global, &removed);
}

/// Checks a script's permissions, and returns whether to keep the script in the configuration. `noted` means that
/// keepalived would only log a permission problem with this script.
fn is_kept(
    command: &Command,
    position: Position,
    noted: bool,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> bool {
    let Some(why) = permission_error(command, global, context) else { return true };
    // keepalived keeps such a script and only fails at run time.
    let is_kept_anyway = why == BadProgram::NotExecutable;
    let path = command.argv.first().cloned().unwrap_or_default();
    let noted = noted || is_kept_anyway;
    context.problems.add(position, ProblemKind::Script { path, why: why.to_string(), noted });
    is_kept_anyway
}

/// Returns why the command's user may not run a program that is otherwise usable.
fn permission_error(command: &Command, global: &GlobalDraft, context: &Context<'_>) -> Option<BadProgram> {
    let secure = global.model.script_security;
    let account = command.account.as_ref().or(global.model.script_user.as_ref());
    let program = command.argv.first()?;
    if lacks_user(command, global, context) || context.host.program(program).is_err() {
        return None;
    }
    let account = account.map(|account| (account.user.as_str(), account.group.as_deref()));
    context.host.may_run(account, program, secure).err()
}
