//! What the kernel tells of changes that others make to nftables (`nft flush ruleset`, a restart of its service).

use std::io;

use super::super::netlink::{HEADER, Notice, Subscription, raw_messages};
use super::transaction::{FAMILY_HEADER, NFTABLES};

/// `NFNLGRP_NFTABLES`.
const GROUPS: u32 = 1 << (7 - 1);
/// `NFT_MSG_DELTABLE`, `_DELCHAIN`, `_DELRULE`, `_DELSET`, `_DELSETELEM`: each begins with the name of the table.
const REMOVALS: [u16; 5] = [2, 5, 8, 11, 14];
/// `NFT_MSG_NEWGEN`: the end of a transaction, and who made it.
const END: u16 = 15;
/// Attributes: the table's name; the name of the process.
const TABLE: u16 = 1;
const PROCESS: u16 = 3;

/// Somebody else may have removed something.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) enum Removal {
    /// He did; the name of the process, if that is known.
    By(Option<String>),
    /// The kernel had more to tell than the socket could hold.
    Unknown,
}

/// Follows what is removed from one table.
pub(in super::super) struct Notices {
    subscription: Subscription,
    /// A transaction took something; its end has not been told yet.
    removed: bool,
}

impl Notices {
    /// Needs the runtime that will wait.
    ///
    /// # Errors
    /// The kernel's refusal of a netlink socket.
    pub(in super::super) fn new() -> io::Result<Self> {
        Ok(Self { subscription: Subscription::of_netfilter(GROUPS)?, removed: false })
    }

    /// Waits until somebody else has removed something from the tables called `table`. Cancel-safe.
    ///
    /// # Errors
    /// The kernel's refusal to tell more.
    pub(in super::super) async fn removal(
        &mut self,
        table: &str,
        own_port: Option<u32>,
    ) -> io::Result<Removal> {
        loop {
            match self.subscription.receive()? {
                Notice::Datagram(datagram) => {
                    for message in raw_messages(datagram).filter(|message| port(message) != own_port) {
                        let Some(kind) = kind(message) else { continue };
                        self.removed |= REMOVALS.contains(&kind) && text(message, TABLE) == Some(table);
                        if kind == END && std::mem::take(&mut self.removed) {
                            return Ok(Removal::By(text(message, PROCESS).map(str::to_owned)));
                        }
                    }
                }
                Notice::Lost => return Ok(Removal::Unknown),
                Notice::Nothing => self.subscription.readable().await?,
            }
        }
    }
}

/// Its number among the messages of nftables.
fn kind(message: &[u8]) -> Option<u16> {
    let kind = u16::from_ne_bytes(message.get(4..6)?.try_into().ok()?);
    (kind >> 8 == NFTABLES).then_some(kind & 0xff)
}

/// Whose socket asked for the change.
fn port(message: &[u8]) -> Option<u32> {
    Some(u32::from_ne_bytes(message.get(12..16)?.try_into().ok()?))
}

/// The attribute of that number, as text.
fn text(message: &[u8], wanted: u16) -> Option<&str> {
    let mut rest = message.get(HEADER + FAMILY_HEADER..)?;
    loop {
        let (length, after) = rest.split_first_chunk()?;
        let length = usize::from(u16::from_ne_bytes(*length));
        if u16::from_ne_bytes(*after.first_chunk()?) == wanted {
            return std::str::from_utf8(rest.get(4..length)?).ok()?.split('\0').next();
        }
        rest = rest.get(length.max(4).next_multiple_of(4)..)?;
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::netlink::Attributes;
    use super::*;

    #[test]
    fn texts_are_found_behind_other_attributes_and_nonsense_has_none() {
        let attributes = Attributes::default().number(1, 7).number(2, 8).text(PROCESS, "nft");
        let message = [&[0; HEADER + FAMILY_HEADER], attributes.as_bytes()].concat();
        assert_eq!(text(&message, PROCESS), Some("nft"));
        for cut in 0..message.len() - 1 {
            assert_eq!(text(&message[..cut], PROCESS), None, "{cut} bytes");
        }
        assert_eq!(text(&[0xff; 64], PROCESS), None);
        assert_eq!(text(&[0; 64], PROCESS), None);
    }
}
