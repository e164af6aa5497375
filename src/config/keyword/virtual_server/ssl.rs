//! The `SSL` block: the client certificate and CA for `SSL_GET`.

use vrrpd_model::config::TlsClient;

use super::shared::set_string;
use crate::context::Context;
use crate::draft::{Draft, Seen};
use crate::keyword::table::{Keyword, Table};
use crate::problem_kind::ProblemKind;
use crate::tree::Statement;

type Row = Keyword<SslDraft>;

/// The keywords of the `SSL` block.
pub(in crate::keyword) static SSL: Table<SslDraft> = Table::new(
    "SSL",
    &[
        Row::words("password", "<password>", |d, l| set_string(&mut d.0.password, l)).bare_is_error(),
        Row::words("ca", "<file>", |d, l| set_string(&mut d.0.ca, l)).bare_is_error(),
        Row::words("certificate", "<file>", |d, l| set_string(&mut d.0.certificate, l)).bare_is_error(),
        Row::words("key", "<file>", |d, l| set_string(&mut d.0.key, l)).bare_is_error(),
    ],
);

/// An `SSL` block that is being parsed.
#[derive(Default)]
pub(in crate::keyword) struct SslDraft(TlsClient);

/// Parses an `SSL` block. If there are several, the last one applies.
pub(in crate::keyword) fn ssl(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    if draft.ssl.replace(statement.position()).is_some() {
        let what = "is given again; the last one counts".to_owned();
        context.problems.add(statement.position(), ProblemKind::Adjusted { keyword: "SSL", what });
    }
    let mut block = SslDraft::default();
    SSL.apply(statement.children(), &mut block, &mut Seen::new(), context);
    draft.global.model.balancing.tls = block.0;
}
