//! A minimal nftables client: message builders, transactions, and notifications of removals by other
//! processes.

mod expression;
mod message;
mod module;
mod nfta;
mod notifications;
mod transaction;

pub(super) use expression::{Expressions, Header, Meta, Verdict};
pub(super) use message::{Hook, Member, Message, SetOf, Table};
pub(super) use module::may_have_tables;
pub(super) use notifications::{Notices, Removal};
pub(super) use transaction::Transactions;
