//! Summarizes a daemon's packets as comparable lines: what it sent, and separately when it sent them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::harness::forged::VRRP;
use crate::harness::tap::{Frame, Tap};

const AH: u8 = 51;
const ICMPV6: u8 = 58;
/// Gratuitous ARPs or neighbour advertisements that are closer together than this belong to one burst.
const BURST: Duration = Duration::from_millis(60);

/// Returns the number of adverts captured so far.
pub(super) fn adverts(tap: &Tap) -> usize {
    tap.filter(is_advert).len()
}

/// Returns the capture time of the first advert.
pub(super) fn first_advert(tap: &Tap) -> Option<Duration> {
    tap.filter(is_advert).first().map(|advert| advert.at)
}

/// Returns a line for each advert, for their interval, and for each distinct announcement with its count. Announcements
/// between the time `end` and the last advert are ignored, because their number depends on when the daemon was stopped.
pub(super) fn content(tap: &Tap, end: Duration) -> Vec<String> {
    let adverts = tap.filter(is_advert);
    let mut lines: Vec<String> =
        adverts.iter().map(|advert| format!("advert: {}", hex(&without_counters(&advert.bytes)))).collect();
    lines.extend(pace(&adverts));

    let stopped = adverts.last().map_or(end, |advert| advert.at);
    let mut counts = BTreeMap::new();
    for Frame { at, bytes } in tap.filter(is_announcement) {
        if at <= end {
            *counts.entry(hex(&bytes)).or_insert(0) += 1;
        } else if at > stopped {
            lines.push(format!("announced at the stop: {}", hex(&bytes)));
        }
    }
    lines.extend(counts.iter().map(|(frame, count)| format!("announced {count} times: {frame}")));
    lines
}

/// Returns the time from the first advert to each announcement until the time `end`.
pub(super) fn announcement_times(tap: &Tap, end: Duration) -> Vec<Duration> {
    let started_at = first_advert(tap).unwrap_or_default();
    let announcements = tap.filter(|frame| frame.at <= end && is_announcement(frame));
    announcements.iter().map(|frame| frame.at.saturating_sub(started_at)).collect()
}

/// Returns a line for each burst of announcements until the time `end`.
pub(super) fn bursts(tap: &Tap, end: Duration) -> BTreeSet<String> {
    let started_at = first_advert(tap).unwrap_or_default();
    let mut bursts: Vec<Burst> = Vec::new();
    for Frame { at, bytes } in tap.filter(|frame| frame.at <= end && is_announcement(frame)) {
        if bursts.last().is_none_or(|burst| at - burst.last > BURST) {
            let after = (at.saturating_sub(started_at).as_secs_f64() * 2.0).round() / 2.0;
            bursts.push(Burst { after, last: at, frames: Vec::new() });
        }
        bursts.last_mut().unwrap().add(at, hex(&bytes));
    }
    bursts.iter().map(|burst| format!("announced after {} s: {:?}", burst.after, burst.frames)).collect()
}

/// Formats the median interval between the repetitions of the first captured advert; `None` if there are too few.
fn pace(adverts: &[Frame]) -> Option<String> {
    let first = without_counters(&adverts.first()?.bytes);
    let alike: Vec<&Frame> =
        adverts.iter().filter(|advert| without_counters(&advert.bytes) == first).collect();
    let mut gaps: Vec<Duration> = alike.windows(2).map(|pair| pair[1].at - pair[0].at).collect();
    gaps.sort_unstable();
    let gap = gaps.get(gaps.len() / 2).filter(|_| gaps.len() > 2)?;
    Some(format!("an advert each {:.1} s", gap.as_secs_f64()))
}

struct Burst {
    /// When this burst of gratuitous ARP or NA began, in seconds since the first advert, rounded to half a second.
    after: f64,
    last: Duration,
    /// Each distinct frame of the burst with its count. Frames are counted because those of several instances
    /// interleave.
    frames: Vec<(String, u32)>,
}

impl Burst {
    fn add(&mut self, at: Duration, frame: String) {
        self.last = at;
        match self.frames.iter_mut().find(|(known, _)| *known == frame) {
            Some((_, times)) => *times += 1,
            None => self.frames.push((frame, 1)),
        }
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Returns `frame` with its counters, and the checksums that depend on them, set to zero.
fn without_counters(frame: &[u8]) -> Vec<u8> {
    let mut frame = frame.to_vec();
    if frame[12..14] == [8, 0] {
        frame[18..20].fill(0);
        frame[24..26].fill(0);
        if frame[23] == AH {
            frame[42..58].fill(0);
        }
    } else {
        // The flow label.
        frame[15..18].fill(0);
    }
    frame
}

fn protocol(frame: &[u8]) -> Option<u8> {
    match frame.get(12..14)? {
        [0x08, 0x00] => frame.get(23).copied(),
        [0x86, 0xdd] => frame.get(20).copied(),
        _ => None,
    }
}

/// Whether a frame was sent by the daemon and not by the test's bridge, whose MAC address ends in 0xfe.
fn is_ours(frame: &[u8]) -> bool {
    frame.get(11).is_some_and(|last| *last != 0xfe)
}

fn is_advert(seen: &Frame) -> bool {
    is_ours(&seen.bytes) && matches!(protocol(&seen.bytes), Some(VRRP | AH))
}

/// Whether a frame is a gratuitous ARP or a neighbour advertisement to all nodes. Excludes the node's own
/// EUI-64 link-local address, which keepalived leaves associated with the virtual MAC address after it leaves
/// MASTER.
fn is_announcement(Frame { bytes, .. }: &Frame) -> bool {
    let arp = bytes.len() >= 42 && bytes[12..14] == [8, 6] && bytes[28..32] == bytes[38..42];
    let na = bytes.len() >= 78 && protocol(bytes) == Some(ICMPV6) && bytes[54] == 136 && bytes[0] == 0x33;
    let na = na && bytes[73..75] != [0xff, 0xfe];
    is_ours(bytes) && (arp || na)
}
