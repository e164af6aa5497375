//! The result of reading a configuration, and what its problems mean for `-t`, startup and reload.

use vrrpd_model::config::Model;

use super::consequence::{Class, Consequence};
use super::diagnostic::ConfigDiagnostic;
use super::incremental::Origin;
use super::problem::{Classification, Problem, classify};
use super::problem_kind::ProblemKind;
use super::problems::Problems;
use super::source::Sources;
use super::text::Lines;

/// Exit status when a mandatory argument is missing or the configuration cannot run.
const EXIT_CONFIG: u8 = 2;
/// Exit status when the main configuration file cannot be read.
const EXIT_NO_FILE: u8 = 4;
/// Exit status for a configuration problem that has no more specific status.
const EXIT_REPORTED: u8 = 5;
/// Exit status when a mandatory include fails, or at startup when there is no main file.
const EXIT_NOT_CONFIGURED: u8 = 6;

/// The result of reading a configuration: the model and all problems.
#[derive(Clone, Debug)]
pub struct Reading<M = Model> {
    /// The validated configuration. `None` if the main file or part of the text could not be read.
    pub model: Option<M>,
    /// All problems, in input order.
    pub problems: Vec<Problem>,
    /// The preprocessed text, if `config_save_dir` is set.
    pub copy: Option<String>,
    /// The fingerprint of each virtual server of the [`Model`], by which a reload recognizes an unchanged block.
    pub origins: Vec<Origin>,
    /// `reload_check_config` is set, so keepalived treats every reported problem as fatal.
    all_problems_fatal: bool,
    /// The network namespace cannot be entered, so the configuration could not be checked against it.
    namespace_unavailable: bool,
    /// One entry for each of `problems`, except those that a caller has appended.
    pub(super) classifications: Vec<Classification>,
    /// See [`Self::text_digest`].
    pub(super) text_digest: u64,
    pub(super) has_block: bool,
    pub(super) sources: Sources,
}

/// Why a configuration prevents the daemon from starting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the configuration is invalid (exit status {status})")]
pub struct StartRefusal {
    /// The status with which keepalived exits on this configuration.
    pub status: u8,
    /// The problems that prevent the start.
    pub problems: Vec<Problem>,
}

/// Why a reload is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the new configuration is invalid; the running configuration stays in effect")]
pub struct ReloadRefusal {
    /// The problems that prevent the reload.
    pub problems: Vec<Problem>,
}

impl<M> Reading<M> {
    pub(super) fn new(
        model: Option<M>,
        problems: Vec<Problem>,
        all_problems_fatal: bool,
        namespace_unavailable: bool,
    ) -> Self {
        let unread = |problem: &Problem| {
            matches!(problem.consequence, Consequence::NoMainFile | Consequence::ReadInPart)
        };
        let model = model.filter(|_| !problems.iter().any(unread));
        Self {
            model,
            problems,
            all_problems_fatal,
            namespace_unavailable,
            copy: None,
            origins: Vec::new(),
            classifications: Vec::new(),
            text_digest: 0,
            has_block: false,
            sources: Sources::default(),
        }
    }

    /// Creates the parse result for a configuration that could be read only in part. It holds only the read errors,
    /// because other problems may be caused by the missing text.
    pub(super) fn incomplete(mut problems: Problems, lines: &Lines) -> Self {
        problems.retain_read_errors();
        let (problems, classifications) = classify(&problems, lines);
        Self { classifications, ..Self::new(None, problems, false, false) }
    }

    pub(super) fn map<N>(self, convert: impl FnOnce(M) -> N) -> Reading<N> {
        Reading {
            model: self.model.map(convert),
            problems: self.problems,
            copy: self.copy,
            origins: self.origins,
            all_problems_fatal: self.all_problems_fatal,
            namespace_unavailable: self.namespace_unavailable,
            classifications: self.classifications,
            text_digest: self.text_digest,
            has_block: self.has_block,
            sources: self.sources,
        }
    }

    /// Returns the problems with which a reload is rejected if they are new: disabled scripts, and errors other than
    /// those that only report a default or a setting that cannot apply.
    pub fn harmful_problems(&self) -> impl Iterator<Item = &Problem> {
        self.diagnostics().filter(ConfigDiagnostic::rejects_reload).map(|diagnostic| diagnostic.problem())
    }

