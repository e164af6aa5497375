//! The `HTTP_GET` and `SSL_GET` blocks.

use vrrpd_model::config::virtual_server::HttpProtocol::{V1_0, V1_0Close, V1_1};
use vrrpd_model::config::virtual_server::{Checker, HttpGet, RealServer};

use super::checker::{Draft, reachable};
use super::shared::set_string;
use super::url::{HTTP_URL, SSL_URL, UrlDraft};
use crate::context::Context;
use crate::keyword::line::{Line, LineResult, U32};
use crate::keyword::table::{Keyword, Table};
use crate::tree::Statement;

type HttpDraft = Draft<HttpGet>;
type Row = Keyword<HttpDraft>;

const COMMON: [Row; 6] = [
    Row::words("virtualhost", "<name>", |d, l| set_string(&mut d.check.virtualhost, l)).bare_is_error(),
    Row::words("http_protocol", "1.0|1.0c|1.1", protocol).bare_is_error(),
    Row::boolean("enable_sni", |d, yes| d.check.sni = yes),
    Row::words("sni_name", "[<name>]", sni_name).bare_is_allowed(),
    Row::boolean("fast_recovery", |d, yes| d.check.fast_recovery = yes),
    Row::number("nb_get_retry", "<0-4294967295>", 0..=U32, |d, n| d.schedule.retry = Some(n))
        .deprecated("use `retry`"),
];

pub(super) static HTTP_GET: Table<HttpDraft> = Table::new(
    "virtual_server/real_server/HTTP_GET",
    &[Row::opens("url", "{ ... }", &HTTP_URL, |d, s, c| url(&HTTP_URL, d, s, c))],
)
.sharing(&[&COMMON, &Draft::CONNECTION, &Draft::SCHEDULE]);

pub(super) static SSL_GET: Table<HttpDraft> = Table::new(
    "virtual_server/real_server/SSL_GET",
    &[
        Row::opens("url", "{ ... }", &SSL_URL, |d, s, c| url(&SSL_URL, d, s, c)),
        Row::boolean("tls_compliant", |d, yes| d.check.tls_compliant = yes),
    ],
)
.sharing(&[&COMMON, &Draft::CONNECTION, &Draft::SCHEDULE]);

pub(super) fn http(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    open(&HTTP_GET, "HTTP_GET", server, statement, context);
}

pub(super) fn ssl(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    open(&SSL_GET, "SSL_GET", server, statement, context);
}

fn open(
    table: &'static Table<HttpDraft>,
    keyword: &'static str,
    server: &mut RealServer,
    statement: &Statement,
    context: &mut Context<'_>,
) {
    let Draft { schedule, connection, check, server: _ } =
        Draft::parse(table, Some(server.address), statement, context);
    let tls = keyword == "SSL_GET";
    if check.urls.is_empty() {
        let what = "has no valid `url` and is ignored";
        return context.adjusted(statement.position(), keyword, what);
    }
    if reachable(&connection, server.address, keyword, statement, context) {
        server.checkers.push(Checker::Http(HttpGet { schedule, connection, tls, ..check }));
    }
}

fn url(
    table: &'static Table<UrlDraft>,
    draft: &mut HttpDraft,
    statement: &Statement,
    context: &mut Context<'_>,
) {
    let mut url = UrlDraft::default();
    table.parse(statement, &mut url, context);
    match url.finish() {
        Some(url) => draft.check.urls.push(url),
        None => context.adjusted(statement.position(), "url", "has no `path` and is ignored"),
    }
}

/// Parses `sni_name`. Without a name, it is the same as `enable_sni`.
fn sni_name(draft: &mut HttpDraft, line: &mut Line<'_, '_>) -> LineResult {
    if line.arguments().first().is_none_or(|name| name.is_empty()) {
        draft.check.sni = true;
        return Ok(());
    }
    set_string(&mut draft.check.sni_name, line)
}

fn protocol(draft: &mut HttpDraft, line: &mut Line<'_, '_>) -> LineResult {
    let versions = [("1.0", V1_0), ("1.0c", V1_0Close), ("1.0C", V1_0Close), ("1.1", V1_1)];
    draft.check.protocol = line.choice(&versions, "1.0, 1.0c or 1.1")?;
    Ok(())
}
