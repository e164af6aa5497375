//! The `real_server` block.

use std::net::IpAddr;

use vrrpd_model::config::virtual_server::{Checkers, Defaults, RealServer};
use vrrpd_model::units::Family;

use super::bfd_check::BFD_CHECK;
use super::dns_check::DNS_CHECK;
use super::file_check::FILE_CHECK;
use super::forwarding::{USAGE, forwarding};
use super::http_get::{HTTP_GET, SSL_GET};
use super::misc_check::MISC_CHECK;
use super::shared::{HasDefaults, commands, port};
use super::smtp_check::SMTP_CHECK;
use super::tcp_check::{PING_CHECK, TCP_CHECK};
use super::udp_check::UDP_CHECK;
use super::{bfd_check, dns_check, file_check, http_get, misc_check, smtp_check, tcp_check, udp_check};
use crate::context::Context;
use crate::draft::{Located, Seen, ServerDraft};
use crate::keyword::line::{I32, Line, Rejected, U32, plain_address};
use crate::keyword::script_kind::ScriptKind;
use crate::keyword::table::{Keyword, Table};
use crate::tree::{SharedBody, Statement, Tree};

type Row = Keyword<RealServer>;

pub(super) static REAL_SERVER: Table<RealServer> = Table::new(
    "virtual_server/real_server",
    &[
        Row::number("weight", "<0-2147483647>", 0..=I32, |d, n| d.weight = Some(n)),
        Row::words("lvs_method", USAGE, |d, l| {
            d.forwarding = Some(forwarding(l)?);
            Ok(())
        }),
        Row::number("uthreshold", "<0-4294967295>", 0..=U32, |d, n| d.upper_threshold = n),
        Row::number("lthreshold", "<0-4294967295>", 0..=U32, |d, n| d.lower_threshold = n),
        Row::boolean("inhibit_on_failure", |d, yes| d.defaults.inhibit = Some(yes)),
        Row::boolean("alpha", |d, yes| d.defaults.alpha = Some(yes)),
        Row::script("notify_up", ScriptKind::Server, |d, script| {
            d.notify_up = script.map(|script| script.value)
        }),
        Row::script("notify_down", ScriptKind::Server, |d, script| {
            d.notify_down = script.map(|script| script.value)
        }),
        Row::opens("TCP_CHECK", "{ ... }", &TCP_CHECK, tcp_check::tcp),
        Row::opens("PING_CHECK", "{ ... }", &PING_CHECK, tcp_check::ping),
        Row::opens("UDP_CHECK", "{ ... }", &UDP_CHECK, udp_check::open),
        Row::opens("DNS_CHECK", "{ ... }", &DNS_CHECK, dns_check::open),
        Row::opens("SMTP_CHECK", "{ ... }", &SMTP_CHECK, smtp_check::open),
        Row::opens("HTTP_GET", "{ ... }", &HTTP_GET, http_get::http),
        Row::opens("SSL_GET", "{ ... }", &SSL_GET, http_get::ssl),
        Row::opens("MISC_CHECK", "{ ... }", &MISC_CHECK, misc_check::open),
        Row::opens("FILE_CHECK", "{ ... }", &FILE_CHECK, file_check::open),
        Row::opens("BFD_CHECK", "{ ... }", &BFD_CHECK, bfd_check::open),
    ],
)
.sharing(&[&RealServer::SHARED_KEYWORDS])
// Block bodies with scripts are not cached, because a problem with a script is reported at each occurrence.
.reuse_test(|statements| commands(statements).0.is_empty());

impl HasDefaults for RealServer {
    fn defaults(&mut self) -> &mut Defaults {
        &mut self.defaults
    }
}

/// Parses a `real_server` block. An invalid real server is reported and dropped.
pub(super) fn open(draft: &mut ServerDraft, statement: &Statement, context: &mut Context<'_>) {
    let (address, port) = match endpoint(&Line::new(statement, "real_server", context)) {
        Ok(endpoint) => endpoint,
        Err(rejected) => return context.problems.add(rejected.position, rejected.problem),
    };
    let mut server = read(address, statement, context);
    server.port = port;
    server.forwarding = server.forwarding.or(draft.server.forwarding);
    if !draft.accepts(server.forwarding, Family::of(address)) {
        let what = format!("{address} has a different address family than its virtual server and is ignored");
        return context.adjusted(statement.position(), "real_server", what);
    }
    draft.real_servers.push(Located::new(server, statement.position()));
}

/// Parses the body of a real server, or reuses the cached result for an identical body.
fn read(address: IpAddr, statement: &Statement, context: &mut Context<'_>) -> RealServer {
    let Some(body) = shared_body(statement) else {
        return parse_body(address, statement, context);
    };
    // For a link-local address, the validity of the body depends on the address, so bypass the cache.
    if matches!(address, IpAddr::V6(address) if address.is_unicast_link_local()) {
        return parse_body(address, statement, context);
    }

    if let Some(cached) = context.defined.real_servers.get(&body.text)
        && Family::of(cached.address) == Family::of(address)
    {
        return RealServer { address, ..cached.clone() };
    }

    let problems_before = context.problems.count();
    let server = parse_body(address, statement, context);
    if context.problems.count() == problems_before {
        context.defined.real_servers.insert(body.text, server.clone());
    }
    server
}

fn shared_body(statement: &Statement) -> Option<SharedBody> {
    statement.block.as_ref()?.shared_body
}

fn parse_body(address: IpAddr, statement: &Statement, context: &mut Context<'_>) -> RealServer {
    let mut server = RealServer {
        address,
        port: 0,
        forwarding: None,
        weight: None,
        upper_threshold: 0,
        lower_threshold: 0,
        defaults: Defaults::default(),
        notify_up: None,
        notify_down: None,
        checkers: Checkers::default(),
    };

    if let Some(body) = shared_body(statement)
        && statement.children().is_empty()
    {
        // The syntax tree omits the statements of a body that repeats an earlier one.
        let statements = Tree::parse_body(context.lines, body, &REAL_SERVER);
        REAL_SERVER.apply(&statements, &mut server, &mut Seen::default(), context);
    } else {
        REAL_SERVER.apply(statement.children(), &mut server, &mut Seen::default(), context);
    }
    server
}

fn endpoint(line: &Line<'_, '_>) -> Result<(IpAddr, u16), Rejected> {
    Ok((plain_address(line.first()?)?, port(line.arguments().get(1))?))
}
