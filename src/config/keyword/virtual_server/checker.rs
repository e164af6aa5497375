//! The timing and connection keywords that health checks have in common.

use std::net::IpAddr;

use vrrpd_model::config::virtual_server::{Connection, Schedule};
use vrrpd_model::units::{Family, IfName};

use super::shared::{delay, period, timeout};
use crate::context::Context;
use crate::keyword::line::{Line, LineResult, Rejected, U32, expected, plain_address};
use crate::keyword::table::{Keyword, Table};
use crate::tree::Statement;

/// A health check block that is being parsed.
#[derive(Default)]
pub(super) struct Draft<C> {
    /// The real server's address, whose family `bindto` must match if there is no `connect_ip`. `None` skips
    /// that check.
    pub(super) server: Option<IpAddr>,
    pub(super) schedule: Schedule,
    pub(super) connection: Connection,
    /// The settings that are specific to the type of health check.
    pub(super) check: C,
}

impl<C: Default> Draft<C> {
    /// Parses the health check block that follows `statement`, for the real server at `server`.
    pub(super) fn parse(
        table: &'static Table<Self>,
        server: Option<IpAddr>,
        statement: &Statement,
        context: &mut Context<'_>,
    ) -> Self {
        let mut draft = Self { server, ..Self::default() };
        table.parse(statement, &mut draft, context);
        draft
    }
}

impl<C: 'static> Draft<C> {
    /// The timing keywords of periodic health checks.
    pub(super) const SCHEDULE: [Keyword<Self>; 6] = [
        Keyword::number("retry", "<0-4294967295>", 0..=U32, |d, n| d.schedule.retry = Some(n)),
        Keyword::seconds("delay_before_retry", delay, |d, time| d.schedule.delay_before_retry = Some(time)),
        Keyword::seconds("warmup", delay, |d, time| d.schedule.warmup = Some(time)),
        Keyword::seconds("delay_loop", period, |d, time| d.schedule.delay_loop = Some(time)),
        Keyword::boolean("alpha", |d, yes| d.schedule.alpha = Some(yes)),
        Keyword::boolean("log_all_failures", |d, yes| d.schedule.log_all_failures = Some(yes)),
    ];

    /// The connection keywords of network health checks.
    pub(super) const CONNECTION: [Keyword<Self>; 7] = [
        Keyword::words("connect_ip", "<address>", connect_ip),
        Keyword::words("connect_port", "<1-65535>", |d, l| {
            d.connection.port = Some(l.number(1, 65_535)?);
            Ok(())
        }),
        Keyword::words("bindto", "<address>", bindto),
        Keyword::words("bind_port", "<1-65535>", |d, l| {
            d.connection.source_port = Some(l.number(1, 65_535)?);
            Ok(())
        }),
        Keyword::words("bind_if", "<interface>", |d, l| {
            let word = l.first()?;
            d.connection.interface = IfName::new(word);
            let bad = !word.is_empty() && d.connection.interface.is_none();
            if bad { Err(expected(word, "an interface name of at most 15 characters")) } else { Ok(()) }
        }),
        Keyword::seconds("connect_timeout", timeout, |d, time| d.connection.timeout = Some(time)),
        Keyword::number("fwmark", "<0-4294967295>", 0..=U32, |d, n| d.connection.fwmark = n),
    ];
}

fn connect_ip<C>(draft: &mut Draft<C>, line: &mut Line<'_, '_>) -> LineResult {
    let address = same_family_address(draft.connection.source, "bindto", line)?;
    draft.connection.address = Some(address);
    Ok(())
}

fn bindto<C>(draft: &mut Draft<C>, line: &mut Line<'_, '_>) -> LineResult {
    let target = draft.connection.address.or(draft.server);
    let source = same_family_address(target, "connect_ip", line)?;
    draft.connection.source = Some(source);
    Ok(())
}

/// Parses an address that must have the same family as `other`.
fn same_family_address(
    other: Option<IpAddr>,
    keyword: &str,
    line: &Line<'_, '_>,
) -> Result<IpAddr, Rejected> {
    let word = line.first()?;
    let address = plain_address(word)?;
    if other.is_some_and(|other| Family::of(other) != Family::of(address)) {
        return Err(expected(word, format!("an address of the same address family as `{keyword}`")));
    }
    Ok(address)
}

/// Whether a health check can reach its target: a link-local IPv6 target needs `bind_if`. Reports the problem
/// if not.
pub(super) fn reachable(
    connection: &Connection,
    server: IpAddr,
    keyword: &'static str,
    statement: &Statement,
    context: &mut Context<'_>,
) -> bool {
    let target = connection.address.unwrap_or(server);
    let is_link_local = matches!(target, IpAddr::V6(target) if target.is_unicast_link_local());
    if is_link_local && connection.interface.is_none() {
        let what = format!("needs `bind_if` to reach {target} and is ignored");
        context.adjusted(statement.position(), keyword, what);
        return false;
    }
    true
}
