//! The `short` format, `file:line:column: error|warning: message`, for logs and editors.

use vrrpd_config::Problem;

/// Renders one configuration problem as a line.
pub(super) fn render(problem: &Problem) -> String {
    format!("{problem}\n")
}
