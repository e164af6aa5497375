//! Edits a working pair, and tests which lints of the group `failover` it then has.

use std::collections::BTreeSet;

use super::super::{Member, failover, lint, lint_cluster};
use super::read_text;

/// The configuration of both nodes. `%` separates lines, and `MORE` is the place for more lines of the instance.
const PAIR: &str = "\
    vrrp_script proxy {%script \"/usr/bin/pidof haproxy\"%interval 2%weight -60%}%\
    vrrp_script gateway {%script \"/bin/ping -c1 10.0.0.254\"%weight -60%}%\
    vrrp_track_process cache {%process varnishd%}%\
    track_file drain {%file /run/drain%}%\
    bfd_instance uplink {%neighbor_ip 10.0.0.254%}%\
    vrrp_instance web {%interface eth0%virtual_router_id 51%priority PRIORITY%unicast_src_ip SELF%\
    unicast_peer {%OTHER%}%virtual_ipaddress {%10.0.0.100/24%}%track_script {%proxy%}%MORE%}%\
    virtual_server 10.0.0.100 80 {%delay_loop 5%lb_algo rr%lb_kind NAT%protocol TCP%\
    real_server 10.1.0.1 80 {%weight 1%HTTP_GET {%url {%path /%}%}%}%\
    real_server 10.1.0.2 80 {%weight 1%TCP_CHECK {%}%}%}%";
const COMMAND: &str = "/usr/bin/pidof haproxy";
const TRACKING: &str = "track_script {%proxy%}";
const UNICAST: &str = "unicast_src_ip SELF%unicast_peer {%OTHER%}%";

/// A replacement of text, on the nodes that it names.
#[derive(Clone, Copy, Debug)]
enum Edit<'t> {
    Both(&'t str, &'t str),
    Master(&'t str, &'t str),
    Backup(&'t str, &'t str),
}
use Edit::{Backup, Both, Master};

const DEFAULT_ROUTE: Edit<'_> = Both("MORE", "virtual_routes {%default via 10.0.0.254%}");
const INSIDE: Edit<'_> = Both(
    "virtual_server",
    "vrrp_instance lan {%interface eth1%virtual_router_id 52%priority PRIORITY%virtual_ipaddress {%10.1.0.254/24%}%\
     }%virtual_server",
);
const GROUP: Edit<'_> = Both("virtual_server", "vrrp_sync_group both {%group {%web%lan%}%}%virtual_server");

