//! Test cases for the `HTTP_GET` and `SSL_GET` health checks.

use md5::{Digest, Md5};

use super::case::{Case, Outcome};
use super::compare;

const OK: &str = r"send HTTP/1.1 200 OK\r\n";
const CHUNKED: &str = r"send HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

fn options(checker: &str, url: &str) -> String {
    format!("{checker}; fast_recovery; url {{; path /; {url}; }}")
}

fn http(url: &str, response: &str) -> Case {
    Case::tcp("HTTP_GET", &options("", url), &format!("read | {response}"))
}

fn digest(body: &str) -> String {
    Md5::digest(body).iter().fold("digest ".to_owned(), |text, byte| format!("{text}{byte:02x}"))
}

#[test]
fn http_status_lines_and_interim_responses() {
    let status = |line: &str| http("", &format!(r"send {line}\r\n\r\nok"));
    let mut cases = Vec::new();
    for protocol in [
        "HTTP/1.0",
        "HTTP/2",
        "http/1.1",
        "ICY",
        "RTSP/1.0",
        "SIP/2.0",
        "",
        r"\xef\xbb\xbfHTTP/1.1",
        r"\n\nHTTP/1.1",
    ] {
        for (code, passes) in [(200, true), (299, true), (503, false)] {
            cases.push(status(&format!("{protocol} {code} Text")).passes_if(passes));
        }
    }
    cases.extend(["HTTP/1.1 200 ", r"HTTP/1.1 200 OK\n\nA: b"].map(status));
    cases.extend(
        ["HTTP/1.1 200", "HTTP/1.1  200 OK", r"HTTP/1.1 200 OK\r\nA: {9000}"]
            .map(|line| status(line).lenient()),
    );
    cases.extend(
        ["200 OK", "HTTP/1.1 2000 OK", "HTTP/1.1 200OK", "HTTP/1.1 +20 OK", r"text\r\nA: 200 b"]
            .map(|line| status(line).fails()),
    );
    cases.extend([
        http("", "").fails(),
        http("", OK).fails(),
        http("", r"send HTTP/1.1 2 | pause 0.3 | send 00 OK\r\n\r | pause 0.3 | send \nok"),
        http("status_code 301 500-503", r"send HTTP/1.1 503 Busy\r\n\r\n"),
        http("status_code 301 500-503", &format!(r"{OK}\r\n")).fails(),
        http("", r"send HTTP/1.1 101 Switching\r\n\r\nHTTP/1.1 200 OK\r\n\r\n").fails(),
    ]);
    for code in [100, 103] {
        let interim = format!(r"send HTTP/1.1 {code} Wait\r\nLink: </a>\r\n\r\n");
        let then = |code: u16| format!(r"{interim}HTTP/1.1 {code} Text\r\n\r\nok");
        cases.extend([
            http("", &interim).fails(),
            http("", &then(503)).fails(),
            http(&digest("ok"), &then(200)).lenient(),
            http("regex ^ok", &format!("{interim} | pause 0.3 | {}", then(200))).lenient(),
            http("status_code 100-299", &interim),
            http(&format!("status_code {code}; {}", digest("HTTP/1.1 200 Text\r\n\r\nok")), &then(200)),
        ]);
    }
    compare(cases);
}

