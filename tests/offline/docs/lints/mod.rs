//! Generates `docs/reference/lints.md` from `template.md` and the lint catalog.

use vrrpd_config::lint::{ALL, Lint, READING, failover};

use crate::docs::markdown::capitalized;

/// Returns the text of `docs/reference/lints.md`.
pub(crate) fn page() -> String {
    include_str!("template.md").replace("{{lints}}", &section(ALL)).replace("{{problems}}", &section(READING))
}

/// Returns a table of the codes and their summaries.
fn section(lints: &[Lint]) -> String {
    let mut table = "| Code | Meaning | `--deny failover` |\n|--|--|--|".to_owned();
    for Lint { code, title, .. } in lints {
        let mark = if failover::contains(code) { " Fails" } else { "" };
        table += &format!("\n| `{code}` | {} |{mark} |", capitalized(title));
    }
    table
}
