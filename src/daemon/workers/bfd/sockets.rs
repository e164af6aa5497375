//! The sockets of the sessions: which are needed, and which are there.

use std::collections::HashSet;
use std::os::fd::{AsFd, BorrowedFd};

use tracing::{error, warn};
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::bfd::{Arrival, MULTIHOP_PORT, Packet, SINGLE_HOP_PORT, Scope, Session, Sessions};
use vrrpd_sys::kernel::{BfdEndpoint, BfdReceiver, BfdSender};

use super::keepsakes::Deposit;

/// One for each session, and those on which all are heard.
pub(super) struct Sockets {
    receivers: Vec<BfdReceiver>,
    senders: Vec<Sender>,
    deposit: Deposit,
    /// A successor would find them there.
    is_deposited: bool,
    /// One that is needed is not there.
    pub(super) is_deaf: bool,
}

struct Sender {
    of: BfdInstance,
    socket: Option<BfdSender>,
    /// The interface or VRF that the socket is bound to.
    device: Option<IfIndex>,
    port: u16,
    /// The log has why nothing leaves.
    is_known: bool,
}

impl Sockets {
    /// With those that a predecessor has left.
    pub(super) fn new(deposit: Deposit) -> Self {
        let receivers =
            deposit.take().into_iter().filter_map(|socket| BfdReceiver::left(socket).ok()).collect();
        Self { receivers, senders: Vec::new(), deposit, is_deposited: false, is_deaf: false }
    }

    /// Prepares a sender for each session. `port` returns the preferred source port of a new sender.
    pub(super) fn arrange(&mut self, sessions: &[Session], port: impl Fn(&Session) -> u16) {
        let mut known = std::mem::take(&mut self.senders);
        for session in sessions {
            let block = session.config();
            let same = known.iter().position(|sender| sender.is_for(block));
            self.senders.push(match same {
                Some(place) => Sender { of: block.clone(), ..known.swap_remove(place) },
                None => Sender {
                    of: block.clone(),
                    socket: None,
                    device: None,
                    port: port(session),
                    is_known: false,
                },
            });
        }
    }

    /// Opens the receivers that the sessions need, and closes the others.
    pub(super) fn listen(&mut self, sessions: &Sessions) {
        let all = sessions.all().iter().enumerate();
        let needed: HashSet<BfdEndpoint> = all
            .filter_map(|(index, session)| Some(endpoint(session.config(), sessions.scope(index)?)))
            .collect();
        let before = self.receivers.len();
        self.receivers.retain(|receiver| needed.contains(&receiver.endpoint()));
        // Those of a predecessor were taken out.
        let mut changed = self.receivers.len() != before || !self.is_deposited;
        let was_deaf = std::mem::take(&mut self.is_deaf);
        for endpoint in needed {
            if self.receivers.iter().any(|receiver| receiver.endpoint() == endpoint) {
                continue;
            }
            match BfdReceiver::open(endpoint, &self.receivers) {
                Ok(receiver) => {
                    self.receivers.push(receiver);
                    changed = true;
                }
                Err(error) => {
                    self.is_deaf = true;
                    if !was_deaf {
                        let BfdEndpoint { port, family, .. } = endpoint;
                        error!(
                            "cannot receive BFD packets on UDP port {port} ({family:?}): {error}; retrying"
                        );
                    }
                }
            }
        }
        if changed {
            let replaced = self.deposit.replace(self.receivers.iter().map(AsFd::as_fd));
            self.is_deposited = replaced.is_ok();
            if let Err(error) = replaced {
                warn!("packets are lost when this process ends unexpectedly: {error}");
            }
        }
    }

    /// Those that are to be watched.
    pub(super) fn receivers(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        self.receivers.iter().map(AsFd::as_fd)
    }

    /// Hands on what has come in at this one, at most `most` packets; answers whether there may be more.
    pub(super) fn receive(
        &mut self,
        nth: usize,
        most: usize,
        mut hand_on: impl FnMut(&Arrival, &[u8]),
    ) -> bool {
        let Some(receiver) = self.receivers.get_mut(nth) else { return false };
        for _ in 0..most {
            let Some((arrival, bytes)) = receiver.receive() else { return false };
            hand_on(&arrival, bytes);
        }
        true
    }

    /// Sends a packet of the session at `place` within `scope`.
    pub(super) fn send(&mut self, place: usize, scope: Scope, packet: &Packet) {
        let sender = &mut self.senders[place];
        if let Err(error) = sender.send(scope.interface.or(scope.vrf), packet) {
            if !std::mem::replace(&mut sender.is_known, true) {
                warn!("({}) cannot send: {error}", sender.of.name);
            }
        } else {
            sender.is_known = false;
        }
    }

    /// Where packets of the session at this place come from.
    pub(super) fn port(&self, place: usize) -> u16 {
        self.senders[place].port
    }
}

impl Sender {
    /// Whether packets of that block can leave here.
    fn is_for(&self, block: &BfdInstance) -> bool {
        let about = |block: &BfdInstance| (block.neighbor, block.source, block.multihop, block.ttl);
        self.of.name == block.name && about(&self.of) == about(block)
    }

    fn send(&mut self, device: Option<IfIndex>, packet: &Packet) -> std::io::Result<()> {
        if self.device != device {
            self.device = device;
            self.socket = None;
        }
        let socket = match &self.socket {
            Some(socket) => socket,
            None => {
                let socket = BfdSender::open(&self.of, device, self.port)?;
                self.port = socket.port();
                self.socket.insert(socket)
            }
        };
        socket.send(&packet.encode())
    }
}

fn endpoint(session: &BfdInstance, scope: Scope) -> BfdEndpoint {
    let port = if session.multihop { MULTIHOP_PORT } else { SINGLE_HOP_PORT };
    BfdEndpoint { port, family: Family::of(session.neighbor), vrf: scope.vrf }
}
