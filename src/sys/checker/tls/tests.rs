//! Tests of `SSL_GET` against `openssl s_server`.

use std::process::{Command as Program, Stdio};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use vrrpd_model::config::TlsClient;
use vrrpd_model::config::virtual_server::{HttpProtocol, Url};
use vrrpd_proto::balancer::{Outcome, ProbeKind, ServerProbe, Target, UrlProbe};

use super::{TlsContext, TlsFiles};
use crate::checker::test_support::{
    PASSED, SHORT, TlsServer, failed, run_probe_kind, run_probe_with_tls, server,
};
use crate::checker::{ProbeContext, run_probe};
use crate::script::ScriptPermissions;

fn probe(name: Option<&str>, regex: &str) -> UrlProbe {
    UrlProbe {
        tls: true,
        virtualhost: name.map(str::to_owned),
        protocol: HttpProtocol::V1_0,
        sni: name.map(str::to_owned),
        tls_compliant: false,
        url: Url { path: "/".to_owned(), regex: Some(regex.to_owned()), ..Url::default() },
    }
}

async fn check_url(endpoint: &Target, probe: UrlProbe) -> Outcome {
    run_probe_kind(endpoint, ProbeKind::Http(Box::new(probe))).await
}

#[tokio::test]
async fn tls_1_0_to_1_3_are_supported() {
    for (option, version) in
        [("-tls1", "TLSv1"), ("-tls1_1", "TLSv1.1"), ("-tls1_2", "TLSv1.2"), ("-tls1_3", "TLSv1.3")]
    {
        let server = TlsServer::start(&[option, "-cipher", "DEFAULT:@SECLEVEL=0"]).await;
        for tls_compliant in [false, true] {
            let regex = format!(r"Protocol\s*: {version}\s");
            let probe = UrlProbe { tls_compliant, ..probe(None, &regex) };
            assert_eq!(check_url(&server.target, probe).await, PASSED, "{version}");
        }
    }
}

#[tokio::test]
async fn client_certificate_is_presented() {
    let server = TlsServer::start(&["-Verify", "1", "-verify_return_error", "-CAfile", "cert"]).await;
    let file = |name: &str| Some(server.directory.path().join(name).to_str().unwrap().to_owned());
    let own = TlsClient { ca: file("cert"), certificate: file("cert"), key: file("key"), password: None };
    let show = async |tls: &TlsClient| {
        let kind = ProbeKind::Http(Box::new(probe(None, "Cipher")));
        run_probe_with_tls(tls.clone(), &server.target, kind).await
    };
    assert_eq!(show(&own).await, PASSED);
    let refused = show(&TlsClient::default()).await;
    assert!(
        matches!(&refused, Outcome::Failed(why) if why.reason().contains("certificate required")),
        "{refused:?}"
    );
    let mut openssl = Program::new("openssl");
    let lock = "rsa -aes256 -passout pass:secret -in key -out locked";
    let locked = openssl.args(lock.split(' ')).current_dir(&server.directory).stderr(Stdio::null()).status();
    assert!(locked.unwrap().success());
    let locked = |password: Option<&str>| TlsClient {
        key: file("locked"),
        password: password.map(str::to_owned),
        ..own.clone()
    };
    assert_eq!(show(&locked(Some("secret"))).await, PASSED);
    for (tls, want) in [
        (locked(None), "cannot load the key "),
        (locked(Some("wrong")), "cannot load the key "),
        (TlsClient { key: file("none"), ..own.clone() }, "cannot load the key "),
        (TlsClient { certificate: file("key"), ..own.clone() }, "cannot load the certificate "),
        (TlsClient { ca: file("key"), ..own.clone() }, "cannot load the ca "),
    ] {
        let found = show(&tls).await;
        assert!(matches!(&found, Outcome::Unknown(why) if why.starts_with(want)), "{found:?}");
    }
}

