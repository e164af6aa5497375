//! keepalived's wording of the most common errors, which tools search for in the output of `-t`.

use super::problem_kind::ProblemKind;

/// Returns keepalived's message for a problem, or `None` if no tool is known to depend on it.
pub(super) fn keepalived_message(problem: &ProblemKind) -> Option<String> {
    Some(match problem {
        ProblemKind::UnknownKeyword { word, .. } | ProblemKind::Misplaced { word, .. } => {
            format!("Unknown keyword '{word}'")
        }
        ProblemKind::UnclosedQuote => "Unterminated quote".to_owned(),
        ProblemKind::Unclosed { .. } => "There are 1 missing '}'s or extra '{'s".to_owned(),
        ProblemKind::MissingOpen { .. } => "Missing '{' at beginning of configuration block".to_owned(),
        ProblemKind::UnexpectedOpen { .. } => "Unexpected '{' - ignoring".to_owned(),
        ProblemKind::UnexpectedClose => "Extra '}' found".to_owned(),
        ProblemKind::MissingWord { keyword, .. } => format!("missing a parameter after keyword `{keyword}`"),
        ProblemKind::Redefined { kind, name } => format!("{} {name} already defined", kind.replace('_', " ")),
        _ => return None,
    })
}
