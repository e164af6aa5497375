//! Tests of the HTTP exchange of a probe, with responses split at many sizes.

use super::*;

/// Returns `ok` or the cause, when `bytes` arrive in pieces of `size` and the server then closes the connection.
async fn result_of(accepted: RangeInclusive<u16>, text: &str, bytes: &[u8], size: usize) -> String {
    let mut response = Response::new(Vec::new(), &accepted, text.as_bytes());
    let exchange = async {
        for piece in bytes.chunks(size) {
            if response.receive(piece).await? != Step::Read {
                return Ok(());
            }
        }
        response.closed().await
    };
    let result = exchange.await.map_err(Cause::from).and_then(|()| response.result());
    result.map_or_else(|cause| cause.to_string(), |()| "ok".to_owned())
}

#[tokio::test]
async fn status_and_text_are_checked_however_the_response_is_split() {
    let absent = "returned 200, but the body does not contain the expected text";
    let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nx re\r\n3\r\nady\r\n0\r\n\r\n";
    for (accepted, text, response, want) in [
        (200..=299, "", "HTTP/1.1 204 No Content\r\n\r\n", "ok"),
        (200..=299, "", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\n", "ok"),
        (200..=299, "", "HTTP/1.1 302 Found\r\nLocation: /\r\n\r\n", "returned 302"),
        (200..=399, "", "HTTP/1.1 302 Found\r\nLocation: /\r\n\r\n", "ok"),
        (401..=401, "", "HTTP/1.0 200 OK\n\n", "returned 200"),
        (200..=299, "ready", "HTTP/1.1 503 Down\r\n\r\nready", "returned 503"),
        (200..=299, "ready", "HTTP/1.0 200 OK\r\n\r\nrea ready.", "ok"),
        (200..=299, "ready", "HTTP/1.1 200 ready\r\nX: ready\r\n\r\nREADY", absent),
        (200..=299, "ready", "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nready", absent),
        (200..=299, "ready", chunked, "ok"),
        (200..=299, "3", chunked, absent),
        (200..=299, "", "", "closed the connection without a response"),
        (200..=299, "", "HTTP/1.1 200 OK", "closed the connection within the header: `HTTP/1.1 200 OK`"),
        (200..=299, "", "ICY 200 OK\r\n\r\n", "the response is not HTTP: `I"),
        (200..=299, "", "ICY 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\n", "the response is not HTTP: `I"),
        (200..=299, "", "\x1b[2J", r"the response is not HTTP: `\u{1b}"),
    ] {
        for size in 1..=response.len().max(1) {
            let found = result_of(accepted.clone(), text, response.as_bytes(), size).await;
            assert!(found.starts_with(want), "{response:?} in pieces of {size}: {found}");
        }
    }
}

#[tokio::test]
async fn text_must_end_within_the_first_64_kib_of_the_content() {
    let beyond = "returned 200, but the first 64 KiB do not contain the expected text";
    for (padding, want) in [(65_531, "ok"), (65_532, beyond)] {
        let body = "x".repeat(padding) + "ready";
        let plain = format!("HTTP/1.1 200 OK\r\n\r\n{body}");
        let mut chunked = String::from("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
        for chunk in body.as_bytes().chunks(100) {
            chunked += &format!("{:x}\r\n{}\r\n", chunk.len(), str::from_utf8(chunk).unwrap());
        }
        for (response, size) in [(&plain, 7), (&plain, 100_000), (&chunked, 7), (&chunked, 100_000)] {
            assert_eq!(result_of(200..=299, "ready", response.as_bytes(), size).await, want);
        }
    }
}
