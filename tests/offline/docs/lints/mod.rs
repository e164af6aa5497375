//! Generates `docs/reference/lints.md` from `template.md` and the lint catalog.

use vrrpd_config::lint::{ALL, Lint, READING};

use crate::docs::markdown::capitalized;

/// Returns the text of `docs/reference/lints.md`.
pub(crate) fn page() -> String {
    include_str!("template.md").replace("{{lints}}", &section(ALL)).replace("{{problems}}", &section(READING))
}

/// Returns a table of the codes and their summaries.
fn section(lints: &[Lint]) -> String {
    let mut table = "| Code | Meaning |\n|--|--|".to_owned();
    for Lint { code, title, .. } in lints {
        table += &format!("\n| `{code}` | {} |", capitalized(title));
    }
    table
}
