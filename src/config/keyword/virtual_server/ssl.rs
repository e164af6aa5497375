//! The `SSL` block: the client certificate and CA for `SSL_GET`.

use vrrpd_model::config::TlsClient;

use super::shared::set_string;
use crate::context::Context;
use crate::draft::Draft;
use crate::keyword::table::{Keyword, Table};
use crate::tree::Statement;

type Row = Keyword<TlsClient>;

pub(in crate::keyword) static SSL: Table<TlsClient> = Table::new(
    "SSL",
    &[
        Row::words("password", "<password>", |d, l| set_string(&mut d.password, l)).bare_is_error(),
        Row::words("ca", "<file>", |d, l| set_string(&mut d.ca, l)).bare_is_error(),
        Row::words("certificate", "<file>", |d, l| set_string(&mut d.certificate, l)).bare_is_error(),
        Row::words("key", "<file>", |d, l| set_string(&mut d.key, l)).bare_is_error(),
    ],
);

/// Parses an `SSL` block. If there are several, the last one applies.
pub(in crate::keyword) fn ssl(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    if draft.ssl.replace(statement.position()).is_some() {
        context.adjusted(statement.position(), "SSL", "is defined more than once; the last block is used");
    }
    let mut block = TlsClient::default();
    SSL.parse(statement, &mut block, context);
    draft.global.model.balancing.tls = block;
}
