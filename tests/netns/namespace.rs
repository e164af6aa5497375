//! A named network namespace that records the changes to its links, addresses, routes and rules.

use std::ops::Deref;

use vrrpd_test_support::namespace;
pub(crate) use vrrpd_test_support::namespace::{interface_sysctls, write_sysctl};

use crate::notifier::{Lines, Notifier};

/// A [`namespace::Namespace`] together with the output of its `ip monitor`.
pub(crate) struct Namespace {
    inner: namespace::Namespace,
    /// The lines that `ip monitor` has printed.
    pub(crate) address_log: Lines,
}

impl Namespace {
    pub(crate) fn new(suffix: &str, bell: &Notifier) -> Self {
        let mut inner = namespace::Namespace::named(suffix);
        let address_log = Lines::default();
        address_log.follow(inner.start_monitor(), bell);
        inner.disable_dad();
        Self { inner, address_log }
    }
}

impl Deref for Namespace {
    type Target = namespace::Namespace;

    fn deref(&self) -> &Self::Target {
        &self.inner
    }
}
