//! Parses the entries of `virtual_ipaddress`, `virtual_ipaddress_excluded` and `static_ipaddress`.

use std::net::{IpAddr, Ipv4Addr};

use vrrpd_model::config::{Prefix, VirtualAddress};
use vrrpd_model::units::{Family, IfName};

use super::iproute::SCOPES;
use super::line::{Line, LineResult, Rejected, expected, number};
use super::track::report_listed_twice;
use crate::draft::{Draft, InstanceDraft, Located};
use crate::problem_kind::ProblemKind;
use crate::text::{Position, Word};

/// Longest interface label in bytes (`IFNAMSIZ` without its NUL).
const MAX_LABEL_LEN: usize = 15;

/// Parses an entry of `virtual_ipaddress`. The address must have the instance's family.
///
/// keepalived 2.4 ignores a second entry with the same address. This follows 2.2, which adds the address to each
/// interface that lists it, and rejects an advert that lacks one of the entries.
pub(super) fn listed(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let parsed = of_instance(draft, line)?;
    let address = parsed.prefix.address();
    if !draft.accepts(parsed.prefix.family()) {
        let what = "entry has a different address family than the rest of the instance; the line is ignored";
        return Err(line.ignored(line.position(), what));
    }

    let default_dev = draft.interface.as_ref().map(|interface| interface.value.clone());
    let listed = draft.listed();
    let is_first = listed.addresses.insert(address);
    // An entry without `dev` is on the instance's interface.
    let is_on_default = parsed.dev.is_none() || parsed.dev == default_dev;
    let has_synonym = is_on_default
        && [None, default_dev].into_iter().any(|dev| listed.on_interfaces.contains(&(address, dev)));
    if has_synonym || listed.excluded.contains(&key(&parsed)) || !listed.on_interfaces.insert(key(&parsed)) {
        draft.repeated.push(address);
        return report_duplicate(draft, address, line);
    }

    if !is_first && !is_link_local(address) {
        line.adjusted_with_warning(
            line.position(),
            "lists this address for a second interface, which keepalived 2.4 ignores",
        );
    }
    draft.addresses.push(Located::new(parsed, line.position()));
    Ok(())
}

/// Parses an entry of `virtual_ipaddress_excluded`. The address may have either family, but must be unique on
/// its interface.
pub(super) fn excluded(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let parsed = of_instance(draft, line)?;
    let listed = draft.listed();
    let new = !listed.on_interfaces.contains(&key(&parsed)) && listed.excluded.insert(key(&parsed));
    if !new {
        return report_duplicate(draft, parsed.prefix.address(), line);
    }
    draft.excluded.push(Located::new(parsed, line.position()));
    Ok(())
}

fn of_instance(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> Result<VirtualAddress, Rejected> {
    let Parsed { mut address, vmac, .. } = parse(line, Kind::Virtual)?;
    address.on_vmac = vmac.is_some();
    draft.address_vmacs.extend(vmac.map(|position| Located::new(address.dev.clone(), position)));
    Ok(address)
}

/// Parses an entry of `static_ipaddress`. Without `dev`, the address is assigned to `default_interface`.
pub(super) fn static_address(draft: &mut Draft, line: &mut Line<'_, '_>) -> LineResult {
    const DEFAULT: &str = "eth0";
    let Parsed { mut address, track_group, .. } = parse(line, Kind::Static)?;
    if let Some(name) = track_group {
        super::track_group::defined(name, line)?;
    }
    if address.dev.is_none() {
        let name = line.context.defined.default_interface.clone().or_else(|| IfName::new(DEFAULT));
        let name = name.ok_or_else(|| line.missing("an interface"))?;
        if !line.context.accepts_interface(&name, line.position()) {
            line.context.interface_missing = true;
            let problem = ProblemKind::NoInterface { name: name.to_string(), ends: false };
            return Err(Rejected { position: line.position(), problem });
        }
        address.dev = Some(name);
    }
    let group = track_group.map(|name| Located::new(name.to_string(), name.position));
    draft.statics.add_to_track_group(group, address.dev.as_ref());
    draft.statics.addresses.push(address);
    Ok(())
}

/// Whether an address entry belongs to an instance or to `static_ipaddress`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Virtual,
    Static,
}

