//! Notices that another node has been MASTER beside a unicast master that never left that state.
//!
//! Unicast is typical of clouds, where `notify_master` assigns the VIP through the provider's API. The other node's
//! script has then taken the VIP away, and this node's script does not run again.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::{NotifyScripts, Transport, VrrpInstance};
use vrrpd_model::units::{Instant, MacAddr};

/// How long a brief takeover is reported after the other node was last seen as MASTER.
const REPORT_TIME: Duration = Duration::from_secs(15 * 60);
/// How long a master that has lost may need to yield, in addition to two advert intervals for a lost advert.
const YIELD_TIME: Duration = Duration::from_secs(1);

/// Whether an instance is set up like one whose notify script moves a cloud address. `group` has the scripts of its sync
/// group.
pub(crate) fn may_move_cloud_address(settings: &VrrpInstance, group: Option<&NotifyScripts>) -> bool {
    let has_script = settings.notify.runs_on_master() || group.is_some_and(NotifyScripts::runs_on_master);
    has_script && matches!(settings.transport, Transport::Unicast(_))
}

/// The other master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rival {
    Router(IpAddr),
    /// Only ARP or neighbor discovery has shown it.
    Host(MacAddr),
}

impl fmt::Display for Rival {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Router(address) => address.fmt(f),
            Self::Host(mac) => mac.fmt(f),
        }
    }
}

/// A time in which another node was MASTER too.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BriefTakeover {
    rival: Rival,
    since: Instant,
    last_seen: Instant,
}

impl BriefTakeover {
    pub(crate) fn rival(&self) -> Rival {
        self.rival
    }

    pub(crate) fn since(&self) -> Instant {
        self.since
    }

    pub(crate) fn is_recent(&self, now: Instant) -> bool {
        now < self.last_seen + REPORT_TIME
    }
}

/// The other masters that an instance has seen since its own scripts last ran.
#[derive(Debug, Default)]
pub(super) struct BriefTakeoverWatch {
    last: Option<Box<BriefTakeover>>,
    /// A master that is seen before this time has run its scripts before this node did.
    covered_until: Instant,
}

impl BriefTakeoverWatch {
    pub(super) fn last(&self) -> Option<&BriefTakeover> {
        self.last.as_deref()
    }

    /// Records that this node runs the scripts of a new state, or `notify_master_rx_lower_pri`.
    pub(super) fn record_script(&mut self, now: Instant, settings: &VrrpInstance) {
        self.last = None;
        self.covered_until = now + settings.advert_interval.duration() * 2 + YIELD_TIME;
    }

    /// Records that a master has received the advert of another one.
    pub(super) fn record_advert(&mut self, now: Instant, settings: &VrrpInstance, sender: IpAddr) {
        if let Transport::Unicast(_) = settings.transport {
            self.record(now, Rival::Router(sender));
        }
    }

    /// Records that a master has received the probe that another vrrpd sends when it has yielded.
    pub(super) fn record_yield(&mut self, now: Instant, settings: &VrrpInstance, sender: MacAddr) {
        let Transport::Unicast(unicast) = &settings.transport else { return };
        let rival = match (&self.last, &unicast.peers[..]) {
            (Some(last), _) if now < last.last_seen + settings.advert_interval.duration() + YIELD_TIME => {
                last.rival
            }
            (_, [only]) => Rival::Router(only.address),
            _ => Rival::Host(sender),
        };
        self.record(now, rival);
    }

    fn record(&mut self, now: Instant, rival: Rival) {
        if now < self.covered_until {
            return;
        }
        match &mut self.last {
            Some(last) if last.is_recent(now) => {
                last.rival = rival;
                last.last_seen = now;
            }
            _ => self.last = Some(Box::new(BriefTakeover { rival, since: now, last_seen: now })),
        }
    }
}
