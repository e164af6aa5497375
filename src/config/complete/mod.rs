//! Turns drafts into a model: applies defaults and checks consistency within and between blocks.
//! Individual values have already been validated.

mod agent;
mod conflict;
mod fence;
mod fifos;
mod from_the_end;
mod global_scripts;
mod instance;
mod links;
mod marks;
mod model;
mod notification;
mod scripts;
mod statics;
mod store_access;
mod sync_daemon;
mod sync_group;
mod takeover;
mod takeover_problem;
mod tls_client;
mod virtual_server;

pub(crate) use self::model::complete;
