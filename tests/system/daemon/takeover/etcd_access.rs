//! Logins, quotas and host names against a real etcd.

use std::fs;
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use serde_json::json;
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::cluster::ADDRESS;
use crate::harness::etcd_server::{Etcd, URL, from_debian, installed};
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const TIMEOUT: Duration = Duration::from_secs(45);
/// Observation time, longer than a node keeps its VIP without renewing a lease with `ttl 8`.
const EXPIRY: Duration = Duration::from_secs(7);

fn configuration(priority: u8, lease: &str) -> String {
    format!(
        "vrrp_instance web {{\n interface eth0\n state BACKUP\n nopreempt\n virtual_router_id 51\n priority {priority}\n \
         virtual_ipaddress {{\n  {ADDRESS}\n }}\n}}\nvrrp_takeover web {{\n lease {{\n  ttl 8\n  on_store_loss release\n\
         {lease}\n }}\n}}\n"
    )
}

/// Writes the password file as a Windows editor saves it, and returns the lines of a `lease` that uses it.
fn write_password(files: &TempDir, password: &str) -> String {
    let (new, path) = (files.path().join("new"), files.path().join("password"));
    fs::write(&new, format!("\u{feff}{password}\r\n")).unwrap();
    fs::set_permissions(&new, fs::Permissions::from_mode(0o600)).unwrap();
    fs::rename(new, &path).unwrap();
    format!("etcd {URL}\nuser vrrpd\npassword_file {}", path.display())
}

fn openssl(files: &TempDir, arguments: &str) {
    let mut command = Command::new("openssl");
    let status = command.args(arguments.split(' ')).current_dir(files).stderr(Stdio::null()).status();
    assert!(status.expect("openssl is installed").success(), "{arguments}");
}

fn succeeds(node: &Node, command: &[&str]) {
    let (status, output) = run_command(node, command);
    assert_eq!(status, Some(0), "{output}");
}

fn wait_for_check(lab: &Lab, node: &Node, status: i32, text: &str) {
    lab.wait(TIMEOUT, &format!("`status --check` exits with {status} and prints `{text}`"), || {
        let (actual, output) = run_command(node, &["status", "--check"]);
        actual == Some(status) && output.contains(text)
    });
}

fn keeps_lease_through_authentication_changes(binary: &Path, has_jwt: bool) {
    let (lab, files) = (Lab::new(3), TempDir::new().unwrap());
    let mut tokens = "simple".to_owned();
    if has_jwt {
        fs::write(files.path().join("jwt"), "the key that signs the tokens").unwrap();
        tokens = format!("jwt,sign-method=HS256,ttl=3s,priv-key={}/jwt", files.path().display());
    }
    let etcd = Etcd::start(&lab, binary, &["--auth-token", &tokens, "--auth-token-ttl", "2"]);
    let node = lab.host(1).start(Program::Subject, &configuration(150, &write_password(&files, "first")));
    lab.wait(TIMEOUT, "the node holds the VIP", || node.has_address(ADDRESS));
    let lease = etcd.lease();
    let keeps_vip = |step: &str| lab.assert_holds(EXPIRY, step, || node.has_address(ADDRESS));

    etcd.enable_auth("first");
    keeps_vip("after `auth enable`");
    write_password(&files, "second");
    let (status, output) = run_command(&node, &["upgrade"]);
    assert!(status == Some(1) && output.contains("would lose the lease"), "{output}");
    keeps_vip("with a password file that is ahead of etcd");
    lab.wait(TIMEOUT, "the rejection is logged", || node.count_log("rejected the login of user vrrpd") > 0);
    let warns = || run_command(&node, &["status"]).1.contains("only with the previous");
    lab.wait(TIMEOUT, "the status has a warning", warns);
    etcd.post("auth/user/changepw", &json!({"name": "vrrpd", "password": "second"}));
    keeps_vip("after the password has changed");
    lab.wait(TIMEOUT, "the warning ends", || !warns());
    succeeds(&node, &["upgrade"]);
    keeps_vip("after an upgrade");
    assert_eq!((etcd.lease(), node.host().count_removals(ADDRESS)), (lease, 0));
}

#[test]
fn expiring_jwt_tokens_never_cost_the_lease() {
    keeps_lease_through_authentication_changes(&installed(), true);
}

/// Tests with etcd 3.5.
mod debian_13 {
    use super::*;

    #[test]
    fn expiring_jwt_tokens_never_cost_the_lease() {
        keeps_lease_through_authentication_changes(&from_debian("trixie"), true);
    }

    #[test]
    fn simple_tokens_never_cost_the_lease() {
        keeps_lease_through_authentication_changes(&from_debian("trixie"), false);
    }

    #[test]
    fn a_rejected_login_a_read_only_role_and_a_full_etcd_are_reported_until_they_are_fixed() {
        reports_access_problems(&from_debian("trixie"));
    }
}

/// Tests with the newest etcd. CI leaves them out, because that version changes without a commit.
mod debian_unstable {
    use super::*;

    #[test]
    fn expiring_jwt_tokens_never_cost_the_lease() {
        keeps_lease_through_authentication_changes(&from_debian("sid"), true);
    }

    #[test]
    fn simple_tokens_never_cost_the_lease() {
        keeps_lease_through_authentication_changes(&from_debian("sid"), false);
    }

