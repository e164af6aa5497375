//! What a master has learned about rivals: other nodes that have become MASTER although this one never left that state.
//!
//! A rival has accepted connections, whose segments arrive here once the clients return. Only its advert lets this node
//! forward them. On weaker evidence, this node *withholds* them: it drops them, instead of answering with a reset.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::Instant;

use super::action::{DrainAction, DrainEffect};
use super::forwarding::ANSWER_TIMEOUT;
use super::settings::DrainSettings;
use crate::vrrp::InstanceId;

/// A rival's queries are never further apart, however short the advert interval is.
const MAX_QUERY_GAP: Duration = Duration::from_secs(1);

/// Tells the beginning of the evidence for a rival from its continuation. A lasting split brain thereby delays the
/// clients' resets only once.
#[derive(Debug, Default)]
pub(super) struct Rivals(BTreeMap<InstanceId, Evidence>);

/// Until when a further message continues the earlier ones.
#[derive(Debug, Default)]
struct Evidence {
    adverts_until: Option<Instant>,
    losses_until: Option<Instant>,
}

impl Rivals {
    /// Returns whether the advert is the first for a master down interval.
    pub(super) fn record_advert(
        &mut self,
        now: Instant,
        id: InstanceId,
        master_down_interval: Duration,
    ) -> bool {
        let evidence = self.0.entry(id).or_default();
        let earlier = evidence.adverts_until.replace(now + master_down_interval);
        earlier.is_none_or(|until| until <= now)
    }

    /// Records a sign that this master's adverts are lost. Returns whether it is the first of a series.
    pub(super) fn record_loss(
        &mut self,
        now: Instant,
        id: InstanceId,
        master_down_interval: Duration,
    ) -> bool {
        let gap = master_down_interval.max(MAX_QUERY_GAP);
        let earlier = self.0.entry(id).or_default().losses_until.replace(now + gap);
        earlier.is_none_or(|until| until <= now)
    }

    pub(super) fn remove(&mut self, id: InstanceId) {
        self.0.remove(&id);
    }
}

/// The period in which one instance withholds the segments of unknown connections.
#[derive(Debug)]
pub(super) struct Withholding {
    settings: DrainSettings,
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
        rival: Option<IpAddr>,
        unheard_since: Option<Instant>,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        let until = now + ANSWER_TIMEOUT;
        out.push(settings.action(DrainAction::Withhold { target: settings.target().clone(), until }));
        Self { settings, until, rival, unheard_since, has_rules: false }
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
