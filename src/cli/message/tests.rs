//! Snapshots of the three most common configuration errors in the `short`, `log` and `json` formats.

use clap::ValueEnum;
use vrrpd_config::{Level, Request, read};

use super::{MessageFormat, render_problems};

/// Returns the errors of the configuration `text`, printed in the `short`, `log` and `json` formats.
fn shown(text: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("k.conf");
    std::fs::write(&file, text).unwrap();
    let reading = read(&Request {
        file: &file,
        config_id: "node1",
        has_explicit_id: false,
        strict_includes: false,
        level: Level::Offline,
        vrrp_only: false,
        namespace: None,
    });
    let formats = [MessageFormat::Short, MessageFormat::Log, MessageFormat::Json];
    let output: String =
        formats.iter().map(|format| render_problems(&reading.problems, *format, false)).collect();
    output.replace(&format!("{}/", directory.path().display()), "")
}

const GOOD: &str = "vrrp_instance VI_1 {
    interface eth0
    virtual_router_id 51
    priority 100
    advert_int 2
    virtual_ipaddress {
        192.0.2.100
    }
}
";

#[test]
fn two_misspelt_keywords_are_reported_with_suggestions() {
    insta::assert_snapshot!(shown(&GOOD.replace("priority", "prioritiy").replace("advert_int", "advert_inr")), @r#"
    k.conf:4:5: error: unknown keyword `prioritiy` in vrrp_instance; did you mean `priority`? [unknown-keyword]
    k.conf:5:5: error: unknown keyword `advert_inr` in vrrp_instance; did you mean `advert_int`? [unknown-keyword]
    (k.conf: Line 4) Unknown keyword 'prioritiy' - unknown keyword `prioritiy` in vrrp_instance; did you mean `priority`?
    (k.conf: Line 5) Unknown keyword 'advert_inr' - unknown keyword `advert_inr` in vrrp_instance; did you mean `advert_int`?
    {"file":"k.conf","line":4,"column":5,"severity":"error","code":"unknown-keyword","message":"unknown keyword `prioritiy` in vrrp_instance","suggestion":"priority","related":null}
    {"file":"k.conf","line":5,"column":5,"severity":"error","code":"unknown-keyword","message":"unknown keyword `advert_inr` in vrrp_instance","suggestion":"advert_int","related":null}
    "#);
}

#[test]
fn a_missing_brace_is_reported_once_at_the_open_block() {
    let text = GOOD.replace("    }\n}", "    }\n") + &GOOD.replace("VI_1", "VI_2").replace("51", "52");
    insta::assert_snapshot!(shown(&text), @r#"
    k.conf:1:1: error: the `vrrp_instance` block is never closed; add the missing `}` [unclosed-block]
    (k.conf: Line 1) There are 1 missing '}'s or extra '{'s - the `vrrp_instance` block is never closed; add the missing `}`
    {"file":"k.conf","line":1,"column":1,"severity":"error","code":"unclosed-block","message":"the `vrrp_instance` block is never closed; add the missing `}`","suggestion":null,"related":{"file":"k.conf","line":10,"column":1,"message":"not allowed inside that block; a `}` is probably missing above"}}
    "#);
}

#[test]
fn a_non_numeric_value_is_reported_with_the_valid_range() {
    insta::assert_snapshot!(shown(&GOOD.replace("priority 100", "priority high")), @r#"
    k.conf:4:14: error: invalid value for `priority`: expected 1 to 255, found `high` [bad-value]
    (k.conf: Line 4) invalid value for `priority`: expected 1 to 255, found `high`
    {"file":"k.conf","line":4,"column":14,"severity":"error","code":"bad-value","message":"invalid value for `priority`: expected 1 to 255, found `high`","suggestion":null,"related":null}
    "#);
}

#[test]
fn no_format_prints_control_or_bidirectional_characters_from_the_file() {
    let unsafe_characters =
        ['\u{1b}', '\u{9b}', '\u{85}', '\u{61c}', '\u{202e}', '\u{2066}', '\u{200f}', '\r'];
    let word: String = unsafe_characters.iter().collect();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join(format!("{word}.conf"));
    let twice = GOOD.replace("VI_1 {", &format!("\"{word}\" {{ # {word}")).repeat(2);
    std::fs::write(&file, format!("bogus{word} x # {word}\r\n{twice}")).unwrap();
    let problems = read(&Request::offline(&file)).problems;
    assert!(problems.iter().any(|problem| problem.related.is_some()), "{problems:?}");
    for format in MessageFormat::value_variants() {
        let output = render_problems(&problems, *format, false);
        assert!(!output.contains(unsafe_characters), "{format:?}: {output:?}");
    }
}
