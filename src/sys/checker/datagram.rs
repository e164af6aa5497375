//! One datagram to a real server, and what comes back.

use std::io;
use std::net::IpAddr;
use std::os::fd::AsRawFd;

use nix::sys::socket::sockopt::{Ipv4RecvErr, Ipv6RecvErr};
use nix::sys::socket::{MsgFlags, recv, setsockopt};
use socket2::{Protocol, Type};
use tokio::io::Interest;
use tokio::net::UdpSocket;
use vrrpd_proto::balancer::Target;

use super::deadline::Deadline;
use super::fault::{Fault, unreachable, words_of};
use super::socket::{open, peer};

/// The largest UDP payload, rounded up.
const MAX_DATAGRAM: usize = 64 * 1024;

/// A socket for datagrams to and from the target alone, which hears when the network cannot deliver them.
pub(super) fn socket(target: &Target, kind: Type, protocol: Protocol) -> Result<UdpSocket, Fault> {
    let socket = open(target, kind, Some(protocol))?;
    let hears = match target.address {
        IpAddr::V4(_) => setsockopt(&socket, Ipv4RecvErr, &true),
        IpAddr::V6(_) => setsockopt(&socket, Ipv6RecvErr, &true),
    };
    hears.map_err(|error| Fault::host("cannot hear of errors", &error.into()))?;
    socket.connect(&peer(target).into()).map_err(|error| unreachable(&error))?;
    UdpSocket::from_std(socket.into()).map_err(|error| Fault::host("cannot wait", &error))
}

/// Sends `question` and hands every datagram that comes to `judge`, until one is an answer. `None` when there is none
/// in time.
pub(super) async fn ask(
    socket: &UdpSocket,
    question: &[u8],
    deadline: Deadline,
    mut judge: impl FnMut(&[u8]) -> Option<Result<(), Fault>>,
) -> Option<Result<(), Fault>> {
    let asked = async {
        socket.send(question).await.map_err(|error| unreachable(&error))?;
        loop {
            // Whatever the error is, the network sent it.
            let answer = receive(socket).await.map_err(|error| Fault::Server(words_of(&error)))?;
            if let Some(verdict) = judge(&answer) {
                return verdict;
            }
        }
    };
    deadline.keep(asked).await
}

/// An error of the network makes a socket ready for neither reading nor writing.
async fn receive(socket: &UdpSocket) -> io::Result<Vec<u8>> {
    let ready = Interest::READABLE.add(Interest::ERROR);
    let read = || {
        // On the stack, so that thousands of waiting checks do not hold a buffer each.
        let mut buffer = [0; MAX_DATAGRAM];
        let length = recv(socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT)?;
        Ok(buffer.get(..length).unwrap_or_default().to_vec())
    };
    socket.async_io(ready, read).await
}
