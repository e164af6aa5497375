//! A failover tried before it happens: some nodes with their configurations, what is to happen to them, and what comes of it.
//!
//! In: checked Models with names; events and expectations in the words of the command line. Out: a [`Report`] as text, as JSON
//! or as a picture.
//! Never here: files, sockets, processes, what an election decides (see `engine`).

mod balance;
mod event;
mod expectation;
mod picture;
mod record;
mod report;
mod run;
#[cfg(test)]
mod tests;
mod text;
mod time;

pub use event::Kind;
pub use report::Report;
pub use run::{Node, Plan, try_out};
