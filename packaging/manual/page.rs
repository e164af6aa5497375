//! A Markdown page with its headings and links.

use std::collections::HashMap;
use std::path::{Component, Path, PathBuf};

use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};

/// The directory of the pages that the packages omit.
const DEVELOPER_PAGES: &str = "docs/dev";

/// A page of the documentation.
pub struct Page {
    path: PathBuf,
    text: String,
}

/// The target of a link.
#[derive(Debug, PartialEq, Eq)]
pub enum Link {
    /// A URL with a scheme.
    External,
    /// A file of the repository, relative to its root, and optionally a heading in that file.
    Local { path: PathBuf, anchor: Option<String> },
}

impl Page {
    /// `path` is relative to the root of the repository.
    pub fn new(path: impl Into<PathBuf>, text: impl Into<String>) -> Self {
        Self { path: path.into(), text: text.into() }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn events(&self) -> Parser<'_> {
        Parser::new_ext(&self.text, Options::ENABLE_TABLES)
    }

    pub fn is_for_developers(&self) -> bool {
        self.path.starts_with(DEVELOPER_PAGES)
    }

    /// Returns the page as the packages ship it. A link to a page for developers becomes text that names the file.
    pub fn packaged(&self) -> Self {
        let mut text = String::new();
        let mut copied = 0;
        for (event, range) in self.events().into_offset_iter() {
            if let Event::Start(Tag::Link { dest_url, .. }) = event
                && let Link::Local { path, .. } = self.resolve(&dest_url)
                && path.starts_with(DEVELOPER_PAGES)
                && let Some((label, _)) = self.text[range.start + 1..range.end].rsplit_once("](")
            {
                text += &self.text[copied..range.start];
                text += &format!("{label} (`{}` in the source)", path.display());
                copied = range.end;
            }
        }
        text += &self.text[copied..];
        Self::new(&self.path, text)
    }

    /// Returns the section with this second-level heading as a page, in which each heading is one level higher.
    pub fn section(&self, heading: &str) -> Option<Self> {
        let start = self.text.find(&format!("\n## {heading}\n"))? + 1;
        let rest = Self::new(&self.path, &self.text[start..]);

        let mut text = String::new();
        let mut copied = 0;
        let mut end = rest.text.len();
        for (event, range) in rest.events().into_offset_iter() {
            let Event::Start(Tag::Heading { level, .. }) = event else { continue };
            if level <= HeadingLevel::H2 && range.start > 0 {
                end = range.start;
                break;
            }
            text += &rest.text[copied..range.start];
            // Skips one `#`.
            copied = range.start + 1;
        }
        text += &rest.text[copied..end];
        Some(Self::new(&self.path, text))
    }

    /// Returns the text of the first heading.
    pub fn title(&self) -> String {
        self.headings().into_iter().next().unwrap_or_default()
    }

    /// Returns the anchor of each heading, as GitHub and GitLab derive it.
    pub fn anchors(&self) -> Vec<String> {
        let mut occurrences = HashMap::new();
        let anchor = |heading: &String| {
            let mut anchor = heading.to_lowercase().replace(' ', "-");
            anchor.retain(|letter| letter.is_alphanumeric() || letter == '-' || letter == '_');
            match *occurrences.entry(anchor.clone()).and_modify(|count| *count += 1).or_insert(0) {
                0 => anchor,
                count => format!("{anchor}-{count}"),
            }
        };
        self.headings().iter().map(anchor).collect()
    }

    /// Returns the targets of all links and images.
    pub fn links(&self) -> Vec<Link> {
        let target = |event| match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                Some(self.resolve(&dest_url))
            }
            _ => None,
        };
        self.events().filter_map(target).collect()
    }

    /// Resolves the destination of a link on this page.
    pub fn resolve(&self, destination: &str) -> Link {
        if destination.contains("://") {
            return Link::External;
        }
        let (file, anchor) = match destination.split_once('#') {
            Some((file, anchor)) => (file, Some(anchor.to_owned())),
            None => (destination, None),
        };
        let mut path = self.path.clone();
        if !file.is_empty() {
            path.pop();
        }
        for component in Path::new(file).components() {
            let is_resolved =
                component == Component::CurDir || (component == Component::ParentDir && path.pop());
            if !is_resolved {
                path.push(component);
            }
        }
        Link::Local { path, anchor }
    }

    fn headings(&self) -> Vec<String> {
        let mut headings = Vec::new();
        let mut events = self.events();
        while let Some(event) = events.next() {
            if matches!(event, Event::Start(Tag::Heading { .. })) {
                headings.push(plain_text(&mut events, |end| matches!(end, TagEnd::Heading(_))));
            }
        }
        headings
    }
}

/// Consumes `events` up to the first end tag that `is_end` accepts, and returns their text without markup.
pub fn plain_text<'a>(
    events: &mut impl Iterator<Item = Event<'a>>,
    is_end: impl Fn(TagEnd) -> bool,
) -> String {
    let mut text = String::new();
    for event in events {
        match event {
            Event::Text(part) | Event::Code(part) => text += &part,
            Event::SoftBreak | Event::HardBreak => text.push(' '),
            Event::End(end) if is_end(end) => break,
            _ => {}
        }
    }
    text
}
