//! `vrrpd doctor` names each difference from keepalived that concerns the node, with its file and line, and no other.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};

use tempfile::TempDir;
use vrrpd_doctor::{Code, Difference};
use vrrpd_test_support::sandbox;

use super::site::{LIMIT, Report};
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::write_executable;

const VRRPD: &str = env!("CARGO_BIN_EXE_vrrpd");
const SECRET: &str = "Tr0ub4dor";

/// In these files, `=> CODE` marks a line that must be reported, and `DIR` is their directory.
const CONFIGURATION: &str = r#"
global_defs {
    script_user root
    vrrp_iptables => iptables-unused
    vrrp_strict off => strict-mode-off
    vrrp_notify_fifo DIR/fifo => fifo-alerts
    lvs_notify_fifo DIR/lvs
    enable_snmp_vrrp => snmp-read-only
    enable_snmp_checker # vrrpd: allow snmp-read-only
}
static_routes {
    192.0.2.0/24 dev eth0
}
vrrp_script stops {
    script "DIR/check >/dev/null"
    interval 5s => configuration-error
    init_fail => init-fail
    weight -10
}
vrrp_script bare {
    script "test Tr0ub4dor" => script-starts-to-run
    user daemon
    interval 0.5
    timeout 0.4 => short-script-time
    init_fail
}
vrrp_script crlf {
    script DIR/crlf => script-cannot-run
}
vrrp_script piped {
    script "DIR/check | grep Tr0ub4dor" => script-cannot-run
}
vrrp_script unused {
    script "killall keepalived"
}
vrrp_instance web {
    interface eth0
    virtual_router_id 51
    priorty 100 => configuration-error
    unicast_src_ip 10.0.0.2 => foreign-source
    unicast_peer {
        10.0.0.3
    }
    authentication {
        auth_type PASS
        auth_pass pass
    }
    virtual_ipaddress {
        10.0.0.100/24
    }
    track_script {
        stops
        bare
        crlf
        piped
    }
    notify_master DIR/notify
    notify_backup DIR/headless => script-starts-to-run
    notify_fault "/usr/bin/env pkill keepalived" => script-names-keepalived
}
virtual_server 10.0.0.100 80 {
    lb_algo rr
    lb_kind DR
    protocol TCP
    real_server 10.0.0.2 80 {
        PING_CHECK {
            fwmark 1 => stricter-server-check
        }
        TCP_CHECK {
            bindto 10.0.0.1
        }
        HTTP_GET {
            bindto 10.0.0.100 => stricter-server-check
            url {
                path /
                regex ^ok => stricter-server-check
            }
        }
    }
}
"#;
const FILES: [(&str, &str); 7] = [
    (
        "check",
        "#!/bin/sh\ntouch DIR/ran\nsleep 5\nmysql -pTr0ub4dor || systemctl stop keepalived => script-names-keepalived",
    ),
    ("crlf", "#!/bin/sh\r"),
    ("headless", "true"),
    (
        "notify",
        "#!/bin/sh\ntouch DIR/ran\nsleep 15 => notify-waits\nip route del 192.0.2.0/24 => change-reverted\n\
         kill -9 $(cat DIR/vrrp.pid) => process-replaced",
    ),
    (
        "/etc/systemd/system/keepalived.service.d/site.conf",
        "[Service]\nNice=-5\nEnvironment=A=1 \\ => unit-setting\nTr0ub4dor=1",
    ),
    ("/etc/systemd/system/vrrpd.service.d/site.conf", "[Service]\nNice=-5"),
    (
        "/etc/systemd/system/haproxy.service.d/site.conf",
        "[Unit]\nAfter=network.target\nWants=keepalived.service => unit-setting",
    ),
];

/// A host, its files, and the findings that they must cause, each as `CODE FILE:LINE`.
struct Site {
    lab: Lab,
    directory: TempDir,
    expected: BTreeSet<String>,
}

impl Site {
    fn new() -> Self {
        Self { lab: Lab::new(1), directory: sandbox::directory(), expected: BTreeSet::new() }
    }

    /// Writes a file without its marks, and returns its content.
    fn write(&mut self, name: &str, marked: &str) -> String {
        let (path, mut text) = (self.directory.path().join(name), String::new());
        for (number, line) in (1..).zip(marked.split('\n')) {
            let mut parts = line.split(" => ");
            text.extend([
                &parts.next().unwrap().replace("DIR", self.directory.path().to_str().unwrap()),
                "\n",
            ]);
            self.expected.extend(parts.map(|code| format!("{code} {}:{number}", path.display())));
        }
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        if name.ends_with(".conf") {
            fs::write(path, &text).unwrap()
        } else {
            write_executable(&path, &text)
        }
        text
    }