#[test]
fn http_digests_and_body_framing() {
    let mut cases = Vec::new();
    // Header lines, and the part of the body "okay" that keepalived hashes.
    for (header, hashed) in [
        ("A: b", "okay"),
        ("Content-Length: 4", "okay"),
        ("Content-Length: 2", "ok"),
        ("Content-Length:02", "ok"),
        ("Content-Length: 0", ""),
        ("Content-Length: 9", "okay"),
        ("Content-Length: 2x", "okay"),
        ("Content-Length: -1", "okay"),
        ("content-length: 2", "okay"),
        ("X-Content-Length: 2", "ok"),
        (r"Content-Length: 2\r\nContent-Length: 4", "ok"),
        (r"Content-Length: 4\r\nContent-Length: 2", "okay"),
        (r"Transfer-Encoding: chunked\r\nContent-Length: 2", "ok"),
        (r"A: b\n\nC: d", "okay"),
    ] {
        let response = format!(r"{OK}{header}\r\n\r\n");
        cases.extend([
            http(&digest(hashed), &format!("{response}okay")),
            http(&digest(hashed), &format!("{response}ok | pause 0.3 | send ay")),
            http(&digest("other"), &format!("{response}okay")).fails(),
        ]);
    }
    cases.extend([
        http(&digest("2\r\nok\r\n0\r\n\r\n"), &format!(r"{CHUNKED}2\r\nok\r\n0\r\n | pause 0.3 | send \r\n")),
        http(&digest("ok"), &format!(r"{CHUNKED}2\r\nok\r\n0\r\n\r\n")).fails(),
        http(&digest("ok"), r"send HTTP/1.1 204 None\r\n\r\n | pause 0.3 | send ok"),
        http(&digest("ok"), r"send HTTP/1.1 503 Busy\r\n\r\nok").fails(),
        http(&digest("ok"), &format!(r"{OK}Content-Length: 2\r\n\r\nok | hold")).lenient(),
        http("", &format!(r"{CHUNKED}2\r\nok\r\n0\r\n\r\n | hold")).lenient(),
        http("", &format!("{CHUNKED}not a chunk")),
    ]);
    compare(cases);
}

