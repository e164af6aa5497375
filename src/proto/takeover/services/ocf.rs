//! Exit statuses of OCF resource agents, without their `OCF_` prefix.

pub const SUCCESS: u8 = 0;
pub const ERR_GENERIC: u8 = 1;
pub const ERR_ARGS: u8 = 2;
pub const ERR_INSTALLED: u8 = 5;
pub const ERR_CONFIGURED: u8 = 6;
pub const NOT_RUNNING: u8 = 7;
pub const DEGRADED: u8 = 190;
