//! The `virtual_server_group` block, in which each line is an address, an address range, a network or a
//! firewall mark.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use vrrpd_model::config::VirtualServerGroup;
use vrrpd_model::config::virtual_server::GroupEntry;
use vrrpd_model::units::Family;

use super::shared::port;
use crate::context::Context;
use crate::draft::{Draft, Located};
use crate::keyword::line::{Line, Rejected, U32, address, expected, number, plain_address};
use crate::problem_kind::ProblemKind;
use crate::text::Word;
use crate::tree::Statement;

/// Parses a `virtual_server_group` block. Invalid entries are reported and dropped.
pub(in crate::keyword) fn group(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    let keyword = "virtual_server_group";
    let (Some(name), None) = (statement.words.get(1), statement.words.get(2)) else {
        let what = "exactly one name";
        let problem = ProblemKind::MissingWord { keyword: keyword.to_owned(), what, early: false };
        return context.problems.add(statement.position(), problem);
    };
    let lines = statement.children();
    let mut entries = Vec::new();
    for line in lines.iter().filter(|line| !line.keyword().is_empty()) {
        if line.block.is_some() {
            let problem = ProblemKind::UnexpectedOpen { keyword: Some(line.keyword().to_owned()) };
            context.problems.add(line.position(), problem);
        }
        match entry(&Line::new(line, keyword, context)) {
            Ok(entry) => entries.push(entry),
            Err(rejected) => context.problems.add(rejected.position, rejected.problem),
        }
    }
    if let Some(what) = unusable(&entries) {
        let what = format!("`{}` {what} and is ignored", &**name);
        return context.adjusted(name.position, keyword, what);
    }
    let made = VirtualServerGroup { name: name.to_string(), entries };
    draft.virtual_server_groups.push(Located::new(made, name.position));
}

fn unusable(entries: &[GroupEntry]) -> Option<&'static str> {
    let has = |family: Option<Family>| entries.iter().any(|entry| entry.family() == family);
    if entries.is_empty() {
        return Some("has no entries");
    }
    let mixed = has(Some(Family::V4)) && has(Some(Family::V6)) && has(None);
    mixed.then_some("mixes IPv4, IPv6 and firewall marks without an address family")
}

fn entry(line: &Line<'_, '_>) -> Result<GroupEntry, Rejected> {
    let first = line.all().first().ok_or_else(|| line.missing("an address"))?;
    if &**first == "fwmark" {
        return fwmark(line, first);
    }
    let (from, to) = match (first.split_once('/'), first.split_once('-')) {
        (Some((base, length)), _) => network(first, base, length)?,
        (None, Some((_, end))) => range(first, end)?,
        (None, None) => {
            let single = address(first)?;
            (single, single)
        }
    };
    Ok(GroupEntry::Range { first: from, last: to, port: port(line.all().get(1))? })
}

fn fwmark(line: &Line<'_, '_>, first: &Word) -> Result<GroupEntry, Rejected> {
    let mark =
        line.all().get(1).ok_or_else(|| Rejected::missing_word(first.position, "fwmark", "a number"))?;
    let mark = number(mark, 0, U32)?;
    let family = match line.all().get(2).map(|word| (&**word, word)) {
        None => None,
        Some(("inet", _)) => Some(Family::V4),
        Some(("inet6", _)) => Some(Family::V6),
        Some((_, word)) => return Err(line.unknown_option(word)),
    };
    Ok(GroupEntry::Fwmark { mark, family })
}

/// Parses `BASE/LENGTH` into its first and last address. The host bits must be zero.
fn network(word: &Word, base: &str, length: &str) -> Result<(IpAddr, IpAddr), Rejected> {
    let bad = || expected(word, "a network address without host bits");
    let length: u32 = length.parse().map_err(|_| bad())?;
    match base.parse().map_err(|_| bad())? {
        IpAddr::V4(base) if (1..=32).contains(&length) => {
            let host = u32::MAX.checked_shr(length).unwrap_or(0);
            let first = base.to_bits();
            let last = IpAddr::V4(Ipv4Addr::from_bits(first | host));
            if first & host == 0 { Ok((base.into(), last)) } else { Err(bad()) }
        }
        IpAddr::V6(base) if (1..=128).contains(&length) => {
            let host = u128::MAX.checked_shr(length).unwrap_or(0);
            let first = base.to_bits();
            let last = IpAddr::V6(Ipv6Addr::from_bits(first | host));
            if first & host == 0 { Ok((base.into(), last)) } else { Err(bad()) }
        }
        _ => Err(bad()),
    }
}

/// Parses `FIRST-LAST`. `LAST` is a full address, or only the last octet or 16-bit group.
fn range(word: &Word, end: &str) -> Result<(IpAddr, IpAddr), Rejected> {
    let bad = || expected(word, "a range whose end is after its start");
    let first = plain_address(word)?;
    if end.contains(['.', ':']) {
        let end = end.split('-').next().unwrap_or_default();
        let last: IpAddr = end.parse().map_err(|_| bad())?;
        let ordered = Family::of(first) == Family::of(last) && first <= last;
        return if ordered { Ok((first, last)) } else { Err(bad()) };
    }
    match first {
        IpAddr::V4(from) => {
            let last: u8 = end.parse().map_err(|_| bad())?;
            let [a, b, c, d] = from.octets();
            if last > d { Ok((first, Ipv4Addr::new(a, b, c, last).into())) } else { Err(bad()) }
        }
        IpAddr::V6(from) => {
            let last = u16::from_str_radix(end, 16).map_err(|_| bad())?;
            let mut groups = from.segments();
            let ordered = groups.last().is_some_and(|begin| last > *begin);
            groups[7] = last;
            if ordered { Ok((first, Ipv6Addr::from(groups).into())) } else { Err(bad()) }
        }
    }
}
