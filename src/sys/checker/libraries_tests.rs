//! Tests of regex searches, and of the error for a missing library.

use std::time::Duration;

use super::*;

library!(Missing, "libmissing.so.1", "libmissing1", "MISSING_GET", { missing() -> (); });

#[test]
fn a_library_that_is_not_there_is_named_with_its_package() {
    let found = Missing::loaded().map(|library| library.missing);
    assert_eq!(found.unwrap_err().to_string(), "cannot load libmissing.so.1 (Debian: libmissing1)");
}

fn search(pattern: &str, options: u32, text: &str) -> Search {
    Search {
        pattern: pattern.as_bytes().to_vec(),
        options,
        text: text.as_bytes().to_vec(),
        first: 0,
        last: None,
        kibibytes: 64 * 1024,
        until: Instant::now() + Duration::from_secs(20),
    }
}

#[test]
fn match_respects_the_offset_limits() {
    for (first, last, want) in [
        (0, None, true),
        (4, None, true),
        (5, None, false),
        (0, Some(4), true),
        (0, Some(3), false),
        (4, Some(4), true),
        (5, Some(4), false),
        (99, None, false),
    ] {
        let search = Search { first, last, ..search("hello", 0, "say hello") };
        assert_eq!(search.run(), Ok(want), "{first} {last:?}");
    }
}

#[test]
fn patterns_are_those_of_pcre2() {
    const CASELESS: u32 = 0x8;
    let cases = [
        ("hello", 0, "say hello", Ok(true)),
        ("HELLO", 0, "say hello", Ok(false)),
        ("HELLO", CASELESS, "say hello", Ok(true)),
        (r"^(?<a>\w)\w*(?=\k<a>$)", 0, "level", Ok(true)),
        ("", 0, "", Ok(true)),
        (
            "a(b",
            0,
            "",
            Err(SearchError::Pattern("missing closing parenthesis at offset 3 of the regex".to_owned())),
        ),
        ("(*UTF)a", 0, "\u{e4}a", Ok(true)),
    ];
    for (pattern, options, text, want) in cases {
        assert_eq!(search(pattern, options, text).run(), want, "{pattern}");
    }
}

#[test]
fn catastrophic_backtracking_is_aborted() {
    let until = Instant::now() + Duration::from_millis(200);
    let found = Search { until, ..search("(x+x+)+[yz]", 0, &"x".repeat(100_000)) }.run();
    assert!(matches!(found, Err(SearchError::Text(_))), "{found:?}");
}
