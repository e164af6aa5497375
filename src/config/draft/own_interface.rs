//! The parsed options of `use_vmac` and `use_ipvlan`.

use vrrpd_model::config::{IpvlanMode, Prefix};
use vrrpd_model::units::IfName;

/// The options of `use_vmac` or `use_ipvlan`.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnInterfaceOptions {
    pub(crate) name: Option<IfName>,
    /// The configured MAC address: five or six bytes.
    pub(crate) mac: Option<Vec<u8>>,
    pub(crate) group: Option<u32>,
    pub(crate) mode: IpvlanMode,
    /// The address of an ipvlan.
    pub(crate) address: Option<Prefix>,
}
