//! Formats addresses, times and tracked objects as keepalived's dumps do.

use std::fmt::Display;
use std::time::Duration;

use chrono::{DateTime, Local};
use vrrpd_model::config::{Prefix, TrackInterface, TrackScript, Tracked, VirtualAddress, VrrpInstance};
use vrrpd_model::units::{Family, Instant, Weight};
use vrrpd_proto::engine::Snapshot;

use super::ip_line::IpLine;

/// Formats `ADDRESS/LENGTH`, omitting the length for a host address.
pub(super) fn prefix(prefix: Prefix) -> String {
    if prefix == Prefix::host(prefix.address()) { prefix.address().to_string() } else { prefix.to_string() }
}

/// Formats a VIP of `instance`, or a static address if `instance` is `None`.
pub(super) fn address(address: &VirtualAddress, instance: Option<&VrrpInstance>) -> String {
    let mut line = IpLine::default();
    line.push(prefix(address.prefix));
    line.optional_field("brd", address.broadcast);
    line.field("dev", device(address, instance));
    line.flag("use_vmac", address.on_vmac);
    line.field("scope", scope(address.scope));
    line.optional_field("label", address.label.as_ref());
    if let Some(peer) = address.peer {
        line.push(format!("peer {peer}/{}", address.prefix.length()));
    }

    line.flag("home", address.flags.home);
    line.flag("-nodad", address.flags.detect_duplicates);
    line.flag("mngtmpaddr", address.flags.mngtmpaddr);
    line.flag("noprefixroute", address.flags.noprefixroute);
    line.flag("autojoin", address.flags.autojoin);
    line.flag("no_track", address.no_track);

    // The kernel ignores any other preferred lifetime of a permanent IPv4 address.
    if address.prefix.family() == Family::V6 || address.preferred_lifetime == 0 {
        line.push(lifetime(address.preferred_lifetime));
    }
    line.into_text()
}

/// Formats a VIP, followed by `set` if it is installed and `nftable_set` if the firewall also blocks it.
pub(super) fn virtual_address(address: &VirtualAddress, instance: &VrrpInstance, is_held: bool) -> String {
    let set = match (is_held, instance.blocks_packets()) {
        (false, _) => "",
        (true, false) => " set",
        (true, true) => " set nftable_set",
    };
    format!("{}{set}", self::address(address, Some(instance)))
}

/// Formats the interface of an address, as `NAME@PARENT` if the daemon created that interface.
fn device(address: &VirtualAddress, instance: Option<&VrrpInstance>) -> String {
    let own = instance.and_then(|instance| instance.device_of(address)).or(address.dev.as_ref());
    let Some(name) = own else { return String::new() };
    let created = instance.and_then(|instance| instance.own_interfaces().find(|own| own.name == *name));
    created.map_or_else(|| name.to_string(), |created| format!("{name}@{}", created.parent))
}

fn lifetime(seconds: u32) -> String {
    match seconds {
        0 => "deprecated".to_owned(),
        VirtualAddress::FOREVER => "preferred_lft forever".to_owned(),
        seconds => format!("preferred_lft {seconds}"),
    }
}

fn scope(number: u8) -> String {
    match number {
        0 => "global".to_owned(),
        200 => "site".to_owned(),
        253 => "link".to_owned(),
        254 => "host".to_owned(),
        255 => "nowhere".to_owned(),
        other => other.to_string(),
    }
}

/// Formats `N sec`, with three decimal places unless the number is whole.
pub(super) fn seconds(time: Duration) -> String {
    if time.subsec_nanos() == 0 {
        format!("{} sec", time.as_secs())
    } else {
        format!("{:.3} sec", time.as_secs_f64())
    }
}

pub(super) fn yes(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

pub(super) fn on(value: bool) -> &'static str {
    if value { "ON" } else { "OFF" }
}

pub(super) fn enabled(value: bool) -> &'static str {
    if value { "enabled" } else { "disabled" }
}

pub(super) fn tracked_script(tracked: &TrackScript) -> String {
    weighted(&tracked.name, tracked.weight, tracked.reverse)
}

pub(super) fn tracked_interface(tracked: &TrackInterface) -> String {
    weighted(tracked.name.as_str(), tracked.weight, tracked.reverse)
}

pub(super) fn tracked_other(tracked: &Tracked) -> String {
    weighted(&format!("{},", tracked.name), tracked.weight, tracked.reverse)
}

pub(super) fn tracked_session(tracked: &Tracked) -> String {
    weighted(&format!("{}:", tracked.name), tracked.weight, tracked.reverse)
}

pub(super) fn weighted(name: &str, value: Weight, reverse: bool) -> String {
    format!("{name} weight {}", weight(value.get(), reverse))
}

pub(super) fn weight(weight: impl Display, reverse: bool) -> String {
    format!("{weight}{}", if reverse { " reverse" } else { "" })
}

pub(super) fn micros(time: Duration) -> String {
    format!("{} us", time.as_micros())
}

/// Formats a time as seconds and microseconds since the Unix epoch.
pub(super) fn unix_time(snapshot: &Snapshot, at: Instant) -> String {
    let unix = snapshot.unix(at);
    format!("{}.{:06}", unix.as_secs(), unix.subsec_micros())
}

/// Formats a time as seconds since the Unix epoch, followed by the local date in parentheses.
pub(super) fn date_time(snapshot: &Snapshot, at: Instant) -> String {
    let date: DateTime<Local> = (std::time::UNIX_EPOCH + snapshot.unix(at)).into();
    format!("{} ({})", unix_time(snapshot, at), date.format("%a %b %e %H:%M:%S%.6f %Y"))
}

/// Formats seconds with six decimal places, as keepalived does.
pub(super) fn precise_seconds(time: Duration) -> String {
    format!("{:.6}", time.as_secs_f64())
}
