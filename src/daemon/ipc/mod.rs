//! Communication between the daemon's processes: their messages, the channel that carries them, and the shared state file.

pub(super) mod bfd;
pub(super) mod bfd_listener;
pub(super) mod channel;
pub(super) mod check_client;
pub(super) mod checker;
pub(crate) mod checker_resume;
pub(super) mod config_errors;
pub(super) mod control;
pub(super) mod etcd;
pub(super) mod host_id;
pub(super) mod probes;
pub(super) mod split_model;
pub(super) mod state_file;
pub(super) mod state_records;
mod subscriber;
pub(super) mod vrrp;
