//! Options that print information and exit: `-v`, `-h`, `--signum`, `--explain` and `--list-keywords`.

use std::ffi::OsStr;
use std::fmt::Write;

use nix::sys::signal::Signal;
use nix::sys::utsname::uname;
use vrrpd_config::{keywords, lint};

use super::getopt::Item;
use super::{Outcome, ProgramName, definition};
use crate::dump::Dump;
use crate::exit::Exit;

/// Returns the output of the first informational option, preceded by the errors found before it. Later
/// arguments are ignored, as in keepalived.
pub(super) fn first_output(name: ProgramName, items: &[Item]) -> Option<Outcome> {
    let mut errors = String::new();
    for item in items {
        match item {
            Item::Error(error) => errors.extend([error.to_string().as_str(), "\n"]),
            Item::Option(option, value) => {
                if let Some(answer) = output_for(name, option, value.as_deref()) {
                    return Some(Outcome { err: errors + &answer.err, ..answer });
                }
            }
            Item::Operand(_) => {}
        }
    }
    None
}

fn output_for(name: ProgramName, option: &str, value: Option<&OsStr>) -> Option<Outcome> {
    match option {
        "version" => Some(on_stderr(version(name), Exit::Success)),
        "help" => Some(on_stderr(definition(name).render_help().to_string(), Exit::Success)),
        "signum" => Some(signum(value.unwrap_or_default())),
        "explain" => Some(explain(value.unwrap_or_default())),
        "list-keywords" => Some(list_keywords(value.unwrap_or_default())),
        _ => None,
    }
}

fn on_stderr(err: String, exit: Exit) -> Outcome {
    Outcome { out: String::new(), err, status: exit }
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
        return on_stderr(
            format!("--explain: no code `{text}`; there are {}\n", codes.join(", ")),
            Exit::Failure,
        );
    };
    let lint::Lint { code, title, why, example, remedy } = lint;
    Outcome { out: format!("{code}: {title}\n\n{why}\n\n{example}\n\n{remedy}\n"), ..Outcome::default() }
}

/// Prints a JSON array with one keyword on each line, which suits both `jq` and `grep`.
fn list_keywords(format: &OsStr) -> Outcome {
    if format != "json" {
        return on_stderr(
            format!("--list-keywords: no format `{}`; there is json\n", format.display()),
            Exit::Failure,
        );
    }
    let rows: Vec<String> = keywords().iter().filter_map(|row| serde_json::to_string(row).ok()).collect();
    Outcome { out: format!("[\n{}\n]\n", rows.join(",\n")), ..Outcome::default() }
}

fn signum(name: &OsStr) -> Outcome {
    let number = match name.to_str() {
        Some("STOP") => Signal::SIGTERM as i32,
        Some("RELOAD") => Signal::SIGHUP as i32,
        Some("DATA") => Dump::Data.signal(),
        Some("STATS") => Dump::Stats.signal(),
        Some("STATS_CLEAR") => Dump::StatsThenClear.signal(),
        Some("JSON") => Dump::Json.signal(),
        _ => return on_stderr(format!("Unknown sigfunc {}\n", name.display()), Exit::Failure),
    };
    Outcome { out: format!("{number}\n"), ..Outcome::default() }
}
