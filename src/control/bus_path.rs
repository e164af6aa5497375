//! Builds D-Bus object paths from names in the configuration.

use vrrpd_model::config::Place;

/// Returns the path prefix of a daemon's objects. The network namespace and `instance` name distinguish
/// several daemons on one bus.
pub(crate) fn root(place: &Place) -> String {
    let names = place.net_namespace.iter().chain(&place.instance);
    names.fold("/org/keepalived/Vrrp1".to_owned(), |path, name| format!("{path}/{}", element(name)))
}

/// Converts a name to an object path element by replacing illegal characters with `_`.
pub(crate) fn element(name: &str) -> String {
    name.chars().map(|character| if character.is_ascii_alphanumeric() { character } else { '_' }).collect()
}
