//! Tests of the messages and exit statuses for whole files, and helpers for the other test modules.

mod authentication;
mod block;
mod encoding;
mod fence;
mod firewall;
mod format;
mod hostile;
mod incremental;
mod limit;
mod model;
mod newer_syntax;
mod process;
mod ranks;
mod reference;
mod repeated;
mod routing;
mod takeover;
mod vanished;

use std::path::Path;
use std::time::Duration;

use vrrpd_host::{
    AgentError, AgentMetadata, BadProgram, FenceMetadata, Host, IprouteDirs, Kind, Link, Secret,
};
use vrrpd_model::config::Authentication;
use vrrpd_model::units::IfName;

use super::read::read_from;
use super::source::Disk;
use super::*;

pub(super) const VALID: &str = "
vrrp_instance VI_1 {
    interface eth0
    virtual_router_id 51
    @@
    virtual_ipaddress {
        192.0.2.100/24
    }
}
";

pub(super) fn request(file: &Path) -> Request<'_> {
    Request {
        file,
        config_id: "node1",
        has_explicit_id: false,
        strict_includes: false,
        level: Level::Offline,
        vrrp_only: false,
        namespace: None,
    }
}

/// Writes the files to a temporary directory and reads the first one. Returns the result and the problems as
/// text.
pub(super) fn reading(files: &[(&str, &str)]) -> (Reading, String) {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in files {
        std::fs::write(directory.path().join(name), text).unwrap();
    }
    let reading = read(&request(&directory.path().join(files[0].0)));
    let root = format!("{}/", directory.path().display());
    let text: Vec<String> =
        reading.problems.iter().map(|problem| problem.to_string().replace(&root, "")).collect();
    (reading, text.join("\n"))
}

/// Returns the problems of one file and its exit status, as text.
pub(super) fn check(text: &str) -> String {
    let (reading, problems) = reading(&[("keepalived.conf", text)]);
    format!("{problems}\nexit {}", reading.exit_status())
}

