//! The syntax of durations on the command line: `10`, `10s`, `500ms`, `1.5h`, `1h30m` or `2d`.

use std::time::Duration;

/// Parses a duration: a number of seconds, or numbers with the units `ms`, `s`, `m`, `h` and `d`, which are added up. Each number
/// may have a fraction.
#[must_use]
pub fn parse_duration(text: &str) -> Option<Duration> {
    if !text.contains(char::is_alphabetic) {
        return part(text, "s");
    }
    let (mut sum, mut rest) = (Duration::ZERO, text);
    while !rest.is_empty() {
        let (number, unit) = rest.split_at(rest.find(char::is_alphabetic)?);
        let end = unit.find(|letter: char| !letter.is_alphabetic()).unwrap_or(unit.len());
        sum = sum.checked_add(part(number, &unit[..end])?)?;
        rest = &unit[end..];
    }
    Some(sum)
}

fn part(number: &str, unit: &str) -> Option<Duration> {
    let seconds = match unit {
        "ms" => 0.001,
        "s" => 1.0,
        "m" => 60.0,
        "h" => 3_600.0,
        "d" => 86_400.0,
        _ => return None,
    };
    // Reject a sign, which `f64` would parse.
    let is_plain = number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let number: f64 = number.parse().ok().filter(|_| is_plain)?;
    Duration::try_from_secs_f64(number * seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_optional_units_and_fractions() {
        for (text, millis) in [
            ("0", 0),
            ("10", 10_000),
            ("0.5", 500),
            ("10s", 10_000),
            ("500ms", 500),
            ("1.5h", 5_400_000),
            ("1h30m", 5_400_000),
            ("2d", 172_800_000),
        ] {
            assert_eq!(parse_duration(text), Some(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "s", "5x", "-5s", "1e9", "inf", "5s5", "1..5s", "5 s", "2ü", "99999999999999999999d"]
        {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
