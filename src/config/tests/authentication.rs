//! Tests of `authentication`, `auth_hmac` and the packet options.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Authentication, Hmac, HmacKey, HmacMode, OldChecksum, Transport, VrrpInstance};
use vrrpd_model::units::Priority;

use super::{VALID, check, on_fake_host};
use crate::{Level, Request, read};

const SECRET: &str = "0123456789abcdef0123456789abcdef";

/// Parses a `vrrp_instance` block that contains the lines `inner`. Returns the instance and the reported
/// problems.
fn instance(inner: &str) -> (VrrpInstance, String) {
    let (reading, problems) = on_fake_host(&VALID.replace("@@", inner));
    (Arc::unwrap_or_clone(reading.model.expect("a model").instances.swap_remove(0)), problems)
}

fn hmac(lines: &str) -> (Authentication, String) {
    let (parsed, problems) = instance(&format!("auth_hmac {{\n{lines}\n}}"));
    (parsed.authentication, problems)
}

#[test]
fn auth_hmac_has_the_defaults_of_keepalived() {
    let (parsed, problems) = hmac(&format!("key 7 {SECRET}\nkey 8 hex:{}\nactive_key 7", "0a".repeat(64)));
    assert_eq!(problems, "");
    let keys =
        vec![HmacKey { id: 7, secret: SECRET.as_bytes().to_vec() }, HmacKey { id: 8, secret: vec![10; 64] }];
    let window = Some(Duration::from_secs(5));
    assert_eq!(parsed, Authentication::Hmac(Hmac { keys, active: 7, mode: HmacMode::Enforce, window }));
}

#[test]
fn the_window_is_three_intervals_between_its_bounds_unless_given() {
    for (interval, line, seconds) in [
        ("1", "", Some(5)),
        ("3", "", Some(9)),
        ("200", "", Some(300)),
        ("3", "time_window 20", Some(20)),
        ("3", "time_window 20\nanti_replay monotonic", None),
    ] {
        let block = format!("advert_int {interval}\nauth_hmac {{\nkey 7 {SECRET}\nactive_key 7\n{line}\n}}");
        let (parsed, problems) = instance(&block);
        let Authentication::Hmac(hmac) = parsed.authentication else { panic!("{problems}") };
        assert_eq!(hmac.window, seconds.map(Duration::from_secs), "{interval} {line}");
    }
}

#[test]
fn a_key_file_is_read_and_an_invalid_secret_drops_the_key() {
    let (parsed, problems) = hmac("key 7 file:/key\nactive_key 7");
    let Authentication::Hmac(hmac_) = parsed else { panic!("{problems}") };
    assert_eq!(hmac_.keys, [HmacKey { id: 7, secret: vec![7; 32] }]);
    for secret in ["file:/elsewhere", "short", "hex:0123", "hex:zz"] {
        let (parsed, problems) = hmac(&format!("key 7 {secret}\nactive_key 7"));
        assert_eq!(parsed, Authentication::None);
        assert!(
            problems.contains("32 to 64 bytes") && problems.contains("no `key` whose ID matches"),
            "{problems}"
        );
        assert!(!problems.contains("short") && !problems.contains("0123"), "{problems}");
    }
}

/// Parses a configuration whose `auth_hmac` key file contains `text`. Returns the secret, if it is usable.
fn secret_in_file(text: &[u8]) -> Option<Vec<u8>> {
    secret_at("key", text)
}

/// Writes `text` to a file named `key`, and parses a configuration whose `auth_hmac` key is `file:{path}`. Returns the
/// secret, if it is usable.
fn secret_at(path: &str, text: &[u8]) -> Option<Vec<u8>> {
    let directory = tempfile::tempdir().unwrap();
    let main = directory.path().join("k.conf");
    std::fs::write(directory.path().join("key"), text).unwrap();
    let block = &format!("auth_hmac {{\nkey 7 file:{path}\nactive_key 7\n}}");
    let configuration = "global_defs {\ndynamic_interfaces\n}\n".to_owned() + &VALID.replace("@@", block);
    std::fs::write(&main, configuration).unwrap();
    let model = read(&Request { level: Level::Host, ..Request::offline(&main) }).for_start().unwrap();
    match &model.instances[0].authentication {
        Authentication::Hmac(hmac) => Some(hmac.keys[0].secret.clone()),
        _ => None,
    }
}

#[test]
fn a_key_file_is_assumed_to_be_valid_when_the_host_is_not_inspected() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = "vrrp_instance a {\ninterface eth0\nvirtual_router_id 1\nauth_hmac {\nkey 1 file:/missing\nactive_key 1\n}\n\
                virtual_ipaddress {\n10.0.0.1\n}\n}\n";
    std::fs::write(file.path(), text).unwrap();
    assert_eq!(read(&Request::offline(file.path())).problems, []);
}

