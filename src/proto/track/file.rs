//! Parses the number in a tracked file (`track_file`).

/// Parses a tracked file like `strtol` with base 0: leading white space, a sign, and a `0x` or `0` prefix.
/// Trailing text is ignored, and no digits mean 0.
///
/// Returns `None` if the number exceeds 32 bits.
pub fn number_in_file(text: &[u8]) -> Option<i32> {
    let text = text.trim_ascii_start();
    let (negative, digits) = match text.split_first() {
        Some((b'-', rest)) => (true, rest),
        Some((b'+', rest)) => (false, rest),
        _ => (false, text),
    };
    let (base, digits) = match digits {
        [b'0', b'x' | b'X', first, ..] if first.is_ascii_hexdigit() => (16, &digits[2..]),
        [b'0', ..] => (8, digits),
        _ => (10, digits),
    };
    let digits = digits.iter().map_while(|byte| char::from(*byte).to_digit(base));
    let value = digits.fold(0_i64, |sum, digit| sum.saturating_mul(base.into()).saturating_add(digit.into()));
    i32::try_from(if negative { -value } else { value }).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_as_c_reads_a_number() {
        let cases: [(&[u8], Option<i32>); 17] = [
            (b"", Some(0)),
            (b"5\n", Some(5)),
            (b" \t\n7", Some(7)),
            (b"-5", Some(-5)),
            (b"+4", Some(4)),
            (b"abc", Some(0)),
            (b"8 junk", Some(8)),
            (b"3\x004", Some(3)),
            (b"0x10", Some(16)),
            (b"0xg", Some(0)),
            (b"010", Some(8)),
            (b"09", Some(0)),
            (b"- 5", Some(0)),
            (b"2147483647", Some(i32::MAX)),
            (b"-2147483648", Some(i32::MIN)),
            (b"2147483648", None),
            (b"99999999999999999999999999", None),
        ];
        for (text, value) in cases {
            assert_eq!(number_in_file(text), value, "{:?}", String::from_utf8_lossy(text));
        }
    }
}
