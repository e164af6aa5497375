//! Tests of `http` and `https` probes against servers on the loopback interface.

mod certificates;

use std::fs;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::sleep;
use vrrpd_model::config::{Probe, ProbeEndpoint};
use vrrpd_model::units::IfName;

use super::*;
use crate::checker::probe_set::test_support::{endpoint, http, probe_set, run};
use crate::checker::probe_set::{ProbeSet, ProbeTls, TestAddresses};
use crate::checker::test_support::{LONG, SHORT, TlsServer, server};

#[test]
fn host_header_and_tls_name_follow_the_url_or_the_host_option() {
    let address = |ip: &str, zone| ProbeHost::Address { ip: ip.parse().unwrap(), zone: IfName::new(zone) };
    for (target, port, option, header, name) in [
        (address("127.0.0.1", ""), 80, None, "127.0.0.1", "127.0.0.1"),
        (ProbeHost::Localhost, 443, None, "localhost:443", "localhost"),
        (address("::1", ""), 8080, None, "[::1]:8080", "::1"),
        (address("fe80::1", "eth0"), 80, None, "[fe80::1]", "fe80::1"),
        (ProbeHost::Localhost, 80, Some("a.example.:8443"), "a.example.:8443", "a.example"),
    ] {
        let probe =
            HttpProbe { host: option.map(str::to_owned), ..http(ProbeEndpoint { host: target, port }) };
        assert_eq!(probe.host_header(), header);
        assert_eq!(HttpProbe::without_port(header), name);
    }
}

#[tokio::test]
async fn request_is_http_1_1_and_the_connection_ends_normally() {
    let (target, server) = server(|mut stream| async move {
        let want = "GET /health HTTP/1.1\r\nHost: a.example\r\nUser-Agent: vrrpd\r\nAccept: */*\r\n\
                    Connection: close\r\n\r\n";
        let mut request = vec![0; want.len()];
        stream.read_exact(&mut request).await.unwrap();
        assert_eq!(String::from_utf8(request).unwrap(), want);
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").await.unwrap();
        assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
    })
    .await;
    let probe = HttpProbe { host: Some("a.example".to_owned()), ..http(endpoint(&target)) };
    assert_eq!(run(Probe::Http(probe), LONG).await, "ok");
    server.await.unwrap();
}

#[tokio::test]
async fn endless_and_slow_responses_end_at_a_size_limit_or_the_timeout() {
    let (body, header) = ("HTTP/1.1 200 OK\r\n\r\n", "HTTP/1.1 200 OK\r\n");
    let too_long = "failed: the response header is too long";
    let beyond = "returned 200, but the first 64 KiB do not contain the expected text";
    // The start of the response, what repeats after it, whether it is slow, the `contains` text and the result.
    let cases = [
        (body, "x", false, None, "ok"),
        (body, "x", false, Some("ready"), beyond),
        (header, "X: y\r\n", false, None, too_long),
        ("", "HTTP/1.1 100 Continue\r\n\r\n", false, None, too_long),
        ("", "", true, None, "failed: timed out (no answer in 1 s)"),
        (header, "x", true, None, "failed: timed out (no "),
        (body, "x", true, Some("ready"), "failed: timed out (no "),
    ];
    let run_case =
        async |(start, repeated, is_slow, text, want): (&'static str, &str, bool, Option<&str>, &str)| {
            let piece = repeated.repeat(if is_slow { 1 } else { 1000 });
            let (target, _server) = server(move |mut stream| async move {
                let mut written = stream.write_all(start.as_bytes()).await;
                while written.is_ok() {
                    if is_slow {
                        sleep(Duration::from_millis(50)).await;
                    }
                    written = stream.write_all(piece.as_bytes()).await;
                }
            })
            .await;
            let probe = HttpProbe { contains: text.map(str::to_owned), ..http(endpoint(&target)) };
            let found = run(Probe::Http(probe), if is_slow { SHORT } else { LONG }).await;
            assert!(found.starts_with(want), "{start:?} {repeated:?}: {found}");
        };
    futures_util::future::join_all(cases.map(run_case)).await;
}

fn https(server: &TlsServer, host: Option<&str>, ca_file: Option<&std::path::Path>) -> Probe {
    Probe::Http(HttpProbe {
        tls: true,
        host: host.map(str::to_owned),
        contains: Some("Cipher".to_owned()),
        ca_file: ca_file.map(|path| path.display().to_string()),
        ..http(endpoint(&server.target))
    })
}

#[tokio::test]
async fn a_check_verifies_the_certificate_only_with_ca_file() {
    let (server, other) = tokio::join!(TlsServer::start(&[]), TlsServer::start(&[]));
    let [own, foreign] = [&server, &other].map(|server| server.directory.path().join("cert"));
    let rejected = "failed: TLS: certificate verification failed:";
    for (host, ca_file, want) in [
        (None, None, "ok".to_owned()),
        (Some("b.example"), None, "ok".to_owned()),
        (Some("a.example"), Some(&*own), "ok".to_owned()),
        (Some("a.example:8443"), Some(&*own), "ok".to_owned()),
        (Some("b.example"), Some(&*own), format!("{rejected} hostname mismatch")),
        (None, Some(&*own), format!("{rejected} IP address mismatch")),
        (Some("a.example"), Some(&*foreign), format!("{rejected} self-signed certificate")),
    ] {
        assert_eq!(run(https(&server, host, ca_file), LONG).await, want, "{host:?} {ca_file:?}");
    }
}

