//! Recognizes the commands in a script that have another effect with vrrpd than with keepalived.

use super::shell::{Line, file_name};

/// Programs that take the name of a process or service.
const NAME_TAKERS: [&str; 10] = [
    "systemctl",
    "service",
    "invoke-rc.d",
    "rc-service",
    "killall",
    "pkill",
    "pgrep",
    "pidof",
    "ps",
    "journalctl",
];
const KEEPALIVED_NAMES: [&str; 5] = [
    "keepalived",
    "keepalived.service",
    "^keepalived$",
    "/usr/sbin/keepalived",
    "/usr/local/sbin/keepalived",
];
const GREP: [&str; 2] = ["grep", "egrep"];
/// Arguments with which common services stay in the foreground.
const FOREGROUND_OPTIONS: [&str; 5] =
    ["--foreground", "-DFOREGROUND", "daemon off;", "--nofork", "--no-daemon"];
/// The shortest `sleep`, in seconds, that outlasts the usual time from BACKUP to MASTER.
const LONG_SLEEP: f64 = 3.0;

/// What a line of a script appears to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    /// It stops, starts, signals or queries a process or service named `keepalived`.
    NamesKeepalived,
    /// It signals the VRRP process, or sends SIGKILL to the main process, through a pid file.
    KillsProcess,
    /// It sleeps for seconds, loops forever or runs a service in the foreground.
    RunsLong,
    /// It removes or replaces routes or routing rules.
    RemovesRoutes,
    /// It flushes the nftables rules.
    FlushesFirewall,
    /// It edits or deletes IPVS entries.
    ChangesIpvs,
}

impl Operation {
    pub(super) fn of(line: &Line) -> Option<Self> {
        // These commands get their target through a pipe or a command substitution.
        if has_any_word(line, &["ps"]) && line.commands().any(greps_for_keepalived) {
            return Some(Self::NamesKeepalived);
        }
        if kills_through_pid_file(line) {
            return Some(Self::KillsProcess);
        }

        if let Some(operation) = line.commands().find_map(Self::of_command) {
            return Some(operation);
        }
        if !line.is_background() && line.commands().any(runs_long) {
            return Some(Self::RunsLong);
        }
        None
    }

    fn of_command(words: &[String]) -> Option<Self> {
        let is_init_script = |word: &String| word.starts_with('/') && word.ends_with("/init.d/keepalived");
        if runs(words, &NAME_TAKERS, &KEEPALIVED_NAMES) || words.iter().any(is_init_script) {
            Some(Self::NamesKeepalived)
        } else if runs(words, &["route", "rule"], &["del", "delete", "flush", "replace", "change"]) {
            Some(Self::RemovesRoutes)
        } else if runs(words, &["nft"], &["flush"]) && runs(words, &["flush"], &["ruleset"]) {
            Some(Self::FlushesFirewall)
        } else if runs(
            words,
            &["ipvsadm"],
            &["-e", "-d", "-D", "-C", "--edit-server", "--delete-server", "--clear"],
        ) {
            Some(Self::ChangesIpvs)
        } else {
            None
        }
    }
}

/// Whether a word of `line` is one of `names`, ignoring the directory of a path.
fn has_any_word(line: &Line, names: &[&str]) -> bool {
    line.commands().flatten().any(|word| names.contains(&file_name(word)))
}

fn greps_for_keepalived(words: &[String]) -> bool {
    runs(words, &GREP, &KEEPALIVED_NAMES) && !runs(words, &GREP, &["-v"])
}

fn kills_through_pid_file(line: &Line) -> bool {
    if !has_any_word(line, &["kill", "pkill"]) {
        return false;
    }

    let only_queries = has_any_word(line, &["-0", "-USR1", "-USR2"]);
    let signals_vrrp_process = has_any_word(line, &["vrrp.pid"]) && !only_queries;
    let sends_sigkill = has_any_word(line, &["-9", "-KILL", "-SIGKILL", "KILL"]);
    let kills_main_process = has_any_word(line, &["keepalived.pid"]) && sends_sigkill;
    signals_vrrp_process || kills_main_process
}

