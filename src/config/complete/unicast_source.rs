//! Checks the source address of unicast adverts. If peers reject each other's source address, both become
//! MASTER.

use std::net::IpAddr;

use vrrpd_model::config::{Transport, UnicastPeers};
use vrrpd_model::units::Family;

use super::instance::Block;
use crate::fault::Fault;
use crate::text::Position;

impl Block<'_, '_> {
    /// Warns about a source address that peers may not accept or reach. The peers' own configurations cannot
    /// be checked here.
    pub(super) fn unicast_source(&mut self, family: Family, transport: &Transport) {
        let Transport::Unicast(unicast) = transport else { return };
        let known = self.context.host.own_addresses();
        match self.draft.source.as_ref().map(|source| (source.value, source.place)) {
            Some((source, place)) if known.is_some_and(|known| !known.has(source)) => {
                let what = format!("{source} is no address of this host: answers to it go to another one");
                self.doubt(place, what);
            }
            Some(_) => {}
            None => self.source_of_its_own(family, unicast),
        }
    }

    /// Checks the automatically selected source address of an instance without `unicast_src_ip`.
    fn source_of_its_own(&mut self, family: Family, unicast: &UnicastPeers) {
        let place = self.draft.unicast.unwrap_or(self.draft.name.place);
        let is_global = |address: IpAddr| matches!(address, IpAddr::V6(one) if !one.is_unicast_link_local());
        if family == Family::V6 && unicast.peers.iter().any(|peer| is_global(peer.address)) {
            let what = "is not given: adverts leave from the link-local address, which no router passes on, and which \
                        a peer with `check_unicast_src` or a keepalived does not take for this host";
            return self.doubt(place, what.to_owned());
        }
        let (Some(known), Some(interface)) = (self.context.host.own_addresses(), &self.draft.interface)
        else {
            return;
        };
        let is_virtual = |address: IpAddr| {
            let all = self.draft.addresses.iter().chain(&self.draft.excluded);
            all.into_iter().any(|one| one.value.prefix.address() == address)
        };
        let count = known.on(&interface.value, family).filter(|own| !is_virtual(*own)).count();
        if unicast.check_source && count > 1 {
            let what = format!(
                "is not given, and `{}` has {count} addresses: peers with `check_unicast_src` hear this host only if they \
                 name the first one",
                interface.value
            );
            self.doubt(place, what);
        }
    }

    fn doubt(&mut self, place: Position, what: String) {
        self.context.problems.add(place, Fault::Remark { keyword: "unicast_src_ip", what });
    }
}
