//! The kinds of problem that a configuration can have.

use super::consequence::{Class, Consequence};
use super::invalid_probe::InvalidProbe;
use super::obsolete;
use super::secrets::mask;

/// A kind of configuration problem, with the data for its message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProblemKind {
    /// The main configuration file cannot be read.
    #[error("cannot read the configuration: {why}")]
    NoMainFile {
        /// Why the file cannot be read.
        why: String,
    },
    /// The main configuration file has an execute bit.
    #[error(
        "the configuration file is executable; vrrpd reads it, but keepalived would not: run `chmod a-x` on it"
    )]
    ExecutableMainFile,
    /// The path of the main configuration file is a pattern that matches several files.
    #[error("the configuration path matches {count} files; all of them are read, in alphabetical order")]
    SeveralMainFiles {
        /// Number of files that match the path pattern of the main configuration file.
        count: usize,
    },
    /// A line exceeds the length limit.
    #[error("the line is longer than {most} bytes, so the configuration is rejected; split the line")]
    LineTooLong {
        /// Maximum line length in bytes.
        most: usize,
    },
    /// A line is longer than keepalived's line buffer. vrrpd reads it whole, but keepalived splits it.
    #[error(
        "the line is longer than {most} bytes, and keepalived would read the rest as a separate line; \
         split the line"
    )]
    LongEnd {
        /// keepalived's line length limit in bytes.
        most: usize,
    },
    /// A carriage return without a line feed.
    #[error(
        "a carriage return without a line feed does not end the line; the text after it is part of the \
         same line or comment"
    )]
    LoneReturn,
    /// A character is invisible or looks like an ASCII character.
    #[error("{what}")]
    Lookalike {
        /// Message text that names the invisible or lookalike character and explains how it is interpreted.
        what: String,
    },
    /// A line contains a NUL byte.
    #[error("the line contains a NUL byte and is ignored")]
    NulByte,
    /// Includes and loops produce too many lines.
    #[error("includes and loops expand to more than {most} lines, so the configuration is rejected")]
    TooManyLines {
        /// Maximum number of configuration lines after includes and loops are expanded.
        most: u32,
    },
    /// `$` definitions are expanded too often.
    #[error("definitions are expanded more than {most} times, so the configuration is rejected")]
    TooManyReferences {
        /// Maximum number of times that `$NAME` definitions may be expanded in one configuration.
        most: u32,
    },
    /// The configuration exceeds the size limit once its includes and `$NAME` definitions are expanded.
    #[error("includes and definitions expand to more than {most} bytes, so the configuration is rejected")]
    TooMuchText {
        /// Maximum size of the expanded configuration text in bytes.
        most: u64,
    },
    /// A `$` definition refers to itself.
    #[error("{why}, so the line is ignored")]
    EndlessDefinition {
        /// Message text that names the recursive definition and the limit that it exceeds.
        why: String,
    },
    /// A `~SEQ` or `~LST` loop, or a line with its definitions expanded, exceeds a size limit.
    #[error("{why}, so the configuration is rejected")]
    Endless {
        /// Message text that names the loop or line and the limit that it exceeds.
        why: String,
    },
    /// A file that includes itself.
    #[error("`{path}` includes itself; the recursive include is ignored")]
    IncludeLoop {
        /// Path of the configuration file that includes itself.
        path: String,
    },
    /// Includes are nested too deeply.
    #[error("includes are nested more than {most} levels deep, so the configuration is rejected")]
    IncludeTooDeep {
        /// Maximum include depth.
        most: usize,
    },
    /// Blocks, loops or definitions are nested too deeply.
    #[error(
        "blocks, loops or definitions are nested more than {most} levels deep, so the configuration is \
         rejected"
    )]
    NestedTooDeep {
        /// Maximum nesting depth of configuration blocks, loops and definitions.
        most: usize,
    },
    /// The `{a,b}` alternatives in an include pattern expand to too many names.
    #[error("the include pattern expands to more than {most} file names, so the configuration is rejected")]
    TooManyAlternatives {
        /// Maximum number of file names that the `{a,b}` alternatives of an include pattern may expand to.
        most: usize,
    },
    /// An included file exists but cannot be read.
    #[error("cannot include `{path}`: {why}; the configuration is incomplete and is rejected")]
    IncludeLost {
        /// The included path or pattern.
        path: String,
        /// Why the file cannot be read.
        why: String,
    },
    /// An include pattern matches no file.
    #[error("no file matches the include pattern `{pattern}`")]
    IncludeWithoutMatch {
        /// The include pattern that matches no file, after brace expansion.
        pattern: String,
        /// Whether the include is mandatory, which makes this an error.
        strict: bool,
    },
    /// An include names something that is not a readable file.
    #[error("cannot include `{path}`: {why}")]
    IncludeUnread {
        /// The included path.
        path: String,
        /// Why the included path cannot be read.
        why: String,
        /// Whether the include is mandatory, which makes this an error.
        strict: bool,
    },
    /// A `~SEQ` or `~LST` loop is malformed.
    #[error("invalid loop: {why}; the line is ignored")]
    BadLoop {
        /// What is wrong with the `~SEQ` or `~LST` loop.
        why: String,
    },
    /// A `$NAME` reference cannot be expanded.
    #[error("cannot expand a definition: {why}")]
    Substitution {
        /// Why a `$NAME` reference could not be expanded.
        why: String,
    },
    /// A quoted string lacks its closing `"`.
    #[error("missing closing `\"`; the argument is ignored")]
    UnclosedQuote,
    /// A block lacks its closing `}`.
    #[error("the `{keyword}` block is never closed; add the missing `}}`")]
    Unclosed {
        /// Keyword of the block.
        keyword: String,
    },
    /// A block keyword is not followed by `{`.
    #[error("`{keyword}` needs a block, but no `{{` follows")]
    MissingOpen {
        /// Keyword of the block.
        keyword: String,
    },
    /// A `{` appears where no block is expected.
    #[error("{}", match keyword {
        Some(keyword) => format!("`{keyword}` does not take a block; the block is ignored"),
        None => "unexpected `{` without a keyword; the block is ignored".to_owned(),
    })]
    UnexpectedOpen {
        /// The keyword before the unexpected `{`, if any.
        keyword: Option<String>,
    },
    /// A `}` has no matching `{`.
    #[error("unmatched `}}`; remove it or add the missing `{{`")]
    UnexpectedClose,
    /// A statement starts with an unknown keyword.
    #[error("{}", obsolete::message(word).unwrap_or_else(|| format!("unknown keyword `{word}` in {block}")))]
    UnknownKeyword {
        /// The unknown keyword.
        word: String,
        /// Display name of the enclosing block.
        block: &'static str,
        /// The most similar valid keyword.
        suggestion: Option<&'static str>,
    },
    /// A keyword appears in the wrong block.
    #[error("`{word}` belongs in {right}, not in {block}")]
    Misplaced {
        /// The misplaced keyword.
        word: String,
        /// The block that contains the keyword.
        block: &'static str,
        /// The block in which the misplaced keyword would be valid.
        right: &'static str,
    },
    /// A keyword lacks an argument, which is fatal in keepalived.
    #[error("`{keyword}` needs {what}")]
    MissingWord {
        /// The keyword that lacks an argument.
        keyword: String,
        /// Description of the missing argument.
        what: &'static str,
        /// Whether the keyword that lacks an argument is in `global_defs` or at the top level.
        early: bool,
    },
    /// A keyword lacks an argument, and the line is ignored.
    #[error("`{keyword}` needs {what}; the line is ignored")]
    Incomplete {
        /// The keyword that lacks an argument.
        keyword: String,
        /// Description of the missing argument.
        what: &'static str,
    },
    /// An argument has an invalid value.
    #[error("expected {want}, found `{found}`{}", fallback_suffix(.instead))]
    Expected {
        /// Describes the values that are valid for the keyword's argument.
        want: String,
        /// The invalid argument.
        found: String,
        /// Describes the value that is used instead of an invalid argument. Empty if the whole line is ignored.
        instead: &'static str,
    },
    /// A keyword has an unknown option.
    #[error("unknown option `{word}` for `{keyword}`")]
    UnknownOption {
        /// The configuration keyword that was given an unknown option.
        keyword: String,
        /// The unknown option.
        word: String,
    },
    /// A keyword has too many arguments.
    #[error("unexpected argument `{word}` after `{keyword}`")]
    SurplusWord {
        /// The keyword that the argument follows.
        keyword: String,
        /// The first surplus argument.
        word: String,
    },
    /// A non-repeatable keyword is repeated.
    #[error("`{keyword}` is set more than once; the first value is used")]
    Repeated {
        /// The repeated keyword.
        keyword: String,
    },
    /// Two blocks have the same name.
    #[error("{kind} `{name}` is defined more than once; the first definition is used")]
    Redefined {
        /// The kind of configuration block that is defined twice.
        kind: &'static str,
        /// The name that two configuration blocks share.
        name: String,
    },
    /// Two `vrrp_script`, `vrrp_track_process` or `track_file` blocks have the same name, which `keepalived -t` accepts.
    #[error("{kind} `{name}` is defined more than once; the first definition is used")]
    RedefinedCheck {
        /// The kind of configuration block that is defined twice.
        kind: &'static str,
        /// The name that two configuration blocks share.
        name: String,
    },
    /// A list contains the same entry twice.
    #[error("{kind} `{name}` is listed twice; the first entry is used")]
    ListedTwice {
        /// The kind of entry that a configuration list contains twice.
        kind: &'static str,
        /// The duplicate entry.
        name: String,
    },
    /// The configuration refers to a block by name before that block is defined.
    #[error("{kind} `{name}` is not defined before this line")]
    Undefined {
        /// The kind of configuration block that the undefined name should refer to.
        kind: &'static str,
        /// The block name that the configuration uses without having defined it.
        name: String,
        /// The defined name that is closest to the undefined one, for a "did you mean" hint.
        suggestion: Option<String>,
    },
    /// Like [`Self::Undefined`], if the block is defined later in the configuration.
    #[error(
        "{kind} `{name}` is not defined before this line, but further down; move its block above this one"
    )]
    DefinedLater {
        /// The kind of block.
        kind: &'static str,
        /// The name of the block.
        name: String,
    },
    /// A keyword's value is changed or ignored.
    #[error("`{keyword}` {what}")]
    Adjusted {
        /// The keyword whose value is changed or ignored.
        keyword: &'static str,
        /// Message text that explains how the keyword's value is changed or ignored, and why.
        what: String,
    },
    /// A keyword is ignored, with no effect on behaviour. The configuration test (`-t`) still fails, as
    /// keepalived's does.
    #[error("`{keyword}` {what}")]
    Redundant {
        /// The ignored keyword.
        keyword: &'static str,
        /// Message text that explains which setting is ignored and why.
        what: String,
    },
    /// The command of a health check or another script does not do what its author meant, because it lacks quotes or a shell.
    #[error("`{keyword}` {what}")]
    BrokenCommand {
        /// The keyword that has the command.
        keyword: &'static str,
        /// What is wrong with the command, and how to correct it.
        what: String,
    },
    /// The command of a health check has a character that only looks like a space, a quote or a hyphen.
    #[error("{what}")]
    LookalikeInCommand {
        /// Names the character, and how to correct it.
        what: String,
    },
    /// A warning that does not make `-t` fail, because keepalived at most logs it.
    #[error("`{keyword}` {what}")]
    Remark {
        /// The keyword that the warning is about.
        keyword: &'static str,
        /// The text of the warning, which is printed after the keyword that it concerns.
        what: String,
    },
    /// An unquoted `!` or `#` starts a comment inside a value. The value may be a secret, so the message omits it.
    #[error(
        "the value of `{name}` is truncated at `!` or `#`, which starts a comment; put the value in \
         double quotes, or a space before the comment"
    )]
    CutValue {
        /// Name of the keyword or parameter whose value is truncated.
        name: String,
    },
    /// The user or group for scripts does not exist.
    #[error("`{keyword}` names {who}, which does not exist; {what} disabled")]
    UnknownUser {
        /// The keyword that names the nonexistent user or group.
        keyword: &'static str,
        /// Description of the missing user or group.
        who: String,
        /// Describes the scripts that are disabled because their user or group does not exist.
        what: &'static str,
    },
    /// A setting works, but is probably unintended.
    #[error("`{keyword}` {what}")]
    Doubtful {
        /// The keyword whose setting is probably unintended.
        keyword: &'static str,
        /// Message text that describes the probably unintended effect of a setting.
        what: String,
    },
    /// A keyword or syntax is deprecated.
    #[error("{}", match *keyword {
        // This stands for several keywords, none of which is deprecated by itself.
        "unicast" => (*what).to_owned(),
        _ => format!("`{keyword}` is deprecated: {what}"),
    })]
    Deprecated {
        /// The deprecated keyword.
        keyword: &'static str,
        /// What to use instead of the deprecated keyword or syntax.
        what: &'static str,
    },
    /// An instance that cannot run.
    #[error("vrrp_instance `{name}` {what}")]
    Unusable {
        /// Name of the instance.
        name: String,
        /// Why the instance cannot run.
        what: String,
    },
    /// The configured network namespace cannot be entered.
    #[error("network namespace `{name}` cannot be entered, so interfaces are not checked")]
    NoNamespace {
        /// Name of the namespace.
        name: String,
    },
    /// An interface that is not on this host.
    #[error("interface `{name}` does not exist")]
    NoInterface {
        /// Name of the interface.
        name: String,
        /// Whether the missing interface prevents the daemon from starting.
        ends: bool,
    },
    /// A script that cannot or may not run.
    #[error("script `{path}` {why}; it is disabled")]
    Script {
        /// The script's program, as configured.
        path: String,
        /// Why the script cannot run.
        why: String,
        /// keepalived only logs this problem, so `-t` passes.
        noted: bool,
    },
    /// A script appears to stop, signal or query the daemon by keepalived's name.
    #[error(
        "{} stops or queries `keepalived` by name, which does not reach vrrpd, so a failover that depends on it does not \
         happen; install the vrrpd-keepalived package, or use vrrpd's name, as in `systemctl stop vrrpd`",
        place.as_deref().unwrap_or("the command")
    )]
    NamesKeepalived {
        /// The script and its line, as `FILE:LINE`. `None` for the configured command line itself.
        place: Option<String>,
    },
    /// Scripts run without `enable_script_security`.
    #[error(
        "scripts are configured without `enable_script_security`; add both `script_user USER` and \
         `enable_script_security` at the top of `global_defs`. Commands such as `killall -0` and `systemctl start` \
         need the user `root`"
    )]
    NoScriptSecurity,
    /// A file that contains a secret is readable by users other than its owner.
    #[error("the secret file `{path}` is accessible to other users; run `chmod 600` on it")]
    ExposedSecret {
        /// Path of the secret file that other users can read.
        path: String,
    },
    /// A TLS file that `SSL_GET` needs is unusable. The string names the file and the problem.
    #[error("{0}; SSL_GET needs this file, so vrrpd will not start")]
    TlsFile(String),
    /// A sync group is invalid.
    #[error("vrrp_sync_group `{name}` {what}")]
    SyncGroup {
        /// Name of the sync group.
        name: String,
        /// Message text that explains what is wrong with the sync group and how that is handled.
        what: String,
    },
    /// A `vrrp_service`, `vrrp_takeover` or `fence` block is invalid.
    #[error("{kind} `{name}` {what}; vrrpd will not start")]
    Takeover {
        /// The keyword of the invalid block, such as `vrrp_service` or `vrrp_takeover`.
        kind: &'static str,
        /// Name of the invalid `vrrp_service`, `vrrp_takeover` or `fence` block.
        name: String,
        /// Description of the problem.
        what: String,
        /// A valid name that resembles the misspelled one, for a "did you mean" hint.
        suggestion: Option<String>,
    },
    /// An address in `nodes` is invalid, so the line is ignored.
    #[error("expected {want}, found `{found}`")]
    NodeAddress {
        /// Describes the valid addresses.
        want: &'static str,
        /// The invalid argument.
        found: String,
        /// A valid text that resembles the invalid one, for a "did you mean" hint.
        suggestion: Option<String>,
    },
    /// A `client_probe` line is invalid.
    #[error("invalid `client_probe`, so the line is ignored: {error}")]
    ClientProbe {
        /// What is wrong with the line.
        error: InvalidProbe,
        /// A valid text that resembles the invalid one, for a "did you mean" hint.
        suggestion: Option<String>,
    },
    /// The option `failover` of a `client_probe` cannot work.
    #[error("`failover` is ignored, because {reason}")]
    IgnoredFailover {
        /// The cause and the remedy. It is public, so it quotes only keywords and the names of blocks.
        reason: String,
    },
    /// The `probe` line of an instance cannot rank the node.
    #[error("this `probe` cannot move the VIPs, so the configuration is rejected: {reason}")]
    UnrankedInstance {
        /// The cause and the remedy. It is public, so it quotes only keywords and the names of blocks.
        reason: String,
    },
    /// A `probe` line is invalid.
    #[error("invalid `probe`, so the configuration is rejected: {error}")]
    Probe {
        /// What is wrong with the line.
        error: InvalidProbe,
        /// A valid text that resembles the invalid one, for a "did you mean" hint.
        suggestion: Option<String>,
    },
    /// A keyword is recognized but has no effect yet.
    #[error("`{keyword}` is accepted but has no effect yet")]
    NoEffectYet {
        /// The ignored keyword.
        keyword: &'static str,
    },
    /// A keyword is recognized but not implemented, and is unsafe to ignore.
    #[error("`{keyword}` is not supported yet")]
    Refused {
        /// The unsupported keyword.
        keyword: &'static str,
    },
}