/// Whether one of `programs` is followed by one of `arguments`. Words such as `if` or `sudo` may come first.
fn runs(words: &[String], programs: &[&str], arguments: &[&str]) -> bool {
    let mut words = words.iter();
    words.any(|word| programs.contains(&file_name(word)))
        && words.any(|word| arguments.contains(&word.as_str()))
}

fn runs_long(words: &[String]) -> bool {
    let is_long = |time: &str| {
        time.ends_with(['m', 'h', 'd']) && time.starts_with(|c: char| c.is_ascii_digit())
            || time.trim_end_matches('s').parse().is_ok_and(|seconds: f64| seconds >= LONG_SLEEP)
    };
    words.windows(2).any(|pair| match file_name(&pair[0]) {
        "sleep" | "time.sleep" => is_long(&pair[1]),
        "while" => ["true", ":", "True:"].contains(&pair[1].as_str()),
        _ => FOREGROUND_OPTIONS.contains(&pair[1].as_str()),
    })
}

#[cfg(test)]
mod tests {
    use super::Operation::{self, *};
    use crate::script::shell::lines;

    fn operations(source: &str) -> Vec<(u32, Operation)> {
        lines(source).filter_map(|(number, line)| Some((number, Operation::of(&line)?))).collect()
    }

    #[test]
    fn every_usual_way_to_stop_keepalived_is_recognized() {
        for line in [
            "systemctl stop keepalived",
            "  sudo /bin/systemctl --no-block stop 'keepalived.service'>/dev/null 2>&1\r",
            "pidof nginx || { echo down; service keepalived stop; }",
            "if [ $# -eq 0 ]; then killall -9 keepalived; fi # stop",
            "pkill -x \\\n keepalived",
            "/etc/rc.d/init.d/keepalived stop",
            "kill \"$(pidof keepalived)\"",
            "kill `ps ax | grep keepalived | awk '{print $1}'`",
            "ps -ef|grep [k]eepalived|awk '{print $2}'|xargs kill",
            "su -c 'echo down; pkill keepalived'",
            "UNIT=\"keepalived\"; systemctl stop ${UNIT}",
            "os.system(\"systemctl stop keepalived\")",
            "subprocess.call(['systemctl', 'stop', 'keepalived'])",
        ] {
            assert_eq!(operations(&format!("#!/bin/sh\n{line}\n")), [(2, NamesKeepalived)], "{line}");
        }
    }

    #[test]
    fn comments_messages_paths_and_other_services_are_not_reported() {
        for source in [
            "# systemctl stop keepalived",
            "exit 1 # killall keepalived",
            "echo \"$(date): down; systemctl stop keepalived\" >> /var/log/keepalived",
            "echo service down, stopping keepalived",
            "log 'run /etc/init.d/keepalived'",
            "systemctl restart nginx; logger -t keepalived restarted",
            "systemctl restart keepalived-exporter > /var/log/keepalived",
            "ssh lb2 systemctl stop keepalived",
            "cat << 'END'\nsystemctl stop keepalived\nEND",
            "kill $(cat /run/keepalived.pid)",
            "kill -0 $(cat /run/vrrp.pid)",
            "systemctl stop vrrpd",
            "ps aux | grep nginx | grep -v keepalived",
            "sleep 1",
            "(sleep 30; true) &",
            "ip route show; ipvsadm -Ln",
        ] {
            assert_eq!(operations(source), [], "{source}");
        }
    }

    #[test]
    fn the_other_operations_are_recognized() {
        for (source, expected) in [
            ("kill -9 $(cat /run/vrrp.pid)", KillsProcess),
            ("sleep 15", RunsLong),
            ("exec sleep infinity", RunsLong),
            ("exec nginx -g 'daemon off;'", RunsLong),
            ("ip -6 route del default", RemovesRoutes),
            ("nft flush ruleset", FlushesFirewall),
            ("ipvsadm -e -t 192.0.2.1:80 -r 192.0.2.2 -w 0", ChangesIpvs),
        ] {
            assert_eq!(operations(source), [(1, expected)], "{source}");
        }
    }
}
