//! A minimal nftables client: message builders, transactions, the list of chains, and notifications of
//! removals by other processes.

mod chains;
mod expression;
mod message;
mod module;
mod nfta;
mod notifications;
mod transaction;

pub(crate) use chains::{BaseChain, ListedChain, list_chains};
pub(super) use expression::{Expressions, Header, Meta, Verdict};
pub(super) use message::{DataType, Hook, Member, Message, Table};
pub(super) use module::may_have_tables;
pub(super) use notifications::{Removal, RemovalWatch};
pub(super) use transaction::Transactions;
