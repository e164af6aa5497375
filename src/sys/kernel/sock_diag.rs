//! The `sock_diag(7)` messages that list and destroy TCP sockets.
//!
//! A socket's ID is returned to the kernel unchanged, and only the fixed fields of a reply are decoded. A newer kernel therefore
//! cannot make a socket unreadable, as it could with a complete parser.

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};

use netlink_packet_core::{NetlinkDeserializable, NetlinkHeader, NetlinkSerializable};
use netlink_sys::protocols::NETLINK_SOCK_DIAG;
use vrrpd_host::netlink::Message;
use vrrpd_model::units::{Family, IfIndex};

use super::netlink::{Attributes, attribute};
use crate::os;

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const SOCK_DESTROY: u16 = 21;

/// The TCP states in which the peer may still wait for data: `ESTABLISHED`, `FIN_WAIT1` and `CLOSE_WAIT`.
const OPEN_STATES: u32 = 1 << 1 | 1 << 4 | 1 << 8;
const SYN_RECV: u32 = 1 << 3;
const FIN_WAIT2: u32 = 1 << 5;
/// The TCP states in which a connection still needs the peer's segments: the open ones, `SYN_RECV`, `FIN_WAIT2`,
/// `LAST_ACK` and `CLOSING`.
const UNFINISHED_STATES: u32 = OPEN_STATES | SYN_RECV | FIN_WAIT2 | 1 << 9 | 1 << 11;

/// Length of `struct inet_diag_sockid`: two ports, two addresses of 16 bytes, the interface and an 8-byte cookie.
const ID_LEN: usize = 48;
/// Offsets of that ID in a request (`struct inet_diag_req_v2`) and in a reply (`struct inet_diag_msg`).
const ID_IN_REQUEST: usize = 8;
const ID_IN_REPLY: usize = 4;
/// Offset of the number of retransmissions in a reply.
const RETRANSMISSIONS_IN_REPLY: usize = 3;
/// Offset of the socket's inode number in a reply.
const INODE_IN_REPLY: usize = 68;
const ATTRIBUTES_IN_REPLY: usize = 72;
/// `INET_DIAG_INFO`: the attribute with `struct tcp_info`, and the bit by which a request selects it.
const TCP_INFO: u16 = 2;
const WITH_TCP_INFO: u8 = 1 << (TCP_INFO - 1);
/// Offset of `tcpi_segs_in` in `struct tcp_info`.
const SEGMENTS_IN_TCP_INFO: usize = 140;

/// `INET_DIAG_REQ_BYTECODE`: the attribute with a program that selects the sockets of a dump.
const FILTER: u16 = 1;
/// `INET_DIAG_BC_JMP`, which always fails, and `INET_DIAG_BC_S_COND`, which compares the local address.
const JUMP: u8 = 1;
const IS_LOCAL_ADDRESS: u8 = 7;
/// Length of `struct inet_diag_bc_op`: the code, and the distances to the next instruction on success and on failure.
const INSTRUCTION_LEN: u8 = 4;
/// The kernel compares each socket with one address after the other, so a longer filter saves no time.
const MAX_FILTER_ADDRESSES: usize = 64;

/// A request, or a socket in the reply to [`DiagMessage::list`].
#[derive(Clone, Debug)]
pub(super) struct DiagMessage {
    message_type: u16,
    family: u8,
    /// The TCP states that a dump request selects, or the state of the socket in a reply.
    states: u32,
    /// Whether no process has the socket open.
    is_orphan: bool,
    has_retransmitted: bool,
    id: [u8; ID_LEN],
    /// The optional attributes that a request selects.
    extensions: u8,
    received_segments: Option<u32>,
    /// The attributes of a request.
    attributes: Vec<u8>,
}

impl DiagMessage {
    /// Returns the dump request for all open TCP connections of one address family.
    pub(super) fn list(family: Family) -> Self {
        let family = match family {
            Family::V4 => libc::AF_INET as u8,
            Family::V6 => libc::AF_INET6 as u8,
        };
        Self {
            message_type: SOCK_DIAG_BY_FAMILY,
            family,
            states: OPEN_STATES,
            is_orphan: false,
            has_retransmitted: false,
            id: [0; ID_LEN],
            attributes: Vec::new(),
            extensions: 0,
            received_segments: None,
        }
    }

