//! Distinguishes configurations from the scripts, keys and other files that share their directory.

use std::collections::HashSet;
use std::net::IpAddr;
use std::path::Path;

use vrrpd_config::keywords;

/// Why a file is not considered a keepalived configuration. The content is never quoted, because it may be a secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NotAConfiguration {
    #[error("it is a script")]
    Script,
    #[error("it contains binary data")]
    Binary,
    #[error("it has lines that do not begin with a configuration keyword")]
    UnknownKeywords,
    #[error("it has no configuration keyword")]
    NoKeyword,
}

/// Checks that `file` is a configuration or an included part of one. `formatted` is its formatted content, in which exactly the
/// lines outside of blocks are not indented.
pub(super) fn recognize(file: &Path, formatted: &[u8]) -> Result<(), NotAConfiguration> {
    let text = String::from_utf8_lossy(formatted);
    // `#!` without a path is a common way to begin a comment.
    if text.strip_prefix("#!").is_some_and(|interpreter| interpreter.trim_start_matches(' ').starts_with('/'))
    {
        return Err(NotAConfiguration::Script);
    }
    if text.contains('\0') {
        return Err(NotAConfiguration::Binary);
    }
    let table = keywords();
    let names = |only_root: bool| -> HashSet<&str> {
        table.iter().filter(|row| !only_root || row.block == "/").map(|row| row.name).collect()
    };
    let (root_keywords, all_keywords) = (names(true), names(false));
    let (mut roots, mut others, mut unknown) = (0, 0, 0);
    for word in outer_lines(&text).filter_map(first_word) {
        match word {
            _ if word.starts_with("include") || word.starts_with('$') || is_address(word) => others += 1,
            _ if root_keywords.contains(word) => roots += 1,
            // These keywords are also the content of credential files.
            "user" | "password" => {}
            _ if all_keywords.contains(word) => others += 1,
            _ => unknown += 1,
        }
    }
    // A configuration may have a few misspelled keywords. A file with only comments could also be a password.
    let is_commented_out = || {
        let is_comment = |line: &str| line.is_empty() || line.starts_with(['#', '!']);
        text.lines().all(is_comment) && (text.is_empty() || file.extension().is_some_and(|it| it == "conf"))
    };
    match roots + others {
        _ if unknown > roots => Err(NotAConfiguration::UnknownKeywords),
        0 if !is_commented_out() => Err(NotAConfiguration::NoKeyword),
        _ => Ok(()),
    }
}

/// Iterates over the lines that are outside of blocks and do not continue the line above.
fn outer_lines(text: &str) -> impl Iterator<Item = &str> {
    let above = std::iter::once("").chain(text.lines());
    let lines = text.lines().zip(above);
    lines.filter(|(line, above)| !line.starts_with(' ') && !above.ends_with('\\')).map(|(line, _)| line)
}

/// Returns the keyword of a line, or `None` for a comment, a brace, a loop or a template directive. An assignment such as
/// `user = name` belongs to another language, so it is returned whole.
fn first_word(line: &str) -> Option<&str> {
    let mut words = line.split_whitespace().skip_while(|word| word.starts_with('@'));
    let word = words
        .next()
        .filter(|word| !word.starts_with(['#', '!', '{', '}', '~']) && !word.starts_with("<%"))?;
    let is_assignment = !word.starts_with('$') && words.next().is_some_and(|next| next.starts_with('='));
    Some(if is_assignment { line } else { word.trim_end_matches('{').trim_matches('"') })
}

fn is_address(word: &str) -> bool {
    word.split('/').next().is_some_and(|address| address.parse::<IpAddr>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    const INSTANCE: &str = "vrrp_instance web {\ninterface eth0\n}\n";

    fn recognized(name: &str, text: &str) -> bool {
        recognize(Path::new(name), &vrrpd_config::format(text.into()).unwrap()).is_ok()
    }

    #[test]
    fn configurations_and_their_included_parts_are_recognized() {
        for text in [
            INSTANCE,
            &format!("#! Configuration File for keepalived\n{INSTANCE}"),
            &format!("a stray line\n{INSTANCE}"),
            "\"global_defs\" {\n}\n",
            "@lb1 priority 150\n@^lb1   priority 100\n",
            "real_server 10.0.0.1 80{\nweight 1\n}\n",
            "10.0.0.100/24 dev eth0\n2001:db8::1\n",
            "$BODY=one \\\ntwo\ninclude conf.d/*\n",
            "",
        ] {
            assert!(recognized("part", text), "{text}");
        }
        assert!(recognized("old.conf", "  # disabled\n"));
    }

    #[test]
    fn other_files_are_not_recognized() {
        for text in [
            &format!("#!/bin/sh\n{INSTANCE}"),
            &format!("cat > a.conf <<END\n{INSTANCE}END\n"),
            &format!("{INSTANCE}\0"),
            "import sys\nif sys.argv[3]:\n    print(1)\n",
            "-----BEGIN PRIVATE KEY-----\nMIIEvQ==\n-----END PRIVATE KEY-----\n",
            "two  words",
            "user  alice\npassword  two  words\n",
            "user  = alice\n",
            "{\n  \"priority\": 1\n}\n",
            "global\n    user haproxy\n    timeout 5\n",
        ] {
            assert!(!recognized("other.conf", text), "{text}");
        }
        assert!(!recognized("password", "#secret"));
    }
}
