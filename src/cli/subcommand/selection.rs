//! The options that select one of several daemons on a host. They may follow a subcommand as well as precede it.
//!
//! Doc comments on the fields are user-visible help texts.

use std::ffi::OsString;

use clap::{Args, ValueHint};

use crate::cli::flags::Flags;

// These are the daemon's own options, so each field has the name of the field in `Flags`.
#[derive(Debug, Default, Args)]
#[command(next_help_heading = "Selecting the daemon")]
pub(in crate::cli) struct Selection {
    /// Use the daemon that was started with this -r option
    #[arg(short = 'r', long = "vrrp_pid", value_name = "FILE", value_hint = ValueHint::FilePath)]
    vrrp_pid: Option<OsString>,
    /// Use the daemon that runs in this network namespace
    #[arg(short = 's', long, value_name = "NAME")]
    namespace: Option<OsString>,
    /// Use the VRRP-only daemon, which was started with -P
    #[arg(short = 'P', long = "vrrp")]
    vrrp_only: bool,
    // The long name of this option, `--check`, has another meaning in `vrrpd status`.
    /// Use the daemon without VRRP, which was started with -C
    #[arg(short = 'C')]
    check_only: bool,
    /// With -C: use the daemon that was started with this -c option
    #[arg(short = 'c', long = "checkers_pid", value_name = "FILE", value_hint = ValueHint::FilePath)]
    checkers_pid: Option<OsString>,
    // `--alive` needs this option beside -r, so scripts pass the two together.
    #[arg(short = 'p', long, value_name = "FILE", value_hint = ValueHint::FilePath, hide = true)]
    pid: Option<OsString>,
}

impl Selection {
    /// Adds these options to `flags`, the options before the subcommand.
    pub(in crate::cli) fn apply(self, flags: Flags) -> Flags {
        Flags {
            vrrp_pid: self.vrrp_pid.or(flags.vrrp_pid),
            namespace: self.namespace.or(flags.namespace),
            vrrp_only: self.vrrp_only || flags.vrrp_only,
            check_only: self.check_only || flags.check_only,
            checkers_pid: self.checkers_pid.or(flags.checkers_pid),
            pid: self.pid.or(flags.pid),
            ..flags
        }
    }
}
