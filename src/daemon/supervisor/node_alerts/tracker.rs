//! Decides when a condition that the polls show has lasted long enough for an alert, and when that alert ends. The
//! caller supplies the time.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_control::{Identity, NodeCondition, PollRound, RaisedAlert};
use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::NodeAlert;

/// A poll that follows the previous one sooner than this is ignored. A new control process polls at once, and two
/// replies within one failover must not count as a split brain.
const MIN_SPACING: Duration = Duration::from_secs(2);
/// How much sooner than its delay an alert may be raised, so that jitter does not postpone it by a whole poll.
const JITTER: Duration = Duration::from_millis(100);
/// Time without a poll after which all alerts end, because nothing confirms them.
const POLL_TIMEOUT: Duration = Duration::from_secs(60);

/// The conditions that have raised an alert, or will if they last.
#[derive(Debug, Default)]
pub(super) struct Tracker {
    entries: HashMap<(Identity, NodeAlert), Entry>,
    last_poll: Option<Instant>,
}

/// One condition. An upgrade hands it over as JSON.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    /// The condition as last seen.
    condition: NodeCondition,
    since: Instant,
    is_raised: bool,
    /// The node that the beginning of the alert has named. Its end names the same one.
    named: Option<IpAddr>,
    /// The number of polls in a row that the other node has not answered.
    unanswered: u8,
}

/// The beginning or the end of an alert.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) condition: NodeCondition,
    pub(super) is_over: bool,
}

impl Tracker {
    /// Records a poll, and returns the alerts that begin or end.
    pub(super) fn record(&mut self, now: Instant, round: PollRound) -> Vec<Change> {
        if self.last_poll.is_some_and(|last| now.since(last) < MIN_SPACING) {
            return Vec::new();
        }
        self.last_poll = Some(now);
        let mut changes = Vec::new();
        let mut unseen = std::mem::take(&mut self.entries);
        for condition in round.conditions {
            let key = (condition.instance, condition.kind);
            self.entries.entry(key).or_insert_with(|| {
                let mut entry = match unseen.remove(&key) {
                    Some(known) => Entry { condition, unanswered: 0, ..known },
                    None => Entry { condition, since: now, is_raised: false, named: None, unanswered: 0 },
                };
                changes.extend(entry.raise_if_due(now));
                entry
            });
        }
        let unresolved: HashSet<(Identity, NodeAlert)> = round.unresolved.into_iter().collect();
        for (key, mut entry) in unseen {
            let is_unknown = entry.condition.peer.is_some_and(|peer| round.unknown.contains(&peer));
            entry.unanswered = entry.unanswered.saturating_add(1);
            if (entry.is_raised && unresolved.contains(&key))
                || (is_unknown && entry.unanswered <= entry.max_unanswered())
            {
                self.entries.insert(key, entry);
            } else {
                changes.extend(entry.change(true));
            }
        }
        changes
    }

    /// Removes the conditions that `is_gone` selects, and returns the alerts that end.
    pub(super) fn remove(&mut self, is_gone: impl Fn(Identity, NodeAlert) -> bool) -> Vec<Change> {
        let removed = self.entries.extract_if(|(instance, kind), _| is_gone(*instance, *kind));
        removed.filter_map(|(_, entry)| entry.change(true)).collect()
    }

    /// Returns when all conditions must be removed unless another poll is recorded.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.last_poll.filter(|_| !self.entries.is_empty()).map(|last| last + POLL_TIMEOUT)
    }

    pub(super) fn raised(&self) -> impl Iterator<Item = RaisedAlert> {
        let alert = |entry: &Entry| Some(RaisedAlert { condition: entry.alert()?, since: entry.since });
        self.entries.values().filter_map(alert)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.values()
    }

    /// Continues with the entries of the binary that ran before an upgrade.
    pub(super) fn restore(&mut self, now: Instant, entries: impl Iterator<Item = Entry>) {
        self.entries =
            entries.map(|entry| ((entry.condition.instance, entry.condition.kind), entry)).collect();
        self.last_poll = (!self.entries.is_empty()).then_some(now);
    }
}

impl Entry {
    fn raise_if_due(&mut self, now: Instant) -> Option<Change> {
        if self.is_raised || now.since(self.since) + JITTER < self.delay() {
            return None;
        }
        self.is_raised = true;
        self.named = self.condition.peer;
        self.change(false)
    }

    /// Returns how long the condition must last to raise its alert.
    fn delay(&self) -> Duration {
        match self.condition.kind {
            // Two polls in a row.
            NodeAlert::SplitBrain => MIN_SPACING,
            // The probe has already failed several times.
            NodeAlert::ClientProbeFailed => Duration::ZERO,
            // This outlasts an ordinary failover with services, and an upgrade of the master.
            NodeAlert::NoMaster | NodeAlert::MasterFailing | NodeAlert::MasterUnreachable => {
                Duration::from_secs(20)
            }
            NodeAlert::NoStandby => Duration::from_secs(30),
            NodeAlert::ConfigDrift => Duration::from_secs(300),
        }
    }

    /// Returns the number of polls in a row that the other node may miss before the condition counts as over.
    fn max_unanswered(&self) -> u8 {
        match self.condition.kind {
            NodeAlert::SplitBrain | NodeAlert::NoMaster | NodeAlert::MasterFailing => {
                u8::from(self.is_raised)
            }
            // The missing replies are the condition itself, so the node has stopped advertising.
            NodeAlert::MasterUnreachable => 0,
            // An unknown node is no standby, so another node must have become one.
            NodeAlert::NoStandby => 0,
            // One minute, which covers a restart.
            NodeAlert::ConfigDrift | NodeAlert::ClientProbeFailed => 12,
        }
    }

