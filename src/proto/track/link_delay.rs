//! Debounces link state changes (`interface_up_down_delays`).

use std::collections::HashMap;

use vrrpd_model::config::UpDownDelay;
use vrrpd_model::units::{IfName, Instant};

/// The configured link up and down delays, and the link state changes that are being delayed.
#[derive(Debug, Default)]
pub struct LinkDelays {
    delays: HashMap<IfName, UpDownDelay>,
    /// When each pending link state change takes effect.
    waiting: HashMap<IfName, Instant>,
}

impl LinkDelays {
    /// Sets the configured link delays. A pending state change stays pending if its link still has a delay.
    pub fn set(&mut self, delays: &[UpDownDelay]) {
        self.delays = delays.iter().map(|delay| (delay.name.clone(), delay.clone())).collect();
        self.waiting.retain(|name, _| self.delays.contains_key(name));
    }

    /// Records that the kernel reports the link as `up`. `effective` is the debounced state so far, or `None`
    /// for a new link. Returns the new debounced state.
    pub fn update(&mut self, now: Instant, name: &IfName, up: bool, effective: Option<bool>) -> bool {
        let (Some(delay), Some(effective)) = (self.delays.get(name), effective) else {
            self.waiting.remove(name);
            return up;
        };
        let delay = if up { delay.up } else { delay.down };
        if up == effective || delay.is_zero() {
            self.waiting.remove(name);
            return up;
        }
        self.waiting.entry(name.clone()).or_insert(now + delay);
        effective
    }

    /// Whether a state change of the link is waiting for its delay.
    pub fn is_pending(&self, name: &IfName) -> bool {
        self.waiting.contains_key(name)
    }

    /// Discards the pending change of a link that was deleted.
    pub fn forget(&mut self, name: &IfName) {
        self.waiting.remove(name);
    }

    /// Returns when to call [`Self::take_due`].
    pub fn deadline(&self) -> Option<Instant> {
        self.waiting.values().min().copied()
    }

    /// Removes and returns the links whose delay has elapsed. The caller must invert the debounced state of
    /// each.
    pub fn take_due(&mut self, now: Instant) -> Vec<IfName> {
        let mut due: Vec<IfName> =
            self.waiting.extract_if(|_, at| *at <= now).map(|(name, _)| name).collect();
        due.sort_unstable();
        due
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn a_link_change_takes_effect_after_its_delay_unless_reverted() {
        let name = IfName::new("eth0").unwrap();
        let (down, up) = (Duration::from_secs(2), Duration::from_secs(5));
        let mut delays = LinkDelays::default();
        delays.set(&[UpDownDelay { name: name.clone(), down, up }]);
        assert!(delays.update(at(0), &name, true, None), "a new link counts as it is");
        assert!(delays.update(at(1), &name, false, Some(true)), "not down yet");
        assert!(delays.update(at(2), &name, false, Some(true)), "the delay does not restart");
        assert!(delays.is_pending(&name));
        assert_eq!((delays.deadline(), delays.take_due(at(2))), (Some(at(3)), vec![]));
        assert_eq!((delays.take_due(at(3)), delays.deadline()), (vec![name.clone()], None));
        assert!(!delays.update(at(4), &name, true, Some(false)));
        assert_eq!(delays.deadline(), Some(at(9)));
        assert!(!delays.update(at(5), &name, false, Some(false)), "taken back");
        assert_eq!(delays.deadline(), None);
        delays.update(at(6), &name, true, Some(false));
        delays.set(&[]);
        assert_eq!(delays.deadline(), None);
        assert!(delays.update(at(7), &name, true, Some(false)));
    }
}
