//! Chooses when an upgrade replaces the VRRP process: at the start of the longest gap between adverts, so
//! that none is late.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// An upgrade replaces the VRRP process in the first gap between adverts that is at least this long.
const SUFFICIENT_GAP: Duration = Duration::from_millis(700);
/// Maximum time that an upgrade waits for a gap between adverts.
const MAX_WAIT: Duration = Duration::from_secs(1);
/// Maximum number of upcoming adverts that are examined when an upgrade looks for a gap between them.
const MAX_ADVERTS: usize = 10_000;
/// Time allowed for a due advert to be sent.
const LEEWAY: Duration = Duration::from_millis(5);

/// Returns how long to wait from `now` for the longest gap between adverts. `masters` has the time of the
/// last advert and the advert interval of each MASTER.
pub(super) fn delay(now: Instant, masters: &[(Instant, Duration)]) -> Duration {
    let end = now + MAX_WAIT + SUFFICIENT_GAP;
    let mut due: Vec<Instant> = Vec::new();
    for (last, interval) in masters {
        let mut next = *last + *interval;
        while next < end && !interval.is_zero() {
            if next > now {
                due.push(next);
            }
            if due.len() > MAX_ADVERTS {
                // The adverts are too dense for a useful gap.
                return Duration::ZERO;
            }
            next = next + *interval;
        }
    }
    due.sort_unstable();
    due.push(end);
    let (mut best, mut longest) = (now, due[0].since(now));
    for pair in due.windows(2) {
        let gap = pair[1].since(pair[0]);
        if longest >= SUFFICIENT_GAP || pair[0] > now + MAX_WAIT {
            break;
        }
        if gap > longest {
            (best, longest) = (pair[0] + LEEWAY, gap);
        }
    }
    best.since(now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_gap_is_found() {
        let ms = Duration::from_millis;
        let now = Instant::ZERO + ms(10_000);
        let at = |milliseconds| Instant::ZERO + ms(milliseconds);
        for (masters, expected) in [
            (vec![], 0),
            (vec![(at(9_900), ms(1000))], 0),
            (vec![(at(9_100), ms(1000))], 105),
            (vec![(at(9_100), ms(1000)), (at(9_400), ms(1000))], 405),
            (vec![(at(9_100), ms(1000)), (at(9_400), ms(1000)), (at(9_950), ms(1000))], 405),
            (vec![(at(1_000), ms(60_000))], 0),
            // An overdue advert is about to be sent.
            (vec![(at(8_000), ms(1000))], 0),
            (vec![(at(9_999), ms(10))], 14),
        ] {
            assert_eq!(delay(now, &masters), ms(expected), "{masters:?}");
        }
    }
}
