//! Scripts of `global_defs`: before and after everything else, and those that read FIFOs.

use vrrpd_model::config::Command;

use crate::draft::{GlobalDraft, GlobalScript, Located};

/// Remembers a script, to be judged when everything has been read.
pub(super) fn remember(
    draft: &mut GlobalDraft,
    keyword: &'static str,
    command: Option<Box<Located<Command>>>,
) {
    let Some(command) = command.map(|command| *command) else { return };
    let unnamed = command.value.account.is_none() && draft.model.script_user.is_none();
    let nobody = draft.model.script_security && unnamed;
    draft.scripts.push(GlobalScript { keyword, command, nobody });
}
