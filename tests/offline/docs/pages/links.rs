//! Checks the links between the pages.

use std::collections::HashMap;

use vrrpd_manual::{Link, Page};

use super::{all, assert_each_page};
use crate::docs::repository;

#[test]
fn every_link_resolves() {
    let anchors: HashMap<_, _> = all().iter().map(|page| (page.path().to_owned(), page.anchors())).collect();
    let violation = |link| match link {
        Link::Local { path, .. } if !repository::root().join(&path).exists() => {
            Some(format!("a link to {}, which does not exist", path.display()))
        }
        Link::Local { path, anchor: Some(anchor) }
            if !anchors.get(&path).is_some_and(|known| known.contains(&anchor)) =>
        {
            Some(format!("a link to the heading #{anchor}, which {} does not have", path.display()))
        }
        _ => None,
    };
    assert_each_page(|page| page.links().into_iter().filter_map(violation).collect());
}

#[test]
fn an_index_lists_every_page() {
    assert_each_page(|page| {
        let index = if page.is_for_developers() { "docs/dev/CONTRIBUTING.md" } else { "docs/README.md" };
        let links = Page::new(index, repository::read(index)).links();
        let link = Link::Local { path: page.path().to_owned(), anchor: None };
        let is_listed = page.path().as_os_str() == index || links.contains(&link);
        if is_listed { Vec::new() } else { vec![format!("{index} has no link to this page")] }
    });
}

#[test]
fn links_are_resolved_relative_to_their_page() {
    let page = Page::new(
        "docs/guides/a.md",
        "[1](b.md#x) [2](../../LICENSE) [3](#y) ![4](./c.png) [5](https://example.org/d.md)",
    );
    let local = |path: &str, anchor: Option<&str>| Link::Local {
        path: path.into(),
        anchor: anchor.map(str::to_owned),
    };
    let expected = [
        local("docs/guides/b.md", Some("x")),
        local("LICENSE", None),
        local("docs/guides/a.md", Some("y")),
        local("docs/guides/c.png", None),
        Link::External,
    ];
    assert_eq!(page.links(), expected);
}

#[test]
fn anchors_are_derived_as_by_github() {
    let page = Page::new("a.md", "# Split brain (IPv6)\n## `lb_algo`, D-Bus\n## Example\n## Example\n");
    assert_eq!(page.anchors(), ["split-brain-ipv6", "lb_algo-d-bus", "example", "example-1"]);
}
