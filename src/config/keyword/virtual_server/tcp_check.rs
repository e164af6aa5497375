//! The `TCP_CHECK` and `PING_CHECK` blocks, which have only the common timing and connection keywords.

use vrrpd_model::config::virtual_server::{Checker, PingCheck, RealServer, TcpCheck};

use super::checker::{Draft, reachable};
use crate::context::Context;
use crate::keyword::table::Table;
use crate::tree::Statement;

pub(super) static TCP_CHECK: Table<Draft<()>> =
    Table::new("virtual_server/real_server/TCP_CHECK", &[]).sharing(&[&Draft::CONNECTION, &Draft::SCHEDULE]);

pub(super) static PING_CHECK: Table<Draft<()>> =
    Table::new("virtual_server/real_server/PING_CHECK", &[]).sharing(&[&Draft::CONNECTION, &Draft::SCHEDULE]);

pub(super) fn tcp(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let Draft { schedule, connection, check: (), server: _ } =
        Draft::parse(&TCP_CHECK, Some(server.address), statement, context);
    if reachable(&connection, server.address, "TCP_CHECK", statement, context) {
        server.checkers.push(Checker::Tcp(TcpCheck { schedule, connection }));
    }
}

pub(super) fn ping(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let Draft { schedule, connection, check: (), server: _ } =
        Draft::parse(&PING_CHECK, Some(server.address), statement, context);
    if reachable(&connection, server.address, "PING_CHECK", statement, context) {
        server.checkers.push(Checker::Ping(PingCheck { schedule, connection }));
    }
}