    /// Writes a configuration that tracks `DIR/check`.
    fn write_tracking(&mut self, lines: &str) -> String {
        let check = format!(
            "global_defs {{\nenable_script_security\n}}\nvrrp_script check {{\nscript DIR/check\n{lines}\n}}\n"
        );
        let instance = Protocol::V3.configuration(1, HIGH, &["track_script {\ncheck\n}", "notify DIR/check"]);
        self.write("daemon.conf", &(check + &instance))
    }

    /// Runs `vrrpd doctor` for the daemon whose pid files are in `run`, and compares its findings.
    #[track_caller]
    fn assert_findings(&self, run: &Path) -> serde_json::Value {
        let mut command = Command::new(VRRPD);
        command.arg("-r").arg(run.join("vrrp.pid")).args(["doctor", "--json", "--for", "1s", "-f"]);
        command.arg(self.directory.path().join("daemon.conf")).stdout(Stdio::piped());
        let Report { status, json } =
            Report::of(self.lab.host(1).namespace().inside(|| command.spawn()).unwrap());
        let findings = json["findings"].as_array().unwrap().iter();
        let found =
            findings.map(|one| format!("{} {}:{}", one["code"], one["file"], one["line"]).replace('"', ""));
        assert_eq!(found.collect::<BTreeSet<_>>(), self.expected, "{json}");
        let has_error = self.expected.iter().any(|finding| finding.starts_with("foreign-source"));
        assert_eq!(status, Some(if has_error { 2 } else { i32::from(!self.expected.is_empty()) }), "{json}");
        assert!(!json.to_string().contains(SECRET), "{json}");
        json
    }
}

#[test]
fn each_difference_is_reported_at_its_line_and_no_script_runs() {
    let mut site = Site::new();
    site.write("daemon.conf", CONFIGURATION);
    for (name, text) in FILES {
        site.write(name, text);
    }
    for (unit, wanted) in [("keepalived", "lost"), ("keepalived", "copied"), ("vrrpd", "copied")] {
        let directory = format!("/etc/systemd/system/{unit}.service.wants");
        fs::create_dir_all(&directory).unwrap();
        symlink(format!("../{wanted}.service"), format!("{directory}/{wanted}.service")).unwrap();
    }
    site.expected.insert("unit-setting /etc/systemd/system/keepalived.service.wants/lost.service:0".into());
    let wants = "/etc/systemd/system/multi-user.target.wants";
    fs::create_dir_all(wants).unwrap();
    for unit in ["keepalived", "vrrpd"] {
        symlink(site.directory.path().join("headless"), format!("{wants}/{unit}.service")).unwrap();
    }
    site.expected.insert(format!("both-units-enabled {wants}/keepalived.service:0"));
    // A configuration without scripts, so that only `doctor` could run one.
    let keepalived = site.lab.host(1).start(Program::Peer, &Protocol::V3.configuration(1, HIGH, &[]));
    site.lab.wait(LIMIT, "keepalived is MASTER", || keepalived.has_address(Protocol::V3.vip()));
    let report = site.assert_findings(site.directory.path());
    assert!(report.to_string().contains("`priorty`"), "{report}");
    assert!(["ran", "fifo"].iter().all(|name| !site.directory.path().join(name).exists()));

    let guide = include_str!("../../../../../docs/differences.md");
    for &difference in Difference::ALL {
        let code = Code::Migration(difference).as_str();
        assert!(site.expected.iter().any(|one| one.starts_with(code)) && guide.contains(code), "{code}");
    }
}

#[test]
fn without_keepalived_a_difference_is_only_a_note() {
    let mut site = Site::new();
    site.write("check", "#!/bin/sh");
    site.write_tracking("init_fail\nweight -10");
    assert_eq!(site.assert_findings(site.directory.path())["migration_notes"][0]["code"], "init-fail");
}

