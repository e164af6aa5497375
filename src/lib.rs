//! vrrpd: a VRRP failover daemon that reads keepalived.conf.
//!
//! This crate holds the command line and the daemon's processes; `docs/dev/architecture.md` describes the library crates below it.
//!
//! The stable API is [`main`], [`units`], [`packet`], [`config`], [`script::SCRIPT_ROLE`] and [`daemon::has_role`]. Everything
//! else is public only for the tests and may change.
//!
//! # Examples
//!
//! Compute with [`units`] how long a backup waits before it takes over:
//!
//! ```
//! use vrrpd::units::{AdvertInterval, Centiseconds, Priority, master_down};
//!
//! let priority = Priority::new(128).unwrap();
//! let interval = AdvertInterval::V3(Centiseconds::new(100).unwrap());
//! assert_eq!(master_down(priority, interval, 3).as_millis(), 3500);
//!
//! // Priority 0 is reserved for the advert of a MASTER that resigns.
//! assert_eq!(Priority::new(0), None);
//! ```
//!
//! Encode and decode an advert with [`packet`]:
//!
//! ```
//! use std::net::IpAddr;
//!
//! use vrrpd::packet::vrrp::{self, Addresses, Advert, ChecksumForm, Requirements};
//! use vrrpd::packet::{Authentication, Datagram, RequiredAuthentication};
//! use vrrpd::units::{AdvertInterval, Centiseconds, Family, Vrid, WirePriority};
//!
//! let source = IpAddr::from([192, 0, 2, 1]);
//! let group = IpAddr::from([224, 0, 0, 18]);
//! let vip = IpAddr::from([192, 0, 2, 100]);
//! let advert = Advert {
//!     vrid: Vrid::new(51).unwrap(),
//!     priority: WirePriority::from_byte(150),
//!     interval: AdvertInterval::V3(Centiseconds::new(100).unwrap()),
//!     addresses: Addresses::new(Family::V4, [vip]).unwrap(),
//! };
//! let mut bytes = Vec::new();
//! advert.encode(&Authentication::None, ChecksumForm::PseudoHeader, source, group, &mut bytes);
//!
//! let requirements = Requirements {
//!     family: Family::V4,
//!     interval: advert.interval,
//!     proof: RequiredAuthentication::None,
//!     multicast: true,
//!     old_group: None,
//! };
//! let received = vrrp::decode(&Datagram::new(source, group, &bytes), &requirements)?;
//! assert_eq!(received.priority, advert.priority);
//! assert!(received.listing.iter().eq([vip]));
//! # Ok::<(), vrrpd::packet::DecodeError>(())
//! ```

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod cli;
pub mod daemon;
pub mod dump;
pub mod exit;

pub use vrrpd_model::units;
pub use vrrpd_proto::packet;

/// Reads keepalived.conf into a validated [`Model`](config::model::Model) and a list of problems.
///
/// # Examples
///
/// A misspelled keyword is reported with its line, and the rest of the file is still read:
///
/// ```
/// use vrrpd::config::{Request, read};
///
/// let text = "vrrp_instance web {
///     interface eth0
///     virtual_router_id 51
///     pirority 150
///     virtual_ipaddress {
///         192.0.2.100/24
///     }
/// }
/// ";
/// let file = tempfile::NamedTempFile::new()?;
/// std::fs::write(&file, text)?;
///
/// // An offline request does not check that this host has eth0.
/// let reading = read(&Request::offline(file.path()));
/// assert_eq!(reading.problems[0].line, 4);
///
/// let model = reading.model.expect("the file is readable");
/// assert_eq!(model.instances[0].vrid.get(), 51);
/// # Ok::<(), std::io::Error>(())
/// ```
pub mod config {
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
///
/// # Examples
///
/// ```
/// use std::ffi::OsString;
/// use std::process::ExitCode;
///
/// let args = ["vrrpd", "--version"].map(OsString::from);
/// assert_eq!(vrrpd::main(args.into_iter()), ExitCode::SUCCESS);
/// ```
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
    if matches!(action, Action::ConfigTest { .. } | Action::CheckConfig { .. } | Action::Doctor(_)) {
        cli::warn(options.default_file_refusal().as_slice());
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
            daemon::vrrp_pid(options),
            daemon::read_etcd_versions,
        ),
        Action::Alive => daemon::alive(options).print(),
        Action::Query(query) => {
            cli::run_query(query, &daemon::control_socket(options), || daemon::may_be_running(options))
        }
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
