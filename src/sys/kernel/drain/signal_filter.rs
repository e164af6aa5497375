//! The socket filter that passes drain signals, and the adverts of senders that are not known yet.

use std::net::IpAddr;

use socket2::SockFilter;
use vrrpd_model::config::OwnInterface;
use vrrpd_model::units::Family;
use vrrpd_proto::drain::{AdvertSender, Signal};

use crate::kernel::bpf::{DROP, IF_EQUAL, LOAD_BYTE, LOAD_WORD, PASS, load_metadata, operation, step};
use crate::kernel::vrrp_socket::{AUTHENTICATION_HEADER, VRRP};

/// The offset of the protocol that an authentication header protects, after an IPv4 header without options.
const PROTECTED_PROTOCOL: u32 = 20;
/// The offset of the frame's source address.
const SOURCE_MAC: u32 = (libc::SKF_LL_OFF + 6).cast_unsigned();
const STORE: u32 = libc::BPF_ST;
const LOAD_STORED: u32 = libc::BPF_LD | libc::BPF_MEM;
/// A filter must fit into `net.core.optmem_max`. The adverts of further senders are read and discarded.
const MAX_SENDERS: usize = 100;

/// Returns the filter for the packets of `family`, which start at the IP header.
pub(super) fn program<'a>(family: Family, known: impl Iterator<Item = &'a AdvertSender>) -> Vec<SockFilter> {
    let (protocol, end_of_source) = match family {
        Family::V4 => (9, 12),
        Family::V6 => (6, 20),
    };
    let mut program = vec![
        step(LOAD_BYTE, protocol),
        operation(IF_EQUAL, 8, 0, VRRP.cast_unsigned()),
        operation(IF_EQUAL, 0, 2, AUTHENTICATION_HEADER.cast_unsigned()),
        step(LOAD_BYTE, PROTECTED_PROTOCOL),
        operation(IF_EQUAL, 5, 4, VRRP.cast_unsigned()),
        operation(IF_EQUAL, 0, 3, Signal::PROTOCOL.into()),
        // An interface in promiscuous mode also shows the signals that a switch has flooded.
        load_metadata(libc::SKF_AD_PKTTYPE),
        operation(IF_EQUAL, 0, 1, libc::PACKET_HOST.into()),
        PASS,
        DROP,
        // The packet is an advert.
        load_metadata(libc::SKF_AD_PKTTYPE),
        operation(IF_EQUAL, 2, 0, libc::PACKET_OTHERHOST.into()),
        step(LOAD_WORD, SOURCE_MAC),
        operation(IF_EQUAL, 0, 1, u32::from_be_bytes(OwnInterface::VIRTUAL_MAC_PREFIX)),
        DROP,
        load_metadata(libc::SKF_AD_IFINDEX),
        step(STORE, 0),
        step(LOAD_WORD, SOURCE_MAC + 2),
        step(STORE, 1),
        step(LOAD_WORD, end_of_source),
        step(STORE, 2),
    ];
    for sender in known.take(MAX_SENDERS) {
        program.extend(drop_adverts_of(*sender));
    }
    program.push(PASS);
    program
}

/// Compares the stored interface, and the last four bytes of both source addresses.
fn drop_adverts_of(sender: AdvertSender) -> [SockFilter; 7] {
    let [_, _, end_of_mac @ ..] = sender.mac().0;
    let end_of_address = match sender.address() {
        IpAddr::V4(address) => address.to_bits(),
        IpAddr::V6(address) => address.to_bits() as u32,
    };
    [
        step(LOAD_STORED, 0),
        operation(IF_EQUAL, 0, 5, sender.interface().get()),
        step(LOAD_STORED, 1),
        operation(IF_EQUAL, 0, 3, u32::from_be_bytes(end_of_mac)),
        step(LOAD_STORED, 2),
        operation(IF_EQUAL, 0, 1, end_of_address),
        DROP,
    ]
}
