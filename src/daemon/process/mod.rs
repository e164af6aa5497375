//! Process management that is independent of what a process does: hang detection, the restart policy, privileges,
//! pid files, signals and `execve`. Nothing here depends on a particular worker, or on the messages between processes.

pub(super) mod account;
pub(super) mod background;
pub(super) mod confinement;
pub(super) mod context;
pub(super) mod directory;
pub(super) mod exec;
pub(super) mod failures;
pub(super) mod heartbeat;
pub(super) mod other_daemon;
pub(super) mod packed;
pub(super) mod pid_file;
pub(super) mod pid_files;
pub(super) mod pid_paths;
pub(super) mod privileges;
pub(super) mod procfs;
pub(super) mod respawn;
pub(super) mod run;
pub(super) mod run_files;
pub(super) mod shm_owner;
pub(super) mod signals;
pub(super) mod socket_file;
pub(super) mod state_directory;
pub(super) mod tls_reader;
pub(super) mod wall_clock;
