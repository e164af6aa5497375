//! `probe http://...` and `probe https://...`: the URL and its options.

use std::ops::RangeInclusive;
use std::path::Path;

use vrrpd_model::config::{HttpProbe, ProbeEndpoint};
use vrrpd_model::text::nearest;
use vrrpd_model::units::any_bytes::bytes_of;

use super::arguments::{Arguments, invalid, mistyped};
use super::endpoint::{self, Written};
use crate::context::Context;
use crate::invalid_probe::InvalidProbe;
use crate::keyword::line::Rejected;
use crate::keyword::number::status_codes;
use crate::text::Word;

const OPTIONS: [&str; 4] = ["status", "host", "contains", "ca_file"];
/// The `HTTP_GET` keywords that correspond to an option.
const HTTP_GET_NAMES: [(&str, &str); 3] =
    [("status_code", "status"), ("virtualhost", "host"), ("regex", "contains")];

/// Returns whether a URL uses TLS, and its text after `://`. Returns `None` if it is not an HTTP or HTTPS URL.
pub(super) fn split_scheme(url: &str) -> Option<(bool, &str)> {
    let (scheme, rest) = url.split_once("://")?;
    let tls = scheme.eq_ignore_ascii_case("https");
    (tls || scheme.eq_ignore_ascii_case("http")).then_some((tls, rest))
}

/// Parses `url` and the options after it. `tls` and `rest` are the result of [`split_scheme`].
pub(super) fn parse(
    url: &Word,
    tls: bool,
    rest: &str,
    arguments: &mut Arguments,
    context: &Context<'_>,
) -> Result<HttpProbe, Rejected> {
    // A client never sends the fragment.
    let rest = rest.split_once('#').map_or(rest, |(sent, _)| sent);
    let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let mut probe = HttpProbe {
        tls,
        endpoint: server(url, authority, tls)?,
        path: path(url, target)?,
        status: HttpProbe::DEFAULT_STATUS,
        host: None,
        contains: None,
        ca_file: None,
    };
    let mut seen = Vec::new();
    while let Some(option) = arguments.optional()? {
        if seen.contains(&option.to_string()) {
            return Err(invalid(&option, InvalidProbe::Repeated(option.to_string())));
        }
        match &*option {
            "status" => probe.status = status(&arguments.value(&option)?)?,
            "host" => probe.host = Some(host_header(&arguments.value(&option)?)?),
            "contains" => probe.contains = Some(arguments.value(&option)?.to_string()),
            "ca_file" if tls => probe.ca_file = Some(ca_file(&arguments.value(&option)?, context)?),
            "ca_file" => {
                return Err(mistyped(
                    &option,
                    InvalidProbe::CaFileWithoutTls,
                    Some(format!("https://{rest}")),
                ));
            }
            _ => return Err(unknown_option(&option)),
        }
        seen.push(option.to_string());
    }
    Ok(probe)
}

fn server(url: &Word, authority: &str, tls: bool) -> Result<ProbeEndpoint, Rejected> {
    if authority.contains('@') {
        return Err(invalid(url, InvalidProbe::Credentials));
    }
    // RFC 6874 writes the `%` before the interface as `%25`. Like curl, accept both forms.
    let authority = authority.replacen("%25", "%", 1);
    let written = Written::split(url, &authority);
    if written.is_bare_ipv6() {
        return Err(written.without_brackets());
    }
    written.endpoint(HttpProbe::default_port(tls))
}

/// Validates the path and query, which are sent unchanged in the request line.
fn path(url: &Word, target: &str) -> Result<String, Rejected> {
    let path = if target.starts_with('/') { target.to_owned() } else { format!("/{target}") };
    if path.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(path);
    }
    let encode = |byte: &u8| match *byte {
        byte if byte.is_ascii_graphic() => char::from(byte).to_string(),
        byte => format!("%{byte:02X}"),
    };
    let encoded: String = bytes_of(&path).iter().map(encode).collect();
    Err(mistyped(url, InvalidProbe::Path, Some(encoded)))
}

fn status(word: &Word) -> Result<RangeInclusive<u16>, Rejected> {
    if let Some((first, last)) = status_codes(word) {
        return Ok(first..=last);
    }
    let class = word.strip_suffix("xx").map(|class| format!("{class}00-{class}99"));
    let suggestion = class.filter(|range| status_codes(range).is_some());
    Err(mistyped(word, InvalidProbe::Status(word.to_string()), suggestion))
}

/// Validates the value of `host`, which is sent unchanged in a header and in the TLS handshake.
fn host_header(word: &Word) -> Result<String, Rejected> {
    const MAX_NAME_LEN: usize = 255;
    let (name, port) = endpoint::split_port(word);
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_' | b':');
    let is_valid = (1..=MAX_NAME_LEN).contains(&name.len())
        && name.bytes().all(is_allowed)
        && port.is_none_or(|port| endpoint::port(port).is_some());
    if is_valid {
        Ok(word.to_string())
    } else {
        Err(invalid(word, InvalidProbe::HostHeader(word.to_string())))
    }
}

/// Checks that a CA file is usable, and returns its path. A relative path starts at the configuration's directory.
fn ca_file(word: &Word, context: &Context<'_>) -> Result<String, Rejected> {
    let file = context.defined.directory.join(Path::new(&**word));
    // The checker process has another working directory.
    let file = std::path::absolute(&file).unwrap_or(file);
    let path = file.to_string_lossy().into_owned();
    match context.host.pem_problem(&file, "CERTIFICATE") {
        Some(why) => Err(invalid(word, InvalidProbe::CaFile { path, why })),
        None => Ok(path),
    }
}

fn unknown_option(word: &Word) -> Rejected {
    if matches!(&**word, "interval" | "timeout" | "weight" | "rise" | "fall" | "probe") {
        return invalid(word, InvalidProbe::Surplus(word.to_string()));
    }
    let renamed =
        HTTP_GET_NAMES.into_iter().find(|(keyword, _)| *keyword == &**word).map(|(_, option)| option);
    mistyped(word, InvalidProbe::UnknownOption(word.to_string()), renamed.or_else(|| nearest(word, OPTIONS)))
}
