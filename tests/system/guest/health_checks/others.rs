//! Tests of the health checks other than `HTTP_GET` and `SSL_GET`, and of network failures for all kinds of check.

use super::case::{Case, Outcome};
use super::compare;

#[test]
fn tcp_and_smtp() {
    let smtp = |greeting: &str, helo: &str, quit: &str| {
        Case::tcp("SMTP_CHECK", "", &format!("send {greeting} | read | send {helo} | read | {quit}"))
    };
    let (greeting, helo, quit) = (r"220 a\r\n", r"250 b\r\n", r"send 221 c\r\n");
    let mut cases = vec![
        Case::tcp("TCP_CHECK", "", "hold"),
        Case::tcp("TCP_CHECK", "", "send text"),
        Case::without_server("TCP_CHECK", "connect_ip 127.0.0.1"),
    ];
    // In these SMTP replies, `@` stands for the expected reply code.
    for (reply, passes) in [
        (r"@ text\r\n", true),
        (r"@ text\n", true),
        (r"@\n", true),
        (r"@ te | pause 0.3 | send xt\r\n", true),
        (r"@ text\r\n@ again\r\n", true),
        (r"@ text\r\n554 no\r\n", true),
        (r"@ text\r\n\r\n", true),
        (r"@ text\r\nrest", true),
        (r"554 no\r\n", false),
        (r"@0 text\r\n", false),
        (r"\r\n@ text\r\n", false),
    ] {
        cases.push(smtp(&reply.replace('@', "220"), helo, quit).passes_if(passes));
        cases.push(smtp(greeting, &reply.replace('@', "250"), quit).passes_if(passes));
    }
    cases.extend(
        [r"220\r\n", r"220-a\r\n220 b\r\n", r"220 {600}\r\n"]
            .map(|greeting| smtp(greeting, helo, quit).lenient()),
    );
    cases.extend([r"send 500 c\r\n", r"send 221-c\r\n", r"send \n"].map(|quit| smtp(greeting, helo, quit)));
    cases.extend(["pause 0", "reset", "send 221"].map(|quit| smtp(greeting, helo, quit).fails()));
    compare(cases);
}

#[test]
fn udp_dns_and_ping() {
    let udp = |options: &str, script: &str| Case::udp("UDP_CHECK", options, script);
    let mut cases = Vec::new();
    // Options, and the reply lengths that pass. The reply consists of the byte 0x78.
    for (options, lengths) in [
        ("", 0..=65_535),
        ("require_reply", 0..=65_535),
        ("require_reply; min_reply_length 4; max_reply_length 8", 0..=65_535),
        ("require_reply 787X", 0..=255),
        ("require_reply 78; min_reply_length 4500; max_reply_length 6000", 4500..=6000),
    ] {
        for length in [0, 255, 256, 5000, 60_000] {
            cases.push(udp(options, &format!("send {{{length}}}")).passes_if(lengths.contains(&length)));
        }
    }
    cases.extend([
        udp("require_reply 79", "send {2}").fails(),
        udp("connect_timeout 1", ""),
        udp("connect_timeout 1; require_reply", "").fails(),
        udp("require_reply", "expect keepalived check - keepalived ch | send ok"),
        udp("payload 0102; require_reply 0102", "send {0:}"),
        Case::without_server("UDP_CHECK", "connect_ip 127.0.0.1"),
    ]);
    let dns = |options: &str, script: &str| Case::udp("DNS_CHECK", options, script);
    cases.extend([
        dns("", r"send {0:2}\x81\x80{4:}"),
        dns("", r"send {0:2}\x83\x80{8}"),
        dns("", r"send {0:2}\x81\x80{5000}"),
        dns("type A; name www.test", r"expect {0:12}\x03www\x04test\0\0\x01 | send {0:2}\x81\x80{4:}"),
        dns("", r"send {0:} | send {0:2}\x81\x80{4:}"),
        dns("", r"send {0:2}\x81\x82{4:}").fails(),
        dns("", r"send {0:2}\x81\x83{4:}").fails(),
        dns("connect_timeout 1", "send {0:}").fails(),
        Case::without_server("DNS_CHECK", "connect_ip 127.0.0.1"),
    ]);
    // The request and the reply start at the ICMP identifier.
    cases.extend(
        ["{0:}", "{0:68}", "{0:4}", "{0:4}{128}", "{0:}{100}"]
            .map(|reply| Case::ping("", &format!("send {reply}"))),
    );
    cases.extend([
        Case::ping("connect_timeout 1", "").fails(),
        Case::ping("bindto 192.0.2.99", "send {0:}"),
        Case::ping("connect_timeout 3; bind_if silent", "send {0:}")
            .fails()
            .unlike_keepalived(Outcome::PASS, "`PING_CHECK` options"),
    ]);
    compare(cases);
}

