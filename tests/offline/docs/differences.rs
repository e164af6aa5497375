//! Checks that every difference from keepalived in the documentation is linked to tests that exist, by `differences.toml`.

use std::collections::{BTreeMap, BTreeSet};

use super::repository;

const PAGES: [&str; 3] = [
    include_str!("../../../docs/differences.md"),
    include_str!("../../../docs/reference/differences.md"),
    include_str!("../../../docs/dev/differences.md"),
];
const TESTS: &str = include_str!("differences.toml");

/// Returns the titles of the pages' entries. An entry is a paragraph that starts with `**Title.**`.
fn titles() -> Vec<&'static str> {
    let paragraphs = PAGES.iter().flat_map(|page| page.split("\n\n"));
    let entries = paragraphs.filter_map(|paragraph| paragraph.strip_prefix("**"));
    entries.map(|entry| entry.split_once(".**").expect("a title ends with a period").0).collect()
}

fn tests_by_title() -> BTreeMap<String, Vec<String>> {
    toml::from_str(TESTS).unwrap()
}

/// Returns the name of the first function after each test attribute in `source`.
fn test_functions(source: &str) -> impl Iterator<Item = &str> {
    let marked =
        ["#[test]", "#[tokio::test"].into_iter().flat_map(|attribute| source.split(attribute).skip(1));
    marked.filter_map(|rest| Some(rest.split_once("fn ")?.1.split_once('(')?.0))
}

#[test]
fn every_entry_has_a_unique_title_and_a_test() {
    let (tests, mut seen) = (tests_by_title(), BTreeSet::new());
    for title in titles() {
        assert!(seen.insert(title), "two entries have the title \"{title}\"");
        let has_test = tests.get(title).is_some_and(|tests| !tests.is_empty());
        assert!(has_test, "tests/offline/docs/differences.toml lists no test for \"{title}\"");
    }
}

#[test]
fn every_listed_title_is_on_the_page() {
    let titles = titles();
    let stale: Vec<_> =
        tests_by_title().into_keys().filter(|title| !titles.contains(&title.as_str())).collect();
    assert!(stale.is_empty(), "the documentation has no differences with these titles: {stale:#?}");
}

#[test]
fn every_listed_test_exists() {
    let paths = ["src/**/*.rs", "tests/**/*.rs"].into_iter().flat_map(repository::find);
    let sources: Vec<String> = paths.map(repository::read).collect();
    let functions: BTreeSet<&str> = sources.iter().flat_map(|source| test_functions(source)).collect();
    let is_scenario =
        |test: &str| test.starts_with("tests/guest/") && repository::root().join(test).is_file();
    let listed = tests_by_title().into_values().flatten();
    let missing: Vec<_> =
        listed.filter(|test| !functions.contains(test.as_str()) && !is_scenario(test)).collect();
    assert!(
        missing.is_empty(),
        "tests/offline/docs/differences.toml lists tests that do not exist: {missing:#?}"
    );
}
