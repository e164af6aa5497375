//! Tests of the status page.

use chrono::TimeZone;

use super::*;

#[test]
//=> dynamic_text_is_escaped
fn text_stays_text() {
    let mut out = Html::default();
    out.element("<td title=\"", "\"><script>alert('1')</script>&\n\u{202e}x", "\">");
    let expected =
        "<td title=\"&quot;&gt;&lt;script&gt;alert(&#39;1&#39;)&lt;/script&gt;&amp;\\n\\u{202e}x\">";
    assert_eq!(out.text(), expected);
}

#[test]
//=> the_page_is_self_contained_and_its_policy_allows_its_style_and_script
fn the_page_loads_nothing_and_its_policy_allows_what_stands_in_it() {
    let now = Utc.with_ymd_and_hms(2026, 12, 18, 12, 0, 0).unwrap();
    let page = document(&Board::default(), true, now);
    for outside in ["http:", "https:", "src=", "href=", "url(", "@import", "style=", "onclick"] {
        assert!(!page.contains(outside), "{outside}");
    }
    for (name, policy) in [("style", "style-src"), ("script", "script-src")] {
        let (_, rest) = page.split_once(&format!("<{name}>")).unwrap();
        let (text, _) = rest.split_once(&format!("</{name}>")).unwrap();
        assert!(POLICY.contains(&format!("{policy} 'sha256-{}'", STANDARD.encode(Sha256::digest(text)))));
    }
    assert!(document(&Board::default(), false, now).contains("does not answer"));
}
