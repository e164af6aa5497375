//! A minimal nftables client: message builders, transactions, the lists of chains and set elements, and notifications of
//! removals by other processes.

mod chains;
mod counters;
mod elements;
mod expression;
pub(super) mod fields;
mod message;
mod module;
mod nfta;
mod notifications;
mod transaction;

pub(crate) use chains::{BaseChain, ListedChain, list_chains};
pub(super) use counters::counted_packets;
pub(super) use elements::{Element, list_elements};
pub(super) use expression::{Expressions, Header, Meta, Verdict};
pub(super) use message::{DataType, Hook, Member, Message, Netdev, NetdevHook, SetKind, Table};
pub(super) use module::may_have_tables;
pub(super) use notifications::{Removal, RemovalWatch};
pub(super) use transaction::Transactions;
