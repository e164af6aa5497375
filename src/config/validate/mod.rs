//! Turns the parsed configuration into the validated model: applies defaults and checks consistency within
//! and between blocks. Individual values have already been validated.

mod client_probes;
mod conflict;
mod etcd_access;
mod fast_handover;
mod fence;
mod fifos;
mod global_scripts;
mod instance;
mod links;
mod model;
mod notification;
mod permissions;
mod port_rule;
mod ranks;
mod script_content;
mod scripts;
mod shrinking_drain;
mod statics;
mod sync_daemon;
mod sync_group;
mod takeover;
mod takeover_problem;
mod tls_client;
mod virtual_server;

pub(crate) use self::model::complete;

pub(crate) use self::permissions::check_script_permissions;
