//! Withholds the queries that need privileges from a process that has dropped them.
//!
//! Whether a configuration needs such a query is known only once it has been parsed.

use std::cell::Cell;

/// A set of the queries that need privileges.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// Running a resource agent or fence agent for its metadata.
    pub agents: bool,
    /// Entering a network namespace.
    pub namespaces: bool,
}

thread_local! {
    static ALLOWED: Cell<Access> = const { Cell::new(Access::ALL) };
    static REQUESTED: Cell<Access> = Cell::default();
}

impl Access {
    const ALL: Self = Self { agents: true, namespaces: true };

    /// Runs `work`, in which the queries of [`crate::ThisHost`] that `self` lacks fail without being attempted. Also
    /// returns the queries that `work` has requested.
    pub fn restrict<T>(self, work: impl FnOnce() -> T) -> (T, Self) {
        REQUESTED.take();
        ALLOWED.set(self);
        let result = work();
        ALLOWED.set(Self::ALL);
        (result, REQUESTED.take())
    }
}

/// Records a request to run an agent, and returns whether it is allowed.
pub(super) fn request_agent() -> bool {
    REQUESTED.set(Access { agents: true, ..REQUESTED.get() });
    ALLOWED.get().agents
}

/// Records a request to enter a network namespace, and returns whether it is allowed.
pub(super) fn request_namespace() -> bool {
    REQUESTED.set(Access { namespaces: true, ..REQUESTED.get() });
    ALLOWED.get().namespaces
}
