//! The kinds of process that have a seccomp filter.

/// The kind of process that a filter is for. It selects the allowed system calls and names the process in reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Profile {
    Control,
    /// The BFD process and its standby.
    Bfd,
    /// An etcd client.
    Etcd,
    /// The child of the checker process that runs the health checks of real servers.
    CheckClient,
    /// A checker process that runs only probes.
    Probes,
}

impl Profile {
    pub const ALL: [Self; 5] = [Self::Control, Self::Bfd, Self::Etcd, Self::CheckClient, Self::Probes];

    /// Returns the profile whose discriminant is `number`.
    pub(super) fn from_number(number: i32) -> Option<Self> {
        Self::ALL.into_iter().find(|profile| *profile as i32 == number)
    }
}
