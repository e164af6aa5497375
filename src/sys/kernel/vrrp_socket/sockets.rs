//! The interface through which the VRRP process sends and receives adverts.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};

use vrrpd_model::units::{Instant, Vrid};
use vrrpd_proto::engine::Listen;
use vrrpd_proto::vrrp::Transmission;

use super::receive_set::ReceiveSet;
use super::received::Received;
use super::send_ipv4::SendIpv4;
use super::send_ipv6::SendIpv6;
use super::unwanted::Wanted;

/// All sockets that send and receive adverts.
pub struct VrrpSockets {
    receive: ReceiveSet,
    ipv4: SendIpv4,
    ipv6: Option<SendIpv6>,
}

impl VrrpSockets {
    /// Opens the send sockets. Must be called within the tokio runtime.
    ///
    /// # Errors
    /// The process lacks `CAP_NET_RAW` or is out of file descriptors. A host without IPv6 is not an error.
    pub fn new() -> io::Result<Self> {
        let ipv6 = match SendIpv6::new() {
            Err(error) if error.raw_os_error() == Some(libc::EAFNOSUPPORT) => None,
            other => Some(other?),
        };
        Ok(Self { receive: ReceiveSet::new()?, ipv4: SendIpv4::new()?, ipv6 })
    }

    /// Opens the receive socket for `listen`, unless it is already open.
    ///
    /// # Errors
    /// The interface is gone, the multicast group cannot be joined, or the process is out of file
    /// descriptors.
    pub fn listen(&mut self, listen: &Listen) -> io::Result<()> {
        self.receive.listen(listen)
    }

    /// Sets the buffer size of the receive socket for `listen`, if it is open.
    ///
    /// # Errors
    /// `setsockopt` failed.
    pub fn set_receive_buffer(&self, listen: &Listen, bytes: u32) -> io::Result<()> {
        self.receive.set_buffer(listen, bytes)
    }

    /// Sets the local VRIDs, so that a flood for any other VRID can be filtered. `None` disables filtering,
    /// as during a reload.
    pub fn set_local_vrids(&mut self, vrids: Option<BTreeSet<Vrid>>) {
        self.receive.set_local_vrids(vrids.map(Wanted::of));
    }

    /// Closes the receive socket for `listen`. Its queued packets are lost.
    pub fn unlisten(&mut self, listen: &Listen) {
        self.receive.unlisten(listen);
    }

    /// Sends one advert without blocking.
    ///
    /// # Errors
    /// The kernel's error, including [`io::ErrorKind::WouldBlock`] for a full queue.
    /// [`io::ErrorKind::InvalidInput`] for mixed address families or an oversized advert.
    #[inline]
    pub fn send(&mut self, transmission: &Transmission) -> io::Result<()> {
        match (transmission.source, transmission.destination) {
            (IpAddr::V4(source), IpAddr::V4(destination)) => {
                self.ipv4.send(transmission, source, destination)
            }
            (IpAddr::V6(source), IpAddr::V6(destination)) => match &mut self.ipv6 {
                Some(ipv6) => ipv6.send(transmission, source, destination),
                None => Err(io::Error::from_raw_os_error(libc::EAFNOSUPPORT)),
            },
            _ => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    /// Waits until a packet may be queued. Completes at once until [`Self::try_receive`] has returned `None`. Cancel-safe.
    ///
    /// # Errors
    /// The runtime is shutting down.
    pub fn readable(&self) -> impl Future<Output = io::Result<()>> {
        self.receive.readable()
    }

    /// When [`Self::try_receive`] must be called even without a packet, so that it removes the flood filters.
    pub fn deadline(&self) -> Option<Instant> {
        self.receive.deadline()
    }

    /// Reads the next queued packet without blocking. The sockets are read round-robin.
    ///
    /// `None` means that every packet that arrived before the call has been returned.
    pub fn try_receive(&mut self) -> Option<Received<'_>> {
        self.receive.try_receive()
    }

    /// Takes the next receive socket that was closed because of repeated errors.
    pub fn take_broken(&mut self) -> Option<Listen> {
        self.receive.take_broken()
    }
}

/// A descriptor that is readable while a packet is queued, for waiting without tokio.
impl AsFd for VrrpSockets {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.receive.as_fd()
    }
}
