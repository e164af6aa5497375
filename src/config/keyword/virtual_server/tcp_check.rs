//! The `TCP_CHECK` and `PING_CHECK` blocks, which have only the common timing and connection keywords.

use vrrpd_model::config::virtual_server::{Checker, Connection, PingCheck, RealServer, Schedule, TcpCheck};

use super::checker::{Draft, Parts, reachable};
use super::shared::Rows;
use crate::context::Context;
use crate::draft::Seen;
use crate::keyword::table::Table;
use crate::tree::Statement;

/// The keywords of the `TCP_CHECK` block.
pub(super) static TCP_CHECK: Table<Draft<TcpCheck>> = Table::new("virtual_server/real_server/TCP_CHECK", &[])
    .sharing(&[&Rows::<Draft<TcpCheck>>::CONNECTION, &Rows::<Draft<TcpCheck>>::SCHEDULE]);

/// The keywords of the `PING_CHECK` block.
pub(super) static PING_CHECK: Table<Draft<PingCheck>> =
    Table::new("virtual_server/real_server/PING_CHECK", &[])
        .sharing(&[&Rows::<Draft<PingCheck>>::CONNECTION, &Rows::<Draft<PingCheck>>::SCHEDULE]);

impl Parts for TcpCheck {
    fn parts(&mut self) -> (&mut Schedule, &mut Connection) {
        (&mut self.schedule, &mut self.connection)
    }
}

impl Parts for PingCheck {
    fn parts(&mut self) -> (&mut Schedule, &mut Connection) {
        (&mut self.schedule, &mut self.connection)
    }
}

pub(super) fn tcp(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = Draft::new(Some(server.address));
    TCP_CHECK.apply(statement.children(), &mut draft, &mut Seen::new(), context);
    if reachable(&draft.check.connection, server.address, "TCP_CHECK", statement, context) {
        server.checkers.push(Checker::Tcp(draft.check));
    }
}

pub(super) fn ping(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = Draft::new(Some(server.address));
    PING_CHECK.apply(statement.children(), &mut draft, &mut Seen::new(), context);
    if reachable(&draft.check.connection, server.address, "PING_CHECK", statement, context) {
        server.checkers.push(Checker::Ping(draft.check));
    }
}
