//! Generates `vrrpd(8)`.

use clap_mangen::Man;
use clap_mangen::roff::Roff;

use super::{entry, section, verbatim};

pub(super) fn page() -> String {
    let man = Man::new(vrrpd::cli::command()).title("vrrpd").section("8").source("vrrpd").date("");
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
    roff.control("SH", ["VERBS"]);
    roff.text([clap_mangen::roff::roman(
        "The first word that is no option asks the running daemon, which -r names if need be. The exit status is 0 when it is \
         so, 1 when not, 2 for words that mean nothing, 3 when no daemon answers, 4 for who may not: only root and the members \
         of control_group may order anything.",
    )]);
    VERBS.iter().for_each(|(term, meaning)| entry(&mut roff, term, meaning));
    for (heading, entries) in [("SIGNALS", SIGNALS), ("EXIT STATUS", STATUSES), ("FILES", FILES)] {
        roff.control("SH", [heading]);
        entries.iter().for_each(|(term, meaning)| entry(&mut roff, term, meaning));
    }
    section(&mut roff, "EXAMPLES", &["Check a file on any machine, without root:"]);
    verbatim(&mut roff, "vrrpd --check-config keepalived.conf");
    roff.control("PP", []);
    roff.text([clap_mangen::roff::roman("Run in the foreground and log to the terminal:")]);
    verbatim(&mut roff, "vrrpd -n -l -D");
    section(&mut roff, "SEE ALSO", &["vrrpd.conf(5), ip-address(8)"]);
    roff
}

const DESCRIPTION: &[&str] = &[
    "vrrpd moves IP addresses from a node that dies to one that lives. It speaks VRRP (versions 2 and 3) and takes the \
     place of keepalived: the same configuration file, options, signals and hooks.",
    "Called by the name keepalived, through a link, it answers -v as keepalived does and calls itself Keepalived in the \
     system log.",
    "Called by the name genhash, or with -T as its first option, it prints the MD5 of a page, for digest in an url of \
     HTTP_GET: genhash -s ADDRESS -p PORT -u URL; genhash -h has the other options.",
    "Options are read as getopt_long(3) reads them: short ones may be joined, long ones shortened.",
];

const VERBS: &[(&str, &str)] = &[
    (
        "status [NAME...] [--json]",
        "Who serves which address, since when, and what is odd; how real servers are, and what their checks found. Each \
         vrrp_service is listed with its state, failure count and last exit reason. A \
         NAME is an instance, a sync group or a virtual server: 10.0.0.100:80/tcp, fwmark:3, group:NAME.",
    ),
    (
        "status --check [--expect NAME=STATE]...",
        "One line and the exit status of a monitoring plugin: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN.",
    ),
    ("why NAME [--json]", "Why an instance or a virtual server is in its state, and its last 32 changes."),
    (
        "watch [NAME...] [--json]",
        "The states, then each change as it happens; over restarts of the daemon too.",
    ),
    (
        "wait NAME master|backup|fault|served|settled [--timeout SECONDS] [--json]",
        "Until it is so, at most 30 s; served is who serves or knows who does, settled who is not held or in maintenance either and whose hooks have ended.",
    ),
    (
        "metrics [--output FILE]",
        "What Prometheus reads, or a FILE of it for the textfile collector of node_exporter, which says so when no daemon runs.",
    ),
    (
        "switchover NAME...|--all [--release] [--force] [--for TIME]",
        "Let another node serve, without a gap, and leave the address there until that node falls silent or leaves, the time \
         (90s, 30m, 2h, 1d) is over or the host starts again. When nobody takes over this node goes on, and the status is 1. \
         --release gives the address up at once, which takes less time and leaves a gap; with nopreempt and for the \
         owner of the addresses it is always so. With services, the command returns when the other node has started them; if a \
         service fails to stop here or to start there, it is undone and the status is 1. --force ignores a failed stop.",
    ),
    (
        "switchover --back NAME...|--all",
        "Bring it here again. With nopreempt, run switchover on the other node instead.",
    ),
    (
        "maintenance on NAME...|--all [--reason TEXT] [--for TIME | --until-boot] [--force]",
        "Let another node serve and serve nothing here, whatever happens to others, over reloads, restarts and boots. When \
         no node takes over, or a service fails to stop here or to start there, the command is undone and the status is 1; \
         --force enters maintenance regardless.",
    ),
    ("maintenance off NAME...|--all", "Take part again, as the configuration has it."),
    (
        "reload [--json]",
        "Read the configuration again, say what is wrong with it, and wait until it runs (0) or was refused (1).",
    ),
    (
        "upgrade [--json]",
        "Let the program that stands on the disk now take the place of the running daemon: same process, same addresses, no \
         advert missed, no hook run. It reads the configuration anew. Status 0: it serves; 1: it cannot, the text says why, \
         and the old one goes on; 2: the running daemon is older than this verb and has to be started again. Only root may.",
    ),
    (
        "announce NAME...|--all [--json]",
        "Announce the addresses of a master again, by gratuitous ARP or neighbour advertisements; once a second at most.",
    ),
    (
        "fenced NODE... [--json]",
        "Say that these nodes are switched off, where their fence agents fail. Their services start elsewhere at once, so say it only \
         of machines that are off. Any other node takes it.",
    ),
    (
        "service NAME cleanup [--json]",
        "Clear the failure count and backoff of a vrrp_service, restore the priority that its failures lowered, and probe it \
         again. Exits with status 1 if the probe, or a stop that had failed, fails again.",
    ),
    (
        "service NAME restart [--json]",
        "Stop and start a service and the services listed after it, without counting a failure. The VIP is down meanwhile if \
         the service is listed before address. Exits with status 0 when they all run again, and with status 1 if an agent \
         fails or the service is not active on this node.",
    ),
    (
        "service NAME unmanage [--for TIME] [--json]",
        "Suspend the monitoring, starting and recovery of a service on this node, for manual work. This survives reloads, \
         crashes, upgrades and reboots, and is a WARNING in status --check. The service is still stopped when the VIP leaves \
         the node, and a backup with an unmanaged service does not take over.",
    ),
    ("service NAME manage [--json]", "Probe an unmanaged service and resume its monitoring."),
    (
        "server VIRTUAL-SERVER REAL-SERVER drain|ready|weight N [--for 2h] [--reason TEXT] [--json]",
        "What a real server gets: no new connections, while those that are there go on; what the file and the checks \
         say; this weight instead of the file's. It outlives a reload and a restart of the daemon, not a boot.",
    ),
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
    ("2", "The configuration cannot be run."),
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
