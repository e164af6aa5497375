//! The arguments of `vrrpd check`, which is another spelling of `--check-config`.
//!
//! Doc comments on the fields are user-visible help texts.

use std::ffi::OsString;

use clap::{Args, ValueHint};

use crate::cli::flags::Flags;

#[derive(Debug, Args)]
pub(in crate::cli) struct CheckArgs {
    /// Configuration files, or - for standard input [default: /etc/keepalived/keepalived.conf]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    files: Vec<OsString>,
    /// Also check the files against each other, as the nodes of one cluster. An argument NAME=FILE reads FILE as the
    /// node NAME. With a single FILE, compare the nodes that occur in its @NAME lines
    #[arg(long, requires = "files")]
    cluster: bool,
    /// Exit with status 5 if a problem with this code is found. The value `failover` matches the warnings that predict
    /// an outage. The value `warnings` matches every warning except `include-without-match`
    #[arg(long, value_name = "CODE")]
    deny: Vec<OsString>,
    /// Suppress the warnings and errors with this code, unless they prevent the daemon from starting
    #[arg(long, value_name = "CODE")]
    allow: Vec<OsString>,
    /// Look for absolute `include` paths and the default configuration file below DIR
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    root: Option<OsString>,
    /// Output format: human, short, json, log, sarif, github or gitlab [default: human on a terminal, else short]
    #[arg(long, value_name = "FORMAT")]
    message_format: Option<OsString>,
    /// Check only the node with this ID [default: every node that the @ID lines name]
    #[arg(short = 'i', long, value_name = "ID")]
    config_id: Option<OsString>,
    /// Treat a missing include file as an error
    #[arg(short = 'e', long)]
    all_config: bool,
    /// Ignore virtual servers, as a daemon started with -P does
    #[arg(short = 'P', long = "vrrp")]
    vrrp_only: bool,
    // Operators know this spelling from `keepalived -t -f FILE`.
    #[arg(short = 'f', long = "use-file", value_name = "FILE", value_hint = ValueHint::FilePath)]
    #[arg(hide = true, conflicts_with = "files")]
    file: Option<OsString>,
}

impl CheckArgs {
    /// Returns the equivalent options of `--check-config`, added to `flags`, the options before the subcommand.
    pub(in crate::cli) fn apply(self, flags: Flags) -> Flags {
        Flags {
            check_config: true,
            operands: self.files,
            cluster: self.cluster,
            deny: self.deny,
            allow: self.allow,
            root: self.root,
            message_format: self.message_format,
            config_id: self.config_id.or(flags.config_id),
            all_config: self.all_config || flags.all_config,
            vrrp_only: self.vrrp_only || flags.vrrp_only,
            file: self.file.or(flags.file),
            ..flags
        }
    }
}
