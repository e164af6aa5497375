//! The `MISC_CHECK` block: a health check that runs a program.

use std::time::Duration;

use vrrpd_model::config::virtual_server::{Checker, MiscCheck, RealServer, Schedule};
use vrrpd_model::config::{Account, Command};

use super::checker::Scheduled;
use super::shared::Rows;
use crate::context::Context;
use crate::draft::Seen;
use crate::keyword::line::{Line, LineResult, expected};
use crate::keyword::script::{Lexed, command};
use crate::keyword::table::{Keyword, Table};
use crate::problem_kind::ProblemKind;
use crate::source::KEEPALIVED_MAX_LINE;
use crate::tree::Statement;

type Row = Keyword<MiscDraft>;

/// The keywords of the `MISC_CHECK` block.
pub(super) static MISC_CHECK: Table<MiscDraft> = Table::new(
    "virtual_server/real_server/MISC_CHECK",
    &[
        Row::words("misc_path", "<command>", path).bare_is_error(),
        Row::words("misc_timeout", "<0-4294>", |d, l| {
            let seconds: u32 = l.number(0, 4294)?;
            d.timeout = (seconds > 0).then(|| Duration::from_secs(seconds.into()));
            Ok(())
        }),
        Row::flag("misc_dynamic", |d| d.dynamic = true),
        Row::words("user", "<user> [<group>]", user).bare_is_error(),
    ],
)
.sharing(&[&Rows::<MiscDraft>::SCHEDULE]);

/// A `MISC_CHECK` block that is being parsed.
#[derive(Default)]
pub(super) struct MiscDraft {
    schedule: Schedule,
    command: Option<Command>,
    account: Option<Account>,
    unknown_user: bool,
    timeout: Option<Duration>,
    dynamic: bool,
    /// keepalived cannot read a `misc_path` line of this length, and drops the check.
    is_too_long: bool,
}

impl Scheduled for MiscDraft {
    fn schedule(&mut self) -> &mut Schedule {
        &mut self.schedule
    }
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = MiscDraft::default();
    MISC_CHECK.apply(statement.children(), &mut draft, &mut Seen::new(), context);
    let MiscDraft { schedule, command, account, unknown_user, timeout, dynamic, is_too_long } = draft;
    let Some(command) = command else {
        let what = "has no `misc_path` and is left out".to_owned();
        return context
            .problems
            .add(statement.position(), ProblemKind::Adjusted { keyword: "MISC_CHECK", what });
    };
    if !unknown_user {
        let command = Command { account, ..command };
        server.checkers.push(Checker::Misc(MiscCheck {
            schedule,
            command,
            timeout,
            dynamic,
            unproven: is_too_long,
        }));
    }
}

/// Parses `misc_path`. The command is one word, so unquoted arguments are dropped.
fn path(draft: &mut MiscDraft, line: &mut Line<'_, '_>) -> LineResult {
    let rest = line.rest();
    let Lexed::Words(made) = command(rest) else {
        return Err(expected(rest, "a command with its quotes closed"));
    };
    line.warn_of_shell_syntax("misc_path");
    draft.is_too_long = line.rest().len() > KEEPALIVED_MAX_LINE;
    draft.command = made.map(|command| Command { account: None, ..command });
    Ok(())
}

fn user(draft: &mut MiscDraft, line: &mut Line<'_, '_>) -> LineResult {
    line.first()?;
    match line.account("the check is") {
        Ok(account) => draft.account = Some(account),
        Err(unknown) => {
            draft.unknown_user = true;
            return Err(unknown);
        }
    }
    Ok(())
}
