//! Detects shell syntax in command lines, which are executed without a shell.

/// Characters that a shell would interpret, but that the program receives literally.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ShellSyntax {
    /// The shell operator, such as `|`, that was found in the command line.
    pub(super) found: String,
    /// Whether the operator that was found is certainly shell syntax. `a|b`, for example, could be a regular
    /// expression.
    pub(super) sure: bool,
}

impl ShellSyntax {
    /// Whether a command needs a shell for this operator to produce the exit status that its author meant.
    pub(super) fn changes_result(&self) -> bool {
        self.sure && !matches!(self.found.as_str(), "<" | ">")
    }

    pub(super) fn warning(&self) -> String {
        let found = if self.found == "`" { "a backquote".to_owned() } else { format!("`{}`", self.found) };
        let instead = "move the command into a script, or use `/bin/sh -c '...'`";
        format!(
            "contains {found}, but is run without a shell, so the program receives it as an argument; \
             {instead}"
        )
    }
}

/// Finds the first shell operator in a command line that quotes do not protect. An operator that is certainly
/// shell syntax is preferred to a doubtful one.
pub(super) fn shell_syntax(line: &str) -> Option<ShellSyntax> {
    let words = protected(line);
    let mut found = words.split(|c| matches!(c, Piece::Blank)).filter_map(in_word);
    let first = found.next()?;
    if first.sure { Some(first) } else { Some(found.find(|syntax| syntax.sure).unwrap_or(first)) }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Piece {
    Blank,
    /// A command-line character that is outside any quotes.
    Bare(char),
    /// A command-line character inside double quotes, where a shell would still expand `$` and backquotes.
    Quoted(char),
    /// A command-line character that a shell would take literally.
    Kept,
}

fn protected(line: &str) -> Vec<Piece> {
    let mut quote = None;
    let mut chars = line.chars();
    let mut pieces = Vec::with_capacity(line.len());
    while let Some(c) = chars.next() {
        pieces.push(match (c, quote) {
            ('\\', _) => {
                chars.next();
                Piece::Kept
            }
            (c, Some(open)) if c == open => {
                quote = None;
                Piece::Kept
            }
            ('"' | '\'', None) => {
                quote = Some(c);
                Piece::Kept
            }
            (_, Some('\'')) => Piece::Kept,
            (c, Some(_)) => Piece::Quoted(c),
            (c, None) if c.is_whitespace() => Piece::Blank,
            (c, None) => Piece::Bare(c),
        });
    }
    pieces
}

fn in_word(word: &[Piece]) -> Option<ShellSyntax> {
    let bare = |piece: Option<&Piece>| match piece {
        Some(Piece::Bare(c)) => Some(*c),
        _ => None,
    };
    let any = |piece: Option<&Piece>| match piece {
        Some(Piece::Bare(c) | Piece::Quoted(c)) => Some(*c),
        _ => None,
    };
    let syntax = |found: &str, sure| Some(ShellSyntax { found: found.to_owned(), sure });
    let digits =
        word.iter().take_while(|piece| bare(Some(piece)).is_some_and(|c| c.is_ascii_digit())).count();
    for (at, piece) in word.iter().enumerate() {
        let next = word.get(at + 1);
        match (any(Some(piece)), any(next)) {
            (Some('`'), _) => return syntax("`", true),
            (Some('$'), Some('(')) => return syntax("$(", true),
            (Some('$'), Some('{')) => return syntax("${", false),
            (Some('$'), Some(c)) if c.is_ascii_alphabetic() || c == '_' => return syntax("$", false),
            _ => {}
        }
        let Some(c @ ('|' | '&' | ';' | '<' | '>')) = bare(Some(piece)) else { continue };
        let doubled = bare(next) == Some(c);
        // An operator at the start or end of a word, or before a path, is not part of a pattern or URL.
        let sure = at <= digits || next.is_none() || bare(next) == Some('/');
        match c {
            '|' | '&' if doubled => return syntax(&format!("{c}{c}"), true),
            // Probably part of a URL, as in `?a=1&b=2`.
            '&' | ';' | '<' | '>' if !sure => {}
            _ => return syntax(&c.to_string(), sure),
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shell_operators_are_found_unless_quoted() {
        let cases: &[(&str, Option<(&str, bool)>)] = &[
            ("/usr/sbin/ip addr |/usr/bin/grep 192.0.2.1", Some(("|", true))),
            ("/usr/sbin/ip addr | grep x", Some(("|", true))),
            ("/bin/ip addr|grep x", Some(("|", false))),
            ("/bin/ip addr|/bin/grep x", Some(("|", true))),
            ("pgrep a|b && exit 1", Some(("&&", true))),
            ("killall -0 haproxy || killall -0 nginx", Some(("||", true))),
            ("true; false", Some((";", true))),
            ("true ; false", Some((";", true))),
            ("/x/check.sh > /dev/null 2>&1", Some((">", true))),
            ("/x/check.sh 2>/dev/null", Some((">", true))),
            ("/x/check.sh </dev/null", Some(("<", true))),
            ("/x/serve &", Some(("&", true))),
            ("/x/check $(hostname)", Some(("$(", true))),
            ("/x/check `hostname`", Some(("`", true))),
            ("/x/check \"$(hostname)\"", Some(("$(", true))),
            ("/x/check $HOSTNAME", Some(("$", false))),
            ("/x/check ${HOSTNAME}", Some(("${", false))),
            ("/bin/sh -c 'ip addr | grep x && exit 1'", None),
            ("/usr/bin/awk '{ print $1; }' /x", None),
            (r"/x/check a\|b \; \> \$(x)", None),
            ("/usr/bin/curl http://192.0.2.1/?a=1&b=2;c", None),
            ("/usr/bin/pgrep -f ^haproxy$", None),
            ("/x/check \"a | b\" 'c' 10 -5", None),
            ("", None),
        ];
        for (line, want) in cases {
            let found = shell_syntax(line);
            let found = found.as_ref().map(|syntax| (syntax.found.as_str(), syntax.sure));
            assert_eq!(found, *want, "{line}");
        }
    }
}
