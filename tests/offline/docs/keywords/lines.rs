//! The sections on the options of address, route and rule lines, which have no keyword table.

use serde::Deserialize;

use super::{assert_none, keepalived, scaffold};
use crate::docs::markdown::{fenced, fill};

/// The documentation of one kind of line.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Line {
    pub(super) heading: String,
    /// The grammars in `keywords.tsv` whose options the text must name.
    keepalived: Vec<String>,
    /// Markdown paragraphs and lists.
    text: String,
    /// A complete configuration.
    example: String,
}

impl Line {
    pub(super) fn section(&self) -> String {
        format!("## {}\n\n{}\n\n{}", self.heading, fill(&self.text), fenced("conf", &self.example))
    }
}

pub(super) fn load() -> Vec<Line> {
    #[derive(Deserialize)]
    struct File {
        line: Vec<Line>,
    }
    toml::from_str::<File>(include_str!("lines.toml")).unwrap().line
}

#[test]
fn every_option_of_keepalived_s_lines_is_named() {
    let mut failures = Vec::new();
    for line in load() {
        let code_spans = line.text.split('`').skip(1).step_by(2);
        let named: Vec<&str> = code_spans.flat_map(|span| span.split([' ', '|', '[', ']'])).collect();
        for (grammar, option) in keepalived::rows() {
            // A name in parentheses stands for the line's operand.
            let is_option = line.keepalived.iter().any(|own| own == grammar) && !option.starts_with('(');
            if is_option && !named.contains(&option) {
                failures.push(format!("lines.toml: {} lacks `{option}`", line.heading));
            }
        }
    }
    assert_none(&failures);
}

#[test]
fn every_example_line_is_read_without_problems() {
    let problems = load().into_iter().flat_map(|line| scaffold::check(&line.example).problems);
    assert_none(&problems.map(|problem| format!("lines.toml: {}", problem.text)).collect::<Vec<_>>());
}
