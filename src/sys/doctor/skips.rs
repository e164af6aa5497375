//! Collects the checks that could not be made.

use std::collections::BTreeMap;
use std::io;

use vrrpd_doctor::{Check, Skipped};
use vrrpd_model::units::IfIndex;

/// The first reason for which each check failed on each interface.
#[derive(Default)]
pub(super) struct Skips(BTreeMap<(Check, Option<IfIndex>), String>);

impl Skips {
    pub(super) fn add(&mut self, check: Check, interface: Option<IfIndex>, reason: impl Into<String>) {
        self.0.entry((check, interface)).or_insert_with(|| reason.into());
    }

    /// Records that a raw or packet socket for `check` could not be opened.
    pub(super) fn add_socket_error(&mut self, check: Check, error: &io::Error) {
        if error.raw_os_error() == Some(libc::EPERM) {
            self.add(check, None, "requires CAP_NET_RAW (run as root)");
        } else {
            self.add(check, None, format!("cannot open a socket: {error}"));
        }
    }

    pub(super) fn into_list(self) -> Vec<Skipped> {
        self.0.into_iter().map(|((check, interface), reason)| Skipped { check, interface, reason }).collect()
    }
}