#[test]
fn a_key_file_that_is_not_beside_the_configuration_is_found_in_the_working_directory() {
    let path = "../../tests/fixtures/configurations/scripts/hmac.key";
    assert_eq!(secret_at(path, b"").unwrap(), std::fs::read(path).unwrap().trim_ascii_end());
}

/// Tests the parsing of `auth_hmac` key files. The expected secrets were confirmed with keepalived 2.4.3's adverts.
#[test]
fn key_files_yield_the_same_secrets_as_in_keepalived() {
    let hex = format!("hex:{}", "ab".repeat(32));
    for (suffix, more) in [
        (" \n", Some(&[][..])),
        ("\t \r\n", Some(&[])),
        ("\0 ignored", Some(&[])),
        (" CD\tef", Some(&[0xcd, 0xef])),
        ("c", Some(&[0x0c])),
        ("cde f\n", Some(&[0xcd, 0x0e, 0x0f])),
        ("c\td", None),
        ("\n \n", None),
        ("\ncd\n", None),
        (" # comment", None),
        ("xx", None),
    ] {
        let expected = more.map(|more| [&[0xab; 32], more].concat());
        assert_eq!(secret_in_file(format!("{hex}{suffix}").as_bytes()), expected, "{suffix:?}");
    }
    for (prefix, suffix, kept) in [
        ("", "\r\n\n", ""),
        ("", " \n", " "),
        ("", "\nsecond line\n", "\nsecond line"),
        ("", "\n\0ignored", "\n"),
        (" ", "", ""),
        ("\u{feff}", "", ""),
        ("HEX:", "", ""),
    ] {
        let (text, expected) = (format!("{prefix}{SECRET}{suffix}"), format!("{prefix}{SECRET}{kept}"));
        assert_eq!(secret_in_file(text.as_bytes()), Some(expected.into_bytes()), "{text:?}");
    }
    for text in [format!("\u{feff}{hex}"), format!(" {hex}"), format!("{SECRET}{SECRET} "), String::new()] {
        assert_eq!(secret_in_file(text.as_bytes()), None, "{text:?}");
    }
}

#[test]
fn authentication_that_cannot_be_used_holds_the_instance_in_fault() {
    let password = "authentication {\nauth_type PASS\nauth_pass secret\n}";
    let signing = format!("auth_hmac {{\nkey 7 {SECRET}\nactive_key 7\n}}");
    for (block, unusable) in [
        ("auth_hmac {\n}".to_owned(), true),
        (signing.replace(SECRET, "file:/elsewhere"), true),
        (signing.replace("active_key 7", "active_key 8"), true),
        (signing.replace("active_key 7", "mode permissive"), true),
        (format!("{password}\n{}", signing.replace(SECRET, "short")), true),
        (password.replace("auth_pass secret", ""), false),
        (password.replace("PASS", "pass"), false),
        (password.replace("PASS", "NONE"), false),
        (password.replace("auth_type PASS", ""), false),
        (format!("version 3\n{password}"), false),
        (format!("strict_mode\n{password}"), false),
        (signing.replace("active_key", "key 8 short\nactive_key"), false),
        (format!("authentication {{\nauth_type PASS\n}}\n{signing}"), false),
    ] {
        let (parsed, problems) = instance(&block);
        assert_eq!(parsed.authentication_unusable, unusable, "{block}");
        assert_eq!(problems.contains("stays in FAULT"), unusable, "{block}: {problems}");
        assert!(!problems.is_empty(), "{block}");
    }
}

#[test]
fn auth_hmac_replaces_authentication_and_is_enforced_in_strict_mode() {
    let block = format!(
        "authentication {{\nauth_type PASS\nauth_pass secret\n}}\nauth_hmac {{\nkey 7 {SECRET}\nactive_key 7\n}}"
    );
    let (parsed, problems) = instance(&block);
    assert!(matches!(parsed.authentication, Authentication::Hmac(_)));
    assert!(problems.contains("overrides `authentication`"), "{problems}");
    let block = format!("strict_mode\nauth_hmac {{\nkey 7 {SECRET}\nactive_key 7\nmode permissive\n}}");
    let (parsed, problems) = instance(&block);
    let Authentication::Hmac(hmac) = parsed.authentication else { panic!("{problems}") };
    assert_eq!(hmac.mode, HmacMode::Enforce);
}

#[test]
fn ah_is_for_vrrpv2_over_ipv4() {
    let ah = "authentication {\nauth_type AH\nauth_pass secret\n}";
    assert!(matches!(instance(ah).0.authentication, Authentication::Ah(_)));
    for line in ["version 3", "strict_mode"] {
        let (parsed, problems) = instance(&format!("{line}\n{ah}"));
        assert_eq!(parsed.authentication, Authentication::None, "{line}");
        assert!(problems.contains("is ignored"), "{problems}");
    }
}