#[test]
fn notify_wait_0_removes_the_note_for_an_instances_script_but_not_for_a_servers() {
    for (wait, expected) in [(1, &["master", "quorum"][..]), (0, &["quorum"])] {
        let mut site = Site::new();
        site.write("master", "#!/bin/sh\nsleep 15");
        site.write("quorum", "#!/bin/sh\nsleep 15");
        let global = format!("global_defs {{\nenable_script_security\nnotify_wait {wait}\n}}\n");
        let instance = Protocol::V3.configuration(1, HIGH, &["notify_master DIR/master"]);
        let server = "virtual_server 10.0.0.100 80 {\nlb_algo rr\nlb_kind DR\nprotocol TCP\nquorum_up DIR/quorum\n\
                      real_server 10.0.0.2 80 {\n}\n}";
        site.write("daemon.conf", &format!("{global}{instance}{server}"));

        let report = site.assert_findings(site.directory.path());
        let mut noted = Vec::new();
        for note in report["migration_notes"].as_array().unwrap() {
            assert_eq!(note["code"], "notify-waits");
            noted.extend(note["file"].as_str().unwrap().rsplit('/').next());
        }
        assert_eq!(noted, expected, "{report}");
    }
}

#[test]
fn a_missing_interface_is_a_warning_if_it_prevents_the_start() {
    for (global, entry) in [("", "eth9 => configuration-error"), ("dynamic_interfaces", "eth9")] {
        let mut site = Site::new();
        let tracked = format!("track_interface {{\n{entry}\n}}");
        let instance = Protocol::V3.configuration(1, HIGH, &[tracked.as_str()]);
        site.write("daemon.conf", &format!("global_defs {{\n{global}\n}}\n{instance}"));
        site.assert_findings(site.directory.path());
    }
}

#[test]
fn an_ordinary_keepalived_node_has_no_finding() {
    let mut site = Site::new();
    site.write(
        "check",
        "#!/bin/sh\n# Do not killall keepalived.\necho 'service keepalived is fine' > DIR/keepalived",
    );
    let text = site.write_tracking("");
    let node = site.lab.host(1).start(Program::Peer, &text);
    site.lab.wait(LIMIT, "keepalived is MASTER", || node.has_address(Protocol::V3.vip()));
    site.assert_findings(node.directory());
}

#[test]
fn a_script_that_stops_keepalived_is_reported_unless_the_daemon_has_that_name() {
    let mut site = Site::new();
    site.write("check", "#!/bin/sh\ntrue Tr0ub4dor || killall keepalived => script-names-keepalived");
    // `init_fail` is no longer reported once the node runs vrrpd.
    let text = site.write_tracking("init_fail\nweight -10");
    let (path, warning) = (|name| site.directory.path().join(name), "/check:2 stops or queries `keepalived`");
    let node = site.lab.host(1).start(Program::Vrrpd, &text);
    site.lab.wait(LIMIT, "vrrpd is MASTER", || node.has_address(Protocol::V3.vip()));
    site.assert_findings(node.directory());

    symlink(VRRPD, path("keepalived")).unwrap();
    node.stop(LIMIT);
    node.restart_as(&path("keepalived"));
    node.assert_logged("Startup complete", 2);
    node.assert_logged(warning, 1);
    for (program, count) in [(VRRPD.into(), 1), (path("keepalived"), 0)] {
        let test = || Command::new(program).args(["-t", "-f"]).arg(path("daemon.conf")).output().unwrap();
        let output = site.lab.host(1).namespace().inside(test);
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(
            output.status.success() && text.matches(warning).count() == count && !text.contains(SECRET),
            "{text}"
        );
    }
}

#[test]
fn a_unicast_source_of_another_host_is_an_error_before_and_after_the_migration() {
    let unicast = |source: &str, more: &str| {
        let lines = format!("unicast_src_ip {source}\nunicast_peer {{\n10.0.0.3\n}}\n{more}");
        Protocol::V3.configuration(1, HIGH, &[&lines])
    };
    let mut site = Site::new();
    let statics = "static_ipaddress {\n10.0.0.2/24 dev eth0\n}\n".to_owned();
    for healthy in
        [unicast("10.0.0.1", ""), unicast("10.0.0.2", "track_src_ip"), statics + &unicast("10.0.0.2", "")]
    {
        site.write("daemon.conf", &healthy);
        site.assert_findings(site.directory.path());
    }

    let configuration = site.write("daemon.conf", &unicast("10.0.0.2 => foreign-source", ""));
    site.assert_findings(site.directory.path());
    let node = site.lab.host(1).start(Program::Vrrpd, &configuration);
    node.wait_for_log("Startup complete");
    site.assert_findings(node.directory());
}
