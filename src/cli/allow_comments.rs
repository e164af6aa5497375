//! Finds the `# vrrpd: allow CODE` comments that suppress warnings.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::sync::Arc;

use vrrpd_config::{Outline, Problem, Request, Sources, lint};
use vrrpd_host::open_regular;
use vrrpd_model::config::AllowedLints;

/// The prefix of a comment that suppresses the listed codes on its own line and the next.
const PREFIX: &str = "vrrpd: allow ";
/// Maximum number of bytes searched in one file. The configuration reader accepts no larger file.
const MAX_BYTES: u64 = 64 << 20;

/// The code lists of the `allow` comments, by file and line number. Each file is searched when first needed.
#[derive(Default)]
pub(super) struct AllowComments(HashMap<Arc<Path>, HashMap<u32, String>>);

impl AllowComments {
    /// Whether a comment on the problem's line, or on the line before, lists its code.
    pub(super) fn allow(&mut self, problem: &Problem) -> bool {
        self.allow_at(&problem.file, problem.line, problem.code)
    }

    /// Whether a comment on this line, or on the line before, lists `code`.
    pub(super) fn allow_at(&mut self, file: &Arc<Path>, line: u32, code: &str) -> bool {
        // A problem without a line may concern a file that the configuration reader has rejected.
        line != 0 && self.codes_at(file, line).any(|listed| listed == code)
    }

    fn codes_at(&mut self, file: &Arc<Path>, line: u32) -> impl Iterator<Item = &str> {
        let comments = &*self.0.entry(file.clone()).or_insert_with(|| comments_in(file));
        let lists = [line, line.saturating_sub(1)].into_iter().filter_map(move |line| comments.get(&line));
        lists.flat_map(|codes| codes.split([' ', ',']))
    }
}

/// Returns the lints that comments allow in each top-level block. `sources` are the files that `request` has read.
pub(crate) fn allowed_lints(request: &Request<'_>, sources: &Sources) -> AllowedLints {
    let mut allowed = AllowedLints::new();
    let mut comments = AllowComments(sources.files().map(|file| (file.into(), comments_in(file))).collect());
    // The outline parses the whole configuration again.
    if comments.0.values().all(HashMap::is_empty) {
        return allowed;
    }
    for (block, file, line) in Outline::of(request).places() {
        // The rest of a comment is free text, which must not be sent to other nodes.
        for lint in comments.codes_at(file, line).filter_map(lint::find) {
            allowed.entry(lint.code.to_owned()).or_default().insert(block.to_owned());
        }
    }
    allowed
}

fn comments_in(path: &Path) -> HashMap<u32, String> {
    let Ok(file) = open_regular(path) else { return HashMap::new() };
    let lines = BufReader::new(file.take(MAX_BYTES)).split(b'\n').map_while(Result::ok);
    let codes = |line: &[u8]| Some(String::from_utf8_lossy(line).split_once(PREFIX)?.1.trim_end().to_owned());
    (1..).zip(lines).filter_map(|(number, line)| Some((number, codes(&line)?))).collect()
}
