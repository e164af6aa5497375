//! The `json` format: one object on each line. Fields may be added, but existing ones must not change.

use serde::Serialize;
use vrrpd_control::api::json_line;

use super::Diagnostic;

#[derive(Serialize)]
struct Message<'p> {
    file: String,
    /// The line of the problem. Both `line` and `column` are 0 for a problem with the whole file.
    line: u32,
    column: u32,
    severity: String,
    code: &'p str,
    message: &'p str,
    suggestion: Option<&'p str>,
    related: Option<RelatedLocation<'p>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    nodes: Vec<&'p String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    fails_check: bool,
}

#[derive(Serialize)]
struct RelatedLocation<'p> {
    file: String,
    line: u32,
    column: u32,
    message: &'p str,
}

/// Renders one problem as a line of JSON.
pub(super) fn render(diagnostic: &Diagnostic) -> String {
    let problem = diagnostic.problem();
    let message = Message {
        file: problem.file.display().to_string(),
        line: problem.line,
        column: problem.column,
        severity: problem.severity.to_string(),
        code: problem.code,
        message: &problem.text,
        suggestion: problem.suggestion.as_deref(),
        related: problem.related.as_ref().map(|related| RelatedLocation {
            file: related.file.display().to_string(),
            line: related.line,
            column: related.column,
            message: related.label,
        }),
        nodes: diagnostic.nodes().iter().collect(),
        fails_check: diagnostic.is_failing_warning(),
    };
    json_line(&message)
}

#[cfg(test)]
mod tests {
    use vrrpd_config::{Level, Request, read};

    use crate::cli::message::{MessageFormat, render_problems};

    #[test]
    fn each_problem_is_one_object_with_its_location_and_code() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("a \"b\".conf");
        std::fs::write(&file, "global_defs {\n  router_od r1\n}\n  vrrp_instnce \"\u{1b}[0m\" {\n}\n")
            .unwrap();
        let reading = read(&Request {
            file: &file,
            config_id: "node1",
            has_explicit_id: false,
            strict_includes: false,
            level: Level::Offline,
            vrrp_only: false,
            namespace: None,
        });
        let text = render_problems(&reading.problems, MessageFormat::Json, true);
        assert!(text.chars().all(|c| c == '\n' || !c.is_control()), "{text}");
        let objects: Vec<serde_json::Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let want = serde_json::json!({
            "file": file.to_str().unwrap(), "line": 2, "column": 3, "severity": "error", "code": "unknown-keyword",
            "message": "unknown keyword `router_od` in global_defs", "suggestion": "router_id", "related": null,
        });
        assert_eq!(objects[0], want);
        assert_eq!((&objects[1]["line"], &objects[1]["suggestion"]), (&4.into(), &"vrrp_instance".into()));
    }
}
