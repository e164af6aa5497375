//! Detects Unicode characters that look like a space or a quote, as pasted from web pages and word
//! processors.
//!
//! keepalived treats them as letters, and then rejects a line that looks correct.

use vrrpd_model::units::any_bytes::byte_of;

/// The first occurrence of a lookalike character in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lookalike {
    /// Byte offset of the lookalike Unicode character in the configuration text.
    pub(super) at: usize,
    pub(super) character: char,
    /// The warning text, which names the lookalike Unicode character and says how it is treated.
    pub(super) what: String,
}

/// Replaces lookalike whitespace with spaces, preserving byte offsets. Returns the new text and the
/// characters found.
///
/// Comments, double-quoted strings and secrets are not changed. A secret must be identical on all nodes.
pub(super) fn replace(text: String) -> (String, Vec<Lookalike>) {
    if text.is_ascii() {
        return (text, Vec::new());
    }
    let mut scanner = Scanner { found: Vec::new(), bytes: None };
    let mut start = 0;
    for line in text.split_inclusive('\n') {
        if !line.is_ascii() {
            scanner.line(&text, start, line);
        }
        start += line.len();
    }
    // The result is valid UTF-8, because whole characters were replaced by ASCII.
    let replaced = scanner.bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    (replaced.unwrap_or(text), scanner.found)
}

/// The state of scanning one file for lookalike characters.
struct Scanner {
    found: Vec<Lookalike>,
    /// A copy of the file's text with lookalike characters replaced; `None` until the first one is found.
    bytes: Option<Vec<u8>>,
}

impl Scanner {
    /// Scans the line that starts at byte `start` of `text`.
    fn line(&mut self, text: &str, start: usize, line: &str) {
        // A `$NAME=value` definition may contain a secret, which cannot be recognized as one there.
        if line.trim_start().starts_with('$') && line.contains('=') {
            return;
        }
        let secret = secret_word(line);
        // The number of words started so far, the previous character, and the open quote.
        let (mut words, mut before, mut open) = (0, ' ', None);
        let mut characters = line.char_indices().peekable();
        while let Some((at, character)) = characters.next() {
            if let Some(quote) = open {
                open = open.filter(|_| character != quote);
                before = character;
                continue;
            }
            // In a command line, single quotes protect their content too.
            let encloses = || before == ' ' && line.get(at + 1..).is_some_and(|rest| rest.contains('\''));
            if character == '"' || (character == '\'' && encloses()) {
                open = Some(character);
                words += usize::from(before == ' ');
                before = character;
                continue;
            }
            if matches!(character, '#' | '!') {
                return;
            }
            let next = characters.peek().map_or(' ', |(_, next)| *next);
            let joins =
                matches!(character, '\u{200c}' | '\u{200d}') && !before.is_ascii() && !next.is_ascii();
            let begins = before == ' ';
            let in_secret = secret == Some(words) && !begins;
            let mut shows_blank = character.is_ascii_whitespace();
            if let Some(name) = blank(character).filter(|_| !joins) {
                shows_blank = !in_secret;
                if shows_blank {
                    self.blank(text, start + at, character);
                    self.note(
                        start + at,
                        character,
                        name,
                        "is treated as a space, here and elsewhere; replace it with an ASCII space",
                    );
                } else {
                    self.note(start + at, character, name, "is part of the secret, as in keepalived");
                }
            } else if begins && is_quote(character) {
                self.note(
                    start + at,
                    character,
                    "a typographic quote",
                    "does not start or end a string; use `\"`",
                );
            }
            before = if shows_blank { ' ' } else { character };
            words += usize::from(begins && !shows_blank);
        }
    }

    /// Replaces a lookalike character with ASCII spaces, or with a newline if it is a Unicode line separator.
    fn blank(&mut self, text: &str, at: usize, character: char) {
        let bytes = self.bytes.get_or_insert_with(|| text.as_bytes().to_vec());
        if let Some(slot) = bytes.get_mut(at..at + character.len_utf8()) {
            slot.fill(b' ');
            if matches!(character, '\u{85}' | '\u{2028}' | '\u{2029}') {
                slot[0] = b'\n';
            }
        }
    }

    fn note(&mut self, at: usize, character: char, name: &str, what: &str) {
        if self.found.iter().all(|known| known.character != character) {
            self.found.push(Lookalike {
                at,
                character,
                what: format!("{name} ({}) {what}", number(character)),
            });
        }
    }
}

fn number(character: char) -> String {
    match byte_of(character) {
        Some(byte) => format!("byte 0x{byte:02X}"),
        None => format!("U+{:04X}", u32::from(character)),
    }
}

/// A lookalike character in a command line, where [`replace`] changes nothing.
pub(crate) struct CommandLookalike {
    /// The warning text.
    pub(crate) what: String,
    /// Whether the character is between the quotes of an argument, which may be a text that needs it.
    pub(crate) may_be_data: bool,
}

/// Finds a character that looks like a space, like the hyphen of an option, or like a quote at the start of a word. One
/// outside the quotes of an argument is preferred.
pub(crate) fn lookalike_in_command(command: &str) -> Option<CommandLookalike> {
    let mut first_in_quotes = None;
    let mut open_quote = None;
    let mut before = ' ';
    for character in command.chars() {
        if open_quote == Some(character) {
            open_quote = None;
        } else if open_quote.is_none() && matches!(character, '"' | '\'') {
            open_quote = Some(character);
        } else if let Some(Imitation { name, replacement }) = Imitation::of(before, character) {
            let what =
                format!("the command has {name} ({}); replace it with {replacement}", number(character));
            if open_quote.is_none() {
                return Some(CommandLookalike { what, may_be_data: false });
            }
            first_in_quotes.get_or_insert(CommandLookalike { what, may_be_data: true });
        }
        before = character;
    }
    first_in_quotes
}