    #[test]
    fn a_rejected_login_a_read_only_role_and_a_full_etcd_are_reported_until_they_are_fixed() {
        reports_access_problems(&from_debian("sid"));
    }
}

fn reports_access_problems(binary: &Path) {
    let (lab, files) = (Lab::new(3), TempDir::new().unwrap());
    let etcd = Etcd::start(&lab, binary, &[]);
    etcd.enable_auth("right");
    etcd.permit("READ");
    let lease = write_password(&files, "wrong");
    let first = lab.host(1).start(Program::Subject, &configuration(150, &lease));
    wait_for_check(&lab, &first, 2, "rejected the login of user vrrpd");
    write_password(&files, "right");
    wait_for_check(&lab, &first, 2, "needs readwrite permission");
    etcd.permit("READWRITE");
    wait_for_check(&lab, &first, 0, "1 master");

    let member = etcd.post("maintenance/status", &json!({}))["header"]["member_id"].clone();
    let alarm = |action| {
        etcd.post("maintenance/alarm", &json!({"action": action, "memberID": member, "alarm": "NOSPACE"}))
    };
    alarm("ACTIVATE");
    let second = lab.host(2).start(Program::Subject, &configuration(100, &lease));
    for command in [&["switchover", "web"][..], &["maintenance", "on", "web"]] {
        let (status, output) = run_command(&first, command);
        assert!(status == Some(1) && output.contains("NOSPACE"), "{output}");
    }
    for node in [&first, &second] {
        wait_for_check(&lab, node, 1, "NOSPACE");
    }
    assert_eq!(first.host().count_removals(ADDRESS), 0);

    alarm("DEACTIVATE");
    for node in [&first, &second] {
        wait_for_check(&lab, node, 0, "OK");
    }
    succeeds(&first, &["switchover", "web"]);
    lab.wait(TIMEOUT, "node 2 holds the VIP", || second.has_address(ADDRESS));
}

#[test]
fn a_host_name_follows_a_new_address_and_a_resolver_outage_does_not_cost_the_lease() {
    let (lab, files) = (Lab::new(3), TempDir::new().unwrap());
    let path = |name: &str| files.path().join(name).display().to_string();
    openssl(
        &files,
        "req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /O=lab -addext subjectAltName=DNS:etcd.test",
    );
    let certificate = fs::read_to_string(path("cert")).unwrap();
    fs::write(path("ca"), format!("\u{feff}{}", certificate.trim_end().replace('\n', "\r\n"))).unwrap();
    let urls = format!("{URL},https://0.0.0.0:2479");
    let (cert, key) = (path("cert"), path("key"));
    let etcd = Etcd::start(
        &lab,
        &installed(),
        &["--listen-client-urls", &urls, "--cert-file", &cert, "--key-file", &key],
    );
    lab.host(3).ip("address add 10.0.0.31/24 dev eth0");
    lab.host(3).ip("address add 10.0.0.32/24 dev eth0");

    // The daemon has its own hosts file, and a name server that never responds.
    let _name_server = lab.host(2).namespace().inside(|| UdpSocket::bind("10.0.0.2:53").unwrap());
    let write = |name: &str, text: &str| {
        fs::write(path(name), text).unwrap();
        fs::set_permissions(path(name), fs::Permissions::from_mode(0o644)).unwrap();
    };
    write("resolv.conf", "nameserver 10.0.0.2\noptions timeout:5 attempts:1\n");
    write("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n");
    write("host.conf", "multi on\n");
    write("hosts", "10.0.0.2 etcd.test\n10.0.0.31 etcd.test\n");
    let mounts = r#"for f in hosts host.conf resolv.conf nsswitch.conf; do mount --bind "$0/$f" /etc/$f || exit; done; exec "$@""#;
    let lease = format!("etcd https://etcd.test:2479\nca_file {}", path("ca"));
    let wrapper = ["unshare", "--mount", "sh", "-c", mounts, &path("")];
    let node = lab.host(1).start_wrapped(&wrapper, Program::Subject, &configuration(150, &lease));
    lab.wait(TIMEOUT, "the node holds the VIP", || node.has_address(ADDRESS));
    let held = etcd.lease();
    let keeps_vip = |step: &str| lab.assert_holds(EXPIRY, step, || node.has_address(ADDRESS));

    write("hosts", "10.0.0.32 etcd.test\n");
    lab.host(3).ip("address del 10.0.0.31/24 dev eth0");
    keeps_vip("after etcd has moved");

    write("hosts", "");
    kill(node.worker().unwrap(), Signal::SIGKILL).unwrap();
    keeps_vip("with a new worker and no resolver");
    // A change of the `lease` settings starts a new etcd client process.
    node.write_configuration(&configuration(150, &lease.replace(&path("ca"), &cert)));
    succeeds(&node, &["reload"]);
    succeeds(&node, &["upgrade"]);
    keeps_vip("after a reload and an upgrade with no resolver");
    lab.wait(TIMEOUT, "the outage is logged", || {
        node.count_log("Cannot resolve the etcd host etcd.test") > 0
    });
    assert_eq!((etcd.lease(), node.host().count_removals(ADDRESS)), (held, 0));
}
