//! Splits the lines of a script into commands and words, roughly as a shell does.
//!
//! This is no parser, and its result is only good for warnings. Brackets and commas separate words, so that it also finds
//! the commands that Python and Perl scripts run.

use rustc_hash::FxHashMap;

/// Longer lines are data, and are skipped.
const MAX_LINE_LEN: usize = 4096;
/// Variables with longer values are not expanded.
const MAX_VALUE_LEN: usize = 200;
/// How deeply `sh -c` and similar commands may be nested.
const MAX_NESTING: usize = 3;
/// Options, builtins and functions whose next argument is a command line.
const EVALUATORS: [&str; 12] = [
    "-c",
    "-ec",
    "eval",
    "trap",
    "system",
    "run",
    "call",
    "check_call",
    "check_output",
    "getoutput",
    "popen",
    "Popen",
];
/// Programs whose arguments are only text, or a command for another host or a container.
const TEXT_PROGRAMS: [&str; 7] = ["echo", "printf", "logger", "ssh", "docker", "podman", "kubectl"];

/// The commands of one line, each as its words without quotes.
#[derive(Debug, Default)]
pub(super) struct Line {
    commands: Vec<Vec<String>>,
    is_background: bool,
}

impl Line {
    pub(super) fn of_argv(argv: &[String]) -> Self {
        let mut line = Self::default();
        line.add(argv.to_vec(), 0);
        line
    }

    pub(super) fn commands(&self) -> impl Iterator<Item = &[String]> {
        self.commands.iter().map(Vec::as_slice)
    }

    /// Whether the line ends in `&`.
    pub(super) fn is_background(&self) -> bool {
        self.is_background
    }

    fn add_text(&mut self, text: &str, nesting: usize) {
        self.is_background |= text.ends_with('&') && !text.ends_with("&&");
        for words in split(text) {
            self.add(words, nesting);
        }
    }

    fn add(&mut self, mut words: Vec<String>, nesting: usize) {
        if let Some(index) = words.iter().position(|word| TEXT_PROGRAMS.contains(&file_name(word))) {
            words.truncate(index);
        }
        for pair in words.windows(2).filter(|_| nesting < MAX_NESTING) {
            if pair[0].rsplit('.').next().is_some_and(|name| EVALUATORS.contains(&name)) {
                self.add_text(&pair[1], nesting + 1);
            }
        }
        self.commands.push(words);
    }

    /// Replaces the words that consist of one known variable, and records the line's assignments.
    fn expand(&mut self, variables: &mut FxHashMap<String, String>) {
        for word in self.commands.iter_mut().flatten() {
            if let Some(value) =
                word.strip_prefix('$').and_then(|name| variables.get(name.trim_matches(['{', '}'])))
            {
                word.clone_from(value);
            } else if let Some((name, value)) = word.split_once('=').filter(|_| word.len() <= MAX_VALUE_LEN) {
                variables.insert(name.to_owned(), value.to_owned());
            }
        }
    }
}

/// Returns the words of each command that `argv` runs, including those in the argument of `sh -c`.
pub fn commands(argv: &[String]) -> Vec<Vec<String>> {
    Line::of_argv(argv).commands
}

/// Returns the last component of a path. A word with spaces is a message, and is returned whole.
pub fn file_name(word: &str) -> &str {
    word.rsplit_once('/').filter(|_| !word.contains(' ')).map_or(word, |(_, name)| name)
}

/// Returns the lines of a script with their numbers. Continued lines are joined, and here-documents are skipped.
pub(super) fn lines(source: &str) -> impl Iterator<Item = (u32, Line)> {
    let mut rest = (1..).zip(source.lines().map(str::trim));
    let mut variables = FxHashMap::default();
    std::iter::from_fn(move || {
        let (number, first) = rest.find(|(_, text)| !text.starts_with('#'))?;
        // The brackets keep `grep` from finding its own process.
        let mut text = first.replace("[k]eepalived", "keepalived");
        while text.ends_with('\\')
            && let Some((_, next)) = rest.next()
        {
            text.pop();
            text += next;
        }
        let mut line = Line::default();
        if text.len() <= MAX_LINE_LEN {
            line.add_text(&text, 0);
            line.expand(&mut variables);
        }
        if let Some(end) = here_document_end(&text) {
            rest.find(|(_, text)| *text == end);
        }
        Some((number, line))
    })
}

/// Returns the delimiter of a here-document that starts on this line. Only upper case is recognized, because `<<` is also
/// an operator.
fn here_document_end(text: &str) -> Option<&str> {
    let (before, after) = text.split_once("<<")?;
    let end = after.trim_start_matches('-').split_whitespace().next()?.trim_matches(['"', '\'']);
    let is_quoted = before.matches(['"', '\'']).count() % 2 == 1;
    (!is_quoted && end.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_')).then_some(end)
}

/// A command that is being split into words.
#[derive(Default)]
struct Partial {
    words: Vec<String>,
    word: String,
    quote: Option<char>,
    /// The character that ends this command substitution.
    end: Option<char>,
}

impl Partial {
    fn end_word(&mut self) {
        if !self.word.is_empty() {
            self.words.push(std::mem::take(&mut self.word));
        }
    }

    fn take_words(&mut self) -> Vec<String> {
        self.end_word();
        std::mem::take(&mut self.words)
    }
}

fn split(text: &str) -> Vec<Vec<String>> {
    let (mut commands, mut outer, mut current) = (Vec::new(), Vec::new(), Partial::default());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match (c, current.quote) {
            (c, Some(quote)) if c == quote => current.quote = None,
            (c, Some('\'')) => current.word.push(c),
            ('\\', _) => current.word.extend(chars.next()),
            (c, None) if current.end == Some(c) => {
                commands.push(current.take_words());
                current = outer.pop().unwrap_or_default();
            }
            ('`' | '$', _) if c == '`' || chars.peek() == Some(&'(') => {
                outer.push(std::mem::take(&mut current));
                current.end = Some(if c == '`' { c } else { ')' });
            }
            ('"' | '\'', None) => current.quote = Some(c),
            ('#', None) if current.word.is_empty() => break,
            (';' | '&' | '|', None) => commands.push(current.take_words()),
            (' ' | '\t' | '(' | ')' | '[' | ']' | ',' | '<' | '>', None) => current.end_word(),
            (c, _) => current.word.push(c),
        }
    }
    commands.push(current.take_words());
    commands
}
