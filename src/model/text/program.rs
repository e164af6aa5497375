//! Decides whether the program of a script line may be shown to unprivileged users.

/// Whether the program of a script line looks like more than a path. Wrong quoting can make arguments, a URL or an
/// environment variable part of it, and those may be secret.
pub fn may_contain_arguments(program: &str) -> bool {
    program.contains(|c: char| c.is_whitespace() || matches!(c, '=' | ':' | '@' | '?' | '\\'))
}
