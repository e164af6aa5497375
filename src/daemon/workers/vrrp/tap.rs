//! Keeps the advert tap in step with the masters, and passes the adverts that it captures to the engine.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Engine, Event};
use vrrpd_proto::packet::captured_datagram;
use vrrpd_sys::kernel::AdvertTap;

/// Delay from a state change to the update of the tap's filter. It keeps the update out of the failover itself, and
/// lets thousands of instances share one.
const UPDATE_DELAY: Duration = Duration::from_millis(100);
/// Delay before another attempt to open the tap.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// The tap through which masters notice adverts that this host drops. VRRP works without it.
#[derive(Default)]
pub(super) struct MasterTap {
    tap: AdvertTap,
    update_at: Option<Instant>,
    has_failed: bool,
}

impl MasterTap {
    /// Returns when to call [`Self::update`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.update_at
    }

    /// Schedules an update of the tap if the masters have changed, and performs one that is due.
    pub(super) fn update(&mut self, now: Instant, engine: &mut Engine) {
        if engine.take_taps_changed() {
            self.update_at = Instant::earliest(&[self.update_at, Some(now + UPDATE_DELAY)]);
        }
        if self.update_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let Err(error) = self.tap.listen_for(engine.view().taps().collect()) else {
            self.has_failed = false;
            return;
        };
        self.update_at = Some(now + RETRY_DELAY);
        if !std::mem::replace(&mut self.has_failed, true) {
            warn!(
                "cannot open a packet socket for adverts, which needs Linux 4.20: {error}; VRRP is not affected, but \
                 adverts that this host's firewall drops are not reported"
            );
        }
    }

    /// Waits until [`Self::next_event`] may return an event. Cancel-safe.
    pub(super) async fn readable(&mut self) {
        self.tap.readable().await;
    }

    /// Reads one captured packet, and passes it to `handle` unless its IP header is invalid. Returns `false` if there
    /// is nothing to read for now.
    pub(super) fn next_event(&mut self, handle: impl FnOnce(Event<'_>)) -> bool {
        let Some((interface, packet)) = self.tap.try_receive() else { return false };
        if let Some(datagram) = captured_datagram(packet) {
            handle(Event::Tapped(interface, datagram));
        }
        true
    }
}
