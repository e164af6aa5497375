//! Explains errors that result from a name in braces, which the parser has read as a block.

use crate::problem_kind::ProblemKind;
use crate::text::Physical;

/// Returns a message that names the cause, if the problem is at an undefined `${NAME}` or at `{NAME}`.
pub(crate) fn message(kind: &ProblemKind, at: Physical<'_>) -> Option<String> {
    const UNDEFINED: &str =
        "the `${NAME}` variable is not defined; define it, or render the file if it is a template";
    const PLACEHOLDER: &str =
        "the name in braces is ignored; if it is a placeholder, replace it with its value";

    let rest = at.text.get(at.byte..)?;
    let (braces, message) = match kind {
        ProblemKind::UnexpectedOpen { .. } if at.before().ends_with('$') => (rest, UNDEFINED),
        ProblemKind::UnexpectedOpen { .. } => (rest, PLACEHOLDER),
        ProblemKind::Expected { found, .. } if found == "$" => (rest.strip_prefix('$')?, UNDEFINED),
        _ => return None,
    };
    let (name, _) = braces.strip_prefix('{')?.split_once('}')?;
    let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !is_name {
        return None;
    }
    // A reload recognizes a new error by its message, so the keyword must be part of it.
    Some(match kind {
        ProblemKind::UnexpectedOpen { keyword: Some(keyword) } if keyword != "$" => {
            format!("after `{keyword}`, {message}")
        }
        _ => message.to_owned(),
    })
}
