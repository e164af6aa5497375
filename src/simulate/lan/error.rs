//! What a simulation cannot do.

use vrrpd_model::units::IfName;

use super::Life;

/// A wish that does not fit to the hosts that there are.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Hosts are numbered from 0.
    #[error("there is no host {0}")]
    NoHost(usize),
    /// More than there can be addresses for.
    #[error("more than {0} hosts")]
    TooManyHosts(usize),
    /// It has no interface of that name.
    #[error("host {0} has no interface {1}")]
    NoInterface(usize, IfName),
    /// Two of its interfaces have the same name.
    #[error("host {0} has two interfaces {1}")]
    SameName(usize, IfName),
    /// Its configuration has no `vrrp_script` of that name.
    #[error("host {0} has no check `{1}`")]
    NoCheck(usize, String),
    /// Its configuration has no `bfd_instance` of that name.
    #[error("host {0} has no BFD session `{1}`")]
    NoSession(usize, String),
    /// Not in this condition.
    #[error("host {0} cannot do that while it is {1:?}")]
    NotNow(usize, Life),
}
