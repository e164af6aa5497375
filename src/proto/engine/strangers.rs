//! Who else speaks for our addresses: virtual routers that are none of ours, and hosts that claim an address.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{IfIndex, Instant, LogLimit, Vrid, WirePriority};

use super::Action;
use super::engine::Engine;
use crate::packet::vrrp::glance;
use crate::packet::{Claim, Datagram, in_words};
use crate::vrrp::Announcement;

/// How often the operator hears of the same virtual router.
const REMINDER: Duration = Duration::from_secs(3600);

/// Packets that are looked into within a [`WINDOW`]: each may list 255 addresses, and a flood must cost little.
const LOOKS: u32 = 256;
/// How long [`LOOKS`] last.
const WINDOW: Duration = Duration::from_millis(100);

/// What there is to say of a virtual router that others run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum News {
    /// Nobody here takes part in it (`log_unknown_vrids`).
    Unknown,
    /// It has addresses of ours.
    Shares,
}

/// Virtual routers that others run.
#[derive(Debug)]
pub(super) struct Strangers {
    told: LogLimit<(News, Vrid)>,
    /// Only what is looked into can cause a line.
    looks: LogLimit<()>,
}

impl Default for Strangers {
    fn default() -> Self {
        Self { told: LogLimit::new(REMINDER), looks: LogLimit::new(Duration::ZERO).at_most(LOOKS, WINDOW) }
    }
}

impl Strangers {
    fn may_look(&mut self, now: Instant) -> bool {
        self.looks.admit(now, &()).is_some()
    }
}

impl Engine {
    /// The addresses that masters currently announce.
    pub fn announced(&self) -> impl Iterator<Item = &Announcement> {
        self.instances().flat_map(|instance| instance.announced())
    }

    /// The addresses for which another host's announcement must be reported as [`super::Event::Claimed`]: those that a
    /// master defends, and those that a switchover is moving to a peer.
    pub fn defended(&self) -> impl Iterator<Item = &Announcement> {
        self.instances().flat_map(|instance| instance.defended()).chain(self.moving_vips())
    }

    /// An advert that nobody here may hear; common, and no matter unless it has our addresses.
    pub(super) fn stranger(
        &mut self,
        now: Instant,
        vrid: Vrid,
        datagram: &Datagram<'_>,
        out: &mut Vec<Action>,
    ) {
        let (from, to) = (datagram.source, datagram.destination);
        let is_ours = self.index.by_vrid.contains_key(&vrid);
        if self.model.global.log_unknown_vrids
            && !is_ours
            && let Some(left_out) = self.strangers.told.admit(now, &(News::Unknown, vrid))
        {
            info!("Unknown VRID({vrid}) received from {from}. ignoring...{left_out}");
        }
        if !self.strangers.may_look(now) {
            return;
        }
        let Some((WirePriority::Is(priority), listing)) = glance(datagram) else { return };
        let ours = |address: &_| self.index.virtual_addresses.contains_key(address);
        let Some(shared) = listing.iter().find(ours) else { return };
        let deaf = self.deaf_to(vrid, shared);
        if is_ours && deaf.is_none() {
            return;
        }
        if let Some(slot) = self.index.virtual_addresses.get(&shared).copied() {
            self.order_alone(slot, out, |instance, orders| {
                instance.is_shared(now, from, vrid, shared, orders);
            });
        }
        let Some(left_out) = self.strangers.told.admit(now, &(News::Shares, vrid)) else { return };
        match deaf {
            Some((settings, source)) => warn!(
                "{from} serves {shared} as virtual router {vrid}, but `{}` here must not hear it: its adverts go to {to}, \
                 ours leave from {source}; `unicast_src_ip` of each has to be a `unicast_peer` of the other, or both use \
                 multicast{left_out}",
                settings.name
            ),
            None => warn!(
                "{from} serves {shared}, which is ours, as virtual router {vrid}, which is not: priority {priority}, \
                 addresses {}; routers that share addresses need the same virtual_router_id{left_out}",
                in_words(listing.iter())
            ),
        }
    }

