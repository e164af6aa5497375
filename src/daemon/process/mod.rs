//! What every process of the daemon needs, whatever it is for: how a child is started and spoken to, whether it hangs, when
//! a dead one gets a successor, the files that name it, its signals.
//!
//! In: what a child is to be, messages for it. Out: its messages and its end.
//! Never here: what the messages say, VRRP.

pub(super) mod background;
pub(super) mod child;
pub(super) mod doing;
pub(super) mod exec;
pub(super) mod heartbeat;
pub(super) mod other_daemon;
pub(super) mod packed;
pub(super) mod pid_file;
pub(super) mod pid_files;
pub(super) mod pid_paths;
pub(super) mod procfs;
pub(super) mod respawn;
pub(super) mod role;
pub(super) mod run;
pub(super) mod run_files;
pub(super) mod shm_owner;
pub(super) mod signals;
pub(super) mod wall_clock;
