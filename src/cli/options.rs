//! The daemon's command line options, converted to typed values.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use nix::unistd::gethostname;
use serde::{Deserialize, Serialize};
use vrrpd_config::{Level, Request};
use vrrpd_sys::log::Facility;

use super::flags::Flags;
use super::{DefaultFile, LintPolicy, MessageFormat, ProgramName, getopt};

/// The daemon's settings from the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The name under which the program was started.
    pub name: ProgramName,
    /// `-f`: configuration file or pattern.
    pub file: PathBuf,
    /// The default that `file` comes from; `None` if the command line names a file.
    pub default_file: Option<DefaultFile>,
    pub config: ConfigOptions,
    /// `-B`: do not run BFD.
    pub without_bfd: bool,
    /// `-l`: log to stderr too.
    pub log_console: bool,
    /// `-g`: log to this file too.
    pub log_file: Option<PathBuf>,
    /// `-D`: the level of detail in the log, from 0 to 2.
    pub log_detail: u8,
    /// `-S`: the syslog facility.
    pub facility: Facility,
    /// `-G`: do not log to syslog. Implied by `-t`.
    pub no_syslog: bool,
    /// `-n`: stay in the foreground. Implied by `-t` and `--clean-up`.
    pub dont_fork: bool,
    /// `-d`: log the parsed configuration.
    pub dump_conf: bool,
    /// `-R`: exit instead of restarting a child process that died. Implied by `-t`.
    pub dont_respawn: bool,
    /// `-p`: the supervisor's pid file. Overrides the path derived from [`Options::PID_FILE`] and the
    /// configuration.
    pub pid_file: Option<PathBuf>,
    /// `-r`: the VRRP process's pid file. Overrides the path derived from [`Options::VRRP_PID_FILE`] and the
    /// configuration.
    pub vrrp_pid_file: Option<PathBuf>,
    /// `-c`: the checker process's pid file.
    pub checkers_pid_file: Option<PathBuf>,
    /// `-b`: the BFD process's pid file.
    pub bfd_pid_file: Option<PathBuf>,
    /// `-u`: overrides the `umask` keyword.
    pub umask: Option<u16>,
    /// `--message-format`: how configuration problems are printed. By default that depends on the other
    /// options and on whether stderr is a terminal.
    pub message_format: Option<MessageFormat>,
    /// The diagnostic codes given to `--allow` and `--deny`.
    pub lint_policy: LintPolicy,
    /// `--root`: the directory below which `--check-config` resolves absolute includes.
    pub root: Option<PathBuf>,
}

impl Options {
    /// The supervisor's pid file used without `-p`.
    pub const PID_FILE: &'static str = "/run/keepalived.pid";
    /// The VRRP process's pid file used without `-r`.
    pub const VRRP_PID_FILE: &'static str = "/run/vrrp.pid";

    /// The log file used if `-g` has no argument.
    pub const LOG_FILE: &'static str = "/tmp/keepalived.log";

    /// Converts the raw option values. An invalid value adds a line to `warnings` and is replaced by the
    /// default.
    pub(super) fn new(name: ProgramName, flags: &Flags, warnings: &mut Vec<String>) -> Self {
        let testing = flags.config_test.is_some();
        let text = |arg: &Option<OsString>| arg.as_ref().map(|arg| arg.to_string_lossy().into_owned());
        let names_file = flags.file.is_some()
            || flags.root.is_some()
            || (flags.check_config && !flags.operands.is_empty());
        let default_file = if names_file { None } else { Some(DefaultFile::choose()) };
        let file = match &flags.file {
            Some(file) => PathBuf::from(file),
            None => default_file.unwrap_or_default().path().to_owned(),
        };
        Self {
            name,
            file,
            default_file,
            config: ConfigOptions {
                config_id: text(&flags.config_id).unwrap_or_else(node_name),
                has_explicit_id: flags.config_id.is_some(),
                strict_includes: flags.all_config,
                vrrp_only: flags.vrrp_only,
                without_vrrp: flags.check_only,
                all_processes: flags.all,
                namespace: text(&flags.namespace),
                snmp: flags.snmp,
                snmp_socket: text(&flags.snmp_agent_socket),
                keep_at_stop: flags.dont_release_vrrp,
                keep_ipvs: flags.dont_release_ipvs,
                clean_up: flags.clean_up,
            },
            without_bfd: flags.no_bfd,
            log_console: flags.log_console,
            log_file: flags.log_file.as_ref().map(|file| log_file(file.as_deref())),
            log_detail: flags.log_detail.min(2),
            facility: flags.log_facility.as_deref().map_or(Facility::Daemon, |arg| facility(arg, warnings)),
            no_syslog: flags.no_syslog || testing,
            dont_fork: flags.dont_fork || testing || flags.clean_up,
            dump_conf: flags.dump_conf,
            dont_respawn: flags.dont_respawn || testing,
            pid_file: flags.pid.as_deref().and_then(path),
            vrrp_pid_file: flags.vrrp_pid.as_deref().and_then(path),
            checkers_pid_file: flags.checkers_pid.as_deref().and_then(path),
            bfd_pid_file: flags.bfd_pid.as_deref().and_then(path),
            umask: flags.umask.as_deref().and_then(|arg| umask(arg, warnings)),
            message_format: flags.message_format.as_deref().and_then(MessageFormat::from_name),
            lint_policy: LintPolicy::default(),
            root: flags.root.as_ref().map(PathBuf::from),
        }
    }

