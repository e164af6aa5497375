//! The `MISC_CHECK` block: a health check that runs a program.

use std::time::Duration;

use vrrpd_model::config::virtual_server::{Checker, MiscCheck, RealServer};
use vrrpd_model::config::{Account, Command};

use super::checker::Draft;
use crate::context::Context;
use crate::keyword::check_command;
use crate::keyword::line::{Line, LineResult};
use crate::keyword::table::{Keyword, Table};
use crate::source::KEEPALIVED_MAX_LINE;
use crate::tree::Statement;

type Row = Keyword<Draft<MiscDraft>>;

pub(super) static MISC_CHECK: Table<Draft<MiscDraft>> = Table::new(
    "virtual_server/real_server/MISC_CHECK",
    &[
        Row::check_command("misc_path", path).bare_is_error(),
        Row::words("misc_timeout", "<0-4294>", |d, l| {
            let seconds: u32 = l.number(0, 4294)?;
            d.check.timeout = (seconds > 0).then(|| Duration::from_secs(seconds.into()));
            Ok(())
        }),
        Row::flag("misc_dynamic", |d| d.check.dynamic = true),
        Row::words("user", "<user> [<group>]", user).bare_is_error(),
    ],
)
.sharing(&[&Draft::SCHEDULE]);

/// A `MISC_CHECK` block that is being parsed.
#[derive(Default)]
pub(super) struct MiscDraft {
    command: Option<Command>,
    account: Option<Account>,
    unknown_user: bool,
    timeout: Option<Duration>,
    dynamic: bool,
    /// Whether the `misc_path` line is too long for keepalived, which then drops the health check.
    is_too_long: bool,
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let Draft { schedule, check, connection: _, server: _ } =
        Draft::parse(&MISC_CHECK, None, statement, context);
    let MiscDraft { command, account, unknown_user, timeout, dynamic, is_too_long: unproven } = check;
    let Some(command) = command else {
        return context.adjusted(statement.position(), "MISC_CHECK", "has no `misc_path` and is ignored");
    };
    if !unknown_user {
        let command = Command { account, ..command };
        server.checkers.push(Checker::Misc(MiscCheck { schedule, command, timeout, dynamic, unproven }));
    }
}

/// Parses `misc_path`.
fn path(draft: &mut Draft<MiscDraft>, line: &mut Line<'_, '_>) -> LineResult {
    let made = line.command()?;
    check_command::examine(line);
    draft.check.is_too_long = line.rest().len() > KEEPALIVED_MAX_LINE;
    draft.check.command = made;
    Ok(())
}

fn user(draft: &mut Draft<MiscDraft>, line: &mut Line<'_, '_>) -> LineResult {
    line.first()?;
    let account = line.account("the health check is").inspect_err(|_| draft.check.unknown_user = true)?;
    draft.check.account = Some(account);
    Ok(())
}