fn is_link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    }
}

fn key(address: &VirtualAddress) -> (IpAddr, Option<IfName>) {
    (address.prefix.address(), address.dev.clone())
}

/// Reports a duplicate VIP. The report also points to the first occurrence, if that is among the first 1000
/// entries of its list.
fn report_duplicate(draft: &InstanceDraft, address: IpAddr, line: &mut Line<'_, '_>) -> LineResult {
    const MAX_SEARCHED: usize = 1_000;
    let lists = [&draft.addresses, &draft.excluded].into_iter();
    let mut known = lists.flat_map(|list| list.iter().take(MAX_SEARCHED));
    let first = known.find(|known| known.value.prefix.address() == address).map(|known| known.position);
    if let Some(word) = line.all().first() {
        report_listed_twice("address", word, first, line);
    }
    Ok(())
}

/// A parsed address, with the options that are not stored in [`VirtualAddress`].
struct Parsed<'l> {
    address: VirtualAddress,
    /// The argument of `track_group`.
    track_group: Option<&'l Word>,
    /// Position of `use_vmac`.
    vmac: Option<Position>,
}

fn parse<'l>(line: &mut Line<'l, '_>, kind: Kind) -> Result<Parsed<'l>, Rejected> {
    let words = line.all();
    let first = words.first().ok_or_else(|| line.missing("an address"))?;
    let (prefix, prefix_given) = prefix(first, line)?;
    let mut address = VirtualAddress::plain(prefix);
    let (mut broadcast, mut track_group, mut vmac) = (None, None, None);
    let mut rest = words.get(1..).unwrap_or_default().iter();
    while let Some(option) = rest.next() {
        let mut value = |what| rest.next().ok_or_else(|| line.missing(what));
        match &**option {
            "dev" => {
                let word = value("an interface after `dev`")?;
                if address.dev.is_some() {
                    return Err(Rejected::repeated(option.position, "dev"));
                }
                address.dev = Some(line.interface(word)?);
            }
            "scope" => scope(&mut address, value("a scope after `scope`")?, line),
            "brd" | "broadcast" => broadcast = Some(value("an address after `brd`")?),
            "label" => label(&mut address, value("a name after `label`")?, line)?,
            "peer" => {
                let word = value("an address after `peer`")?;
                peer(&mut address, word, prefix_given, line);
            }
            "home" => address.flags.home = true,
            "-nodad" => address.flags.detect_duplicates = true,
            "mngtmpaddr" => address.flags.mngtmpaddr = true,
            "noprefixroute" => address.flags.noprefixroute = true,
            "autojoin" => address.flags.autojoin = true,
            "no_track" => address.no_track = true,
            "preferred_lft" => lifetime(&mut address, value("seconds after `preferred_lft`")?, line),
            "track_group" if kind == Kind::Static => {
                let name = value("a name after `track_group`")?;
                if track_group.replace(name).is_some() {
                    return Err(Rejected::repeated(option.position, "track_group"));
                }
            }
            "use_vmac" if kind == Kind::Virtual => vmac = Some(option.position),
            _ => line.reject(line.unknown_option(option)),
        }
    }
    if let Some(word) = broadcast {
        set_broadcast(&mut address, word, line)?;
    }
    Ok(Parsed { address, track_group, vmac })
}

/// Parses `ADDRESS[/LENGTH]`. The returned `bool` is whether a prefix length was given.
pub(super) fn prefix(word: &Word, line: &mut Line<'_, '_>) -> Result<(Prefix, bool), Rejected> {
    let (text, length) = match word.split_once('/') {
        Some((text, length)) => (text, Some(length)),
        None => (&**word, None),
    };
    let address: IpAddr =
        text.parse().map_err(|_| expected(word, "an IP address, with or without /prefix"))?;
    let Some(length) = length else { return Ok((Prefix::host(address), false)) };
    let made = super::number::integer(length)
        .and_then(|length| u8::try_from(length).ok())
        .and_then(|length| Prefix::new(address, length));
    let prefix = made.unwrap_or_else(|| {
        let (host, leading) = (Prefix::host(address), leading_length(address, length));
        let want = format!("a prefix length of 0 to {}", host.length());
        let instead = if leading.is_some() {
            "the leading number is used"
        } else {
            "a host prefix (/32 or /128) is used"
        };
        let problem = ProblemKind::Expected { want, found: length.to_owned(), instead };
        line.report(word.position.plus(text.len() + 1), problem);
        leading.unwrap_or(host)
    });
    Ok((prefix, true))
}

