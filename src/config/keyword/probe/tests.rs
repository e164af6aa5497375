//! Tests of `probe`: every form is accepted, every mistake is fatal, and the `script` beside it is not validated.

use vrrpd_model::config::{HttpProbe, Probe};
use vrrpd_model::units::any_bytes::bytes_of;

use super::client_options::ClientOptions;
use crate::tests::{VALID, on_fake_host, reading, request};
use crate::{Level, Reading, Request, format, read};

/// Returns a configuration whose instance tracks a `vrrp_script` with these lines.
fn file(lines: &str) -> String {
    format!("vrrp_script chk {{\n{lines}\n}}\n{}", VALID.replace("@@", "track_script {\nchk\n}"))
}

/// Returns the probes of a configuration that must have no problem.
fn probes(text: &str) -> Vec<Probe> {
    let (reading, problems) = on_fake_host(text);
    assert_eq!((problems.as_str(), reading.exit_status()), ("", 0), "{text}");
    let model = reading.for_start().unwrap();
    assert!(!model.scripts[0].unproven && model.omitted_scripts.is_empty(), "{text}");
    assert_eq!(model.instances[0].track_scripts.len(), 1, "{text}");
    model.scripts[0].probes().to_vec()
}

fn http(arguments: &str) -> HttpProbe {
    match &probes(&file(&format!("probe {arguments}")))[..] {
        [Probe::Http(http)] => http.clone(),
        other => panic!("{other:?}"),
    }
}

fn assert_fatal(reading: Reading, what: &str) {
    assert_eq!(reading.exit_status(), 5, "{what}");
    assert!(reading.clone().for_start().is_err() && reading.for_reload().is_err(), "{what}");
}

#[test]
fn a_probe_is_displayed_as_it_is_written() {
    for line in [
        "tcp 127.0.0.1:80",
        "tcp localhost:65535",
        "tcp [::1]:80",
        "tcp [fe80::1%eth0]:22",
        r#"tcp 127.0.0.1:6379 send "PING\r\n" expect "+PONG""#,
        r#"tcp 127.0.0.1:25 expect "220 ""#,
        "http://127.0.0.1:8080/health",
        "http://localhost/a?b=c&d=$e%25",
        "http://[2001:db8::1]/ status 301",
        "https://[fe80::1%eth0]:80/ status 200-399 host www.example.com:8443 contains \"a b\" ca_file /ca.pem",
        "dns 127.0.0.1 .",
        "dns [::1]:5353 a.example.com AAAA",
        "dns localhost _sip._udp.example.com TXT",
        "ping 192.0.2.1 2001:db8::1 fe80::1%eth0 localhost",
        "ping fe80::1 dev eth0",
    ] {
        assert_eq!(Probe::summary(&probes(&file(&format!("@vrrpd probe {line}")))), format!("probe {line}"));
    }
    assert_eq!(
        Probe::Http(http("http://127.0.0.1:8080/health status 204")).to_string(),
        "http://127.0.0.1:8080/health"
    );
}

#[test]
fn other_spellings_mean_the_same() {
    for (line, usual) in [
        ("tcp \"[::ffff:127.0.0.1]:080\"", "tcp 127.0.0.1:80"),
        ("HTTP://LOCALHOST:80", "http://localhost/"),
        ("https://127.0.0.1:443?a status 200-299", "https://127.0.0.1/?a"),
        ("http://[fe80::1%25eth0]/", "http://[fe80::1%eth0]/"),
        ("\"http://127.0.0.1/a#fragment\" # comment", "http://127.0.0.1/a"),
        ("http://127.0.0.1/ contains x status 204", "http://127.0.0.1/ status 204 contains \"x\""),
        ("dns ::1 example.com. soa", "dns [::1]:53 example.com"),
        ("ping dev eth0 [::1]", "ping ::1 dev eth0"),
    ] {
        assert_eq!(
            probes(&file(&format!("probe {line}"))),
            probes(&file(&format!("probe {usual}"))),
            "{line}"
        );
    }
    assert_eq!([http("http://localhost").endpoint.port, http("https://localhost").endpoint.port], [80, 443]);
}

