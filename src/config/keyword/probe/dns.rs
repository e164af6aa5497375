//! `probe dns ADDRESS[:PORT] NAME [TYPE]`.

use vrrpd_model::config::DnsProbe;
use vrrpd_model::config::virtual_server::DnsType;
use vrrpd_model::text::nearest;

use super::arguments::{Arguments, invalid, mistyped};
use super::endpoint::{self, Written};
use crate::invalid_probe::InvalidProbe;
use crate::keyword::line::Rejected;
use crate::text::Word;

/// The limits of RFC 1035, for the text of a name without its trailing dot.
const MAX_LABEL_LEN: usize = 63;
const MAX_NAME_LEN: usize = 253;

/// Parses the arguments of `dns`.
pub(super) fn parse(arguments: &mut Arguments) -> Result<DnsProbe, Rejected> {
    let server = arguments.required("the server's address after `dns`")?;
    let endpoint = Written::split(&server, &server).endpoint(DnsProbe::DEFAULT_PORT)?;
    let name = domain(&arguments.required("the name to query, such as `example.com` or `.`,")?, &server)?;
    let kind = arguments.optional()?.map(|word| record_type(&word)).transpose()?.unwrap_or_default();
    Ok(DnsProbe { endpoint, name, kind })
}

/// Parses the name to query. Returns `None` for the root.
fn domain(word: &Word, server: &str) -> Result<Option<String>, Rejected> {
    if &**word == "." {
        return Ok(None);
    }
    let name = word.strip_suffix('.').unwrap_or(word);
    let is_label = |label: &str| {
        (1..=MAX_LABEL_LEN).contains(&label.len()) && label.bytes().all(|byte| byte.is_ascii_graphic())
    };
    let error = InvalidProbe::DnsName(word.to_string());
    match endpoint::port(word) {
        // No top-level domain is a number, so this is a port that is separated by a space.
        Some(port) => Err(mistyped(word, error, Some(format!("{server}:{port}")))),
        None if name.len() <= MAX_NAME_LEN && name.split('.').all(is_label) => Ok(Some(name.to_owned())),
        None => Err(invalid(word, error)),
    }
}

fn record_type(word: &Word) -> Result<DnsType, Rejected> {
    DnsType::from_name(word).ok_or_else(|| {
        mistyped(
            word,
            InvalidProbe::DnsType(word.to_string()),
            nearest(word, DnsType::ALL.map(DnsType::name)),
        )
    })
}
