//! Generates `docs/reference/lints.md` from `template.md` and the lint catalog.

use vrrpd_config::lint::{ALL, Lint, READING, failover};

use crate::docs::markdown::capitalized;

/// Returns the text of `docs/reference/lints.md` and its manual page.
pub(crate) fn page() -> String {
    let (outages, others): (Vec<_>, Vec<_>) = ALL.iter().partition(|lint| failover::contains(lint.code));
    let failing_problems: Vec<String> = READING
        .iter()
        .filter(|problem| failover::contains(problem.code))
        .map(|problem| format!("`{}`", problem.code))
        .collect();
    include_str!("template.md")
        .replace("{{outages}}", &table(outages))
        .replace("{{others}}", &table(others))
        .replace("{{problems}}", &table(READING))
        .replace("{{failing problems}}", &failing_problems.join(" and "))
}

/// Returns a table of the codes and their summaries.
fn table<'a>(lints: impl IntoIterator<Item = &'a Lint>) -> String {
    let mut table = "| Code | Meaning |\n|--|--|".to_owned();
    for Lint { code, title, .. } in lints {
        table += &format!("\n| `{code}` | {} |", capitalized(title));
    }
    table
}