/// Each lint, with edits that cause it and no other lint of the group. An empty code stands for none.
const CASES: &[(&str, &[Edit<'_>])] = &[
    ("", &[]),
    ("master-without-check", &[Backup("MORE", "track_process {%cache%}")]),
    ("master-without-check", &[Backup("MORE", "track_file {%drain%}")]),
    ("master-without-check", &[Backup("MORE", "track_bfd {%uplink%}")]),
    ("master-without-check", &[Backup("MORE", "track_interface {%eth1%}")]),
    ("master-without-check", &[Both("/24", "/24 dev eth1"), Backup("MORE", "track_interface {%eth2%}")]),
    ("master-without-check", &[Backup("%proxy%", "%proxy%gateway%")]),
    (
        "master-without-check",
        &[Both("weight -60", ""), Both("MORE", "nopreempt%MORE"), Master("MORE", "track_bfd {%uplink%}")],
    ),
    ("", &[Master("MORE", "track_interface {%eth1%}%track_process {%cache%}")]),
    ("", &[Master("MORE", "track_interface {%eth1%}"), Backup("MORE", "track_interface {%ens4%}")]),
    ("", &[Both("/24", "/24 dev eth1"), Backup("MORE", "track_interface {%eth1%}")]),
    ("", &[Backup(TRACKING, "track_process {%cache%}")]),
    ("untracked-check", &[Both("%proxy%", "%gateway%")]),
    ("check-of-other-host", &[Both(COMMAND, "curl -f http://10.0.0.1/")]),
    ("check-of-other-host", &[Both(COMMAND, "nc -z 10.0.0.1 80"), Both(UNICAST, "mcast_src_ip SELF%")]),
    ("check-of-other-host", &[Both(COMMAND, "curl -f http://10.0.0.1/"), Both(UNICAST, "")]),
    ("", &[Both(COMMAND, "curl -f http://SELF/")]),
    ("", &[Both(COMMAND, "curl -f http://SELF/"), Both("%OTHER%", "%OTHER%SELF%")]),
    ("", &[Both(COMMAND, "/etc/check_replica --host OTHER")]),
    ("", &[Both("%proxy%", "%proxy%gateway%"), Both("-c1 10.0.0.254", "-c1 OTHER")]),
    ("check-of-other-host", &[Both("TCP_CHECK {", "TCP_CHECK {%connect_ip 10.1.0.1")]),
    ("", &[Both("TCP_CHECK {", "TCP_CHECK {%connect_ip 10.2.0.2")]),
    ("check-reversed", &[Both("%proxy%", "%proxy weight -60 reverse%")]),
    ("", &[Both("%proxy%", "%proxy weight 60 reverse%"), Both("haproxy", "backup-job")]),
    ("check-stops-service", &[Both("MORE", "notify_backup \"/bin/systemctl stop haproxy\"")]),
    ("", &[Both("MORE", "notify_backup \"/bin/systemctl stop cron\"")]),
    ("check-tests-differ", &[Master(COMMAND, "/bin/true")]),
    ("check-tests-differ", &[Both(COMMAND, "curl -f http://localhost:8080/"), Backup(":8080", ":8008")]),
    ("", &[Master(COMMAND, "curl -f http://localhost/"), Backup(COMMAND, "wget -q http://127.0.0.1:80")]),
    ("check-too-slow", &[Both("interval 2", "interval 2000")]),
    ("check-too-slow", &[Both("interval 2", "interval 2000"), Both("MORE", "track_process {%cache%}")]),
    ("check-too-slow", &[Both("interval 2", "interval 2%fall 200")]),
    ("check-too-slow", &[Both("delay_loop 5", "delay_loop 600")]),
    ("", &[Both("interval 2", "interval 30%fall 3")]),
    ("", &[Both("interval 2", "interval 3600"), Both("MORE", "track_process {%cache%}")]),
    ("interfaces-differ", &[Backup("/24", "/24 dev eth1")]),
    (
        "interfaces-differ",
        &[Master("/24", "/24 dev eth1"), Backup("eth0", "eth1"), Backup("/24", "/24 dev eth0")],
    ),
    ("", &[Master("/24", "/24 dev eth1"), Backup("eth0", "eth1"), Backup("/24", "/24 dev eth2")]),
    ("subnet-on-loopback", &[Both("/24", "/24 dev lo")]),
    ("", &[Both("/24", "/32 dev lo")]),
    ("check-cannot-pass", &[Both("varnishd", "ngnix"), Both("MORE", "track_process {%cache%}")]),
    ("no-accept-with-service", &[Both("MORE", "no_accept")]),
    (
        "no-accept-with-service",
        &[
            Both("MORE", "no_accept%client_probe ping 10.0.0.100"),
            Both("haproxy", "bird"),
            Both("10.0.0.100 80", "fwmark 1"),
        ],
    ),
    ("", &[Both("MORE", "no_accept"), Both("haproxy", "bird"), Both("10.0.0.100 80", "fwmark 1")]),
    ("no-usable-real-server", &[Both("weight 1", "weight 0")]),
    ("nopreempt-with-weight", &[Backup("weight -60", ""), Backup("MORE", "nopreempt")]),
    ("slow-failover", &[Both("MORE", "advert_int 100")]),
    ("slow-failover", &[Both("MORE", "preempt_delay 900")]),
    ("", &[Both("MORE", "preempt_delay 900"), Both("weight -60", "")]),
    (
        "vip-in-use",
        &[Master("track_file drain", "static_ipaddress {%10.0.0.100/24 dev eth0%}%track_file drain")],
    ),
    ("vip-in-use", &[Both("MORE", "virtual_routes {%default via 10.0.0.100%}")]),
    ("weight-too-small", &[Both("%proxy%", "%proxy weight -20%gateway%")]),
    ("", &[Both("%proxy%", "%proxy%gateway weight -20%")]),
    ("wrong-protocol", &[Both("protocol TCP", "protocol UDP")]),
    ("wrong-protocol", &[Both("HTTP_GET", "SSL_GET"), Both("TCP_CHECK {", "SSL_GET {%url {%path /%}")]),
    ("check-cannot-pass", &[Both(COMMAND, "killall -0 haproxy"), Both("interval 2", "user nobody")]),
    ("", &[Both("interval 2", "user nobody")]),
    ("check-reversed", &[Both("varnishd", "varnishd%quorum_max 0"), Both("MORE", "track_process {%cache%}")]),
    ("", &[Both("varnishd", "restore%quorum_max 0"), Both("MORE", "track_process {%cache%}")]),
    ("check-too-slow", &[Both("varnishd", "varnishd%delay 500"), Both("MORE", "track_process {%cache%}")]),
    ("check-of-other-host", &[Both("TCP_CHECK {", "TCP_CHECK {%connect_ip 10.0.0.100")]),
    ("check-cannot-pass", &[Both(COMMAND, "/bin/false")]),
    ("peers-one-sided", &[Backup("unicast_peer {%OTHER%}", "unicast_fault_no_peer")]),
    ("ttl-rejected", &[Backup("%OTHER%", "%OTHER max_ttl 64%")]),
    ("", &[Backup("%OTHER%", "%OTHER max_ttl 64%"), Master("MORE", "unicast_ttl 64")]),
    ("", &[Backup("%OTHER%", "%OTHER max_ttl 254%"), Both("/24", "/32")]),
    ("vip-in-use", &[Both("unicast_src_ip SELF%", ""), Master("%OTHER%", "%10.0.0.100%")]),
    (
        "gateway-splits",
        &[DEFAULT_ROUTE, INSIDE, Both("haproxy", "bird"), Both("eth1", "eth1%track_script {%proxy%}")],
    ),
    ("", &[DEFAULT_ROUTE, INSIDE, Both("eth1", "eth1%track_script {%proxy%}")]),
    ("", &[DEFAULT_ROUTE, INSIDE, GROUP, Both("haproxy", "bird"), Both("weight -60", "")]),
    ("", &[Backup("lb_kind NAT%", ""), Backup("TCP_CHECK {%}%}%", "TCP_CHECK {%}%}%lb_kind NAT%")]),
];

/// Each lint, with commands of a health check that cause it.
const COMMANDS: &[(&str, &[&str])] = &[
    (
        "probe-of-own-vip",
        &[
            "/usr/bin/curl -fs -m 1 http://10.0.0.100/health",
            "curl -f user:secret@10.0.0.100:8080/health",
            "curl --resolve example.org:443:10.0.0.100 https://example.org/",
            "timeout 1 nc -z 10.0.0.100 80",
            "/bin/sh -c 'ping -c 1 10.0.0.100 && pidof haproxy && nc -z 127.0.0.1 80'",
            "dig @10.0.0.100 example.org",
            "mysqladmin -h10.0.0.100 ping",
            "pg_isready --host=10.0.0.100",
            "socat /dev/null TCP:10.0.0.100:80",
            "/bin/bash -c 'echo > /dev/tcp/10.0.0.100/80'",
            "/bin/sh -c 'wget -qO- http://10.0.0.100/ | grep -q OK || exit 1'",
            "/etc/check_url http://10.0.0.100/",
            "/usr/lib/nagios/plugins/check_smtp -H 10.0.0.100",
        ],
    ),
    (
        "check-cannot-fail",
        &[
            "/bin/sh -c 'pidof haproxy || true'",
            "/bin/sh -c '/etc/keepalived/check.sh >/dev/null 2>&1 || :'",
            "/bin/bash -c 'pidof haproxy; exit 0;'",
            "/bin/sh -c 'pidof haproxy || echo down >/dev/null 2>&1'",
            "/bin/sh -c 'pgrep haproxy | wc -l'",
            "/bin/sh -c 'ps aux | grep haproxy'",
            "/bin/sh -c 'pgrep -f haproxy >/dev/null || exit 1'",
            "systemctl is-enabled haproxy",
        ],
    ),
    ("check-stops-service", &["/usr/bin/killall haproxy", "/bin/sh -c 'pkill -x haproxy'"]),
    ("check-cannot-pass", &["killall -0 haprxy", "systemctl is-active --quiet ngnix.service"]),
    ("wrong-protocol", &["curl -f https://127.0.0.1:80/", "curl -f http://localhost:443/"]),
    (
        "",
        &[
            "curl -f -H 'Host: 10.0.0.100' http://127.0.0.1/",
            "curl -f http://10.0.0.1000/ http://127.0.0.1/?vip=10.0.0.100",
            "curl --resolve 10.0.0.100:80:127.0.0.1 http://10.0.0.100/",
            "dig -x 10.0.0.100 @127.0.0.1",
            "/bin/sh -c 'ping -I 10.0.0.100 10.0.0.254 && nc -z 127.0.0.1 80'",
            "/bin/sh -c 'pgrep -f [h]aproxy || exit 1'",
            "pgrep -f haproxy",
            "/etc/check_apiserver.sh 10.0.0.100 6443",
            "/bin/sh -c 'if ip address | grep -q 10.0.0.100; then curl -f http://10.0.0.100/; fi'",
            "/bin/sh -c 'curl -f http://127.0.0.1/ || curl -f http://10.0.0.100/'",
            "/bin/sh -c 'pidof haproxy || exit 1; exit 0'",
            "/bin/sh -c 'pidof haproxy && exit 0 || exit 1'",
            "/bin/sh -c 'pidof haproxy || systemctl stop keepalived; true'",
            "/bin/sh -c 'pidof haproxy; echo $? > /run/drain'",
            "/bin/sh -c 'test $(pgrep haproxy | wc -l) -gt 0'",
            "/bin/sh -c 'ps aux | grep haproxy | grep -v grep'",
            "killall -0 haproxy",
            "pkill --signal 0 haproxy",
            "pidof haproxy2",
            "pidof 3proxy",
        ],
    ),
];

/// Returns the codes that these tests cover.
pub(super) fn codes() -> impl Iterator<Item = &'static str> {
    let of_commands = COMMANDS.iter().map(|(code, _)| *code);
    CASES.iter().map(|(code, _)| *code).chain(of_commands).chain(["unused-check"])
}

fn all_codes(edits: &[Edit<'_>]) -> BTreeSet<&'static str> {
    let models = [(true, "150", "10.0.0.1", "10.0.0.2"), (false, "100", "10.0.0.2", "10.0.0.1")].map(
        |(is_master, priority, own, other)| {
            let mut text = PAIR.to_owned();
            for edit in edits {
                if let (Both(old, new), _) | (Master(old, new), true) | (Backup(old, new), false) =
                    (edit, is_master)
                {
                    assert!(text.contains(old), "{edit:?}");
                    text = text.replace(old, new);
                }
            }
            let text = text.replace("PRIORITY", priority).replace("SELF", own).replace("OTHER", other);
            read_text(&text.replace("MORE", "").replace('%', "\n")).model.unwrap()
        },
    );

    let cluster = lint_cluster(&models.each_ref().map(|model| Member { name: "node", model }));
    assert_eq!(cluster.errors, [], "{edits:?}");
    let between_nodes = cluster.findings.into_iter().map(|(_, finding)| finding);
    models.iter().flat_map(lint).chain(between_nodes).map(|finding| finding.code).collect()
}

/// Describes the result of `edits` if the lints of the group `failover` are not just `expected`.
fn mismatch(expected: &str, edits: &[Edit<'_>]) -> Option<String> {
    let found =
        Vec::from_iter(all_codes(edits).into_iter().filter(|code| failover::contains(code))).join(" ");
    (found != expected).then(|| format!("{edits:?} has `{found}` instead of `{expected}`"))
}

#[test]
fn harmful_edits_have_their_lint_and_similar_harmless_ones_have_none() {
    let wrong: Vec<String> = CASES.iter().filter_map(|(code, edits)| mismatch(code, edits)).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_command_line_of_a_check_is_examined() {
    let mut wrong = Vec::new();
    for (code, commands) in COMMANDS {
        wrong.extend(commands.iter().filter_map(|command| mismatch(code, &[Both(COMMAND, command)])));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_null_signal_is_reported_only_if_the_script_user_cannot_send_it() {
    let mut wrong = Vec::new();
    for (user, command, is_reported) in [
        ("nobody", "/usr/bin/killall -0 haproxy", true),
        ("nobody", "killall -s 0 sshd", true),
        ("nobody", "pkill --signal 0 haproxy", true),
        ("nobody", "/bin/sh -c 'pkill -0 haproxy >/dev/null 2>&1 && exit 0 || exit 1'", true),
        ("nobody", "/bin/sh -c 'kill -0 $(cat /run/nginx.pid)'", true),
        ("keepalived_script", "killall -0 nginx", true),
        ("nobody", "killall -0 nginx", false),
        ("nobody", "killall -0 application", false),
        ("nobody", "sudo killall -0 haproxy", false),
        ("nobody", "/bin/sh -c 'killall -0 haproxy || pidof haproxy'", false),
        ("haproxy", "killall -0 haproxy", false),
        ("root", "killall -0 haproxy", false),
    ] {
        let global = format!("global_defs {{%script_user {user}%}}%vrrp_script proxy");
        let edits = [Both(COMMAND, command), Both("vrrp_script proxy", &global)];
        wrong.extend(mismatch(if is_reported { "check-cannot-pass" } else { "" }, &edits));
        wrong.extend(mismatch("", &[edits[0], edits[1], Both("interval 2", "user root")]));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_spare_script_is_reported_outside_the_group() {
    assert_eq!(all_codes(&[]), ["unused-check"].into());
}

#[test]
fn a_link_local_vip_may_be_on_several_links() {
    for (second_link, is_reported) in [("eth1", false), ("eth0", true)] {
        let instance = |vrid: u8, link: &str| {
            format!(
                "vrrp_instance i{vrid} {{%interface {link}%virtual_router_id {vrid}%virtual_ipaddress {{%fe80::1/64%}}%}}%"
            )
        };
        let text = instance(1, "eth0") + &instance(2, second_link);
        let findings = lint(&read_text(&text.replace('%', "\n")).model.unwrap());
        assert_eq!(findings.iter().any(|finding| finding.code == "address-twice"), is_reported);
    }
}
