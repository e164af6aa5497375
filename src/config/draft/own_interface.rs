//! What `use_vmac` or `use_ipvlan` said.

use vrrpd_model::config::{IpvlanMode, Prefix};
use vrrpd_model::units::IfName;

/// What `use_vmac` or `use_ipvlan` asks for.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnWords {
    pub(crate) name: Option<IfName>,
    /// Five or six bytes.
    pub(crate) mac: Option<Vec<u8>>,
    pub(crate) group: Option<u32>,
    pub(crate) mode: IpvlanMode,
    /// Of an ipvlan.
    pub(crate) address: Option<Prefix>,
}
