//! The `BFD_CHECK` block: a health check that follows a BFD session.

use vrrpd_model::config::virtual_server::{BfdCheck, Checker, RealServer};

use crate::context::Context;
use crate::keyword::line::{Line, LineResult};
use crate::keyword::table::{Keyword, Table};
use crate::keyword::track::undefined;
use crate::tree::Statement;

type Row = Keyword<BfdDraft>;

pub(super) static BFD_CHECK: Table<BfdDraft> = Table::new(
    "virtual_server/real_server/BFD_CHECK",
    &[Row::unique("name", "<bfd_instance>", name), Row::boolean("alpha", |d, yes| d.alpha = Some(yes))],
);

/// A `BFD_CHECK` block that is being parsed.
#[derive(Default)]
pub(super) struct BfdDraft {
    name: Option<String>,
    /// Whether the `BFD_CHECK` has a `name` keyword, even one whose value was reported as invalid.
    given: bool,
    alpha: Option<bool>,
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = BfdDraft::default();
    BFD_CHECK.parse(statement, &mut draft, context);
    let BfdDraft { name, given, alpha } = draft;
    match name {
        Some(bfd_instance) => server.checkers.push(Checker::Bfd(BfdCheck { bfd_instance, alpha })),
        None if given => {}
        None => context.adjusted(statement.position(), "BFD_CHECK", "has no `name` and is ignored"),
    }
}

/// Parses the `name` keyword of a `BFD_CHECK`. The BFD session must already be defined and available to
/// health checks.
fn name(draft: &mut BfdDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    draft.given = true;
    line.at_most(1)?;
    let known = &line.context.defined.bfd_instances;
    if !known.get(&**word).is_some_and(|known| known.for_checkers) {
        let names = known.iter().filter(|(_, known)| known.for_checkers).map(|(name, _)| name.as_str());
        return Err(undefined("bfd_instance", word, names));
    }
    draft.name = Some(word.to_string());
    Ok(())
}
