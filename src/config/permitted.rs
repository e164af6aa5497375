//! Whether the user of each script may run it. A start decides by the same rules, in [`vrrpd_host`].
//!
//! What nobody could run, and scripts that have no user, are told when blocks are completed.

use vrrpd_host::{BadProgram, Identity};
use vrrpd_model::config::{Command, Test};

use super::Context;
use super::draft::{Draft, GlobalDraft, HookDrafts, Located};
use super::fault::Fault;
use super::text::Position;

/// Reports the scripts that a start would leave out because of who should run them, and takes them out.
pub(super) fn judge(draft: &mut Draft, context: &mut Context<'_>) {
    let Draft { global, scripts, instances, sync_groups, .. } = draft;
    scripts.retain(|script| match &script.value.test {
        Test::Run(command) => stays(command, script.place, false, global, context),
        Test::Readable(_) => true,
    });
    let of_groups = sync_groups.iter_mut().map(|group| &mut group.hooks);
    let hooks = instances.iter_mut().map(|instance| &mut instance.hooks).chain(of_groups);
    for hook in hooks.flat_map(HookDrafts::all) {
        hook.take_if(|hook| !stays(&hook.value, hook.place, true, global, context));
    }
    let (mut of_daemon, mut left_out) = (std::mem::take(&mut global.scripts), Vec::new());
    of_daemon.retain(|script| {
        let Located { value: command, place } = &script.command;
        let nobody = script.nobody && !context.host.account(Identity::DEFAULT_USER, None);
        let stays = nobody || stays(command, *place, true, global, context);
        left_out.extend((!stays).then_some(script.keyword));
        stays
    });
    global.scripts = of_daemon;
    global.notify.fifo.reader.take_if(|_| left_out.contains(&"notify_fifo_script"));
    global.notify.vrrp_fifo.reader.take_if(|_| left_out.contains(&"vrrp_notify_fifo_script"));
    global.notify.lvs_fifo.reader.take_if(|_| left_out.contains(&"lvs_notify_fifo_script"));
}

/// Whether a command is to be completed with the others; `noted` is whether keepalived only logs what is wrong with it.
fn stays(
    command: &Command,
    place: Position,
    noted: bool,
    global: &GlobalDraft,
    context: &mut Context<'_>,
) -> bool {
    let Some(why) = refusal(command, global, context) else { return true };
    // keepalived counts it among those that run, and finds out when it should.
    let counts = why == BadProgram::NotExecutable;
    let path = command.argv.first().cloned().unwrap_or_default();
    context.problems.add(place, Fault::Script { path, why: why.to_string(), noted: noted || counts });
    counts
}

/// Why its user may not run a command that others could.
fn refusal(command: &Command, global: &GlobalDraft, context: &Context<'_>) -> Option<BadProgram> {
    let secure = global.model.script_security;
    let account = command.account.as_ref().or(global.model.script_user.as_ref());
    let nobody_named = || secure && account.is_none() && !context.host.account(Identity::DEFAULT_USER, None);
    let unknown = command.account.is_none() && global.unknown_script_user.is_some();
    let program = command.argv.first()?;
    if unknown || nobody_named() || context.host.program(program, secure).is_err() {
        return None;
    }
    let account = account.map(|account| (account.user.as_str(), account.group.as_deref()));
    context.host.may_run(account, program, secure).err()
}
