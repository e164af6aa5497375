//! Commands in the configuration: track scripts and notify scripts.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::text::arguments_start;

/// A configured command line and the account to run it as.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Command {
    /// The program and its arguments. Never empty. A program name without `/` is searched in `PATH`.
    pub argv: Vec<String>,
    /// The configured user and group. `None` means the default script user.
    pub account: Option<Account>,
}

/// Shows only the program, because the arguments may be secret. A "program" such as `PASSWORD=x` is shortened.
impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let program = self.argv.first().map_or("", String::as_str);
        match arguments_start(program) {
            Some(start) => write!(f, "{}...", &program[..start]),
            None => f.write_str(program),
        }
    }
}

/// Omits the arguments, as `Display` does.
impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Command")
            .field("program", &self.to_string())
            .field("account", &self.account)
            .finish_non_exhaustive()
    }
}

/// The user and group that a script runs as, as written in the configuration. They are resolved on the host
/// later.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Account {
    /// User name or number.
    pub user: String,
    /// The script's Unix group as configured: `GROUP`, `:GROUP` or `:`. No name means the user's primary group.
    pub group: Option<String>,
}

impl Account {
    /// Whether the group starts with `:`, which requests the user's supplementary groups.
    pub fn requests_supplementary_groups(&self) -> bool {
        self.group.as_ref().is_some_and(|group| group.starts_with(':'))
    }
}

/// The notification settings of an instance or sync group. The scripts are boxed because most of them are
/// usually unset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotifyScripts {
    /// `notify_master`: runs on entering MASTER.
    pub master: Option<Box<Command>>,
    /// `notify_backup`: runs on entering BACKUP.
    pub backup: Option<Box<Command>>,
    /// `notify_fault`: runs on entering FAULT.
    pub fault: Option<Box<Command>>,
    /// `notify_stop`: runs at shutdown.
    pub stop: Option<Box<Command>>,
    /// The script of `notify_deleted`: runs when a reload removes the instance.
    pub deleted: Option<Box<Command>>,
    /// Whether `notify_deleted` is present. If so, a removed instance is reported as DELETED instead of
    /// FAULT.
    pub reports_deleted: bool,
    /// `notify`: runs at every state transition, with four arguments appended.
    pub every: Option<Box<Command>>,
    /// `notify_master_rx_lower_pri`: runs when the MASTER receives a lower-priority advert.
    pub master_rx_lower_pri: Option<Box<Command>>,
    /// `notify_alert`, or its default from `global_defs`: runs when another router's adverts conflict with
    /// this node's configuration or state.
    pub alert: Option<Box<Command>>,
    /// `notify_drain`: runs once in each drain, when the successor receives the new connections.
    pub drain: Option<Box<Command>>,
    /// `notify_priority_changes`, or its global default: write each change of the effective priority to the
    /// notify FIFOs.
    pub priority_changes: bool,
    /// `smtp_alert`, or its global default: send mail on state changes.
    pub smtp_alert: bool,
}

impl NotifyScripts {
    /// Whether a script runs when the instance or sync group enters MASTER.
    pub fn runs_on_master(&self) -> bool {
        self.master.is_some() || self.every.is_some()
    }

    /// Whether any script is configured, apart from `notify_drain`, which no state change runs by itself.
    pub fn has_any_except_drain(&self) -> bool {
        self.except_drain().next().is_some()
    }

    /// Iterates over the scripts that are configured.
    pub fn commands(&self) -> impl Iterator<Item = &Command> {
        self.except_drain().chain(self.drain.as_deref())
    }

    fn except_drain(&self) -> impl Iterator<Item = &Command> {
        let Self { master, backup, fault, stop, deleted, every, master_rx_lower_pri, alert, .. } = self;
        [master, backup, fault, stop, deleted, every, master_rx_lower_pri, alert]
            .into_iter()
            .filter_map(Option::as_deref)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_has_the_program_but_no_argument() {
        for argv in [&["/bin/check", "--password", "hunter2"][..], &["/bin/check --password hunter2"]] {
            let command =
                Command { argv: argv.iter().map(|word| (*word).to_owned()).collect(), account: None };
            let text = format!("{command:?} {command:#?}");
            assert!(text.contains("/bin/check") && !text.contains("hunter2"), "{text}");
        }
    }
}
