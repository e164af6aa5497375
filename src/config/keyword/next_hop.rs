//! Parses the `nexthop` options of a multipath route.

use vrrpd_model::config::NextHop;
use vrrpd_model::units::Family;

use super::encap::encap;
use super::iproute::realms;
use super::line::{Line, LineResult, Rejected, expected, number};
use super::route_family::RouteFamily;
use super::words::Words;
use crate::text::Word;

/// Parses `nexthop ...` to the end of the line. An error drops that next hop and the following ones, but not
/// the route.
pub(super) fn next_hops(
    hops: &mut Vec<NextHop>,
    family: &mut RouteFamily,
    first: &Word,
    words: &mut Words<'_>,
    line: &mut Line<'_, '_>,
) -> LineResult {
    let mut hop = Some(first);
    while hop.is_some() {
        match next_hop(family, words, line) {
            Ok(hop) => hops.push(hop),
            Err(rejected) => {
                // A missing argument is fatal in keepalived. Any other error only ends the line.
                line.reject(rejected);
                return Ok(());
            }
        }
        hop = words.next();
        if let Some(word) = hop.filter(|word| &***word != "nexthop") {
            return Err(line.surplus(word));
        }
    }
    Ok(())
}

fn next_hop(
    family: &mut RouteFamily,
    words: &mut Words<'_>,
    line: &mut Line<'_, '_>,
) -> Result<NextHop, Rejected> {
    let mut hop = NextHop::default();
    while let Some(word) = words.peek().filter(|word| is_hop_option(word)) {
        words.next();
        match &**word {
            "via" => hop.gateway = Some(family.gateway(word, words)?),
            "dev" => hop.dev = Some(line.interface(words.value(word)?)?),
            "weight" => {
                let weight: u16 = number(words.value(word)?, 1, 256)?;
                hop.weight = u8::try_from(weight - 1).unwrap_or(u8::MAX);
            }
            "onlink" => hop.onlink = true,
            "encap" => hop.encap = Some(encap(words, line)?),
            "realms" => {
                let value = words.value(word)?;
                family.require(Family::V4, word)?;
                hop.realms = Some(realms(value, line)?);
            }
            _ => return Err(expected(word, "no `as`, which is not supported")),
        }
    }
    Ok(hop)
}

fn is_hop_option(word: &str) -> bool {
    matches!(word, "via" | "dev" | "weight" | "onlink" | "encap" | "realms" | "as")
}
