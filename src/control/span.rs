//! How people say for how long: `90s`, `30m`, `2h`, `1d12h`.

use std::time::Duration;

/// Longest span that makes sense to anybody.
pub(super) const LONGEST: Duration = Duration::from_secs(366 * 86_400);

/// Understands one; `None` when it is none, nothing or more than a year.
pub(super) fn span(text: &str) -> Option<Duration> {
    let mut sum = Duration::ZERO;
    let mut rest = text;
    while !rest.is_empty() {
        let digits = rest.find(|letter: char| !letter.is_ascii_digit())?;
        let number: u32 = rest[..digits].parse().ok()?;
        let unit = rest[digits..].chars().next()?;
        let seconds = match unit {
            's' => 1,
            'm' => 60,
            'h' => 3600,
            'd' => 86_400,
            _ => return None,
        };
        sum = sum.checked_add(Duration::from_secs(u64::from(number) * seconds))?;
        rest = &rest[digits + 1..];
    }
    (Duration::from_secs(1)..=LONGEST).contains(&sum).then_some(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_have_units() {
        for (text, seconds) in
            [("90s", 90), ("30m", 1800), ("2h", 7200), ("1d12h", 129_600), ("366d", 31_622_400)]
        {
            assert_eq!(span(text), Some(Duration::from_secs(seconds)), "{text}");
        }
        for text in ["", "2", "h", "0s", "2 h", "-2h", "2hours", "2ü", "367d", "99999999999h", "4294967295d"]
        {
            assert_eq!(span(text), None, "{text}");
        }
    }
}
