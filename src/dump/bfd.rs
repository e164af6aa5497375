//! `keepalived_bfd.data`: the settings and state of each BFD session.

use std::collections::BTreeMap;

use vrrpd_proto::bfd::{PacketError, Session};
use vrrpd_proto::engine::Snapshot;

use super::global::write_global;
use super::page::Page;
use super::values::{date_time, micros};

/// Renders `keepalived_bfd.data`. `discarded` counts the dropped packets by reason.
pub fn bfd_data(snapshot: &Snapshot, sessions: &[Session], discarded: &BTreeMap<PacketError, u64>) -> String {
    let mut page = Page::new(snapshot);
    write_global(&mut page);
    page.section("BFD Topology");
    for session in sessions {
        write_session(&mut page, session);
    }

    page.section_with("BFD Discarded packets", discarded, |page, (error, count)| {
        page.object(&error.to_string(), count)
    });
    page.into_text()
}

fn write_session(page: &mut Page, session: &Session) {
    let (block, peer) = (session.config(), session.peer());
    page.object("BFD Instance", &block.name);
    page.field("Neighbor IP", block.neighbor);
    page.optional_field("Source IP", &block.source);
    page.field("Required min RX interval", micros(block.min_rx));
    page.field("Desired min TX interval", micros(block.min_tx));
    page.field("Desired idle TX interval", micros(block.idle_tx));
    page.field("Detection multiplier", block.multiplier);
    page.field(if block.neighbor.is_ipv4() { "TTL" } else { "hoplimit" }, block.ttl);
    page.field("max_hops", block.max_hops);
    page.field("passive", block.passive);
    page.field("send event to VRRP process", yes_or_no(block.for_vrrp));
    page.field("send event to checker process", yes_or_no(block.for_checkers));
    page.field("local state", session.state());
    page.field("remote state", peer.state);
    page.field("local discriminator", format_args!("0x{:x}", session.discriminator()));
    page.field("remote discriminator", format_args!("0x{:x}", peer.discriminator));
    page.field("local diag", session.diagnostic());
    page.field("remote diag", peer.diagnostic);
    page.field("remote min tx intv", micros(peer.desired_tx));
    page.field("remote min rx intv", micros(peer.required_rx));
    page.field("local demand", 0);
    page.field("remote demand", u8::from(peer.demand));
    page.field("remote detect multiplier", peer.multiplier);
    page.note(if session.is_polling() { "poll, !final" } else { "!poll, !final" });
    let (ours, theirs) = (session.tx_interval(), session.rx_interval());
    page.field("local tx intv", micros(ours));
    page.field("remote tx intv", micros(theirs));
    page.field("local detection time", micros(session.detection_time()));
    page.field("remote detection time", micros(ours * u32::from(block.multiplier.get())));
    page.optional_field("last seen", &session.last_received().map(|at| date_time(page.snapshot(), at)));
}

fn yes_or_no(value: bool) -> &'static str {
    if value { "Yes" } else { "No" }
}
