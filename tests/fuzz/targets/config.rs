//! keepalived.conf: the preprocessor, the parser, validation, the formatter, the lints and the messages.
//!
//! A line `=== NAME` starts another file, which can be included by that name.

use vrrpd::cli::{MessageFormat, render_problems};
use vrrpd_config::invariants::{formatted_is_the_same, lines_have_places, model_or_problems};
use vrrpd_config::lint::{Member, lint, lint_cluster};

use super::node::{MODEL, Node};
use super::support::assert_printable;

/// Limit on the problems that are rendered. An input that is full of errors would spend all its time on them.
const MAX_RENDERED: usize = 3;

pub(super) fn run(input: &[u8]) {
    lines_have_places(input);
    formatted_is_the_same(input);
    let reading = model_or_problems(input);
    let problems = &reading.problems[..reading.problems.len().min(MAX_RENDERED)];
    for format in [MessageFormat::Human, MessageFormat::Short, MessageFormat::Log] {
        let text = render_problems(problems, format, false);
        assert_eq!(text.is_empty(), problems.is_empty());
        assert_printable(&text);
    }
    for line in render_problems(problems, MessageFormat::Json, false).lines() {
        serde_json::from_str::<serde_json::Value>(line).unwrap();
    }
    if let Some(model) = &reading.model {
        lint(model);
        lint_cluster(&[Member { name: "lb1", model: &MODEL }, Member { name: "lb2", model }]);
    }
    if let Ok(model) = reading.for_start() {
        vrrpd::dump::configuration(&Node::start(&model).engine.view().snapshot());
    }
}
