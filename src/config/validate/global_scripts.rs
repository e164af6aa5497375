//! Validates the scripts of `global_defs` against the host.

use vrrpd_model::config::TimedCommand;

use super::scripts::{DEFAULT_USER, check_program, keepalived_tries};
use crate::context::Context;
use crate::draft::{GlobalDraft, GlobalScript, Located};
use crate::problem_kind::ProblemKind;

/// Which kinds of block the configuration contains. This determines whether keepalived checks a FIFO script.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConfiguredBlocks {
    pub(super) instances: bool,
    pub(super) virtual_servers: bool,
}

/// The keepalived process that runs a script of `global_defs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Runner {
    /// keepalived's parent process runs the script, regardless of the rest of the configuration.
    Daemon,
    /// keepalived's VRRP process, its checker process or both run the script, which reads a notify FIFO.
    Readers { instances: bool, virtual_servers: bool },
}

impl Runner {
    fn of(script: &GlobalScript) -> Self {
        match script.keyword {
            "notify_fifo_script" => Self::Readers { instances: true, virtual_servers: true },
            "vrrp_notify_fifo_script" => Self::Readers { instances: true, virtual_servers: false },
            "lvs_notify_fifo_script" => Self::Readers { instances: false, virtual_servers: true },
            _ => Self::Daemon,
        }
    }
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
        if unknown || script.lacks_user && !context.host.account(DEFAULT_USER, None) {
            removed.push(script.keyword);
            // keepalived reports this problem only once for all FIFO scripts.
            if Runner::of(script) == Runner::Daemon || !std::mem::replace(&mut reported_no_user, true) {
                let what = "has no user to run as and is left out: name one in `script_user`".to_owned();
                context.problems.add(position, ProblemKind::Adjusted { keyword: script.keyword, what });
            }
            continue;
        }
        let tried = match check_program(&script.command.value, global.model.script_security, context) {
            Ok(()) => true,
            Err((path, why)) => {
                removed.push(script.keyword);
                let problem = ProblemKind::Script { path, why: why.to_string(), noted: true };
                context.problems.add(position, problem);
                // keepalived still tries to start such a script.
                keepalived_tries(&Some(why))
            }
        };
        if tried && keepalived_checks(script, blocks, context) {
            used.get_or_insert(position);
        }
    }
    if let Some(position) = used.filter(|_| context.host.is_real() && !global.model.script_security) {
        context.problems.add(position, ProblemKind::NoScriptSecurity);
    }
    let keeps = |keyword| !removed.contains(&keyword);
    let timed = |keyword, timeout| {
        // keepalived uses the first occurrence.
        let script = global.scripts.iter().find(|script| script.keyword == keyword && keeps(keyword));
        script.map(|script| TimedCommand { command: script.command.value.clone(), timeout })
    };
    let startup = timed("startup_script", global.startup_timeout);
    let shutdown = timed("shutdown_script", global.shutdown_timeout);
    global.model.process.startup = startup;
    global.model.process.shutdown = shutdown;
    global.notify.fifo.reader.take_if(|_| !keeps("notify_fifo_script"));
    global.notify.vrrp_fifo.reader.take_if(|_| !keeps("vrrp_notify_fifo_script"));
    global.notify.lvs_fifo.reader.take_if(|_| !keeps("lvs_notify_fifo_script"));
}

/// Whether keepalived gets as far as checking the script's permissions.
fn keepalived_checks(script: &GlobalScript, blocks: ConfiguredBlocks, context: &Context<'_>) -> bool {
    match Runner::of(script) {
        Runner::Daemon => true,
        Runner::Readers { instances, virtual_servers } => {
            (instances && blocks.instances && !context.interface_missing)
                || (virtual_servers && blocks.virtual_servers)
        }
    }
}