    /// Returns the problems with the forms in which the daemon may show them. This is not stable API.
    #[doc(hidden)]
    pub fn diagnostics(&self) -> impl Iterator<Item = ConfigDiagnostic<'_>> {
        let problems = self.problems.iter().enumerate();
        problems.map(|(index, problem)| ConfigDiagnostic::new(problem, self.classifications.get(index)))
    }

    /// Removes the warnings that do not apply to a daemon that runs under the name `keepalived`.
    pub fn assume_keepalived_name(&mut self) {
        let code = ProblemKind::NamesKeepalived { place: None }.code();
        let mut problems = self.problems.iter();
        self.classifications.retain(|_| problems.next().is_some_and(|problem| problem.code != code));
        self.problems.retain(|problem| problem.code != code);
    }

    /// Returns the [`digest`](crate::digest()) of all files that were read, or 0 if the text is incomplete.
    pub fn text_digest(&self) -> u64 {
        self.text_digest
    }

    /// Whether the configuration has a block, even one that leaves the model at its defaults.
    pub fn has_block(&self) -> bool {
        self.has_block
    }

    /// Returns the files that [`read_update`](crate::read_update) has read.
    pub fn sources(&self) -> &Sources {
        &self.sources
    }

    /// Exit status of `-t`. It is keepalived's, except that it is never 0 if the daemon
    /// would not start.
    pub fn exit_status(&self) -> u8 {
        match self.keepalived_status() {
            0 if self.namespace_unavailable || self.start_status() != 0 => EXIT_REPORTED,
            status => status,
        }
    }

    /// Exit status of `keepalived -t`, ignoring vrrpd's own restrictions. An unreadable main file gives 4,
    /// where keepalived gives 0.
    pub fn keepalived_status(&self) -> u8 {
        if self.has(|consequence| matches!(consequence, Consequence::MissingWord { early: true })) {
            return EXIT_CONFIG;
        }
        if self.has(|consequence| consequence == Consequence::IncludeFailed) {
            return EXIT_NOT_CONFIGURED;
        }
        if self.namespace_unavailable {
            return 0;
        }
        if self.has(|consequence| matches!(consequence, Consequence::MissingWord { .. })) {
            return EXIT_CONFIG;
        }
        let highest = self.problems.iter().filter_map(Problem::class).max();
        let unread = self.has(|consequence| consequence == Consequence::NoMainFile);
        highest.map_or(if unread { EXIT_NO_FILE } else { 0 }, Class::exit_status)
    }

    /// Returns the model if the daemon may start with it. keepalived's rules apply, and unsupported keywords
    /// are rejected too.
    pub fn for_start(self) -> Result<M, StartRefusal> {
        let status = self.start_status();
        match (status, self.model) {
            (0, Some(model)) => Ok(model),
            (0, None) => Err(StartRefusal { status: EXIT_NOT_CONFIGURED, problems: self.problems }),
            (status, _) => {
                let ends = |problem: &Problem| prevents_start(problem.consequence, self.all_problems_fatal);
                let problems = self.problems.into_iter().filter(ends).collect();
                Err(StartRefusal { status, problems })
            }
        }
    }

    /// Whether the daemon does not start because of `problem`.
    pub fn is_fatal(&self, problem: &Problem) -> bool {
        prevents_start(problem.consequence, self.all_problems_fatal)
    }

    fn start_status(&self) -> u8 {
        let unread =
            |consequence| matches!(consequence, Consequence::NoMainFile | Consequence::IncludeFailed);
        if self.has(|consequence| matches!(consequence, Consequence::MissingWord { early: true })) {
            EXIT_CONFIG
        } else if self.has(unread) {
            EXIT_NOT_CONFIGURED
        } else if self.has(|consequence| prevents_start(consequence, self.all_problems_fatal)) {
            EXIT_CONFIG
        } else {
            0
        }
    }

    /// Returns the model if a running daemon may reload it. An unusable configuration must change nothing.
    pub fn for_reload(self) -> Result<M, ReloadRefusal> {
        let ends = |problem: &Problem| {
            matches!(problem.consequence, Consequence::EndsReload(_))
                || prevents_start(problem.consequence, self.all_problems_fatal)
        };
        match self.model {
            Some(model) if !self.problems.iter().any(ends) => Ok(model),
            _ => Err(ReloadRefusal { problems: self.problems.into_iter().filter(ends).collect() }),
        }
    }

    fn has(&self, what: impl Fn(Consequence) -> bool) -> bool {
        self.problems.iter().any(|problem| what(problem.consequence))
    }
}

fn prevents_start(consequence: Consequence, all_problems_fatal: bool) -> bool {
    match consequence {
        Consequence::Refused
        | Consequence::EndsDaemon(_)
        | Consequence::MissingWord { .. }
        | Consequence::ReadInPart
        | Consequence::IncludeFailed
        | Consequence::NoMainFile => true,
        Consequence::Noted | Consequence::NoEffectYet => false,
        Consequence::Reported(_) | Consequence::EndsReload(_) => all_problems_fatal,
    }
}
