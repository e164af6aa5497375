//! The authentication and replay-protection state of one instance.
//!
//! `auth_type AH` uses one sequence number for all senders, as keepalived does: a new master continues from
//! the last number that it received. `auth_hmac` uses wall-clock timestamps, and keeps the latest one of each
//! sender.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config as model;
use vrrpd_model::config::{HmacMode, Transport, VrrpInstance};
use vrrpd_model::units::Instant;

use super::last_stamps::LastStamps;
use crate::packet::{
    AhSigner, Authentication, Freshness, RequiredAuthentication, Stamp, TrailerKey, TrailerRequirements,
};

/// The number of AH sequence numbers that a restarted VRRP process skips, so that it repeats none that the
/// previous VRRP process may have sent.
const SEQUENCE_RESERVE: u32 = 1024;
/// The number of AH sequence numbers after which a backup saves its replay state again.
const SAVE_AFTER_SEQUENCES: u32 = 64;
/// Interval at which the HMAC timestamps are saved for a restarted VRRP process.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);

/// The replay-protection state of an instance, saved for a restarted VRRP process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplayState {
    /// An upper bound for the AH sequence numbers sent so far.
    sent_at_most: u32,
    /// A lower bound for the last AH sequence number sent or received.
    last_at_least: u32,
    /// The last HMAC timestamp sent.
    sent: Option<Stamp>,
    /// The last HMAC timestamp received from each sender.
    marks: Vec<(IpAddr, Stamp)>,
}

impl ReplayState {
    /// Returns the state of an instance whose last advert had this AH sequence number; 0 if that is not known.
    pub fn after_sequence(sequence: u32) -> Self {
        Self { sent_at_most: sequence, last_at_least: sequence, ..Self::default() }
    }
}

/// Authenticates the adverts of one instance, and detects replayed ones.
#[derive(Clone, Debug)]
pub(super) struct Authenticator {
    kind: Kind,
    /// Wall-clock time, since the Unix epoch, at [`Instant::ZERO`].
    unix_at_zero: Duration,
    /// The upper and lower bound of the AH sequence number that were last saved for a restarted VRRP process.
    saved: (u32, u32),
    saved_at: Instant,
}

#[derive(Clone, Debug)]
enum Kind {
    Plain(Authentication),
    Header(Header),
    /// The state of `auth_hmac`. Boxed, because most instances do not use it.
    Trailer(Box<Trailer>),
}

/// The state of `auth_type AH`.
#[derive(Clone, Copy, Debug)]
struct Header {
    signer: AhSigner,
    /// The highest AH sequence number that a previous VRRP process may have used.
    skip_to: u32,
    /// Whether no advert has been sent or received yet, so that the sequence number of an earlier run is
    /// unknown.
    is_fresh: bool,
}

/// The state of `auth_hmac`.
#[derive(Clone, Debug)]
struct Trailer {
    keys: Vec<Arc<TrailerKey>>,
    signs_with: Option<Arc<TrailerKey>>,
    may_be_missing: bool,
    window: Option<Duration>,
    sent: Option<Stamp>,
    last_stamps: LastStamps,
}

impl Authenticator {
    pub(super) fn new(settings: &VrrpInstance) -> Self {
        Self {
            kind: Kind::new(settings),
            unix_at_zero: Duration::ZERO,
            saved: (0, 0),
            saved_at: Instant::ZERO,
        }
    }

    /// Restores the state that a previous VRRP process saved.
    pub(super) fn restore(&mut self, replay: &ReplayState) {
        match &mut self.kind {
            Kind::Plain(_) => {}
            Kind::Header(header) => {
                header.skip_to = replay.sent_at_most;
                header.is_fresh &= replay.sent_at_most == 0;
                header.signer.sequence = replay.last_at_least;
            }
            Kind::Trailer(trailer) => {
                trailer.sent = replay.sent;
                for (from, stamp) in &replay.marks {
                    trailer.last_stamps.set(*from, *stamp);
                }
            }
        }
        self.saved = (replay.sent_at_most, replay.last_at_least);
    }

