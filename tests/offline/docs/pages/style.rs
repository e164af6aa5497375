//! Keeps the manual short and easy to skim.

use pulldown_cmark::{Event, Tag, TagEnd};
use vrrpd_manual::plain_text;

use super::assert_each_page;
use crate::docs::markdown::WIDTH;
use crate::docs::repository::{find, read};

/// A longer table cell is a paragraph, and belongs in a list or under a heading.
const MAX_CELL_WORDS: usize = 20;
/// Limit on the README and the pages outside `docs/dev/` together, as `wc -w` counts them.
const MAX_MANUAL_WORDS: usize = 100_000;

#[test]
fn the_manual_is_short() {
    let mut pages = find("docs/**/*.md");
    pages.retain(|page| !page.parent().unwrap().ends_with("docs/dev"));
    pages.push("README.md".into());

    let words: usize = pages.iter().map(|page| read(page).split_whitespace().count()).sum();
    assert!(pages.len() > 20 && words <= MAX_MANUAL_WORDS, "{} pages have {words} words", pages.len());
}

#[test]
fn prose_is_wrapped() {
    assert_each_page(|page| {
        // Table rows and the output of commands cannot be wrapped.
        let is_verbatim =
            |event: &Event<'_>| matches!(event, Event::Start(Tag::CodeBlock(_) | Tag::Table(_)));
        let verbatim: Vec<_> =
            page.events().into_offset_iter().filter(|(event, _)| is_verbatim(event)).collect();
        let mut violations = Vec::new();
        let mut end = 0;
        for (index, line) in page.text().split_inclusive('\n').enumerate() {
            end += line.len();
            let width = line.trim_end().chars().count();
            if width > WIDTH && !verbatim.iter().any(|(_, range)| range.contains(&(end - 2))) {
                violations.push(format!("line {} has {width} columns", index + 1));
            }
        }
        violations
    });
}

#[test]
fn no_table_cell_is_a_paragraph() {
    assert_each_page(|page| {
        let mut violations = Vec::new();
        let mut events = page.events();
        while events.any(|event| event == Event::Start(Tag::TableCell)) {
            let cell = plain_text(&mut events, |end| end == TagEnd::TableCell);
            if cell.split_whitespace().count() > MAX_CELL_WORDS {
                violations.push(format!("more than {MAX_CELL_WORDS} words in the table cell \"{cell}\""));
            }
        }
        violations
    });
}

/// A browser hides a placeholder such as `<name>` unless it is in a code span.
#[test]
fn no_text_is_taken_for_html() {
    assert_each_page(|page| {
        let tag = |event| match event {
            Event::Html(html) | Event::InlineHtml(html)
                if html.starts_with('<') && !html.starts_with("<!--") =>
            {
                Some(format!("the HTML tag {html}"))
            }
            _ => None,
        };
        page.events().filter_map(tag).collect()
    });
}
