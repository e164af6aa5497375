//! What the problems of a configuration come to: an exit status, a start, a reload.

use vrrpd_model::config::Model;

use super::consequence::{Class, Consequence};
use super::problem::Problem;
use super::unchanged::Origin;

/// A mandatory word is missing, or the configuration cannot run.
const EXIT_CONFIG: u8 = 2;
/// The main file cannot be read.
const EXIT_NO_FILE: u8 = 4;
/// Something was reported.
const EXIT_REPORTED: u8 = 5;
/// Nothing can be configured: include errors, and a start without a main file.
const EXIT_NOT_CONFIGURED: u8 = 6;

/// What reading a configuration gave.
#[derive(Clone, Debug)]
pub struct Reading {
    /// What may run; `None` when the main file or a part of it could not be read.
    pub model: Option<Model>,
    /// Everything that was found, in the order of the input.
    pub problems: Vec<Problem>,
    /// Everything that was read as one text, for `config_save_dir`.
    pub copy: Option<String>,
    /// Where each virtual server of the Model comes from.
    pub origins: Vec<Origin>,
    /// `reload_check_config`: keepalived ends at any fault that it reports.
    every_fault_ends: bool,
    /// Its network namespace cannot be entered, so that nobody knows whether the file is right there.
    elsewhere: bool,
}

/// Why a daemon does not start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the configuration cannot be used (exit status {status})")]
pub struct StartRefusal {
    /// keepalived's exit status.
    pub status: u8,
    /// The problems that forbid it.
    pub problems: Vec<Problem>,
}

/// Why a reload changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the configuration is unusable; the one that runs stays")]
pub struct ReloadRefusal {
    /// The problems that forbid it.
    pub problems: Vec<Problem>,
}

impl Reading {
    pub(super) fn new(model: Model, problems: Vec<Problem>, every_fault_ends: bool, elsewhere: bool) -> Self {
        let unread = |problem: &Problem| {
            matches!(problem.consequence, Consequence::NoMainFile | Consequence::ReadInPart)
        };
        let model = (!problems.iter().any(unread)).then_some(model);
        Self { model, problems, every_fault_ends, elsewhere, copy: None, origins: Vec::new() }
    }

    /// Of a file that was not read whole: what it comes to would be another configuration than the one that was meant, and
    /// what else is wrong with it follows from that.
    pub(super) fn in_part(mut problems: Vec<Problem>) -> Self {
        problems.retain(|problem| {
            matches!(problem.consequence, Consequence::ReadInPart | Consequence::IncludeFailed)
        });
        Self {
            model: None,
            problems,
            every_fault_ends: false,
            elsewhere: false,
            copy: None,
            origins: Vec::new(),
        }
    }

    /// Exit status of `-t` and `--check-config`: keepalived's, but never 0 for a file with which a daemon does not start.
    pub fn exit_status(&self) -> u8 {
        match self.keepalived_status() {
            0 if self.elsewhere || self.start_status() != 0 => EXIT_REPORTED,
            status => status,
        }
    }

    /// Exit status of `keepalived -t`, which knows nothing of what vrrpd does not support; but for a main file that
    /// cannot be read (4, not 0).
    pub fn keepalived_status(&self) -> u8 {
        if self.has(|consequence| matches!(consequence, Consequence::MissingWord { early: true })) {
            return EXIT_CONFIG;
        }
        if self.has(|consequence| consequence == Consequence::IncludeFailed) {
            return EXIT_NOT_CONFIGURED;
        }
        if self.elsewhere {
            return 0;
        }
        if self.has(|consequence| matches!(consequence, Consequence::MissingWord { .. })) {
            return EXIT_CONFIG;
        }
        let highest = self.problems.iter().filter_map(Problem::class).max();
        let unread = self.has(|consequence| consequence == Consequence::NoMainFile);
        highest.map_or(if unread { EXIT_NO_FILE } else { 0 }, Class::exit_status)
    }

    /// The Model for a daemon that starts, judged as keepalived judges; keywords that are not supported refuse too.
    pub fn for_start(self) -> Result<Model, StartRefusal> {
        let status = self.start_status();
        match (status, self.model) {
            (0, Some(model)) => Ok(model),
            (0, None) => Err(StartRefusal { status: EXIT_NOT_CONFIGURED, problems: self.problems }),
            (status, _) => {
                let ends = |problem: &Problem| ends_start(problem.consequence, self.every_fault_ends);
                let problems = self.problems.into_iter().filter(ends).collect();
                Err(StartRefusal { status, problems })
            }
        }
    }

    fn start_status(&self) -> u8 {
        let unread =
            |consequence| matches!(consequence, Consequence::NoMainFile | Consequence::IncludeFailed);
        if self.has(|consequence| matches!(consequence, Consequence::MissingWord { early: true })) {
            EXIT_CONFIG
        } else if self.has(unread) {
            EXIT_NOT_CONFIGURED
        } else if self.has(|consequence| ends_start(consequence, self.every_fault_ends)) {
            EXIT_CONFIG
        } else {
            0
        }
    }

    /// The Model for a daemon that runs already; an unusable file must change nothing.
    pub fn for_reload(self) -> Result<Model, ReloadRefusal> {
        let every = self.every_fault_ends;
        let ends = |problem: &Problem| {
            matches!(problem.consequence, Consequence::EndsReload(_))
                || ends_start(problem.consequence, every)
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

fn ends_start(consequence: Consequence, every_fault_ends: bool) -> bool {
    match consequence {
        Consequence::Refused
        | Consequence::EndsDaemon(_)
        | Consequence::MissingWord { .. }
        | Consequence::ReadInPart
        | Consequence::IncludeFailed
        | Consequence::NoMainFile => true,
        Consequence::Noted | Consequence::NoEffectYet => false,
        Consequence::Reported(_) | Consequence::EndsReload(_) => every_fault_ends,
    }
}
