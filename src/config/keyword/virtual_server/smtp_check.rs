//! The `SMTP_CHECK` block and its deprecated `host` blocks.

use vrrpd_model::config::virtual_server::{Checker, RealServer, SmtpCheck};

use super::checker::{Draft, reachable};
use super::shared::set_string;
use crate::context::Context;
use crate::keyword::table::{Keyword, Table};
use crate::tree::Statement;

type Row = Keyword<Draft<SmtpDraft>>;

pub(super) static SMTP_CHECK: Table<Draft<SmtpDraft>> = Table::new(
    "virtual_server/real_server/SMTP_CHECK",
    &[
        Row::words("helo_name", "<name>", |d, l| set_string(&mut d.check.helo_name, l)).bare_is_error(),
        Row::opens("host", "{ ... }", &HOST, host),
    ],
)
.sharing(&[&Draft::CONNECTION, &Draft::SCHEDULE]);

/// The keywords of the `host` block in `SMTP_CHECK`.
pub(super) static HOST: Table<Draft<()>> = Table::new("virtual_server/real_server/SMTP_CHECK/host", &[])
    .sharing(&[&Draft::CONNECTION, &Draft::SCHEDULE]);

/// The settings that are specific to an `SMTP_CHECK` block that is being parsed.
#[derive(Default)]
pub(super) struct SmtpDraft {
    helo_name: Option<String>,
    /// One health check for each `host` block in the `SMTP_CHECK`.
    hosts: Vec<SmtpCheck>,
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let Draft { schedule, connection, check, server: _ } =
        Draft::parse(&SMTP_CHECK, None, statement, context);
    let SmtpDraft { helo_name, hosts } = check;
    let checks = if hosts.is_empty() { vec![SmtpCheck { schedule, connection, helo_name }] } else { hosts };
    for check in checks {
        if reachable(&check.connection, server.address, "SMTP_CHECK", statement, context) {
            server.checkers.push(Checker::Smtp(check));
        }
    }
}

/// Parses a `host` block in `SMTP_CHECK`. It inherits the settings that precede it in the enclosing block.
fn host(draft: &mut Draft<SmtpDraft>, statement: &Statement, context: &mut Context<'_>) {
    context.warn(statement.position(), "host", "is deprecated: use one `SMTP_CHECK` for each host");
    let (schedule, connection) = (draft.schedule.clone(), draft.connection.clone());
    let mut host = Draft { server: None, schedule, connection, check: () };
    HOST.parse(statement, &mut host, context);
    let helo_name = draft.check.helo_name.clone();
    draft.check.hosts.push(SmtpCheck { schedule: host.schedule, connection: host.connection, helo_name });
}
