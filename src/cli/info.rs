//! Options that print information and exit: `-v`, `-h`, `--signum`, `--explain` and `--list-keywords`.

use std::ffi::OsStr;
use std::fmt::Write;

use nix::sys::signal::Signal;
use nix::sys::utsname::uname;
use vrrpd_config::{keywords, lint};

use super::getopt::Item;
use super::{Outcome, ProgramName, definition};
use crate::dump::Dump;

/// Returns the output of the first option such as `-v` or `-h`, preceded by the errors about earlier options. Later arguments
/// are ignored, as in keepalived.
pub(super) fn first_output(name: ProgramName, items: &[Item]) -> Option<Outcome> {
    let mut errors = String::new();
    for item in items {
        match item {
            Item::Error(error) => errors.extend([error.to_string().as_str(), "\n"]),
            Item::Option(option, value) => {
                if let Some(output) = output_for(name, option, value.as_deref().unwrap_or_default()) {
                    return Some(Outcome { err: errors + &output.err, ..output });
                }
            }
            Item::Operand(_) => {}
        }
    }
    None
}

fn output_for(name: ProgramName, option: &str, value: &OsStr) -> Option<Outcome> {
    let on_stderr = |err| Outcome { err, ..Outcome::default() };
    match option {
        "version" => Some(on_stderr(version(name))),
        "help" => Some(on_stderr(definition(name).render_help().to_string())),
        "signum" => Some(signum(value)),
        "explain" => Some(explain(value)),
        "list-keywords" => Some(list_keywords(value)),
        _ => None,
    }
}

/// Returns the version text in keepalived's format, because exporters search it for features such as
/// `--enable-json`.
pub(super) fn version(name: ProgramName) -> String {
    let mut text = format!("{}\n\n", name.with_version());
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

/// Prints the explanation of a lint or diagnostic code.
fn explain(code: &OsStr) -> Outcome {
    let text = code.to_string_lossy();
    let Some(lint) = lint::find(&text) else {
        let codes: Vec<&str> = lint::ALL.iter().chain(lint::READING).map(|lint| lint.code).collect();
        return Outcome::failure(format!("--explain: no code `{text}`; there are {}", codes.join(", ")));
    };
    let lint::Lint { code, title, why, example, remedy } = lint;
    Outcome::output(format!("{code}: {title}\n\n{why}\n\n{example}\n\n{remedy}\n"))
}

/// Lists the configuration keywords as a JSON array with one keyword on each line, which suits both `jq` and `grep`.
fn list_keywords(format: &OsStr) -> Outcome {
    if format != "json" {
        return Outcome::failure(format!("--list-keywords: no format `{}`; there is json", format.display()));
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
