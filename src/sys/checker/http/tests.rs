//! Tests of HTTP checks with responses split at every size, and with misbehaving servers.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use vrrpd_model::config::virtual_server::{HttpProtocol, Url};
use vrrpd_proto::balancer::{Outcome, ProbeKind};

use super::*;
use crate::checker::genhash;
use crate::checker::test_support::{PASSED, SHORT, failed, run_probe_kind, server, target};

/// The MD5 digest of "hello\n".
const MD5: &str = "B1946AC92492D2347C6235B4D2611184";

fn probe(url: Url) -> UrlProbe {
    UrlProbe {
        tls: false,
        virtualhost: None,
        protocol: HttpProtocol::V1_0,
        sni: None,
        tls_compliant: false,
        url: Url { path: "/x".to_owned(), ..url },
    }
}

/// Returns the HTTP check's result when `response` arrives in pieces of `size` bytes and the server then closes.
async fn outcome_of(url: &Url, response: &[u8], size: usize) -> Outcome {
    let (probe, endpoint) = (probe(url.clone()), target("192.0.2.1:80".parse().unwrap()));
    let mut http = Http::new(&probe, &endpoint);
    http.begin().unwrap();
    for piece in response.chunks(size) {
        match http.receive(piece).await {
            Ok(Step::Read) => {}
            Ok(Step::Done(text)) if text.is_empty() => return PASSED,
            Ok(step) => panic!("{step:?}"),
            Err(error) => return error.into(),
        }
    }
    http.closed().await.map_or_else(Outcome::from, |()| PASSED)
}

#[test]
fn the_request_is_keepalived_s() {
    let cases = [
        (
            HttpProtocol::V1_0,
            None,
            "192.0.2.1:80",
            "GET /x HTTP/1.0\r\nUser-Agent: KeepAliveClient\r\nHost: 192.0.2.1:80\r\n\r\n",
        ),
        (
            HttpProtocol::V1_0,
            None,
            "[2001:db8::1]:80",
            "GET /x HTTP/1.0\r\nUser-Agent: KeepAliveClient\r\nHost: [2001:db8::1]:80\r\n\r\n",
        ),
        (
            HttpProtocol::V1_0Close,
            Some("a.example"),
            "192.0.2.1:80",
            "GET /x HTTP/1.0\r\nUser-Agent: KeepAliveClient\r\nConnection: close\r\nHost: a.example\r\n\r\n",
        ),
        (
            HttpProtocol::V1_1,
            Some("a.example"),
            "192.0.2.1:80",
            "GET /x HTTP/1.1\r\nUser-Agent: KeepAliveClient\r\nConnection: close\r\nHost: a.example\r\n\r\n",
        ),
    ];
    for (protocol, virtualhost, endpoint, want) in cases {
        let virtualhost = virtualhost.map(str::to_owned);
        let probe = UrlProbe { protocol, virtualhost, ..probe(Url::default()) };
        let request = request(&probe, &target(endpoint.parse().unwrap()));
        assert_eq!(String::from_utf8(request).unwrap(), want);
    }
}

