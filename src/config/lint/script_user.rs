//! The lint for scripts that `enable_script_security` leaves without a user.

use vrrpd_host::Identity;
use vrrpd_model::config::{Command, Model, Test};

use super::Finding;

pub(super) fn lint(model: &Model) -> Option<Finding> {
    if !model.global.script_security || model.global.script_user.is_some() {
        return None;
    }
    commands(model).into_iter().find(|command| command.account.is_none())?;

    let text = format!(
        "with `enable_script_security` and no `script_user`, scripts without their own user are disabled unless the \
         node has the user `{}`; add `script_user USER` above this line",
        Identity::DEFAULT_USER
    );
    let (block, keyword) = ("global_defs", "enable_script_security");
    Some(Finding { code: "no-script-user", block, name: String::new(), keyword, text })
}

/// Returns the health checks and notify scripts.
fn commands(model: &Model) -> Vec<&Command> {
    let mut commands = Vec::new();
    for script in &model.scripts {
        if let Test::Run(command) = &script.test {
            commands.push(command);
        }
    }
    for instance in &model.instances {
        commands.extend(instance.notify.commands());
    }
    for group in &model.sync_groups {
        commands.extend(group.notify.commands());
    }
    for server in &model.virtual_servers {
        commands.extend(server.commands());
    }
    commands
}
