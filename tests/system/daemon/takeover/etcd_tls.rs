//! A lease from a real etcd with a server certificate, client certificates and user authentication.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;
use vrrpd_test_support::sandbox;

use crate::harness::cluster::ADDRESS;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(30);

/// One vrrpd node, and a secured etcd on node 2.
struct TlsSetup {
    node: Node,
    etcd: Child,
    files: TempDir,
    lab: Lab,
}

impl TlsSetup {
    /// Starts both. `ca` names the node's `ca_file`. The node's trust store has the authority of etcd's certificate.
    fn new(ca: Option<&str>) -> Self {
        let lab = Lab::new(2);
        let files = sandbox::directory();
        for authority in ["ca", "other"] {
            openssl(
                files.path(),
                &format!(
                    "req -x509 -newkey rsa:2048 -nodes -keyout {authority}.key -out {authority} -subj /CN={authority}"
                ),
            );
        }
        certify(files.path(), "server", "IP:10.0.0.2");
        certify(files.path(), "node", "DNS:node");
        let password = files.path().join("password");
        fs::write(&password, "secret\n").unwrap();
        fs::set_permissions(&password, fs::Permissions::from_mode(0o600)).unwrap();
        let mut command = Command::new("etcd");
        command.current_dir(&files).args(["--name", "e", "--data-dir", "data", "--logger", "zap"]);
        command.args(["--listen-client-urls", "https://10.0.0.2:2379"]);
        command.args(["--advertise-client-urls", "https://10.0.0.2:2379"]);
        command.args([
            "--listen-peer-urls",
            "http://10.0.0.2:2380",
            "--initial-cluster",
            "e=http://10.0.0.2:2380",
        ]);
        command.args(["--initial-advertise-peer-urls", "http://10.0.0.2:2380"]);
        command.args(["--cert-file", "server", "--key-file", "server.key"]);
        // The cheapest password hashing, to spare the CPU.
        command.args(["--bcrypt-cost", "4"]);
        command.args(["--client-cert-auth", "--trusted-ca-file", "ca"]);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let etcd = lab.host(2).namespace().inside(move || command.spawn()).unwrap();
        let post = |path: &str, text: &str| post(&lab, files.path(), path, text, "");
        lab.wait(LIMIT, "etcd answers", || post("kv/range", r#"{"key":"YQ=="}"#).contains("cluster_id"));
        for (path, text) in [
            ("auth/user/add", r#"{"name":"root","password":"all"}"#),
            ("auth/role/add", r#"{"name":"root"}"#),
            ("auth/user/grant", r#"{"user":"root","role":"root"}"#),
            ("auth/user/add", r#"{"name":"vrrpd","password":"secret"}"#),
            ("auth/role/add", r#"{"name":"vrrpd"}"#),
            // The key range is the prefix `/vrrpd/`.
            (
                "auth/role/grant",
                r#"{"name":"vrrpd","perm":{"permType":"READWRITE","key":"L3ZycnBkLw==","range_end":"L3ZycnBkMA=="}}"#,
            ),
            ("auth/user/grant", r#"{"user":"vrrpd","role":"vrrpd"}"#),
            ("auth/enable", "{}"),
        ] {
            let output = post(path, text);
            assert!(output.contains("cluster_id"), "{path}: {output}");
        }
        let wrapper = ["env", &format!("SSL_CERT_FILE={}/ca", files.path().display())];
        let node = lab.host(1).start_wrapped(&wrapper, Program::Subject, &configuration(files.path(), ca));
        Self { node, etcd, files, lab }
    }

    fn assert_keeps_vip(&self, time: u64) {
        self.lab.assert_holds(Duration::from_secs(time), "the node keeps the VIP", || {
            self.node.has_address(ADDRESS)
        });
    }
}

impl Drop for TlsSetup {
    fn drop(&mut self) {
        let _ = self.etcd.kill().and_then(|()| self.etcd.wait());
    }
}

fn openssl(directory: &Path, text: &str) {
    let mut command = Command::new("openssl");
    let status = command.args(text.split(' ')).current_dir(directory).stderr(Stdio::null()).status();
    assert!(status.expect("openssl is installed").success(), "{text}");
}

/// Issues a certificate from `ca`. It has no common name, because etcd's HTTP gateway rejects client
/// certificates with one.
fn certify(directory: &Path, name: &str, alt_name: &str) {
    certify_subject(directory, name, alt_name, "/O=vrrpd");
}

fn certify_subject(directory: &Path, name: &str, alt_name: &str, subject: &str) {
    let what = format!("subjectAltName={alt_name}\nextendedKeyUsage=serverAuth,clientAuth\n");
    fs::write(directory.join("what"), what).unwrap();
    openssl(
        directory,
        &format!("req -newkey rsa:2048 -nodes -keyout {name}.new -out request -subj {subject}"),
    );
    openssl(directory, "x509 -req -in request -CA ca -CAkey ca.key -CAcreateserial -out new -extfile what");
    fs::rename(directory.join("new"), directory.join(name)).unwrap();
    fs::rename(directory.join(format!("{name}.new")), directory.join(format!("{name}.key"))).unwrap();
}

/// Sends a request to etcd and returns the response body.
fn post(lab: &Lab, files: &Path, path: &str, text: &str, token: &str) -> String {
    let mut command = Command::new("curl");
    command.args(["--silent", "--cacert", "ca", "--cert", "node", "--key", "node.key", "--data", text]);
    command.args([
        "--header",
        &format!("Authorization: {token}"),
        &format!("https://10.0.0.2:2379/v3/{path}"),
    ]);
    let answer = lab.host(2).namespace().inside(|| command.current_dir(files).output()).unwrap();
    String::from_utf8_lossy(&answer.stdout).into_owned()
}

fn configuration(files: &Path, ca: Option<&str>) -> String {
    let files = files.display();
    let ca_file = ca.map(|ca| format!("ca_file {files}/{ca}")).unwrap_or_default();
    format!(
        "vrrp_instance web {{\n interface eth0\n state BACKUP\n nopreempt\n virtual_router_id 51\n priority 150\n \
         virtual_ipaddress {{\n  {ADDRESS}\n }}\n}}\nvrrp_takeover web {{\n lease {{\n  etcd https://10.0.0.2:2379\n  \
         on_store_loss release\n  {ca_file}\n  cert_file {files}/node\n  key_file {files}/node.key\n  \
         user vrrpd\n  password_file {files}/password\n }}\n}}\n"
    )
}

#[test]
fn a_lease_works_with_client_certificates_and_users() {
    let secured = TlsSetup::new(Some("ca"));
    let TlsSetup { lab, node, files, .. } = &secured;
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(ADDRESS));

    // Changing the password invalidates all of the user's tokens.
    let root = post(lab, files.path(), "auth/authenticate", r#"{"name":"root","password":"all"}"#, "");
    let token = root.split('"').skip_while(|word| *word != "token").nth(2).unwrap().to_owned();
    let same = r#"{"name":"vrrpd","password":"secret"}"#;
    let output = post(lab, files.path(), "auth/user/changepw", same, &token);
    assert!(output.contains("cluster_id"), "{output}");
    secured.assert_keeps_vip(6);
    assert_eq!(node.count_log("etcd is unavailable"), 0, "the client logs in again within the same request");

    let started = || node.count_log("Starting store child process");
    let before = started();
    certify(files.path(), "node", "DNS:node");
    lab.wait(LIMIT, "another process reads the new certificate", || started() > before);
    secured.assert_keeps_vip(6);
    assert!(!node.log().contains("secret"));
}

#[test]
fn an_untrusted_etcd_certificate_is_rejected_and_reported() {
    let secured = TlsSetup::new(None);
    let TlsSetup { lab, node, files, .. } = &secured;
    lab.wait(LIMIT, "the node verifies etcd with its trust store", || node.has_address(ADDRESS));
    secured.assert_keeps_vip(2);
    node.write_configuration(&configuration(files.path(), Some("other")));
    node.signal(nix::sys::signal::Signal::SIGHUP);
    let is_logged = || node.count_log("TLS: certificate verification failed: ") > 0;
    lab.wait(LIMIT, "the cause is logged", is_logged);
    lab.wait(LIMIT, "the node releases the VIP", || !node.has_address(ADDRESS));
    let why = || crate::harness::cli::run_command(node, &["why", "web"]).1;
    lab.wait(LIMIT, "`why` shows the cause", || {
        why().contains("10.0.0.2:2379: TLS: certificate verification failed: ")
    });
}

#[test]
fn a_half_written_certificate_does_not_cost_the_lease() {
    let secured = TlsSetup::new(Some("ca"));
    let TlsSetup { lab, node, files, .. } = &secured;
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(ADDRESS));
    fs::File::options().write(true).open(files.path().join("node")).unwrap().set_len(500).unwrap();
    lab.wait(LIMIT, "the file is read again", || node.count_log("cannot load the certificate") > 0);
    secured.assert_keeps_vip(7);
    node.assert_logged("Using the previous etcd TLS files", 1);
}

#[test]
fn a_ca_file_that_does_not_match_etcd_does_not_cost_the_lease() {
    let secured = TlsSetup::new(Some("ca"));
    let TlsSetup { lab, node, files, .. } = &secured;
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(ADDRESS));
    // etcd reads this file only at startup.
    fs::rename(files.path().join("other"), files.path().join("ca")).unwrap();
    let warning = "Using the previous etcd TLS files: TLS: certificate verification failed";
    lab.wait(LIMIT, "the file is read again", || node.count_log(warning) > 0);
    secured.assert_keeps_vip(5);
}

#[test]
fn a_certificate_that_the_gateway_rejects_does_not_cost_the_lease() {
    let secured = TlsSetup::new(Some("ca"));
    let TlsSetup { lab, node, files, .. } = &secured;
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(ADDRESS));
    certify_subject(files.path(), "node", "DNS:node", "/CN=node");
    lab.wait(LIMIT, "the rejection is logged", || node.count_log("CommonName") > 0);
    secured.assert_keeps_vip(7);
}
