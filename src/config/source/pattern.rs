//! Expands include patterns: first `{a,b}` alternatives, then wildcards.

use std::path::{Path, PathBuf};

use glob::Pattern;
use vrrpd_model::units::any_bytes;

use super::file::{Files, Unreadable};

/// Maximum number of `{a,b}` alternatives in one pattern.
pub(super) const MAX_ALTERNATIVES: usize = 4096;

/// The files that match one alternative of an include pattern.
#[derive(Debug)]
pub(super) struct Matches {
    /// The include pattern after `{a,b}` expansion, for use in messages.
    pub(super) pattern: String,
    /// The matching paths, sorted. A pattern without wildcards yields its path whether the file exists or
    /// not.
    pub(super) paths: Result<Vec<PathBuf>, Unreadable>,
}

/// Expands `pattern` relative to `directory`, or below `root` if it is absolute, with one result per `{a,b}`
/// alternative. Returns `None` if there are more than [`MAX_ALTERNATIVES`].
pub(super) fn find(
    pattern: &str,
    directory: &Path,
    root: Option<&Path>,
    files: &dyn Files,
) -> Option<Vec<Matches>> {
    let mut found = Vec::new();
    for pattern in alternatives(pattern)? {
        let paths = match root {
            Some(root) if pattern.starts_with('/') => expand(pattern.trim_start_matches('/'), root, files),
            _ => expand(&pattern, directory, files),
        };
        found.push(Matches { pattern, paths });
    }
    Some(found)
}

fn expand(pattern: &str, directory: &Path, files: &dyn Files) -> Result<Vec<PathBuf>, Unreadable> {
    if !pattern.contains(['*', '?', '[']) {
        return Ok(vec![directory.join(any_bytes::path_of(pattern))]);
    }
    if pattern.starts_with('/') || directory.as_os_str().is_empty() {
        return files.matching(pattern);
    }
    files.matching(&format!("{}/{pattern}", Pattern::escape(&directory.to_string_lossy())))
}

/// Expands braces, including nested ones: `a{b,c}d` gives `abd` and `acd`. An unmatched brace is literal.
fn alternatives(pattern: &str) -> Option<Vec<String>> {
    let mut done = Vec::new();
    let mut todo = vec![pattern.to_owned()];
    while let Some(next) = todo.pop() {
        if done.len() + todo.len() >= MAX_ALTERNATIVES {
            return None;
        }
        match first_group(&next) {
            None => done.push(next),
            Some((open, commas, close)) => {
                let cuts: Vec<usize> = std::iter::once(open).chain(commas).chain([close]).collect();
                for pair in cuts.windows(2).rev() {
                    let [from, to] = pair else { continue };
                    todo.push(format!("{}{}{}", &next[..open], &next[from + 1..*to], &next[close + 1..]));
                }
            }
        }
    }
    Some(done)
}

/// Finds the first `{a,b}` group in `pattern`. Returns the offsets of its `{`, its own commas and its `}`.
fn first_group(pattern: &str) -> Option<(usize, Vec<usize>, usize)> {
    let open = pattern.find('{')?;
    let mut depth = 0_usize;
    let mut commas = Vec::new();
    for (at, byte) in pattern.bytes().enumerate().skip(open) {
        match byte {
            b'{' => depth += 1,
            b',' if depth == 1 => commas.push(at),
            b'}' => {
                depth -= 1;
                if depth == 0 {
                    return Some((open, commas, at));
                }
            }
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn braces_become_alternatives_in_their_order() {
        let cases: &[(&str, &[&str])] = &[
            ("a.conf", &["a.conf"]),
            ("{a,b}.conf", &["a.conf", "b.conf"]),
            ("x{a,b{1,2}}y", &["xay", "xb1y", "xb2y"]),
            ("{a,b}{c,d}", &["ac", "ad", "bc", "bd"]),
            ("{a,b", &["{a,b"]),
            ("{}", &[""]),
        ];
        for (pattern, want) in cases {
            assert_eq!(alternatives(pattern).unwrap(), *want, "{pattern}");
        }
    }

    #[test]
    fn an_explosion_of_braces_is_refused() {
        assert_eq!(alternatives(&"{a,b}".repeat(40)), None);
    }
}
