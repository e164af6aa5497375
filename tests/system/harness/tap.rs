//! Captures the Ethernet frames on a test bridge, so that a test can inspect them while it runs.

use std::cell::RefCell;
use std::io::IoSliceMut;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, ControlMessageOwned, MsgFlags, SockFlag, SockProtocol, SockType, bind, recvmsg,
    setsockopt, socket, sockopt,
};

use crate::harness::lab::Lab;
use crate::harness::wire::link_address;

/// Size of the packet socket's receive buffer. Frames stay there until a test reads them, and the default
/// size holds only about 200.
const RECEIVE_BUFFER: usize = 8 << 20;

/// A packet socket that records every frame that the bridge receives or sends.
pub(crate) struct Tap {
    socket: OwnedFd,
    frames: RefCell<Vec<Frame>>,
}

/// A captured frame with its kernel timestamp, since the Unix epoch.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub(crate) at: Duration,
    pub(crate) bytes: Vec<u8>,
}

impl Tap {
    pub(crate) fn new(lab: &Lab) -> Self {
        Self::on(lab, "br0")
    }

    pub(crate) fn on(lab: &Lab, bridge: &str) -> Self {
        // Without promiscuous mode, the bridge device would see only frames addressed to itself.
        lab.bridge.ip(&format!("link set {bridge} promisc on"));
        let socket = lab.bridge.inside(|| {
            let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
            let socket = socket(AddressFamily::Packet, SockType::Raw, flags, SockProtocol::EthAll).unwrap();
            setsockopt(&socket, sockopt::ReceiveTimestampns, &true).unwrap();
            setsockopt(&socket, sockopt::RcvBufForce, &RECEIVE_BUFFER).unwrap();
            bind(socket.as_raw_fd(), &link_address(bridge)).unwrap();
            socket
        });
        let tap = Self { socket, frames: RefCell::default() };
        // Until it was bound, the socket also received a copy of each frame from every bridge port.
        tap.read();
        tap.frames.borrow_mut().clear();
        tap
    }

    /// Returns the IPv4 frames captured so far, in order.
    pub(crate) fn frames(&self) -> Vec<Vec<u8>> {
        let is_ipv4 = |frame: &Frame| frame.bytes.len() > 42 && frame.bytes[12..14] == [8, 0];
        self.filter(is_ipv4).into_iter().map(|frame| frame.bytes).collect()
    }

    /// Returns the frames captured so far that `wanted` accepts, in order.
    pub(crate) fn filter(&self, wanted: impl Fn(&Frame) -> bool) -> Vec<Frame> {
        self.read();
        self.frames.borrow().iter().filter(|frame| wanted(frame)).cloned().collect()
    }

    fn read(&self) {
        let (mut buffer, mut control) = ([0; 2048], nix::cmsg_space!(nix::sys::time::TimeSpec));
        loop {
            let mut parts = [IoSliceMut::new(&mut buffer)];
            let fd = self.socket.as_raw_fd();
            let (len, at) = match recvmsg::<()>(fd, &mut parts, Some(&mut control), MsgFlags::empty()) {
                Ok(message) => (message.bytes, message.cmsgs().unwrap().find_map(time)),
                Err(Errno::EINTR) => continue,
                Err(Errno::EAGAIN) => return,
                Err(error) => panic!("tap: {error}"),
            };
            let at = at.expect("the kernel provides a timestamp");
            self.frames.borrow_mut().push(Frame { at, bytes: buffer[..len].to_vec() });
        }
    }
}

fn time(message: ControlMessageOwned) -> Option<Duration> {
    match message {
        ControlMessageOwned::ScmTimestampns(time) => Some(time.into()),
        _ => None,
    }
}
