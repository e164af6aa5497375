//! Validates one `vrrp_instance` block. The `validator` module runs the checks in the same order as keepalived, and the
//! other modules implement the larger checks.

mod addresses;
mod announce;
mod authentication;
mod basics;
mod interval;
mod own_interface;
mod packets;
mod tracking;
mod unicast_source;
mod validator;

pub(super) use self::own_interface::name_all;
pub(super) use self::validator::complete;
