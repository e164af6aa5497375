//! What a master has learned about rivals: other nodes that have become MASTER although this one never left that state.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// A rival's queries are never further apart, however short the advert interval is.
const MAX_QUERY_GAP: Duration = Duration::from_secs(1);

/// Tells the beginning of the evidence for a rival from its continuation. A lasting split brain thereby delays the
/// clients' resets only once.
#[derive(Debug, Default)]
pub(super) struct RivalEvidence {
    /// Until when a further advert continues the earlier ones.
    adverts_until: Instant,
    /// The same for the signs that this master's own adverts are lost.
    losses_until: Instant,
}

impl RivalEvidence {
    /// Returns whether the advert is the first for a master down interval.
    pub(super) fn record_advert(&mut self, now: Instant, master_down_interval: Duration) -> bool {
        let is_first = self.adverts_until <= now;
        self.adverts_until = now + master_down_interval;
        is_first
    }

    /// Records a sign that this master's adverts are lost. Returns whether it is the first of a series.
    pub(super) fn record_loss(&mut self, now: Instant, master_down_interval: Duration) -> bool {
        let is_first = self.losses_until <= now;
        self.losses_until = now + master_down_interval.max(MAX_QUERY_GAP);
        is_first
    }
}