#[tokio::test]
async fn a_renewed_client_certificate_is_used_once_its_key_is_complete() {
    let options = ["-Verify", "1", "-verify_return_error", "-CAfile", "cert"];
    let (old, new) = tokio::join!(TlsServer::start(&options), TlsServer::start(&options));
    let file = |name: &str| old.directory.path().join(name).display().to_string();
    let paths = TlsClient { certificate: Some(file("cert")), key: Some(file("key")), ..TlsClient::default() };
    let context = ProbeContext::new(ScriptPermissions::default(), paths);
    let passes = async |server: &TlsServer| {
        let kind = ProbeKind::Http(Box::new(probe(None, "Cipher")));
        run_probe(&ServerProbe { target: server.target.clone(), kind }, &context).await == PASSED
    };
    assert!(passes(&old).await);
    let [certificate, key] =
        ["cert", "key"].map(|name| std::fs::read(new.directory.path().join(name)).unwrap());
    for (name, content) in
        [("cert", &[][..]), ("cert", &certificate[..500]), ("cert", &certificate), ("key", &key[..500])]
    {
        std::fs::write(file(name), content).unwrap();
        // The failure makes the check read the files.
        assert!(!passes(&new).await && passes(&old).await, "{name} with {} bytes", content.len());
    }
    std::fs::write(file("key"), key).unwrap();
    assert!(passes(&new).await && !passes(&old).await);
}

#[tokio::test]
async fn server_name_is_sent_as_sni() {
    let server = TlsServer::start(&["-servername", "a.example", "-servername_fatal"]).await;
    assert_eq!(check_url(&server.target, probe(Some("a.example"), "Cipher")).await, PASSED);
    let refused = check_url(&server.target, probe(Some("b.example"), "Cipher")).await;
    assert_eq!(refused, failed("TLS: tlsv1 unrecognized name"));
    let without_sni = UrlProbe { sni: None, ..probe(Some("b.example"), "Cipher") };
    assert_eq!(check_url(&server.target, without_sni).await, PASSED);
}

#[tokio::test]
async fn server_without_tls_fails_with_a_reason() {
    for (answer, want) in [
        (Some("HTTP/1.1 400 Bad Request\r\n\r\n"), "TLS: wrong version number"),
        (Some(""), "closed the connection during the TLS handshake"),
        (None, "no TLS in 1 s"),
    ] {
        let (mut endpoint, _task) = server(move |mut stream| async move {
            assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
            match answer {
                Some(answer) => stream.write_all(answer.as_bytes()).await.unwrap(),
                // Wait until the client closes the connection.
                None => assert_eq!(stream.read(&mut [0]).await.unwrap(), 0),
            }
        })
        .await;
        endpoint.timeout = if answer.is_some() { Duration::from_secs(20) } else { SHORT };
        assert_eq!(check_url(&endpoint, probe(None, "x")).await, failed(want));
    }
}

async fn read_client_hello(stream: &mut TcpStream) -> Vec<u8> {
    let mut header = [0; 5];
    stream.read_exact(&mut header).await.unwrap();
    let mut hello = vec![0; usize::from(u16::from_be_bytes([header[3], header[4]]))];
    stream.read_exact(&mut hello).await.unwrap();
    hello
}

/// With the host's OpenSSL, the host's settings select the key shares, as they do for keepalived.
#[cfg(feature = "vendored")]
#[tokio::test]
async fn vendored_openssl_sends_a_short_hello() {
    let (endpoint, task) = server(|mut stream| async move {
        let length = read_client_hello(&mut stream).await.len();
        assert!(length < 1000, "the ClientHello has {length} bytes");
    })
    .await;
    check_url(&endpoint, probe(None, "x")).await;
    task.await.unwrap();
}

#[tokio::test]
async fn old_server_needs_no_secure_renegotiation() {
    let (endpoint, task) = server(|mut stream| async move {
        read_client_hello(&mut stream).await;
        // A ServerHello for TLS 1.0 and AES128-SHA, without extensions.
        let reply = [&[22, 3, 1, 0, 42, 2, 0, 0, 38, 3, 1][..], &[7; 32], &[0, 0, 0x2f, 0]].concat();
        stream.write_all(&reply).await.unwrap();
    })
    .await;
    let outcome = check_url(&endpoint, probe(None, "x")).await;
    assert_eq!(outcome, failed("closed the connection during the TLS handshake"));
    task.await.unwrap();
}

#[tokio::test]
async fn nul_byte_in_a_name_or_password_is_an_error() {
    let server = TlsServer::start(&[]).await;
    let outcome = check_url(&server.target, probe(Some("a\0b"), "x")).await;
    assert_eq!(outcome, Outcome::Unknown("the TLS server name contains a NUL byte".to_owned()));
    let key = Some(server.directory.path().join("key").display().to_string());
    let files = TlsFiles::read(&TlsClient { key, password: Some("a\0b".to_owned()), ..TlsClient::default() });
    let error = TlsContext::new(&files).unwrap_err().to_string();
    assert!(error.ends_with("the password contains a NUL byte"), "{error}");
}
