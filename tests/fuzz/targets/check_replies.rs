//! The replies of real servers to health checks and probes, and those of a mail server to an alert.
//!
//! The first byte selects the protocol. The second is the size of each read from a stream, or a setting of the check.

use std::time::Duration;

use vrrpd_model::config::virtual_server::{HttpProtocol, Url};
use vrrpd_proto::balancer::{Target, UrlProbe};
use vrrpd_sys::checker::{fuzz, parse_http_response};
use vrrpd_sys::notify::fuzz::send_mail;

use super::node::PEER;
use super::support::{assert_short_line, block_on};

/// The MD5 digest of "hello\n".
const DIGEST: &str = "b1946ac92492d2347c6235b4d2611184";

pub(super) fn run(input: &[u8]) {
    let [kind, setting, reply @ ..] = input else { return };
    let reads: Vec<&[u8]> = reply.chunks(usize::from(*setting) + 1).collect();
    let result = match kind {
        b'h' => status(reply, &reads),
        b'5' => http(Url { digest: Some(DIGEST.to_owned()), ..Url::default() }, &reads),
        b'r' | b'R' => http(
            Url { regex: Some("hel+o".to_owned()), regex_no_match: *kind == b'R', ..Url::default() },
            &reads,
        ),
        b'p' => probe(reply, &reads),
        b's' => block_on(fuzz::smtp(&reads)),
        b'm' => mail(reply),
        b'd' => dns(reply),
        b'u' => fuzz::udp(&[(b'o', 0xff), (*setting, 0x0f)], &(2..=16), reply),
        b'i' => return echo(reply),
        _ => return,
    };
    if let Err(error) = result {
        assert_short_line(&error);
    }
}

fn http(url: Url, reads: &[&[u8]]) -> Result<(), String> {
    let timeout = Duration::from_secs(600);
    let target =
        Target { address: PEER, port: 80, source: None, source_port: 0, interface: None, fwmark: 0, timeout };
    let protocol = HttpProtocol::V1_1;
    let probe = UrlProbe { tls: false, virtualhost: None, protocol, sni: None, tls_compliant: false, url };
    block_on(fuzz::http(&target, &probe, reads))
}

fn status(reply: &[u8], reads: &[&[u8]]) -> Result<(), String> {
    let result = http(Url::default(), reads);
    assert_eq!(result.is_ok(), http(Url::default(), &[reply]).is_ok(), "the size of the reads matters");
    // An interim response is followed by another one.
    let is_possible = parse_http_response(reply).is_some_and(|(status, _)| (100..300).contains(&status));
    assert!(result.is_err() || is_possible);
    result
}

fn probe(reply: &[u8], reads: &[&[u8]]) -> Result<(), String> {
    let [result, at_once] =
        [reads, &[reply]].map(|reads| block_on(fuzz::http_probe(&(200..=299), b"hello", reads)));
    assert_eq!(result.is_ok(), at_once.is_ok(), "the size of the reads matters");
    result
}

fn mail(replies: &[u8]) -> Result<(), String> {
    let (result, left) = block_on(send_mail(vec!["a".to_owned(), "b".to_owned()], replies));
    assert!(result.is_err() || left.is_empty(), "a recipient is left after a success");
    result
}

fn dns(reply: &[u8]) -> Result<(), String> {
    let result = fuzz::dns(u16::from_be_bytes(*b"id"), reply);
    assert!(result.is_none() || reply.starts_with(b"id"));
    result.unwrap_or(Ok(()))
}

fn echo(packet: &[u8]) {
    for address in [PEER, "2001:db8::2".parse().unwrap()] {
        let is_reply = fuzz::is_echo_reply(address, b"\x08\0\0\0idsq", packet);
        assert!(!is_reply || packet.windows(2).any(|sequence| sequence == b"sq"));
    }
}
