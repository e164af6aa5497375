//! The `BFD_CHECK` block: a health check that follows a BFD session.

use vrrpd_model::config::virtual_server::{BfdCheck, Checker, RealServer};
use vrrpd_model::text::nearest;

use crate::context::Context;
use crate::draft::Seen;
use crate::keyword::line::{Line, LineResult, Rejected};
use crate::keyword::table::{Keyword, Table};
use crate::problem_kind::ProblemKind;
use crate::tree::Statement;

type Row = Keyword<BfdDraft>;

/// The keywords of the `BFD_CHECK` block.
pub(super) static BFD_CHECK: Table<BfdDraft> = Table::new(
    "virtual_server/real_server/BFD_CHECK",
    &[
        Row::words("name", "<bfd_instance>", name).bare_is_error().non_repeatable(),
        Row::boolean("alpha", |d, yes| d.alpha = Some(yes)),
    ],
);

/// A `BFD_CHECK` block that is being parsed.
#[derive(Default)]
pub(super) struct BfdDraft {
    name: Option<String>,
    /// The `name` keyword is present. An invalid value has already been reported.
    given: bool,
    alpha: Option<bool>,
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = BfdDraft::default();
    BFD_CHECK.apply(statement.children(), &mut draft, &mut Seen::new(), context);
    let BfdDraft { name, given, alpha } = draft;
    match name {
        Some(bfd_instance) => server.checkers.push(Checker::Bfd(BfdCheck { bfd_instance, alpha })),
        None if given => {}
        None => {
            let what = "has no `name` and is left out".to_owned();
            context.problems.add(statement.position(), ProblemKind::Adjusted { keyword: "BFD_CHECK", what });
        }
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
        let suggestion = nearest(word, names).map(str::to_owned);
        let problem = ProblemKind::Undefined { kind: "bfd_instance", name: word.to_string(), suggestion };
        return Err(Rejected { position: word.position, problem });
    }
    draft.name = Some(word.to_string());
    Ok(())
}
