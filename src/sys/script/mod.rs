//! Runs child processes: track scripts, notify scripts, and service and fence agents. Decides under which
//! user a command runs and whether it may, starts it without stalling the event loop, and reports how it
//! ended.

mod agent_environment;
mod agents;
mod child;
mod drain;
mod excerpt;
mod exec;
mod exec_failure;
mod exec_strings;
mod exit_reason;
mod fence_agents;
mod group;
mod head_and_tail;
mod inherited;
mod notify_run;
mod orphan;
mod permission;
mod pipe_ends;
mod role;
mod runner;
mod spawn;
mod starter;
mod stderr;
mod systemd;
mod tasks;
#[cfg(test)]
mod test_support;

pub use agents::{AgentEvent, Agents, SERVICE_VARIABLE, agent_command};
pub use child::reap_in_background;
pub use fence_agents::NODE_VARIABLE;
pub use group::Group;
pub use inherited::{disable_huge_pages, raise_open_file_limit};
pub use notify_run::NotifyRun;
pub use orphan::Orphan;
pub use permission::{ScriptPermission, ScriptPermissions};
pub use pipe_ends::{STDERR_MODE, WORKER_VARIABLE, drain_abandoned_pipes};
pub use role::{SCRIPT_ROLE, script_role};
pub use runner::{Progress, Runner};
pub(crate) use spawn::Launch;
pub use spawn::Leader;
pub use starter::{Starter, start_without_pool};
pub(crate) use stderr::StderrCapture;
pub use systemd::{SYSTEMD_ROLE, release_units, systemd_role};
pub(crate) use tasks::{TaskEvent, Tasks};
#[cfg(test)]
pub(crate) use test_support::{own_account, write_executable};
pub use vrrpd_host::{AccountError, Identity};
