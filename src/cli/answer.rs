//! Options that are answered on the spot: `-v`, `-h`, `--signum`, `--list-keywords`.

use std::ffi::OsStr;
use std::fmt::Write;

use clap::CommandFactory;
use nix::sys::signal::Signal;
use nix::sys::utsname::uname;
use vrrpd_config::keywords;
use vrrpd_config::lint;

use super::flags::Flags;
use super::getopt::Item;
use super::{Outcome, ProgramName, exit};
use crate::dump::Dump;

/// The answer to the first such option, with the faults found before it; later words are not read, as in keepalived.
pub(super) fn at_once(name: ProgramName, items: &[Item]) -> Option<Outcome> {
    let mut faults = String::new();
    for item in items {
        match item {
            Item::Fault(fault) => faults.extend([fault.to_string().as_str(), "\n"]),
            Item::Option(option, value) => {
                if let Some(answer) = answer(name, option, value.as_deref()) {
                    return Some(Outcome { err: faults + &answer.err, ..answer });
                }
            }
            Item::Operand(_) => {}
        }
    }
    None
}

fn answer(name: ProgramName, option: &str, value: Option<&OsStr>) -> Option<Outcome> {
    match option {
        "version" => Some(complaint(version(name), exit::OK)),
        "help" => Some(complaint(Flags::command().render_help().to_string(), exit::OK)),
        "signum" => Some(signum(value.unwrap_or_default())),
        "explain" => Some(explain(value.unwrap_or_default())),
        "list-keywords" => Some(list_keywords(value.unwrap_or_default())),
        _ => None,
    }
}

fn complaint(err: String, status: u8) -> Outcome {
    Outcome { out: String::new(), err, status }
}

/// In keepalived's form, since exporters look here for what they may ask for: `--enable-json`.
fn version(name: ProgramName) -> String {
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

/// What a code means.
fn explain(code: &OsStr) -> Outcome {
    let word = code.to_string_lossy();
    let Some(lint) = lint::find(&word) else {
        let codes: Vec<&str> = lint::ALL.iter().chain(lint::READING).map(|lint| lint.code).collect();
        return complaint(
            format!("--explain: no code `{word}`; there are {}\n", codes.join(", ")),
            exit::FATAL,
        );
    };
    let lint::Lint { code, title, why, example, remedy } = lint;
    Outcome { out: format!("{code}: {title}\n\n{why}\n\n{example}\n\n{remedy}\n"), ..Outcome::default() }
}

/// One line per keyword in one array, so that both `jq` and `grep` have it easy.
fn list_keywords(format: &OsStr) -> Outcome {
    if format != "json" {
        return complaint(
            format!("--list-keywords: no format `{}`; there is json\n", format.display()),
            exit::FATAL,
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
        _ => return complaint(format!("Unknown sigfunc {}\n", name.display()), exit::FATAL),
    };
    Outcome { out: format!("{number}\n"), ..Outcome::default() }
}
