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
    if is_script(&text) {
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
    let (mut roots, mut others, mut directives, mut unknown) = (0, 0, 0, 0);
    let is_conf = has_conf_extension(file);
    for (word, argument) in outer_lines(&text).filter_map(first_words) {
        match word {
            _ if is_directive(word, argument) => directives += 1,
            // A hosts file has addresses too, but followed by names.
            _ if is_address(word)
                && (is_conf || word.contains('/') || matches!(argument, None | Some("dev" | "via"))) =>
            {
                directives += 1;
            }
            _ if root_keywords.contains(word) => roots += 1,
            // These keywords are also the content of credential files.
            "user" | "password" => {}
            // The use of a parameter cannot be distinguished from a password or its hash.
            _ if word.starts_with(['$', '~']) => {}
            _ if all_keywords.contains(word) => others += 1,
            _ => unknown += 1,
        }
    }
    // A single directive, or a file with only comments, could also be a password.
    let is_commented_out = || text.lines().all(|line| line.is_empty() || line.starts_with(['#', '!']));
    let is_configuration = roots + others > 0
        || directives > 1
        || text.is_empty()
        || (is_conf && (directives > 0 || is_commented_out()));
    // A configuration may have a few misspelled keywords.
    if unknown > roots {
        Err(NotAConfiguration::UnknownKeywords)
    } else if is_configuration {
        Ok(())
    } else {
        Err(NotAConfiguration::NoKeyword)
    }
}

pub(super) fn has_conf_extension(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "conf")
}

/// Whether `text` begins with the `#!` line of an interpreter other than keepalived and vrrpd.
fn is_script(text: &str) -> bool {
    let Some(line) = text.lines().next().and_then(|line| line.strip_prefix("#!")) else { return false };
    let programs = line.split_whitespace().filter(|word| !word.starts_with('-'));
    let interpreter = programs.filter_map(|path| path.rsplit('/').next()).find(|name| *name != "env");
    // `#!` without a path is a common way to begin a comment.
    line.trim_start().starts_with('/') && !matches!(interpreter, Some("keepalived" | "vrrpd"))
}

/// Iterates over the lines that are outside of blocks and do not continue the line above.
fn outer_lines(text: &str) -> impl Iterator<Item = &str> {
    let above = std::iter::once("").chain(text.lines());
    let lines = text.lines().zip(above);
    lines.filter(|(line, above)| !line.starts_with(' ') && !above.ends_with('\\')).map(|(line, _)| line)
}

/// Returns the keyword of a line and its first argument, or `None` for a comment, a brace or a template directive. An
/// assignment such as `user = name` belongs to another language, so it is returned whole.
fn first_words(line: &str) -> Option<(&str, Option<&str>)> {
    let mut words = line.split_whitespace().skip_while(|word| word.starts_with('@'));
    let word =
        words.next().filter(|word| !word.starts_with(['#', '!', '{', '}']) && !word.starts_with("<%"))?;
    let argument = words.next();
    let is_assignment = argument.is_some_and(|next| next.starts_with('='));
    Some((if is_assignment { line } else { word.trim_end_matches('{').trim_matches('"') }, argument))
}

/// Whether a line is an include, a loop or the definition of a parameter.
fn is_directive(word: &str, argument: Option<&str>) -> bool {
    let is_name = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    let is_include = matches!(word.strip_prefix("include"), Some("" | "a" | "b" | "m" | "r" | "w"));
    let is_loop = word.starts_with("~SEQ") || word.starts_with("~LST");
    let definition = word.strip_prefix('$').and_then(|rest| rest.split_once('='));
    ((is_include || is_loop) && argument.is_some()) || definition.is_some_and(|(name, _)| is_name(name))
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
            &format!("#!/usr/sbin/keepalived -f\n{INSTANCE}"),
            &format!("#!/usr/bin/env -S vrrpd -f\n{INSTANCE}"),
            &format!("$ONE\n$TWO\n{INSTANCE}"),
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
    }

    #[test]
    fn passwords_that_resemble_directives_are_not_recognized() {
        for text in ["$3cr3t#x  y", "$6$abc\n$6$def=\n", "include123  x", "include", "~secret  x"] {
            assert!(!recognized("password", text) && !recognized("password.conf", text), "{text}");
        }
        assert!(!recognized("hosts", "127.0.0.1  localhost\n::1  localhost\n"));
    }

    #[test]
    fn a_single_directive_is_recognized_only_in_a_conf_file() {
        for text in ["$NAME=a  b", "includer  a", "~SEQ(i, 1, 3) $BLOCK", "10.0.0.1", "#secret"] {
            assert!(recognized("part.conf", text) && !recognized("password", text), "{text}");
        }
    }
}
