//! Parses numbers as keepalived does: decimal, with an optional sign and leading whitespace, and no trailing
//! text.

use crate::text::is_blank;

/// Parses an integer. Returns `None` if the word is not one or overflows.
pub(super) fn integer(word: &str) -> Option<i64> {
    word.trim_start_matches(is_blank).parse().ok()
}

/// Parses the integer at the start of a word. Returns `None` unless other text follows it.
pub(super) fn leading_integer(word: &str) -> Option<i64> {
    let start = word.len() - word.trim_start_matches(is_blank).trim_start_matches(['+', '-']).len();
    let digits = word.get(start..)?.bytes().take_while(u8::is_ascii_digit).count();
    let (number, rest) = word.split_at_checked(start + digits)?;
    if rest.is_empty() { None } else { integer(number) }
}

/// A parsed decimal fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Decimal {
    /// The parsed number, multiplied by one million.
    pub(super) micros: i64,
    /// Whether the number was rounded because it had more decimal places than allowed.
    pub(super) rounded: bool,
}

/// Parses a non-negative decimal number, rounding it to `places` decimal places (at most 6).
pub(super) fn decimal(word: &str, places: u32) -> Option<Decimal> {
    let word = word.trim_start_matches(is_blank);
    let word = word.strip_prefix('+').unwrap_or(word);
    let (whole, fraction) = word.split_once('.').unwrap_or((word, ""));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if !digits(whole) || !digits(fraction) || (whole.is_empty() && fraction.is_empty()) || whole.len() > 12 {
        return None;
    }
    let mut micros = whole.parse::<i64>().unwrap_or(0).checked_mul(1_000_000)?;
    let mut unit = 1_000_000;
    for digit in fraction.bytes().take(places as usize) {
        unit /= 10;
        micros += i64::from(digit - b'0') * unit;
    }
    let next = fraction.as_bytes().get(places as usize).copied();
    if next.is_some_and(|digit| digit >= b'5') {
        micros += unit;
    }
    Some(Decimal { micros, rounded: next.is_some() })
}

/// Parses an HTTP status `CODE` or `CODE-CODE` as an inclusive range.
pub(super) fn status_codes(text: &str) -> Option<(u16, u16)> {
    let code = |text: &str| text.parse().ok().filter(|code| (100..=599).contains(code));
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    code(first).zip(code(last)).filter(|(first, last)| first <= last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers_have_nothing_around_them() {
        let cases = [
            ("100", Some(100)),
            ("010", Some(10)),
            ("+100", Some(100)),
            (" 100", Some(100)),
            ("-1", Some(-1)),
            ("100 ", None),
            ("10x", None),
            ("0x10", None),
            ("", None),
            ("+", None),
            ("+-1", None),
            ("99999999999999999999", None),
        ];
        for (word, want) in cases {
            assert_eq!(integer(word), want, "{word:?}");
        }
    }

    #[test]
    fn decimals_keep_their_places() {
        let cases = [
            ("1", 6, Some((1_000_000, false))),
            ("0.01", 6, Some((10_000, false))),
            (".5", 6, Some((500_000, false))),
            ("1.0000005", 6, Some((1_000_001, true))),
            ("0.1234", 3, Some((123_000, true))),
            ("0.1236", 3, Some((124_000, true))),
            ("5s", 6, None),
            ("-1", 6, None),
            (".", 6, None),
            ("1.2.3", 6, None),
        ];
        for (word, places, want) in cases {
            assert_eq!(decimal(word, places).map(|d| (d.micros, d.rounded)), want, "{word}");
        }
    }
}
