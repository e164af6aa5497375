//! The options of `client_probe` in a running daemon.

use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use super::client_probes::wait_for_status;
use super::server::{Server, UNHEALTHY};
use super::site::Site;
use crate::harness::cli::run_command;
use crate::harness::node::Host;

const PROBE: &str = "client_probe http://10.0.0.100/health";

/// An HTTPS server with a self-signed certificate for `a.example`.
struct TlsServer {
    process: Child,
    _directory: TempDir,
}

impl TlsServer {
    fn start(host: &Host) -> Self {
        let directory = TempDir::new().unwrap();
        let openssl = |arguments: &str| {
            let mut command = Command::new("openssl");
            command.args(arguments.split(' ')).current_dir(&directory);
            command.stdout(Stdio::null()).stderr(Stdio::null());
            host.namespace().inside(|| command.spawn()).expect("openssl is installed")
        };

        let mut create =
            openssl("req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=a.example");
        assert!(create.wait().unwrap().success());
        let process = openssl("s_server -accept 0.0.0.0:443 -www -cert cert -key key");
        Self { process, _directory: directory }
    }
}

impl Drop for TlsServer {
    fn drop(&mut self) {
        let _status = self.process.kill().and_then(|()| self.process.wait());
    }
}

#[test]
fn host_must_match_the_certificate_even_without_ca_file() {
    let site = Site::new(2);
    let _server = TlsServer::start(&site.lab.host(1));
    let configuration = |number, host: &str| {
        site.configuration(number, "", &format!("client_probe https://10.0.0.100/ host {host} fall 1"))
    };
    let [_master, backup] = [1, 2].map(|number| site.start(number, &configuration(number, "a.example")));
    wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");

    backup.write_configuration(&configuration(2, "b.example"));
    assert_eq!(run_command(&backup, &["reload"]).0, Some(0));
    wait_for_status(&site, &backup, "the certificate is not valid for b.example but for CN=a.example");
}

#[test]
fn a_reload_that_changes_only_failover_is_planned_and_keeps_the_failure() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let [_master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
    server.respond_with(UNHEALTHY);
    wait_for_status(&site, &backup, "the client probe from lb2 fails");

    let with_failover = format!("{PROBE} failover");
    backup.write_configuration(&site.unpolled_configuration(2, "", &with_failover));
    let (status, output) = run_command(&backup, &["reload"]);
    assert!(status != Some(0) && output.contains("`failover` is ignored"), "{output}");

    for line in [&with_failover, PROBE] {
        backup.write_configuration(&site.configuration(2, "", line));
        let plan = run_command(&backup, &["reload", "--dry-run"]).1;
        assert!(plan.contains("client_probe"), "{line}: {plan}");
        assert_eq!(run_command(&backup, &["reload"]).0, Some(0), "{line}");
        assert_eq!(run_command(&backup, &["status", "--check"]).0, Some(2), "{line}");
    }
}
