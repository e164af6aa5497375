//! The tables of the obstacles that each view and command tolerates.

use super::obstacle::Obstacle;

/// What a caller needs a node for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    /// Status, metrics and alerts: the node would take over if the master failed.
    Standby,
    /// Status: the node that has the VIPs serves all clients. Also the result of a switchover.
    Serving,
    /// `switchover` and `maintenance on`: clients are served no worse afterwards.
    Switchover,
    /// `client_probe ... failover`: the node may serve clients, which the master does not.
    Failover,
    /// `switchover --to`: the node is known to be healthy.
    NamedSwitchover,
    /// `reload`: the node can hold the VIPs if the edit puts this node into FAULT.
    Reload,
    /// `maintenance off`: this node follows the master instead of becoming a second one.
    Following,
    /// `maintenance off` and `switchover --back`: clients are served no worse once this node has preempted.
    Preemption,
}

impl Purpose {
    /// Returns the first of `obstacles` that is not tolerated. A role comes last, because it is no fault.
    pub(super) fn blocker<'a>(self, obstacles: &[Obstacle<'a>]) -> Option<Obstacle<'a>> {
        let blockers = obstacles.iter().filter(|obstacle| !self.tolerates(obstacle));
        blockers.min_by_key(|obstacle| obstacle.is_role()).cloned()
    }

    fn tolerates(self, obstacle: &Obstacle<'_>) -> bool {
        use Obstacle::*;

        match self {
            // A different configuration is reported as `node_degraded`, because every rolling edit causes one.
            Self::Standby => matches!(
                obstacle,
                SharedFailures(_)
                    | Incompatible(_)
                    | AdvertsUnconfirmed(_)
                    | MissingVips(_)
                    | MissingServers(_)
                    | MissingServices(_)
                    | DifferentLease { .. }
            ),
            Self::Serving => matches!(
                obstacle,
                NoInstance(_)
                    | Maintenance
                    | AlreadyMaster
                    | OtherRole(_)
                    | Incompatible(_)
                    | MissingServices(_)
                    | DifferentLease { .. }
            ),
            // A node that is starting may be ready in time. Without an instance it matters only if VIPs are lost.
            Self::Switchover => matches!(
                obstacle,
                NoReport | NoInstance(_) | Starting | SharedFailures(_) | AdvertsUnconfirmed(_)
            ),
            // The own tests and the verification judge such a node.
            Self::Failover => {
                matches!(obstacle, Rising(_) | Unserving) || Self::Switchover.tolerates(obstacle)
            }
            Self::NamedSwitchover => matches!(obstacle, AdvertsUnconfirmed(_)),
            // A lower priority does not matter once this node has left the election.
            Self::Reload => matches!(
                obstacle,
                AlreadyMaster
                    | Failing(_)
                    | Rising(_)
                    | Unserving
                    | SharedFailures(_)
                    | OtherRole(_)
                    | Incompatible(_)
                    | RejectsAdverts(_)
                    | AdvertsUnconfirmed(_)
                    | MissingServices(_)
                    | DifferentLease { .. }
            ),
            // To follow a master, a node needs only to receive and accept its adverts.
            Self::Following => matches!(
                obstacle,
                NoReport
                    | NoInstance(_)
                    | Maintenance
                    | AlreadyMaster
                    | Starting
                    | Fault(_)
                    | RoleFault(_)
                    | Abstains(_)
                    | HealthUnknown(_)
                    | Failing(_)
                    | Rising(_)
                    | Unserving
                    | SharedFailures(_)
                    | OtherRole(_)
                    | MissingVips(_)
                    | MissingMember { .. }
                    | MissingServers(_)
                    | MissingServices(_)
                    | DifferentLease { .. }
            ),
            // A state that keeps this node from preempting harms no client, and role checks decide by their weights.
            Self::Preemption => matches!(
                obstacle,
                NoInstance(_)
                    | Maintenance
                    | AlreadyMaster
                    | Starting
                    | Fault(_)
                    | RoleFault(_)
                    | Abstains(_)
                    | Unserving
                    | SharedFailures(_)
                    | OtherRole(_)
                    | AdvertsUnconfirmed(_)
            ),
        }
    }
}