    /// Applies new settings and keeps the replay state.
    pub(super) fn reconfigure(&mut self, settings: &VrrpInstance) {
        let replay = self.replay_state();
        let before = std::mem::replace(&mut self.kind, Kind::new(settings));
        self.restore(&replay);
        if let (Kind::Header(header), Kind::Header(before)) = (&mut self.kind, before) {
            // The process is the same, so no sequence numbers need to be skipped.
            header.skip_to = before.skip_to;
            header.is_fresh = before.is_fresh;
        }
    }

    /// Records the wall-clock time at [`Instant::ZERO`].
    pub(super) fn set_clock(&mut self, unix_at_zero: Duration) {
        self.unix_at_zero = unix_at_zero;
    }

    /// Returns the authentication that a packet from `from` must carry. `own` is the instance's source
    /// address.
    pub(super) fn required(
        &self,
        now: Instant,
        from: IpAddr,
        own: Option<IpAddr>,
    ) -> RequiredAuthentication<'_> {
        match &self.kind {
            Kind::Plain(Authentication::Pass(password)) => RequiredAuthentication::Pass(*password),
            Kind::Plain(_) => RequiredAuthentication::None,
            Kind::Header(Header { signer, .. }) => {
                RequiredAuthentication::Header { password: signer.password, after: signer.sequence }
            }
            Kind::Trailer(trailer) => RequiredAuthentication::Trailer(TrailerRequirements {
                keys: &trailer.keys,
                unix: self.unix(now),
                window: trailer.window,
                // One of our own packets that comes back counts as a replay.
                after: if Some(from) == own { trailer.sent } else { trailer.last_stamps.get(from) },
                may_be_missing: trailer.may_be_missing,
            }),
        }
    }

    /// Records the sequence number or timestamp of an accepted advert.
    pub(super) fn record_received(&mut self, from: IpAddr, freshness: Freshness) {
        match (&mut self.kind, freshness) {
            (Kind::Header(header), Freshness::Sequence(sequence)) => {
                header.signer.sequence = sequence;
                header.is_fresh = false;
            }
            (Kind::Trailer(trailer), Freshness::Stamp(stamp)) => trailer.last_stamps.set(from, stamp),
            _ => {}
        }
    }

    /// Returns the authentication data for the next advert, which its copies for several unicast peers share.
    pub(super) fn next(&mut self, now: Instant) -> Authentication {
        let unix_at_zero = self.unix_at_zero;
        let unix = || unix_at_zero + now.since(Instant::ZERO);
        match &mut self.kind {
            Kind::Plain(authentication) => authentication.clone(),
            Kind::Header(header) => {
                let initial = header.initial_sequence(unix(), !unix_at_zero.is_zero());
                let last = header.signer.sequence.max(header.skip_to).max(initial);
                header.signer.sequence = last.saturating_add(1);
                header.is_fresh = false;
                Authentication::Header(header.signer)
            }
            Kind::Trailer(trailer) => trailer.next(unix()),
        }
    }

    /// Whether the sender's clock differs from ours by more than half of `time_window`.
    pub(super) fn is_skewed(&self, now: Instant, freshness: Freshness) -> bool {
        match (&self.kind, freshness) {
            (Kind::Trailer(trailer), Freshness::Stamp(stamp)) => {
                trailer.window.is_some_and(|window| !stamp.is_within(window / 2, self.unix(now)))
            }
            _ => false,
        }
    }

    /// Whether the authentication has no replay protection, so that a packet that was valid once stays valid.
    pub(super) fn is_stateless(&self) -> bool {
        matches!(self.kind, Kind::Plain(_))
    }

    /// Whether `auth_hmac` is configured.
    pub(super) fn has_trailers(&self) -> bool {
        matches!(self.kind, Kind::Trailer(_))
    }

    /// Returns whether the replay state must be saved now, and if so records it as saved.
    pub(super) fn take_save_due(&mut self, now: Instant) -> bool {
        let is_due = match &self.kind {
            Kind::Plain(_) => false,
            Kind::Header(header) => {
                let (last, (sent_at_most, last_at_least)) = (header.signer.sequence, self.saved);
                // Save early enough that the saved state arrives before the reserved sequence numbers are
                // used up.
                last.saturating_add(SEQUENCE_RESERVE / 2) > sent_at_most
                    || last.saturating_sub(last_at_least) >= SAVE_AFTER_SEQUENCES
            }
            Kind::Trailer(_) => now.since(self.saved_at) >= SAVE_INTERVAL,
        };
        if is_due {
            self.saved_at = now;
            if let Kind::Header(header) = &self.kind {
                self.saved = header.bounds();
            }
        }
        is_due
    }

    /// Returns the state to save for a restarted VRRP process.
    pub(super) fn replay_state(&self) -> ReplayState {
        match &self.kind {
            Kind::Plain(_) => ReplayState::default(),
            Kind::Header(header) => {
                let (sent_at_most, last_at_least) = header.bounds();
                ReplayState { sent_at_most, last_at_least, ..ReplayState::default() }
            }
            Kind::Trailer(trailer) => ReplayState {
                sent: trailer.sent,
                marks: trailer.last_stamps.iter().collect(),
                ..ReplayState::default()
            },
        }
    }

    fn unix(&self, now: Instant) -> Duration {
        self.unix_at_zero + now.since(Instant::ZERO)
    }
}

