//! Tests of the status page.

use chrono::TimeZone;

use super::*;

#[test]
fn dynamic_text_is_escaped() {
    let mut out = Html::default();
    out.element("<td title=\"", "\"><script>alert('1')</script>&\n\u{202e}x", "\">");
    let expected =
        "<td title=\"&quot;&gt;&lt;script&gt;alert(&#39;1&#39;)&lt;/script&gt;&amp;\\x0a\\u{202e}x\">";
    assert_eq!(out.into_string(), expected);
}

#[test]
fn the_page_is_self_contained_and_its_policy_allows_its_style_and_script() {
    let now = Utc.with_ymd_and_hms(2026, 12, 18, 12, 0, 0).unwrap();
    let page = document(&StateCache::default(), Audience::Trusted, true, now);
    for outside in ["http:", "https:", "src=", "href=", "url(", "@import", "style=", "onclick"] {
        assert!(!page.contains(outside), "{outside}");
    }
    for (name, policy) in [("style", "style-src"), ("script", "script-src")] {
        let (_, rest) = page.split_once(&format!("<{name}>")).unwrap();
        let (text, _) = rest.split_once(&format!("</{name}>")).unwrap();
        assert!(
            SECURITY_HEADERS
                .contains(&format!("{policy} 'sha256-{}'", STANDARD.encode(Sha256::digest(text))))
        );
    }
    assert!(document(&StateCache::default(), Audience::Trusted, false, now).contains("process_unresponsive"));
}
