//! Recovery from crashes: the state that a new VRRP process resumes from, and the removal of what a dead one has left in
//! the kernel.

mod cleanup;
mod inventory;
mod predecessor;
mod state;

pub(super) use cleanup::KernelEntries;
pub(super) use inventory::Inventory;
pub(crate) use predecessor::Predecessor;
pub(super) use state::Recovery;
