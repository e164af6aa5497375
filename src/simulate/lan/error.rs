//! Errors of the LAN simulation.

use vrrpd_model::units::IfName;

use super::HostState;

/// Why a simulation cannot be set up, or an operation cannot be applied to a simulated host.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No host has this number. Hosts are numbered from 0.
    #[error("there is no host {0}")]
    NoHost(usize),
    /// There are more hosts than the simulation has addresses for.
    #[error("cannot simulate more than {0} nodes")]
    TooManyHosts(usize),
    /// The host has no interface of this name.
    #[error("host {0} has no interface {1}")]
    NoInterface(usize, IfName),
    /// Two interfaces of the host have this name.
    #[error("host {0} has two interfaces named {1}")]
    DuplicateInterface(usize, IfName),
    /// The host's configuration has no `vrrp_script` of this name.
    #[error("host {0} has no check `{1}`")]
    NoCheck(usize, String),
    /// The host's configuration has no `bfd_instance` of this name.
    #[error("host {0} has no BFD session `{1}`")]
    NoSession(usize, String),
    /// The operation is not possible in the simulated host's current state.
    #[error("the operation is not possible while host {0} is in state {1:?}")]
    WrongState(usize, HostState),
}
