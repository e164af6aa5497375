//! `encap`: the lightweight tunnel of a route or of one of its next hops.

use std::net::IpAddr;

use vrrpd_model::config::{Encap, Tunnel};
use vrrpd_model::units::Family;

use super::iproute::{TOS, c_number, named_byte};
use super::line::{Line, Rejected, Words, address, expected, number};
use crate::problem_kind::ProblemKind;
use crate::text::Word;

/// Largest MPLS label.
const MAX_LABEL: i128 = 1_048_575;
/// Maximum number of MPLS labels on a route.
const MAX_LABELS: usize = 16;
/// Number of 16-bit groups in an ILA locator.
const LOCATOR_GROUPS: usize = 4;

/// Parses `encap TYPE ...`, up to the first word that is not one of its options.
pub(super) fn encap(words: &mut Words<'_>, line: &Line<'_, '_>) -> Result<Encap, Rejected> {
    let kind = words.needed("a type after `encap`", line)?;
    match &**kind {
        "ip" => tunnel(kind, Family::V4, words, line).map(Encap::Ip),
        "ip6" => tunnel(kind, Family::V6, words, line).map(Encap::Ip6),
        "mpls" => labels(words.needed("labels after `mpls`", line)?).map(Encap::Mpls),
        "ila" => locator(words.needed("a locator after `ila`", line)?).map(Encap::Ila),
        _ => Err(expected(kind, "ip, ip6, mpls or ila")),
    }
}

/// Parses the options of `encap ip` or `encap ip6`. `id` or `dst` is required.
fn tunnel(
    kind: &Word,
    family: Family,
    words: &mut Words<'_>,
    line: &Line<'_, '_>,
) -> Result<Tunnel, Rejected> {
    let mut tunnel = Tunnel::default();
    while let Some(option) = words.next_if(|word| is_option(word, family)) {
        let value = words.needed("a value after its last option", line)?;
        match &**option {
            "id" => {
                let plain = value.parse::<u64>().ok().filter(|_| !value.starts_with('+'));
                tunnel.id = Some(plain.ok_or_else(|| expected(value, "a tunnel key of up to 64 bits"))?);
            }
            "dst" => tunnel.destination = Some(end(value, family)?),
            "src" => tunnel.source = Some(end(value, family)?),
            "tos" | "tc" => tunnel.tos = Some(named_byte(value, &TOS, line)?),
            "flags" => tunnel.flags = Some(number(value, 0, 65_535)?),
            _ => tunnel.ttl = Some(number(value, 0, 255)?),
        }
    }
    if tunnel.id.is_some() || tunnel.destination.is_some() {
        return Ok(tunnel);
    }
    let (keyword, what) = (format!("encap {}", &**kind), "`id` or `dst`");
    Err(Rejected { position: kind.position, problem: ProblemKind::Incomplete { keyword, what } })
}

fn is_option(word: &str, family: Family) -> bool {
    match word {
        "id" | "dst" | "src" | "flags" => true,
        "tos" | "ttl" => family == Family::V4,
        "tc" | "hoplimit" => family == Family::V6,
        _ => false,
    }
}

fn end(word: &Word, family: Family) -> Result<IpAddr, Rejected> {
    let end = address(word)?;
    if Family::of(end) == family {
        Ok(end)
    } else {
        Err(expected(word, "an address of the tunnel's address family"))
    }
}

fn labels(word: &Word) -> Result<Vec<u32>, Rejected> {
    let label = |text: &str| {
        let label = c_number(text).filter(|label| (0..=MAX_LABEL).contains(label))?;
        u32::try_from(label).ok()
    };
    let labels: Option<Vec<u32>> = word.split('/').map(label).collect();
    let fits = labels.filter(|labels| labels.len() <= MAX_LABELS);
    fits.ok_or_else(|| expected(word, "MPLS labels from 0 to 1048575, separated by /"))
}

fn locator(word: &Word) -> Result<u64, Rejected> {
    let group = |text: &str| u16::from_str_radix(text, 16).ok();
    let groups: Option<Vec<u16>> = word.split(':').map(group).collect();
    let groups = groups.filter(|groups| groups.len() == LOCATOR_GROUPS);
    let groups = groups.ok_or_else(|| expected(word, "four groups of hexadecimal digits, separated by :"))?;
    Ok(groups.iter().fold(0, |locator, group| locator << 16 | u64::from(*group)))
}
