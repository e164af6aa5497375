//! Everything that can be wrong with a configuration, with its data.

use super::consequence::{Class, Consequence};

/// One fault of a configuration, with its data.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// No main file.
    #[error("the configuration cannot be read: {why}")]
    NoMainFile {
        /// Reason.
        why: String,
    },
    /// The main file has an execute bit.
    #[error(
        "the configuration file is executable; vrrpd reads it, but keepalived would not: run `chmod a-x` on it"
    )]
    ExecutableMainFile,
    /// The name of the main file is a pattern.
    #[error("{count} files match; all of them are read, in this order")]
    SeveralMainFiles {
        /// How many.
        count: usize,
    },
    /// A line beyond the limit.
    #[error("the line is longer than {most} bytes, so the file cannot be used")]
    LineTooLong {
        /// Limit in bytes.
        most: usize,
    },
    /// A line that counts as it is written, though not in keepalived.
    #[error("keepalived takes what stands behind {most} bytes of a line for another line")]
    LongEnd {
        /// Limit in bytes.
        most: usize,
    },
    /// A carriage return without a line feed.
    #[error("this carriage return ends no line: what follows it belongs to the same one, or to its comment")]
    LoneReturn,
    /// A character that looks like another one.
    #[error("{what}")]
    Lookalike {
        /// Its name, and what it counts for.
        what: String,
    },
    /// A NUL byte.
    #[error("the line holds a NUL byte and is left out")]
    NulByte,
    /// Includes and loops give too much.
    #[error("there are more than {most} lines, so the file cannot be used")]
    TooManyLines {
        /// Limit.
        most: u32,
    },
    /// Definitions are used too often.
    #[error("definitions are used more than {most} times, so the file cannot be used")]
    TooManyReferences {
        /// Limit.
        most: u32,
    },
    /// Files, and what definitions make of them.
    #[error("there are more than {most} bytes of text, so the file cannot be used")]
    TooMuchText {
        /// Limit.
        most: u64,
    },
    /// A definition that stands in its own value.
    #[error("{why}, so it is left out")]
    EndlessDefinition {
        /// What is beyond which limit.
        why: String,
    },
    /// A loop or a line that grows beyond its limit.
    #[error("{why}, so the file cannot be used")]
    Endless {
        /// What is beyond which limit.
        why: String,
    },
    /// A file that includes itself.
    #[error("`{path}` is being read already and cannot include itself")]
    IncludeLoop {
        /// The file.
        path: String,
    },
    /// Includes inside includes.
    #[error("includes nest deeper than {most}, so the file cannot be used")]
    IncludeTooDeep {
        /// Limit.
        most: usize,
    },
    /// Blocks, loops or values inside each other.
    #[error("nested deeper than {most}, so the file cannot be used")]
    NestedTooDeep {
        /// Limit.
        most: usize,
    },
    /// `{a,b}` in the name of an include.
    #[error("this names more than {most} files, so the file cannot be used")]
    TooManyAlternatives {
        /// Limit.
        most: usize,
    },
    /// An include that is there but cannot be read.
    #[error("cannot include `{path}`: {why}; without it the file cannot be used")]
    IncludeLost {
        /// The file or pattern.
        path: String,
        /// Reason.
        why: String,
    },
    /// An include that names nothing.
    #[error("no file matches `{pattern}`")]
    IncludeWithoutMatch {
        /// The pattern, without braces.
        pattern: String,
        /// Whether the form of include makes it an error.
        strict: bool,
    },
    /// An include that names something unreadable.
    #[error("cannot include `{path}`: {why}")]
    IncludeUnread {
        /// The file.
        path: String,
        /// Reason.
        why: String,
        /// Whether the form of include makes it an error.
        strict: bool,
    },
    /// `~SEQ` or `~LST`.
    #[error("this loop cannot be: {why}; the line is left out")]
    BadLoop {
        /// Reason.
        why: String,
    },
    /// `$NAME`.
    #[error("substitution stopped: {why}")]
    Substitution {
        /// Reason.
        why: String,
    },
    /// No `"` to its end.
    #[error("this `\"` is never closed; the word is left out")]
    UnclosedQuote,
    /// A block without end.
    #[error("the block `{keyword}` opened here is never closed")]
    Unclosed {
        /// Keyword of the block.
        keyword: String,
    },
    /// A block without begin.
    #[error("`{keyword}` needs a block, but no `{{` follows")]
    MissingOpen {
        /// Keyword of the block.
        keyword: String,
    },
    /// A brace too many.
    #[error("{}", match keyword {
        Some(keyword) => format!("`{keyword}` takes no block; what stands in it is left out"),
        None => "no keyword stands before this `{`; what stands in it is left out".to_owned(),
    })]
    UnexpectedOpen {
        /// The word before it.
        keyword: Option<String>,
    },
    /// A brace too many.
    #[error("this `}}` closes nothing")]
    UnexpectedClose,
    /// A word that is no keyword.
    #[error("unknown keyword `{word}` in {block}")]
    UnknownKeyword {
        /// The word.
        word: String,
        /// The block, as people call it.
        block: &'static str,
        /// The nearest keyword.
        suggestion: Option<&'static str>,
    },
    /// A keyword at the wrong level.
    #[error("`{word}` belongs in {right}, not in {block}")]
    Misplaced {
        /// The keyword.
        word: String,
        /// Where it stands.
        block: &'static str,
        /// Where it belongs.
        right: &'static str,
    },
    /// A word is missing without which keepalived ends.
    #[error("`{keyword}` needs {what}")]
    MissingWord {
        /// The keyword.
        keyword: String,
        /// What is missing.
        what: &'static str,
        /// In `global_defs` or at root level.
        early: bool,
    },
    /// A word is missing and the line does not count.
    #[error("`{keyword}` needs {what}; the line is left out")]
    Incomplete {
        /// The keyword.
        keyword: String,
        /// What is missing.
        what: &'static str,
    },
    /// A value that cannot be.
    #[error("expected {want}, found `{found}`{}", then(.instead))]
    Expected {
        /// What the keyword takes.
        want: String,
        /// The word.
        found: String,
        /// What counts instead; empty when the line does not count.
        instead: &'static str,
    },
    /// A word that no option has.
    #[error("`{keyword}` has no option `{word}`")]
    UnknownOption {
        /// The keyword.
        keyword: String,
        /// The word.
        word: String,
    },
    /// Words beyond what the keyword takes.
    #[error("`{keyword}` takes no `{word}`")]
    SurplusWord {
        /// The keyword.
        keyword: String,
        /// The word.
        word: String,
    },
    /// A keyword that counts once.
    #[error("`{keyword}` is given again; the first one counts")]
    Repeated {
        /// The keyword.
        keyword: String,
    },
    /// Two things of one name.
    #[error("{kind} `{name}` is defined again; the first one counts")]
    Redefined {
        /// The kind of block.
        kind: &'static str,
        /// Its name.
        name: String,
    },
    /// An entry that stands twice.
    #[error("{kind} `{name}` is listed twice; the first one counts")]
    ListedTwice {
        /// The kind of entry.
        kind: &'static str,
        /// The entry.
        name: String,
    },
    /// A name that nothing before it defines.
    #[error("no {kind} `{name}` is defined before this line")]
    Undefined {
        /// The kind of block.
        kind: &'static str,
        /// The name.
        name: String,
        /// The nearest name.
        suggestion: Option<String>,
    },
    /// A keyword whose value is changed or dropped.
    #[error("`{keyword}` {what}")]
    Adjusted {
        /// The keyword.
        keyword: &'static str,
        /// What happens and why.
        what: String,
    },
    /// The same, where the ignored part makes no difference. `-t` still fails, as keepalived's does.
    #[error("`{keyword}` {what}")]
    Redundant {
        /// The keyword.
        keyword: &'static str,
        /// What is ignored and why.
        what: String,
    },
    /// A changed or dropped value that keepalived only logs.
    #[error("`{keyword}` {what}")]
    Remark {
        /// The keyword.
        keyword: &'static str,
        /// What happens and why.
        what: String,
    },
    /// A comment starts inside a value. The value may be a secret, so it is never shown.
    #[error(
        "the value of `{name}` is cut short by `!` or `#`, which starts a comment; put the value in double quotes, or a \
         space before the comment"
    )]
    CutValue {
        /// The keyword or parameter.
        name: String,
    },
    /// Scripts should run as somebody who does not exist.
    #[error("`{keyword}` names {who} that does not exist; {what} left out")]
    UnknownUser {
        /// The keyword.
        keyword: &'static str,
        /// The account.
        who: String,
        /// What does not run.
        what: &'static str,
    },
    /// Works, but is probably not meant.
    #[error("`{keyword}` {what}")]
    Doubtful {
        /// The keyword.
        keyword: &'static str,
        /// What happens and why.
        what: String,
    },
    /// An old spelling.
    #[error("`{keyword}` is deprecated: {what}")]
    Deprecated {
        /// The keyword.
        keyword: &'static str,
        /// What to write.
        what: &'static str,
    },
    /// An instance that cannot run.
    #[error("vrrp_instance `{name}` {what}")]
    Unusable {
        /// The instance.
        name: String,
        /// Why.
        what: String,
    },
    /// The network namespace in which everything would happen.
    #[error("network namespace `{name}` cannot be entered; interfaces are not looked up")]
    NoNamespace {
        /// Its name.
        name: String,
    },
    /// An interface that is not on this host.
    #[error("interface `{name}` does not exist")]
    NoInterface {
        /// The interface.
        name: String,
        /// Whether a daemon could start all the same.
        ends: bool,
    },
    /// A script that cannot or may not run.
    #[error("script `{path}` {why}; it is left out")]
    Script {
        /// The program.
        path: String,
        /// Reason.
        why: String,
        /// keepalived only logs it.
        noted: bool,
    },
    /// Scripts run without `enable_script_security`.
    #[error("scripts are run, but `enable_script_security` is not set")]
    NoScriptSecurity,
    /// A secret that others than its owner may read.
    #[error("the secret in `{path}` can be read by others than its owner")]
    ExposedSecret {
        /// The file.
        path: String,
    },
    /// A file that `SSL_GET` needs: which one, and what is wrong with it.
    #[error("{0}; no SSL_GET can begin without it, so no daemon starts")]
    TlsFile(String),
    /// A group that cannot be.
    #[error("vrrp_sync_group `{name}` {what}")]
    SyncGroup {
        /// The group.
        name: String,
        /// Why, and what follows.
        what: String,
    },
    /// A service or a takeover that is not as it was meant.
    #[error("{kind} `{name}` {what}, so no daemon starts")]
    Takeover {
        /// The kind of block.
        kind: &'static str,
        /// Its name.
        name: String,
        /// Why.
        what: String,
        /// What may have been meant.
        suggestion: Option<String>,
    },
    /// Understood only.
    #[error("`{keyword}` is understood, no effect yet")]
    NoEffectYet {
        /// The keyword.
        keyword: &'static str,
    },
    /// Understood only, and not safe to ignore.
    #[error("`{keyword}` is not supported yet")]
    Refused {
        /// The keyword.
        keyword: &'static str,
    },
}