#[tokio::test]
async fn trust_settings_in_a_ca_file_apply() {
    let server = TlsServer::start(&[]).await;
    let ca_file = server.directory.path().join("ca");
    let rejected = "failed: TLS: certificate verification failed: certificate rejected";
    for (setting, want) in [("-addtrust", "ok"), ("-addreject", rejected)] {
        let mut openssl = std::process::Command::new("openssl");
        openssl.args(["x509", "-in", "cert", "-out", "ca", "-trustout", setting, "serverAuth"]);
        assert!(openssl.current_dir(&server.directory).status().unwrap().success());
        assert_eq!(run(https(&server, Some("a.example"), Some(&ca_file)), LONG).await, want);
    }
}

#[tokio::test]
async fn host_is_sent_as_sni_but_an_address_is_not() {
    let server = TlsServer::start(&["-servername", "a.example", "-servername_fatal"]).await;
    let unknown = "failed: TLS: tlsv1 unrecognized name";
    for (host, want) in [(None, "ok"), (Some("a.example:8443"), "ok"), (Some("b.example"), unknown)] {
        assert_eq!(run(https(&server, host, None), LONG).await, want);
    }
}

#[tokio::test]
async fn a_missing_ca_file_is_an_error_only_until_it_has_been_loaded() {
    let server = TlsServer::start(&[]).await;
    let ca_file = server.directory.path().join("ca");
    let set = probe_set(&[https(&server, Some("a.example"), Some(&ca_file))]);
    let failure = set.run(LONG).await.unwrap_err().to_string();
    assert!(failure.contains(&format!("failed: cannot load the ca {}", ca_file.display())), "{failure}");
    fs::copy(server.directory.path().join("cert"), &ca_file).unwrap();
    assert_eq!(set.run(LONG).await, Ok(()));
    fs::remove_file(&ca_file).unwrap();
    assert_eq!(set.run(LONG).await, Ok(()));
}

/// Starts a server that answers one request with a redirect to `location`, after checking its `Host` header.
async fn redirecting(host: &'static str, location: String) -> ProbeEndpoint {
    let (target, _) = server(move |mut stream| async move {
        let mut request = [0; 1024];
        let length = stream.read(&mut request).await.unwrap();
        assert!(String::from_utf8_lossy(&request[..length]).contains(&format!("Host: {host}")));
        let response = format!("HTTP/1.1 301 Moved\r\nlocation: {location}\r\nContent-Length: 0\r\n\r\n");
        stream.write_all(response.as_bytes()).await.unwrap();
    })
    .await;
    endpoint(&target)
}

async fn run_as_client(set: ProbeSet) -> String {
    set.run_as_client(LONG)
        .await
        .unwrap()
        .map_or("ok".to_owned(), |failure| format!("{:?}: {}", failure.kind, failure.text))
}

fn client(probes: &[Probe]) -> ProbeSet {
    ProbeSet::of_client(probes, Closing::Normal, &mut ProbeTls::default())
}

#[tokio::test]
async fn an_own_test_follows_three_redirects_to_its_own_service_also_over_tls() {
    let server = TlsServer::start(&["-servername", "a.example", "-servername_fatal"]).await;
    for (count, expected) in [(3, "ok"), (4, "Redirect: http://192.0.2.100:")] {
        let mut location = format!("https://a.example:{}/", server.target.port);
        let mut port = 0;
        for _ in 0..count {
            port = redirecting("a.example", location).await.port;
            location = format!("http://a.example:{port}/");
        }

        let vip = ProbeEndpoint { host: IpAddr::from([192, 0, 2, 100]).into(), port };
        let probe = Probe::Http(HttpProbe { host: Some("a.example".to_owned()), ..http(vip) });
        let own = TestAddresses { ipv4: [127, 0, 0, 1].into(), ipv6: "::1".parse().unwrap() };
        let result = run_as_client(client(&[probe]).as_own_test(own)).await;
        assert!(result.starts_with(expected), "{result}");
    }
}

#[tokio::test]
async fn a_redirect_to_another_host_is_named_without_its_query_and_hides_no_failure() {
    let elsewhere =
        async || http(redirecting("127.0.0.1", "https://b.example/login?token=1".to_owned()).await);
    let result = run_as_client(client(&[Probe::Http(elsewhere().await)])).await;
    assert!(
        result.starts_with("Redirect") && result.contains("redirects to https://b.example/login;"),
        "{result}"
    );

    let exact = Probe::Http(HttpProbe { status: 200..=200, ..elsewhere().await });
    let result = run_as_client(client(&[Probe::Http(elsewhere().await), exact])).await;
    assert!(result.starts_with("Response") && result.ends_with("returned 301"), "{result}");
}
