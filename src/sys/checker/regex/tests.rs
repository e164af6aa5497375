//! Tests of regex searches: offsets, options and limits.

use super::*;

const LONG: Duration = Duration::from_secs(60);

fn search(pattern: &[u8], options: &str, text: &[u8]) -> Search {
    let options: Vec<String> = options.split_whitespace().map(str::to_owned).collect();
    Search {
        pattern: pattern.to_vec(),
        options: Options::parse(&options).unwrap(),
        text: text.to_vec(),
        first: 0,
        last: None,
        kibibytes: DEFAULT_KIBIBYTES,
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
        let search = Search { first, last, ..search(b"hello", "", b"say hello") };
        assert_eq!(search.run(Instant::now() + LONG), Ok(want), "{first} {last:?}");
    }
}

#[test]
fn patterns_are_those_of_pcre2() {
    let cases: [(&[u8], &str, &[u8]); 8] = [
        (br"^(?<a>\w)\w*(?=\k<a>$)", "", b"level"),
        (b"", "", b""),
        (b"", "ungreedy", b""),
        (b"(*UTF)^.a", "", "\u{e4}a".as_bytes()),
        (b"ok", "", b"\xff\0ok"),
        (b"gr\xfcn", "", b"gr\xfcn"),
        (b"GR\xfcN", "caseless", b"gr\xfcn"),
        (b"a.b", "utf", b"\xff a\xc3\xa4b"),
    ];
    for (pattern, options, text) in cases {
        assert_eq!(
            search(pattern, options, text).run(Instant::now() + LONG),
            Ok(true),
            "{}",
            pattern.escape_ascii()
        );
    }
    for options in ["", "utf"] {
        let invalid = ProbeError::Host("missing closing parenthesis at offset 3 of the regex".to_owned());
        assert_eq!(search(b"a(b", options, b"").run(Instant::now() + LONG), Err(invalid));
    }
}

#[test]
fn each_regex_option_changes_whether_a_pattern_matches() {
    // Whether the pattern matches with the option; `None` if it is then invalid.
    let cases: [(&str, &str, &[u8], Option<bool>); 19] = [
        ("allow_empty_class", "^[^]$", b"a", Some(true)),
        ("alt_bsux", r"\u0041", b"A", Some(true)),
        ("alt_circumflex", r"(?m)\n^", b"a\n", Some(true)),
        ("alt_verbnames", r"a(*MARK:\))", b"a", Some(true)),
        ("caseless", "OK", b"ok", Some(true)),
        ("dollar_endonly", "ok$", b"ok\n", Some(false)),
        ("dotall", "a.b", b"a\nb", Some(true)),
        ("dupnames", "(?<n>a)|(?<n>b)", b"b", Some(true)),
        ("extended", "o k # comment", b"ok", Some(true)),
        ("firstline", "ok", b"a\nok", Some(false)),
        ("match_unset_backref", r"(a)?b\1", b"b", Some(true)),
        ("multiline", "^ok", b"a\nok", Some(true)),
        ("never_backslash_c", r"\C", b"a", None),
        ("never_ucp", "(*UCP)a", b"a", None),
        ("never_utf", "(*UTF)a", b"a", None),
        ("no_auto_capture", r"(a)\1", b"aa", None),
        ("no_start_optimize", "(*COMMIT)ok", b"is ok", Some(false)),
        ("ucp", r"\w", b"\xe4", Some(true)),
        ("ungreedy", "^(?>a+)a", b"aa", Some(true)),
    ];
    for (option, pattern, text, want) in cases {
        let run = |options| search(pattern.as_bytes(), options, text).run(Instant::now() + LONG).ok();
        assert_eq!(run(option), want, "{option}");
        assert_ne!(run(""), want, "{option}");
    }
}

#[test]
fn backtracking_is_limited_in_steps_and_memory() {
    for options in ["", "dupnames"] {
        let exponential = search(b"(x+x+)+[yz]", options, &[b'x'; 100]);
        assert_eq!(exponential.run(Instant::now() + LONG), Err(match_error("match limit exceeded")));
        let deep = search(b"^(x|y)*$", options, &[b'x'; 10_000]);
        assert_eq!(deep.run(Instant::now() + LONG), Ok(true));
        let deep = Search { kibibytes: 100, ..deep };
        assert_eq!(deep.run(Instant::now() + LONG), Err(match_error("heap limit exceeded")));
    }
}

#[tokio::test]
async fn slow_search_times_out() {
    // This would take hours, and stays below the limit for each start offset.
    let quadratic = search(b"x.*[yz]", "", &vec![b'x'; 1_000_000]);
    let timed_out = Err(match_error("the search timed out"));
    assert_eq!(quadratic.run(Instant::now() + Duration::from_millis(10)), timed_out);
    assert_eq!(quadratic.run_within(Duration::ZERO).await, timed_out);
}

#[test]
fn a_short_text_that_needs_many_steps_is_searched_to_its_end() {
    let search = search(b"^o.*x.*!", "", &[b"ok x", &[b' '; 5_000][..], b"!", &[b' '; 5_000]].concat());
    assert_eq!(search.find_in_short_text(), None);
    assert_eq!(search.run(Instant::now() + LONG), Ok(true));
}