fn fallback_suffix(instead: &str) -> String {
    if instead.is_empty() { String::new() } else { format!("; {instead}") }
}

impl ProblemKind {
    /// Returns the effect of this problem, following keepalived where it has an equivalent.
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
            | Self::NamesKeepalived { .. }
            | Self::RedefinedCheck { .. }
            | Self::BrokenCommand { .. }
            | Self::LookalikeInCommand { .. }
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
            // The intended configuration is unknown, so a reload is rejected and the running configuration
            // stays.
            Self::NulByte | Self::BadLoop { .. } | Self::EndlessDefinition { .. } => {
                Consequence::EndsReload(Class::General)
            }
            Self::UnclosedQuote => Consequence::EndsReload(Class::UnmatchedQuote),
            Self::Unclosed { .. } => Consequence::EndsReload(Class::MissingClose),
            Self::MissingOpen { .. } => Consequence::EndsReload(Class::MissingOpen),
            Self::UnexpectedOpen { .. } => Consequence::EndsReload(Class::UnexpectedOpen),
            Self::UnexpectedClose => Consequence::EndsReload(Class::UnexpectedClose),
            // The user database may be temporarily unavailable, and a disabled script would no longer report
            // failures.
            Self::UnknownUser { .. } => Consequence::EndsReload(Class::General),
            // Never run with less split-brain protection than is configured.
            Self::UnknownKeyword { word, suggestion: meant, .. }
                if [word, meant.unwrap_or_default()].iter().any(|word| is_protective_keyword(word)) =>
            {
                Consequence::EndsDaemon(Class::UnknownKeyword)
            }
            Self::Misplaced { word, .. } if is_protective_keyword(word) => {
                Consequence::EndsDaemon(Class::UnknownKeyword)
            }
            Self::UnknownKeyword { .. } | Self::Misplaced { .. } => {
                Consequence::Reported(Class::UnknownKeyword)
            }
            Self::MissingWord { early, .. } => Consequence::MissingWord { early: *early },
            Self::Expected { .. } | Self::NodeAddress { .. } => Consequence::Reported(Class::InvalidNumber),
            Self::Doubtful { .. } | Self::Redundant { .. } => Consequence::Reported(Class::Warning),
            Self::Deprecated { .. } => Consequence::Reported(Class::Deprecated),
            Self::Unusable { .. } => Consequence::EndsDaemon(Class::General),
            Self::NoInterface { ends: true, .. } => Consequence::EndsDaemon(Class::General),
            Self::NoInterface { ends: false, .. } => Consequence::Reported(Class::Fatal),
            Self::Script { noted: true, .. } => Consequence::Noted,
            Self::NoScriptSecurity | Self::ExposedSecret { .. } => Consequence::Reported(Class::Security),
            Self::NoEffectYet { .. } => Consequence::NoEffectYet,
            // `keepalived -t` accepts these problems, but keepalived then exits at startup. Never start with
            // less protection than is configured.
            Self::Refused { .. } | Self::TlsFile { .. } | Self::Takeover { .. } => Consequence::Refused,
            // Without its probe, a check would keep the VIP on a node whose service is down.
            Self::Probe { .. } | Self::UnrankedInstance { .. } => Consequence::Refused,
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
            | Self::DefinedLater { .. }
            | Self::Adjusted { .. }
            | Self::SyncGroup { .. }
            | Self::ClientProbe { .. }
            | Self::IgnoredFailover { .. }
            | Self::Script { .. } => Consequence::Reported(Class::General),
        }
    }

    /// Returns keepalived's wording of this problem, if tools are known to search the output of `-t` for that
    /// text.
    pub(super) fn keepalived_message(&self) -> Option<String> {
        Some(match self {
            Self::UnknownKeyword { word, .. } | Self::Misplaced { word, .. } => {
                format!("Unknown keyword '{}'", mask(word, false))
            }
            Self::UnclosedQuote => "Unterminated quote".to_owned(),
            Self::Unclosed { .. } => "There are 1 missing '}'s or extra '{'s".to_owned(),
            Self::MissingOpen { .. } => "Missing '{' at beginning of configuration block".to_owned(),
            Self::UnexpectedOpen { .. } => "Unexpected '{' - ignoring".to_owned(),
            Self::UnexpectedClose => "Extra '}' found".to_owned(),
            Self::MissingWord { keyword, .. } => format!("missing a parameter after keyword `{keyword}`"),
            Self::Redefined { kind, name } => format!("{} {name} already defined", kind.replace('_', " ")),
            _ => return None,
        })
    }

    /// Returns the "did you mean" suggestion, if any.
    pub(super) fn suggestion(&self) -> Option<String> {
        match self {
            Self::UnknownKeyword { word, .. } if obsolete::message(word).is_some() => None,
            Self::UnknownKeyword { suggestion, .. } => suggestion.map(str::to_owned),
            Self::Undefined { suggestion, .. }
            | Self::Takeover { suggestion, .. }
            | Self::NodeAddress { suggestion, .. }
            | Self::ClientProbe { suggestion, .. }
            | Self::Probe { suggestion, .. } => suggestion.clone(),
            _ => None,
        }
    }
}

/// Whether `word` is the keyword of a block that protects against split brain.
fn is_protective_keyword(word: &str) -> bool {
    matches!(word, "vrrp_takeover" | "vrrp_service" | "lease" | "fence")
}
