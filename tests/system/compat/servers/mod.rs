//! Runs the health checks against Debian's nginx, OpenSMTPD, NSD and chrony, on free loopback ports.
//!
//! The tests against `openssl s_server` are unit tests of the TLS check.

mod programs;

use std::time::{Duration, Instant};

use programs::{Server, free_port};
use vrrpd::config::model::TlsClient;
use vrrpd::config::model::virtual_server::{DnsType, HttpProtocol, Url};
use vrrpd_proto::balancer::{Outcome, ProbeKind, ServerProbe, Target, UrlProbe};
use vrrpd_sys::checker::{ProbeContext, run_probe};
use vrrpd_sys::script::ScriptPermissions;

const PASSED: Outcome = Outcome::Passed { weight: None };
/// Timeout for a server to start.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);

fn failed(why: &str) -> Outcome {
    Outcome::Failed(why.into())
}

async fn probe(port: u16, kind: ProbeKind) -> Outcome {
    let target = Target {
        address: [127, 0, 0, 1].into(),
        port,
        source: None,
        source_port: 0,
        interface: None,
        fwmark: 0,
        timeout: Duration::from_secs(20),
    };
    run_probe(
        &ServerProbe { target, kind },
        &ProbeContext::new(ScriptPermissions::default(), TlsClient::default()),
    )
    .await
}

