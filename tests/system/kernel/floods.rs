//! The socket filter that drops a flood in the kernel, and the packets that it must let through.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use socket2::{Domain, Protocol, Socket, Type};
use vrrpd::packet::{Addresses, Advert, Authentication, ChecksumForm};
use vrrpd::units::{AdvertInterval, Centiseconds, Family, Seconds, Vrid};
use vrrpd_sys::kernel::{self, VrrpSockets};

use super::fixtures::{Namespace, block_on, ip, with_peer};
use super::packets::{GROUP4, GROUP6, ReceivedPacket, group, receive, transmission};

/// Number of packets that a test can send at once without overflowing the VRRP socket's receive buffer.
const BURST: usize = 200;

#[test]
fn a_flood_of_an_unknown_vrid_is_filtered_temporarily_and_known_vrids_pass() {
    for (group_address, source, known) in [(GROUP4, "10.0.0.2", 51), (GROUP6, "fe80::2", 61)] {
        with_peer(move |peer| {
            block_on(async {
                let mut sockets = VrrpSockets::new().unwrap();
                sockets.listen(&group("hv0", group_address)).unwrap();
                let wanted = || Some([Vrid::new(known).unwrap()].into());
                // Sends packets of an unknown VRID, then one of a known VRID, and counts how many of the
                // former arrive.
                let received = |sockets: &mut VrrpSockets| {
                    peer.inside(move || {
                        block_on(async {
                            let mut sockets = VrrpSockets::new().unwrap();
                            let own = transmission(Some("peer0"), source, group_address);
                            let mut other = own.clone();
                            other.advert.vrid = Vrid::new(77).unwrap();
                            (0..BURST).for_each(|_| sockets.send(&other).unwrap());
                            sockets.send(&own).unwrap();
                        });
                    });
                    let is_own = |received: &ReceivedPacket| received.payload[1] == known;
                    std::iter::from_fn(|| Some(receive(sockets)))
                        .take_while(|received| !is_own(received))
                        .count()
                };
                sockets.set_local_vrids(wanted());
                assert_eq!(received(&mut sockets), BURST);
                // A busy machine may need many attempts to send enough packets within one second.
                assert!((0..1_000).any(|_| received(&mut sockets) == 0), "{group_address}");
                // A change of the VRIDs removes the filter, because the unknown VRID may now be configured.
                sockets.set_local_vrids(None);
                assert_eq!(received(&mut sockets), BURST);
                sockets.set_local_vrids(wanted());
                assert!((0..1_000).any(|_| received(&mut sockets) == 0), "{group_address}");
                if let Some(deadline) = sockets.deadline() {
                    assert!(deadline <= kernel::now() + Duration::from_secs(1));
                    kernel::sleep_until(deadline).await;
                    assert!(sockets.try_receive().is_none());
                }
                assert_eq!(received(&mut sockets), BURST, "a second later");
            });
        });
    }
}

/// A test link with vrrpd's VRRP sockets at one end, and a raw socket that sends arbitrary bytes at the other.
struct Link {
    sender: Socket,
    endpoints: [IpAddr; 2],
    advert: Advert,
    sockets: VrrpSockets,
}

impl Link {
    fn new(peer: &Namespace) -> Self {
        let template = transmission(None, "10.0.0.2", GROUP4);
        let from = SocketAddr::new(template.source, 0);
        let sender = peer.inside(move || {
            ip("address add 10.0.0.2 dev peer0");
            let socket =
                Socket::new(Domain::for_address(from), Type::RAW, Some(Protocol::from(112))).unwrap();
            socket.bind_device(Some(b"peer0")).unwrap();
            socket.bind(&from.into()).unwrap();
            socket
        });
        let mut sockets = VrrpSockets::new().unwrap();
        sockets.listen(&group("hv0", GROUP4)).unwrap();
        // All 255 VRIDs give the longest possible filter.
        sockets.set_local_vrids(Some((1..=255).filter_map(Vrid::new).collect()));
        Self { sender, endpoints: [template.source, template.destination], advert: template.advert, sockets }
    }

    fn encode(&self, advert: &Advert, form: ChecksumForm) -> Vec<u8> {
        let mut message = Vec::new();
        advert.encode(&Authentication::None, form, self.endpoints[0], self.endpoints[1], &mut message);
        message
    }

    /// Sends `messages` over the test link, and returns those that arrive on the VRRP socket.
    fn exchange(&mut self, messages: &[Vec<u8>]) -> Vec<Vec<u8>> {
        let last = self.encode(&self.advert, ChecksumForm::PseudoHeader);
        for message in messages.iter().chain([&last]) {
            self.sender.send_to(message, &SocketAddr::new(self.endpoints[1], 0).into()).unwrap();
        }
        std::iter::repeat_with(|| receive(&mut self.sockets).payload)
            .take_while(|received| *received != last)
            .collect()
    }

    fn flood(&mut self) -> usize {
        let garbled = garbled(&self.encode(&self.advert, ChecksumForm::PseudoHeader));
        self.exchange(&vec![garbled; BURST]).len()
    }

    /// Sends `messages` while the socket's flood filter is attached, and returns those that pass it. Retries if the
    /// filter, which lasts one second, expires meanwhile.
    fn exchange_in_a_flood(&mut self, messages: &[Vec<u8>]) -> Vec<Vec<u8>> {
        let mut attempt = || {
            let (before, received, after) = (self.flood(), self.exchange(messages), self.flood());
            (before == 0 && after == 0).then_some(received)
        };
        (0..1_000).find_map(|_| attempt()).expect("the flood is filtered")
    }
}

fn garbled(message: &[u8]) -> Vec<u8> {
    let mut garbled = message.to_vec();
    *garbled.last_mut().unwrap() ^= 1;
    garbled
}

#[test]
fn a_flood_of_wrong_checksums_is_filtered_until_the_filter_is_removed() {
    with_peer(|peer| {
        block_on(async {
            let mut link = Link::new(&peer);
            assert_eq!(link.flood(), BURST);
            assert!((0..1_000).any(|_| link.flood() == 0));
            link.sockets.set_local_vrids(None);
            assert_eq!(link.flood(), BURST);
        });
    });
}

#[test]
fn no_advert_of_any_length_or_form_is_lost_in_a_flood_of_wrong_checksums() {
    let (v2, v3) =
        (AdvertInterval::V2(Seconds::new(1).unwrap()), AdvertInterval::V3(Centiseconds::new(7).unwrap()));
    let forms =
        [(v2, ChecksumForm::PseudoHeader), (v3, ChecksumForm::PseudoHeader), (v3, ChecksumForm::MessageOnly)];
    with_peer(move |peer| {
        block_on(async {
            let mut link = Link::new(&peer);
            for (count, (interval, form)) in
                (0..=30).chain([255]).flat_map(|count| forms.map(|form| (count, form)))
            {
                let addresses =
                    Addresses::new(Family::V4, (0..count).map(|nth| [223, 255, count, 255 - nth].into()))
                        .unwrap();
                let right = link.encode(&Advert { interval, addresses, ..link.advert.clone() }, form);
                // The checksum covers neither padding nor a trailer.
                let [padded, signed] = [2, 28].map(|more| [right.clone(), vec![0x5a; more]].concat());
                let all = [right.clone(), padded, signed, garbled(&right)];
                let through = if right.len() <= 96 { &all[..3] } else { &all };
                assert_eq!(
                    link.exchange_in_a_flood(&all),
                    through,
                    "{count} addresses, {interval:?}, {form:?}"
                );
            }
        });
    });
}
