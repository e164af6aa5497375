//! The history of state changes that `vrrpd why` shows, and the file through which it survives a restart or a reboot.

mod expiry;
mod file;
pub(super) mod format;
mod store;

pub(super) use store::HistoryStore;
