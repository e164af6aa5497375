//! Tests of real server overrides and their file.

use std::fs;
use std::path::Path;
use std::time::Duration;

use vrrpd_config::{Request, read};
use vrrpd_proto::balancer::OverrideKind;

use super::*;

fn model(text: &str) -> Model {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("k.conf");
    fs::write(&file, text).unwrap();
    let request = Request::offline(&file);
    read(&request).for_start().unwrap()
}

fn server(address: &str, protocol: &str, reals: &[&str]) -> String {
    let reals: String = reals.iter().map(|real| format!("real_server {real} 80 {{\n}}\n")).collect();
    format!("virtual_server {address} {{\nprotocol {protocol}\nlb_algo rr\nlb_kind NAT\n{reals}}}\n")
}

const NOW: Instant = Instant::from_nanos(1_000_000_000_000);
const SERVER: &str = "10.0.0.100:80/tcp";

fn drained(real: &str, until: Option<Instant>) -> RealServerOverride {
    RealServerOverride {
        server: SERVER.to_owned(),
        real: real.to_owned(),
        task: OverrideKind::Drain,
        by: "alice".to_owned(),
        reason: None,
        since: NOW,
        until,
    }
}

fn file(directory: &Path) -> Option<RunFile> {
    RunFile::beside(&directory.join("vrrp.pid"), "servers")
}

#[test]
fn overrides_outlive_the_daemon_and_a_damaged_file_is_ignored() {
    let directory = tempfile::tempdir_in("/dev/shm").unwrap();
    let mut overrides = ServerOverrides::load(file(directory.path()));
    let hour = Some(NOW + Duration::from_secs(3600));
    for (real, until) in [("10.0.0.5:80", None), ("10.0.0.6:80", hour)] {
        overrides.set(NOW, (SERVER, real), Some(drained(real, until))).unwrap();
    }
    let mut next = ServerOverrides::load(file(directory.path()));
    assert_eq!(next.all(), overrides.all());
    assert_eq!(next.all().len(), 2);
    // A write drops the overrides that have expired.
    let later = NOW + Duration::from_secs(7200);
    next.set(later, (SERVER, "10.0.0.7:80"), None).unwrap();
    assert_eq!(next.all(), [drained("10.0.0.5:80", None)]);
    fs::write(directory.path().join("vrrp.pid.servers"), "{\"orders\":[{").unwrap();
    assert_eq!(ServerOverrides::load(file(directory.path())).all(), []);
    next.set(later, (SERVER, "10.0.0.5:80"), None).unwrap();
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0, "the empty file is removed");
    drop(directory);
    let unwritten = next.set(NOW, (SERVER, "10.0.0.5:80"), Some(drained("10.0.0.5:80", None)));
    assert!(matches!(unwritten, Err(OverrideError::WriteFailed(_))));
    assert_eq!(next.all(), [], "nothing was changed");
}

#[test]
fn removing_a_server_drops_its_override() {
    let directory = tempfile::tempdir_in("/dev/shm").unwrap();
    let mut overrides = ServerOverrides::load(file(directory.path()));
    for real in ["10.0.0.5:80", "10.0.0.6:80"] {
        overrides.set(NOW, (SERVER, real), Some(drained(real, None))).unwrap();
    }
    let both = model(&server("10.0.0.100 80", "TCP", &["10.0.0.5", "10.0.0.6"]));
    assert!(!overrides.retain_configured(&both));
    assert!(overrides.retain_configured(&model(&server("10.0.0.100 80", "TCP", &["10.0.0.6"]))));
    assert_eq!(ServerOverrides::load(file(directory.path())).all(), [drained("10.0.0.6:80", None)]);
}

#[test]
fn names_are_found_and_wrong_ones_get_a_hint() {
    let reals = ["10.0.0.5", "10.0.0.6"];
    let text = server("10.0.0.100 80", "TCP", &reals)
        + &server("10.0.0.100 80", "UDP", &reals)
        + &server("fwmark 3", "TCP", &reals);
    let model = model(&text);
    let resolve = |server, real| ServerOverrides::resolve(&model, server, real);
    let found = Ok((SERVER.to_owned(), "10.0.0.5:80".to_owned()));
    assert_eq!(resolve(SERVER, "10.0.0.5:80"), found);
    assert!(resolve("fwmark:3", "10.0.0.6:80").is_ok());
    let hint = |name: &str| Some(name.to_owned());
    for (server, real, message, suggestion) in [
        ("fwmark:4", "10.0.0.5:80", "unknown virtual server \"fwmark:4\"", hint("fwmark:3")),
        ("fwmark:3", "10.0.0.7:80", "unknown real server \"10.0.0.7:80\" in fwmark:3", hint("10.0.0.5:80")),
        (
            "10.0.0.100:80",
            "10.0.0.5:80",
            "virtual server \"10.0.0.100:80\" is ambiguous: use 10.0.0.100:80/tcp or 10.0.0.100:80/udp",
            None,
        ),
    ] {
        assert_eq!(resolve(server, real), Err(OverrideError::Unknown(message.to_owned(), suggestion)));
    }
}

#[test]
fn a_fwmark_used_by_both_families_accepts_the_real_servers_of_either() {
    let ipv4 = server("fwmark 5", "TCP\nip_family inet", &["10.0.0.5"]);
    let model = model(&(ipv4 + &server("fwmark 5", "TCP\nip_family inet6", &["fd00::5"])));
    let directory = tempfile::tempdir_in("/dev/shm").unwrap();
    let mut overrides = ServerOverrides::load(file(directory.path()));
    for real in ["10.0.0.5:80", "[fd00::5]:80"] {
        let (server, found) = ServerOverrides::resolve(&model, "fwmark:5", real).unwrap();
        assert_eq!(found, real);
        let entry = RealServerOverride { server: server.clone(), ..drained(real, None) };
        overrides.set(NOW, (&server, real), Some(entry)).unwrap();
    }
    assert!(!overrides.retain_configured(&model));
}

#[test]
fn an_override_follows_its_virtual_server_into_and_out_of_a_group() {
    let plain = |address: &str| server(address, "TCP", &["10.0.0.5"]);
    let group = |name: &str| {
        format!("virtual_server_group {name} {{\n10.0.0.100-101 80\n}}\n") + &plain(&format!("group {name}"))
    };
    let directory = tempfile::tempdir_in("/dev/shm").unwrap();
    let mut overrides = ServerOverrides::load(file(directory.path()));
    overrides.set(NOW, (SERVER, "10.0.0.5:80"), Some(drained("10.0.0.5:80", None))).unwrap();
    let mut old = model(&plain("10.0.0.100 80"));
    for (text, expected) in [
        (group("web"), "group:web"),
        (group("www"), "group:www"),
        (plain("10.0.0.100 80") + &server("10.0.0.100 80", "UDP", &["10.0.0.5"]), SERVER),
        (plain("10.0.0.100 81"), ""),
    ] {
        let new = model(&text);
        overrides.follow_renames(&old, &new);
        overrides.retain_configured(&new);
        let saved = ServerOverrides::load(file(directory.path()));
        assert_eq!(saved.all().iter().map(|entry| entry.server.as_str()).collect::<String>(), expected);
        old = new;
    }
}