#[test]
fn misspelt_keywords_get_a_suggestion() {
    insta::assert_snapshot!(check("vrrp_instance VI_1 {
    interface eth0
    virtual_routerid 51
    virtual_router_id 51
    prioritiy 100
    advert_int 1
    virtual_ipaddress {
        192.0.2.100
    }
}
"), @"
    keepalived.conf:3:5: error: unknown keyword `virtual_routerid` in vrrp_instance; did you mean `virtual_router_id`?
    keepalived.conf:5:5: error: unknown keyword `prioritiy` in vrrp_instance; did you mean `priority`?
    exit 5
    ");
}

#[test]
fn a_missing_brace_names_the_line_of_its_block() {
    insta::assert_snapshot!(check("vrrp_instance VI_1 {
    interface eth0
    virtual_router_id 51
    virtual_ipaddress {
        192.0.2.100
}
vrrp_instance VI_2 {
    interface eth0
    virtual_router_id 52
    virtual_ipaddress {
        192.0.2.101
    }
}
"), @r"
    keepalived.conf:4:5: error: the `virtual_ipaddress` block is never closed; add the missing `}`
    exit 5
    ");
    insta::assert_snapshot!(check("vrrp_instance VI_1 {
    interface eth0
    virtual_router_id 51
    virtual_ipaddress {
        192.0.2.100
    }
"), @r"
    keepalived.conf:1:1: error: the `vrrp_instance` block is never closed; add the missing `}`
    exit 5
    ");
}

#[test]
fn an_instance_is_parsed_after_an_unclosed_block() {
    for before in ["vrrp_script chk {\nscript /bin/true\n", "global_defs {\n"] {
        let (reading, _) = reading(&[("k.conf", &(before.to_owned() + &VALID.replace("@@", "")))]);
        assert_eq!(reading.model.unwrap().instances.len(), 1, "{before}");
    }
}

#[test]
fn braces_that_are_missing_or_too_many_are_one_problem_each() {
    insta::assert_snapshot!(check("vrrp_instance VI_1
    interface eth0
    virtual_router_id 51
    virtual_ipaddress
        192.0.2.100
    }
}
}
global_defs {
    router_id a {
        x y
    }
}
{
}
"), @r"
    keepalived.conf:1:1: error: `vrrp_instance` needs a block, but no `{` follows
    keepalived.conf:4:5: error: `virtual_ipaddress` needs a block, but no `{` follows
    keepalived.conf:8:1: error: unmatched `}`; remove it or add the missing `{`
    keepalived.conf:10:17: error: `router_id` does not take a block; the block is ignored
    keepalived.conf:14:1: error: unexpected `{` without a keyword; the block is ignored
    exit 5
    ");
}

#[test]
fn a_word_where_a_number_belongs() {
    insta::assert_snapshot!(check(&VALID.replace("@@", "priority high\n    advert_int 5s")), @r"
    keepalived.conf:5:14: error: invalid value for `priority`: expected 1 to 255, found `high`
    keepalived.conf:6:16: error: invalid value for `advert_int`: expected 0.01 to 255 seconds, found `5s`
    exit 5
    ");
}

#[test]
fn a_vrid_out_of_range_leaves_an_instance_that_cannot_run() {
    let text = VALID.replace("router_id 51", "router_id 256");
    insta::assert_snapshot!(check(&text), @r"
    keepalived.conf:2:15: error: vrrp_instance `VI_1` has no valid `virtual_router_id`
    keepalived.conf:4:23: error: invalid value for `virtual_router_id`: expected 1 to 255, found `256`
    exit 5
    ");
    let (reading, _) = reading(&[("k.conf", &text)]);
    assert_eq!(reading.for_start().map_err(|refusal| refusal.status), Err(2));
}

#[test]
fn virtual_server_and_bfd_blocks_are_validated() {
    let text = "bfd_instance b {
    neighbor_ip 192.0.2.9
    max_hop 3
}
virtual_server 192.0.2.100 80 {
    protocol TCP
    lb_kind DR
    quorum 3
    real_server 192.0.2.1 81 {
        HTTP_GET {
            url {
                status_code 2000
            }
        }
        BFD_CHECK {
            name bb
        }
    }
}
";
    insta::assert_snapshot!(check(text), @r"
    keepalived.conf:3:5: error: unknown keyword `max_hop` in bfd_instance; did you mean `max_hops`?
    keepalived.conf:5:1: error: `virtual_server` has no `lb_algo`; wlc is used
    keepalived.conf:8:5: error: `quorum` exceeds the total weight of the real servers; 1 is used
    keepalived.conf:9:5: error: `real_server` port differs from the virtual server's, which only NAT supports; the virtual server's port is used
    keepalived.conf:10:9: error: `HTTP_GET` has no valid `url` and is ignored
    keepalived.conf:11:13: error: `url` has no `path` and is ignored
    keepalived.conf:12:29: error: invalid value for `status_code`: expected a status code from 100 to 599, or a range of them, found `2000`
    keepalived.conf:16:18: error: bfd_instance `bb` is not defined before this line
    exit 5
    ");
}

#[test]
fn virtual_servers_are_waived_when_only_vrrp_runs() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("k.conf");
    let text = VALID.replace("@@", "")
        + "virtual_server 192.0.2.100 80 {\nreal_server 192.0.2.1 80 {\nBFD_CHECK {\n}\n}\n}\n";
    std::fs::write(&file, text).unwrap();
    let count = |vrrp_only| {
        let problems = read(&Request { vrrp_only, ..request(&file) }).problems;
        problems.iter().filter(|problem| problem.to_string().contains("BFD_CHECK")).count()
    };
    assert_eq!((count(false), count(true)), (1, 0));
}

#[test]
fn failed_includes_are_reported_in_file_order() {
    let main = "include none.conf\n@node1 include a.conf\nincludem *.none\nincludea none.conf\nbogus 1\n";
    let files = [("k.conf", main), ("a.conf", "global_defs {\n  bogus 2\n}\n")];
    let (reading, problems) = reading(&files);
    insta::assert_snapshot!(problems, @r"
    k.conf:1:1: warning: cannot include `none.conf`: no such file
    a.conf:2:3: error: unknown keyword `bogus` in global_defs
    k.conf:3:1: warning: no file matches the include pattern `*.none`
    k.conf:4:1: error: cannot include `none.conf`: no such file
    k.conf:5:1: error: unknown keyword `bogus` in the top level
    ");
    assert_eq!(reading.exit_status(), 6);
    assert_eq!(reading.clone().for_start().map_err(|refusal| refusal.status), Err(6));
    assert!(reading.for_reload().is_err());
}

#[test]
fn a_main_file_that_cannot_be_read_fails_with_4_and_does_not_start() {
    for file in ["/nowhere/at/all.conf", "/dev/null", "/tmp", "/nowhere/*.conf"] {
        let reading = read(&request(Path::new(file)));
        assert_eq!((reading.exit_status(), reading.model.is_none()), (4, true), "{file}");
        assert_eq!(reading.for_start().map_err(|refusal| refusal.status), Err(6), "{file}");
    }
    let missing = read(&request(Path::new("/nowhere/k.conf")));
    let text = missing.problems[0].to_string();
    assert_eq!(text, "/nowhere/k.conf: error: cannot read the configuration: no such file");
}

#[test]
fn an_executable_main_file_is_read_with_a_warning_but_an_executable_include_is_not() {
    let directory = tempfile::tempdir().unwrap();
    let main = directory.path().join("k.conf");
    let text = VALID.replace("@@", "") + "include hook.sh\n";
    for (path, text) in [(&main, text.as_str()), (&directory.path().join("hook.sh"), "exit 0\n")] {
        std::fs::write(path, text).unwrap();
        std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o700)).unwrap();
    }
    let reading = read(&request(&main));
    let found: Vec<_> = reading.problems.iter().map(|problem| (problem.code, problem.severity)).collect();
    assert_eq!(found, [("remark", Severity::Warning), ("include-unread", Severity::Warning)]);
    assert_eq!(reading.exit_status(), 0);
    assert_eq!(reading.clone().for_start().unwrap().instances.len(), 1);
    assert!(reading.for_reload().is_ok());
    let by_pattern = read(&request(&directory.path().join("*.conf")));
    assert_eq!(by_pattern.exit_status(), 4);
}

#[test]
fn a_file_that_includes_itself_is_one_problem() {
    let (reading, problems) = reading(&[("k.conf", "include k.conf\n")]);
    assert_eq!(problems, "k.conf:1:1: error: `k.conf` includes itself; the recursive include is ignored");
    assert_eq!(reading.exit_status(), 5);
}

#[test]
fn the_files_that_a_pattern_matches_are_not_nested_in_each_other() {
    let names: Vec<String> = (0..300).map(|number| format!("{number:03}.part")).collect();
    let mut files = vec![("k.conf", "include *.part\n"), ("y.part", "$X=1\n")];
    files.extend(names.iter().map(|name| (name.as_str(), "include y.part\n~SEQ(i,2) $Y=1\n")));
    let instance = VALID.replace("@@", "");
    files.push(("z.part", &instance));
    let (reading, problems) = reading(&files);
    assert_eq!(problems, "");
    assert_eq!(reading.for_start().unwrap().instances.len(), 1);
}

#[test]
fn nested_loops_and_floods_of_errors_are_bounded() {
    let (looping, _) = reading(&[("k.conf", "~SEQ(i,1000000) ~SEQ(j,1000000) $X=1\n")]);
    assert_eq!(looping.problems[0].code, "too-many-lines");
    let flood = "{ bogus 1\n".repeat(50_000) + "vrrp_script {\n";
    let (flooded, _) = reading(&[("k.conf", &flood)]);
    assert!(flooded.problems.len() < 10_010);
}

#[test]
fn positions_survive_conditions_definitions_and_loops() {
    let inner = "@node1 priority 300\n    $P=priority\n    ~SEQ(i,256,257) $P $i\n    $M=\\\n  state FOO\\\n  state BAR\n  $M";
    insta::assert_snapshot!(check(&VALID.replace("@@", inner)), @r"
    keepalived.conf:5:21: error: invalid value for `priority`: expected 1 to 255, found `300`
    keepalived.conf:7:24: error: invalid value for `priority`: expected 1 to 255, found `256`
    keepalived.conf:7:24: error: invalid value for `priority`: expected 1 to 255, found `257`
    keepalived.conf:11:3: error: invalid value for `state`: expected MASTER or BACKUP, found `FOO`; BACKUP is used
    keepalived.conf:11:3: error: invalid value for `state`: expected MASTER or BACKUP, found `BAR`; BACKUP is used
    exit 5
    ");
}

#[test]
fn an_open_quote_or_brace_makes_a_reload_unusable_but_not_a_start() {
    for inner in ["notify \"/x", "authentication {", "}"] {
        let (reading, problems) = reading(&[("k.conf", &VALID.replace("@@", inner))]);
        assert!(reading.for_reload().is_err(), "{problems}");
    }
    let (reading, _) = reading(&[("k.conf", &VALID.replace("@@", "bogus 1"))]);
    assert!(reading.clone().for_reload().is_ok());
    assert!(reading.for_start().is_ok());
}

#[test]
fn any_error_is_fatal_with_reload_check_config() {
    let text = "global_defs {\n  reload_check_config\n}\n".to_owned() + &VALID.replace("@@", "bogus 1");
    let (reading, _) = reading(&[("k.conf", &text)]);
    assert_eq!(reading.for_start().map_err(|refusal| refusal.status), Err(2));
}

#[test]
fn the_password_never_shows() {
    let inner = "authentication {\nauth_type PASS\nauth_pass \"sec ret and more\"\n}";
    let (reading, problems) = reading(&[("k.conf", &VALID.replace("@@", inner))]);
    assert!(!problems.contains("ret") && problems.contains("longer than 8 characters"), "{problems}");
    let authentication = &reading.model.unwrap().instances[0].authentication;
    let Authentication::Pass(password) = authentication else { panic!("{authentication:?}") };
    assert_eq!(password.wire_bytes(), b"sec ret ");
}

#[test]
fn an_unrendered_template_fails_the_check() {
    let text = VALID.replace("@@", "");
    let entry = text.replace("192.0.2.100/24", "{% for vip in vips %}\n192.0.2.100/24\n{% endfor %}");
    let notify_script = format!("global_defs {{\nstartup_script /bin/true\n{{% endif %}}\n}}\n{text}");
    for text in [entry, notify_script] {
        let (reading, problems) = reading(&[("k.conf", &text)]);
        assert_eq!(reading.exit_status(), 5, "{text}{problems}");
    }
}

#[test]
fn two_instances_of_one_vrid_on_a_link_are_in_conflict() {
    let text = VALID.replace("@@", "") + &VALID.replace("VI_1", "VI_2").replace("@@", "");
    insta::assert_snapshot!(check(&text), @r"
    keepalived.conf:11:15: error: vrrp_instance `VI_2` has the same virtual_router_id 51 as `VI_1` on the same link
    exit 5
    ");
}

/// A fake host with one interface, a macvlan and an ipvlan on top of it, one user and a few programs.
struct FakeHost;

impl Host for FakeHost {
    fn link(&self, name: &IfName) -> Option<Link> {
        let plain = Link { loopback: false, multicast: true, mtu: 1500, kind: Kind::Other, base: None };
        match name.as_str() {
            "eth0" => Some(plain),
            "mac0" => Some(Link { kind: Kind::PrivateMacvlan, base: IfName::new("eth0"), ..plain }),
            "ip0" => Some(Link { kind: Kind::L2Ipvlan, base: IfName::new("eth0"), ..plain }),
            _ => None,
        }
    }
    fn enter(&self, namespace: &str) -> bool {
        namespace == "there"
    }
    fn account(&self, user: &str, _: Option<&str>) -> bool {
        user == "root"
    }
    fn program(&self, name: &str) -> Result<(), BadProgram> {
        if ["/bin/check", "/usr/bin/systemctl", "/usr/sbin/fence_small"].contains(&name) {
            Ok(())
        } else {
            Err(BadProgram::Missing)
        }
    }
    fn iproute_number(&self, _: &IprouteDirs, file: &'static str, name: &str) -> Option<u32> {
        ((file, name) == ("rt_tables", "blue")).then_some(100)
    }
    fn resolves(&self, host: &str) -> bool {
        host == "mail.example"
    }
    fn ip_protocol(&self, name: &str) -> Option<u8> {
        (name == "tcp").then_some(6)
    }
    fn is_directory(&self, path: &Path) -> bool {
        path == Path::new("/run")
    }
    fn secret(&self, path: &Path) -> Secret {
        let bytes = (path == Path::new("/key")).then(|| vec![7; 32]);
        Secret { bytes, exposed: path == Path::new("/open_key") }
    }
    fn uptime(&self) -> Option<Duration> {
        Some(Duration::from_secs(30))
    }
    fn agent_metadata(&self, _: &Path) -> Result<AgentMetadata, AgentError> {
        let device = vec!["device".to_owned()];
        let start = Some(Duration::from_secs(7));
        Ok(AgentMetadata {
            params: Some(device.clone()),
            required: device,
            start,
            ..AgentMetadata::default()
        })
    }
    fn fence_metadata(&self, _: &Path) -> Result<Option<FenceMetadata>, AgentError> {
        let list = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let params = list(&["action", "ip", "ipaddr", "plug"]);
        let required = vec![list(&["ip", "ipaddr"])];
        Ok(Some(FenceMetadata { params, required, actions: list(&["off", "status"]) }))
    }
    fn units(&self) -> Option<Vec<String>> {
        Some(["nginx.service", "db.service"].map(str::to_owned).into())
    }
    fn unit_timeouts(&self, unit: &str) -> vrrpd_host::UnitTimeouts {
        match unit {
            "db.service" => vrrpd_host::UnitTimeouts { start: Duration::MAX, stop: Duration::from_secs(5) },
            _ => vrrpd_host::UnitTimeouts::default(),
        }
    }
    fn names_in(&self, directory: &Path) -> Vec<String> {
        match directory.to_str() {
            Some("/bin") => vec!["check".to_owned()],
            Some("/usr/sbin") => vec!["fence_small".to_owned()],
            _ => Vec::new(),
        }
    }
}

pub(super) fn on_fake_host(text: &str) -> (Reading, String) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    let reading = read_from(&Disk, &Request { level: Level::Host, ..request(file.path()) }, &FakeHost);
    let name = file.path().display().to_string();
    let text: Vec<String> = reading.problems.iter().map(|p| p.to_string().replace(&name, "k.conf")).collect();
    (reading, text.join("\n"))
}

#[test]
fn an_instance_whose_vips_were_all_rejected_is_listed() {
    for (lines, is_listed) in [
        ("virtual_ipaddress {\n192.0.2.100/24 label eth0:web-frontend\n}", true),
        ("virtual_ipaddress {\n192.0.2.300/24\n}", true),
        ("virtual_ipadress {\n192.0.2.100/24\n}", true),
        ("virtual_ipaddress_excluded {\n192.0.2\n}", true),
        ("virtual_ipaddress {\n192.0.2.300/24\n192.0.2.100/24\n}", false),
        ("virtual_ipaddress {\n}", false),
        ("priorty 5", false),
    ] {
        let text = format!("vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\n{lines}\n}}\n");
        let model = on_fake_host(&text).0.for_start().unwrap();
        assert_eq!(model.instances_with_rejected_vips.contains("web"), is_listed, "{lines}");
    }
}

#[test]
fn a_missing_interface_is_fatal_without_dynamic_interfaces() {
    let text = VALID.replace("eth0", "eth7").replace("@@", "");
    let (reading, problems) = on_fake_host(&text);
    insta::assert_snapshot!(problems, @"k.conf:3:15: error: interface `eth7` does not exist");
    assert_eq!((reading.exit_status(), reading.for_start().map_err(|refusal| refusal.status)), (5, Err(2)));
    let (reading, problems) = on_fake_host(&("global_defs {\ndynamic_interfaces\n}\n".to_owned() + &text));
    assert_eq!((problems.as_str(), reading.exit_status()), ("", 0));
}

#[test]
fn scripts_that_cannot_run_are_left_out_with_their_uses() {
    let scripts = "vrrp_script gone {\nscript /gone\n}\nvrrp_script who {\nscript /bin/check\nuser who\n}\n";
    let inner =
        "track_script {\ngone\nwho\n}\nnotify /gone\nnotify_master /bin/check who\nnotify_stop /bin/check";
    let (reading, problems) = on_fake_host(&(scripts.to_owned() + &VALID.replace("@@", inner)));
    insta::assert_snapshot!(problems, @r"
    k.conf:1:1: error: script `/gone` does not exist; it is disabled
    k.conf:6:6: error: `user` names user `who`, which does not exist; the script is disabled
    k.conf:14:1: error: vrrp_script `who` is not defined before this line
    k.conf:16:8: warning: script `/gone` does not exist; it is disabled
    k.conf:17:15: warning: script `/bin/check` runs as user `who`, which does not exist; it is disabled
    k.conf:18:13: warning: scripts are configured without `enable_script_security`; add both `script_user USER` and `enable_script_security` at the top of `global_defs`. Commands such as `killall -0` and `systemctl start` need the user `root`
    ");
    assert_eq!(reading.exit_status(), 6);
    let made = reading.for_start().unwrap();
    assert!(made.scripts.is_empty() && made.instances[0].track_scripts.is_empty());
    assert!(made.instances[0].notify.every.is_none() && made.instances[0].notify.stop.is_some());
}

pub(super) fn reading_offline(text: &str) -> (Reading, String) {
    reading(&[("k.conf", text)])
}

#[test]
fn every_table_names_a_keyword_once() {
    let all = keywords();
    let names: std::collections::HashSet<(&str, &str)> =
        all.iter().map(|row| (row.block, row.name)).collect();
    assert_eq!(names.len(), all.len());
}

#[test]
fn an_invalid_notify_wait_is_reported_with_its_range_and_gets_the_default() {
    let valid = [("0", 0), ("0.5", 500), ("60", 60_000)];
    let invalid = [("61", 1_000), ("-1", 1_000), ("5s", 1_000)];
    for (cases, is_reported) in [(valid, false), (invalid, true)] {
        for (value, milliseconds) in cases {
            let text = format!("global_defs {{\nnotify_wait {value}\n}}{}", VALID.replace("@@", ""));
            let (reading, problems) = reading(&[("keepalived.conf", &text)]);
            assert_eq!(problems.contains("0 to 60 seconds"), is_reported, "{value}: {problems}");
            assert_eq!(
                reading.model.unwrap().global.notify_wait,
                Duration::from_millis(milliseconds),
                "{value}"
            );
        }
    }
}
