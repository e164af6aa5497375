//! Opens and closes the UDP sockets that the BFD sessions need.

use std::collections::HashSet;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use tracing::{error, warn};
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::bfd::{Arrival, MULTIHOP_PORT, Packet, SINGLE_HOP_PORT, Scope, Session, Sessions};
use vrrpd_sys::kernel::{BfdEndpoint, BfdReceiver, BfdSender};
use vrrpd_sys::os;

use super::session_store::SocketStore;

/// One send socket per session, and the receive sockets that the sessions share.
pub(super) struct Sockets {
    receivers: Vec<BfdReceiver>,
    senders: Vec<Sender>,
    store: SocketStore,
    /// The supervisor enlarges the buffer of each receive socket that is sent over this socket.
    buffers: OwnedFd,
    /// The current receive sockets are in the socket store, where a standby process would find them.
    is_stored: bool,
    /// A required receive socket could not be opened.
    pub(super) is_receiver_missing: bool,
}

struct Sender {
    config: BfdInstance,
    socket: Option<BfdSender>,
    /// The interface or VRF that the socket is bound to.
    device: Option<IfIndex>,
    port: u16,
    /// Whether the ongoing failure to send BFD packets has been logged already.
    is_error_logged: bool,
}

impl Sockets {
    /// Starts with the receive sockets that the previous BFD process left in `store`.
    pub(super) fn new(store: SocketStore, buffers: OwnedFd) -> Self {
        let receivers =
            store.take().into_iter().filter_map(|socket| BfdReceiver::adopt(socket).ok()).collect();
        Self { receivers, senders: Vec::new(), store, buffers, is_stored: false, is_receiver_missing: false }
    }

    /// Prepares the send state of each BFD session, reusing sockets where possible. `port` returns the
    /// preferred source port for a new socket.
    pub(super) fn arrange(&mut self, sessions: &[Session], port: impl Fn(&Session) -> u16) {
        let mut old = std::mem::take(&mut self.senders);
        for session in sessions {
            let config = session.config().clone();
            self.senders.push(match old.iter().position(|sender| sender.is_for(&config)) {
                Some(index) => Sender { config, ..old.swap_remove(index) },
                None => {
                    Sender { config, socket: None, device: None, port: port(session), is_error_logged: false }
                }
            });
        }
    }

    /// Opens the receive sockets that the BFD sessions need, and closes the others.
    pub(super) fn listen(&mut self, sessions: &Sessions) {
        let all = sessions.all().iter().enumerate();
        let needed: HashSet<BfdEndpoint> = all
            .filter_map(|(index, session)| Some(endpoint(session.config(), sessions.scope(index)?)))
            .collect();
        let before = self.receivers.len();
        self.receivers.retain(|receiver| needed.contains(&receiver.endpoint()));
        // Inherited sockets were taken out of the store and must be put back.
        let mut changed = self.receivers.len() != before || !self.is_stored;
        let was_missing = std::mem::take(&mut self.is_receiver_missing);
        for endpoint in needed {
            if self.receivers.iter().any(|receiver| receiver.endpoint() == endpoint) {
                continue;
            }
            match BfdReceiver::open(endpoint, &self.receivers) {
                Ok(receiver) => {
                    // On failure the socket still works, with a smaller buffer.
                    drop(os::send_descriptors(&self.buffers, &[receiver.as_fd()]));
                    self.receivers.push(receiver);
                    changed = true;
                }
                Err(error) => {
                    self.is_receiver_missing = true;
                    if !was_missing {
                        let BfdEndpoint { port, family, .. } = endpoint;
                        error!(
                            "cannot receive BFD packets on UDP port {port} ({family:?}): {error}; retrying"
                        );
                    }
                }
            }
        }
        if changed {
            let replaced = self.store.replace(self.receivers.iter().map(AsFd::as_fd));
            self.is_stored = replaced.is_ok();
            if let Err(error) = replaced {
                warn!(
                    "cannot save the BFD sockets for the standby process, so a crash of the BFD process loses packets: {error}"
                );
            }
        }
    }

    /// The receive sockets to poll.
    pub(super) fn receivers(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        self.receivers.iter().map(AsFd::as_fd)
    }

    /// Passes at most `max` packets from the `nth` receive socket to `f`. Returns whether more may be
    /// waiting.
    pub(super) fn receive(&mut self, nth: usize, max: usize, mut f: impl FnMut(&Arrival, &[u8])) -> bool {
        let Some(receiver) = self.receivers.get_mut(nth) else { return false };
        for _ in 0..max {
            let Some((arrival, bytes)) = receiver.receive() else { return false };
            f(&arrival, bytes);
        }
        true
    }

    /// Sends a packet for the BFD session at `index`, through the interface or VRF in `scope`.
    pub(super) fn send(&mut self, index: usize, scope: Scope, packet: &Packet) {
        let sender = &mut self.senders[index];
        let result = sender.send(scope.interface.or(scope.vrf), packet);
        let was_logged = std::mem::replace(&mut sender.is_error_logged, result.is_err());
        if !was_logged && let Err(error) = result {
            warn!("({}) cannot send a BFD packet: {error}", sender.config.name);
        }
    }

    /// The UDP source port of the session at `index`.
    pub(super) fn port(&self, index: usize) -> u16 {
        self.senders[index].port
    }
}

impl Sender {
    /// Whether this sender can be reused for the session configuration `config`.
    fn is_for(&self, config: &BfdInstance) -> bool {
        let socket_options =
            |config: &BfdInstance| (config.neighbor, config.source, config.multihop, config.ttl);
        self.config.name == config.name && socket_options(&self.config) == socket_options(config)
    }

    fn send(&mut self, device: Option<IfIndex>, packet: &Packet) -> std::io::Result<()> {
        if self.device != device {
            self.device = device;
            self.socket = None;
        }
        let socket = match &self.socket {
            Some(socket) => socket,
            None => {
                let socket = BfdSender::open(&self.config, device, self.port)?;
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
