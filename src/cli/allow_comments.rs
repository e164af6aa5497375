//! Finds the `# vrrpd: allow CODE` comments that suppress warnings and errors.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

use memchr::memmem;
use vrrpd_config::{FileSource, Outline, Problem, Request, Severity, Sources, lint};
use vrrpd_model::config::AllowedLints;

/// The prefix of a comment that suppresses the listed codes on its own line and the next.
const PREFIX: &str = "vrrpd: allow ";

struct Comment {
    /// The text after [`PREFIX`].
    codes: String,
    /// Whether the comment follows a statement on the same line.
    is_trailing: bool,
}

impl Comment {
    fn parse(line: &str) -> Option<Self> {
        let (before, codes) = line.split_once(PREFIX)?;
        let is_trailing = !before.trim_start().starts_with(['#', '!']);
        Some(Self { codes: codes.trim_end().to_owned(), is_trailing })
    }

    fn codes(&self) -> impl Iterator<Item = &str> {
        self.codes.split([' ', ','])
    }
}

/// The `allow` comments, by file and line number. Each file is searched when first needed.
pub(crate) struct AllowComments<'a> {
    source: &'a FileSource,
    by_file: HashMap<Arc<Path>, HashMap<u32, Comment>>,
}

impl<'a> AllowComments<'a> {
    pub(crate) fn new(source: &'a FileSource) -> Self {
        Self { source, by_file: HashMap::new() }
    }

    /// Whether a comment on the problem's line, or on the line before, lists its code.
    pub(crate) fn allow(&mut self, problem: &Problem) -> bool {
        // A problem without a line may concern a file that the configuration reader has rejected.
        if problem.line == 0 {
            return false;
        }

        let comments = self.of_file(&problem.file);
        // A comment that was written for one statement must not hide an error in the next.
        let above = comments
            .get(&(problem.line - 1))
            .filter(|comment| !comment.is_trailing || problem.severity == Severity::Warning);
        comments
            .get(&problem.line)
            .into_iter()
            .chain(above)
            .flat_map(Comment::codes)
            .any(|code| code == problem.code)
    }

    /// Whether a comment on this line, or on the line before, lists `code`.
    pub(super) fn allow_at(&mut self, file: &Arc<Path>, line: u32, code: &str) -> bool {
        line != 0 && self.codes_at(file, line).any(|listed| listed == code)
    }

    /// Returns the lints that comments allow in each top-level block of the configuration.
    pub(super) fn by_block(&mut self, request: &Request<'_>) -> AllowedLints {
        let mut allowed = AllowedLints::default();
        for (block, file, line) in Outline::of(request, self.source).places() {
            // The rest of a comment is free text, which must not be sent to other nodes.
            for lint in self.codes_at(file, line).filter_map(lint::find) {
                allowed.allow(lint.code, block);
            }
        }
        allowed
    }

    /// Like [`Self::by_block`], but faster for a configuration without comments. `sources` are the files that `request`
    /// has read.
    pub(crate) fn allowed_lints(&mut self, request: &Request<'_>, sources: &Sources) -> AllowedLints {
        // The outline parses the whole configuration again.
        if sources.files().all(|file| self.of_file(&file.into()).is_empty()) {
            return AllowedLints::default();
        }
        self.by_block(request)
    }

    fn codes_at(&mut self, file: &Arc<Path>, line: u32) -> impl Iterator<Item = &str> {
        let comments = self.of_file(file);
        let nearby = [line, line.saturating_sub(1)].into_iter().filter_map(move |line| comments.get(&line));
        nearby.flat_map(Comment::codes)
    }

    fn of_file(&mut self, file: &Arc<Path>) -> &HashMap<u32, Comment> {
        self.by_file.entry(file.clone()).or_insert_with(|| comments_in(file, self.source))
    }
}

fn comments_in(path: &Path, source: &FileSource) -> HashMap<u32, Comment> {
    let content = source.content(path).unwrap_or_default();
    let mut comments = HashMap::new();
    // Every start and reload searches all files, and most have no such comment.
    if memmem::find(&content, PREFIX.as_bytes()).is_none() {
        return comments;
    }

    for (number, line) in (1..).zip(content.split(|byte| *byte == b'\n')) {
        if let Some(comment) = Comment::parse(&String::from_utf8_lossy(line)) {
            comments.insert(number, comment);
        }
    }
    comments
}
