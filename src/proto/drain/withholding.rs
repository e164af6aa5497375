//! Drops the segments of unknown connections for a moment, instead of answering them with a reset.
//!
//! Another master may have accepted those connections. Only its advert lets this node forward them.

use std::net::IpAddr;

use tracing::warn;
use vrrpd_model::units::Instant;

use super::action::{DrainAction, DrainEffect, RequestId};
use super::settings::DrainSettings;
use super::timing::{ANSWER_TIMEOUT, SILENCE_TIMEOUT};

/// The period in which one instance withholds the segments of unknown connections.
#[derive(Debug)]
pub(super) struct Withholding {
    settings: DrainSettings,
    request: RequestId,
    until: Instant,
    /// The sender of an advert, whose MAC address is not known yet.
    rival: Option<IpAddr>,
    /// Since when this node's adverts have not reached the other nodes, if that is known.
    unheard_since: Option<Instant>,
    has_rules: bool,
}

impl Withholding {
    pub(super) fn begin(
        now: Instant,
        settings: DrainSettings,
        request: RequestId,
        rival: Option<IpAddr>,
        unheard_since: Option<Instant>,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        let end_of_hiccup = unheard_since.map_or(now, |since| since + SILENCE_TIMEOUT);
        let until = end_of_hiccup.max(now + ANSWER_TIMEOUT);
        out.push(settings.action(DrainAction::Withhold {
            request,
            target: settings.target().clone(),
            until,
        }));
        Self { settings, request, until, rival, unheard_since, has_rules: false }
    }

    pub(super) fn record_rules(&mut self) {
        self.has_rules = true;
    }

    pub(super) fn has_rules(&self) -> bool {
        self.has_rules
    }

    /// Ends the withholding at its time limit.
    pub(super) fn expire(self, out: &mut Vec<DrainEffect>) {
        if let Some(address) = self.rival {
            warn!(
                instance = %self.settings.name(),
                "cannot forward TCP connections to {address}, because its MAC address is unknown: it lacks \
                 `drain_connections`, or is not on the link of {}",
                self.settings.target().interface_name()
            );
        }
        self.end(out);
    }

    pub(super) fn end(self, out: &mut Vec<DrainEffect>) {
        out.push(self.settings.action(DrainAction::StopForwarding));
    }

    pub(super) fn settings(&self) -> &DrainSettings {
        &self.settings
    }

    pub(super) fn request(&self) -> RequestId {
        self.request
    }

    pub(super) fn until(&self) -> Instant {
        self.until
    }

    pub(super) fn rival(&self) -> Option<IpAddr> {
        self.rival
    }

    pub(super) fn unheard_since(&self) -> Option<Instant> {
        self.unheard_since
    }
}
