//! The arguments of `vrrpd doctor`.
//!
//! Doc comments on the fields are user-visible help texts.

use std::ffi::OsString;
use std::time::Duration;

use clap::{Args, ValueHint};
use vrrpd_doctor::Code;
use vrrpd_model::text::nearest;
use vrrpd_model::units::{IfName, parse_duration};

use crate::cli::Options;
use crate::cli::flags::Flags;

const MAX_DURATION: Duration = Duration::from_secs(3600);

#[derive(Debug, Args)]
pub(in crate::cli) struct DoctorArgs {
    /// Configuration file [default: that of the running daemon, or /etc/keepalived/keepalived.conf]
    #[arg(short = 'f', long = "use-file", value_name = "FILE", value_hint = ValueHint::FilePath)]
    file: Option<OsString>,
    /// Node name that selects the @ID lines [default: the host name up to its first dot]
    #[arg(short = 'i', long, value_name = "ID")]
    config_id: Option<OsString>,
    /// Examine this network namespace; overrides net_namespace
    #[arg(short = 's', long, value_name = "NAME")]
    namespace: Option<OsString>,
    /// List the virtual routers on this interface, without a configuration. With -f, check only the instances on this
    /// interface
    #[arg(long, value_name = "NAME", value_parser = parse_interface)]
    interface: Option<IfName>,
    /// How long to listen [default: three advert intervals, 3s to 10s]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_listening_time)]
    duration: Option<Duration>,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    /// Suppress the findings with this code
    #[arg(long, value_name = "CODE", value_delimiter = ',', value_parser = parse_code)]
    allow: Vec<Code>,
    /// Explain a code and exit, like `vrrpd explain`
    #[arg(long, value_name = "CODE")]
    pub(in crate::cli) explain: Option<String>,
}

/// What `vrrpd doctor` does, apart from the options that it shares with the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DoctorRequest {
    pub(in crate::cli) reads_configuration: bool,
    /// Whether no option selects the configuration, so that the running daemon's options do.
    follows_daemon: bool,
    pub(in crate::cli) interface: Option<IfName>,
    pub(in crate::cli) duration: Option<Duration>,
    pub(in crate::cli) json: bool,
    pub(in crate::cli) allowed: Vec<Code>,
}

impl DoctorRequest {
    /// Combines the options that were `given` with those that select the configuration of the `running` daemon.
    pub(crate) fn options(&self, given: &Options, running: Option<Options>) -> Options {
        let mut options = given.clone();
        if let Some(Options { file, config, .. }) = running.filter(|_| self.follows_daemon) {
            options.file = file;
            options.config.config_id = config.config_id;
            options.config.has_explicit_id = config.has_explicit_id;
            options.config.namespace = options.config.namespace.or(config.namespace);
            options.config.vrrp_only = config.vrrp_only;
            options.config.without_vrrp = config.without_vrrp;
        }
        options
    }
}

impl DoctorArgs {
    /// Returns the request, and `flags`, the options before the subcommand, with the daemon's options added.
    pub(in crate::cli) fn apply(self, flags: Flags) -> (DoctorRequest, Flags) {
        let flags = Flags {
            file: self.file.or(flags.file),
            config_id: self.config_id.or(flags.config_id),
            namespace: self.namespace.or(flags.namespace),
            ..flags
        };
        let request = DoctorRequest {
            reads_configuration: self.interface.is_none() || flags.file.is_some(),
            follows_daemon: self.interface.is_none() && flags.file.is_none() && flags.config_id.is_none(),
            interface: self.interface,
            duration: self.duration,
            json: self.json,
            allowed: self.allow,
        };
        (request, flags)
    }
}

fn parse_interface(text: &str) -> Result<IfName, &'static str> {
    IfName::new(text).ok_or("expected an interface name, as listed by `ip link`")
}

fn parse_listening_time(text: &str) -> Result<Duration, &'static str> {
    parse_duration(text)
        .filter(|duration| !duration.is_zero() && *duration <= MAX_DURATION)
        .ok_or("expected a duration such as 5s or 1m30s, above 0 and at most 1h")
}

fn parse_code(text: &str) -> Result<Code, String> {
    Code::from_name(text).ok_or_else(|| match nearest(text, Code::all().map(Code::as_str)) {
        Some(code) => format!("unknown code; did you mean `{code}`?"),
        None => "unknown code; run `vrrpd explain` to list the codes".to_owned(),
    })
}
