//! Selects the line of an agent's standard error that explains a failure, in constant memory.

use super::excerpt::{Excerpt, printable};

/// The prefix with which OCF agents mark the reason of a failure.
const PREFIX: &[u8] = b"ocf-exit-reason:";
/// Number of bytes that are kept from each end of a long line of an agent's standard error.
const KEPT: usize = 1024;

/// How well a line of an agent's standard error explains a failure. The last line of the highest rank is
/// selected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    #[default]
    Other,
    /// The line contains `ERROR`, as those of `ocf_log err` do.
    Error,
    /// The standard error line has the marker `ocf-exit-reason:` after other text, as in a shell trace.
    EmbeddedReason,
    Reason,
}

/// The line of an agent's standard error that best explains a failure so far.
#[derive(Debug, Default)]
pub(super) struct ExitReason {
    /// The incomplete last line of the output.
    current: Vec<u8>,
    best: Vec<u8>,
    rank: Rank,
}

impl ExitReason {
    fn end_line(&mut self) {
        let line = self.current.trim_ascii();
        let find = |needle: &[u8]| line.windows(needle.len()).position(|window| window == needle);
        let (rank, text) = match find(PREFIX) {
            Some(0) => (Rank::Reason, &line[PREFIX.len()..]),
            Some(at) => (Rank::EmbeddedReason, &line[at + PREFIX.len()..]),
            None if find(b"ERROR").is_some() => (Rank::Error, line),
            None => (Rank::Other, line),
        };
        if rank >= self.rank && !text.is_empty() {
            self.rank = rank;
            text.clone_into(&mut self.best);
        }
        self.current.clear();
    }
}

impl Excerpt for ExitReason {
    fn push(&mut self, bytes: &[u8]) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.current.extend_from_slice(part);
            if self.current.len() > 2 * KEPT {
                self.current.drain(KEPT..self.current.len() - KEPT);
            }
            if part.ends_with(b"\n") {
                self.end_line();
            }
        }
    }

    fn into_line(mut self) -> Option<String> {
        self.end_line();
        let line = String::from_utf8_lossy(&self.best);
        Some(printable(line.trim())).filter(|line| !line.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason(output: &str, read_size: usize) -> Option<String> {
        let mut reason = ExitReason::default();
        for bytes in output.as_bytes().chunks(read_size) {
            reason.push(bytes);
            assert!(reason.current.len() <= 2 * KEPT && reason.best.len() <= 2 * KEPT);
        }
        reason.into_line()
    }

    #[test]
    fn the_last_line_of_the_highest_rank_wins() {
        let flood = "x".repeat(20_000);
        for (output, expected) in [
            ("", None),
            (" \n\n", None),
            ("one\ntwo\n\n", Some("two")),
            ("ERROR: one\nERROR: two\nINFO: cleaning up\n", Some("ERROR: two")),
            ("ocf-exit-reason:one\nocf-exit-reason: two\r\nERROR: three\n", Some("two")),
            ("ERROR: one\nocf-exit-reason:\n", Some("ERROR: one")),
            ("ocf-exit-reason:no newline", Some("no newline")),
            ("ocf-exit-reason:one\n+ prefix=ocf-exit-reason:%s\n", Some("one")),
            ("ocf-exit-reason:a\x1b[2Jb\u{202e}c\n", Some("a\\u{1b}[2Jb\\u{202e}c")),
            (&format!("{flood}ocf-exit-reason:after a flood\n{flood}\n"), Some("after a flood")),
            (&format!("ocf-exit-reason:{flood}\n"), Some(&format!("{}...", &flood[..200]))),
        ] {
            for read_size in [1, 7, 4096] {
                assert_eq!(reason(output, read_size).as_deref(), expected, "{output:.80}");
            }
        }
    }
}
