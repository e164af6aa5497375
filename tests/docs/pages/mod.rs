//! Checks that apply to every page of the documentation, whether it is written or generated.

mod formats;
mod links;
mod snippets;
mod style;

use std::fs;
use std::path::Path;

use vrrpd_manual::Page;

pub(crate) fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the README and all pages below `docs/`.
pub(crate) fn all() -> Vec<Page> {
    let root = glob::Pattern::escape(workspace().to_str().unwrap());
    let paths = glob::glob(&format!("{root}/docs/**/*.md")).unwrap().map(Result::unwrap);
    let read =
        |path: &Path| Page::new(path.strip_prefix(workspace()).unwrap(), fs::read_to_string(path).unwrap());
    [workspace().join("README.md")].into_iter().chain(paths).map(|path| read(&path)).collect()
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
