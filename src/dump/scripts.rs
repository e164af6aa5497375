//! Formats scripts and the accounts that they run as, for the dumps.

use vrrpd_model::config::{Account, Command, Model};
use vrrpd_sys::script::{Identity, ScriptPermissions};

/// Resolves the programs and accounts of a configuration's scripts. Lookups can block on name services.
pub(super) struct Scripts {
    permissions: ScriptPermissions,
}

impl Scripts {
    pub(super) fn new(model: &Model) -> Self {
        Self { permissions: ScriptPermissions::of(model) }
    }

    /// Formats a command and its account, such as `'/bin/x' 'y', uid:gid 0:0`. Returns `None` if the command
    /// is disabled.
    pub(super) fn command(&mut self, command: &Command) -> Option<String> {
        let arguments = self.command_line(command)?;
        let file = self.executed(command).map(|file| format!("{file}, params = ")).unwrap_or_default();
        let identity = &self.permissions.get(command).ok()?.identity;
        Some(format!("{file}{arguments}, uid:gid {}", ids(identity)))
    }

    /// Returns the file that is executed for a script, if that differs from the script's configured path, as
    /// it does for a symlink.
    pub(super) fn executed(&mut self, command: &Command) -> Option<String> {
        let permission = self.permissions.get(command).ok()?;
        (permission.program != permission.called).then(|| permission.program.display().to_string())
    }

    /// Formats the command line with each argument in quotes, and the program as its full path.
    pub(super) fn command_line(&mut self, command: &Command) -> Option<String> {
        let program = self.permissions.get(command).ok()?.called.display().to_string();
        let rest = command.argv.iter().skip(1).map(String::as_str);
        let arguments = std::iter::once(program.as_str()).chain(rest).map(|argument| format!("'{argument}'"));
        Some(arguments.collect::<Vec<_>>().join(" "))
    }

    /// Formats the `uid:gid` of `account`, or of the default script user if it is `None`.
    pub(super) fn account(&self, account: Option<&Account>) -> String {
        let identity = self.permissions.owner(account);
        identity.map_or_else(|error| error.to_string(), |identity| ids(&identity))
    }
}

fn ids(identity: &Identity) -> String {
    format!("{}:{}", identity.uid, identity.gid)
}
