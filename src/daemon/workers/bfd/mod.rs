//! The process that speaks BFD: a thread that does nothing else, so that sessions of 10 ms stand beside thousands of
//! instances that change their state, and beside checks of real servers.
//!
//! What must outlive it (sockets on which neighbours are heard, how sessions are) lies where its successor finds it
//! ([`keepsakes`]). It tells the processes that track sessions by itself ([`teller`], [`listener`]): nothing waits for the
//! supervisor.
//!
//! In: `bfd_instance` blocks, packets. Out: packets, [`vrrpd_proto::bfd::News`].
//! Never here: rules of BFD, what follows for an address or a real server.

mod keepsakes;
mod reporter;
mod scopes;
mod sockets;
mod teller;
mod waiting;
mod worker;

pub(in crate::daemon) use worker::run;
