//! The `log` format, `(file: Line n) message`. It is what keepalived's `-t` prints, and tools parse it.

use vrrpd_config::{Problem, Severity};
use vrrpd_model::text::visible_path;

/// Renders one configuration problem as a line. If tools search for keepalived's wording of the problem, that
/// wording precedes vrrpd's.
pub(super) fn render(problem: &Problem) -> String {
    let file = visible_path(&problem.file);
    let location =
        if problem.line > 0 { format!("({file}: Line {})", problem.line) } else { format!("({file})") };
    let mark = if problem.severity == Severity::Warning { "WARNING - " } else { "" };
    let keepalived_text = problem.keepalived.as_ref().map(|words| format!("{words} - ")).unwrap_or_default();
    let suggestion =
        problem.suggestion.as_ref().map(|word| format!("; did you mean `{word}`?")).unwrap_or_default();
    format!("{location} {mark}{keepalived_text}{}{suggestion}\n", problem.text)
}