    /// The instance of that virtual router that has the address, with its source, unless it is in FAULT: then another one
    /// serves by right.
    fn deaf_to(&self, vrid: Vrid, shared: IpAddr) -> Option<(Arc<VrrpInstance>, IpAddr)> {
        let slots = self.index.by_vrid.get(&vrid)?.iter();
        let takes_part = |slot: &usize| Some(&self.routers[*slot]).filter(|router| router.listen.is_some());
        let has_it = |settings: &VrrpInstance| {
            settings.all_addresses().any(|address| address.prefix.address() == shared)
        };
        let mut instances = slots.filter_map(takes_part).map(|router| &router.instance);
        let instance = instances.find(|instance| has_it(instance.settings()))?;
        Some((instance.settings().clone(), instance.source()?))
    }

    pub(super) fn claimed(&mut self, now: Instant, interface: IfIndex, claim: &Claim, out: &mut Vec<Action>) {
        // By another interface of this host on the same link.
        if self.interfaces.has_mac(claim.mac) {
            return;
        }
        let Some(name) = self.interfaces.numbered(interface).map(|link| link.name.clone()) else { return };
        for slot in self.index.by_interface.get(&name).cloned().unwrap_or_default() {
            if self.routers[slot].instance.is_contradicted_by(interface, claim) {
                self.order_alone(slot, out, |instance, orders| instance.claimed(now, &name, claim, orders));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use vrrpd_model::config::Model;
    use vrrpd_model::units::{Family, IfName, MacAddr};

    use super::super::engine::tests::multicast;
    use super::super::{Event, Listen, ListenTo};
    use super::*;
    use crate::packet::{ClaimKind, ReceivedClaim};
    use crate::track::{Link, LinkAddress};
    use crate::vrrp;

    const OWN: MacAddr = MacAddr([2, 0, 0, 0, 0, 1]);
    const OTHER_OWN: MacAddr = MacAddr([2, 0, 0, 0, 0, 2]);
    //=> FOREIGN
    const STRANGER: MacAddr = MacAddr([2, 0, 0, 0, 0, 7]);

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(1_000 + seconds)
    }

    //=> handle
    fn tell(engine: &mut Engine, seconds: u64, event: Event<'_>) -> Vec<Action> {
        let mut out = Vec::new();
        engine.handle(at(seconds), event, &mut out);
        out
    }

    /// Returns an engine that is MASTER of 10.0.0.100 and 10.0.0.101 on `eth0`, and also has `eth1`.
    fn master() -> Engine {
        master_with(multicast(51, &["10.0.0.100", "10.0.0.101"]))
    }

    fn master_with(settings: VrrpInstance) -> Engine {
        let instances = vec![settings.into()];
        let mut engine = Engine::new(Model { instances, ..Model::default() }, at(0));
        for (index, name, mac) in [(2, "eth0", OWN), (3, "eth1", OTHER_OWN)] {
            let link = Link::plain(IfIndex::new(index).unwrap(), IfName::new(name).unwrap());
            tell(&mut engine, 0, Event::Link(Link { mac: Some(mac), ..link }));
        }
        let (interface, address) = (IfIndex::new(2).unwrap(), ip("10.0.0.1"));
        let own = LinkAddress { interface, address, prefix_len: 24, secondary: false, tentative: false };
        tell(&mut engine, 0, Event::Address(own));
        tell(&mut engine, 0, Event::Start(&[]));
        assert_eq!(engine.announced().count(), 2);
        engine
    }

    fn claimed(interface: u32, claim: Claim) -> Event<'static> {
        Event::Claimed(
            IfIndex::new(interface).unwrap(),
            ReceivedClaim { claim, kind: ClaimKind::Announcement },
        )
    }

    fn announced(actions: &[Action]) -> usize {
        let count = |action: &Action| match action {
            Action::Vrrp(_, vrrp::Action::Announce { addresses, repeat }) => {
                addresses.len() * *repeat as usize
            }
            other => panic!("{other:?}"),
        };
        actions.iter().map(count).sum()
    }

    #[test]
    //=> only_a_foreign_claim_on_the_same_link_is_answered
    fn a_stranger_who_claims_an_address_is_contradicted_and_nobody_else() {
        let cases = [
            ("another host", 2, "10.0.0.101", STRANGER, 2),
            ("ourselves", 2, "10.0.0.101", OWN, 0),
            ("ourselves by another interface", 2, "10.0.0.101", OTHER_OWN, 0),
            ("on another link", 3, "10.0.0.101", STRANGER, 0),
            ("on a link that is gone", 9, "10.0.0.101", STRANGER, 0),
            ("another address", 2, "10.0.0.102", STRANGER, 0),
        ];
        for (case, interface, address, mac, expected) in cases {
            let claim = claimed(interface, Claim { address: ip(address), mac });
            assert_eq!(announced(&tell(&mut master(), 1, claim)), expected, "{case}");
        }
    }

    #[test]
    fn a_no_track_address_is_not_defended_even_along_with_a_tracked_one() {
        let mut settings = multicast(51, &["10.0.0.100", "10.0.0.101"]);
        settings.addresses[1].no_track = true;
        let mut engine = master_with(settings);
        let claim = |address| claimed(2, Claim { address: ip(address), mac: STRANGER });
        assert_eq!(tell(&mut engine, 0, claim("10.0.0.101")), []);

        // The second claim is rate-limited and answered when the timer expires.
        let mut actions = tell(&mut engine, 0, claim("10.0.0.100"));
        actions.extend(tell(&mut engine, 0, claim("10.0.0.100")));
        actions.extend(tell(&mut engine, 1, Event::Due));
        let addresses = actions.iter().flat_map(|action| match action {
            Action::Vrrp(_, vrrp::Action::Announce { addresses, .. }) => &addresses[..],
            _ => &[],
        });
        assert_eq!(addresses.map(|one| one.address).collect::<Vec<_>>(), [ip("10.0.0.100"); 2]);
    }

    #[test]
    //=> removed_instance_answers_no_claim
    fn who_does_not_serve_contradicts_nobody() {
        let mut engine = master();
        tell(&mut engine, 1, Event::Reload(Box::default()));
        assert_eq!(engine.announced().count(), 0);
        let claim = Claim { address: ip("10.0.0.100"), mac: STRANGER };
        assert_eq!(tell(&mut engine, 2, claimed(2, claim)), []);
    }

    #[test]
    //=> foreign_router_with_our_vip_is_logged_once_an_hour
    fn a_foreign_virtual_router_with_an_address_of_ours_is_told_once_an_hour() {
        let mut told = Strangers::default().told;
        let [one, other] = [7, 8].map(|vrid| (News::Shares, Vrid::new(vrid).unwrap()));
        let times: Vec<u64> = (0..=7_200).filter(|second| told.admit(at(*second), &one).is_some()).collect();
        assert_eq!(times, [0, 3_600, 7_200]);
        assert!(told.admit(at(7_200), &other).is_some());
    }

    #[test]
    //=> only_a_few_packets_of_a_flood_are_inspected
    fn of_a_flood_of_strangers_few_are_looked_into() {
        let mut strangers = Strangers::default();
        let packets = (0..50_000_u64).map(|n| at(0) + Duration::from_micros(n * 20));
        assert_eq!(packets.filter(|now| strangers.may_look(*now)).count(), 10 * LOOKS as usize);
    }

    #[test]
    fn a_foreign_virtual_router_changes_nothing_for_ours() {
        let to = ListenTo::Group(ip("224.0.0.18"));
        let listen = Listen { family: Family::V4, sealed: false, interface: IfIndex::new(2), to };
        let mut engine = master();
        for payload in
            [&[0x31, 52, 255, 1, 0, 100, 0, 0, 10, 0, 0, 100][..], &[0x31, 52, 255, 9, 0, 100, 0, 0]]
        {
            let datagram = Datagram {
                waited: Duration::ZERO,
                source: ip("10.0.0.9"),
                destination: ip("224.0.0.18"),
                hop_limit: Some(255),
                claimed_len: payload.len(),
                payload,
                sealed: None,
            };
            assert_eq!(tell(&mut engine, 1, Event::Packet(listen, datagram)), []);
        }
    }
}
