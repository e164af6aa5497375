//! Generates `docs/reference/lints.md` from `template.md` and the lint catalog.

use vrrpd_config::lint::{ALL, Lint, READING};

use crate::docs::markdown::{capitalized, fenced, wrap};

/// Returns the text of `docs/reference/lints.md`.
pub(crate) fn page() -> String {
    include_str!("template.md").replace("{{lints}}", &section(ALL)).replace("{{problems}}", &section(READING))
}

/// Returns an index of `lints`, followed by their entries.
fn section(lints: &[Lint]) -> String {
    let links: Vec<String> = lints.iter().map(|Lint { code, .. }| format!("[{code}](#{code})")).collect();
    let mut parts = vec![wrap(&links.join(", "))];
    for Lint { code, title, why, example, remedy } in lints {
        parts.push(format!("### {code}"));
        parts.push(wrap(&format!("**{}.** {why}", capitalized(title))));
        parts.push(fenced("text", example));
        parts.push(wrap(&format!("Fix: {remedy}")));
    }
    parts.join("\n\n")
}
