//! Recognizes a template that has not been rendered, and replaces its many errors with one.

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;

use vrrpd_config::{FileSource, Problem, Severity};

pub(super) const CODE: &str = "unrendered-template";

/// Replaces all problems of each file that has an error on a line with a placeholder. Returns whether there is such a
/// file.
pub(in crate::cli) fn collapse_templates(problems: &mut Vec<Problem>, source: &FileSource) -> bool {
    let mut placeholders: HashMap<Arc<Path>, HashSet<u32>> = HashMap::new();
    let mut templates = HashSet::new();
    for problem in problems.iter_mut() {
        if problem.severity != Severity::Error || problem.line == 0 || templates.contains(&problem.file) {
            continue;
        }
        // The problem's excerpt would not do, because it hides the placeholder for a password.
        let lines = placeholders
            .entry(problem.file.clone())
            .or_insert_with(|| lines_with_placeholders(&problem.file, source));
        if lines.contains(&problem.line) {
            templates.insert(problem.file.clone());
            describe_as_template(problem);
        }
    }
    problems.retain(|problem| problem.code == CODE || !templates.contains(&problem.file));
    !templates.is_empty()
}

fn describe_as_template(problem: &mut Problem) {
    // The suggestion decides which arguments are hidden, so it is applied before it is removed.
    let suggestion = problem.suggestion.take();
    problem.excerpt =
        problem.excerpt.take().map(|excerpt| excerpt.for_display(suggestion.as_deref()).without_strings());
    problem.code = CODE;
    problem.text =
        "this line has a placeholder, so the file is a template; render it and check the result".into();
    problem.keepalived = None;
    problem.related = None;
}

fn lines_with_placeholders(file: &Path, source: &FileSource) -> HashSet<u32> {
    let content = source.content(file).unwrap_or_default();
    let text = String::from_utf8_lossy(&content);
    (1..).zip(text.lines()).filter(|(_, line)| has_placeholder(line)).map(|(number, _)| number).collect()
}

/// Whether a line has a placeholder before its comment. In a quoted string only the first word counts, because a
/// command such as `docker inspect` takes a Go template as an argument.
fn has_placeholder(line: &str) -> bool {
    let mut openers = vec!["{%", "<%"];
    // Without their ends, these are a doubled brace and a comment after a brace.
    for (opener, end) in [("{{", "}}"), ("{#", "#}")] {
        if line.contains(end) {
            openers.push(opener);
        }
    }

    let mut is_quoted = false;
    let mut is_argument = false;
    for (offset, character) in line.char_indices() {
        if !is_argument && openers.iter().any(|opener| line[offset..].starts_with(opener)) {
            return true;
        }
        match character {
            '"' => {
                is_quoted = !is_quoted;
                is_argument = false;
            }
            ' ' | '\t' => is_argument = is_quoted,
            '#' | '!' if !is_quoted => return false,
            _ => {}
        }
    }
    false
}