#[test]
fn scripts_and_files() {
    let misc =
        |options: &str, script: &str| Case::file("MISC_CHECK", options, &format!(r"#!/bin/sh\n{script}\n"));
    let mut cases = vec![
        misc("", "exit 0"),
        misc("", "exit 1").fails(),
        misc("", "exit 7").fails(),
        misc("", "kill -9 $$").fails(),
        misc("misc_dynamic", "exit 0"),
        misc("misc_dynamic", "exit 1").fails(),
        misc("misc_dynamic", "exit 7").expects(Outcome::Weight(5)),
        misc("", "sleep 600 &"),
        misc("", "head -c 100000 /dev/zero >&2"),
        misc("", "read line || exit 0"),
        Case::file("MISC_CHECK", "", r"exit 0\n"),
    ];
    for (content, value) in [
        ("", 0),
        (r"0\n", 0),
        ("text", 0),
        (r"1\n", 1),
        ("-3", -3),
        (r" \n2x", 2),
        ("0x3", 3),
        ("010", 8),
        ("1.5", 1),
        ("99999999999", 0),
    ] {
        cases.extend([
            Case::file("FILE_CHECK", "weight 0", content).passes_if(value == 0),
            Case::file("FILE_CHECK", "weight 1", content)
                .expects(Outcome::Weight(10u32.saturating_add_signed(value))),
        ]);
    }
    compare(cases);
}

/// Tests `MISC_CHECK` scripts that time out. They are separate from the other script tests, because starting all
/// scripts at once can itself take as long as the timeout.
#[test]
fn scripts_that_time_out() {
    let misc = |script: &str| Case::file("MISC_CHECK", "misc_timeout 10", &format!(r"#!/bin/sh\n{script}\n"));
    let terminated = r#"#!/bin/sh\ntrap "exit 143" TERM\nsleep 600 &\nwait\n"#;
    compare(vec![
        misc("exec sleep 600").fails(),
        misc(r#"trap "exit 0" TERM\nsleep 600 &\nwait"#),
        Case::file("MISC_CHECK", "misc_timeout 10; misc_dynamic", terminated)
            .fails()
            .unlike_keepalived(Outcome::Weight(141), "A `misc_dynamic` script that times out"),
    ]);
}

#[test]
fn path_failures() {
    let mut cases = Vec::new();
    for (checker, options) in [
        ("TCP_CHECK", ""),
        ("HTTP_GET", "url {; path /; }"),
        ("SSL_GET", "url {; path /; }"),
        ("SMTP_CHECK", ""),
        ("DNS_CHECK", ""),
        ("UDP_CHECK", "require_reply"),
        ("PING_CHECK", ""),
    ] {
        let case = |path: &str| Case::without_server(checker, &format!("connect_ip {path}; {options}"));
        let keepalived_fails = matches!(checker, "UDP_CHECK" | "PING_CHECK");
        // Unreachable routes.
        cases.extend(["203.0.113.3", "2001:db8::3"].map(case));
        // Blackhole routes, prohibit routes, and a link that is deleted after the start.
        for path in [
            "203.0.113.1",
            "2001:db8::1",
            "203.0.113.2",
            "2001:db8::2",
            "198.51.100.2; bindto 198.51.100.1",
            "198.51.100.2; bind_if deleted",
        ] {
            cases.push(match keepalived_fails {
                true => case(path),
                false => case(path).unlike_keepalived(Outcome::Undecided, "Unreachable real servers"),
            });
        }
        // The address of the virtual servers and the VIP of the instance. A ping would be sent from another address.
        if checker != "PING_CHECK" {
            for vip in ["10.0.0.1", "10.0.0.2"] {
                let case = case(&format!("198.18.0.2; bindto {vip}")).expects(Outcome::Undecided);
                cases.push(if keepalived_fails { case.lenient() } else { case });
            }
        }
    }
    compare(cases);
}
