//! The `garp_*` keywords with their global defaults.

use std::num::NonZeroU32;
use std::time::Duration;

use vrrpd_model::config::AnnounceSchedule;

use crate::draft::{GarpDefaults, GarpDraft};

/// Builds an instance's gratuitous ARP schedule. In strict mode, receiving a lower-priority advert triggers no
/// gratuitous ARP.
pub(super) fn schedule(draft: GarpDraft, global: &GarpDefaults, strict: bool) -> AnnounceSchedule {
    let GarpDraft { delay, repeat, refresh, refresh_repeat, lower_prio_delay, lower_prio_repeat, extra } =
        draft;
    let seconds = |value: u32| Duration::from_secs(u64::from(value));
    let lower_repeat = global.lower_prio_repeat.unwrap_or(global.repeat());
    let lower_delay = global.lower_prio_delay.unwrap_or(global.delay);
    AnnounceSchedule {
        repeat: NonZeroU32::new(repeat.unwrap_or(global.repeat())).unwrap_or(NonZeroU32::MIN),
        delay: seconds(delay.unwrap_or(global.delay)),
        refresh: seconds(refresh.unwrap_or(global.refresh)),
        refresh_repeat: refresh_repeat.unwrap_or(global.refresh_repeat),
        lower_prio_repeat: if strict { 0 } else { lower_prio_repeat.unwrap_or(lower_repeat) },
        lower_prio_delay: seconds(if strict { 0 } else { lower_prio_delay.unwrap_or(lower_delay) }),
        extra: extra.unwrap_or(global.extra),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lower_priority_settings_default_to_the_global_values() {
        let draft = GarpDraft { repeat: Some(2), delay: Some(1), ..GarpDraft::default() };
        let global = GarpDefaults { repeat: Some(7), delay: 9, ..GarpDefaults::default() };
        let made = schedule(draft, &global, false);
        assert_eq!((made.repeat.get(), made.delay.as_secs()), (2, 1));
        assert_eq!((made.lower_prio_repeat, made.lower_prio_delay.as_secs()), (7, 9));
        let strict = schedule(draft, &global, true);
        assert_eq!((strict.lower_prio_repeat, strict.lower_prio_delay.as_secs()), (0, 0));
    }
}
