//! Reads the zones and the reverse-path setting of firewalld.

use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, io, thread};

use vrrpd_doctor::{Firewalld, Zones};

const SETTINGS: &str = "/etc/firewalld/firewalld.conf";
/// The values of `IPv6_rpfilter` that apply the strict filter to packets for this host.
const STRICT_VALUES: [&str; 3] = ["strict", "yes", "true"];
/// Timeout for one call of `firewall-cmd`, which would wait 50 s for a hung firewalld.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// Queries the running firewalld, which takes about a second.
pub fn read_firewalld() -> Firewalld {
    let zones = query("--get-default-zone")
        .and_then(|default| Some(Zones::parse(&default, &query("--list-all-zones")?)));
    Firewalld { zones, has_strict_rpfilter: fs::read_to_string(SETTINGS).is_ok_and(|text| is_strict(&text)) }
}

fn query(option: &str) -> Option<String> {
    output_within(Command::new("firewall-cmd").arg(option).env("LC_ALL", "C"), QUERY_TIMEOUT)
}

/// Returns the stdout of `command` if it succeeds. Kills the command if its stdout is still open after `timeout`.
fn output_within(command: &mut Command, timeout: Duration) -> Option<String> {
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().ok()?;
    let output = child.stdout.take().and_then(|pipe| {
        let (sender, receiver) = mpsc::channel();
        thread::Builder::new().spawn(move || sender.send(io::read_to_string(pipe))).ok()?;
        receiver.recv_timeout(timeout).ok()?.ok()
    });
    if output.is_none() {
        child.kill().ok()?;
    }
    let status = child.wait().ok()?;
    output.filter(|_| status.success())
}

fn is_strict(settings: &str) -> bool {
    let setting = settings
        .lines()
        .filter_map(|line| line.split_once('='))
        .find(|(key, _)| key.trim() == "IPv6_rpfilter");
    setting
        .is_none_or(|(_, value)| STRICT_VALUES.iter().any(|strict| strict.eq_ignore_ascii_case(value.trim())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_fails_or_hangs_has_no_output() {
        let run = |script, timeout| output_within(Command::new("sh").args(["-c", script]), timeout);
        assert_eq!(run("echo public", QUERY_TIMEOUT).as_deref(), Some("public\n"));
        assert_eq!(run("echo public; exit 1", QUERY_TIMEOUT), None);
        assert_eq!(run("echo public; exec sleep 30", Duration::from_millis(50)), None);
    }
}