    /// Returns the query for the socket that gets the segments from `remote` to `local` that arrive on `interface`.
    pub(super) fn find(local: SocketAddr, remote: SocketAddr, interface: IfIndex) -> Self {
        // A cookie with all bits set matches any socket.
        let mut id = [0xff; ID_LEN];
        id[0..2].copy_from_slice(&local.port().to_be_bytes());
        id[2..4].copy_from_slice(&remote.port().to_be_bytes());
        id[4..20].copy_from_slice(&address_field(local.ip()));
        id[20..36].copy_from_slice(&address_field(remote.ip()));
        id[36..40].copy_from_slice(&interface.get().to_ne_bytes());
        Self {
            id,
            extensions: WITH_TCP_INFO,
            states: UNFINISHED_STATES,
            ..Self::list(Family::of(local.ip()))
        }
    }

    /// Returns how many segments the socket has received. Only the reply to [`Self::find`] has that number.
    pub(super) fn received_segments(&self) -> Option<u32> {
        self.received_segments
    }

    /// Like [`Self::list`], including the connections that are being opened or closed. The kernel omits the sockets on
    /// other local addresses than `addresses`, unless those are many. One read of the reply can therefore take as long
    /// as a visit of all sockets.
    pub(super) fn list_unfinished(family: Family, addresses: &[IpAddr]) -> Self {
        let mut attributes = Attributes::default();
        if addresses.len() <= MAX_FILTER_ADDRESSES {
            attributes = attributes.bytes(FILTER, &local_address_filter(addresses));
        }
        Self { states: UNFINISHED_STATES, attributes: attributes.into_bytes(), ..Self::list(family) }
    }

    /// Returns a dump request that selects no socket.
    pub(super) fn list_none() -> Self {
        Self { states: 0, ..Self::list(Family::V4) }
    }

    /// Returns the request that destroys this socket. If the connection has closed meanwhile, the kernel finds the
    /// listening socket in its place, but spares it because the cookie in the ID differs.
    pub(super) fn into_destroy(self) -> Self {
        Self { message_type: SOCK_DESTROY, ..self }
    }

    /// Whether the process has closed the socket and the peer has acknowledged all data. Such a socket can stay for a
    /// minute, although nothing depends on it.
    pub(super) fn is_finished(&self) -> bool {
        self.is_orphan && self.states == FIN_WAIT2
    }

    /// Whether the peer may still wait for data.
    pub(super) fn is_open(&self) -> bool {
        self.states & OPEN_STATES != 0
    }

    /// Whether this host has answered a SYN at least a second ago, and the peer has not completed the handshake.
    pub(super) fn is_handshake_overdue(&self) -> bool {
        self.states == SYN_RECV && self.has_retransmitted
    }

    /// Whether destroying the socket removes it. Before Linux 6.11, one that its process has closed only loses its data
    /// and timers, sends no reset, and then stays forever. Left alone, it times out.
    pub(super) fn can_be_destroyed(&self) -> bool {
        !self.is_orphan || os::kernel_version() >= (6, 11)
    }

    /// Returns the socket's local address. For an IPv4 connection of an IPv6 socket, that is the IPv4 address.
    pub(super) fn local(&self) -> SocketAddr {
        SocketAddr::new(self.address(4), u16::from_be_bytes(self.field(0)))
    }

    pub(super) fn remote(&self) -> SocketAddr {
        SocketAddr::new(self.address(20), u16::from_be_bytes(self.field(2)))
    }

    fn address(&self, offset: usize) -> IpAddr {
        if i32::from(self.family) == libc::AF_INET {
            IpAddr::from(self.field::<4>(offset))
        } else {
            IpAddr::from(self.field::<16>(offset)).to_canonical()
        }
    }

    /// Returns the interface to which the socket is bound, as every socket with a link-local address is.
    pub(super) fn interface(&self) -> Option<IfIndex> {
        IfIndex::new(u32::from_ne_bytes(self.field(36)))
    }