    /// Returns the condition as its alert reports it, or `None` if that is not raised.
    fn alert(&self) -> Option<NodeCondition> {
        self.is_raised.then(|| NodeCondition { peer: self.named, ..self.condition.clone() })
    }

    fn change(&self, is_over: bool) -> Option<Change> {
        Some(Change { condition: self.alert()?, is_over })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    /// Returns the poll for one character: `x` and `y` show the condition with one of two nodes, `.` does not show it,
    /// `?` got no reply, and `l` only lists the alert as unresolved.
    fn round(kind: NodeAlert, poll: char) -> PollRound {
        let instance = serde_json::from_str("7").unwrap();
        let peer = IpAddr::from([10, 0, 0, if poll == 'y' { 3 } else { 2 }]);
        let condition =
            NodeCondition { instance, kind, peer: Some(peer), sentence: String::new(), remedy: None };
        PollRound {
            conditions: if "xy".contains(poll) { vec![condition; 2] } else { Vec::new() },
            unknown: Vec::from_iter((poll == '?').then_some(peer)),
            unresolved: Vec::from_iter((poll == 'l').then_some((instance, kind))),
        }
    }

    /// Records one poll every 5 s, and returns each change as `SECONDS BEGIN|END PEER`.
    fn changes(kind: NodeAlert, polls: &str) -> Vec<String> {
        let mut tracker = Tracker::default();
        let mut lines = Vec::new();
        for (poll, seconds) in polls.chars().zip((0..).step_by(5)) {
            for Change { condition, is_over } in tracker.record(at(seconds), round(kind, poll)) {
                let event = if is_over { "END" } else { "BEGIN" };
                lines.push(format!("{seconds} {event} {}", condition.peer.unwrap()));
            }
        }
        lines
    }

    #[test]
    fn no_standby_is_raised_after_thirty_seconds_and_ends_with_the_same_node() {
        assert_eq!(changes(NodeAlert::NoStandby, "xxxxxx.xxxxxx?xxxxxx"), [""; 0]);
        assert_eq!(changes(NodeAlert::NoStandby, "xxxyxxxyy.."), ["30 BEGIN 10.0.0.2", "45 END 10.0.0.2"]);
    }

    #[test]
    fn split_brain_needs_two_replies_in_a_row_and_outlasts_one_lost_reply() {
        assert_eq!(changes(NodeAlert::SplitBrain, "x.x?xlx."), [""; 0]);
        assert_eq!(changes(NodeAlert::SplitBrain, "xx?x?x."), ["5 BEGIN 10.0.0.2", "30 END 10.0.0.2"]);
        assert_eq!(changes(NodeAlert::SplitBrain, "xx???"), ["5 BEGIN 10.0.0.2", "15 END 10.0.0.2"]);
    }

    #[test]
    fn split_brain_lasts_while_the_link_shows_it() {
        assert_eq!(changes(NodeAlert::SplitBrain, "xxllll."), ["5 BEGIN 10.0.0.2", "30 END 10.0.0.2"]);
    }

    #[test]
    fn config_drift_is_raised_after_five_minutes_and_outlasts_a_restart_of_the_other_node() {
        let drift = |polls: [String; 3]| changes(NodeAlert::ConfigDrift, &polls.concat());
        assert_eq!(drift(["x".repeat(60), ".".to_owned(), "x".repeat(60)]), [""; 0]);
        assert_eq!(drift(["x".repeat(40), "?".repeat(12), "x".repeat(20)]), ["300 BEGIN 10.0.0.2"]);
        let ended = ["300 BEGIN 10.0.0.2", "365 END 10.0.0.2"];
        assert_eq!(drift(["x".repeat(61), "?".repeat(20), String::new()]), ended);
    }

    #[test]
    fn a_failed_client_probe_is_raised_at_once_and_outlasts_a_restart_of_the_observer() {
        let polls = format!("x{}x.", "?".repeat(12));
        assert_eq!(changes(NodeAlert::ClientProbeFailed, &polls), ["0 BEGIN 10.0.0.2", "70 END 10.0.0.2"]);
    }

    #[test]
    fn polls_in_quick_succession_count_as_one() {
        let mut tracker = Tracker::default();
        let polls = [(0, 'x'), (1, 'x'), (5, 'x'), (6, '.')];
        let counts =
            polls.map(|(time, poll)| tracker.record(at(time), round(NodeAlert::SplitBrain, poll)).len());
        assert_eq!(counts, [0, 0, 1, 0]);
    }

    #[test]
    fn an_alert_survives_an_upgrade_and_has_a_deadline_without_polls() {
        let mut old = Tracker::default();
        assert_eq!(old.deadline(), None);
        for time in [0, 5] {
            old.record(at(time), round(NodeAlert::SplitBrain, 'x'));
        }
        let json = serde_json::to_string(&old.entries().collect::<Vec<_>>()).unwrap();
        let mut new = Tracker::default();
        new.restore(at(6), serde_json::from_str::<Vec<Entry>>(&json).unwrap().into_iter());
        assert_eq!(new.record(at(10), round(NodeAlert::SplitBrain, 'x')), []);
        assert_eq!((new.raised().count(), new.deadline()), (1, Some(at(70))));
        assert_eq!((new.remove(|_, _| true).len(), new.deadline()), (1, None));
    }
}
