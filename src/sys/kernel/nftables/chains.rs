//! Lists the chains of all nftables tables, without their rules.

use std::io;

use vrrpd_model::units::any_bytes::text_of;

use super::message::{GET_CHAIN, GET_TABLE};
use super::module::may_have_tables;
use super::nfta;
use super::transaction::NFTABLES;
use crate::kernel::netlink::{NetfilterMessage, Requests, attribute};

/// `NFT_TABLE_F_DORMANT`: the table's chains see no packets.
const DORMANT: u32 = 1;

/// A chain of an active nftables table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListedChain {
    /// The table's family (`NFPROTO_*`).
    pub(crate) family: u8,
    pub(crate) table: String,
    pub(crate) name: String,
    /// `None` for a chain that is reached only by a jump.
    pub(crate) base: Option<BaseChain>,
}

/// The properties of a chain that is attached to a netfilter hook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BaseChain {
    /// `filter`, `nat` or `route`.
    pub(crate) kind: String,
    /// The hook's number, whose meaning depends on the table's family.
    pub(crate) hook: u32,
    /// The interface of an ingress or egress chain that is attached to exactly one.
    pub(crate) device: Option<String>,
    /// Whether the policy is drop.
    pub(crate) drops: bool,
    pub(crate) has_rules: bool,
}

/// Returns the chains of all tables that are not dormant. It loads no kernel module.
///
/// # Errors
/// EPERM without `CAP_NET_ADMIN`.
pub(crate) fn list_chains() -> io::Result<Vec<ListedChain>> {
    if !may_have_tables() {
        return Ok(Vec::new());
    }
    match dump_chains() {
        // The kernel has no netfilter, or no nftables.
        Err(error) if matches!(error.raw_os_error(), Some(libc::EPROTONOSUPPORT | libc::EINVAL)) => {
            Ok(Vec::new())
        }
        other => other,
    }
}

fn dump_chains() -> io::Result<Vec<ListedChain>> {
    let mut requests = Requests::new()?;
    let mut dormant = requests.dump(&NetfilterMessage::request(NFTABLES << 8 | GET_TABLE))?;
    dormant.retain(|table| {
        number(table.attributes(), nfta::TABLE_FLAGS).is_some_and(|flags| flags & DORMANT != 0)
    });
    let mut chains = requests.dump(&NetfilterMessage::request(NFTABLES << 8 | GET_CHAIN))?;
    chains.retain(|chain| dormant.iter().all(|table| table_of(table) != table_of(chain)));
    Ok(chains.iter().filter_map(chain_of).collect())
}

fn chain_of(chain: &NetfilterMessage) -> Option<ListedChain> {
    let list = chain.attributes();
    let base = attribute(list, nfta::CHAIN_HOOK).and_then(|hook| {
        Some(BaseChain {
            kind: text(list, nfta::CHAIN_TYPE)?,
            hook: number(hook, nfta::HOOK_HOOKNUM)?,
            device: text(hook, nfta::HOOK_DEV),
            drops: number(list, nfta::CHAIN_POLICY)? == libc::NF_DROP.cast_unsigned(),
            // The use count includes jumps, but a base chain cannot be the target of one.
            has_rules: number(list, nfta::CHAIN_USE).is_some_and(|uses| uses > 0),
        })
    });
    let (table, name) = (text(list, nfta::TABLE_NAME)?, text(list, nfta::CHAIN_NAME)?);
    Some(ListedChain { family: chain.family(), table, name, base })
}

/// Identifies the table that `object` is or belongs to.
fn table_of(object: &NetfilterMessage) -> (u8, Option<&[u8]>) {
    (object.family(), attribute(object.attributes(), nfta::TABLE_NAME))
}

fn number(list: &[u8], kind: u16) -> Option<u32> {
    Some(u32::from_be_bytes(*attribute(list, kind)?.first_chunk()?))
}

fn text(list: &[u8], kind: u16) -> Option<String> {
    Some(text_of(attribute(list, kind)?.split(|byte| *byte == 0).next()?.to_vec()))
}