    /// Parses the command line of another keepalived or vrrpd process. Paths stay as written, because the working directory
    /// of that process is unknown.
    pub(crate) fn of_other_process(args: impl IntoIterator<Item = OsString>) -> Option<Self> {
        let flags = getopt::parse::<Flags>(args).ok()?;
        Some(Self::new(ProgramName::Keepalived, &flags, &mut Vec::new()))
    }

    /// Explains why an existing default file is not used.
    pub(crate) fn default_file_refusal(&self) -> Option<String> {
        if self.default_file == Some(DefaultFile::Etc) { DefaultFile::refusal() } else { None }
    }

    /// Keeps the file that the daemon chose at its start. An upgrade parses the command line again, and the file in
    /// `/etc` may have appeared or disappeared since.
    pub(crate) fn with_default_file(mut self, chosen: DefaultFile) -> Self {
        if self.default_file.is_some() {
            self.default_file = Some(chosen);
            chosen.path().clone_into(&mut self.file);
        }
        self
    }

    /// Makes every path absolute, because the daemon changes its working directory to `/`.
    pub(super) fn with_absolute_paths(mut self) -> Self {
        let pid_files = [
            &mut self.pid_file,
            &mut self.vrrp_pid_file,
            &mut self.checkers_pid_file,
            &mut self.bfd_pid_file,
        ];
        for file in pid_files.into_iter().flatten().chain(&mut self.log_file).chain([&mut self.file]) {
            if let Ok(absolute) = std::path::absolute(&file) {
                *file = absolute;
            }
        }
        self
    }
}

/// The options that affect how the configuration is read, or that override it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigOptions {
    /// `-i`: the name that selects which conditional `@ID` lines of the configuration apply. Defaults to the
    /// host name up to its first dot.
    pub config_id: String,
    /// Whether `-i` was given, which also limits `--check-config` to that node.
    pub has_explicit_id: bool,
    /// `-e`: a missing include file is an error.
    pub strict_includes: bool,
    /// `-P`: run VRRP only, without virtual servers.
    pub vrrp_only: bool,
    /// `-C`: do not run VRRP.
    pub without_vrrp: bool,
    /// `--all`: the checker process runs even without virtual servers.
    pub all_processes: bool,
    /// `-s`: the network namespace to run in. Overrides `net_namespace`.
    pub namespace: Option<String>,
    /// `-x`: enable all SNMP MIBs.
    pub snmp: bool,
    /// `-A`: the AgentX socket of the SNMP master agent. Overrides `snmp_socket`.
    pub snmp_socket: Option<String>,
    /// `-V`: leave VIPs, routes and rules in place at shutdown.
    pub keep_at_stop: bool,
    /// `-I`: leave the IPVS table in place at shutdown.
    pub keep_ipvs: bool,
    /// `--clean-up`: only complete the shutdown of a killed daemon.
    pub clean_up: bool,
}

impl ConfigOptions {
    /// Returns the request to read `file` with these options.
    pub(crate) fn request<'a>(&'a self, file: &'a Path, level: Level) -> Request<'a> {
        let Self { ref config_id, has_explicit_id, strict_includes, vrrp_only, .. } = *self;
        Request {
            file,
            config_id,
            has_explicit_id,
            strict_includes,
            level,
            vrrp_only,
            namespace: self.namespace.as_deref(),
        }
    }
}

/// Converts the argument of a command line option to a path. An empty argument counts as not given, as in
/// keepalived.
fn path(arg: &OsStr) -> Option<PathBuf> {
    (!arg.is_empty()).then(|| arg.into())
}

fn log_file(arg: Option<&OsStr>) -> PathBuf {
    arg.and_then(path).unwrap_or_else(|| Options::LOG_FILE.into())
}

fn facility(arg: &OsStr, warnings: &mut Vec<String>) -> Facility {
    arg.to_str().and_then(Facility::named).unwrap_or_else(|| {
        warnings.push(format!("Invalid log facility '{}'", arg.display()));
        Facility::Daemon
    })
}

fn umask(arg: &OsStr, warnings: &mut Vec<String>) -> Option<u16> {
    let mask = arg.to_str().and_then(number).filter(|mask| *mask <= 0o777);
    if mask.is_none() {
        warnings.push(format!("Invalid --umask option {}", arg.display()));
    }
    mask
}

/// Parses a number like C's `strtol` with base 0: `0x` means hexadecimal, and a leading 0 octal.
fn number(arg: &str) -> Option<u16> {
    let (digits, radix) = match arg.as_bytes() {
        [b'0', b'x' | b'X', ..] => (&arg[2..], 16),
        [b'0', _, ..] => (&arg[1..], 8),
        _ => (arg, 10),
    };
    if digits.starts_with('+') { None } else { u16::from_str_radix(digits, radix).ok() }
}

fn node_name() -> String {
    gethostname().unwrap_or_default().to_string_lossy().split('.').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_umask_may_be_decimal_octal_or_hexadecimal() {
        let cases = [
            ("022", Some(0o22)),
            ("18", Some(18)),
            ("0x12", Some(0x12)),
            ("0", Some(0)),
            ("0777", Some(0o777)),
            ("01000", None),
            ("abc", None),
            ("", None),
            ("+1", None),
            ("-1", None),
            ("9999999", None),
            ("08", None),
        ];
        for (arg, want) in cases {
            let mut warnings = Vec::new();
            assert_eq!(umask(OsStr::new(arg), &mut warnings), want, "{arg:?}");
            assert_eq!(warnings.is_empty(), want.is_some(), "{arg:?}: {warnings:?}");
        }
    }
}
