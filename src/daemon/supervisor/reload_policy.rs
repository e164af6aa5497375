//! How strictly a request for a reload treats errors and warnings.

/// Which configurations a reload rejects. If one reload serves several requests, the greatest value applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReloadPolicy {
    /// Reject new errors and a plan with warnings, as `vrrpd reload --deny warnings` does.
    RejectWarnings,
    /// Reject errors that the running configuration does not have, as `vrrpd reload` does.
    RejectErrors,
    /// Ignore the invalid lines, as keepalived does. This applies to `--force`, and to requests that get no reply.
    Force,
}

impl ReloadPolicy {
    /// Returns the policy for the options of `vrrpd reload`.
    pub(crate) fn of(force: bool, deny_warnings: bool) -> Self {
        if deny_warnings {
            Self::RejectWarnings
        } else if force {
            Self::Force
        } else {
            Self::RejectErrors
        }
    }
}
