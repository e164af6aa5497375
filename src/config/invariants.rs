//! Invariants that hold for any input, for property tests and the fuzz targets in `tests/fuzz`.
//!
//! Each function takes the main file as bytes. A line `=== NAME` starts another file, which can be included
//! by that name.

use std::collections::HashSet;
use std::path::Path;

use vrrpd_host::Offline;
use vrrpd_model::config::Model;

use super::incremental::KnownBlocks;
use super::problem::classify;
use super::problems::Problems;
use super::read::read_from;
use super::source;
use super::source::memory::Memory;
use super::text::Position;
use super::{Excerpt, Reading, Request};

/// Asserts that every byte of every logical line maps to a position in a physical line.
///
/// # Panics
/// If the invariant is violated.
pub fn lines_have_places(bytes: &[u8]) {
    let mut problems = Problems::default();
    let lines = source::read(&request(), &Memory::of(bytes), KnownBlocks::default(), &mut problems);
    let live = (0..).map_while(|line| lines.live(line).map(|text| (line, text)));
    for (line, text) in live {
        let length = text.map_or(0, |text| text.len());
        for offset in 0..=u32::try_from(length).unwrap_or(u32::MAX) {
            let position = Position { line, offset };
            let physical = lines.physical(position).expect("a line has a physical one");
            assert!(physical.text.is_char_boundary(physical.byte), "{position:?}: {physical:?}");
            assert!(!physical.text.contains('\n'), "{position:?}: {physical:?}");
        }
    }
    let (problems, _) = classify(&problems, &lines);
    for problem in problems {
        assert!(!problem.to_string().is_empty());
    }
}

/// Asserts that any input yields a well-formed model or well-formed problems.
///
/// # Panics
/// If the invariant is violated.
pub fn model_or_problems(bytes: &[u8]) -> Reading {
    let reading = read_from(&Memory::of(bytes), &request(), &Offline);
    assert!([0, 2, 4, 5, 6].contains(&reading.exit_status()), "{}", reading.exit_status());
    for problem in &reading.problems {
        assert_eq!(problem.excerpt.is_none(), problem.line == 0, "{problem:?}");
        assert!(!problem.text.is_empty() && !problem.text.contains('\n'), "{problem:?}");
        let related = problem.related.as_ref().map(|related| (related.column, &related.excerpt));
        let here = problem.excerpt.as_ref().map(|excerpt| (problem.column, excerpt));
        here.into_iter().chain(related).for_each(|(column, excerpt)| assert_excerpt_matches(column, excerpt));
    }
    if let Some(model) = &reading.model {
        assert_sound(model);
    }
    // Only check that neither call panics. Other tests check the results.
    let _ = (reading.clone().for_start(), reading.clone().for_reload());
    reading
}

/// Asserts that the formatter preserves a file's meaning and is idempotent.
///
/// # Panics
/// If the invariant is violated.
pub fn formatted_is_the_same(bytes: &[u8]) {
    // `_RANDOM` yields a different model each time, and the formatter does not know the `===` separator.
    if contains(bytes, b"_RANDOM") || contains(bytes, b"=== ") {
        return;
    }

    let input = String::from_utf8_lossy(bytes);
    let Ok(formatted) = source::format(bytes.to_vec()) else { return };
    assert_eq!(source::format(formatted.clone()).as_ref(), Ok(&formatted), "{input}");

    let before = read_from(&Memory::of(bytes), &request(), &Offline);
    let after = read_from(&Memory::of(&formatted), &request(), &Offline);
    assert_eq!(before.model, after.model, "{input}");

    // The formatter replaces lookalike whitespace and separates `value# text` and `value{#text`, which removes the
    // warnings about them.
    let mut ignored = vec!["odd-character"];
    if has_attached_comment(bytes) {
        ignored.push("cut-value");
    }
    assert_eq!(problem_codes(&before, &ignored), problem_codes(&after, &ignored), "{input}");
}

fn contains(bytes: &[u8], word: &[u8]) -> bool {
    bytes.windows(word.len()).any(|found| found == word)
}

/// Whether a comment follows a brace or a value without a space between them.
fn has_attached_comment(bytes: &[u8]) -> bool {
    bytes.windows(3).any(|found| match found {
        [b'{' | b'}', b'#' | b'!', _] => true,
        [before, b'#' | b'!', after] => !before.is_ascii_whitespace() && !after.is_ascii_graphic(),
        _ => false,
    })
}

fn problem_codes(reading: &Reading, ignored: &[&str]) -> Vec<&'static str> {
    let mut codes: Vec<_> = reading.problems.iter().map(|problem| problem.code).collect();
    codes.retain(|code| !ignored.contains(code));
    // The line at which an unclosed block is reported depends on the indentation.
    codes.sort_unstable();
    codes
}

fn assert_excerpt_matches(column: u32, excerpt: &Excerpt) {
    let before = excerpt.line.get(..excerpt.span.start).expect("the span begins in the line");
    assert!(excerpt.line.get(excerpt.span.clone()).is_some(), "{excerpt:?}");
    assert_eq!(before.chars().count() + 1, column as usize, "{excerpt:?}");
}

/// Asserts that the model survives serialization, that instance names are unique, and that VIP lists fit in
/// an advert.
fn assert_sound(model: &Model) {
    let sent = postcard::to_stdvec(model).expect("a Model can be sent");
    let received: Model = postcard::from_bytes(&sent).expect("a Model can be received");
    assert_eq!(&received, model);
    let names: HashSet<&str> = model.instances.iter().map(|instance| instance.name.as_str()).collect();
    assert_eq!(names.len(), model.instances.len());
    for instance in &model.instances {
        assert!(instance.addresses.iter().all(|address| address.prefix.family() == instance.family));
        assert!(
            instance.addresses.len() + instance.repeated.len() <= 255,
            "{} addresses",
            instance.addresses.len()
        );
    }
}

fn request() -> Request<'static> {
    Request { config_id: "node1", ..Request::offline(Path::new(Memory::MAIN)) }
}
