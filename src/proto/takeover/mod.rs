//! The `vrrp_takeover` block: the services that follow a VIP, the etcd lease required to hold it, and
//! fencing.

pub(crate) mod coordinator;
pub mod fence;
pub mod lease;
pub mod services;
