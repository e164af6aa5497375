//! Decides which configuration problems fail `--check-config`, and which make the daemon reject a reload.
//!
//! The check fails if the daemon would not start, or if it ignores or changes a line so that the node does not do what
//! its author evidently meant. Neither the code of a problem nor the exit status of `keepalived -t` tells that.

use super::obsolete;
use super::problem_kind::ProblemKind;

/// What a configuration problem prevents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Enforcement {
    /// Nothing. The node works as intended, because a default applies or the setting is not needed.
    WarnOnly,
    /// A reload that adds it. A line is invalid, although the node works as intended.
    RejectsReload,
    /// The check. Every line is valid, but the node does not work as intended.
    FailsCheck,
    /// Both. A line is invalid, and the node does not work as intended.
    FailsCheckAndReload,
}

impl Enforcement {
    /// Returns what a kind of problem prevents. The code that reports a problem overrides it if it knows better.
    pub(crate) fn of(kind: &ProblemKind) -> Self {
        match kind {
            ProblemKind::UnknownKeyword { word, .. } if obsolete::message(word).is_some() => {
                Self::RejectsReload
            }
            ProblemKind::IncludeWithoutMatch { strict: false, .. }
            | ProblemKind::IncludeUnread { strict: false, .. }
            | ProblemKind::ExecutableMainFile
            | ProblemKind::SeveralMainFiles { .. }
            | ProblemKind::LongEnd { .. }
            | ProblemKind::LoneReturn
            | ProblemKind::Lookalike { .. }
            | ProblemKind::CutValue { .. }
            | ProblemKind::ListedTwice { .. }
            | ProblemKind::RedefinedCheck { .. }
            | ProblemKind::Redundant { .. }
            | ProblemKind::Remark { .. }
            | ProblemKind::BrokenCommand { .. }
            | ProblemKind::LookalikeInCommand { .. }
            | ProblemKind::Doubtful { .. }
            | ProblemKind::Deprecated { .. }
            | ProblemKind::NoNamespace { .. }
            | ProblemKind::NamesKeepalived { .. }
            | ProblemKind::NoScriptSecurity
            | ProblemKind::ExposedSecret { .. }
            | ProblemKind::NoEffectYet { .. } => Self::WarnOnly,
            _ => Self::FailsCheckAndReload,
        }
    }

    /// Whether `--check-config` fails by default.
    pub(crate) fn fails_check(self) -> bool {
        matches!(self, Self::FailsCheck | Self::FailsCheckAndReload)
    }

    /// Whether the daemon rejects a reload that adds the problem.
    pub(crate) fn rejects_reload(self) -> bool {
        matches!(self, Self::RejectsReload | Self::FailsCheckAndReload)
    }
}
