//! Parses the name of a named block.

use crate::context::Context;
use crate::draft::Located;
use crate::problem_kind::ProblemKind;
use crate::tree::Statement;

/// Returns the name of a block, or reports that it does not have exactly one.
pub(super) fn only_name(
    keyword: &'static str,
    statement: &Statement,
    context: &mut Context<'_>,
) -> Option<Located<String>> {
    let Some(name) = statement.words.get(1) else {
        let (keyword, what) = (keyword.to_owned(), "a name");
        context.problems.add(statement.position(), ProblemKind::Incomplete { keyword, what });
        return None;
    };
    if let Some(surplus) = statement.words.get(2) {
        let problem = ProblemKind::SurplusWord { keyword: keyword.to_owned(), word: surplus.to_string() };
        context.problems.add(surplus.position, problem);
        return None;
    }
    Some(Located::new(name.to_string(), name.position))
}
