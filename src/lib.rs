//! vrrpd: a VRRP failover daemon that reads keepalived.conf.
//!
//! ```text
//! keepalived.conf ─▶ config ─▶ Model ─────────┐
//!                                             ▼
//! kernel, scripts, signals ─▶ Event ─▶ engine ─▶ Action ─▶ kernel, script, notify
//!                                      └─▶ Snapshot ─▶ log, supervisor
//! ```
//!
//! Facts move right as Events, orders move right as Actions; what came of an Action returns as an Event.
//!
//! - Values, which know nothing outside: [`units`] (numbers with their meaning), [`packet`] (bytes to types and back),
//!   [`config`] (keepalived.conf to a checked Model, or to problems with their places).
//! - Questions: `netlink` (to the kernel), `host` (what this host has, and whom a program may run as).
//! - `resources`: blocking work and errors on a host that is out of threads, PIDs or file descriptors.
//! - Rules, events in and actions out, without socket, clock, file or task: [`vrrp`] (the election of one virtual
//!   router), [`track`] (what interfaces and scripts weigh), [`takeover`] (services around an address), [`lease`] (whether a
//!   store permits it), [`engine`] (the only owner of all four), [`bfd`] (whether a path carries packets).
//! - Execution of actions: [`kernel`] (sockets, addresses, links, neighbours), [`script`] (children),
//!   [`notify`] (hooks), [`report`] (the log).
//! - Trials: [`simulate`] (the rules on a LAN in memory), [`trial`] (a failover tried before it happens).
//! - Shell: [`cli`] (keepalived's options and exit statuses), [`daemon`] (supervisor, worker, signals, reload).
//!
//! Programs that embed the daemon may rely on [`main`], [`units`], [`packet`], and on what reads a configuration in
//! [`config`]. Everything else is open for tests alone (feature `rooms`) and changes as it likes.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod config;
pub mod packet;
pub mod units;

mod host;
mod netlink;
mod resources;

#[cfg(feature = "rooms")]
pub mod bfd;
#[cfg(feature = "rooms")]
pub mod checker;
#[cfg(feature = "rooms")]
pub mod cli;
#[cfg(feature = "rooms")]
pub mod control;
#[cfg(feature = "rooms")]
pub mod daemon;
#[cfg(feature = "rooms")]
pub mod engine;
#[cfg(feature = "rooms")]
pub mod fence;
#[cfg(feature = "rooms")]
pub mod kernel;
#[cfg(feature = "rooms")]
pub mod lease;
#[cfg(feature = "rooms")]
pub mod lint;
#[cfg(feature = "rooms")]
pub mod notify;
#[cfg(feature = "rooms")]
pub mod report;
#[cfg(feature = "rooms")]
pub mod script;
#[cfg(feature = "rooms")]
pub mod simulate;
#[cfg(feature = "rooms")]
pub mod takeover;
#[cfg(feature = "rooms")]
pub mod track;
#[cfg(feature = "rooms")]
pub mod trial;
#[cfg(feature = "rooms")]
pub mod virtual_server;
#[cfg(feature = "rooms")]
pub mod vrrp;

#[cfg(not(feature = "rooms"))]
mod bfd;
#[cfg(not(feature = "rooms"))]
mod checker;
#[cfg(not(feature = "rooms"))]
mod cli;
#[cfg(not(feature = "rooms"))]
mod control;
#[cfg(not(feature = "rooms"))]
mod daemon;
#[cfg(not(feature = "rooms"))]
mod engine;
#[cfg(not(feature = "rooms"))]
mod fence;
#[cfg(not(feature = "rooms"))]
mod kernel;
#[cfg(not(feature = "rooms"))]
mod lease;
#[cfg(not(feature = "rooms"))]
mod lint;
#[cfg(not(feature = "rooms"))]
mod notify;
#[cfg(not(feature = "rooms"))]
mod report;
#[cfg(not(feature = "rooms"))]
mod script;
#[cfg(not(feature = "rooms"))]
#[expect(dead_code, reason = "tests do more to hosts than a command can")]
mod simulate;
#[cfg(not(feature = "rooms"))]
mod takeover;
#[cfg(not(feature = "rooms"))]
mod track;
#[cfg(not(feature = "rooms"))]
mod trial;
#[cfg(not(feature = "rooms"))]
mod virtual_server;
#[cfg(not(feature = "rooms"))]
mod vrrp;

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
        return ExitCode::from(script::script_role(args));
    }
    if args.next_if(|word| word == script::SYSTEMD_ROLE).is_some() {
        daemon::let_signals_through();
        return ExitCode::from(script::systemd_role(args));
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
            let (out, err) = checker::genhash(&asked.target, &asked.probe, asked.verbose);
            cli::Outcome { out, err, status: cli::exit::OK }.tell()
        }
    }
}
