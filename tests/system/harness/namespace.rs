//! A named network namespace that records the changes to its links, addresses, routes and rules.

use std::ops::Deref;

use vrrpd_test_support::namespace;
pub(crate) use vrrpd_test_support::namespace::{interface_sysctls, write_sysctl};

use crate::harness::notifier::{Lines, Notifier};

/// A [`namespace::Namespace`] together with the output of its `ip monitor`.
pub(crate) struct Namespace {
    inner: namespace::Namespace,
    /// The lines that `ip monitor` has printed.
    pub(crate) monitor_output: Lines,
}

impl Namespace {
    pub(crate) fn new(suffix: &str, notifier: &Notifier) -> Self {
        let mut inner = namespace::Namespace::named(suffix);
        let monitor_output = Lines::default();
        monitor_output.follow(inner.start_monitor(), notifier);
        inner.disable_dad();
        Self { inner, monitor_output }
    }
}

impl Deref for Namespace {
    type Target = namespace::Namespace;

    fn deref(&self) -> &Self::Target {
        &self.inner
    }
}
