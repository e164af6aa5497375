//! The objects of KEEPALIVED-MIB, VRRP-MIB and VRRPV3-MIB that a configuration has, and the types of their values.

mod interfaces;
pub(crate) mod objects;
mod tables;
pub(crate) mod value;
pub(crate) mod variable;

pub(crate) use interfaces::Links;
pub(crate) use tables::objects;
