//! vrrpd: a VRRP failover daemon that reads keepalived.conf.
//!
//! This crate holds the command line and the daemon's processes; `docs/architecture.md` describes the library crates below it.
//!
//! The stable API is [`main`], [`units`], [`packet`], [`config`], [`script::SCRIPT_ROLE`] and [`daemon::has_role`]. Everything
//! else is public only for the tests and may change.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod cli;
pub mod daemon;
pub mod dump;

pub use vrrpd_model::units;
pub use vrrpd_proto::packet;

/// Reads keepalived.conf into a validated [`Model`](config::model::Model) and a list of problems.
pub mod config {
    #[expect(deprecated, reason = "part of the stable API")]
    pub use vrrpd_config::read_again;
    pub use vrrpd_config::{
        Class, Consequence, Excerpt, Fingerprint, Level, Listed, Origin, Problem, ProblemKind, Reading,
        Related, ReloadRefusal, Request, Severity, StartRefusal, Status, keywords, read,
    };
    pub use vrrpd_model::config as model;
    pub use vrrpd_model::text::{visible, visible_path};

    /// The former name of [`ProblemKind`].
    #[deprecated(note = "renamed to `ProblemKind`")]
    pub type Fault = ProblemKind;
}

/// The argument with which the daemon executes itself to start a script; see [`main`].
pub mod script {
    pub use vrrpd_sys::script::SCRIPT_ROLE;
}

use std::ffi::OsString;
use std::process::ExitCode;

/// Does what `args` ask for; the first word is the program's own name.
///
/// The daemon starts its own executable again, with the same command line or with [`script::SCRIPT_ROLE`] as its second
/// word: a program that embeds it must pass the latter on unchanged, and call this with the same `args` as before when
/// [`daemon::has_role`].
pub fn main(mut args: impl Iterator<Item = OsString>) -> ExitCode {
    // Before anything else: a daemon answers every signal, also one that comes before it can.
    daemon::hold_signals_back();
    let first = args.next();
    let name = cli::ProgramName::of(first.as_deref());
    let mut args = cli::implied_by(first.as_deref()).into_iter().chain(args).peekable();
    if args.next_if(|word| word == script::SCRIPT_ROLE).is_some() {
        // What is executed inherits the mask.
        daemon::let_signals_through();
        return ExitCode::from(vrrpd_sys::script::script_role(args));
    }
    if args.next_if(|word| word == vrrpd_sys::script::SYSTEMD_ROLE).is_some() {
        daemon::let_signals_through();
        return ExitCode::from(vrrpd_sys::script::systemd_role(args));
    }
    if args.next_if(|word| word == daemon::CANDIDATE_ROLE[0]).is_some() {
        // See there.
        let _version = args.next();
        return ExitCode::from(daemon::run_candidate(name, args));
    }
    ExitCode::from(if daemon::has_role() { daemon::run_role(name) } else { command(name, args) })
}

fn command(name: cli::ProgramName, args: impl Iterator<Item = OsString>) -> u8 {
    let invocation = match cli::parse(name, args) {
        Ok(invocation) => invocation,
        Err(outcome) => return outcome.tell(),
    };
    let (options, warnings) = (&invocation.options, &invocation.warnings);
    if invocation.action != cli::Action::Run {
        daemon::let_signals_through();
    }
    match &invocation.action {
        cli::Action::Run => daemon::run(options, warnings),
        cli::Action::ConfigTest { log } => {
            cli::warn(warnings);
            cli::config_test(options, invocation.options_status, log.as_deref())
        }
        cli::Action::CheckConfig { files } => {
            cli::warn(warnings);
            cli::check_config(options, files)
        }
        cli::Action::CheckCluster { nodes } => {
            cli::warn(warnings);
            cli::check_cluster(options, nodes)
        }
        cli::Action::Alive => daemon::alive(options).tell(),
        cli::Action::Ask(verb) => daemon::ask(options, verb),
        cli::Action::Simulate(asked) => cli::simulate(asked).tell(),
        cli::Action::Format(asked) => cli::format_config(asked).tell(),
        cli::Action::Genhash(asked) => {
            cli::warn(warnings);
            let (out, err) = vrrpd_sys::checker::genhash(&asked.target, &asked.probe, asked.verbose);
            cli::Outcome { out, err, status: cli::exit::OK }.tell()
        }
    }
}
