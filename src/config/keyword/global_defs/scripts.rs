//! The scripts of `global_defs`: startup and shutdown scripts, and scripts that read the notify FIFOs.

use vrrpd_model::config::Command;

use crate::draft::{GlobalDraft, GlobalScript, Located};

/// Records a global script for validation after the whole configuration has been read.
pub(super) fn remember(
    draft: &mut GlobalDraft,
    keyword: &'static str,
    command: Option<Box<Located<Command>>>,
) {
    let Some(command) = command.map(|command| *command) else { return };
    let unnamed = command.value.account.is_none() && draft.model.script_user.is_none();
    let lacks_user = draft.model.script_security && unnamed;
    draft.scripts.push(GlobalScript { keyword, command, lacks_user });
}
