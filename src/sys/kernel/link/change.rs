//! The changes of interfaces and addresses that the link monitor reports.

use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::{Link, LinkAddress};

/// A change of an interface or an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkChange {
    /// An interface was discovered or has changed.
    Link(Link),
    /// An interface was deleted.
    LinkGone(IfIndex),
    /// An address was discovered or has changed.
    Address(LinkAddress),
    /// An address was removed, and not by [`crate::kernel::Addresses`].
    AddressGone(LinkAddress),
    /// The kernel removed a secondary address together with the primary address of its subnet.
    AddressSwept(LinkAddress),
}
