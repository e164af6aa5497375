//! Renders the keyword entries as Markdown.

use std::collections::BTreeSet;

use vrrpd::config::{Listed, keywords};

use super::entry::{self, Entry};
use super::{keepalived, lines, section};
use crate::docs::markdown::{anchor, capitalized, fenced, fill, item, wrap};

/// The first paragraph of the section [`section::COMMON`].
const COMMON_OPENING: &str = "These keywords have the same meaning in every checker that accepts them. \
    In a `real_server` or `virtual_server` block, `delay_loop`, `connect_timeout`, `delay_before_retry` and \
    `warmup` set the defaults for that block's checkers.";

/// Returns the text of `docs/reference/keywords.md`.
pub(crate) fn page() -> String {
    let reference = Reference { entries: entry::load(), rows: keywords(), keepalived: keepalived::known() };
    let mut parts = vec![include_str!("introduction.md").trim_end().to_owned(), index()];
    for heading in section::all() {
        parts.extend(reference.section(heading));
    }
    parts.extend(lines::load().iter().map(lines::Line::section));
    parts.join("\n\n") + "\n"
}

fn index() -> String {
    let topics = section::TOPICS.iter().map(|(topic, headings)| {
        let links: Vec<String> = headings.iter().map(|heading| link(heading, heading)).collect();
        item(&format!("**{topic}:** {}", links.join(", ")))
    });
    let lines: Vec<String> = lines::load().iter().map(|line| link(&line.heading, &line.heading)).collect();
    let lines = item(&format!("**Addresses, routes and rules:** {}", lines.join(", ")));
    topics.chain([lines]).collect::<Vec<_>>().join("\n")
}

fn link(text: &str, heading: &str) -> String {
    format!("[{text}](#{})", anchor(heading))
}

/// Everything that the page is made from.
struct Reference {
    entries: Vec<Entry>,
    rows: Vec<Listed>,
    keepalived: BTreeSet<(&'static str, &'static str)>,
}

impl Reference {
    /// Returns the paragraphs of the section `heading`: the entry that opens its block, links to the block's keywords
    /// in other sections, and its own entries.
    fn section(&self, heading: &str) -> Vec<String> {
        let mut parts = vec![format!("## {heading}")];
        for entry in self.entries.iter().filter(|entry| entry.name == heading && self.opens_section(entry)) {
            parts.extend(self.body(entry));
        }
        let links = self.links_to_other_sections(heading).join(", ");
        if heading == section::COMMON {
            parts.push(wrap(COMMON_OPENING));
        } else if heading == section::TOP_LEVEL {
            parts.push(wrap(&format!(
                "These keywords are written outside any block, as are the blocks {links}."
            )));
        } else if !links.is_empty() {
            parts.push(wrap(&format!("This block also accepts: {links}.")));
        }
        for entry in self.entries.iter().filter(|entry| self.is_in(entry, heading)) {
            parts.push(format!("### {}", self.heading(entry)));
            parts.extend(self.body(entry));
        }
        parts
    }

    /// Whether `entry` has its own heading in the section `heading`.
    fn is_in(&self, entry: &Entry, heading: &str) -> bool {
        section::of_entry(entry) == heading && !self.opens_section(entry)
    }

    /// Returns links to the keywords that the block `heading` accepts, but that other sections describe.
    fn links_to_other_sections(&self, heading: &str) -> Vec<String> {
        let is_accepted = |entry: &Entry| entry.blocks.iter().any(|path| section::of_block(path) == heading);
        let is_common = |entry: &Entry| self.is_in(entry, section::COMMON);
        let has_all_common = self.entries.iter().filter(|entry| is_common(entry)).all(is_accepted);
        let mut links =
            Vec::from_iter(has_all_common.then(|| link("all common checker options", section::COMMON)));
        for entry in self.entries.iter().filter(|entry| is_accepted(entry) && !self.is_in(entry, heading)) {
            if !(has_all_common && is_common(entry)) {
                links.push(link(&entry.name, &self.heading(entry)));
            }
        }
        links
    }

    /// Whether `entry` opens a block that has a keyword table, and so introduces that block's section.
    fn opens_section(&self, entry: &Entry) -> bool {
        let path = format!("{}/{}", entry.blocks[0], entry.name);
        self.rows.iter().any(|row| row.block == path.trim_start_matches('/'))
    }

    /// Returns the heading of `entry`, which names its section if the keyword alone is ambiguous.
    fn heading(&self, entry: &Entry) -> String {
        let namesakes = self.entries.iter().filter(|other| other.name == entry.name);
        if self.opens_section(entry) || namesakes.count() == 1 {
            return entry.name.clone();
        }
        let place = match section::of_entry(entry) {
            section::COMMON => "checkers",
            section::TOP_LEVEL => "top level",
            block => block,
        };
        format!("{} ({place})", entry.name)
    }

