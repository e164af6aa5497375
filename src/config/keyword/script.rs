//! Splits the raw rest of a line into command, user and group, and the command into its arguments.

use vrrpd_model::config::{Account, Command};
use vrrpd_model::units::any_bytes::character_of;

use super::shell_syntax::{ShellSyntax, shell_syntax};
use crate::text::is_blank;

/// The error for text that cannot be split into words, because a quote is not closed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct OpenQuote;

/// Parses `SCRIPT [USER [GROUP]]`. Yields `None` if there is no script.
pub(crate) fn command(rest: &str) -> Result<Option<Command>, OpenQuote> {
    let mut words = split(rest, false)?.into_iter();
    let Some(line) = words.next() else { return Ok(None) };
    let argv = split(&line, true)?;
    let account = words.next().map(|user| Account { user, group: words.next() });
    let some = argv.first().is_some_and(|program| !program.is_empty());
    Ok(some.then_some(Command { argv, account }))
}

/// Finds shell syntax in the command of `SCRIPT [USER [GROUP]]`, which no shell interprets.
pub(super) fn find_shell_syntax(rest: &str) -> Option<ShellSyntax> {
    shell_syntax(&command_line(rest)?)
}

/// Returns `SCRIPT` of `SCRIPT [USER [GROUP]]`, without its enclosing quotes.
pub(super) fn command_line(rest: &str) -> Option<String> {
    split(rest, false).ok()?.into_iter().next()
}

/// Splits text into words, interpreting C escape sequences.
pub(super) fn words(text: &str) -> Result<Vec<String>, OpenQuote> {
    split(text, true)
}

/// Like [`words`], with the byte offset at which each word starts.
pub(super) fn located_words(text: &str) -> Result<Vec<(usize, String)>, OpenQuote> {
    split_located(text, true)
}

fn split(text: &str, escapes: bool) -> Result<Vec<String>, OpenQuote> {
    Ok(split_located(text, escapes)?.into_iter().map(|(_, word)| word).collect())
}

/// Splits text at whitespace outside single or double quotes, and returns each word with its byte offset. With
/// `escapes`, C escape sequences are interpreted.
fn split_located(text: &str, escapes: bool) -> Result<Vec<(usize, String)>, OpenQuote> {
    let mut start = 0;
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        match (c, quote) {
            ('\\', _) if escapes => {
                let escaped = escape(&mut rest);
                word.get_or_insert_default().extend(escaped);
            }
            // In the first pass a backslash only protects the next character, and both are kept.
            ('\\', _) => word.get_or_insert_default().extend(std::iter::once('\\').chain(rest.next())),
            (c, Some(open)) if c == open => quote = None,
            ('"' | '\'', None) => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (c, None) if is_blank(c) => {
                words.extend(word.take().map(|word| (start, word)));
                start = text.len() - rest.as_str().len();
            }
            (c, _) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word.map(|word| (start, word)));
    if quote.is_some() { Err(OpenQuote) } else { Ok(words) }
}

/// Parses the escape sequence after a backslash.
fn escape(rest: &mut std::str::Chars<'_>) -> Option<char> {
    let c = rest.next()?;
    Some(match c {
        'a' => '\x07',
        'b' => '\x08',
        'E' => '\x1b',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        'x' => digits(rest, None, 16).and_then(byte).unwrap_or('x'),
        'c' => char::from(u8::try_from(rest.next()?).ok()? & 0x1f),
        '0'..='7' => byte(digits(rest, c.to_digit(8), 8)? & 0xff)?,
        other => other,
    })
}

/// Converts the value of a numeric escape such as `\x41` to a character. Returns `None` if it exceeds one byte.
fn byte(value: u32) -> Option<char> {
    u8::try_from(value).ok().map(character_of)
}

/// Appends up to two digits from `rest` to the numeric escape `value`.
fn digits(rest: &mut std::str::Chars<'_>, mut value: Option<u32>, radix: u32) -> Option<u32> {
    for _ in 0..2 {
        let mut ahead = rest.clone();
        let Some(digit) = ahead.next().and_then(|c| c.to_digit(radix)) else { break };
        value = Some(value.unwrap_or(0) * radix + digit);
        *rest = ahead;
    }
    value
}

/// Whether the user of a script is more likely the first argument of a command that lacks its quotes.
pub(super) fn looks_like_argument(account: &Account) -> bool {
    // `backup` is missing, because Debian has such a user.
    const ARGUMENTS: [&str; 9] =
        ["start", "stop", "restart", "reload", "master", "fault", "MASTER", "BACKUP", "FAULT"];
    let user = account.user.as_str();
    let has_operator = |word: &str| word.contains(['&', '|', ';', '<', '>']);
    user.starts_with('-')
        || user.contains('/')
        || ARGUMENTS.contains(&user)
        || has_operator(user)
        || account.group.as_deref().is_some_and(has_operator)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(rest: &str) -> Option<(Vec<String>, Option<String>, Option<String>)> {
        let Ok(Some(made)) = command(rest) else { return None };
        let (user, group) = made.account.map_or((None, None), |a| (Some(a.user), a.group));
        Some((made.argv, user, group))
    }

    #[test]
    fn the_first_word_is_the_command_line() {
        type Case<'c> = (&'c str, &'c [&'c str], Option<&'c str>, Option<&'c str>);
        let cases: &[Case<'_>] = &[
            ("/x/y a b", &["/x/y"], Some("a"), Some("b")),
            ("\"/x/y a b\" user group", &["/x/y", "a", "b"], Some("user"), Some("group")),
            ("'/x/y a'", &["/x/y", "a"], None, None),
            ("\"cmd 'a b' c\"", &["cmd", "a b", "c"], None, None),
            (r#""cmd a\x41\101\tb""#, &["cmd", "aAA\tb"], None, None),
            ("\"cmd ''\"", &["cmd", ""], None, None),
            // As observed with keepalived 2.4.3.
            (r#""cmd \"c d\" e""#, &["cmd", "\"c", "d\"", "e"], None, None),
            (r#""cmd a\"b""#, &["cmd", "a\"b"], None, None),
            (r#""cmd 'c d' \x41\\ e" user"#, &["cmd", "c d", "A\\", "e"], Some("user"), None),
        ];
        for (rest, argv, user, group) in cases {
            let want = (
                argv.iter().map(|word| (*word).to_owned()).collect(),
                user.map(str::to_owned),
                group.map(str::to_owned),
            );
            assert_eq!(parts(rest), Some(want), "{rest}");
        }
    }

    #[test]
    fn open_quotes_and_nothing_are_no_command() {
        assert_eq!(command("'/x/y"), Err(OpenQuote));
        assert_eq!(command("\"/x 'y\""), Err(OpenQuote));
        assert_eq!(command("\"\""), Ok(None));
    }
}
