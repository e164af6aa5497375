//! The timing and connection keywords that health checks have in common.

use std::net::IpAddr;

use vrrpd_model::config::virtual_server::{Connection, Schedule};
use vrrpd_model::units::{Family, IfName};

use super::shared::{Rows, U32, delay, period, timeout};
use crate::context::Context;
use crate::keyword::line::{Line, LineResult, Rejected, expected, plain_address};
use crate::keyword::table::Keyword;
use crate::problem_kind::ProblemKind;
use crate::tree::Statement;

/// A health check block that is being parsed.
pub(super) struct Draft<C> {
    /// The real server's address, whose family `bindto` must match if there is no `connect_ip`. `None` skips
    /// that check.
    pub(super) server: Option<IpAddr>,
    pub(super) check: C,
    /// The `host` blocks of an `SMTP_CHECK`. Each becomes a separate health check.
    pub(super) hosts: Vec<C>,
}

impl<C: Default> Draft<C> {
    pub(super) fn new(server: Option<IpAddr>) -> Self {
        Self { server, check: C::default(), hosts: Vec::new() }
    }
}

/// A partly parsed health check that has timing settings.
pub(super) trait Scheduled {
    fn schedule(&mut self) -> &mut Schedule;
}

/// A partly parsed health check that has connection settings.
pub(super) trait Connected: Scheduled {
    /// Returns the real server's address, if `bindto` must match its family.
    fn server(&self) -> Option<IpAddr>;
    fn connection(&mut self) -> &mut Connection;
}

/// Gives access to the timing and connection settings of a network health check.
pub(super) trait Parts {
    fn parts(&mut self) -> (&mut Schedule, &mut Connection);
}

impl<C: Parts> Scheduled for Draft<C> {
    fn schedule(&mut self) -> &mut Schedule {
        self.check.parts().0
    }
}

impl<C: Parts> Connected for Draft<C> {
    fn server(&self) -> Option<IpAddr> {
        self.server
    }
    fn connection(&mut self) -> &mut Connection {
        self.check.parts().1
    }
}

impl<D: Scheduled + 'static> Rows<D> {
    /// The timing keywords of periodic health checks.
    pub(super) const SCHEDULE: [Keyword<D>; 6] = [
        Keyword::words("retry", "<0-4294967295>", |d: &mut D, l| {
            d.schedule().retry = Some(l.number(0, U32)?);
            Ok(())
        }),
        Keyword::words("delay_before_retry", "<seconds>", |d: &mut D, l| {
            d.schedule().delay_before_retry = Some(delay(l)?);
            Ok(())
        }),
        Keyword::words("warmup", "<seconds>", |d: &mut D, l| {
            d.schedule().warmup = Some(delay(l)?);
            Ok(())
        }),
        Keyword::words("delay_loop", "<seconds>", |d: &mut D, l| {
            d.schedule().delay_loop = Some(period(l)?);
            Ok(())
        }),
        Keyword::boolean("alpha", |d: &mut D, yes| d.schedule().alpha = Some(yes)),
        Keyword::boolean("log_all_failures", |d: &mut D, yes| d.schedule().log_all_failures = Some(yes)),
    ];
}

impl<D: Connected + 'static> Rows<D> {
    /// The connection keywords of network health checks.
    pub(super) const CONNECTION: [Keyword<D>; 7] = [
        Keyword::words("connect_ip", "<address>", connect_ip),
        Keyword::words("connect_port", "<1-65535>", |d: &mut D, l| {
            d.connection().port = Some(l.number(1, 65_535)?);
            Ok(())
        }),
        Keyword::words("bindto", "<address>", bindto),
        Keyword::words("bind_port", "<1-65535>", |d: &mut D, l| {
            d.connection().source_port = Some(l.number(1, 65_535)?);
            Ok(())
        }),
        Keyword::words("bind_if", "<interface>", |d: &mut D, l| {
            let word = l.first()?;
            d.connection().interface = IfName::new(word);
            let bad = !word.is_empty() && d.connection().interface.is_none();
            if bad { Err(expected(word, "an interface name of at most 15 characters")) } else { Ok(()) }
        }),
        Keyword::words("connect_timeout", "<seconds>", |d: &mut D, l| {
            d.connection().timeout = Some(timeout(l)?);
            Ok(())
        }),
        Keyword::words("fwmark", "<0-4294967295>", |d: &mut D, l| {
            d.connection().fwmark = l.number(0, U32)?;
            Ok(())
        }),
    ];
}

fn connect_ip<D: Connected>(draft: &mut D, line: &mut Line<'_, '_>) -> LineResult {
    let address = same_family_address(draft.connection().source, "bindto", line)?;
    draft.connection().address = Some(address);
    Ok(())
}

fn bindto<D: Connected>(draft: &mut D, line: &mut Line<'_, '_>) -> LineResult {
    let target = draft.connection().address.or(draft.server());
    let source = same_family_address(target, "connect_ip", line)?;
    draft.connection().source = Some(source);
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
        return Err(expected(word, format!("an address of the family of `{keyword}`")));
    }
    Ok(address)
}

/// Checks that a link-local target has a `bind_if`. Reports it and returns `false` otherwise.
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
        let what = format!("needs `bind_if` to reach {target} and is left out");
        context.problems.add(statement.position(), ProblemKind::Adjusted { keyword, what });
        return false;
    }
    true
}
