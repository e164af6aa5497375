//! The rule for how a switchover moves the VIPs. The engine and the forecast of a switchover share it.

/// What decides how an instance or sync group gives up its VIPs.
#[derive(Clone, Copy, Debug)]
pub struct YieldConditions {
    /// The command has `--release`.
    pub release: bool,
    /// No member has `nopreempt`, with which its peers would ignore a lowered priority.
    pub preempts: bool,
    /// A member is the address owner, which cannot lower its priority.
    pub has_owner: bool,
    /// A member has a `vrrp_takeover` block, whose services and lease must be released first.
    pub has_takeover: bool,
}

impl YieldConditions {
    /// Whether the master can lower its priority and wait to be preempted. Otherwise it must send priority 0.
    pub fn can_yield(self) -> bool {
        !self.release && self.preempts && !self.has_owner && !self.has_takeover
    }
}
