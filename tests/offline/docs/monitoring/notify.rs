//! Checks that the written pages on notifications and conflicts name every keyword and kind of alert.

use vrrpd::config::keywords;
use vrrpd_proto::vrrp::TakeoverAlert;

use super::source::{self, codes};
use crate::docs::repository;

#[track_caller]
fn assert_named(file: &str, names: impl IntoIterator<Item = impl AsRef<str>>) {
    let page = repository::read(file);
    let quoted = names.into_iter().map(|name| format!("`{}`", name.as_ref()));
    let (named, missing): (Vec<_>, Vec<_>) = quoted.partition(|name| page.contains(name));
    assert!(!named.is_empty() && missing.is_empty(), "{file} lacks {missing:?}");
}

/// Returns the kinds of conflict, including those that polling the other nodes reveals.
fn conflict_kinds() -> Vec<String> {
    let mut kinds = Vec::from_iter(codes("src/proto/vrrp/conflict.rs", "Conflict", "code"));
    for item in source::items("src/proto/vrrp/node_alert.rs") {
        let syn::Item::Enum(alerts) = item else { continue };
        // Each is named after the problem code with the same variant name.
        let code = |name: String| {
            let mut all = vrrpd_proto::health::Code::ALL.iter();
            all.find(|code| format!("{code:?}") == name).unwrap().to_string()
        };
        kinds.extend(alerts.variants.iter().map(|variant| code(variant.ident.to_string())));
    }
    kinds
}

#[test]
fn the_notify_reference_names_every_notify_keyword() {
    let names = keywords().into_iter().map(|keyword| keyword.name);
    let is_notification = |name: &&str| name.contains("notifi") || name.contains("notify");
    assert_named("docs/reference/notify.md", names.filter(is_notification));
}

#[test]
fn the_notify_reference_names_every_kind_of_alert() {
    assert_named("docs/reference/notify.md", conflict_kinds());
    assert_named("docs/reference/notify.md", TakeoverAlert::ALL.map(TakeoverAlert::code));
}

#[test]
fn the_conflict_reference_names_every_kind_of_conflict() {
    assert_named("docs/reference/codes.md", conflict_kinds());
}
