//! Decides how much of a configuration problem is public, from its kind and its line. Its message plays no part.

use std::collections::HashSet;
use std::sync::LazyLock;

use vrrpd_model::text::{may_contain_arguments, visible};

use crate::invalid_probe::InvalidProbe;
use crate::keyword::{ScriptKind, keywords};
use crate::problem_kind::ProblemKind;
use crate::secrets::mentions_secret;

/// What unprivileged users may see of a configuration problem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Disclosure {
    /// The message and the suggestion.
    Message,
    /// This text instead of the message.
    Summary(String),
    CodeOnly,
}

/// The line that has a problem.
pub(crate) struct Source<'l> {
    pub(crate) line: &'l str,
    /// The keyword whose arguments were being parsed. `None` for a problem that validation has found.
    pub(crate) keyword: Option<&'static str>,
    /// Whether the keyword tables forbid quoting the values on the line.
    pub(crate) is_secret: bool,
}

impl Source<'_> {
    /// Whether the line may have a secret that no keyword table knows of: after a misspelled keyword, or in a `$NAME`.
    fn looks_secret(&self) -> bool {
        mentions_secret(self.line) || self.line.contains('$')
    }

    /// Whether a command may have been wrapped onto this line, or written in place of its `vrrp_script`.
    fn looks_like_command(&self) -> bool {
        self.line.contains('"') || self.line.trim_start().starts_with('-')
    }

    fn has_public_values(&self) -> bool {
        // A list block has no keyword table that would mark a misplaced script line.
        let has_command = self.line.split([' ', '\t', '{', '}', '"']).any(takes_command);
        !self.is_secret && !has_command && !self.line.contains("://")
    }
}

impl Disclosure {
    pub(crate) fn of(kind: &ProblemKind, source: &Source<'_>) -> Self {
        if quotes_only_keywords(kind) || matches!(kind, ProblemKind::IgnoredFailover { .. }) {
            return Self::Message;
        }
        if source.looks_secret() {
            return Self::CodeOnly;
        }

        match kind {
            ProblemKind::Script { path, .. } => Self::of_script(path, source),
            ProblemKind::UnknownUser { .. } => {
                Self::Summary("the user or group for scripts does not exist, so they are disabled".to_owned())
            }
            _ if may_quote(kind, source) => Self::Message,
            _ => Self::CodeOnly,
        }
    }

    fn of_script(program: &str, source: &Source<'_>) -> Self {
        if may_contain_arguments(program) {
            return Self::CodeOnly;
        }
        if source.keyword.is_none() {
            return Self::Message;
        }

        // The parser checks only the user and group, which are the first two arguments of an unquoted command.
        Self::Summary(format!(
            "script `{}` is disabled, because its user or group does not exist; a command with arguments needs \
             double quotes",
            visible(program)
        ))
    }
}

/// Whether `word` is a keyword of any block.
pub(crate) fn is_keyword(word: &str) -> bool {
    static KEYWORDS: LazyLock<HashSet<&str>> =
        LazyLock::new(|| keywords().iter().map(|keyword| keyword.name).collect());
    KEYWORDS.contains(word)
}

/// Whether a command line may follow `word`.
pub(crate) fn takes_command(word: &str) -> bool {
    if is_keyword(word) {
        return ScriptKind::of(word).is_some();
    }
    // The word may be a misspelled or invented keyword, such as `notify_start`.
    word.starts_with("notify") || word.ends_with("_script")
}

fn quotes_only_keywords(kind: &ProblemKind) -> bool {
    match kind {
        ProblemKind::UnclosedQuote | ProblemKind::UnexpectedClose | ProblemKind::NoScriptSecurity => true,
        ProblemKind::Unclosed { keyword }
        | ProblemKind::MissingOpen { keyword }
        | ProblemKind::MissingWord { keyword, .. }
        | ProblemKind::Incomplete { keyword, .. }
        | ProblemKind::Repeated { keyword } => is_keyword(keyword),
        _ => false,
    }
}

/// Whether the values that `kind` takes from its line are public.
fn may_quote(kind: &ProblemKind, source: &Source<'_>) -> bool {
    match kind {
        // The password may have been written in place of a file name.
        ProblemKind::TlsFile(_) => false,
        ProblemKind::Probe { error, suggestion } | ProblemKind::ClientProbe { error, suggestion } => {
            may_quote_probe(error, suggestion.is_some(), source)
        }
        // A word that resembles a keyword, or the name of an agent's parameter, is no value.
        ProblemKind::UnknownKeyword { suggestion: Some(_), .. } | ProblemKind::Misplaced { .. } => {
            !source.is_secret
        }
        ProblemKind::Takeover { suggestion: Some(_), .. } => true,
        ProblemKind::UnknownKeyword { .. } | ProblemKind::Undefined { suggestion: None, .. } => {
            source.has_public_values() && !source.looks_like_command()
        }
        _ => source.has_public_values(),
    }
}

fn may_quote_probe(error: &InvalidProbe, has_suggestion: bool, source: &Source<'_>) -> bool {
    match error {
        // The word may be a URL with a misspelled or missing scheme.
        InvalidProbe::UnknownKind(_) => false,
        // These quote no path, query or credentials of the URL.
        InvalidProbe::HostNameInUrl(_)
        | InvalidProbe::Credentials
        | InvalidProbe::Path
        | InvalidProbe::FailoverInScript
        | InvalidProbe::RepeatedClientOption(_)
        | InvalidProbe::Status(_)
        | InvalidProbe::CaFile { .. }
            if !has_suggestion =>
        {
            true
        }
        InvalidProbe::UnknownOption(_) | InvalidProbe::UnknownClientOption(_) if has_suggestion => true,
        _ => source.has_public_values(),
    }
}
