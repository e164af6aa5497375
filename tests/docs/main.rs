//! Verifies the documentation against the program, and checks that the generated pages are up to date.

#![allow(clippy::unwrap_used, clippy::panic, reason = "the whole crate is a test")]

mod commands;
mod completions;
mod dictionary;
mod differences;
mod keywords;
mod limits;
mod lints;
mod markdown;
mod monitoring;
mod pages;
mod troubleshooting;

use std::fs;
use std::path::Path;

#[test]
fn the_lint_documentation_is_up_to_date() {
    assert_up_to_date("docs/reference/lints.md", &lints::page());
}

/// Asserts that the generated `file` contains `text`. With `UPDATE=1` in the environment, writes the file
/// first.
fn assert_up_to_date(file: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, text).unwrap();
    }
    let written = fs::read_to_string(&path).unwrap_or_default();
    assert!(written == text, "{file} is stale: UPDATE=1 cargo test --release --test docs");
}
