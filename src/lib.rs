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
pub mod exit;

pub use vrrpd_model::units;
pub use vrrpd_proto::packet;

/// Reads keepalived.conf into a validated [`Model`](config::model::Model) and a list of problems.
pub mod config {
    /// The deprecated former name of [`ProblemKind`]. It is a re-export because variants cannot be imported through a type alias.
    pub use vrrpd_config::ProblemKind as Fault;
    #[expect(deprecated, reason = "part of the stable API")]
    pub use vrrpd_config::read_again;
    pub use vrrpd_config::{
        Class, Consequence, Excerpt, Fingerprint, InvalidProbe, Level, Listed, Origin, Problem, ProblemKind,
        Reading, Related, ReloadRefusal, Request, Severity, StartRefusal, Status, keywords, read,
    };
    pub use vrrpd_model::config as model;
    pub use vrrpd_model::text::{visible, visible_path};
}

/// The argument with which the daemon executes itself to start a script; see [`main`].
pub mod script {
    pub use vrrpd_sys::script::SCRIPT_ROLE;
}

use std::ffi::OsString;
use std::process::ExitCode;

use crate::cli::Action;

/// Runs vrrpd with the command line `args`, whose first element is the program name.
///
/// The daemon executes its own binary to start child processes and scripts. A program that embeds it must therefore call this
/// function in two more cases: with its own unchanged arguments if the first one is [`script::SCRIPT_ROLE`], and with the same
/// `args` as in the parent if [`daemon::has_role`] returns true.
pub fn main(mut args: impl Iterator<Item = OsString>) -> ExitCode {
    // Block signals first, so that one sent during startup is handled later instead of killing the daemon.
    daemon::block_all_signals();
    let first = args.next();
    let name = cli::ProgramName::of(first.as_deref());
    let mut args = cli::implied_option(first.as_deref()).into_iter().chain(args).peekable();
    if args.next_if(|arg| arg == script::SCRIPT_ROLE).is_some() {
        // The script would inherit the blocked signals.
        daemon::unblock_all_signals();
        return ExitCode::from(vrrpd_sys::script::script_role(args));
    }
    if args.next_if(|arg| arg == vrrpd_sys::script::SYSTEMD_ROLE).is_some() {
        daemon::unblock_all_signals();
        return ExitCode::from(vrrpd_sys::script::systemd_role(args));
    }
    if args.next_if(|arg| arg == daemon::PREFLIGHT_ARGUMENTS[0]).is_some() {
        // Skip `--version`, which makes a binary that does not support the upgrade preflight check exit
        // instead of starting a daemon.
        let _version = args.next();
        return ExitCode::from(daemon::run_preflight(name, args));
    }
    if daemon::has_role() { daemon::run_role(name).into() } else { run_command_line(name, args) }
}

fn run_command_line(name: cli::ProgramName, args: impl Iterator<Item = OsString>) -> ExitCode {
    let invocation = match cli::parse(name, args) {
        Ok(invocation) => invocation,
        Err(outcome) => {
            daemon::unblock_all_signals();
            return outcome.print().into();
        }
    };
    let cli::Invocation { action, options, warnings, options_status } = &invocation;
    if *action != Action::Run {
        daemon::unblock_all_signals();
    }
    if matches!(
        action,
        Action::ConfigTest { .. }
            | Action::CheckConfig { .. }
            | Action::CheckCluster { .. }
            | Action::Genhash(_)
    ) {
        cli::warn(warnings);
    }
    let status = match action {
        Action::Run => return daemon::run(options, warnings),
        Action::ConfigTest { log } => cli::config_test(options, *options_status, log.as_deref()),
        Action::CheckConfig { files } => cli::check_config(options, files),
        Action::CheckCluster { nodes } => cli::check_cluster(options, nodes),
        Action::Doctor(request) => cli::run_doctor(
            request,
            &request.options(options, daemon::running_options(options)),
            &daemon::control_socket(options),
        ),
        Action::Alive => daemon::alive(options).print(),
        Action::Query(query) => cli::run_query(query, &daemon::control_socket(options)),
        Action::Command { command, json } => {
            cli::run_command(command, *json, &daemon::control_socket(options))
        }
        Action::ReloadMainProcess { pid, command, json } => daemon::reload_main_process(*pid, command, *json),
        Action::Complete(completion) => completion.run(&daemon::control_socket(options)).print(),
        Action::Simulate(arguments) => cli::simulate(arguments).print(),
        Action::Format(arguments) => cli::format_config(arguments).print(),
        Action::Genhash(arguments) => arguments.run(daemon::confine_command).print(),
    };
    status.into()
}