#[tokio::test]
async fn result_is_independent_of_how_the_response_is_split() {
    let any = Url::default();
    let moved = Url { status_codes: vec![(200, 200), (301, 302)], ..Url::default() };
    let hello = Url { digest: Some(MD5.to_owned()), ..Url::default() };
    let whole_body = Url { regex: Some("^ready$".to_owned()), ..Url::default() };
    let forbidden = Url { regex: Some("ready".to_owned()), regex_no_match: true, ..Url::default() };
    let chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: Chunked\r\n\r\n2\r\nre\r\n3;a=b\r\nady\r\n0\r\n\r\n";
    let cases: &[(&Url, &str, Outcome)] = &[
        (&whole_body, chunked, PASSED),
        (&forbidden, chunked, failed("the response body matches the regex, which `regex_no_match` forbids")),
        (&any, "RTSP/1.0 200 OK\r\n\r\n", PASSED),
        (
            &hello,
            "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Hints\r\nLink: a\r\n\r\nHTTP/1.1 200 OK\r\n\r\nhello\n",
            PASSED,
        ),
        (
            &any,
            "HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 500 Error\r\n\r\n",
            failed("status 500, expected 200 to 299"),
        ),
        (&any, "HTTP/1.1 200 OK\r\n\r\n", PASSED),
        (&any, "HTTP/1.1 200 OK\r\nServer: x\r\n\r\nhello", PASSED),
        (&any, "HTTP/1.0 204\r\n\r\n", PASSED),
        (&any, "HTTP/1.0 200 OK\n\nhello\n", PASSED),
        (&any, "HTTP/1.1 503 Service Unavailable\r\n\r\n", failed("status 503, expected 200 to 299")),
        (&moved, "HTTP/1.1 302 Found\r\n\r\n", PASSED),
        (&moved, "HTTP/1.1 204 No Content\r\n\r\n", failed("status 204, expected 200, 301 to 302")),
        (&any, "", failed("closed the connection without a response")),
        (
            &any,
            "HTTP/1.1 200 OK\r\nServer: x\r\n",
            failed("closed the connection within the header: `HTTP/1.1 200 OK\\r\\nServer: x\\r\\n`"),
        ),
        (&any, "HTTP/1.1 fine\r\n\r\n", failed("no HTTP status code in `HTTP/1.1 fine`")),
        (&hello, "HTTP/1.1 200 OK\r\n\r\nhello\n", PASSED),
        (&hello, "HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nhello\nand more", PASSED),
        (&hello, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhello\n", PASSED),
        (&hello, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nTransfer-Encoding: x\r\n\r\nhello\n", PASSED),
        (
            &hello,
            "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\nhello\n",
            failed(
                "MD5 d41d8cd98f00b204e9800998ecf8427e of 0 bytes, expected B1946AC92492D2347C6235B4D2611184",
            ),
        ),
    ];
    for (url, response, want) in cases {
        for size in [1, 2, 3, 7, 1000] {
            assert_eq!(
                outcome_of(url, response.as_bytes(), size).await,
                *want,
                "{response:?} in pieces of {size}"
            );
        }
    }
    assert_eq!(
        outcome_of(&any, b"SSH-2.0-OpenSSH_9.2\r\n", 99).await,
        failed("the response is not HTTP: `SSH-2.0-OpenSSH_9.2\\r\\n`")
    );
}

/// Reads an HTTP request in the mock server, so that closing the socket sends a FIN and not a reset.
async fn read_request(mut stream: TcpStream) -> TcpStream {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") {
        request.push(stream.read_u8().await.unwrap());
    }
    stream
}

async fn check_url(endpoint: &Target, url: Url) -> Outcome {
    run_probe_kind(endpoint, ProbeKind::Http(Box::new(probe(url)))).await
}

#[tokio::test]
async fn body_ends_at_close_or_at_its_content_length() {
    let url = Url { digest: Some(MD5.to_owned()), ..Url::default() };
    let (endpoint, _task) = server(|stream| async {
        read_request(stream).await.write_all(b"HTTP/1.0 200 OK\r\n\r\nhello\n").await.unwrap();
    })
    .await;
    assert_eq!(check_url(&endpoint, url.clone()).await, PASSED);
    let (endpoint, task) = server(|stream| async {
        let mut stream = read_request(stream).await;
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nhello\n").await.unwrap();
        // The client closes the connection first.
        assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
    })
    .await;
    assert_eq!(check_url(&endpoint, url).await, PASSED);
    task.await.unwrap();
}

#[tokio::test]
async fn a_pattern_is_searched_in_the_header_and_the_body() {
    let url = |regex: &str, forbidden, options: &[&str]| Url {
        regex: Some(regex.to_owned()),
        regex_no_match: forbidden,
        regex_options: options.iter().map(|option| (*option).to_owned()).collect(),
        ..Url::default()
    };
    let unknown = |text: &str| Outcome::Unknown(text.to_owned());
    let cases = [
        (url("^gr.n$", false, &[]), PASSED),
        (url("GR.N", false, &["caseless", "dotall"]), PASSED),
        (url("Server", false, &[]), PASSED),
        (
            url("Server", true, &[]),
            failed("the response body matches the regex, which `regex_no_match` forbids"),
        ),
        (url("gr", true, &[]), failed("the response body matches the regex, which `regex_no_match` forbids")),
        (url("n", false, &["utf"]), PASSED),
        (url("gr.n", false, &["utf"]), failed("the response body does not match the regex")),
        (Url { regex_min_offset: 30, ..url("gr", false, &[]) }, PASSED),
        (
            Url { regex_min_offset: 31, ..url("gr", false, &[]) },
            failed("the response body does not match the regex"),
        ),
        (Url { regex_max_offset: Some(0), ..url("gr", false, &[]) }, PASSED),
        (url("gr", false, &["fast"]), unknown("`fast` is not a valid regex option")),
        (
            url("gr[", false, &[]),
            unknown("missing terminating ] for character class at offset 3 of the regex"),
        ),
    ];
    for (url, want) in cases {
        let (endpoint, _task) = server(|stream| async {
            read_request(stream)
                .await
                .write_all(b"HTTP/1.0 200 OK\r\nServer: x\r\n\r\ngr\xfcn")
                .await
                .unwrap();
        })
        .await;
        assert_eq!(check_url(&endpoint, url.clone()).await, want, "{url:?}");
    }
}

#[tokio::test]
async fn a_long_body_is_searched_to_its_end_and_across_windows() {
    const MIB: usize = 1024 * 1024;
    let head = "HTTP/1.0 200 OK\r\n\r\n";
    for at in [MIB - 64 * 1024, MIB - 3, 2 * MIB] {
        let response = format!("{head}{}needle{}", "x".repeat(at), "y".repeat(MIB));
        let offset = u32::try_from(at).unwrap();
        for (regex, min, max, passes) in [
            ("needle", 0, None, true),
            ("needle", offset, Some(offset), true),
            ("needle", offset + 100, None, false),
            ("needle", 0, Some(offset - 1), false),
            ("^y|x$", 0, None, false),
        ] {
            let url = Url {
                regex: Some(regex.to_owned()),
                regex_min_offset: min,
                regex_max_offset: max,
                ..Url::default()
            };
            assert_eq!(
                outcome_of(&url, response.as_bytes(), 16 * 1024).await == PASSED,
                passes,
                "at {at}: {url:?}"
            );
        }
    }
}

#[tokio::test]
async fn a_mismatch_is_reported_although_the_server_keeps_the_connection_open() {
    let (mut endpoint, _task) = server(|stream| async {
        let mut stream = read_request(stream).await;
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok").await.unwrap();
        assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
    })
    .await;
    endpoint.timeout = SHORT;
    let url = Url { regex: Some("absent".to_owned()), ..Url::default() };
    assert_eq!(check_url(&endpoint, url).await, failed("the response body does not match the regex"));
}

/// Runs `genhash` on a blocking thread, because it creates its own runtime.
async fn digest_of(response: &'static str, verbose: bool) -> (String, String) {
    let (endpoint, _task) = server(move |stream| async move {
        read_request(stream).await.write_all(response.as_bytes()).await.unwrap();
    })
    .await;
    spawn_blocking(move || genhash(&endpoint, &probe(Url::default()), verbose, || {})).await.unwrap()
}

#[tokio::test]
async fn genhash_prints_the_digest_that_the_check_expects() {
    let digest = MD5.to_lowercase();
    for (response, out, err) in [
        ("HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nhello\n", format!("{digest}\n"), ""),
        // The status is ignored.
        ("HTTP/1.0 404 Not Found\r\n\r\nhello\n", format!("{digest}\n"), ""),
        ("HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 200 OK\r\n\r\nhello\n", format!("{digest}\n"), ""),
        // Chunks are not decoded, as in keepalived.
        (
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n",
            "2da36a88295b9a01d34970e04062331b\n".to_owned(),
            "",
        ),
        ("SSH-2.0\r\n", String::new(), "the response is not HTTP: `SSH-2.0\\r\\n`\n"),
    ] {
        assert_eq!(digest_of(response, false).await, (out, err.to_owned()), "{response:?}");
    }
    let (out, _) = digest_of("HTTP/1.0 200 OK\r\n\r\nhello\n", true).await;
    let row = "0000  68 65 6c 6c 6f 0a       -                           hello.          ";
    assert!(out.contains(&format!("[        HTML Buffer        ]-----------------------\n{row}\n")), "{out}");
    assert!(out.contains(&format!("\n{digest}\n\nGlobal response time for [/x] = ")), "{out}");
}

#[tokio::test]
async fn a_trickling_response_is_limited_to_ten_timeouts() {
    let cases = [
        ("", "no answer in 1 s"),
        ("HTTP/1.1 200 OK\r\n", "no end of the header in 10 s"),
        ("HTTP/1.1 200 OK\r\n\r\n", "no end of the response body in 10 s"),
    ];
    join_all(cases.map(async |(begin, want)| {
        let (mut endpoint, _task) = server(move |stream| async move {
            let mut stream = read_request(stream).await;
            let mut sent = stream.write_all(begin.as_bytes()).await;
            while sent.is_ok() {
                sleep(Duration::from_millis(10)).await;
                sent = if begin.is_empty() { stream.writable().await } else { stream.write_all(b"x").await };
            }
        })
        .await;
        endpoint.timeout = SHORT;
        assert_eq!(check_url(&endpoint, Url::default()).await, failed(want));
    }))
    .await;
}

#[tokio::test]
async fn an_endless_header_fails() {
    let (endpoint, task) = server(|stream| async {
        let mut stream = read_request(stream).await;
        let mut sent = stream.write_all(b"HTTP/1.1 200 OK\r\nX: ").await;
        while sent.is_ok() {
            sent = stream.write_all(&[b'x'; 65_536]).await;
        }
    })
    .await;
    assert_eq!(check_url(&endpoint, Url::default()).await, failed("the response header is too long"));
    task.await.unwrap();
}

#[tokio::test]
async fn dropped_probe_closes_its_connection() {
    let (requested, was_requested) = oneshot::channel();
    let (endpoint, task) = server(|stream| async {
        let mut stream = read_request(stream).await;
        requested.send(()).unwrap();
        assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
    })
    .await;
    let probe_task = tokio::spawn(async move { check_url(&endpoint, Url::default()).await });
    was_requested.await.unwrap();
    probe_task.abort();
    task.await.unwrap();
}
