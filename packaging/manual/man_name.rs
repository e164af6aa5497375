//! The names of the manual pages, and the Markdown from which each is made.

use std::fmt;
use std::path::Path;

use crate::Page;

/// The pages outside `docs/reference/` that operators also look up on a node, each with its topic.
const GUIDES: [(&str, &str); 10] = [
    ("docs/guides/ci.md", "checking"),
    ("docs/guides/client-probes.md", "client-probes"),
    ("docs/guides/draining.md", "draining"),
    ("docs/guides/failover.md", "failover"),
    ("docs/guides/fast-handover.md", "fast-handover"),
    ("docs/guides/load-balancing.md", "load-balancing"),
    ("docs/guides/nodes.md", "nodes"),
    ("docs/guides/resetting-connections.md", "resetting-connections"),
    ("docs/emergencies.md", "emergencies"),
    ("docs/troubleshooting.md", "troubleshooting"),
];

/// A section of a page that is also a manual page of its own. Messages and users refer to it by that name.
struct Excerpt {
    path: &'static str,
    heading: &'static str,
    topic: &'static str,
}

const EXCERPTS: [Excerpt; 6] = [
    Excerpt {
        path: "docs/guides/migrating.md",
        heading: "Adopting the recommended configuration",
        topic: "recommended",
    },
    Excerpt { path: "docs/reference/codes.md", heading: "Conflicts", topic: "conflicts" },
    Excerpt { path: "docs/reference/commands.md", heading: "Examining a host", topic: "doctor" },
    Excerpt { path: "docs/reference/commands.md", heading: "Reloading", topic: "reload" },
    Excerpt { path: "docs/reference/daemon.md", heading: "Limits", topic: "limits" },
    Excerpt { path: "docs/reference/platforms.md", heading: "SELinux", topic: "selinux" },
];

/// The name and section of a manual page.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    title: String,
    section: u8,
}

impl Name {
    /// Returns the manual page that has the whole Markdown file at `path`, if there is one.
    pub fn of(path: &Path) -> Option<Self> {
        if let Some((_, topic)) = GUIDES.iter().find(|(guide, _)| path == Path::new(guide)) {
            return Some(Self::of_topic(topic));
        }
        Some(match path.strip_prefix("docs/reference").ok()?.to_str()?.strip_suffix(".md")? {
            "commands" => Self { title: "vrrpd".to_owned(), section: 8 },
            "keywords" => Self { title: "vrrpd.conf".to_owned(), section: 5 },
            topic => Self::of_topic(topic),
        })
    }

    fn of_topic(topic: &str) -> Self {
        Self { title: format!("vrrpd-{topic}"), section: 7 }
    }

    pub(crate) fn title(&self) -> &str {
        &self.title
    }

    pub(crate) fn section(&self) -> u8 {
        self.section
    }

    pub fn file_name(&self) -> String {
        format!("{}.{}", self.title, self.section)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}({})", self.title, self.section)
    }
}

/// Returns the manual pages that are made from `page`, each with its Markdown.
pub fn sources(page: &Page) -> Vec<(Name, Page)> {
    let page = page.packaged();

    let mut sources = Vec::new();
    for excerpt in EXCERPTS.iter().filter(|excerpt| page.path() == Path::new(excerpt.path)) {
        if let Some(section) = page.section(excerpt.heading) {
            sources.push((Name::of_topic(excerpt.topic), section));
        }
    }
    sources.extend(Name::of(page.path()).map(|name| (name, page)));
    sources
}
