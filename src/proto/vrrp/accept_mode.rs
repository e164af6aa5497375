//! Accept_Mode (RFC 9568 §6.1): a master that is not to take packets to its addresses has them blocked, from before it
//! holds an address until after it has given it up.

use std::sync::Arc;

use vrrpd_model::config::VrrpInstance;

use super::instance::Instance;
use super::{Action, InterfaceAddress};

impl Instance {
    /// Adds VIPs. Without Accept_Mode (RFC 9568 §6.1) their packets are blocked first.
    //=> add_vips
    pub(super) fn hold(&self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        self.block(addresses, out);
        if !addresses.is_empty() {
            out.push(Action::AddAddresses(addresses.clone()));
        }
    }

    /// Blocks packets for `addresses`, unless the instance has Accept_Mode.
    pub(super) fn block(&self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        if self.settings.blocks_packets() && !addresses.is_empty() {
            out.push(Action::BlockPackets(addresses.clone()));
        }
    }

    /// Removes the packet block for addresses that the instance no longer holds.
    pub(super) fn unblock(&self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        if self.settings.blocks_packets() && !addresses.is_empty() {
            out.push(Action::UnblockPackets(addresses.clone()));
        }
    }

    /// Blocks or unblocks the held VIPs if the `next` settings change Accept_Mode.
    pub(super) fn change_accept_mode(&self, next: &VrrpInstance, out: &mut Vec<Action>) {
        if self.held().is_empty() {
            return;
        }
        match (self.settings.blocks_packets(), next.blocks_packets()) {
            (false, true) => out.push(Action::BlockPackets(self.held().into())),
            (true, false) => out.push(Action::UnblockPackets(self.held().into())),
            (true, true) | (false, false) => {}
        }
    }
}