impl Kind {
    fn new(settings: &VrrpInstance) -> Self {
        match &settings.authentication {
            model::Authentication::None => Self::Plain(Authentication::None),
            model::Authentication::Pass(password) => {
                Self::Plain(Authentication::Pass(*password.wire_bytes()))
            }
            model::Authentication::Ah(password) => Self::Header(Header {
                signer: AhSigner { password: *password.wire_bytes(), sequence: 0 },
                skip_to: 0,
                is_fresh: true,
            }),
            model::Authentication::Hmac(hmac) => {
                Self::Trailer(Box::new(Trailer::new(hmac, &settings.transport)))
            }
        }
    }
}

impl Header {
    /// Returns the initial AH sequence number: the Unix time in seconds. After any pause, that exceeds the
    /// numbers of an earlier run of the daemon, so peers do not reject the adverts as replays. keepalived starts at 1.
    fn initial_sequence(&self, unix: Duration, is_clock_known: bool) -> u32 {
        let seconds = u32::try_from(unix.as_secs()).unwrap_or(0);
        if self.is_fresh && is_clock_known { seconds } else { 0 }
    }

    /// Returns the upper and lower bound of the AH sequence number to save for a restarted VRRP process.
    fn bounds(&self) -> (u32, u32) {
        let last = self.signer.sequence;
        (last.max(self.skip_to).saturating_add(SEQUENCE_RESERVE), last)
    }
}

impl Trailer {
    fn new(hmac: &model::Hmac, transport: &Transport) -> Self {
        let keys: Vec<_> =
            hmac.keys.iter().map(|key| Arc::new(TrailerKey::new(key.id, &key.secret))).collect();
        let active = keys.iter().find(|key| key.id() == hmac.active).cloned();
        Self {
            signs_with: active.filter(|_| hmac.mode != HmacMode::ReceiveOnly),
            keys,
            may_be_missing: hmac.mode != HmacMode::Enforce,
            window: hmac.window,
            sent: None,
            last_stamps: match transport {
                Transport::Multicast { .. } => LastStamps::for_multicast(),
                Transport::Unicast(unicast) => LastStamps::for_peers(unicast.peers.len()),
            },
        }
    }

    fn next(&mut self, unix: Duration) -> Authentication {
        let Some(key) = &self.signs_with else { return Authentication::None };
        let current = Stamp::at(unix);
        // After the clock was set back, every peer would reject a timestamp that is far ahead of it.
        let usable = |sent: &Stamp| self.window.is_none_or(|window| sent.is_within(window, unix));
        let stamp = match self.sent.filter(usable) {
            Some(sent) if !current.is_after(sent) => sent.next(),
            Some(_) | None => current,
        };
        self.sent = Some(stamp);
        Authentication::Trailer(key.clone(), stamp)
    }
}

#[cfg(test)]
mod tests;
