//! Resets this host's TCP connections on given addresses with `SOCK_DESTROY`, a few at a time.

use std::io;
use std::net::{IpAddr, SocketAddr};

use netlink_packet_core::{NLM_F_DUMP, NetlinkPayload};
use nix::errno::Errno;
use rustc_hash::FxHashSet;
use vrrpd_host::netlink::RequestSocket;
use vrrpd_model::units::{Family, IfIndex};

use super::netlink::{NetlinkError, Requests};
use super::sock_diag::DiagMessage;

/// Number of connections that one step resets. Each sends a packet and wakes the socket's process.
const RESETS_PER_STEP: usize = 50;

/// Why TCP connections cannot be reset.
#[derive(Debug, thiserror::Error)]
pub enum TcpResetError {
    #[error("the kernel lacks CONFIG_INET_DIAG_DESTROY or the tcp_diag module")]
    Unsupported,
    #[error("cannot list sockets: {0}")]
    List(#[from] io::Error),
    #[error("cannot destroy a socket: {0}")]
    Destroy(#[source] NetlinkError),
}

/// One scan of the host's TCP sockets, which resets the connections on some local addresses. Listening sockets are
/// not affected.
pub struct TcpReset {
    addresses: FxHashSet<LocalAddress>,
    /// The ports of those addresses whose connections stay.
    excepted: FxHashSet<SocketAddr>,
    /// The address families whose sockets have yet to be listed. The last one comes first.
    families: Vec<Family>,
    /// Whether the list for that family has been requested.
    is_listing: bool,
    list: RequestSocket<DiagMessage>,
    destroy: Requests<DiagMessage>,
    /// The listed sockets that have yet to be destroyed.
    found: Vec<DiagMessage>,
}

/// A local address, with its interface if the address is link-local and other interfaces may have it too.
#[derive(PartialEq, Eq, Hash)]
struct LocalAddress(IpAddr, Option<IfIndex>);

impl LocalAddress {
    fn new(address: IpAddr, interface: Option<IfIndex>) -> Self {
        let is_link_local = matches!(address, IpAddr::V6(address) if address.is_unicast_link_local());
        Self(address, interface.filter(|_| is_link_local))
    }
}

impl TcpReset {
    /// Checks that the kernel can destroy TCP sockets, without destroying any.
    pub fn check_support() -> Result<(), TcpResetError> {
        // No socket has port 0.
        let request = DiagMessage::list(Family::V4).into_destroy();
        was_destroyed(Requests::new()?.perform_one(request, 0))?;
        // A kernel without `tcp_diag` replies as if the socket did not exist, and fails only when it lists sockets.
        match RequestSocket::open()?.dump(&DiagMessage::list_none()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(TcpResetError::Unsupported),
            listed => Ok(listed.map(drop)?),
        }
    }

    /// Prepares a pass for `addresses`, which must stay assigned until it is finished: the kernel sends no reset from an
    /// address that the host does not have.
    pub fn new(addresses: &[(IfIndex, IpAddr)]) -> Result<Self, TcpResetError> {
        let local = |&(interface, address)| LocalAddress::new(address, Some(interface));
        let addresses: FxHashSet<_> = addresses.iter().map(local).collect();
        // IPv6 sockets accept IPv4 connections too.
        let mut families = vec![Family::V6];
        families.extend(addresses.iter().any(|local| local.0.is_ipv4()).then_some(Family::V4));
        let (list, destroy) = (RequestSocket::open()?, Requests::new()?);
        Ok(Self {
            addresses,
            excepted: FxHashSet::default(),
            families,
            is_listing: false,
            list,
            destroy,
            found: Vec::new(),
        })
    }

    /// Leaves the connections of these local addresses and ports alone.
    pub fn except(self, ports: Vec<SocketAddr>) -> Self {
        Self { excepted: ports.into_iter().collect(), ..self }
    }

    pub fn is_finished(&self) -> bool {
        self.families.is_empty() && self.found.is_empty()
    }

    /// Lists or resets the next few connections, and returns the local address of each one that it has reset.
    pub fn step(&mut self) -> Result<Vec<IpAddr>, TcpResetError> {
        if self.found.is_empty() {
            self.read_list()?;
        }
        let batch = self.found.split_off(self.found.len().saturating_sub(RESETS_PER_STEP));
        let addresses: Vec<IpAddr> = batch.iter().map(|socket| socket.local().ip()).collect();
        let results = self.destroy.perform(batch.into_iter().map(DiagMessage::into_destroy), 0);

        let mut reset = Vec::new();
        for (address, result) in addresses.into_iter().zip(results) {
            if was_destroyed(result)? {
                reset.push(address);
            }
        }
        Ok(reset)
    }

    /// Reads one datagram of the list. The kernel has then prepared the next, so destroying these sockets does not make it
    /// skip others.
    fn read_list(&mut self) -> io::Result<()> {
        let Some(family) = self.families.last() else { return Ok(()) };
        if !self.is_listing {
            self.list.append(DiagMessage::list(*family), NLM_F_DUMP);
            self.list.send()?;
            self.is_listing = true;
        }
        for message in self.list.receive()? {
            match message.payload {
                NetlinkPayload::InnerMessage(socket) => {
                    let local = LocalAddress::new(socket.local().ip(), socket.interface());
                    let is_selected =
                        self.addresses.contains(&local) && !self.excepted.contains(&socket.local());
                    if is_selected && socket.can_be_destroyed() {
                        self.found.push(socket);
                    }
                }
                NetlinkPayload::Error(error) => return Err(error.to_io()),
                NetlinkPayload::Done(done) if done.code < 0 => {
                    return Err(io::Error::from_raw_os_error(-done.code));
                }
                NetlinkPayload::Done(_) => {
                    self.families.pop();
                    self.is_listing = false;
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Interprets the reply to `SOCK_DESTROY`. Returns false if the connection had already closed.
fn was_destroyed(result: Result<(), NetlinkError>) -> Result<bool, TcpResetError> {
    match result {
        Ok(()) => Ok(true),
        Err(error) if error.is(Errno::ENOENT) || error.is(Errno::ESTALE) => Ok(false),
        Err(error) if error.is(Errno::EOPNOTSUPP) => Err(TcpResetError::Unsupported),
        Err(error) => Err(TcpResetError::Destroy(error)),
    }
}
