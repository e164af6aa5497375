//! Detects that another process has removed nftables rules, as `nft flush ruleset` or a restart of the
//! nftables service does.

use std::io;

use nix::sys::socket::SockProtocol;

use super::transaction::{FAMILY_HEADER, NFTABLES};
use crate::kernel::netlink::{
    HEADER, Notification, Subscription, attribute, message_type, raw_messages, sender_port,
};

/// The bit of the multicast group `NFNLGRP_NFTABLES`.
const GROUPS: u32 = 1 << (7 - 1);
/// `NFT_MSG_DELTABLE`, `_DELCHAIN`, `_DELRULE`, `_DELSET` and `_DELSETELEM`. Each begins with the table name.
const REMOVALS: [u16; 5] = [2, 5, 8, 11, 14];
/// `NFT_MSG_NEWGEN`, which ends a transaction and names the process that made it.
const END: u16 = 15;
/// The netlink attribute types that hold the table name and the process name in nftables notifications.
const TABLE: u16 = 1;
const PROCESS: u16 = 3;

/// A removal, or possible removal, of nftables rules by another process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Removal {
    /// Rules were removed, by the process with this name if it is known.
    By(Option<String>),
    /// Notifications were lost, so rules may have been removed.
    Unknown,
}

/// Watches for removals from one nftables table.
pub(crate) struct RemovalWatch {
    subscription: Subscription,
    /// The current nftables transaction has removed something, and the notification of its end has not
    /// arrived yet.
    removed: bool,
}

impl RemovalWatch {
    /// Subscribes to nftables notifications. Must be called within a tokio runtime.
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self { subscription: Subscription::of(SockProtocol::NetlinkNetFilter, GROUPS)?, removed: false })
    }

    /// Waits until a socket other than `own_port` removes something from a table named `table`. Cancel-safe.
    pub(crate) async fn removal(&mut self, table: &str, own_port: Option<u32>) -> io::Result<Removal> {
        loop {
            match self.subscription.receive()? {
                Notification::Datagram(datagram) => {
                    for message in raw_messages(datagram).filter(|message| sender_port(message) != own_port) {
                        let Some(kind) = kind(message) else { continue };
                        self.removed |= REMOVALS.contains(&kind) && text(message, TABLE) == Some(table);
                        if kind == END && std::mem::take(&mut self.removed) {
                            return Ok(Removal::By(text(message, PROCESS).map(str::to_owned)));
                        }
                    }
                }
                Notification::Lost => return Ok(Removal::Unknown),
                Notification::Nothing => self.subscription.readable().await?,
            }
        }
    }
}

/// The `NFT_MSG_*` type of a message; `None` if it belongs to another netfilter subsystem.
fn kind(message: &[u8]) -> Option<u16> {
    let kind = message_type(message)?;
    (kind >> 8 == NFTABLES).then_some(kind & 0xff)
}

/// Returns the string value of the attribute of type `wanted` in an nftables netlink message.
fn text(message: &[u8], wanted: u16) -> Option<&str> {
    let value = attribute(message.get(HEADER + FAMILY_HEADER..)?, wanted)?;
    str::from_utf8(value).ok()?.split('\0').next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::netlink::Attributes;

    #[test]
    fn string_attribute_is_found_and_malformed_messages_have_none() {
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
