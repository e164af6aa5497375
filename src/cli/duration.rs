//! Parses the durations that subcommands accept.

use std::time::Duration;

use vrrpd_control::api::{MAX_COMMAND_SECONDS, MAX_WAIT_SECONDS};

/// Parses the argument of `--for`, such as `90s`, `30m`, `2h` or `1d12h`, into seconds.
pub(super) fn parse_seconds(text: &str) -> Result<u32, &'static str> {
    let seconds = sum_of_parts(text).filter(|seconds| (1..=MAX_COMMAND_SECONDS).contains(seconds));
    seconds.ok_or("expected a time such as 90s, 30m, 2h or 1d, from one second to 366 days")
}

fn sum_of_parts(mut text: &str) -> Option<u32> {
    let mut sum: u32 = 0;
    while !text.is_empty() {
        let (digits, rest) = text.split_at(text.find(|character: char| !character.is_ascii_digit())?);
        let unit = match rest.chars().next()? {
            's' => 1,
            'm' => 60,
            'h' => 3600,
            'd' => 86_400,
            _ => return None,
        };
        sum = sum.checked_add(digits.parse::<u32>().ok()?.checked_mul(unit)?)?;
        text = &rest[1..];
    }
    Some(sum)
}

/// Parses the argument of `--timeout`: a number of seconds, which may have a fraction.
pub(super) fn parse_timeout(text: &str) -> Result<Duration, &'static str> {
    let seconds = text.parse().ok().filter(|seconds| (0.0..=MAX_WAIT_SECONDS).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or("expected a number of seconds, at most 86400")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_need_a_unit() {
        for (text, seconds) in
            [("90s", 90), ("30m", 1800), ("2h", 7200), ("1d12h", 129_600), ("366d", 31_622_400)]
        {
            assert_eq!(parse_seconds(text), Ok(seconds), "{text}");
        }
        for text in ["", "2", "h", "0s", "2 h", "-2h", "2hours", "2ü", "367d", "99999999999h", "4294967295d"]
        {
            assert!(parse_seconds(text).is_err(), "{text}");
        }
    }
}
