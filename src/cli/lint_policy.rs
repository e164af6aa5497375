//! Decides which problems `--check-config` suppresses and which fail it, according to `--allow` and `--deny`.

use std::ffi::OsString;

use vrrpd_config::lint::failover;
use vrrpd_config::{Problem, Severity, lint};
use vrrpd_model::text::{nearest, visible};

/// The argument of `--deny` that matches every warning.
const WARNINGS: &str = "warnings";
/// The one warning that [`WARNINGS`] does not match, because an empty `conf.d` directory is normal.
const EMPTY_INCLUDE: &str = "include-without-match";

/// The diagnostic codes given to `--allow` and `--deny`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LintPolicy {
    allowed: Vec<String>,
    denied: Vec<String>,
}

/// `--allow` or `--deny` was given a code that does not exist.
#[derive(Debug, thiserror::Error)]
#[error("{option}: unknown code `{}`; {}", visible(code), match similar {
    Some(code) => format!("did you mean `{code}`?"),
    None => "run `vrrpd explain` to list the codes".to_owned(),
})]
pub(super) struct UnknownCode {
    option: &'static str,
    code: String,
    similar: Option<&'static str>,
}

impl LintPolicy {
    /// Parses the comma-separated codes given to `--allow` and `--deny`.
    pub(super) fn new(allowed: &[OsString], denied: &[OsString]) -> Result<Self, UnknownCode> {
        Ok(Self {
            allowed: parse_codes("--allow", allowed, &[])?,
            denied: parse_codes("--deny", denied, &[WARNINGS, failover::GROUP])?,
        })
    }

    pub(super) fn allows(&self, problem: &Problem) -> bool {
        self.allowed.iter().any(|code| code == problem.code)
    }

    /// Whether a problem that is not suppressed fails the check: an error, or a denied warning.
    pub(super) fn fails(&self, problem: &Problem) -> bool {
        problem.severity == Severity::Error || self.denied.iter().any(|denied| denies(denied, problem.code))
    }
}

/// Whether an argument of `--deny` matches a warning with `code`.
fn denies(argument: &str, code: &str) -> bool {
    match argument {
        WARNINGS => code != EMPTY_INCLUDE,
        failover::GROUP => failover::contains(code),
        _ => argument == code,
    }
}

/// Splits the comma-separated arguments of `--allow` or `--deny` into diagnostic codes. `extra` lists the
/// values that the option accepts besides those codes.
fn parse_codes(
    option: &'static str,
    args: &[OsString],
    extra: &[&'static str],
) -> Result<Vec<String>, UnknownCode> {
    let valid = || lint::all().map(|lint| lint.code).chain(extra.iter().copied());
    let mut codes = Vec::new();
    for arg in args {
        codes.extend(arg.to_string_lossy().split(',').map(str::to_owned));
    }
    match codes.iter().find(|code| valid().all(|other| other != *code)) {
        Some(code) => Err(UnknownCode { option, code: code.clone(), similar: nearest(code, valid()) }),
        None => Ok(codes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_code_gets_a_suggestion() {
        let wrong = LintPolicy::new(&[], &["short-intervall".into()]).unwrap_err();
        assert_eq!(
            wrong.to_string(),
            "--deny: unknown code `short-intervall`; did you mean `short-interval`?"
        );
    }
}
