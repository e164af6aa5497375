//! The effect of a configuration problem on the daemon and on the exit status of `-t`.

/// keepalived's classes of configuration errors. The highest class that occurs determines the exit status of
/// `-t`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// A file that the configuration names does not exist.
    FileNotFound,
    /// An interface that the configuration names does not exist.
    BadInterface,
    /// The configuration names a missing object that is neither a file nor an interface.
    Fatal,
    /// The path of the main configuration file is a pattern that matches several files.
    MultipleFiles,
    /// A keyword is not valid in its block.
    UnknownKeyword,
    /// An unexpected `{`.
    UnexpectedOpen,
    /// A missing `{`.
    MissingOpen,
    /// An unmatched `}`.
    UnexpectedClose,
    /// A block that is not closed.
    MissingClose,
    /// A `"` that is not closed.
    UnmatchedQuote,
    /// A keyword lacks an argument, and keepalived continues without it.
    MissingParameter,
    /// A number is malformed or out of range.
    InvalidNumber,
    /// A configuration error that belongs to no other class.
    General,
    /// A setting that works, but probably not as intended.
    Warning,
    /// A deprecated keyword or syntax.
    Deprecated,
    /// A script or secret that is insecure.
    Security,
}

impl Class {
    /// Returns the exit status of the configuration test (`-t`) when this is the highest error class found.
    pub const fn exit_status(self) -> u8 {
        match self {
            Self::FileNotFound | Self::BadInterface | Self::Fatal => 4,
            Self::Security => 6,
            _ => 5,
        }
    }
}

/// The effect of a configuration problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Consequence {
    /// The problem is only logged, and the configuration test (`-t`) passes.
    Noted,
    /// The keyword is recognized but has no effect yet.
    NoEffectYet,
    /// The daemon does not start, because running without the keyword's effect would change the election,
    /// packets or traffic.
    Refused,
    /// The configuration test (`-t`) fails with this error class. The daemon runs without the invalid part.
    Reported(Class),
    /// Like [`Self::Reported`], but a reload is rejected and the running configuration stays.
    EndsReload(Class),
    /// The configuration test (`-t`) fails with this error class, and the daemon does not start.
    EndsDaemon(Class),
    /// A mandatory argument is missing: `-t` and the daemon exit with status 2.
    MissingWord {
        /// Whether the keyword that lacks an argument is in `global_defs` or at the top level. keepalived parses those
        /// first, so such an error takes precedence over all others.
        early: bool,
    },
    /// Part of the text is unreadable or exceeds a limit, so the configuration is incomplete. `-t` fails, the
    /// daemon does not start, and a reload is rejected.
    ReadInPart,
    /// A mandatory include has failed.
    IncludeFailed,
    /// The main configuration file cannot be read.
    NoMainFile,
}
