//! The stable, machine-readable codes of configuration problems.

use super::problem_kind::ProblemKind;

impl ProblemKind {
    /// All problem codes that [`Self::code`] can return, sorted.
    pub const CODES: &[&str] = &[
        "adjusted",
        "bad-loop",
        "bad-value",
        "broken-command",
        "cut-value",
        "deprecated",
        "doubtful",
        "endless",
        "exposed-secret",
        "include-loop",
        "include-too-deep",
        "include-unread",
        "include-without-match",
        "line-too-long",
        "listed-twice",
        "misplaced-keyword",
        "missing-brace",
        "missing-word",
        "names-keepalived",
        "nested-too-deep",
        "no-effect-yet",
        "no-interface",
        "no-main-file",
        "no-namespace",
        "no-script-security",
        "not-supported-yet",
        "nul-byte",
        "odd-character",
        "odd-character-in-command",
        "probe",
        "redefined",
        "remark",
        "repeated",
        "script",
        "several-main-files",
        "substitution",
        "surplus-brace",
        "surplus-word",
        "sync-group",
        "takeover",
        "tls-file",
        "too-many-alternatives",
        "too-many-lines",
        "too-many-references",
        "too-much-text",
        "unclosed-block",
        "unclosed-quote",
        "undefined",
        "unexpected-brace",
        "unknown-keyword",
        "unknown-option",
        "unknown-user",
        "unusable-instance",
    ];

    /// Returns the machine-readable code of this kind of problem.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NoMainFile { .. } => "no-main-file",
            Self::SeveralMainFiles { .. } => "several-main-files",
            Self::LineTooLong { .. } | Self::LongEnd { .. } => "line-too-long",
            Self::LoneReturn | Self::Lookalike { .. } => "odd-character",
            Self::NulByte => "nul-byte",
            Self::TooManyLines { .. } => "too-many-lines",
            Self::TooManyReferences { .. } => "too-many-references",
            Self::TooMuchText { .. } => "too-much-text",
            Self::Endless { .. } | Self::EndlessDefinition { .. } => "endless",
            Self::IncludeLoop { .. } => "include-loop",
            Self::IncludeTooDeep { .. } => "include-too-deep",
            Self::NestedTooDeep { .. } => "nested-too-deep",
            Self::IncludeWithoutMatch { .. } => "include-without-match",
            Self::TooManyAlternatives { .. } => "too-many-alternatives",
            Self::IncludeUnread { .. } | Self::IncludeLost { .. } => "include-unread",
            Self::BadLoop { .. } => "bad-loop",
            Self::Substitution { .. } => "substitution",
            Self::UnclosedQuote => "unclosed-quote",
            Self::Unclosed { .. } => "unclosed-block",
            Self::MissingOpen { .. } => "missing-brace",
            Self::UnexpectedOpen { .. } => "unexpected-brace",
            Self::UnexpectedClose => "surplus-brace",
            Self::UnknownKeyword { .. } => "unknown-keyword",
            Self::Misplaced { .. } => "misplaced-keyword",
            Self::MissingWord { .. } | Self::Incomplete { .. } => "missing-word",
            Self::Expected { .. } | Self::NodeAddress { .. } => "bad-value",
            Self::UnknownOption { .. } => "unknown-option",
            Self::SurplusWord { .. } => "surplus-word",
            Self::Repeated { .. } => "repeated",
            Self::Redefined { .. } | Self::RedefinedCheck { .. } => "redefined",
            Self::ListedTwice { .. } => "listed-twice",
            Self::Undefined { .. } | Self::DefinedLater { .. } => "undefined",
            Self::BrokenCommand { .. } => "broken-command",
            Self::LookalikeInCommand { .. } => "odd-character-in-command",
            Self::Adjusted { .. } | Self::Redundant { .. } | Self::IgnoredFailover { .. } => "adjusted",
            Self::Remark { .. } | Self::ExecutableMainFile => "remark",
            Self::UnknownUser { .. } => "unknown-user",
            Self::Doubtful { .. } => "doubtful",
            Self::Deprecated { .. } => "deprecated",
            Self::Unusable { .. } => "unusable-instance",
            Self::NoNamespace { .. } => "no-namespace",
            Self::NoInterface { .. } => "no-interface",
            Self::Script { .. } => "script",
            Self::NamesKeepalived { .. } => "names-keepalived",
            Self::NoScriptSecurity => "no-script-security",
            Self::CutValue { .. } => "cut-value",
            Self::ExposedSecret { .. } => "exposed-secret",
            Self::TlsFile { .. } => "tls-file",
            Self::SyncGroup { .. } => "sync-group",
            Self::Takeover { .. } => "takeover",
            Self::Probe { .. } | Self::ClientProbe { .. } | Self::UnrankedInstance { .. } => "probe",
            Self::NoEffectYet { .. } => "no-effect-yet",
            Self::Refused { .. } => "not-supported-yet",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ProblemKind;

    #[test]
    fn every_code_is_listed() {
        let (_, code) = include_str!("problem_code.rs").split_once("pub const fn code").unwrap();
        let (code, _) = code.split_once("#[cfg(test)]").unwrap();
        let words: Vec<&str> = code.split('"').skip(1).step_by(2).collect();
        assert!(words.len() > 40 && words.iter().all(|word| ProblemKind::CODES.contains(word)), "{words:?}");
        assert!(ProblemKind::CODES.is_sorted());
    }
}
