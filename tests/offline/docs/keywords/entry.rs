//! Loads the keyword entries from the TOML files in this directory, and checks that they cover the keyword tables.

use std::fmt;

use serde::Deserialize;
use vrrpd::config::keywords;

use super::assert_none;
use crate::docs::repository;

/// The documentation of one keyword, for all blocks in which it has the same meaning.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Entry {
    /// Name of the TOML file that has the entry.
    #[serde(skip)]
    file: String,
    /// Block paths as `vrrpd --list-keywords json` prints them. The first determines the entry's section.
    pub(super) blocks: Vec<String>,
    pub(super) name: String,
    /// Keywords that are only another name for this one.
    #[serde(default)]
    pub(super) aliases: Vec<String>,
    /// Markdown paragraphs and lists. Links are relative to `docs/reference/`.
    pub(super) meaning: String,
    /// A single code span is the literal arguments, which are verified. Anything else is a phrase.
    pub(super) default: Option<String>,
    /// The lowest and the highest value of the keyword's first numeric argument.
    pub(super) range: Option<[String; 2]>,
    pub(super) unit: Option<String>,
    /// The allowed values, where they are not a numeric range and the syntax does not list them.
    pub(super) values: Option<String>,
    /// Always verified. An example with fewer than two arguments is printed only with `show_example`.
    pub(super) example: String,
    /// Whether to print an example with one argument, because the syntax does not show that argument's format.
    #[serde(default)]
    pub(super) show_example: bool,
    /// More statements for the enclosing block, which the example needs. They are not printed.
    #[serde(default)]
    pub(super) context: String,
    /// More top-level statements, which the example needs. They are not printed.
    #[serde(default)]
    pub(super) root_context: String,
    #[serde(default)]
    pub(super) unverified: Unverified,
}

/// For each verification that cannot apply to an entry, the reason.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Unverified {
    pub(super) example: Option<String>,
    pub(super) range: Option<String>,
    pub(super) default: Option<String>,
}

impl Entry {
    /// Returns the arguments that have the same effect as omitting the keyword, if the entry states them literally.
    pub(super) fn literal_default(&self) -> Option<&str> {
        let inner = self.default.as_deref()?.strip_prefix('`')?.strip_suffix('`')?;
        (!inner.contains('`')).then_some(inner)
    }

    /// Whether the entry documents the keyword `name` of `block`.
    pub(super) fn documents(&self, block: &str, name: &str) -> bool {
        self.blocks.iter().any(|own| own == block) && self.names().any(|own| own == name)
    }

    /// Returns the name and the aliases.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&self.name).chain(&self.aliases).map(String::as_str)
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} in {}", self.file, self.name, self.blocks[0])
    }
}

#[derive(Deserialize)]
struct File {
    #[serde(default)]
    keyword: Vec<Entry>,
}

/// Loads all entries, ordered by file name and then by position in the file.
pub(super) fn load() -> Vec<Entry> {
    let mut entries = Vec::new();
    for path in repository::find("tests/offline/docs/keywords/*.toml") {
        let name = path.file_name().unwrap().display().to_string();
        let file: File =
            toml::from_str(&repository::read(&path)).unwrap_or_else(|error| panic!("{name}: {error}"));
        entries.extend(file.keyword.into_iter().map(|entry| Entry { file: name.clone(), ..entry }));
    }
    entries
}

#[test]
fn every_keyword_has_exactly_one_entry() {
    let entries = load();
    let mut failures = Vec::new();
    for row in keywords() {
        let found: Vec<&Entry> =
            entries.iter().filter(|entry| entry.documents(row.block, row.name)).collect();
        match found[..] {
            [] => failures.push(format!("no entry: {} in {}", row.name, row.block)),
            [_] => {}
            [first, second, ..] => failures.push(format!("{second}: {} is also in {first}", row.name)),
        }
    }
    assert_none(&failures);
}

#[test]
fn every_entry_is_a_keyword_and_is_complete() {
    let rows = keywords();
    let find = |block: &str, name: &str| rows.iter().find(|row| row.block == block && row.name == name);
    let mut failures = Vec::new();
    for entry in load() {
        for block in &entry.blocks {
            match find(block, &entry.name) {
                None => failures.push(format!("{entry}: {block} has no such keyword")),
                Some(row) if entry.default.is_none() && !row.usage.contains('{') => {
                    failures.push(format!("{entry}: the default is missing"));
                }
                Some(_) => {}
            }
        }
        for alias in &entry.aliases {
            if entry.blocks.iter().all(|block| find(block, alias).is_none()) {
                failures.push(format!("{entry}: the alias {alias} is not a keyword"));
            }
        }
        if !entry.example.split_whitespace().any(|word| word == entry.name) {
            failures.push(format!("{entry}: the example does not use the keyword"));
        }
    }
    assert_none(&failures);
}
