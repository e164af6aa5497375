//! Decides whether the program of a script line may be shown to unprivileged users.

/// Whether the program of a script line looks like more than a path. Wrong quoting can make arguments, a URL or an
/// environment variable part of it, and those may be secret.
pub fn may_contain_arguments(program: &str) -> bool {
    arguments_start(program).is_some()
}

/// Returns where the program of a script line stops looking like a path.
pub(crate) fn arguments_start(program: &str) -> Option<usize> {
    program.find(|c: char| c.is_whitespace() || matches!(c, '=' | ':' | '@' | '?' | '\\'))
}
