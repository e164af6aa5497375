//! The process that balances: it looks at real servers, changes the kernel's table of virtual servers, and tells who wants
//! to know. Whatever it reads, however it hangs or dies, no advert is late.
//!
//! In: a configuration with virtual servers, what checks find, addresses that come and go. Out: changes of the table,
//! scripts, lines and mails.
//! Never here: which real server gets traffic, VRRP.

mod dumps;
mod looks;
mod namespace;
mod scripts;
mod surroundings;
mod sync_link;
mod synchronisation;
mod table_watch;
mod traffic;
mod turns;
mod worker;

pub(in crate::daemon) use worker::run;
