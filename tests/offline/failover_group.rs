//! `--cluster --deny failover` on edits of a working pair, as a pull request might make them.

use std::fs;
use std::process::{Command, Output};

/// The file of both nodes, which differ in `PRIORITY`, `SELF` and `OTHER`.
const PAIR: &str = r#"
global_defs {
    script_user nobody
    enable_script_security
}
vrrp_script haproxy {
    script "/usr/bin/curl -fs http://127.0.0.1/health"
    interval 2
    weight -60
}
vrrp_instance web {
    state BACKUP
    interface eth0
    virtual_router_id 51
    priority PRIORITY
    advert_int 1
    unicast_src_ip SELF
    unicast_peer {
        OTHER
    }
    authentication {
        auth_type PASS
        auth_pass example
    }
    virtual_ipaddress {
        192.0.2.100/24
        192.0.2.101/24
    }
    virtual_routes {
        198.51.100.0/24 via 192.0.2.254
    }
    track_script {
        haproxy
    }
}
virtual_server 192.0.2.101 443 {
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 10.0.0.1 443 {
        HTTP_GET {
            url {
                path /health
                status_code 200
            }
        }
    }
    real_server 10.0.0.2 443 {
        TCP_CHECK {
            connect_timeout 3
        }
    }
}
"#;
const SCRIPT: &str = r#""/usr/bin/curl -fs http://127.0.0.1/health""#;

/// A replacement of text, on the nodes that it names.
#[derive(Clone, Copy, Debug)]
enum Edit {
    Both(&'static str, &'static str),
    Backup(&'static str, &'static str),
}
use Edit::{Backup, Both};

