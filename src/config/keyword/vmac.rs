//! Parses the arguments of `use_vmac`, `use_ipvlan` and `garp_extra_if`.

use std::time::Duration;

use vrrpd_host::Kind;
use vrrpd_model::config::{ExtraAnnouncements, IpvlanMode, Prefix};
use vrrpd_model::units::IfName;

use super::iproute::{GROUPS, named};
use super::line::{Line, LineResult, Rejected, Words, expected, interface_name, number};
use crate::draft::InstanceDraft;
use crate::text::Word;

/// Parses `use_vmac [[name] IFNAME] [MAC] [group GROUP] [netlink_notify_msg]`.
pub(super) fn use_vmac(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.vmac = Some(line.position());
    let (mut name, mut mac) = (false, false);
    let mut words = Words::new(line.arguments());
    while let Some(word) = words.next() {
        match &**word {
            // Not needed: the kernel sends notifications for both the VMAC and its parent.
            "netlink_notify_msg" => {}
            "group" => draft.own_options().group = Some(named(words.value(word)?, &GROUPS, line)?),
            "name" => draft.own_options().name = Some(interface(words.value(word)?, &mut name, line)?),
            text if text.contains(':') => {
                once(word, &mut mac)?;
                draft.own_options().mac =
                    Some(bytes(text).ok_or_else(|| expected(word, "a unicast MAC address"))?);
                draft.vmac_mac = Some(word.position);
            }
            _ => draft.own_options().name = Some(interface(word, &mut name, line)?),
        }
    }
    Ok(())
}

/// Parses `use_ipvlan [[name] IFNAME] [ADDR[/MASK]] [group GROUP] [bridge|private|vepa]`.
pub(super) fn use_ipvlan(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.vmac = Some(line.position());
    draft.ipvlan = Some(line.position());
    let (mut name, mut mode, mut address) = (false, false, false);
    let mut words = Words::new(line.arguments());
    while let Some(word) = words.next() {
        match (&**word, prefix(word)) {
            ("bridge", _) => once(word, &mut mode)?,
            ("private", _) => {
                once(word, &mut mode)?;
                draft.own_options().mode = IpvlanMode::Private;
            }
            ("vepa", _) => {
                once(word, &mut mode)?;
                draft.own_options().mode = IpvlanMode::Vepa;
            }
            ("group", _) => draft.own_options().group = Some(named(words.value(word)?, &GROUPS, line)?),
            ("name", _) => draft.own_options().name = Some(interface(words.value(word)?, &mut name, line)?),
            (_, Some(prefix)) => {
                once(word, &mut address)?;
                if !draft.accepts(prefix.family()) {
                    return Err(expected(word, "an address of the instance's address family"));
                }
                draft.own_options().address = Some(prefix);
            }
            (_, None) => draft.own_options().name = Some(interface(word, &mut name, line)?),
        }
    }
    Ok(())
}

/// Parses `garp_extra_if [all] SECONDS`, with a minimum of `min` seconds. Returns `None` for 0.
pub(super) fn extra(line: &mut Line<'_, '_>, min: i64) -> Result<Option<ExtraAnnouncements>, Rejected> {
    const DAY: i64 = 86_400;
    let words = line.arguments();
    let word = words.iter().find(|word| &***word != "all").ok_or_else(|| line.missing("seconds"))?;
    let every = Duration::from_secs(number(word, min, DAY)?);
    let all = words.iter().any(|word| &**word == "all");
    Ok((!every.is_zero()).then_some(ExtraAnnouncements { every, all }))
}

/// Parses the `ADDR[/MASK]` argument of `use_ipvlan`. Returns `None` for any other word, which is then an
/// interface name.
fn prefix(word: &str) -> Option<Prefix> {
    match word.split_once('/') {
        Some((address, length)) => Prefix::new(address.parse().ok()?, length.parse().ok()?),
        None => word.parse().ok().map(Prefix::host),
    }
}

fn once(word: &Word, seen: &mut bool) -> LineResult {
    if std::mem::replace(seen, true) {
        return Err(Rejected::repeated(word.position, word));
    }
    Ok(())
}

/// Parses the name of a VMAC or ipvlan, which must be unique in the configuration.
fn interface(word: &Word, seen: &mut bool, line: &mut Line<'_, '_>) -> Result<IfName, Rejected> {
    once(word, seen)?;
    let name = interface_name(word)?;
    if line.context.defined.own_interfaces.contains(&name) {
        return Err(Rejected::listed_twice("interface", word));
    }
    reject_foreign_interface(word, &name, line)?;
    line.context.defined.own_interfaces.insert(name.clone());
    Ok(name)
}

/// Parses a MAC address of six bytes, or five if the VRID is to be appended. Multicast and VRRP addresses are
/// rejected.
fn bytes(text: &str) -> Option<Vec<u8>> {
    let parts = text.trim_end_matches(':').split(':');
    let bytes: Vec<u8> = parts.map(|part| u8::from_str_radix(part, 16).ok()).collect::<Option<_>>()?;
    let fits = matches!(bytes.len(), 5 | 6);
    let multicast = bytes.first().is_some_and(|first| first & 1 == 1);
    let reserved = bytes.starts_with(&[0, 0, 0x5e, 0, 1]) || bytes.starts_with(&[0, 0, 0x5e, 0, 2]);
    (fits && !multicast && !reserved).then_some(bytes)
}

/// Rejects the name of an existing interface, unless it has the type that `use_vmac` or `use_ipvlan` creates.
/// Such an interface is left over from an earlier run and is reused.
fn reject_foreign_interface(word: &Word, name: &IfName, line: &Line<'_, '_>) -> Result<(), Rejected> {
    let (ours, description) = match line.keyword {
        "use_ipvlan" => (Kind::L2Ipvlan, "an ipvlan in l2 mode"),
        _ => (Kind::PrivateMacvlan, "a private macvlan"),
    };
    let host = line.context.host;
    if host.link(name).is_some_and(|link| host.is_real() && link.kind != ours) {
        let what = format!("interface `{name}` already exists and is not {description}; the name is ignored");
        return Err(line.ignored(word.position, what));
    }
    Ok(())
}
