//! The `track_group` block: instances that track the interfaces of static addresses, routes and rules.

use super::line::{Line, LineResult, warn_if_empty};
use super::table::{Keyword, Table};
use super::track::undefined;
use crate::context::Context;
use crate::draft::{Located, MembersDraft};
use crate::text::Word;
use crate::tree::Statement;

type Row = Keyword<MembersDraft>;

pub(super) static TRACK_GROUP: Table<MembersDraft> = Table::new(
    "track_group",
    &[Row::entries("group", "{ <vrrp_instance> ... }", members)
        .non_repeatable()
        .when_opened(warn_if_no_members)],
);

/// Parses a line of `group`, which may have any number of instance names.
pub(super) fn members(draft: &mut MembersDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.extend(line.all().iter().map(|word| Located::new(word.to_string(), word.position)));
    Ok(())
}

/// Warns about an empty `group` block.
pub(super) fn warn_if_no_members<D>(_: &mut D, statement: &Statement, context: &mut Context<'_>) {
    warn_if_empty("group", statement, context);
}

/// Rejects the name of a track group that is not yet defined.
pub(super) fn defined(name: &Word, line: &Line<'_, '_>) -> LineResult {
    let known = &line.context.defined.track_groups;
    if known.contains_key(&**name) {
        return Ok(());
    }
    Err(undefined("track_group", name, known.keys().map(String::as_str)))
}