#[test]
fn quotes_protect_special_characters() {
    assert_eq!(http("\"http://127.0.0.1/a!b{c}\"").path, "/a!b{c}");
    for (written, text) in [
        ("\"all  ok! #1\"", "all  ok! #1"),
        (r#"'"status": "up"'"#, r#""status": "up""#),
        (r#""\"status\":\"up\"""#, r#""status":"up""#),
        (r#""{\x22ok""#, r#"{"ok"#),
        (r#""{\"status\":\"up\"}""#, r#"{"status":"up"}"#),
        ("\"it's up\"", "it's up"),
        ("status", "status"),
    ] {
        let line = format!("http://127.0.0.1/ contains {written}");
        assert_eq!(http(&line).contains.as_deref(), Some(text));
        let text = file(&format!("  @vrrpd   probe   {line}"));
        let formatted = String::from_utf8(format(text.clone().into_bytes()).unwrap()).unwrap();
        assert!(formatted.contains(&format!("\n    @vrrpd probe {line}\n")), "{formatted}");
        assert_eq!(probes(&formatted), probes(&text));
    }
}

#[test]
fn several_lines_are_kept_in_order_and_may_use_definitions() {
    let text = format!("$PORT=81\n{}", file("probe http://127.0.0.1:${PORT}/\ninterval 2\nprobe ping ::1"));
    assert_eq!(Probe::summary(&probes(&text)), "probe http://127.0.0.1:81/; probe ping ::1");
}

#[test]
fn a_comment_that_cuts_a_url_short_causes_a_warning() {
    let (reading, problems) = on_fake_host(&file("probe http://127.0.0.1/a!b status 204"));
    assert!(problems.contains("warning: the value of `probe` is truncated"), "{problems}");
    assert_eq!(reading.exit_status(), 0);
}

#[test]
fn the_script_beside_a_probe_is_not_validated() {
    let secure = "global_defs {\nenable_script_security\n}\n";
    for (global, lines) in [
        ("", "script /bin/check"),
        ("", "script \"/usr/bin/missing -fs x | grep y\" surplus"),
        (secure, "script /bin/check"),
        (secure, "script /bin/check\nuser missing"),
    ] {
        assert_ne!(on_fake_host(&format!("{global}{}", file(lines))).1, "", "{lines}");
        for both in [format!("{lines}\nprobe tcp [::1]:1"), format!("probe tcp [::1]:1\n{lines}")] {
            assert_eq!(probes(&format!("{global}{}", file(&both))).len(), 1);
        }
    }
    let text =
        format!("global_defs {{\nscript_user missing\n}}\n{}", file("script /bin/check\nprobe ping ::1"));
    assert_eq!(on_fake_host(&text).0.for_start().unwrap().scripts[0].probes().len(), 1);
}

/// The arguments of invalid lines, each with a part of its message and its suggestion.
const MISTAKES: &[(&str, &str, Option<&str>)] = &[
    ("", "or a URL is missing", None),
    ("tpc 127.0.0.1:80", "found `tpc`", Some("tcp")),
    ("icmp 127.0.0.1", "found `icmp`", Some("ping")),
    ("udp 127.0.0.1:53", "found `udp`", None),
    ("tcp://127.0.0.1:80", "expected `tcp`", Some("tcp 127.0.0.1:80")),
    ("htp://127.0.0.1/", "expected `tcp`", Some("http://127.0.0.1/")),
    ("https:/127.0.0.1/", "expected `tcp`", Some("https://127.0.0.1/")),
    ("http 127.0.0.1:80/a", "expected `tcp`", Some("http://127.0.0.1:80/a")),
    ("localhost:8080/health", "expected `tcp`", Some("http://localhost:8080/health")),
    ("[::1]:80", "expected `tcp`", Some("tcp [::1]:80")),
    ("192.0.2.1", "expected `tcp`", Some("ping 192.0.2.1")),
    ("\"tcp 127.0.0.1:80\"", "expected `tcp`", Some("probe tcp 127.0.0.1:80")),
    ("tcp", "ADDRESS:PORT after `tcp` is missing", None),
    ("tcp 127.0.0.1", "has no port", None),
    ("tcp 127.0.0.1 80", "has no port", Some("127.0.0.1:80")),
    ("tcp 127.0.0.1:0", "a port from 1 to 65535", None),
    ("tcp 127.0.0.1:65536", "a port from 1 to 65535", None),
    ("tcp 127.0.0.1:http", "a port from 1 to 65535", None),
    ("tcp 127.0.0.256:80", "expected an IP address", None),
    ("tcp [::1:80", "expected an IP address", None),
    ("tcp ::1:80", "needs brackets", Some("[::1]:80")),
    ("tcp locahost:80", "expected an IP address", Some("localhost")),
    ("tcp db.example.com:5432", "is a host name", None),
    ("tcp 0.0.0.0:80", "a single host", Some("localhost")),
    ("tcp [fe80::1]:80", "needs an interface", None),
    ("tcp [2001:db8::1%eth0]:80", "not a link-local", None),
    ("tcp 127.0.0.1:80 expcet a", "unexpected argument `expcet`", Some("expect")),
    ("tcp 127.0.0.1:80 expect a expect b", "given twice", None),
    ("tcp 127.0.0.1:80 send \"\"", "needs a value", None),
    ("tcp 127.0.0.1:80 send AUTH s3cret", "after the text of `send`", None),
    ("tcp 127.0.0.1:80 timeout 2", "unexpected argument `timeout`", None),
    ("tcp 127.0.0.1:80 \"a", "a quote is not closed", None),
    ("http://", "expected an IP address", None),
    ("http://example.com/", "add `host example.com`", None),
    ("http://::1/", "needs brackets", None),
    ("http://127.0.0.1:/", "a port from 1 to 65535", None),
    ("http://127.0.0.1/${UNDEFINED}", "opens a block", None),
    ("\"http://127.0.0.1/a b\"", "percent-encode", Some("/a%20b")),
    ("http://127.0.0.1/é", "percent-encode", Some("/%C3%A9")),
    (r"http://127.0.0.1/\r\nX:y", "percent-encode", Some("/%0D%0AX:y")),
    ("http://127.0.0.1/ host \"a\rb\"", "found `a\\x0db`", None),
    (r"http://127.0.0.1/ host a\r\nX:1", "expected a host name", None),
    ("http://127.0.0.1/ stauts 200", "unknown option", Some("status")),
    ("http://127.0.0.1/ virtualhost a", "unknown option", Some("host")),
    ("http://127.0.0.1/ contains all good", "unknown option `good`", None),
    ("http://127.0.0.1/ contains \"\"", "`contains` needs a value", None),
    ("http://127.0.0.1/ contains it's", "a quote is not closed", None),
    (r#"http://127.0.0.1/ contains "status":"up""#, "quotes inside an argument", None),
    (r#"http://127.0.0.1/ contains "{"status":"up"}""#, "quotes inside an argument", None),
    (r#"http://127.0.0.1/ contains state="up" status 200"#, "quotes inside an argument", None),
    ("http://127.0.0.1/ status", "`status` needs a value", None),
    ("http://127.0.0.1/ status 600", "from 100 to 599", None),
    ("http://127.0.0.1/ status 299-200", "from 100 to 599", None),
    ("http://127.0.0.1/ status 3xx", "from 100 to 599", Some("300-399")),
    ("http://127.0.0.1/ status 200 status 204", "given twice", None),
    ("http://127.0.0.1/ ca_file /ca.pem", "requires an `https://` URL", Some("https://127.0.0.1/")),
    ("dns 127.0.0.1", "the name to query", None),
    ("dns example.com A", "is a host name", None),
    ("dns 127.0.0.1 5353 example.com", "a domain name", Some("127.0.0.1:5353")),
    ("dns 127.0.0.1 a..b", "a domain name", None),
    ("dns 127.0.0.1 example.com AAA", "the record type", Some("AAAA")),
    ("dns 127.0.0.1 example.com A x", "unexpected argument `x`", None),
    ("ping", "an address after `ping` is missing", None),
    ("ping dev eth0", "an address after `ping` is missing", None),
    ("ping gateway", "is a host name", None),
    ("ping 224.0.0.1", "a single host", None),
    ("ping 192.0.2.1:80", "has a port", None),
    ("ping fe80::1", "needs an interface", None),
    ("ping fe80::1%mac0 dev eth0", "another interface", None),
    ("ping 192.0.2.1 interface eth0", "found `interface`", Some("dev")),
    ("ping 192.0.2.1 dev", "`dev` needs a value", None),
    ("ping 192.0.2.1 dev a/b", "an interface name", None),
];

#[test]
fn every_mistake_is_fatal_and_explained() {
    for (arguments, message, suggestion) in MISTAKES {
        for beside in ["", "script /bin/check\nprobe ping ::1\n"] {
            let (reading, printed) = on_fake_host(&file(&format!("{beside}@vrrpd probe {arguments}")));
            let mut problems = reading.problems.clone();
            problems.retain(|problem| {
                !matches!(problem.code, "odd-character" | "unclosed-quote" | "unexpected-brace")
            });
            let [problem] = &problems[..] else { panic!("{arguments}: {printed}") };
            assert!(problem.code == "probe" && problem.text.contains(message), "{arguments}: {printed}");
            assert_eq!(problem.suggestion.as_deref(), *suggestion, "{arguments}");
            assert_fatal(reading, arguments);
        }
    }
}

#[test]
fn an_error_points_to_its_argument() {
    let (_, problems) = reading(&[("k.conf", &file("  probe  \"http://127.0.0.1/\"  status 99"))]);
    insta::assert_snapshot!(problems, @"k.conf:2:38: error: invalid `probe`, so the configuration is rejected: expected a status code from 100 to 599, or a range such as `200-399`, found `99`");
}

#[test]
fn a_password_in_a_url_is_rejected_and_not_shown() {
    for arguments in [
        "http://admin:s3cret@127.0.0.1/",
        "http://admin:s3cret/1@127.0.0.1/",
        "htp://admin:s3cret@127.0.0.1/",
        "redis://:s3cret@127.0.0.1:6379",
        "tcp admin:s3cret@127.0.0.1:80",
    ] {
        let (reading, printed) = on_fake_host(&file(&format!("probe {arguments}")));
        assert!(printed.contains("cannot contain a user or password"), "{printed}");
        assert!(!format!("{:?}", reading.problems).contains("s3cret"), "{:?}", reading.problems);
        assert_fatal(reading, &printed);
    }
}

#[test]
fn a_missing_interface_is_fatal_without_dynamic_interfaces() {
    for line in ["probe ping 192.0.2.1 dev eth7", "probe tcp [fe80::1%eth7]:80"] {
        let (reading, printed) = on_fake_host(&file(line));
        assert!(printed.contains("interface `eth7` does not exist"), "{printed}");
        assert_fatal(reading, line);
        assert_eq!(probes(&format!("global_defs {{\ndynamic_interfaces\n}}\n{}", file(line))).len(), 1);
    }
}

#[test]
fn a_ca_file_must_contain_a_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let (config, ca) = (directory.path().join("k.conf"), directory.path().join("ca.pem"));
    std::fs::write(&config, "vrrp_script chk {\nprobe https://127.0.0.1/ ca_file ca.pem\n}\n").unwrap();
    let on_this_host = || read(&Request { level: Level::Host, ..request(&config) });
    let assert_rejected = |why: &str| {
        let reading = on_this_host();
        assert!(reading.problems[0].text.contains(why), "{:?}", reading.problems);
        assert_fatal(reading, why);
    };
    assert_rejected("cannot be read");
    std::fs::write(&ca, "text").unwrap();
    assert_rejected("contains no CERTIFICATE");
    std::fs::write(&ca, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n").unwrap();
    let model = on_this_host().for_start().unwrap();
    assert_eq!(model.scripts[0].probes()[0].line(), format!("https://127.0.0.1/ ca_file {}", ca.display()));
}

#[test]
fn a_client_probe_has_the_arguments_of_a_probe() {
    let (reading, problems) =
        on_fake_host(&VALID.replace("@@", "client_probe tcp 192.0.2.1:80\nclient_probe ping ::1"));
    assert_eq!(problems, "");
    let model = reading.for_start().unwrap();
    let [client_probe] = &model.client_probes[..] else { panic!("{:?}", model.client_probes) };
    assert_eq!(client_probe.instance, "VI_1");
    assert_eq!(Probe::summary(&client_probe.probes), "probe tcp 192.0.2.1:80; probe ping ::1");
}

#[test]
fn every_kind_of_client_probe_takes_the_timing_options() {
    for (lines, period, timeout, time_to_fail) in [
        ("tcp 192.0.2.1:80", 2.0, 2.0, 6.0),
        ("tcp 192.0.2.1:80 timeout 5", 2.0, 5.0, 9.0),
        ("http://192.0.2.1/ interval 10 contains timeout fall 2", 10.0, 10.0, 20.0),
        ("dns 192.0.2.1 example.com timeout 0.5 A", 2.0, 0.5, 4.5),
        ("dns 192.0.2.1 fall fall 1", 2.0, 2.0, 2.0),
        ("ping 192.0.2.1 timeout 9 192.0.2.2", 3.0, 9.0, 15.0),
        ("ping 192.0.2.1 timeout 1 fall 5\nclient_probe ping 192.0.2.2", 2.0, 2.0, 10.0),
    ] {
        let (reading, problems) = on_fake_host(&VALID.replace("@@", &format!("client_probe {lines}")));
        assert_eq!(problems, "", "{lines}");
        let timing = reading.for_start().unwrap().client_probes[0].timing;
        let times = [timing.period(), timing.timeout(), timing.time_to_fail()];
        assert_eq!(times.map(|time| time.as_secs_f64()), [period, timeout, time_to_fail], "{lines}");
    }
}

#[test]
fn an_invalid_timing_is_reported_with_its_range() {
    for (options, expected) in [
        ("timeout 0", "expected 0.1 to 300 seconds after `timeout`, found `0`"),
        ("timeout 5s", "0.1 to 300 seconds"),
        ("interval -1", "0.1 to 300 seconds after `interval`"),
        ("interval 99999999999999999999", "0.1 to 300 seconds"),
        ("interval", "0.1 to 300 seconds after `interval`, found nothing"),
        ("fall 0", "from 1 to 100 after `fall`"),
        ("fall 1.5", "from 1 to 100"),
        ("fall 2 fall 3", "`fall` is given twice"),
        ("rise 2", "the options are `interval`, `timeout`, `fall` and `failover`"),
    ] {
        for probe in ["tcp 192.0.2.1:80", "http://192.0.2.1/"] {
            let (reading, printed) =
                on_fake_host(&VALID.replace("@@", &format!("client_probe {probe} {options}")));
            assert!(printed.contains(expected), "{options}: {printed}");
            assert!(reading.diagnostics().any(|one| one.fails_check() && one.rejects_reload()), "{options}");
        }
    }
}

#[test]
fn an_invalid_client_probe_fails_the_check_and_is_ignored_at_a_start() {
    let mistakes = MISTAKES.iter().map(|(arguments, ..)| *arguments).filter(|arguments| {
        !arguments.contains('{')
            && !ClientOptions::TIMING.iter().any(|name| arguments.contains(&format!(" {name} ")))
    });
    for arguments in mistakes.chain(["ping 192.0.2.1 dev absent0", "tcp [fe80::1%absent0]:80"]) {
        let (reading, printed) =
            on_fake_host(&VALID.replace("@@", &format!("@vrrpd client_probe {arguments}")));
        assert!(
            reading.diagnostics().any(|one| one.fails_check() && one.rejects_reload()),
            "{arguments}: {printed}"
        );
        let model = reading.for_start().unwrap_or_else(|_| panic!("{arguments}: {printed}"));
        assert!(model.client_probes.is_empty() && model.instances.len() == 1, "{arguments}");
    }
}

#[test]
fn the_error_of_a_client_probe_does_not_publish_the_query() {
    for arguments in
        ["http://192.0.2.1/?k=hunter2 bogus", "htp://192.0.2.1/?k=hunter2", "192.0.2.1/?k=hunter2"]
    {
        let (reading, _) = on_fake_host(&VALID.replace("@@", &format!("client_probe {arguments}")));
        let messages: Vec<String> = reading.diagnostics().map(|one| one.public_message()).collect();
        assert!(!messages.is_empty() && !messages.concat().contains("hunter2"), "{messages:?}");
    }
}

const NODES: &str = "global_defs {\nmetrics 192.0.2.11:9165\nnodes 192.0.2.11:9165 192.0.2.12:9165\n}\n";

/// Returns a configuration with `nodes`, whose instance has `client_probe` with these arguments.
fn with_nodes(arguments: &str) -> String {
    NODES.to_owned() + &VALID.replace("@@", &format!("client_probe {arguments}"))
}

#[test]
fn every_kind_of_client_probe_takes_failover_among_its_options() {
    for (lines, probes, failover) in [
        ("tcp 192.0.2.1:80", "tcp 192.0.2.1:80", false),
        ("tcp 192.0.2.1:80 failover", "tcp 192.0.2.1:80", true),
        ("tcp 192.0.2.1:80 fall 2 failover timeout 1", "tcp 192.0.2.1:80", true),
        ("http://192.0.2.1/ failover status 301", "http://192.0.2.1/ status 301", true),
        ("https://192.0.2.1/ host a failover", "https://192.0.2.1/ host a", true),
        ("https://192.0.2.1/ host failover", "https://192.0.2.1/ host failover", false),
        ("http://192.0.2.1/ contains failover", "http://192.0.2.1/ contains \"failover\"", false),
        ("dns 192.0.2.1 example.com failover", "dns 192.0.2.1 example.com", true),
        ("dns 192.0.2.1 example.com failover TXT", "dns 192.0.2.1 example.com TXT", true),
        ("ping 192.0.2.1 failover 192.0.2.2", "ping 192.0.2.1 192.0.2.2", true),
        ("ping ::1\nclient_probe ping ::2 failover\nclient_probe ping ::3", "ping ::1", true),
    ] {
        let (reading, problems) = on_fake_host(&with_nodes(lines));
        assert_eq!(problems, "", "{lines}");
        let client_probe = &reading.for_start().unwrap().client_probes[0];
        assert_eq!(
            (client_probe.probes[0].line().as_str(), client_probe.failover),
            (probes, failover),
            "{lines}"
        );
    }
}

#[test]
fn a_mistake_in_failover_is_explained_for_every_kind_of_probe() {
    for probe in ["tcp 192.0.2.1:80", "http://192.0.2.1/", "dns 192.0.2.1 example.com", "ping 192.0.2.1"] {
        for (options, expected) in [
            ("failovr", "did you mean `failover`?"),
            ("fail_over", "did you mean `failover`?"),
            ("Failover", "did you mean `failover`?"),
            ("failover failover", "`failover` is given twice"),
        ] {
            let (_, printed) = on_fake_host(&with_nodes(&format!("{probe} {options}")));
            assert!(printed.contains(expected), "{probe} {options}: {printed}");
        }

        let (reading, printed) = on_fake_host(&file(&format!("probe {probe} failover")));
        assert!(printed.contains("`failover` is an option of `client_probe` only"), "{probe}: {printed}");
        assert_fatal(reading, probe);
    }
}

#[test]
fn failover_that_cannot_work_fails_the_check_and_is_ignored_at_a_start() {
    const ROLE: &str = "vrrp_script role {\nprobe tcp 127.0.0.1:80\nselects_role\n}\n";
    const TRACK: &str = "track_script {\nrole\n}";
    let plain = with_nodes("tcp 192.0.2.1:80 failover");
    let with_other = |lines: &str| {
        format!(
            "{ROLE}{plain}vrrp_instance other {{\ninterface eth0\nvirtual_router_id 77\n\
             virtual_ipaddress {{\n192.0.2.77\n}}\n{lines}\n}}\n"
        )
    };
    let group = |lines: &str| format!("vrrp_sync_group both {{\ngroup {{\nVI_1\nother\n}}\n{lines}\n}}\n");
    let takeover = |name: &str| {
        format!(
            "vrrp_service app {{\nagent /bin/check\nparams {{\ndevice /dev/sdb\n}}\n}}\n\
             vrrp_takeover {name} {{\nservices {{\napp\n}}\n}}\n"
        )
    };

    for (text, reason) in [
        (plain.replace(NODES, ""), "without `nodes`"),
        (plain.replace("metrics", "control off\nmetrics"), "with `control off`"),
        (plain.clone() + &takeover("VI_1"), "`vrrp_takeover VI_1` applies to `VI_1`"),
        (with_other("") + &group("") + &takeover("both"), "`vrrp_takeover both` applies to `VI_1`"),
        (ROLE.to_owned() + &plain.replace("failover", &format!("failover\n{TRACK}")), "`VI_1` tracks `role`"),
        (with_other("") + &group(TRACK), "`VI_1` tracks `role`"),
        (with_other(TRACK) + &group(""), "the sync group `both` moves as a whole: `other` tracks `role`"),
    ] {
        let (reading, printed) = on_fake_host(&text);
        assert!(printed.contains(&format!("`failover` is ignored, because {reason}")), "{reason}: {printed}");
        assert!(reading.diagnostics().any(|one| one.fails_check() && one.rejects_reload()), "{reason}");

        let model = reading.for_start().unwrap_or_else(|_| panic!("{reason}: {printed}"));
        assert_eq!(model.instances[0].name, "VI_1");
        assert!(!model.client_probes[0].failover, "{reason}");
    }

    let (reading, printed) = on_fake_host(&(with_other(TRACK) + &takeover("other")));
    assert!(reading.for_start().unwrap().client_probes[0].failover, "{printed}");
}

#[test]
fn the_errors_about_failover_are_public_even_after_a_url() {
    for (text, expected) in [
        (VALID.replace("@@", "client_probe http://192.0.2.1/?token=hunter2 failover"), "without `nodes`"),
        (with_nodes("http://192.0.2.1/?k=hunter2 failovr"), "unexpected argument `failovr`"),
        (file("probe http://192.0.2.1/?k=hunter2 failover"), "an option of `client_probe` only"),
    ] {
        let (reading, _) = on_fake_host(&text);
        let messages: String = reading.diagnostics().map(|one| one.public_message()).collect();
        assert!(messages.contains(expected) && !messages.contains("hunter2"), "{messages}");
    }
}

#[test]
fn the_text_of_send_has_any_bytes_and_is_secret() {
    let parsed = probes(&file(r#"probe tcp 127.0.0.1:5432 send "\x00\xd2s3cret" expect R"#));
    let [Probe::Exchange(exchange)] = &parsed[..] else { panic!("{parsed:?}") };
    assert_eq!(*bytes_of(exchange.send.as_ref().unwrap()), *b"\x00\xd2s3cret");
    assert_eq!(Probe::redacted_summary(&parsed).to_string(), r#"probe tcp 127.0.0.1:5432 expect "R""#);
}
