//! Two simulated nodes with `drain_connections`, and the connections of a client.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand};
use vrrpd_proto::vrrp::{self, NoticeKind};
use vrrpd_simulate::lan::SegmentOutcome::{Delivered, Reset};
use vrrpd_simulate::lan::{Connection, Lan, SegmentOutcome};

use super::super::client::site::Site;
use super::super::conf::{ms, secs};
use super::super::models::{address, model};
use super::hiccup::Hiccup;
use super::history::{History, start_site};

pub(crate) const KEYWORD: &str = "drain_connections 30";
/// The time between two segments of a connection.
pub(crate) const STEP: Duration = ms(5);
/// A weight that takes node 0 below node 1.
pub(crate) const WEIGHT: i32 = -100;

/// Something that happens to a pair.
pub(crate) type Event = fn(&mut Pair);

/// Returns a pair with the keyword, the further `lines`, and `advert_int 0.1`.
pub(crate) fn fast(lines: &[&'static str]) -> Site {
    Site { interval: ms(100), lines: [&[KEYWORD], lines].concat(), ..Site::pair() }
}

pub(crate) fn slow(lines: &[&'static str]) -> Site {
    Site { interval: secs(1), ..fast(lines) }
}

pub(crate) fn without_keyword(site: &Site) -> Site {
    let mut site = site.clone();
    site.lines.retain(|line| *line != KEYWORD);
    site
}

/// Two nodes, of which node 0 is MASTER at first.
pub(crate) struct Pair {
    pub(crate) lan: Lan<History>,
    pub(crate) site: Site,
    /// A connection that node 0 has accepted before anything has happened.
    pub(crate) old: Connection,
    /// The connections that must not be reset while time passes.
    pub(crate) watched: Vec<Connection>,
    /// Describes the case in a failure message.
    pub(crate) case: String,
}

impl Pair {
    pub(crate) fn start(site: &Site) -> Self {
        Self::with_configurations(site, &[0, 1].map(|node| site.configuration(node, false)))
    }

    pub(crate) fn with_configurations(site: &Site, configurations: &[String]) -> Self {
        let mut lan = start_site(1, site, configurations);
        let old = lan.connect(address(51)).unwrap();
        assert_eq!(old.host(), 0);
        Self { lan, site: site.clone(), old, watched: Vec::new(), case: format!("{site:?}") }
    }

    pub(crate) fn describe(mut self, case: impl std::fmt::Debug) -> Self {
        self.case += &format!(", {case:?}");
        self
    }

    pub(crate) fn watch_old(mut self) -> Self {
        self.watched.push(self.old);
        self
    }

    #[track_caller]
    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = self.lan.now() + time;
        while self.lan.now() < end {
            self.lan.run_for(STEP);
            for connection in &self.watched {
                assert_ne!(self.lan.segment_outcome(*connection), Reset, "{connection:?}: {}", self.case);
            }
        }
    }

    /// Returns how long it takes until the condition holds.
    #[track_caller]
    pub(crate) fn run_until(&mut self, condition: impl Fn(&Self) -> bool) -> Duration {
        let began = self.lan.now();
        while !condition(self) {
            assert!(self.lan.now().since(began) < secs(40), "the condition never holds: {}", self.case);
            self.run_for(STEP);
        }
        self.lan.now().since(began)
    }

    #[track_caller]
    pub(crate) fn run_until_released(&mut self) {
        self.run_until(|pair| !pair.holds_vip(0));
    }

    #[track_caller]
    pub(crate) fn run_until_taken_over(&mut self) {
        self.run_until(|pair| pair.holds_vip(1));
        self.run_for(STEP);
    }

    /// Returns how long it takes until a segment of the old connection gets a reset.
    #[track_caller]
    pub(crate) fn time_to_reset(&mut self) -> Duration {
        self.run_until(|pair| pair.lan.segment_outcome(pair.old) == Reset)
    }

    /// Returns how long it takes until node 0 resets the old connection by itself.
    #[track_caller]
    pub(crate) fn time_to_own_reset(&mut self) -> Duration {
        self.run_until(|pair| pair.lan.reply_outcome(pair.old) == Reset)
    }

    /// Lets node 0 have a hiccup.
    #[track_caller]
    pub(crate) fn hiccup(&mut self, hiccup: Hiccup, length: Duration) {
        hiccup.begin(&mut self.lan, 0);
        self.run_for(length);
        hiccup.end(&mut self.lan, 0);
    }

    /// Lets node 0 fail, and returns when node 1 has taken over.
    #[track_caller]
    pub(crate) fn fail_over(&mut self, failure: Hiccup) {
        failure.begin(&mut self.lan, 0);
        self.run_until_taken_over();
    }

    /// Opens a connection that `node` must accept, and that must not be reset.
    #[track_caller]
    pub(crate) fn connect_to(&mut self, node: usize) -> Connection {
        let connection = self.lan.connect(address(51));
        assert_eq!(connection.map(Connection::host), Some(node), "{}", self.case);
        self.watched.extend(connection);
        connection.unwrap()
    }

    pub(crate) fn send(&mut self, node: usize, action: OperatorAction) {
        let command = OperatorCommand { id: 1, names: vec!["VI51".to_owned()], action, info: Arc::default() };
        self.lan.send_command(node, command).unwrap();
    }

    pub(crate) fn set_priority(&mut self, node: usize, priority: u8) {
        self.site.priorities[node] = priority;
        self.lan.reload(node, model(&self.site.configuration(node, false))).unwrap();
    }

    pub(crate) fn remove_keyword(&mut self, node: usize) {
        self.lan.reload(node, model(&without_keyword(&self.site).configuration(node, false))).unwrap();
    }

    pub(crate) fn holds_vip(&self, node: usize) -> bool {
        self.lan.hosts()[node].holds_since(address(51)).is_some()
    }

    pub(crate) fn has_drain_state(&self) -> [bool; 2] {
        [0, 1].map(|node| self.lan.hosts()[node].has_drain_state())
    }

    pub(crate) fn hiccups(&self, node: usize) -> Vec<vrrp::Hiccup> {
        let (_, status, _) = self.lan.hosts()[node].engine().unwrap().view().statuses(0, 1).remove(0);
        status.hiccups
    }

    /// Returns when node 0 has run `notify_drain`.
    pub(crate) fn drain_notices(&self) -> Vec<Instant> {
        let notices = self.lan.observer.notices().iter();
        notices.filter(|one| one.node == 0 && one.kind == NoticeKind::Draining).map(|one| one.at).collect()
    }

    #[track_caller]
    pub(crate) fn assert_old_is(&self, outcome: SegmentOutcome) {
        assert_eq!(self.lan.segment_outcome(self.old), outcome, "{}", self.case);
    }

    #[track_caller]
    pub(crate) fn assert_between(&self, time: Duration, shortest: Duration, longest: Duration) {
        assert!((shortest..=longest).contains(&time), "it takes {time:?}: {}", self.case);
    }

    /// Asserts that only `master` holds the VIP, that the watched connections work, and that nothing outlasts them.
    #[track_caller]
    pub(crate) fn assert_survival(&mut self, master: usize) {
        assert!(self.holds_vip(master) && !self.holds_vip(1 - master), "{}", self.case);
        for connection in std::mem::take(&mut self.watched) {
            assert_eq!(self.lan.segment_outcome(connection), Delivered, "{connection:?}: {}", self.case);
            self.lan.disconnect(connection);
        }
        // The connections of a long drain are counted every 1.5 s.
        self.run_for(ms(1600));
        assert_eq!(self.has_drain_state(), [false, false], "{}", self.case);
    }
}
