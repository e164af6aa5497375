//! The system calls of the kernel modules that no crate wraps. All their `unsafe` code is in this file.

#![allow(unsafe_code)]

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use nix::errno::Errno;
use nix::net::if_::InterfaceFlags;
use nix::sys::epoll::Epoll;
use nix::sys::inotify::Inotify;
use nix::sys::socket::{setsockopt, sockopt};
use nix::sys::timerfd::TimerFd;
use socket2::{SockAddr, SockAddrStorage, Socket};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use vrrpd_model::units::{Family, IfIndex, IfName, MacAddr};

/// A type that owns one file descriptor, which stays open and unchanged until the value is dropped.
///
/// # Safety
/// `descriptor` returns an open descriptor, the same at every call, which nothing closes while `self` exists.
pub(super) unsafe trait Owner {
    fn descriptor(&self) -> RawFd;
}

// SAFETY: an `OwnedFd` is open until it is dropped and has no way to be changed through `&self`.
unsafe impl Owner for OwnedFd {
    fn descriptor(&self) -> RawFd {
        self.as_raw_fd()
    }
}

// SAFETY: holds one private `OwnedFd`, which `as_fd` returns.
unsafe impl Owner for TimerFd {
    fn descriptor(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}

// SAFETY: holds one `OwnedFd`; it is public, but `Watched` lends out shared references only.
unsafe impl Owner for Epoll {
    fn descriptor(&self) -> RawFd {
        self.0.as_raw_fd()
    }
}

// SAFETY: `Inotify` holds one private `OwnedFd`, which `as_fd` returns, and this reference keeps it alive.
unsafe impl Owner for Arc<Inotify> {
    fn descriptor(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}

/// Adapts an [`Owner`] to the `AsRawFd` that tokio requires.
struct Registered<T>(T);

impl<T: Owner> AsRawFd for Registered<T> {
    fn as_raw_fd(&self) -> RawFd {
        self.0.descriptor()
    }
}

/// A descriptor whose readability can be awaited.
///
/// Readiness is edge-triggered: after [`Self::readable`] read until nothing is left, then call [`Self::drained`].
pub(super) struct Watched<T: Owner>(AsyncFd<Registered<T>>);

impl<T: Owner> Watched<T> {
    /// Registers the descriptor with this thread's tokio runtime.
    ///
    /// # Panics
    /// Outside a tokio runtime with I/O enabled, which is a programming error.
    pub(super) fn new(owner: T) -> io::Result<Self> {
        // SAFETY: `Owner` promises an open, unchanging descriptor for as long as `owner` exists, and the `AsyncFd`
        // owns it.
        let registered = unsafe { AsyncFd::register_with_interest(Registered(owner), Interest::READABLE) };
        Ok(Self(registered?))
    }

    pub(super) fn get(&self) -> &T {
        &self.0.get_ref().0
    }

    /// Waits until there may be something to read. Cancel-safe.
    pub(super) async fn readable(&self) -> io::Result<()> {
        self.0.readable().await?.retain_ready();
        Ok(())
    }

    /// Polls for readability. Cheaper than [`Self::readable`], but wakes only the last task that called it.
    pub(super) fn poll_readable(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.poll_read_ready(context).map_ok(|mut guard| guard.retain_ready())
    }