    fn field<const N: usize>(&self, offset: usize) -> [u8; N] {
        std::array::from_fn(|index| self.id[offset + index])
    }
}

fn address_field(address: IpAddr) -> [u8; 16] {
    match address {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(address) => address.octets(),
    }
}

fn parse_received_segments(reply: &[u8]) -> Option<u32> {
    let info = attribute(reply.get(ATTRIBUTES_IN_REPLY..)?, TCP_INFO)?;
    Some(u32::from_ne_bytes(*info.get(SEGMENTS_IN_TCP_INFO..)?.first_chunk()?))
}

/// Returns the program that selects the sockets on any of `addresses`. The kernel selects a socket if the program jumps
/// exactly to its end, and omits it if the program jumps beyond.
fn local_address_filter(addresses: &[IpAddr]) -> Vec<u8> {
    // The program is built from its end, so that the distance to the end is known.
    let mut program = instruction(JUMP, INSTRUCTION_LEN, (2 * INSTRUCTION_LEN).into());
    for &address in addresses {
        let operand = host_condition(address);
        let length = INSTRUCTION_LEN + operand.len() as u8;
        let compare = instruction(IS_LOCAL_ADDRESS, length, (length + INSTRUCTION_LEN).into());
        let select = instruction(JUMP, INSTRUCTION_LEN, u16::from(INSTRUCTION_LEN) + program.len() as u16);
        program = [compare, operand, select, program].concat();
    }
    program
}

fn instruction(code: u8, on_success: u8, on_failure: u16) -> Vec<u8> {
    [[code, on_success], on_failure.to_ne_bytes()].concat()
}

/// Encodes a `struct inet_diag_hostcond`. An IPv4 address also matches the IPv4 connections of IPv6 sockets.
fn host_condition(address: IpAddr) -> Vec<u8> {
    const ANY_PORT: i32 = -1;

    let (family, octets) = match address {
        IpAddr::V4(address) => (libc::AF_INET, address.octets().to_vec()),
        IpAddr::V6(address) => (libc::AF_INET6, address.octets().to_vec()),
    };
    let prefix_length = 8 * octets.len() as u8;
    [&[family as u8, prefix_length, 0, 0], &ANY_PORT.to_ne_bytes(), &octets[..]].concat()
}

impl NetlinkSerializable for DiagMessage {
    fn message_type(&self) -> u16 {
        self.message_type
    }

    fn buffer_len(&self) -> usize {
        ID_IN_REQUEST + ID_LEN + self.attributes.len()
    }

    fn serialize(&self, buffer: &mut [u8]) {
        buffer[..4].copy_from_slice(&[self.family, libc::IPPROTO_TCP as u8, self.extensions, 0]);
        buffer[4..ID_IN_REQUEST].copy_from_slice(&self.states.to_ne_bytes());
        buffer[ID_IN_REQUEST..][..ID_LEN].copy_from_slice(&self.id);
        buffer[ID_IN_REQUEST + ID_LEN..][..self.attributes.len()].copy_from_slice(&self.attributes);
    }
}

impl NetlinkDeserializable for DiagMessage {
    type Error = Infallible;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, Infallible> {
        let id = payload.get(ID_IN_REPLY..).and_then(<[u8]>::first_chunk).copied();
        let family = payload.first().copied().unwrap_or_default();
        let states = payload.get(1).and_then(|state| 1_u32.checked_shl((*state).into())).unwrap_or_default();
        let is_orphan = payload.get(INODE_IN_REPLY..).and_then(<[u8]>::first_chunk) == Some(&[0; 4]);
        Ok(Self {
            message_type: header.message_type,
            family,
            states,
            is_orphan,
            has_retransmitted: payload.get(RETRANSMISSIONS_IN_REPLY).is_some_and(|count| *count > 0),
            id: id.unwrap_or([0; ID_LEN]),
            extensions: 0,
            received_segments: parse_received_segments(payload),
            attributes: Vec::new(),
        })
    }
}

impl Message for DiagMessage {
    const PROTOCOL: isize = NETLINK_SOCK_DIAG;
}
