//! A client that continuously sends ARP requests for the virtual IP (VIP) and records which hosts reply.

use std::io;
use std::mem::take;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use vrrpd_test_support::lan::Host;
use vrrpd_test_support::lan::observer::{NetworkEvent, Observer};

use super::VIP;

/// Interval between two ARP requests.
pub(super) const REQUEST_INTERVAL: Duration = Duration::from_millis(5);

/// The hosts, by host number, that replied to one ARP request.
pub(super) type Replies = Vec<u8>;

/// Sends ARP requests from a background thread until the program exits.
pub(super) struct Client(Arc<Mutex<Vec<Replies>>>);

impl Client {
    pub(super) fn start(host: &Host) -> io::Result<Self> {
        let observer = Observer::new(host)?;
        let history = Arc::new(Mutex::new(Vec::new()));
        let (recorded, request) = (Arc::clone(&history), arp_request(host));
        thread::spawn(move || {
            let mut next = Instant::now();
            loop {
                // A request that cannot be sent counts as unanswered.
                let _unsent = observer.send(&request);
                next += REQUEST_INTERVAL;
                let mut replies = Replies::new();
                while let Some(seen) = observer.next(next) {
                    match seen.event {
                        NetworkEvent::ArpReply { host, address: VIP } if !replies.contains(&host) => {
                            replies.push(host)
                        }
                        _ => {}
                    }
                }
                recorded.lock().unwrap_or_else(PoisonError::into_inner).push(replies);
            }
        });
        Ok(Self(history))
    }

    /// Returns the replies to each request sent since the previous call.
    pub(super) fn take_replies(&self) -> Vec<Replies> {
        take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Builds a broadcast Ethernet frame with an ARP request for the VIP (RFC 826).
fn arp_request(host: &Host) -> Vec<u8> {
    let (mac, own) = (host.mac(), host.address().octets());
    let head = [&[0xff; 6][..], &mac, &[8, 6, 0, 1, 8, 0, 6, 4, 0, 1]].concat();
    [&head[..], &mac, &own, &[0; 6], &VIP.octets()].concat()
}
