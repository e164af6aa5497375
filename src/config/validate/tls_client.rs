//! Validates the files of the `SSL` block against the host.

use std::path::Path;

use vrrpd_model::config::virtual_server::Checker;
use vrrpd_model::config::{TlsClient, VirtualServer};

use crate::context::Context;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Reports unusable TLS files. They are checked only if an `SSL_GET` needs them.
pub(super) fn validate(
    position: Option<Position>,
    tls: &TlsClient,
    servers: &[&VirtualServer],
    context: &mut Context<'_>,
) {
    let mut checkers = servers.iter().flat_map(|server| &server.real_servers).flat_map(|real| &real.checkers);
    let is_needed = checkers.any(|checker| matches!(checker, Checker::Http(check) if check.tls));
    let Some(position) = position.filter(|_| is_needed) else { return };
    for (keyword, path, kind) in [
        ("ca", &tls.ca, "CERTIFICATE"),
        ("certificate", &tls.certificate, "CERTIFICATE"),
        ("key", &tls.key, "PRIVATE KEY"),
    ] {
        let Some(path) = path else { continue };
        if let Some(why) = context.host.pem_problem(Path::new(path), kind) {
            let what = format!("`{keyword}` names `{path}`, which {why}");
            context.problems.add(position, ProblemKind::TlsFile(what));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use crate::{Level, Request, read};

    #[test]
    fn tls_files_are_checked_only_when_needed() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name).display().to_string();
        fs::write(path("cert"), "of a friend\n-----BEGIN CERTIFICATE-----\nMII\n-----END CERTIFICATE-----\n")
            .unwrap();
        fs::write(path("key"), "-----BEGIN RSA PRIVATE KEY-----\nMII\n-----END RSA PRIVATE KEY-----\n")
            .unwrap();
        let problems = |tls: &str, check: &str| {
            let text = format!(
                "SSL {{\n{tls}\n}}\nvirtual_server 192.0.2.1 443 {{\nprotocol TCP\nlb_algo rr\nlb_kind NAT\nreal_server \
                 192.0.2.2 443 {{\n{check}\n}}\n}}\n"
            );
            fs::write(path("k.conf"), text).unwrap();
            let file = path("k.conf");
            let request = Request {
                file: file.as_ref(),
                config_id: "",
                has_explicit_id: false,
                strict_includes: false,
                level: Level::Host,
                vrrp_only: false,
                namespace: None,
            };
            let reading = read(&request);
            let problems: Vec<String> = reading.problems.iter().map(ToString::to_string).collect();
            let statuses = (reading.keepalived_status(), reading.exit_status());
            (statuses, reading.for_start().is_ok(), problems.join("\n").replace(&path(""), ""))
        };
        let (page, connection) = ("SSL_GET {\nurl {\npath /\n}\n}", "TCP_CHECK {\n}");
        let files = |ca: &str, cert: &str, key: &str| {
            format!("ca {}\ncertificate {}\nkey {}", path(ca), path(cert), path(key))
        };
        let right = ((0, 0), true, String::new());
        assert_eq!(problems(&files("cert", "cert", "key"), page), right);
        assert_eq!(problems(&files("none", "none", "none"), connection), right);
        let saved = |label| format!("\u{feff}-----BEGIN {label}-----\r\nMII\r\n-----END {label}-----");
        fs::write(path("both"), saved("CERTIFICATE") + "\r\n" + &saved("PRIVATE KEY")).unwrap();
        assert_eq!(problems(&files("both", "both", "both"), page), right);
        let wide: Vec<u8> = saved("CERTIFICATE").encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(path("wide"), wide).unwrap();
        assert!(problems(&files("wide", "cert", "key"), page).2.contains("is saved as UTF-16"));
        let (statuses, starts, reported) = problems(&files("none", "key", "cert"), page);
        assert_eq!((statuses, starts), ((0, 5), false));
        let rest = "SSL_GET needs this file, so vrrpd will not start";
        let want = [
            "`ca` names `none`, which cannot be read: No such file or directory (os error 2)",
            "`certificate` names `key`, which contains no CERTIFICATE in PEM format",
            "`key` names `cert`, which contains no PRIVATE KEY in PEM format",
        ];
        for (reported, want) in reported.lines().zip(want) {
            assert!(reported.ends_with(&format!("{want}; {rest}")), "{reported}");
        }
        assert_eq!(reported.lines().count(), want.len(), "{reported}");
    }
}
