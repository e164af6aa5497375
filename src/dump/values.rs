//! Addresses, times and tracked things as keepalived writes them.

use std::time::Duration;

use chrono::{DateTime, Local};
use vrrpd_model::config::{
    Account, Command, Prefix, TrackInterface, TrackScript, Tracked, VirtualAddress, VrrpInstance,
};
use vrrpd_model::units::{Family, Instant, Weight};
use vrrpd_sys::script::Identity;

use super::Data;

/// `ADDRESS/N`, or the address alone.
pub(super) fn prefix(prefix: Prefix) -> String {
    let host = matches!((prefix.family(), prefix.length()), (Family::V4, 32) | (Family::V6, 128));
    if host { prefix.address().to_string() } else { prefix.to_string() }
}

/// An address of `instance`, or a static one.
pub(super) fn address(address: &VirtualAddress, instance: Option<&VrrpInstance>) -> String {
    let mut words = vec![prefix(address.prefix)];
    words.extend(address.broadcast.map(|broadcast| format!("brd {broadcast}")));
    words.push(format!("dev {}", device(address, instance)));
    words.extend(address.on_vmac.then(|| "use_vmac".to_owned()));
    words.push(format!("scope {}", scope(address.scope)));
    words.extend(address.label.as_ref().map(|label| format!("label {label}")));
    words.extend(address.peer.map(|peer| format!("peer {peer}/{}", address.prefix.length())));
    let flags = address.flags;
    let flags = [
        (flags.home, "home"),
        (flags.detect_duplicates, "-nodad"),
        (flags.mngtmpaddr, "mngtmpaddr"),
        (flags.noprefixroute, "noprefixroute"),
        (flags.autojoin, "autojoin"),
        (address.no_track, "no_track"),
    ];
    words.extend(flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, word)| word.to_owned()));
    words.extend((address.prefix.family() == Family::V6).then(|| lifetime(address.preferred_lifetime)));
    words.join(" ")
}

/// An address of an instance, and what of it the kernel has now.
pub(super) fn virtual_address(address: &VirtualAddress, instance: &VrrpInstance, is_held: bool) -> String {
    let set = match (is_held, instance.blocks_packets()) {
        (false, _) => "",
        (true, false) => " set",
        (true, true) => " set nftable_set",
    };
    format!("{}{set}", self::address(address, Some(instance)))
}

/// The interface of an address; with the one below when it is ours.
fn device(address: &VirtualAddress, instance: Option<&VrrpInstance>) -> String {
    let own = instance.and_then(|instance| instance.device_of(address)).or(address.dev.as_ref());
    let Some(name) = own else { return String::new() };
    let below = instance.and_then(|instance| instance.own_interfaces().find(|own| own.name == *name));
    below.map_or_else(|| name.to_string(), |below| format!("{name}@{}", below.parent))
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

/// `N sec`, with three places when they are needed.
pub(super) fn seconds(time: Duration) -> String {
    if time.subsec_nanos() == 0 {
        format!("{} sec", time.as_secs())
    } else {
        format!("{:.3} sec", time.as_secs_f64())
    }
}

/// `true` or `false` in other words.
pub(super) fn yes(holds: bool) -> &'static str {
    if holds { "yes" } else { "no" }
}

/// The same.
pub(super) fn on(holds: bool) -> &'static str {
    if holds { "ON" } else { "OFF" }
}

/// The same.
pub(super) fn enabled(holds: bool) -> &'static str {
    if holds { "enabled" } else { "disabled" }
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

pub(super) fn weighted(name: &str, weight: Weight, reverse: bool) -> String {
    format!("{name} weight {}{}", weight.get(), if reverse { " reverse" } else { "" })
}

impl Data<'_> {
    /// Words in quotes and the account: `'/bin/x' 'y', uid:gid 0:0`; `None` for a command that is disabled.
    pub(super) fn command(&mut self, command: &Command) -> Option<String> {
        let words = self.words(command)?;
        let file = self.executed(command).map(|file| format!("{file}, params = ")).unwrap_or_default();
        let identity = &self.permissions.get(command).ok()?.identity;
        Some(format!("{file}{words}, uid:gid {}", ids(identity)))
    }

    /// The file that is executed, when the program goes by another name.
    pub(super) fn executed(&mut self, command: &Command) -> Option<String> {
        let permission = self.permissions.get(command).ok()?;
        (permission.program != permission.called).then(|| permission.program.display().to_string())
    }

    /// Each word in quotes; the program with the path at which it is found.
    pub(super) fn words(&mut self, command: &Command) -> Option<String> {
        let program = self.permissions.get(command).ok()?.called.display().to_string();
        let rest = command.argv.iter().skip(1).map(String::as_str);
        let words = std::iter::once(program.as_str()).chain(rest).map(|word| format!("'{word}'"));
        Some(words.collect::<Vec<_>>().join(" "))
    }

    /// `uid:gid` of scripts that run as `account`, or of those without one.
    pub(super) fn account(&self, account: Option<&Account>) -> String {
        let identity = self.permissions.owner(account);
        identity.map_or_else(|error| error.to_string(), |identity| ids(&identity))
    }

    /// Seconds and microseconds since the Unix epoch.
    pub(super) fn unix(&self, at: Instant) -> String {
        let unix = self.snapshot.unix(at);
        format!("{}.{:06}", unix.as_secs(), unix.subsec_micros())
    }

    /// The same with the date.
    pub(super) fn date(&self, at: Instant) -> String {
        let date: DateTime<Local> = (std::time::UNIX_EPOCH + self.snapshot.unix(at)).into();
        format!("{} ({})", self.unix(at), date.format("%a %b %e %H:%M:%S%.6f %Y"))
    }
}

fn ids(identity: &Identity) -> String {
    format!("{}:{}", identity.uid, identity.gid)
}
