//! Tests the manual pages and the HTML that the packages ship.

use std::fs;

use vrrpd_manual::man::{self, Name};
use vrrpd_manual::{Page, html, install};

use super::all;
use crate::docs::repository;

const SAMPLE: &str = "\
# Sample & more

Shows `<a>` markup. See [the codes](codes.md#reason-codes) and [migrating.md](../guides/migrating.md).

## Exit status

| Code | Meaning | Remedy |
|--|--|--|
| `--all` | Failure | |

1. First

```text
.SH \\fB
```
";

#[test]
fn html_has_anchors_and_links_to_html() {
    let html = html::render(&Page::new("docs/reference/sample.md", SAMPLE));
    for expected in [
        "<title>Sample &amp; more</title>",
        "<a href=\"../../docs/README.html\">",
        "<code>&lt;a&gt;</code>",
        "<a href=\"codes.html#reason-codes\">",
        "<h2 id=\"exit-status\">",
        "<td>Failure</td>",
    ] {
        assert!(html.contains(expected), "{expected} is missing from:\n{html}");
    }
}

#[test]
fn a_manual_page_keeps_tables_links_and_code() {
    let page = Page::new("docs/reference/sample.md", SAMPLE);
    let roff = man::render(&page, &Name::of(page.path()).unwrap(), &[]);
    for expected in [
        ".TH vrrpd-sample 7",
        ".SH NAME\nvrrpd\\-sample \\- Sample & more\n",
        "the codes [\\fBvrrpd\\-codes(7)\\fR] and \\fI/usr/share/doc/vrrpd/docs/guides/migrating.md\\fR.",
        ".SH\nEXIT STATUS\n.TP\n\\fB\\-\\-all\\fR\nMeaning: Failure\n.br\n.RS 0\n.IP 1. 4\nFirst\n",
        ".EX\n\\&.SH \\\\fB\n.EE\n",
    ] {
        assert!(roff.contains(expected), "{expected} is missing from:\n{roff}");
    }
}

#[test]
fn a_section_becomes_a_page_without_the_following_sections() {
    let text = "# Title\n\n## One\n\n```console\n# a prompt\n```\n\n### Detail\n\nText\n\n## Two\n";
    let section = Page::new("a.md", text).section("One").unwrap();
    assert_eq!(section.text(), "# One\n\n```console\n# a prompt\n```\n\n## Detail\n\nText\n\n");
}

#[test]
fn a_packaged_page_names_a_page_for_developers_instead_of_linking_to_it() {
    let page = Page::new("docs/a.md", "See [the `map`](dev/architecture.md#crates) and [b](b.md).");
    assert_eq!(
        page.packaged().text(),
        "See the `map` (`docs/dev/architecture.md` in the source) and [b](b.md)."
    );
}

#[test]
fn the_installed_documentation_has_every_page_for_operators_in_both_formats() {
    let directory = tempfile::tempdir().unwrap();
    install(repository::root(), directory.path()).unwrap();
    assert!(!directory.path().join("docs/dev").exists());
    for page in all().iter().filter(|page| !page.is_for_developers()) {
        let installed = directory.path().join(page.path());
        assert_eq!(fs::read_to_string(&installed).unwrap(), page.packaged().text());
        assert!(installed.with_extension("html").exists(), "{} has no HTML", page.path().display());
    }
    for image in [repository::find("docs/images/*.svg"), repository::find("docs/images/*.png")].concat() {
        assert!(directory.path().join(&image).exists(), "{} is not installed", image.display());
    }
    for file in ["keepalived.conf.example", "examples/monitoring/prometheus-rules.yml"] {
        assert!(directory.path().join(file).exists(), "{file} is not installed");
    }
}
