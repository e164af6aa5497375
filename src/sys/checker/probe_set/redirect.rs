//! Resolves the `Location` of a redirect that a client probe receives.

use vrrpd_model::config::HttpProbe;

/// The number of redirects that a probe follows.
pub(super) const LIMIT: usize = 3;

/// Returns the request for `location`, unless that is on another host or is no HTTP URL.
pub(super) fn follow(probe: &HttpProbe, location: &str) -> Option<HttpProbe> {
    // The path is sent unchanged in the request line.
    if location.is_empty() || !location.bytes().all(|byte| byte.is_ascii_graphic()) {
        return None;
    }
    let location = location.split_once('#').map_or(location, |(sent, _)| sent);

    if let Some(rest) = location.strip_prefix("//") {
        return with_authority(probe, probe.tls, rest);
    }
    match location.split_once(':').filter(|(scheme, _)| !scheme.contains(['/', '?'])) {
        None => Some(HttpProbe { path: resolve(&probe.path, location), ..probe.clone() }),
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => {
            with_authority(probe, false, rest.strip_prefix("//")?)
        }
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("https") => {
            with_authority(probe, true, rest.strip_prefix("//")?)
        }
        Some(_) => None,
    }
}

/// `rest` is the part of the URL after `//`.
fn with_authority(probe: &HttpProbe, tls: bool, rest: &str) -> Option<HttpProbe> {
    let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let requested = probe.host_header();
    if !HttpProbe::without_port(authority).eq_ignore_ascii_case(HttpProbe::without_port(&requested)) {
        return None;
    }

    let mut next = HttpProbe { tls, path: resolve("/", target), ..probe.clone() };
    next.endpoint.port = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
        Some((_, port)) => port.parse().ok().filter(|port| *port != 0)?,
        None => HttpProbe::default_port(tls),
    };
    next.host = probe.host.as_ref().map(|_| authority.to_owned());
    Some(next)
}

/// Resolves `reference` against the path and query `base` (RFC 3986, 5.2). The server removes any dot segments.
fn resolve(base: &str, reference: &str) -> String {
    let path = base.split_once('?').map_or(base, |(path, _)| path);
    if reference.starts_with('/') {
        reference.to_owned()
    } else if reference.is_empty() || reference.starts_with('?') {
        format!("{path}{reference}")
    } else {
        let directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);
        format!("{directory}/{reference}")
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use vrrpd_model::config::ProbeEndpoint;

    use super::*;
    use crate::checker::probe_set::test_support::http;

    fn followed(address: &str, host: Option<&str>, location: &str) -> Option<String> {
        let endpoint = ProbeEndpoint { host: address.parse::<IpAddr>().unwrap().into(), port: 80 };
        let probe =
            HttpProbe { path: "/app/start?a=1".to_owned(), host: host.map(str::to_owned), ..http(endpoint) };
        let next = follow(&probe, location)?;
        Some(format!("{} {} {} {}", next.tls, next.endpoint.port, next.host_header(), next.path))
    }

    #[test]
    fn follows_redirects_to_the_same_host() {
        for (address, host, location, expected) in [
            ("192.0.2.100", None, "/login?next=http://x/#top", "false 80 192.0.2.100 /login?next=http://x/"),
            ("192.0.2.100", None, "login", "false 80 192.0.2.100 /app/login"),
            ("192.0.2.100", None, "?b=2", "false 80 192.0.2.100 /app/start?b=2"),
            ("192.0.2.100", None, "HTTPS://192.0.2.100", "true 443 192.0.2.100 /"),
            ("192.0.2.100", None, "//192.0.2.100:8080/x", "false 8080 192.0.2.100:8080 /x"),
            ("192.0.2.100", Some("shop.example"), "https://Shop.example/", "true 443 Shop.example /"),
            ("2001:db8::100", None, "https://[2001:db8::100]/", "true 443 [2001:db8::100] /"),
            ("2001:db8::100", None, "https://[2001:db8::100]:8443/", "true 8443 [2001:db8::100]:8443 /"),
        ] {
            assert_eq!(followed(address, host, location).as_deref(), Some(expected), "{location}");
        }
    }

    #[test]
    fn follows_no_other_redirect() {
        for location in [
            "",
            "https://shop.example/",
            "//192.0.2.101/",
            "http://192.0.2.100:80@shop.example/",
            "http://192.0.2.100:0/",
            "ftp://192.0.2.100/",
            "/a b",
            "/a\rHost: x",
        ] {
            assert_eq!(followed("192.0.2.100", None, location), None, "{location}");
        }
    }
}