    /// Clears the readiness after a read returned EAGAIN, so that [`Self::readable`] waits for new data.
    pub(super) fn drained(&self) {
        // Only the side effect of clearing the readiness matters.
        let _ = self.0.try_io(Interest::READABLE, |_| Err::<(), _>(io::ErrorKind::WouldBlock.into()));
    }
}

/// Wraps a duplicate of a timerfd descriptor. If it refers to anything else, setting the timer fails.
pub(super) fn timer_of(descriptor: OwnedFd) -> TimerFd {
    // SAFETY: the descriptor is open and owned. If it is not a timer, the kernel rejects operations on it.
    unsafe { TimerFd::from_owned_fd(descriptor) }
}

/// The `sockaddr_ll` for sending a complete Ethernet frame through `interface`.
pub(super) fn packet_address(interface: IfIndex, ether_type: u16, destination: MacAddr) -> SockAddr {
    link_address(Some(interface), ether_type, destination)
}

/// Returns the EtherType of the IP packets of `family`.
pub(super) fn ether_type(family: Family) -> u16 {
    match family {
        Family::V4 => libc::ETH_P_IP as u16,
        Family::V6 => libc::ETH_P_IPV6 as u16,
    }
}

/// Sets the size of a receive buffer. Without CAP_NET_ADMIN in the initial user namespace, `net.core.rmem_max` limits it.
pub(crate) fn enlarge_receive_buffer(socket: &impl AsFd, bytes: usize) -> io::Result<()> {
    if setsockopt(socket, sockopt::RcvBufForce, &bytes).is_err() {
        setsockopt(socket, sockopt::RcvBuf, &bytes)?;
    }
    Ok(())
}

/// The `sockaddr_ll` for receiving frames of all protocols on `interface`, or on all interfaces.
pub(crate) fn capture_address(interface: Option<IfIndex>) -> SockAddr {
    link_address(interface, libc::ETH_P_ALL as u16, MacAddr([0; 6]))
}

fn link_address(interface: Option<IfIndex>, ether_type: u16, destination: MacAddr) -> SockAddr {
    let mut storage = SockAddrStorage::zeroed();
    // SAFETY: the storage is large and aligned enough for every socket address, and `sockaddr_ll` is plain integers,
    // for which all zeros are valid.
    let address = unsafe { storage.view_as::<libc::sockaddr_ll>() };
    address.sll_family = libc::AF_PACKET as libc::sa_family_t;
    address.sll_protocol = ether_type.to_be();
    address.sll_ifindex = i32::try_from(interface.map_or(0, IfIndex::get)).unwrap_or(0);
    address.sll_halen = 6;
    address.sll_addr[..6].copy_from_slice(&destination.0);
    // SAFETY: the storage was just filled as an AF_PACKET address of this length.
    unsafe { SockAddr::new(storage, size_of::<libc::sockaddr_ll>() as libc::socklen_t) }
}

/// Sets the outgoing interface for IPv4 multicast by index, which no crate offers. With `None`, the routing
/// table decides.
pub(crate) fn set_multicast_interface(socket: &Socket, interface: Option<IfIndex>) -> io::Result<()> {
    let any = libc::in_addr { s_addr: 0 };
    let index = i32::try_from(interface.map_or(0, IfIndex::get)).unwrap_or(0);
    let request = libc::ip_mreqn { imr_multiaddr: any, imr_address: any, imr_ifindex: index };
    set_option(socket, libc::IPPROTO_IP, libc::IP_MULTICAST_IF, &request)
}

/// Keeps the kernel from copying outgoing packets to a packet socket (`PACKET_IGNORE_OUTGOING`, Linux 4.20).
pub(super) fn ignore_outgoing(socket: &Socket) -> io::Result<()> {
    set_option(socket, libc::SOL_PACKET, libc::PACKET_IGNORE_OUTGOING, &1_i32)
}

fn set_option<T>(socket: &Socket, level: i32, option: i32, value: &T) -> io::Result<()> {
    let length = size_of::<T>() as libc::socklen_t;
    // SAFETY: the kernel reads `length` bytes from `value`, which outlives the call.
    let set = unsafe {
        libc::setsockopt(socket.as_raw_fd(), level, option, std::ptr::from_ref(value).cast(), length)
    };
    if set == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Reads a socket option into `value`, whose contents some options take as their argument.
pub(crate) fn get_option(socket: &Socket, level: i32, option: i32, value: &mut [u8]) -> io::Result<()> {
    let mut length = libc::socklen_t::try_from(value.len()).map_err(|_| io::ErrorKind::InvalidInput)?;
    // SAFETY: the kernel accesses at most `length` bytes of `value`, which outlives the call.
    let got = unsafe {
        libc::getsockopt(socket.as_raw_fd(), level, option, value.as_mut_ptr().cast(), &raw mut length)
    };
    if got == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// The metadata of a received packet. A field is set only if the corresponding socket option is enabled.
#[derive(Debug, Default)]
pub(crate) struct Message {
    pub(crate) length: usize,
    pub(crate) source: Option<IpAddr>,
    pub(crate) destination: Option<IpAddr>,
    /// Index of the receiving interface, or 0 if it was not reported.
    pub(crate) interface: u32,
    /// TTL or hop limit.
    pub(super) hop_limit: Option<u8>,
    /// The kernel's receive timestamp, in wall-clock time.
    pub(super) timestamp: Option<Duration>,
}

/// Receives a packet without blocking. This runs for every advert, and the generic `recvmsg` wrappers of
/// crates take three times as long.
pub(crate) fn receive(socket: &impl AsRawFd, buffer: &mut [u8]) -> nix::Result<Message> {
    // Large enough for all control messages below, and aligned for `cmsghdr`.
    let mut control = [0_u64; 32];
    // SAFETY: both structs consist of integers, integer arrays and pointers, for which all zeros are valid.
    let (mut from, mut header): (libc::sockaddr_in6, libc::msghdr) = unsafe { std::mem::zeroed() };
    let mut part = libc::iovec { iov_base: buffer.as_mut_ptr().cast(), iov_len: buffer.len() };
    (header.msg_name, header.msg_namelen) = ((&raw mut from).cast(), size_of_val(&from) as libc::socklen_t);
    (header.msg_iov, header.msg_iovlen) = (&raw mut part, 1);
    (header.msg_control, header.msg_controllen) = (control.as_mut_ptr().cast(), size_of_val(&control) as _);
    // SAFETY: `header` points to buffers of the stated lengths, which outlive the call.
    let length = unsafe { libc::recvmsg(socket.as_raw_fd(), &raw mut header, libc::MSG_DONTWAIT) };
    let length = Errno::result(length)?.cast_unsigned();
    let source = match i32::from(from.sin6_family) {
        libc::AF_INET6 => Some(from.sin6_addr.s6_addr.into()),
        // SAFETY: `sockaddr_in` is smaller than `sockaddr_in6`, and any bit pattern is valid for it.
        libc::AF_INET => Some(ipv4(unsafe { (*(&raw const from).cast::<libc::sockaddr_in>()).sin_addr })),
        _ => None,
    };
    let mut message = Message { length, source, ..Message::default() };
    // SAFETY: the kernel has set `msg_controllen` to the length written, and the `CMSG_*` macros stay within
    // it.
    let mut next = unsafe { libc::CMSG_FIRSTHDR(&raw const header) };
    while !next.is_null() {
        // SAFETY: `next` points to a complete header, and each message type is read as its documented payload
        // type.
        unsafe {
            match ((*next).cmsg_level, (*next).cmsg_type) {
                (libc::SOL_SOCKET, libc::SCM_TIMESTAMPNS) => {
                    let at: Option<libc::timespec> = contents(next);
                    message.timestamp =
                        at.map(|at| Duration::new(at.tv_sec.cast_unsigned() as _, at.tv_nsec as _));
                }
                (libc::IPPROTO_IP, libc::IP_PKTINFO) => {
                    if let Some(info) = contents::<libc::in_pktinfo>(next) {
                        message.destination = Some(ipv4(info.ipi_addr));
                        message.interface = info.ipi_ifindex.cast_unsigned();
                    }
                }
                (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO) => {
                    if let Some(info) = contents::<libc::in6_pktinfo>(next) {
                        message.destination = Some(info.ipi6_addr.s6_addr.into());
                        message.interface = info.ipi6_ifindex;
                    }
                }
                (libc::IPPROTO_IP, libc::IP_TTL) | (libc::IPPROTO_IPV6, libc::IPV6_HOPLIMIT) => {
                    message.hop_limit = contents(next).and_then(|left: libc::c_int| u8::try_from(left).ok());
                }
                _ => {}
            }
            next = libc::CMSG_NXTHDR(&raw const header, next);
        }
    }
    Ok(message)
}

fn ipv4(address: libc::in_addr) -> IpAddr {
    address.s_addr.to_ne_bytes().into()
}

/// The payload of a control message; `None` if it was truncated.
///
/// # Safety
/// `message` points to a header followed by as many bytes as it declares, and any bit pattern is valid for
/// `T`.
#[inline]
unsafe fn contents<T: Copy>(message: *const libc::cmsghdr) -> Option<T> {
    // SAFETY: guaranteed by the caller; the read does not require alignment.
    unsafe {
        let is_whole = (*message).cmsg_len >= libc::CMSG_LEN(size_of::<T>() as u32) as _;
        is_whole.then(|| libc::CMSG_DATA(message).cast::<T>().read_unaligned())
    }
}

/// Reads the flags of an interface with `SIOCGIFFLAGS`.
pub(super) fn link_flags(socket: &OwnedFd, name: &IfName) -> io::Result<InterfaceFlags> {
    let mut request = interface_request(name);
    interface_ioctl(socket, libc::SIOCGIFFLAGS, &mut request)?;
    // SAFETY: the kernel has just filled in the flags, and any bit pattern is a valid integer.
    let flags = i32::from(unsafe { request.ifr_ifru.ifru_flags });
    Ok(InterfaceFlags::from_bits_truncate(flags as _))
}

/// Whether the driver reports a carrier (`ETHTOOL_GLINK`).
pub(super) fn ethtool_link(socket: &OwnedFd, name: &IfName) -> io::Result<bool> {
    const GET_LINK: u32 = 0xa;
    Ok(ethtool_value(socket, name, GET_LINK, 0)? != 0)
}

/// Returns the offloads that are on, as `ETH_FLAG_*` bits (`ETHTOOL_GFLAGS`).
pub(super) fn ethtool_flags(socket: &OwnedFd, name: &IfName) -> io::Result<u32> {
    const GET_FLAGS: u32 = 0x25;
    ethtool_value(socket, name, GET_FLAGS, 0)
}

/// Changes the offloads that differ from [`ethtool_flags`] (`ETHTOOL_SFLAGS`).
pub(super) fn set_ethtool_flags(socket: &OwnedFd, name: &IfName, flags: u32) -> io::Result<()> {
    const SET_FLAGS: u32 = 0x26;
    ethtool_value(socket, name, SET_FLAGS, flags).map(drop)
}

/// Returns the name of the interface's driver (`ETHTOOL_GDRVINFO`).
pub(super) fn ethtool_driver(socket: &OwnedFd, name: &IfName) -> io::Result<String> {
    const GET_DRIVER_INFO: u32 = 0x3;
    // `struct ethtool_drvinfo`, which begins with the command and 32 bytes for the name.
    let mut info = [0; 49];
    info[0] = GET_DRIVER_INFO;
    ethtool(socket, name, &mut info)?;
    let bytes = info[1..9].iter().flat_map(|word| word.to_ne_bytes());
    Ok(bytes.take_while(|byte| *byte != 0).map(char::from).collect())
}

/// Runs a command that takes `struct ethtool_value`, and returns its result.
fn ethtool_value(socket: &OwnedFd, name: &IfName, command: u32, argument: u32) -> io::Result<u32> {
    let mut value = [command, argument];
    ethtool(socket, name, &mut value)?;
    Ok(value[1])
}

/// `data` must be the whole structure of the command with which it begins.
fn ethtool(socket: &OwnedFd, name: &IfName, data: &mut [u32]) -> io::Result<()> {
    const SIOCETHTOOL: libc::c_ulong = 0x8946;
    let mut request = interface_request(name);
    request.ifr_ifru.ifru_data = data.as_mut_ptr().cast();
    interface_ioctl(socket, SIOCETHTOOL, &mut request)
}

/// Whether the MII status register of the PHY reports a carrier.
pub(super) fn mii_link(socket: &OwnedFd, name: &IfName) -> io::Result<bool> {
    const GET_PHY: libc::c_ulong = 0x8947;
    const GET_REGISTER: libc::c_ulong = 0x8948;
    const STATUS: u16 = 1;
    const LINK: u16 = 0x4;
    let mut request = interface_request(name);
    interface_ioctl(socket, GET_PHY, &mut request)?;
    let mut link = false;
    // The register latches a link failure until it is read, so only the second read shows the current state.
    for _ in 0..2 {
        // SAFETY: `struct mii_ioctl_data` (PHY, register, value in, value out: 16 bits each) fits in the
        // pointer-aligned union, and any bit pattern is valid for it.
        let data = unsafe { &mut *(&raw mut request.ifr_ifru).cast::<[u16; 4]>() };
        data[1] = STATUS;
        interface_ioctl(socket, GET_REGISTER, &mut request)?;
        // SAFETY: as above.
        let data = unsafe { &*(&raw const request.ifr_ifru).cast::<[u16; 4]>() };
        link = data[3] & LINK != 0;
    }
    Ok(link)
}

fn interface_request(name: &IfName) -> libc::ifreq {
    // SAFETY: plain integers, arrays of them and pointers, for all of which zeros are valid.
    let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
    // A name has at most 15 bytes, so it stays NUL-terminated.
    for (to, from) in request.ifr_name.iter_mut().zip(name.as_str().bytes()) {
        *to = from.cast_signed() as libc::c_char;
    }
    request
}

fn interface_ioctl(socket: &OwnedFd, what: libc::c_ulong, request: &mut libc::ifreq) -> io::Result<()> {
    // SAFETY: every command used here takes an `ifreq`, and the memory that `request` points to outlives the
    // call.
    let result = unsafe { libc::ioctl(socket.as_raw_fd(), what as libc::Ioctl, request) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
