//! LSB init scripts as service agents. They have `status` in place of `monitor`, with different exit statuses.

use std::path::Path;
use std::process::ExitStatus;

use super::files::{code_lines, source_of};

const OCF_SUCCESS: u8 = 0;
const OCF_ERR_GENERIC: u8 = 1;
const OCF_NOT_RUNNING: u8 = 7;

/// Whether `program` is a script that follows the LSB convention and not the OCF one.
pub fn is_init_script(program: &Path) -> bool {
    is_init_source(&source_of(program))
}

fn is_init_source(source: &str) -> bool {
    let has_action = |action| code_lines(source).any(|line| is_case_label(line, action));
    let is_ocf = has_action("monitor") || code_lines(source).any(|line| line.contains("OCF_ROOT"));
    source.starts_with("#!") && !is_ocf && (source.contains("### BEGIN INIT INFO") || has_action("status"))
}

/// Whether `line` has a pattern of a shell `case` statement with `action` among its alternatives.
fn is_case_label(line: &str, action: &str) -> bool {
    line.split(";;").filter_map(|clause| clause.split_once(')')).any(|(before, _)| {
        let pattern = before.rsplit(" in ").next().unwrap_or(before);
        pattern.split('|').any(|name| name.trim().trim_matches(['(', '"', '\'']) == action)
    })
}

/// Translates the result of an init script's `status` action into the exit status of an OCF `monitor`.
pub fn monitor_status(status: ExitStatus) -> u8 {
    match status.code() {
        Some(0) => OCF_SUCCESS,
        // The service is dead but has a pid file (1) or a lock file (2), or it is stopped (3).
        Some(1..=3) => OCF_NOT_RUNNING,
        _ => OCF_ERR_GENERIC,
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use super::*;

    #[test]
    fn an_init_script_has_a_header_or_a_status_action_but_no_monitor() {
        for (body, expected) in [
            ("### BEGIN INIT INFO\n# Description: monitor) disks\nDAEMON=/usr/sbin/smartd", true),
            ("case $1 in\n  start) run ;;\n  \"status\" | info)\n check ;;\nesac", true),
            ("case $1 in start) run ;; status) check ;; esac", true),
            ("case $1 in status) check ;; *) echo 'Usage: (start|stop)' ;; esac", true),
            ("### BEGIN INIT INFO\ncase $1 in\nstatus|monitor) check ;;\nesac", false),
            (". $OCF_ROOT/lib/heartbeat/ocf-shellfuncs\ncase $1 in\nstatus) check ;;\nesac", false),
            ("state=$(app status)", false),
        ] {
            assert_eq!(is_init_source(&format!("#!/bin/sh\n{body}")), expected, "{body}");
        }
    }

    #[test]
    fn an_unknown_status_is_a_failure_and_not_a_stopped_service() {
        let statuses = [0, 1, 3, 4, 7].map(|code| monitor_status(ExitStatus::from_raw(code << 8)));
        assert_eq!(statuses, [0, 7, 7, 1, 1]);
        assert_eq!(monitor_status(ExitStatus::from_raw(libc::SIGKILL)), 1);
    }
}
