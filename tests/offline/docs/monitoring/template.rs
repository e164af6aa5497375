//! Markdown with placeholders, which must correspond one to one to items of the source.
//!
//! An entry is a line that starts with `{{KEY}}`, and the prose from there to the next entry or empty line.

use std::collections::BTreeMap;

use crate::docs::markdown;

/// A page whose entries are replaced one by one.
pub(super) struct Template {
    /// The entries and the other lines, in order.
    parts: Vec<String>,
    /// The index in `parts` of each entry that has not been replaced.
    entries: BTreeMap<String, usize>,
}

impl Template {
    pub(super) fn new(text: &str) -> Self {
        let mut template = Self { parts: Vec::new(), entries: BTreeMap::new() };
        let mut is_in_entry = false;
        for line in text.lines() {
            if let Some((key, prose)) = line.strip_prefix("{{").and_then(|rest| rest.split_once("}}")) {
                let earlier = template.entries.insert(key.to_owned(), template.parts.len());
                assert!(earlier.is_none(), "the template has two entries for `{key}`");
                template.parts.push(prose.trim().to_owned());
                is_in_entry = true;
            } else if is_in_entry && !line.is_empty() {
                *template.parts.last_mut().unwrap() += &format!(" {line}");
            } else {
                template.parts.push(line.to_owned());
                is_in_entry = false;
            }
        }
        template
    }

    /// Returns the keys of the entries that have not been replaced.
    pub(super) fn keys(&self) -> Vec<String> {
        self.entries.keys().cloned().collect()
    }

    /// Returns the prose of the entry `key`.
    pub(super) fn prose(&self, key: &str) -> &str {
        let index = self.entries.get(key).unwrap_or_else(|| panic!("add `{{{{{key}}}}}` to the template"));
        &self.parts[*index]
    }

    /// Replaces the entry `key` with what `render` makes of its prose.
    pub(super) fn fill(&mut self, key: &str, render: impl FnOnce(&str) -> String) {
        let text = render(self.prose(key));
        self.parts[self.entries.remove(key).unwrap()] = text;
    }

    /// Replaces the entry `{{GROUP CODE}}` of each code with a list item.
    pub(super) fn list(&mut self, group: &str, codes: impl IntoIterator<Item = impl AsRef<str>>) {
        for code in codes {
            let code = code.as_ref();
            self.fill(&format!("{group} {code}"), |prose| markdown::item(&format!("`{code}`: {prose}")));
        }
    }

    pub(super) fn finish(self) -> String {
        assert!(self.entries.is_empty(), "the source has no item for the entries {:?}", self.keys());
        self.parts.join("\n") + "\n"
    }
}

/// Replaces the source's abbreviation "advert" with the manual's term.
pub(super) fn spell_out(text: &str) -> String {
    let expand = |word: &str| {
        let letters = word.trim_end_matches(|letter: char| !letter.is_alphabetic());
        let is_short = ["advert", "adverts"].contains(&letters.to_lowercase().as_str());
        if is_short { word.replace("dvert", "dvertisement") } else { word.to_owned() }
    };
    text.split(' ').map(expand).collect::<Vec<_>>().join(" ")
}
