//! The fuzz targets. Each passes its input to the production code, and panics if that violates a property.

mod agentx;
mod bfd;
mod check_replies;
mod config;
mod connection_lists;
mod control_requests;
mod dbus;
mod etcd_replies;
mod http_requests;
mod node;
mod peer_replies;
mod stored_files;
mod support;
mod vrrp;

pub(crate) use support::format_log_messages;

pub(crate) type Run = fn(&[u8]);

/// Every target, in alphabetical order, with the name of its directory in `seeds`.
pub(crate) const ALL: [(&str, Run); 12] = [
    ("agentx", agentx::run),
    ("bfd", bfd::run),
    ("check_replies", check_replies::run),
    ("config", config::run),
    ("connection_lists", connection_lists::run),
    ("control_requests", control_requests::run),
    ("dbus", dbus::run),
    ("etcd_replies", etcd_replies::run),
    ("http_requests", http_requests::run),
    ("peer_replies", peer_replies::run),
    ("stored_files", stored_files::run),
    ("vrrp", vrrp::run),
];
