//! Reduces the output of a health check to one line, in constant memory.

use vrrpd_model::text::visible_within;

use super::excerpt::Excerpt;

/// Number of bytes that are kept from each end of the output.
const KEPT: usize = 512;
/// Limit on the length of the excerpt, in bytes, not counting ellipses.
const SHOWN: usize = 300;

/// The beginning and the end of a check's output. Shell scripts report an error first; `curl` and Python report it
/// last.
#[derive(Debug, Default)]
pub(crate) struct HeadAndTail {
    kept: Vec<u8>,
}

impl Excerpt for HeadAndTail {
    fn push(&mut self, bytes: &[u8]) {
        self.kept.extend_from_slice(bytes);
        if self.kept.len() > 2 * KEPT {
            self.kept.drain(KEPT..self.kept.len() - KEPT);
        }
    }

    /// Joins all lines if they are short enough, and otherwise returns the first and the last.
    fn into_line(self) -> Option<String> {
        let text = String::from_utf8_lossy(&self.kept);
        let lines: Vec<&str> =
            text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty()).collect();
        let joined = lines.join("; ");
        match lines[..] {
            [] => None,
            [first, .., last] if joined.len() > SHOWN => {
                Some(format!("{} ... {}", visible_within(first, SHOWN / 2), visible_within(last, SHOWN / 2)))
            }
            _ => Some(visible_within(&joined, SHOWN)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_excerpt_is_one_bounded_and_escaped_line() {
        let long = "x".repeat(5000);
        let many = format!("first\n{}last\n", "middle\n".repeat(5000));
        let cases: [(&[u8], Option<&str>); 7] = [
            (b"", None),
            (b"\n  \n", None),
            (b"\nno such process\r\nmore", Some("no such process; more")),
            (b"a\x1b[31mb\x07", Some("a\\x1b[31mb\\x07")),
            (b"gr\xfcn", Some("gr\u{fffd}n")),
            (long.as_bytes(), Some(&format!("{}...", &long[..SHOWN]))),
            (many.as_bytes(), Some("first ... last")),
        ];
        for (output, want) in cases {
            for read_size in [1, 7, 4096] {
                let mut excerpt = HeadAndTail::default();
                for bytes in output.chunks(read_size) {
                    excerpt.push(bytes);
                    assert!(excerpt.kept.len() <= 2 * KEPT);
                }
                assert_eq!(excerpt.into_line().as_deref(), want);
            }
        }
    }
}