/// After each of these, clients lose service at once or in a failover.
const HARMFUL: [Edit; 30] = [
    Backup("virtual_router_id 51", "virtual_router_id 52"),
    Backup("auth_pass example", "auth_pass another"),
    Backup("advert_int 1", "advert_int 2"),
    Backup("advert_int 1", "version 3"),
    Backup("        192.0.2.100/24\n", ""),
    Backup("        OTHER\n", "        192.0.2.9\n"),
    Backup("unicast_src_ip SELF", "unicast_src_ip OTHER"),
    Both("unicast_src_ip SELF", "unicast_src_ip 192.0.2.100"),
    Both("weight -60", "weight -20"),
    Both("weight -60", "weight 20"),
    Backup("priority PRIORITY", "priority 50"),
    Both("advert_int 1", "nopreempt"),
    Both("    track_script {\n        haproxy\n    }\n", ""),
    Both("        haproxy\n", "        haprxy\n"),
    Both(SCRIPT, "/usr/bin/curl -fs http://127.0.0.1/health"),
    Both(SCRIPT, r#""/usr/bin/curl -s http://127.0.0.1/health | grep OK""#),
    Both(SCRIPT, r#""/usr/bin/pgrep haproxy && /usr/bin/pgrep nginx""#),
    Both(SCRIPT, "\u{201c}/usr/bin/curl -fs http://127.0.0.1/health\u{201d}"),
    Both("curl -fs", "curl\u{a0}-fs"),
    Both("curl -fs", "curl \u{2013}fs"),
    Both("http://127.0.0.1/health", "http://192.0.2.100/health"),
    Both("advert_int 1", "no_accept"),
    Both("priority PRIORITY", "priority 255"),
    Backup("198.51.100.0/24 via", "198.51.101.0/24 via"),
    Both("virtual_server 192.0.2.101", "virtual_server 192.0.2.110"),
    Backup("virtual_server 192.0.2.101 443", "virtual_server 192.0.2.101 444"),
    Backup("lb_kind NAT", "lb_kind DR"),
    Both("path /health", "path health"),
    Backup("interface eth0", "interface eth9"),
    Both("192.0.2.100/24", "192.0.2.0/24"),
];

/// After each of these, the pair serves and fails over as before.
const HARMLESS: [Edit; 20] = [
    Both("interval 2", "interval 5"),
    Both("weight -60", "weight -80"),
    Both("    weight -60\n", ""),
    Both("weight -60", "weight 60"),
    Both("advert_int 1", "advert_int 2"),
    Both("advert_int 1", "preempt_delay 30"),
    Both("advert_int 1", "garp_master_refresh 60"),
    Both("state BACKUP", "state PEER"),
    Backup("state BACKUP", "state SLAVE"),
    Backup("priority PRIORITY", "priority 120"),
    Backup("interface eth0", "interface ens3"),
    Both("auth_pass example", "auth_pass a-long-password"),
    Both("    enable_script_security\n", ""),
    Both("/health\"", "/health > /dev/null\""),
    Both("/health\"", "/health || exit 1\""),
    Both(SCRIPT, r#""/bin/sh -c 'curl -s http://127.0.0.1/health | grep OK'""#),
    Both("192.0.2.100/24\n", "192.0.2.100/24\n        192.0.2.102/24\n"),
    Both("lb_algo rr", "lb_algo wlc\n    persistence_timeout 0\n    quorum 0"),
    Both("connect_timeout 3", "connect_timeout 3\n            nb_get_retry 3"),
    Backup("real_server 10.0.0.2 443 {", "real_server 10.0.0.2 443 {\n        weight 2"),
];

/// Runs `vrrpd ARGUMENTS lb1.conf lb2.conf`.
fn run(edit: Edit, arguments: &str) -> Output {
    let (Both(old, new) | Backup(old, new)) = edit;
    assert!(PAIR.contains(old), "{edit:?}");
    let edited = PAIR.replace(old, new);
    let master = if matches!(edit, Both(..)) { &edited } else { PAIR };

    let directory = tempfile::tempdir().unwrap();
    for (file, text, [priority, own, peer]) in [
        ("lb1.conf", master, ["150", "192.0.2.1", "192.0.2.2"]),
        ("lb2.conf", &edited, ["100", "192.0.2.2", "192.0.2.1"]),
    ] {
        let text = text.replace("PRIORITY", priority).replace("SELF", own).replace("OTHER", peer);
        fs::write(directory.path().join(file), text).unwrap();
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    command.args(arguments.split(' ')).args(["lb1.conf", "lb2.conf"]);
    command.current_dir(&directory).output().unwrap()
}

fn check(edit: Edit) -> Output {
    run(edit, "check --cluster --deny failover")
}

#[test]
fn at_least_28_of_30_harmful_edits_fail() {
    let mut passing = Vec::new();
    for edit in HARMFUL {
        let output = check(edit);
        match output.status.code() {
            Some(0) => passing.push(edit),
            status => assert_eq!(status, Some(5), "{edit:?}: {output:?}"),
        }
    }
    println!("These harmful edits pass: {passing:#?}");
    assert!(passing.len() <= 2);
}

#[test]
fn no_harmless_edit_fails() {
    for edit in HARMLESS {
        let output = check(edit);
        assert!(output.status.success(), "{edit:?}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

#[test]
fn the_default_check_passes_and_names_the_option_only_if_it_matters() {
    for (edit, matters) in
        [(Both("weight -60", "weight -20"), true), (Both("state BACKUP", "state PEER"), false)]
    {
        let output = run(edit, "check --cluster");
        let messages = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{messages}");
        assert_eq!(messages.lines().last().unwrap().contains("`--deny failover`"), matters, "{messages}");
    }
}

#[test]
fn a_member_is_allowed_by_its_code() {
    let unquoted = Both(SCRIPT, "/usr/bin/pgrep haproxy");
    assert!(run(unquoted, "check --deny failover --allow broken-command").status.success());
    assert_eq!(run(unquoted, "check --deny failover --allow remark").status.code(), Some(5));

    for edit in [
        Both(SCRIPT, "/usr/bin/pgrep haproxy # vrrpd: allow broken-command"),
        Both(SCRIPT, "\u{201c}/usr/bin/check\u{201d} # vrrpd: allow odd-character-in-command"),
        Both(
            "    track_script {",
            "nopreempt\ntrack_script { # vrrpd: allow nopreempt-with-weight,weight-too-small",
        ),
    ] {
        let output = check(edit);
        assert!(output.status.success(), "{edit:?}: {output:?}");
    }
    assert_eq!(run(unquoted, "check --deny failovr").status.code(), Some(2));
}

#[test]
fn a_command_belongs_to_the_group_only_if_its_exit_status_changes() {
    for (command, is_broken) in [
        ("/usr/bin/check > /dev/null 2>&1", false),
        ("/usr/bin/check || exit 1", false),
        (r#""/usr/bin/check -v" root"#, false),
        (r#""/usr/bin/check &>/dev/null && exit 0 || exit 1""#, false),
        (r#""/usr/bin/check; exit $?""#, false),
        (r#""/usr/bin/pgrep haproxy|nginx""#, false),
        (r#""</dev/tcp/127.0.0.1/80""#, false),
        ("\"/usr/bin/grep -q 'a\u{a0}b' /run/status\"", false),
        (r#""/usr/bin/killall" -0 haproxy"#, true),
        (r#""/usr/bin/test -f /etc/down && exit 1 || exit 0""#, true),
        (r#""/usr/bin/check || exit 0""#, true),
        (r#""/usr/bin/check >/dev/null; /usr/bin/other""#, true),
        (r#""/usr/bin/ss -lnt 2>/dev/null | grep :80""#, true),
        ("\u{201c}/usr/bin/check\u{201d}", true),
    ] {
        assert_eq!(!check(Both(SCRIPT, command)).status.success(), is_broken, "{command}");
    }
}

#[test]
fn a_notify_command_that_runs_only_in_part_belongs_to_the_group() {
    for (command, is_broken) in [
        (r#""/opt/a start && /opt/b start""#, true),
        (r#""/opt/a start || /opt/b start""#, true),
        (r#""/opt/a start; /opt/b start""#, true),
        (r#""/opt/a start & /opt/b start""#, true),
        (r#""/opt/a start > /dev/null; /opt/b start""#, true),
        (r#""/opt/a start 2>&1|logger""#, true),
        (r#""/opt/a $(hostname)""#, true),
        (r#""/opt/a `hostname`""#, true),
        (r#""/bin/echo MASTER > /run/state""#, true),
        ("/opt/a && /opt/b", true),
        ("/opt/a start", true),
        ("\"/opt/a \u{2013}v\"", true),
        (r#""/opt/a start > /dev/null 2>&1""#, false),
        (r#""/opt/a start >> /var/log/a.log &""#, false),
        (r#""/opt/a 'x && y' http://192.0.2.1/?a=1&b=2" root root"#, false),
        (r#""/bin/sh -c '/opt/a start && /opt/b start'""#, false),
    ] {
        let edit = Both("advert_int 1", format!("notify_master {command}").leak());
        assert_eq!(!check(edit).status.success(), is_broken, "{command}");
        assert!(run(edit, "check --cluster").status.success(), "{command}");
    }
}

#[test]
fn every_keyword_with_a_command_reports_shell_syntax() {
    for (place, keyword) in [
        ("enable_script_security", "startup_script"),
        ("enable_script_security", "notify_alert"),
        ("advert_int 1", "notify"),
        ("advert_int 1", "notify_deleted"),
        ("lb_algo rr", "quorum_up"),
        ("real_server 10.0.0.2 443 {", "notify_down"),
    ] {
        let edit = Both(place, format!("{place}\n{keyword} \"/opt/a && /opt/b\"").leak());
        assert_eq!(run(edit, "check --deny broken-command").status.code(), Some(5), "{keyword}");
        assert!(run(edit, "check").status.success(), "{keyword}");
    }
}

#[test]
fn a_simulated_client_is_unanswered_in_strict_mode_but_a_router_can_be_tested() {
    let strict = Both("advert_int 1", "no_accept");
    let output = run(strict, "simulate --kill lb1@10s --expect unanswered<5s");
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.code() == Some(1) && text.contains("`no_accept` drops its requests"), "{text}");
    assert!(run(strict, "simulate --kill lb1@10s --expect unserved<5s").status.success());
    assert!(
        run(Both("advert_int 1", "accept"), "simulate --kill lb1@10s --expect unanswered<5s")
            .status
            .success()
    );
}

#[test]
fn a_block_that_is_defined_too_late_is_named() {
    let late = Both(
        "    track_script {\n        haproxy\n    }\n}\n",
        "track_script {\nlate\n}\n}\nvrrp_script late {\nscript /bin/true\n}\n",
    );
    let messages = String::from_utf8(check(late).stderr).unwrap();
    assert!(
        messages.contains("vrrp_script `late` is not defined before this line, but further down"),
        "{messages}"
    );
}

#[test]
fn explain_lists_the_members() {
    let output = Command::new(env!("CARGO_BIN_EXE_vrrpd")).args(["explain", "failover"]).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(
        output.status.success() && text.contains("\n  weight-too-small ") && !text.contains("short-interval")
    );
}

#[test]
fn services_may_preempt_and_a_comment_with_an_unknown_code_is_ignored() {
    let services = Both(
        "virtual_server 192.0.2.101",
        "vrrp_service fs {\nagent /bin/true\n}\n# vrrpd: allow services-with-preemption\n\
         vrrp_takeover web {\nservices {\nfs\n}\n}\nvirtual_server 192.0.2.101",
    );
    let output = run(services, "check --cluster --deny failover");
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    assert_eq!(run(services, "check --allow services-with-preemption").status.code(), Some(2));
}

#[test]
fn the_comment_that_a_message_names_for_a_script_that_stops_the_daemon_works_on_the_reported_line() {
    for edit in [Both("weight -60", "weight 2"), Both("advert_int 1", "nopreempt")] {
        let messages = String::from_utf8(check(edit).stderr).unwrap();
        let message = messages.lines().next().unwrap();
        assert!(message.contains("If the script stops the daemon"), "{message}");

        let number: usize = message.split(':').nth(1).unwrap().parse().unwrap();
        let comment = message.split('`').find(|part| part.starts_with('#')).unwrap();
        let (Both(old, new) | Backup(old, new)) = edit;
        let mut lines: Vec<String> = PAIR.replace(old, new).lines().map(str::to_owned).collect();
        lines[number - 1] += &format!(" {comment}");
        let output = check(Both(PAIR, lines.join("\n").leak()));
        assert!(output.status.success(), "{output:?}");
    }
}

#[test]
fn a_code_does_not_allow_a_related_code() {
    let slow = Both("interval 2", "interval 2000");
    assert_eq!(run(slow, "check --deny failover --allow check-outlives-failover").status.code(), Some(5));

    let unchecked_master = Backup("advert_int 1", "track_interface { # vrrpd: allow checks-differ\neth1\n}");
    assert_eq!(check(unchecked_master).status.code(), Some(5));
    assert!(run(unchecked_master, "check --cluster").status.success());
}

#[test]
fn a_probe_line_on_only_one_node_fails_the_check() {
    let output = check(Backup("advert_int 1", "advert_int 1\nprobe tcp 127.0.0.1:80"));
    assert_eq!(output.status.code(), Some(5));
    assert!(format!("{output:?}").contains("ranks-differ"), "{output:?}");
}
