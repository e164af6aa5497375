//! The child processes of the daemon.

pub(super) mod bfd;
pub(super) mod checker;
pub(super) mod config_reader;
pub(super) mod control;
pub(super) mod etcd;
pub(super) mod fuzz;
pub(super) mod vrrp;
