//! The `SMTP_CHECK` block and its deprecated `host` blocks.

use vrrpd_model::config::virtual_server::{Checker, Connection, RealServer, Schedule, SmtpCheck};

use super::checker::{Draft, Parts, reachable};
use super::shared::{Rows, set_string};
use crate::context::Context;
use crate::draft::Seen;
use crate::keyword::table::{Keyword, Table};
use crate::problem_kind::ProblemKind;
use crate::tree::Statement;

type Row = Keyword<Draft<SmtpCheck>>;

/// The keywords of the `SMTP_CHECK` block.
pub(super) static SMTP_CHECK: Table<Draft<SmtpCheck>> = Table::new(
    "virtual_server/real_server/SMTP_CHECK",
    &[
        Row::words("helo_name", "<name>", |d, l| set_string(&mut d.check.helo_name, l)).bare_is_error(),
        Row::opens("host", "{ ... }", &HOST, host),
    ],
)
.sharing(&[&Rows::<Draft<SmtpCheck>>::CONNECTION, &Rows::<Draft<SmtpCheck>>::SCHEDULE]);

/// The keywords of the `host` block in `SMTP_CHECK`.
pub(super) static HOST: Table<Draft<SmtpCheck>> =
    Table::new("virtual_server/real_server/SMTP_CHECK/host", &[])
        .sharing(&[&Rows::<Draft<SmtpCheck>>::CONNECTION, &Rows::<Draft<SmtpCheck>>::SCHEDULE]);

impl Parts for SmtpCheck {
    fn parts(&mut self) -> (&mut Schedule, &mut Connection) {
        (&mut self.schedule, &mut self.connection)
    }
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = Draft::<SmtpCheck>::new(None);
    SMTP_CHECK.apply(statement.children(), &mut draft, &mut Seen::new(), context);
    let checks = if draft.hosts.is_empty() { vec![draft.check] } else { draft.hosts };
    for check in checks {
        if reachable(&check.connection, server.address, "SMTP_CHECK", statement, context) {
            server.checkers.push(Checker::Smtp(check));
        }
    }
}

/// Parses a `host` block, which inherits the settings that precede it.
fn host(draft: &mut Draft<SmtpCheck>, statement: &Statement, context: &mut Context<'_>) {
    let what = "is deprecated: write one `SMTP_CHECK` for each host".to_owned();
    context.problems.add(statement.position(), ProblemKind::Remark { keyword: "host", what });
    let mut host = Draft { server: None, check: draft.check.clone(), hosts: Vec::new() };
    HOST.apply(statement.children(), &mut host, &mut Seen::new(), context);
    draft.hosts.push(host.check);
}