/// Parses a prefix length with trailing garbage, such as `24,`, as keepalived does. A length of 0 is rejected
/// as unintended.
fn leading_length(address: IpAddr, text: &str) -> Option<Prefix> {
    let length = super::number::leading_integer(text).filter(|length| *length > 0)?;
    Prefix::new(address, u8::try_from(length).ok()?)
}

fn scope(address: &mut VirtualAddress, word: &Word, line: &mut Line<'_, '_>) {
    let named = SCOPES.builtin.iter().find(|(name, _)| *name == &**word).map(|(_, scope)| i64::from(*scope));
    let number = named.or_else(|| super::number::integer(word));
    let Some(scope) = number.and_then(|number| u8::try_from(number).ok()) else {
        return line.reject(expected(word, "global, site, link, host, nowhere or 0 to 255"));
    };
    if address.prefix.family() == Family::V6 {
        let what = "ignores `scope` on an IPv6 address, because the address determines its scope";
        return line.redundant(word.position, what);
    }
    address.scope = scope;
}

fn label(address: &mut VirtualAddress, word: &Word, line: &mut Line<'_, '_>) -> LineResult {
    if word.len() > MAX_LABEL_LEN || word.is_empty() {
        return Err(expected(word, "a label of 1 to 15 characters"));
    }
    if address.prefix.family() == Family::V6 {
        line.adjusted_with_warning(word.position, "ignores `label` on an IPv6 address");
        return Ok(());
    }
    address.label = Some(word.to_string());
    Ok(())
}

/// Applies the `peer` option. As in keepalived, an invalid peer is reported and the address is kept without it.
fn peer(address: &mut VirtualAddress, word: &Word, prefix_given: bool, line: &mut Line<'_, '_>) {
    if address.peer.is_some() {
        return line.reject(Rejected::repeated(word.position, "peer"));
    }
    let Some(peer) = word.parse().ok().filter(|peer| Family::of(*peer) == address.prefix.family()) else {
        let want = "a peer of the same address family, without /prefix".to_owned();
        let instead = "the address is added without a peer";
        return line.report(word.position, ProblemKind::Expected { want, found: word.to_string(), instead });
    };
    if prefix_given {
        line.adjusted_with_warning(
            line.position(),
            "ignores the prefix length of an address with `peer`; a host prefix is used",
        );
        address.prefix = Prefix::host(address.prefix.address());
    }
    address.peer = Some(peer);
}

fn lifetime(address: &mut VirtualAddress, word: &Word, line: &mut Line<'_, '_>) {
    if &**word == "forever" {
        address.preferred_lifetime = VirtualAddress::FOREVER;
        return;
    }
    match number(word, 0, i64::from(u32::MAX)) {
        Ok(seconds) => address.preferred_lifetime = seconds,
        Err(_) => line.reject(expected(word, "a number of seconds or `forever`")),
    }
}

fn set_broadcast(address: &mut VirtualAddress, word: &Word, line: &mut Line<'_, '_>) -> LineResult {
    let IpAddr::V4(own) = address.prefix.address() else {
        return Err(expected(word, "no broadcast address on an IPv6 address"));
    };
    if address.peer.is_some() {
        line.adjusted_with_warning(word.position, "ignores the broadcast address of an address with `peer`");
        return Ok(());
    }
    let length = address.prefix.length();
    let hosts = u32::MAX.checked_shr(u32::from(length)).unwrap_or(0);
    address.broadcast = match &**word {
        "+" | "-" if length > 30 => {
            line.adjusted_with_warning(
                word.position,
                "ignores the broadcast address if the prefix length is above 30",
            );
            None
        }
        "+" => Some(Ipv4Addr::from_bits(own.to_bits() | hosts)),
        "-" => Some(Ipv4Addr::from_bits(own.to_bits() & !hosts)),
        _ => Some(word.parse().map_err(|_| expected(word, "an IPv4 address, + or -"))?),
    };
    Ok(())
}
