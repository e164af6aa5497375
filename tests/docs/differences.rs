//! Checks that every entry of `docs/differences.md` is linked to tests that exist, by `differences.toml`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

const PAGE: &str = include_str!("../../docs/differences.md");
const TESTS: &str = include_str!("differences.toml");
const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Returns the titles of the page's entries. An entry is a paragraph that starts with `**Title.**`.
fn titles() -> Vec<&'static str> {
    let entries = PAGE.split("\n\n").filter_map(|paragraph| paragraph.strip_prefix("**"));
    entries.map(|entry| entry.split_once(".**").expect("a title ends with a period").0).collect()
}

fn tests_by_title() -> BTreeMap<String, Vec<String>> {
    toml::from_str(TESTS).unwrap()
}

/// Adds the names of the test functions in `path`, a file or directory, to `names`.
fn collect_tests(path: &Path, names: &mut BTreeSet<String>) {
    if path.is_dir() {
        // The fuzz targets are built in place.
        if !path.ends_with("target") {
            for entry in fs::read_dir(path).unwrap() {
                collect_tests(&entry.unwrap().path(), names);
            }
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        names.extend(test_functions(&fs::read_to_string(path).unwrap()).map(str::to_owned));
    }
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
        assert!(has_test, "tests/docs/differences.toml lists no test for \"{title}\"");
    }
}

#[test]
fn every_listed_title_is_on_the_page() {
    let titles = titles();
    let stale: Vec<_> =
        tests_by_title().into_keys().filter(|title| !titles.contains(&title.as_str())).collect();
    assert!(stale.is_empty(), "docs/differences.md has no entries with these titles: {stale:#?}");
}

#[test]
fn every_listed_test_exists() {
    let (root, mut functions) = (Path::new(ROOT), BTreeSet::new());
    for directory in ["src", "tests"] {
        collect_tests(&root.join(directory), &mut functions);
    }
    let is_scenario = |test: &str| test.starts_with("tests/guest/") && root.join(test).is_file();
    let listed = tests_by_title().into_values().flatten();
    let missing: Vec<_> = listed.filter(|test| !functions.contains(test) && !is_scenario(test)).collect();
    assert!(missing.is_empty(), "tests/docs/differences.toml lists tests that do not exist: {missing:#?}");
}
