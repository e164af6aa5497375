//! The `track_group` block: instances that track the interfaces of static addresses, routes and rules.

use vrrpd_model::text::nearest;

use super::line::{Line, LineResult, Rejected};
use super::table::{Keyword, Table};
use crate::context::Context;
use crate::draft::{Located, MembersDraft};
use crate::problem_kind::ProblemKind;
use crate::text::Word;
use crate::tree::Statement;

type Row = Keyword<MembersDraft>;

/// The keywords of the `track_group` block.
pub(super) static TRACK_GROUP: Table<MembersDraft> = Table::new(
    "track_group",
    &[Row::entries("group", "{ <vrrp_instance> ... }", members)
        .non_repeatable()
        .when_opened(warn_if_no_members)],
);

/// Parses a line of `group`, which may have any number of instance names.
pub(super) fn members(draft: &mut MembersDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.names.extend(line.all().iter().map(|word| Located::new(word.to_string(), word.position)));
    Ok(())
}

/// Warns about an empty `group` block.
pub(super) fn warn_if_no_members<D>(_: &mut D, statement: &Statement, context: &mut Context<'_>) {
    if statement.block.as_ref().is_none_or(|block| block.statements.is_empty()) {
        let (keyword, what) = ("group", "is empty".to_owned());
        context.problems.add(statement.position(), ProblemKind::Doubtful { keyword, what });
    }
}

/// Rejects the name of a track group that is not yet defined.
pub(super) fn defined(name: &Word, line: &Line<'_, '_>) -> LineResult {
    let known = &line.context.defined.track_groups;
    if known.contains_key(&**name) {
        return Ok(());
    }
    let suggestion = nearest(name, known.keys().map(String::as_str)).map(str::to_owned);
    let problem = ProblemKind::Undefined { kind: "track_group", name: name.to_string(), suggestion };
    Err(Rejected { position: name.position, problem })
}