fn then(instead: &str) -> String {
    if instead.is_empty() { String::new() } else { format!("; {instead}") }
}

impl Fault {
    /// What follows from it, as keepalived has it.
    pub fn consequence(&self) -> Consequence {
        match self {
            Self::NoMainFile { .. } => Consequence::NoMainFile,
            Self::SeveralMainFiles { .. } => Consequence::Reported(Class::MultipleFiles),
            Self::IncludeWithoutMatch { strict: true, .. } | Self::IncludeUnread { strict: true, .. } => {
                Consequence::IncludeFailed
            }
            Self::IncludeWithoutMatch { .. }
            | Self::IncludeUnread { .. }
            | Self::ExecutableMainFile
            | Self::LoneReturn
            | Self::Lookalike { .. }
            | Self::NoNamespace { .. }
            | Self::CutValue { .. }
            | Self::Remark { .. } => Consequence::Noted,
            Self::LineTooLong { .. }
            | Self::TooManyLines { .. }
            | Self::TooManyReferences { .. }
            | Self::TooMuchText { .. }
            | Self::Endless { .. }
            | Self::IncludeTooDeep { .. }
            | Self::NestedTooDeep { .. }
            | Self::TooManyAlternatives { .. }
            | Self::IncludeLost { .. } => Consequence::ReadInPart,
            // What was meant is unknown, and something runs that works.
            Self::NulByte | Self::BadLoop { .. } | Self::EndlessDefinition { .. } => {
                Consequence::EndsReload(Class::General)
            }
            Self::UnclosedQuote => Consequence::EndsReload(Class::UnmatchedQuote),
            Self::Unclosed { .. } => Consequence::EndsReload(Class::MissingClose),
            Self::MissingOpen { .. } => Consequence::EndsReload(Class::MissingOpen),
            Self::UnexpectedOpen { .. } => Consequence::EndsReload(Class::UnexpectedOpen),
            Self::UnexpectedClose => Consequence::EndsReload(Class::UnexpectedClose),
            // The user database may only be away, and a check that is left out fails no more.
            Self::UnknownUser { .. } => Consequence::EndsReload(Class::General),
            // Never less protection than the file asks for.
            Self::UnknownKeyword { word, suggestion: meant, .. }
                if [word, meant.unwrap_or_default()].iter().any(|word| protects(word)) =>
            {
                Consequence::EndsDaemon(Class::UnknownKeyword)
            }
            Self::Misplaced { word, .. } if protects(word) => Consequence::EndsDaemon(Class::UnknownKeyword),
            Self::UnknownKeyword { .. } | Self::Misplaced { .. } => {
                Consequence::Reported(Class::UnknownKeyword)
            }
            Self::MissingWord { early, .. } => Consequence::MissingWord { early: *early },
            Self::Expected { .. } => Consequence::Reported(Class::InvalidNumber),
            Self::Doubtful { .. } | Self::Redundant { .. } => Consequence::Reported(Class::Warning),
            Self::Deprecated { .. } => Consequence::Reported(Class::Deprecated),
            Self::Unusable { .. } => Consequence::EndsDaemon(Class::General),
            Self::NoInterface { ends: true, .. } => Consequence::EndsDaemon(Class::General),
            Self::NoInterface { ends: false, .. } => Consequence::Reported(Class::Fatal),
            Self::Script { noted: true, .. } => Consequence::Noted,
            Self::NoScriptSecurity | Self::ExposedSecret { .. } => Consequence::Reported(Class::Security),
            Self::NoEffectYet { .. } => Consequence::NoEffectYet,
            // keepalived's `-t` has no word against it, and then it ends as a whole.
            // Never a start with less protection than the file asks for.
            Self::Refused { .. } | Self::TlsFile { .. } | Self::Takeover { .. } => Consequence::Refused,
            Self::LongEnd { .. }
            | Self::IncludeLoop { .. }
            | Self::Substitution { .. }
            | Self::Incomplete { .. }
            | Self::UnknownOption { .. }
            | Self::SurplusWord { .. }
            | Self::Repeated { .. }
            | Self::Redefined { .. }
            | Self::ListedTwice { .. }
            | Self::Undefined { .. }
            | Self::Adjusted { .. }
            | Self::SyncGroup { .. }
            | Self::Script { .. } => Consequence::Reported(Class::General),
        }
    }

    /// What may have been meant.
    pub(super) fn suggestion(&self) -> Option<String> {
        match self {
            Self::UnknownKeyword { suggestion, .. } => suggestion.map(str::to_owned),
            Self::Undefined { suggestion, .. } | Self::Takeover { suggestion, .. } => suggestion.clone(),
            _ => None,
        }
    }
}

/// Whether a block of this name keeps something from running twice.
fn protects(word: &str) -> bool {
    matches!(word, "vrrp_takeover" | "vrrp_service" | "lease" | "fence")
}
