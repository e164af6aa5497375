//! Generates `vrrpd(8)`.

use clap::Command;
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};
use vrrpd::cli::{ProgramName, definition};

use super::{entry, section, verbatim};

pub(super) fn page() -> String {
    let man = Man::new(definition(ProgramName::Vrrpd)).title("vrrpd").section("8").source("vrrpd").date("");
    let mut text = Vec::new();
    man.render_title(&mut text).unwrap();
    man.render_name_section(&mut text).unwrap();
    man.render_synopsis_section(&mut text).unwrap();
    text.extend(head().to_roff().into_bytes());
    man.render_options_section(&mut text).unwrap();
    text.extend(tail().to_roff().into_bytes());
    String::from_utf8(text).unwrap()
}

fn head() -> Roff {
    let mut roff = Roff::new();
    section(&mut roff, "DESCRIPTION", DESCRIPTION);
    roff
}

fn tail() -> Roff {
    let mut roff = Roff::new();
    section(&mut roff, "SUBCOMMANDS", SUBCOMMANDS);
    let mut command = definition(ProgramName::Vrrpd);
    command.build();
    for subcommand in command.get_subcommands_mut() {
        describe_subcommand(&mut roff, subcommand);
    }
    for (heading, entries) in [("SIGNALS", SIGNALS), ("EXIT STATUS", STATUSES), ("FILES", FILES)] {
        roff.control("SH", [heading]);
        entries.iter().for_each(|(term, meaning)| entry(&mut roff, term, meaning));
    }
    section(&mut roff, "EXAMPLES", &["Check a file on any machine, without root:"]);
    verbatim(&mut roff, "vrrpd --check-config keepalived.conf");
    roff.control("PP", []);
    roff.text([roman("Run in the foreground and log to the terminal:")]);
    verbatim(&mut roff, "vrrpd -n -l -D");
    section(&mut roff, "SEE ALSO", &["vrrpd.conf(5), ip-address(8)"]);
    roff
}

/// Writes the usage, description and arguments of a subcommand.
fn describe_subcommand(roff: &mut Roff, subcommand: &mut Command) {
    roff.control("SS", [subcommand.get_name()]);
    verbatim(roff, subcommand.render_usage().to_string().trim_start_matches("Usage: "));
    let about = subcommand.get_long_about().or(subcommand.get_about()).unwrap().to_string();
    for paragraph in about.split("\n\n") {
        roff.control("PP", []);
        roff.text([roman(format!("{}.", paragraph.trim_end_matches('.')))]);
    }
    for arg in subcommand.get_arguments().filter(|arg| arg.get_id() != "help") {
        let mut help = arg.get_help().unwrap().to_string();
        let values: Vec<String> =
            arg.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
        if arg.is_positional() && !values.is_empty() {
            help += &format!(": {}", values.join(", "));
        }
        if let ([default], true) = (arg.get_default_values(), arg.get_action().takes_values()) {
            help += &format!(" [default: {}]", default.display());
        }
        entry(roff, &arg.to_string(), &help);
    }
}

const SUBCOMMANDS: &[&str] = &[
    "Subcommands talk to the running daemon. Options that select the daemon, such as -r and -s, go before the subcommand. Any \
     local user may run status, why, watch, wait and metrics. Commands that change something need root or membership of \
     control_group.",
    "The exit status is 0 on success, 1 on failure, 2 for a usage error, 3 if the daemon does not respond, and 4 if permission \
     is denied.",
    "An unknown subcommand is a usage error. With --dont-fork or -t, and under the name keepalived, stray arguments only cause \
     a warning, so that existing service units still start.",
];

const DESCRIPTION: &[&str] = &[
    "vrrpd moves IP addresses from a node that dies to one that lives. It speaks VRRP (versions 2 and 3) and takes the \
     place of keepalived: the same configuration file, options, signals and hooks.",
    "Called by the name keepalived, through a link, it answers -v as keepalived does and calls itself Keepalived in the \
     system log.",
    "Called by the name genhash, or with -T as its first option, it prints the MD5 of a page, for digest in an url of \
     HTTP_GET: genhash -s ADDRESS -p PORT -u URL; genhash -h has the other options.",
    "Options are read as getopt_long(3) reads them: short ones may be joined, long ones shortened.",
];

const SIGNALS: &[(&str, &str)] = &[
    ("SIGHUP", "Read the configuration again. A file that cannot be used changes nothing."),
    ("SIGTERM, SIGINT", "Hand the addresses over to the other nodes and stop."),
    (
        "SIGUSR1",
        "Write what the daemon knows of its configuration and state to keepalived.data, and of virtual servers to \
         keepalived_check.data.",
    ),
    ("SIGUSR2", "Write its counters to keepalived.stats."),
    ("63 (SIGRTMAX-1)", "The same, then count from zero."),
    ("36 (SIGRTMIN+2)", "Write configuration, state and counters to keepalived.json."),
];

const STATUSES: &[(&str, &str)] = &[
    ("0", "Stopped by a signal, already running, or nothing to report."),
    ("1", "An option is wrong, or the daemon failed for good; with --alive: it does not run."),
    ("2", "The configuration cannot be run, or a subcommand is unknown or has invalid arguments."),
    ("4", "A permission is missing; with -t and --check-config: a file is missing."),
    ("5", "-t or --check-config reported something."),
    ("6", "The configuration file or one that it includes cannot be read; with -t: a script is insecure."),
];

const FILES: &[(&str, &str)] = &[
    ("/etc/keepalived/keepalived.conf", "The configuration, see vrrpd.conf(5)."),
    (
        "/run/keepalived.pid, /run/vrrp.pid",
        "The processes: the one that takes signals, and the one that serves.",
    ),
    ("/var/lib/vrrpd/history", "The recent state changes with their causes, which vrrpd why shows."),
    (
        "/var/lib/vrrpd/maintenance",
        "The instances that are in maintenance or held after a switchover, and the unmanaged services.",
    ),
    (
        "/etc/default/keepalived, /etc/sysconfig/keepalived",
        "DAEMON_ARGS and KEEPALIVED_OPTIONS: options that the service is started with.",
    ),
    (
        "/etc/default/vrrpd, /etc/sysconfig/vrrpd",
        "VRRPD_OPTIONS: the same; they come last, so that they win.",
    ),
    (
        "/tmp/keepalived.data, /tmp/keepalived_parent.data, /tmp/keepalived_check.data, /tmp/keepalived.stats, \
         /tmp/keepalived.json",
        "What those signals ask for. They stand in TMPDIR where that is set. state_dump_file names another place, \
         stats_dump_file and json_dump_file one more for theirs.",
    ),
];
