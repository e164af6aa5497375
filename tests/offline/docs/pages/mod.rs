//! Checks that apply to every page of the documentation, whether it is written or generated.

mod formats;
mod links;
mod snippets;
mod style;

use std::path::PathBuf;

use vrrpd_manual::Page;

use crate::docs::repository;

/// Returns the README and all pages below `docs/`.
pub(crate) fn all() -> Vec<Page> {
    let paths = [PathBuf::from("README.md")].into_iter().chain(repository::find("docs/**/*.md"));
    paths.map(|path| Page::new(&path, repository::read(&path))).collect()
}

/// Asserts that `check` finds no violation on any page.
#[track_caller]
fn assert_each_page(check: impl Fn(&Page) -> Vec<String>) {
    let mut report = String::new();
    for page in all() {
        for violation in check(&page) {
            report += &format!("\n{}: {violation}", page.path().display());
        }
    }
    assert!(report.is_empty(), "{report}");
}
