//! Options that print information and exit: `-v`, `-h`, `--signum`, `--explain` and `--list-keywords`.

use std::ffi::OsStr;
use std::fmt::Write;

use nix::sys::signal::Signal;
use nix::sys::utsname::uname;
use vrrpd_config::keywords;

use super::getopt::Item;
use super::stream::Terminal;
use super::{Outcome, ProgramName, explain, subcommand};
use crate::dump::Dump;

/// The arguments that `--signum` accepts.
pub(super) const SIGNAL_NAMES: [&str; 6] = ["STOP", "RELOAD", "DATA", "STATS", "STATS_CLEAR", "JSON"];

/// Returns the output of the first option such as `-v` or `-h`, preceded by the errors about earlier options. Later arguments
/// are ignored, as in keepalived.
pub(super) fn first_output(name: ProgramName, items: &[Item], terminal: Terminal) -> Option<Outcome> {
    let mut errors = String::new();
    for item in items {
        match item {
            Item::Error(error) => errors += &Outcome::failure(error).err,
            Item::Option(option, value) => {
                if let Some(output) = output_for(name, option, value.as_deref().unwrap_or_default(), terminal)
                {
                    return Some(Outcome { err: errors + &output.err, ..output });
                }
            }
            Item::Operand(_) => {}
        }
    }
    None
}

fn output_for(name: ProgramName, option: &str, value: &OsStr, terminal: Terminal) -> Option<Outcome> {
    let on_stderr = |err| Outcome { err, ..Outcome::default() };
    match option {
        "version" => Some(on_stderr(version(name))),
        // keepalived prints its help to stderr.
        "help" if name == ProgramName::Keepalived => {
            Some(on_stderr(subcommand::help_of(name, None, Terminal::default()).out))
        }
        "help" => Some(subcommand::help_of(name, None, terminal)),
        "signum" => Some(signum(value)),
        "explain" => Some(
            explain::explain(&value.to_string_lossy(), terminal)
                .map_or_else(Outcome::failure, Outcome::output),
        ),
        "list-keywords" => Some(list_keywords(value)),
        _ => None,
    }
}

/// Returns the version text in keepalived's format, because exporters search it for features such as
/// `--enable-json`.
pub(super) fn version(name: ProgramName) -> String {
    let mut text = format!("{}\n\n", name.with_version());
    if let Some(commit) = option_env!("VRRPD_COMMIT") {
        let _ = writeln!(text, "Built from commit {commit}\n");
    }
    if let Ok(host) = uname() {
        let [name, release, version] = [host.sysname(), host.release(), host.version()].map(OsStr::display);
        let _ = writeln!(text, "Running on {name} {release} {version}\n");
    }
    // Exporters, resource agents and Ansible roles search these two lines for the features that they need.
    text.push_str(
        "configure options: --enable-bfd --enable-snmp --enable-snmp-rfc --enable-dbus --enable-regex \
         --enable-json --enable-log-file --enable-nftables\n\n",
    );
    text.push_str(
        "Config options:  NFTABLES LVS REGEX VRRP VRRP_AUTH VRRP_VMAC JSON BFD OLD_CHKSUM_COMPAT SNMP_V3_FOR_V2 \
         SNMP_VRRP SNMP_CHECKER SNMP_RFCV2 SNMP_RFCV3 DBUS FILE_LOGGING LOG_FILE_APPEND INIT=systemd \
         SYSTEMD_NOTIFY\n",
    );
    text
}

/// Lists the configuration keywords as a JSON array with one keyword on each line, which suits both `jq` and `grep`.
fn list_keywords(format: &OsStr) -> Outcome {
    if format != "json" {
        return Outcome::failure(format!(
            "--list-keywords: unknown format `{}`; the only format is json",
            format.display()
        ));
    }
    let rows: Vec<String> = keywords().iter().filter_map(|row| serde_json::to_string(row).ok()).collect();
    Outcome::output(format!("[\n{}\n]\n", rows.join(",\n")))
}

fn signum(name: &OsStr) -> Outcome {
    let number = match name.to_str() {
        Some("STOP") => Signal::SIGTERM as i32,
        Some("RELOAD") => Signal::SIGHUP as i32,
        Some("DATA") => Dump::Data.signal(),
        Some("STATS") => Dump::Stats.signal(),
        Some("STATS_CLEAR") => Dump::StatsThenClear.signal(),
        Some("JSON") => Dump::Json.signal(),
        _ => return Outcome::failure(format!("Unknown sigfunc {}", name.display())),
    };
    Outcome::output(format!("{number}\n"))
}