/// A character of a command line that resembles an ASCII character.
struct Imitation {
    name: &'static str,
    replacement: &'static str,
}

impl Imitation {
    fn of(before: char, character: char) -> Option<Self> {
        let is_dash = matches!(character, '\u{2010}'..='\u{2015}' | '\u{2212}')
            || matches!(byte_of(character), Some(0x96 | 0x97));
        // Some scripts write their words with joiners and other spaces.
        if let Some(name) = blank(character).filter(|_| before.is_ascii()) {
            Some(Self { name, replacement: "an ASCII space" })
        } else if is_dash && matches!(before, ' ' | '-') {
            Some(Self { name: "a typographic dash", replacement: "`-` or `--`" })
        } else if is_quote(character) && before == ' ' {
            Some(Self { name: "a typographic quote", replacement: "an ASCII quote" })
        } else {
            None
        }
    }
}

/// Returns the 1-based index of the word in `line` that is a secret. The line may start with an `@ID`
/// condition.
fn secret_word(line: &str) -> Option<usize> {
    let words = line.split(|c: char| c.is_ascii_whitespace() || blank(c).is_some());
    let mut words = words.filter(|word| !word.is_empty()).enumerate();
    words.find_map(|(before, word)| match word {
        "auth_pass" => Some(before + 2),
        "key" if before < 2 => Some(before + 3),
        _ => None,
    })
}

/// Returns the name of a character that displays as whitespace or is invisible.
fn blank(character: char) -> Option<&'static str> {
    Some(match character {
        '\u{a0}' => "a no-break space",
        '\u{202f}' => "a narrow no-break space",
        '\u{200b}' => "a zero-width space",
        '\u{feff}' => "a byte-order mark",
        '\u{200c}' | '\u{200d}' | '\u{2060}' => "a zero-width joiner",
        '\u{3000}' => "a full-width space",
        '\u{ad}' => "a soft hyphen",
        '\u{85}' | '\u{2028}' | '\u{2029}' => "a Unicode line separator",
        '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            "a bidirectional control character"
        }
        '\u{1680}' | '\u{180e}' | '\u{2000}'..='\u{200a}' | '\u{205f}' | '\u{2800}' | '\u{3164}' => {
            "a typographic space"
        }
        // The no-break space of ISO 8859 and Windows-1252.
        _ if byte_of(character) == Some(0xa0) => "a no-break space",
        _ => return None,
    })
}

/// Whether a character looks like a quote but does not act as one.
fn is_quote(character: char) -> bool {
    match character {
        '\u{2018}'..='\u{201f}' | '\u{2039}' | '\u{203a}' | '\u{2032}' | '\u{2033}' => true,
        '\u{ab}' | '\u{bb}' | '\u{ff02}' | '\u{ff07}' => true,
        // The typographic quotes of Windows-1252.
        _ => matches!(byte_of(character), Some(0x82 | 0x84 | 0x91..=0x94)),
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::any_bytes::text_of;

    use super::*;

    fn replaced(text: &str) -> (String, Vec<String>) {
        let (text, found) = replace(text.to_owned());
        (text, found.into_iter().map(|found| found.what).collect())
    }

    #[test]
    fn lookalike_whitespace_is_replaced_and_reported_once() {
        for (character, name) in [
            ('\u{a0}', "a no-break space (U+00A0)"),
            ('\u{200b}', "a zero-width space (U+200B)"),
            ('\u{feff}', "a byte-order mark (U+FEFF)"),
            ('\u{3000}', "a full-width space (U+3000)"),
            ('\u{2003}', "a typographic space (U+2003)"),
        ] {
            let (text, found) =
                replaced(&format!("priority{character}150\n{character}state MASTER{character}\n"));
            let words: Vec<&str> = text.split_ascii_whitespace().collect();
            assert_eq!(words, ["priority", "150", "state", "MASTER"], "{name}");
            assert_eq!(
                found,
                [format!("{name} is treated as a space, here and elsewhere; replace it with an ASCII space")]
            );
        }
        let (text, found) = replaced(&text_of(b"priority\xa0150".to_vec()));
        assert_eq!((text.split_ascii_whitespace().count(), found.len()), (2, 1));
    }

    #[test]
    fn comments_strings_and_names_are_unchanged() {
        for line in [
            "# a\u{a0}comment",
            "router_id \"a\u{a0}b\"",
            "notify '/x/y a\u{a0}b' root",
            "$PASS=ge\u{a0}heim",
            "vrrp_instance grüße {",
            "vrrp_instance می\u{200c}خواهم {",
        ] {
            assert_eq!(replaced(line), (line.to_owned(), vec![]), "{line}");
        }
    }

    #[test]
    fn a_secret_keeps_its_bytes() {
        for (line, want) in [
            ("  auth_pass\u{a0}geheim\u{a0}", "  auth_pass  geheim\u{a0}"),
            ("key 1 ge\u{a0}heim", "key 1 ge\u{a0}heim"),
            ("@node1 auth_pass ge\u{a0}heim", "@node1 auth_pass ge\u{a0}heim"),
            ("authentication { auth_pass ge\u{a0}heim }", "authentication { auth_pass ge\u{a0}heim }"),
        ] {
            let (text, found) = replaced(line);
            assert_eq!((text.as_str(), found.len()), (want, 1), "{found:?}");
        }
    }

    #[test]
    fn a_typographic_quote_is_reported() {
        let (text, found) = replaced("notify “/x/y a”\nrouter_id Bob’s");
        assert_eq!(text, "notify “/x/y a”\nrouter_id Bob’s");
        assert_eq!(found, ["a typographic quote (U+201C) does not start or end a string; use `\"`"]);
    }
}