/// Repeats a health check until it passes.
async fn wait_until_ready(port: u16, kind: &ProbeKind) {
    let began = Instant::now();
    loop {
        let outcome = probe(port, kind.clone()).await;
        if outcome == PASSED {
            return;
        }
        assert!(began.elapsed() < STARTUP_TIMEOUT, "{kind:?}: {outcome:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Returns the peak resident size of this process in KiB.
fn peak_memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}

fn page(host: Option<&str>, tls: bool, url: Url) -> ProbeKind {
    ProbeKind::Http(Box::new(UrlProbe {
        tls,
        virtualhost: host.map(str::to_owned),
        protocol: HttpProtocol::V1_1,
        sni: host.filter(|_| tls).map(str::to_owned),
        tls_compliant: false,
        url: Url { path: if url.path.is_empty() { "/".to_owned() } else { url.path }, ..url },
    }))
}

#[tokio::test]
async fn nginx_has_pages_virtual_hosts_and_codes() {
    let (plain, tls) = (free_port(), free_port());
    let make = "req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=a.example";
    let server = Server::new("nginx").run("openssl", make);
    let text = format!(
        "daemon off; master_process off; pid nginx.pid; error_log stderr;\nevents {{}}\nhttp {{ access_log off;\n\
         client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;\n\
         server {{ listen 127.0.0.1:{plain} default_server; return 404; }}\n\
         server {{ listen 127.0.0.1:{plain}; listen 127.0.0.1:{tls} ssl; server_name a.example;\n\
         ssl_certificate cert; ssl_certificate_key key;\n\
         location / {{ return 200 \"hello\\n\"; }} location /moved {{ return 302 /; }}\n\
         location /large {{ root .; }} }}\n}}\n"
    );
    let server = server.file("nginx.conf", &text).run("truncate", "-s 400M large");
    let _server = server.start("usr/sbin/nginx", "-p . -c nginx.conf");
    wait_until_ready(plain, &ProbeKind::Tcp).await;
    let digest = |digest: &str| Url { digest: Some(digest.to_owned()), ..Url::default() };
    let right = "b1946ac92492d2347c6235b4d2611184";
    let wrong = "00000000000000000000000000000000";
    let moved = Url { path: "/moved".to_owned(), ..Url::default() };
    let regex = Url { regex: Some("^hel+o$".to_owned()), ..Url::default() };
    for (port, kind, want) in [
        (plain, page(Some("a.example"), false, Url::default()), PASSED),
        (plain, page(None, false, Url::default()), failed("status 404, expected 200 to 299")),
        (plain, page(Some("a.example"), false, digest(right)), PASSED),
        (
            plain,
            page(Some("a.example"), false, digest(wrong)),
            failed(&format!("MD5 {right} of 6 bytes, expected {wrong}")),
        ),
        (plain, page(Some("a.example"), false, regex.clone()), PASSED),
        (plain, page(Some("a.example"), false, moved.clone()), failed("status 302, expected 200 to 299")),
        (plain, page(Some("a.example"), false, Url { status_codes: vec![(302, 302)], ..moved }), PASSED),
        (tls, page(Some("a.example"), true, regex), PASSED),
    ] {
        assert_eq!(probe(port, kind.clone()).await, want, "{kind:?}");
    }
    // A large body is searched to its end without being held in memory.
    let large = || Url { path: "/large".to_owned(), regex: Some("absent".to_owned()), ..Url::default() };
    for (port, is_tls) in [(plain, false), (tls, true)] {
        let outcome = probe(port, page(Some("a.example"), is_tls, large())).await;
        assert_eq!(outcome, failed("the response body does not match the regex"));
    }
    assert!(peak_memory() < 300 * 1024, "{} KiB", peak_memory());
    let outcome = probe(plain, page(Some("a.example"), true, Url::default())).await;
    assert!(matches!(&outcome, Outcome::Failed(why) if why.reason().starts_with("TLS: ")), "{outcome:?}");
}

#[tokio::test]
async fn opensmtpd_greets() {
    let port = free_port();
    let text = format!(
        "listen on 127.0.0.1 port {port} hostname mail.example\naction \"relay\" relay\nmatch for any action \"relay\"\n"
    );
    let server = Server::new("opensmtpd").file("smtpd.conf", &text);
    let _server = server.start_isolated("usr/sbin/smtpd", "-d -f smtpd.conf");
    wait_until_ready(port, &ProbeKind::Smtp { helo_name: None }).await;
    // An HTTP check of a mail server fails.
    let outcome = probe(port, page(None, false, Url::default())).await;
    assert!(
        matches!(&outcome, Outcome::Failed(why) if why.reason().starts_with("the response is not HTTP: `220 ")),
        "{outcome:?}"
    );
}

#[tokio::test]
async fn nsd_answers_for_its_zone_alone() {
    let port = free_port();
    let text = format!(
        "server:\n  ip-address: 127.0.0.1@{port}\n  username: \"\"\n  chroot: \"\"\n  zonesdir: \".\"\n  pidfile: \"\"\n  \
         database: \"\"\n  xfrdfile: \"xfrd\"\n  xfrdir: \".\"\n  zonelistfile: \"list\"\n\
         remote-control:\n  control-enable: no\nzone:\n  name: example\n  zonefile: zone\n"
    );
    let zone = "$ORIGIN example.\n@ 60 SOA ns host 1 60 60 60 60\n@ 60 NS ns\nns 60 A 127.0.0.1\nwww 60 A 192.0.2.1\n";
    let server = Server::new("nsd").file("nsd.conf", &text).file("zone", zone);
    let _server = server.start_isolated("usr/sbin/nsd", "-d -c nsd.conf");
    let query = |kind, name: &str| ProbeKind::Dns { kind, name: Some(name.to_owned()) };
    wait_until_ready(port, &query(DnsType::A, "www.example")).await;
    assert_eq!(probe(port, query(DnsType::Soa, "example")).await, PASSED);
    for (name, rcode) in [("none.example", "NXDOMAIN"), ("elsewhere.test", "REFUSED")] {
        let outcome = probe(port, query(DnsType::A, name)).await;
        assert!(
            matches!(&outcome, Outcome::Failed(why) if why.reason().contains(rcode)),
            "{name}: {outcome:?}"
        );
    }
}

#[tokio::test]
async fn chrony_answers_an_ntp_request() {
    let port = free_port();
    let text = format!(
        "port {port}\nbindaddress 127.0.0.1\nallow 127.0.0.1\nlocal stratum 10\ncmdport 0\npidfile chrony.pid\n"
    );
    let server = Server::new("chrony").file("chrony.conf", &text);
    let _server = server.start("usr/sbin/chronyd", "-d -x -U -u root -f chrony.conf");
    // An NTPv4 client request. The reply must have the mode of a server.
    let request = [vec![0x23], vec![0; 47]].concat();
    let query = |mode: u8, min_reply| ProbeKind::Udp {
        payload: request.clone(),
        reply: Some(vec![(mode, 0x07)]),
        min_reply,
        max_reply: 48,
    };
    wait_until_ready(port, &query(4, 48)).await;
    for kind in [query(3, 48), query(4, 49)] {
        let outcome = probe(port, kind.clone()).await;
        assert!(matches!(outcome, Outcome::Failed(_)), "{kind:?}: {outcome:?}");
    }
}

#[tokio::test]
async fn python_http_server_passes_and_fails_by_status() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("x"), "hello\n").unwrap();
    let port = free_port();
    let mut command = tokio::process::Command::new("python3");
    command.args(["-m", "http.server", &port.to_string(), "--bind", "127.0.0.1"]).current_dir(&directory);
    let _python = command.kill_on_drop(true).spawn().expect("python3 is installed");
    wait_until_ready(port, &ProbeKind::Tcp).await;
    let digest = Some("b1946ac92492d2347c6235b4d2611184".to_owned());
    let check = page(None, false, Url { path: "/x".to_owned(), digest, ..Url::default() });
    assert_eq!(probe(port, check.clone()).await, PASSED);
    std::fs::remove_file(directory.path().join("x")).unwrap();
    assert_eq!(probe(port, check).await, failed("status 404, expected 200 to 299"));
}
