//! Selects the kind of a probe by its first argument.

use vrrpd_model::config::Probe;
use vrrpd_model::text::nearest;

use super::arguments::{Arguments, mistyped};
use super::endpoint;
use super::{dns, http, ping, tcp};
use crate::invalid_probe::InvalidProbe;
use crate::keyword::cut_value;
use crate::keyword::line::{Line, Rejected};
use crate::text::is_blank;

/// Parses a `probe` line.
pub(in crate::keyword) fn parse(line: &mut Line<'_, '_>) -> Result<Probe, Rejected> {
    let probe = parse_arguments(&mut arguments_of(line)?, line)?;
    let position = line.first()?.position;
    for interface in probe.interfaces() {
        line.context.check_interface(interface, position);
    }
    Ok(probe)
}

/// Splits a `probe` or `client_probe` line into its arguments.
pub(super) fn arguments_of(line: &mut Line<'_, '_>) -> Result<Arguments, Rejected> {
    cut_value::check_line(line.all(), line.context);
    Arguments::of(line)
}

/// Parses the arguments of `line`, without looking up the interfaces that they name.
pub(super) fn parse_arguments(arguments: &mut Arguments, line: &Line<'_, '_>) -> Result<Probe, Rejected> {
    let kind = arguments.required("`tcp`, `dns`, `ping` or a URL")?;
    let probe = match (&*kind, http::split_scheme(&kind)) {
        (_, Some((tls, rest))) => Probe::Http(http::parse(&kind, tls, rest, arguments, line.context)?),
        ("tcp", _) => tcp::parse(arguments)?,
        ("dns", _) => Probe::Dns(dns::parse(arguments)?),
        ("ping", _) => Probe::Ping(ping::parse(arguments)?),
        (other, _) => {
            let suggestion = intended(other, arguments.peek());
            return Err(mistyped(&kind, InvalidProbe::UnknownKind(other.to_owned()), suggestion));
        }
    };
    arguments.finish()?;
    Ok(probe)
}

/// Guesses what was meant by an invalid first argument. `next` is the argument after it.
fn intended(word: &str, next: Option<&str>) -> Option<String> {
    const KINDS: [&str; 5] = ["tcp", "dns", "ping", "http", "https"];
    if word.contains('@') || next.is_some_and(|next| next.contains('@')) {
        // The line may contain a password.
        return None;
    }
    if word.contains(is_blank) {
        // The whole line is quoted, like the command of a `script`.
        return Some(format!("probe {word}"));
    }
    let (kind, target) = match word.split_once(':') {
        Some((kind, rest)) => (kind, Some(rest.trim_start_matches('/'))),
        None => (word, None),
    };
    let kind = if kind.eq_ignore_ascii_case("icmp") { Some("ping") } else { nearest(kind, KINDS) };
    match (kind, target) {
        (Some(scheme @ ("http" | "https")), _) => {
            let target = target.or(next).unwrap_or_default();
            Some(format!("{scheme}://{}", http::split_scheme(target).map_or(target, |(_, rest)| rest)))
        }
        (Some(kind), Some(target)) => Some(format!("{kind} {target}")),
        (Some(kind), None) => Some(kind.to_owned()),
        (None, _) => for_bare_target(word),
    }
}

/// Suggests a probe for an address that has no kind or scheme before it.
fn for_bare_target(word: &str) -> Option<String> {
    let authority = word.split('/').next().unwrap_or_default();
    let (host, port) = endpoint::split_port(authority);
    if !endpoint::is_address(host) {
        return None;
    }
    let prefix = match port {
        _ if authority != word => "http://",
        Some(_) => "tcp ",
        None => "ping ",
    };
    Some(format!("{prefix}{word}"))
}
