//! Another node's HTTP response to `GET /v1/connections`, through to the tickles that it can cause.

use std::net::IpAddr;

use vrrpd::daemon::fuzz::connection_list;
use vrrpd_proto::tickle::{NodeWatch, Pacer, Tickle, VipClients};

pub(super) fn run(input: &[u8]) {
    let Some(list) = connection_list(input) else { return };
    let vips: [IpAddr; 2] = ["192.0.2.100", "2001:db8::100"].map(|vip| vip.parse().unwrap());
    let mut watch = NodeWatch::default();
    watch.set_list(list, &vips.into_iter().collect());
    for _ in 0..10 {
        watch.record_poll(false);
    }

    let silent = watch.take_change().unwrap_or_default();
    let mut pacer = Pacer::new(silent.iter().flat_map(VipClients::connections));
    assert!(pacer.remaining() * 8 <= input.len());
    while let batch @ [_, ..] = &pacer.next_batch()[..] {
        for &connection in batch {
            assert!(vips.contains(&connection.local.ip()) && !connection.remote.ip().is_multicast());
            assert!(Tickle::SYN_ACK.packet(connection).is_some());
        }
    }
}