#[test]
fn http_regex() {
    const ENTRY: &str = "Forbidden patterns";
    let head = format!(r"{OK}Role: a\r\n\r\n");
    let (together, apart) = (format!("{head}ok"), format!("{head} | pause 4 | send ok"));
    let regex = |pattern: &str, response: &str| http(&format!("regex {pattern}"), response);
    let forbid = |pattern: &str, response: &str| regex(&format!("{pattern}; regex_no_match"), response);
    let mut cases = Vec::new();
    // The body starts at offset 28 if the header is searched.
    for (pattern, response, matches) in [
        ("ok", &together, true),
        ("absent", &together, false),
        ("Role", &together, true),
        ("^HTTP", &together, true),
        (r#""a\r\n\r\nok""#, &together, true),
        ("ROLE; regex_options caseless", &together, true),
        ("ok; regex_min_offset 28; regex_max_offset 28", &together, true),
        ("ok; regex_min_offset 29", &together, false),
        ("^ok", &apart, true),
        ("ok; regex_max_offset 5", &apart, true),
        ("ok", &format!("{head}o | pause 0.3 | send k"), true),
        ("end", &format!("{head}{{1200000}}end"), true),
        ("end", &format!(r"{OK}Content-Length: 2\r\n\r\nokend"), true),
        ("ok", &format!(r"{CHUNKED}2\r\nok\r\n0\r\n\r\n"), true),
        ("ok", &format!("{CHUNKED}ok, but no chunk"), true),
    ] {
        cases.extend([
            regex(pattern, response).passes_if(matches),
            forbid(pattern, response).passes_if(!matches),
        ]);
    }
    for (pattern, response) in
        [("^ok", &together), ("ok; regex_max_offset 5", &together), ("Role", &apart), ("Role", &head)]
    {
        cases.extend([regex(pattern, response).lenient(), forbid(pattern, response)]);
    }
    let chunks = format!(r"{CHUNKED}2\r\nre\r\n3\x3bname=value\r\nady\r\n0\r\n\r\n");
    for (pattern, response) in [("ready", &chunks), ("ok$", &together)] {
        cases.extend([
            regex(pattern, response).lenient(),
            forbid(pattern, response).fails().unlike_keepalived(Outcome::PASS, ENTRY),
        ]);
    }
    cases.extend([
        regex("name=value", &chunks),
        forbid("name=value", &chunks).lenient(),
        regex("end", &format!(r"{OK}Content-Length: 2\r\n\r\nok | pause 0.3 | send end")),
        regex(&format!("ok; {}", digest("other")), &together).fails(),
        regex(&format!("absent; {}", digest("ok")), &together).fails(),
        regex("^k", &format!("{head}o | pause 4 | send k"))
            .fails()
            .unlike_keepalived(Outcome::PASS, "What `regex` searches"),
    ]);
    compare(cases);
}

#[test]
fn tls_and_ways_of_closing() {
    let response = format!(r"{OK}\r\nok");
    let mut cases = vec![
        http("", &format!("{response} | pause 0.3 | reset")).fails(),
        http("", &format!(r"{OK}Content-Length: 2\r\n\r\nok | pause 0.3 | reset")).lenient(),
        Case::tcp("SSL_GET", &options("", ""), &format!("read | {response}")).fails(),
    ];
    for version in ["1.2", "1.3"] {
        let https = |url: &str, response: &str| {
            Case::tcp("SSL_GET", &options("", url), &format!("tls {version} | read | {response}"))
        };
        for end in
            ["pause 0", "notify", "pause 0.3 | reset", "raw not a TLS record", r"raw \x17\x03\x03\x00\x20cut"]
        {
            cases.extend([
                https(&digest("ok"), &format!("{response} | {end}")),
                https(&digest("other"), &format!("{response} | {end}")).fails(),
                https("", &format!("{OK} | {end}")).fails(),
            ]);
        }
        cases.extend([
            https("regex ok", &format!(r"{OK}Content-Length: 9\r\n\r\nok | pause 0.3 | reset")),
            https("", r"send HTTP/1.1 503 Busy\r\n\r\n | pause 0.3 | reset").fails(),
        ]);
    }
    let sni = |checker: &str, url: &str, name: &str| {
        Case::tcp("SSL_GET", &options(checker, url), &format!("tls | sni {name} | read | {response}"))
    };
    cases.extend([
        sni("", "", "none"),
        sni("enable_sni", "", "none").fails(),
        sni("enable_sni", "", "service.test"),
        sni("enable_sni", "", "service.test").in_real_server("virtualhost real.test"),
        sni("enable_sni; virtualhost check.test", "", "check.test"),
        sni("enable_sni; virtualhost check.test", "virtualhost url.test", "url.test"),
        sni("enable_sni; sni_name tls.test", "virtualhost url.test", "tls.test").lenient(),
        sni("sni_name tls.test", "", "tls.test").lenient(),
    ]);
    compare(cases);
}

#[test]
fn connect_timeout_applies_to_each_step() {
    let timed = |checker, seconds: u32, script: &str| {
        let timeout = format!("connect_timeout {seconds}");
        let options = if checker == "SMTP_CHECK" { timeout } else { options(&timeout, "") };
        Case::tcp(checker, &options, script)
    };
    let slow = "pause 2.2";
    let smtp =
        format!(r"{slow} | send 220 a\r\n | read | {slow} | send 250 b\r\n | read | {slow} | send 221 c\r\n");
    compare(vec![
        timed("HTTP_GET", 6, &format!(r"read | {slow} | {OK} | {slow} | send \r\n | {slow} | send ok")),
        timed("SSL_GET", 6, &format!(r"{slow} | tls | read | {slow} | {OK}\r\n | {slow}")).lenient(),
        timed("SMTP_CHECK", 6, &smtp),
        timed("HTTP_GET", 1, "hold").fails(),
        timed("HTTP_GET", 1, &format!(r"read | {OK}\r\nok | hold")).fails(),
        timed("SSL_GET", 1, "hold").fails(),
        timed("SSL_GET", 1, &format!(r"tls | read | {OK}\r\nok | hold")).fails(),
        timed("SMTP_CHECK", 1, r"send 220 a\r\n | hold").fails(),
        timed("HTTP_GET", 2, &format!(r"read | {OK}\r\n | drip x"))
            .fails()
            .unlike_keepalived(Outcome::Undecided, "Responses that never end"),
    ]);
}
