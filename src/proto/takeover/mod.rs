//! Guarded takeover: the services that follow a VIP, the etcd lease that permits holding it, and fencing.

pub(crate) mod coordinator;
pub mod fence;
pub mod lease;
pub mod services;