    /// Returns the paragraphs below the heading of `entry`.
    fn body(&self, entry: &Entry) -> Vec<String> {
        let mut parts = self.syntax(entry);
        parts.push(fill(&entry.meaning));
        let example = entry.example.trim();
        let is_inline = !example.contains('\n') && example.len() < 100;
        let mut facts = Vec::from_iter(entry.default.as_deref().map(default));
        facts.extend(range_or_unit(entry, self.usage(entry)));
        facts.extend(entry.values.iter().map(|values| format!("Values: {values}.")));
        if is_inline && has_informative_example(entry) {
            facts.push(format!("Example: `{example}`."));
        }
        if !facts.is_empty() {
            parts.push(wrap(&facts.join(" ")));
        }
        if !is_inline {
            parts.push(fenced(if is_complete(entry) { "conf" } else { "text" }, example));
        }
        parts
    }

    /// Returns the syntax of the arguments of `entry`.
    fn usage(&self, entry: &Entry) -> &str {
        let key = (entry.blocks[0].as_str(), entry.name.as_str());
        self.rows.iter().find(|row| (row.block, row.name) == key).map_or("", |row| row.usage)
    }

    /// Returns the syntax of `entry`, with its other names, the blocks that accept it and the mark "vrrpd only".
    fn syntax(&self, entry: &Entry) -> Vec<String> {
        let key = (entry.blocks[0].as_str(), entry.name.as_str());
        let syntax = format!("{} {}", entry.name, self.usage(entry));
        let mut notes = Vec::new();
        // The mark on a block that keepalived lacks covers the keywords in that block.
        let is_in_keepalived_block = self.keepalived.iter().any(|(block, _)| *block == key.0);
        if !self.keepalived.contains(&key) && (is_in_keepalived_block || self.opens_section(entry)) {
            notes.push("**vrrpd only**".to_owned());
        }
        if !entry.aliases.is_empty() {
            notes.push(format!("also spelled `{}`", entry.aliases.join("` or `")));
        }
        let mut blocks: Vec<&str> = entry.blocks.iter().map(|path| section::of_block(path)).collect();
        blocks.dedup();
        let is_nested_block = self.opens_section(entry) && blocks != [section::TOP_LEVEL];
        if is_nested_block || (blocks.len() > 1 && section::of_entry(entry) != section::COMMON) {
            let blocks = blocks.join("`, `").replace(&format!("`{}`", section::TOP_LEVEL), "top level");
            notes.push(format!("in `{blocks}`"));
        }
        let notes = if notes.is_empty() { String::new() } else { format!("({})", notes.join("; ")) };
        if syntax.len() < 100 {
            return vec![wrap(&format!("`{}` {notes}", syntax.trim_end()))];
        }
        // Only `probe` is this long. Each of its forms ends in `]` and gets a line.
        let forms = syntax.replace("]|", &format!("]\n{} ", entry.name));
        let forms = forms.replace(">|", &format!(">\n{} ", entry.name));
        [fenced("text", &forms), notes].into_iter().filter(|part| !part.is_empty()).collect()
    }
}

/// Returns the sentence that states the default `value`, or that the keyword is required.
fn default(value: &str) -> String {
    if value.starts_with("required") {
        return format!("{}.", capitalized(value));
    }
    format!("Default: {value}.")
}

/// Returns the sentence that states the range or else the unit of `entry`, unless the syntax `usage` shows them.
fn range_or_unit(entry: &Entry, usage: &str) -> Option<String> {
    let range = entry.range.as_ref().filter(|[low, high]| !shows_range(usage, low, high));
    match (range, &entry.unit) {
        (Some([low, high]), Some(unit)) => Some(format!("Range: {low} to {high} {unit}.")),
        (Some([low, high]), None) => Some(format!("Range: {low} to {high}.")),
        (None, Some(unit)) if !usage.contains(&format!("<{unit}>")) => Some(format!("Unit: {unit}.")),
        (None, _) => None,
    }
}

/// Whether the one-line example of `entry` shows more than the syntax does.
fn has_informative_example(entry: &Entry) -> bool {
    let arguments = entry.example.split_whitespace().skip_while(|word| *word != entry.name).skip(1);
    entry.show_example || arguments.count() > 1
}

/// Whether the syntax `usage` already states the range from `low` to `high`.
fn shows_range(usage: &str, low: &str, high: &str) -> bool {
    let forms = [format!("<{low}-{high}>"), format!("<{low}..{high}>"), format!("{low}|{high}")];
    forms.iter().any(|form| usage.contains(form))
}

/// Whether the example of `entry` is a whole configuration that gives the daemon something to run.
fn is_complete(entry: &Entry) -> bool {
    let runnable = ["vrrp_instance ", "virtual_server ", "bfd_instance ", "static_"];
    entry.blocks[0] == "/"
        && entry.root_context.is_empty()
        && entry.example.lines().any(|line| runnable.iter().any(|keyword| line.starts_with(keyword)))
}
