//! keepalived's dump formats for values that several kinds of object share.

use vrrpd::config::model::{Account, Command, Model};

use super::compare::Expected;

/// Returns the expectation that a dump field has exactly this value.
pub(super) fn one(value: impl ToString) -> Expected {
    Some(vec![value.to_string()])
}

/// Describes the expected state of a valueless field in a `.data` dump: present if `holds` is true, otherwise absent.
pub(super) fn flag(holds: bool) -> Expected {
    holds.then(Vec::new)
}

/// Returns the expectation that a dump field reads `enabled` or `disabled`.
pub(super) fn enabled(holds: bool) -> Expected {
    one(if holds { "enabled" } else { "disabled" })
}

/// Formats a script with its arguments and account: `'/bin/x' 'y', uid:gid 0:0`.
pub(super) fn command(command: &Command, model: &Model) -> String {
    let account = command.account.as_ref().or(model.global.script_user.as_ref());
    format!("{}, uid:gid {}", quoted_arguments(command), account.map_or("0:0".to_owned(), ids))
}

/// Quotes each argument, after resolving the program in `PATH`.
fn quoted_arguments(command: &Command) -> String {
    let mut argv = command.argv.clone();
    let found = std::env::var("PATH").ok().and_then(|path| {
        path.split(':')
            .map(|directory| format!("{directory}/{}", argv[0]))
            .find(|file| std::fs::metadata(file).is_ok())
    });
    if let Some(found) = found.filter(|_| !argv[0].contains('/')) {
        argv[0] = found;
    }
    argv.iter().map(|argument| format!("'{argument}'")).collect::<Vec<_>>().join(" ")
}

/// Formats an account as `uid:gid`.
fn ids(account: &Account) -> String {
    let user = nix::unistd::User::from_name(&account.user).unwrap().unwrap();
    let group = account.group.as_ref().map(|name| nix::unistd::Group::from_name(name).unwrap().unwrap().gid);
    format!("{}:{}", user.uid, group.unwrap_or(user.gid))
}
