//! What everybody needs who keeps a table of nftables: its messages, transactions, and what others remove.
//!
//! In: sets, maps and rules to make. Out: the kernel's answer to a whole transaction.
//! Never here: what a table is for.

mod expression;
mod message;
mod module;
mod nfta;
mod notices;
mod transaction;

pub(super) use expression::{Expressions, Header, Meta, Verdict};
pub(super) use message::{Hook, Member, Message, SetOf, Table};
pub(super) use module::may_have_tables;
pub(super) use notices::{Notices, Removal};
pub(super) use transaction::Transactions;