#[test]
fn strict_mode_overrides_advert_handling_and_accept_mode() {
    let (parsed, problems) = instance("strict_mode");
    assert!(parsed.lower_prio_no_advert && !parsed.higher_prio_send_advert && !parsed.accept, "{parsed:?}");
    assert_eq!((parsed.announce.lower_prio_repeat, parsed.owner_ignore_adverts), (0, false));
    assert_eq!(problems, "");
    let (owner, _) = instance("strict_mode\npriority 255");
    assert!(owner.owner_ignore_adverts && owner.accept, "{owner:?}");
    assert!(instance("").0.accept);
}

#[test]
fn timer_expired_backup_needs_nopreempt() {
    let best = |inner: &str| instance(inner).0.timer_expired_backup.map(Priority::get);
    assert_eq!(best("nopreempt\ntimer_expired_backup 100"), Some(100));
    assert_eq!(best("nopreempt\ntimer_expired_backup"), Some(254));
    assert_eq!(best("timer_expired_backup 100"), None);
    assert_eq!(best(""), None);
}

#[test]
fn the_receive_buffer_comes_from_the_instance_or_the_global_policy() {
    let buffer = |global: &str, inner: &str| {
        let text = format!("global_defs {{\n{global}\n}}\n") + &VALID.replace("@@", inner);
        let (reading, _) = on_fake_host(&text);
        reading.model.expect("a model").instances[0].receive_buffer
    };
    for (global, inner, bytes) in [
        ("", "", None),
        ("", "kernel_rx_buf_size 50000", Some(50_000)),
        ("", "kernel_rx_buf_size 0", None),
        ("vrrp_rx_bufs_policy 100000\nvrrp_rx_bufs_multiplier 9", "", Some(100_000)),
        ("vrrp_rx_bufs_policy MTU", "", Some(4_500)),
        ("vrrp_rx_bufs_policy mtu\nvrrp_rx_bufs_multiplier 10", "", Some(15_000)),
        // The advert size includes the IP header, the VRRP header, one address and the authentication data.
        ("vrrp_rx_bufs_policy ADVERT", "", Some(120)),
        ("vrrp_rx_bufs_policy ADVERT\nvrrp_rx_bufs_multiplier 100", "version 3", Some(3_200)),
        ("vrrp_rx_bufs_policy ADVERT MTU", "", Some(4_500)),
        ("vrrp_rx_bufs_policy MTU", "kernel_rx_buf_size 7", Some(7)),
    ] {
        assert_eq!(buffer(global, inner), bytes, "{global}, {inner}");
    }
}

#[test]
fn old_unicast_checksum_is_sent_accepted_or_refused() {
    let group = [224, 0, 0, 18].into();
    for (line, form) in [
        ("", OldChecksum::Accepted(group)),
        ("old_unicast_checksum", OldChecksum::Sent(group)),
        ("old_unicast_checksum never", OldChecksum::Never),
    ] {
        let (parsed, problems) = instance(&format!("{line}\nunicast_peer {{\n192.0.2.2\n}}"));
        let Transport::Unicast(unicast) = parsed.transport else { panic!("{problems}") };
        assert_eq!(unicast.old_checksum, form, "{line}");
    }
}

#[test]
fn a_signed_advert_holds_one_ipv6_address_less() {
    let list: String = (1..=89).map(|n| format!("fe80::{n:x}/64\n")).collect();
    let problems_of = |block: &str| check(&VALID.replace("@@", block).replace("192.0.2.100/24", &list));
    assert!(!problems_of("version 3").contains("that fit in an advert"), "{}", problems_of("version 3"));
    let signing = format!("auth_hmac {{\nkey 7 {SECRET}\nactive_key 7\n}}");
    assert!(problems_of(&signing).contains("has more than the 88 VIPs"), "{}", problems_of(&signing));
    let receiving = signing.replace("active_key", "mode receive-only\nactive_key");
    assert!(!problems_of(&receiving).contains("that fit in an advert"), "{}", problems_of(&receiving));
}

#[test]
fn a_mistake_on_a_line_with_a_secret_does_not_reveal_it() {
    for text in [
        VALID.replace("@@", "authentication {\nauth_type PASS\nauth_pas hunter2\n}"),
        VALID.replace("@@", "auth_hmac {\nkye 1 hunter2\n}"),
        "SSL {\npasword hunter2\n}\n".to_owned(),
        "vrrp_service db {\nagent /bin/true\nparams {\ntest_passwd my hunter2\n}\n}\n".to_owned(),
    ] {
        let problems = on_fake_host(&text).0.problems;
        assert!(!problems.is_empty() && !format!("{problems:?}").contains("hunter2"), "{problems:?}");
    }
}
