//! `keepalived_bfd.data`: the settings and state of each BFD session.

use std::collections::BTreeMap;
use std::time::Duration;

use vrrpd_proto::bfd::{PacketError, Session};
use vrrpd_proto::engine::Snapshot;

use super::global::write_global;
use super::page::Page;
use super::scripts::Scripts;
use super::values::date_time;

/// Renders `keepalived_bfd.data`. `discarded` counts the dropped packets by reason.
pub(super) fn bfd_data(
    snapshot: &Snapshot,
    sessions: &[Session],
    discarded: &BTreeMap<PacketError, u64>,
) -> String {
    let mut page = Page::default();
    let mut scripts = Scripts::new(&snapshot.model);
    write_global(&mut page, &mut scripts, snapshot);
    page.section("BFD Topology");
    sessions.iter().for_each(|session| write_session(&mut page, snapshot, session));
    if !discarded.is_empty() {
        page.section("BFD Discarded packets");
        discarded.iter().for_each(|(fault, count)| page.object(&fault.to_string(), count));
    }
    page.into_text()
}

fn write_session(page: &mut Page, snapshot: &Snapshot, session: &Session) {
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
    page.field("send event to VRRP process", capital(block.for_vrrp));
    page.field("send event to checker process", capital(block.for_checkers));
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
    if let Some(heard) = session.last_received() {
        let date = date_time(snapshot, heard);
        page.field("last seen", date);
    }
}

fn micros(interval: Duration) -> String {
    format!("{} us", interval.as_micros())
}

fn capital(holds: bool) -> &'static str {
    if holds { "Yes" } else { "No" }
}
