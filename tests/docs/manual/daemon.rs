//! Generates `vrrpd(8)`.

use clap::Command;
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};
use vrrpd::cli::{ProgramName, definition, examples};

use super::{entry, section, verbatim};

pub(super) fn page() -> String {
    let man = Man::new(definition(ProgramName::Vrrpd)).title("vrrpd").section("8").source("vrrpd").date("");
    let mut text = Vec::new();
    man.render_title(&mut text).unwrap();
    man.render_name_section(&mut text).unwrap();
    text.extend(head().to_roff().into_bytes());
    man.render_options_section(&mut text).unwrap();
    text.extend(tail().to_roff().into_bytes());
    String::from_utf8(text).unwrap()
}

fn head() -> Roff {
    let mut roff = Roff::new();
    section(&mut roff, "SYNOPSIS", &["vrrpd SUBCOMMAND [ARGUMENTS]", "vrrpd [OPTIONS]"]);
    section(&mut roff, "DESCRIPTION", DESCRIPTION);
    roff
}

fn tail() -> Roff {
    let mut roff = Roff::new();
    section(&mut roff, "SUBCOMMANDS", SUBCOMMANDS);
    let mut command = definition(ProgramName::Vrrpd);
    command.build();
    let status = command.find_subcommand("status").unwrap();
    for arg in status.get_arguments().filter(|arg| arg.get_help_heading().is_some() && !arg.is_hide_set()) {
        let short =
            arg.get_long().and(arg.get_short()).map(|short| format!("-{short}, ")).unwrap_or_default();
        entry(&mut roff, &format!("{short}{arg}"), &arg.get_help().unwrap().to_string());
    }
    for subcommand in command.get_subcommands_mut() {
        describe_subcommand(&mut roff, subcommand);
    }
    for (heading, entries) in
        [("SIGNALS", SIGNALS), ("EXIT STATUS", STATUSES), ("ENVIRONMENT", ENVIRONMENT), ("FILES", FILES)]
    {
        roff.control("SH", [heading]);
        for (term, meaning) in entries {
            entry(&mut roff, term, meaning);
        }
    }
    section(&mut roff, "EXAMPLES", &["Check a configuration on any machine, without privileges:"]);
    verbatim(&mut roff, "vrrpd check keepalived.conf");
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
    // The options under a heading select the daemon, and are described once for all subcommands.
    let is_own =
        |arg: &&clap::Arg| arg.get_id() != "help" && arg.get_help_heading().is_none() && !arg.is_hide_set();
    for arg in subcommand.get_arguments().filter(is_own) {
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
    roff.control("PP", []);
    roff.text([roman("Examples:")]);
    verbatim(roff, &examples(subcommand.get_name()).join("\n"));
}

const SUBCOMMANDS: &[&str] = &[
    "Any local user may run status, why, nodes, watch, wait and metrics, which query the running daemon. The subcommands that change its \
     state need root or membership of control_group. doctor, check, fmt, simulate and explain need no daemon.",
    "Unless stated otherwise, the exit status is 0 on success, 1 on failure, 2 for a usage error, 3 if the daemon does not \
     respond, and 4 if permission is denied. A failure to write the output is a nonzero status.",
    "A duration is a number of seconds, or a sum of numbers with the units ms, s, m, h and d: 10, 500ms, 1.5h or 1h30m.",
    "An unknown subcommand is a usage error. So that existing service units still start, a stray argument only causes a warning \
     with -t, under the name keepalived, and with --dont-fork if systemd starts the daemon or the argument is not a plain word.",
    "If several daemons run on one host, these options select one. They may precede or follow the subcommand.",
];

const DESCRIPTION: &[&str] = &[
    "vrrpd moves virtual IP addresses (VIPs) from a failed node to a healthy one, using VRRP version 2 or 3. It is a drop-in \
     replacement for keepalived, with the same configuration file, options, signals and notify scripts. Without a subcommand it \
     starts the daemon.",
    "When started through a link named keepalived, it prints keepalived's version line for -v and uses the syslog tag Keepalived.",
    "When started through a link named genhash, or with -T as its first option, it prints the MD5 digest of a web page, for the \
     digest keyword of HTTP_GET and SSL_GET: genhash -s ADDRESS -p PORT -u URL. genhash -h lists the other options.",
    "The daemon's options are parsed as by getopt_long(3): short options may be combined, and long options may be abbreviated.",
];

const SIGNALS: &[(&str, &str)] = &[
    (
        "SIGHUP",
        "Reload the configuration. If the daemon could not start with it, nothing changes. Other errors become health problems.",
    ),
    ("SIGTERM, SIGINT", "Hand the VIPs over to the other nodes and exit."),
    (
        "SIGUSR1",
        "Write the configuration and state to keepalived.data, and those of the virtual servers to keepalived_check.data.",
    ),
    ("SIGUSR2", "Write the counters to keepalived.stats."),
    ("63 (SIGRTMAX-1)", "Write the counters to keepalived.stats, then reset them."),
    ("36 (SIGRTMIN+2)", "Write the configuration, state and counters to keepalived.json."),
];

const STATUSES: &[(&str, &str)] = &[
    ("0", "The daemon was stopped by a signal or was already running, or a check found no error."),
    ("1", "An option is invalid, or the daemon failed permanently. With --alive: the daemon is not running."),
    (
        "2",
        "The daemon cannot start with this configuration, or a subcommand is unknown or has invalid arguments.",
    ),
    ("3", "A subcommand could not reach the daemon."),
    ("4", "Permission denied. With -t, check and fmt: a file is missing."),
    ("5", "-t, check or fmt reported an error."),
    ("6", "The configuration file or an included file cannot be read. With -t: a script is insecure."),
];

const ENVIRONMENT: &[(&str, &str)] = &[
    (
        "NO_COLOR",
        "Disables color if it is set and not empty. Color is used only on a terminal, and not with TERM=dumb.",
    ),
    ("COLUMNS", "The width to which help is wrapped. The default is the width of the terminal, or else 80."),
    ("TMPDIR", "The directory of the dump files. The default is /tmp."),
];

const FILES: &[(&str, &str)] = &[
    ("/etc/keepalived/keepalived.conf", "The configuration, see vrrpd.conf(5)."),
    (
        "/run/keepalived.pid, /run/vrrp.pid",
        "The PIDs of the main process, which handles signals, and of the VRRP process.",
    ),
    ("/var/lib/vrrpd/history", "The recent state changes with their causes, which vrrpd why shows."),
    ("/run/vrrpd/", "The control sockets, through which subcommands reach the daemon."),
    (
        "/var/lib/vrrpd/maintenance",
        "The instances that are in maintenance or held after a switchover, and the unmanaged services.",
    ),
    (
        "/etc/default/keepalived, /etc/sysconfig/keepalived",
        "The options of the systemd service, in DAEMON_ARGS and KEEPALIVED_OPTIONS.",
    ),
    (
        "/etc/default/vrrpd, /etc/sysconfig/vrrpd",
        "Further options of the systemd service, in VRRPD_OPTIONS. They take precedence over keepalived's.",
    ),
    (
        "/tmp/keepalived.data, /tmp/keepalived_parent.data, /tmp/keepalived_check.data, /tmp/keepalived.stats, \
         /tmp/keepalived.json",
        "The dump files that are written on a signal. state_dump_file selects another path; stats_dump_file and json_dump_file \
         add a second path for their dumps.",
    ),
];
