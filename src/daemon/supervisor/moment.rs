//! When one worker takes the place of another so that no advert comes late: just after one, when the next is due last.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// No need to look for more.
const ENOUGH: Duration = Duration::from_millis(700);
/// How long a moment may be waited for.
const PATIENCE: Duration = Duration::from_secs(1);
/// Adverts that are looked at.
const MOST: usize = 10_000;
/// Time for one that is due to leave.
const LEEWAY: Duration = Duration::from_millis(5);

/// For how long to wait from `now` on; `masters` have when each advertised last, and its interval.
pub(super) fn pause(now: Instant, masters: &[(Instant, Duration)]) -> Duration {
    let end = now + PATIENCE + ENOUGH;
    let mut due: Vec<Instant> = Vec::new();
    for (last, interval) in masters {
        let mut next = *last + *interval;
        while next < end && !interval.is_zero() {
            if next > now {
                due.push(next);
            }
            if due.len() > MOST {
                // There is no quiet moment.
                return Duration::ZERO;
            }
            next = next + *interval;
        }
    }
    due.sort_unstable();
    due.push(end);
    let (mut best, mut longest) = (now, due[0].since(now));
    for pair in due.windows(2) {
        let silence = pair[1].since(pair[0]);
        if longest >= ENOUGH || pair[0] > now + PATIENCE {
            break;
        }
        if silence > longest {
            (best, longest) = (pair[0] + LEEWAY, silence);
        }
    }
    best.since(now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_silence_is_found() {
        let ms = Duration::from_millis;
        let now = Instant::ZERO + ms(10_000);
        let at = |milliseconds| Instant::ZERO + ms(milliseconds);
        for (masters, want) in [
            (vec![], 0),
            (vec![(at(9_900), ms(1000))], 0),
            (vec![(at(9_100), ms(1000))], 105),
            (vec![(at(9_100), ms(1000)), (at(9_400), ms(1000))], 405),
            (vec![(at(9_100), ms(1000)), (at(9_400), ms(1000)), (at(9_950), ms(1000))], 405),
            (vec![(at(1_000), ms(60_000))], 0),
            // One that is late is about to speak.
            (vec![(at(8_000), ms(1000))], 0),
            (vec![(at(9_999), ms(10))], 14),
        ] {
            assert_eq!(pause(now, &masters), ms(want), "{masters:?}");
        }
    }
}
