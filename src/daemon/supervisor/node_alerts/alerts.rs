//! Validates the polls that the unprivileged control process reports, and prepares the resulting alerts for each channel.

use std::collections::HashMap;
use std::net::IpAddr;

use serde::Deserialize;
use serde_json::Value;
use vrrpd_control::{Identity, NodeCondition, PollRound, RaisedAlert};
use vrrpd_model::config::Model;
use vrrpd_model::text::visible_within;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{ObjectKind, Problem};
use vrrpd_proto::notify::AlertEvent;
use vrrpd_proto::vrrp::NodeAlert;
use vrrpd_sys::kernel;
use vrrpd_sys::notify::Alert;

use super::messages::{self, NamedChange};
use super::tracker::{Change, Entry, Tracker};
use crate::daemon::ipc::vrrp::{NodeAlertUpdate, ToVrrp};
use crate::daemon::subprocess::supervised::sleep_until;

/// Limit on the sentence of an alert, in bytes. It fits into one line of an email.
const MAX_SENTENCE_LEN: usize = 800;
/// Number of alerts in one message to the VRRP process, which sends its adverts between two messages.
const ALERTS_PER_MESSAGE: usize = 64;

/// The alerts about outages and other nodes. Unless [`Model::monitors_verdicts`], it is empty and has no timer.
#[derive(Debug, Default)]
pub(crate) struct NodeAlerts {
    /// The addresses in `nodes`.
    peers: Vec<IpAddr>,
    /// The name and the `smtp_alert` setting of each instance.
    instances: HashMap<Identity, (String, bool)>,
    /// For the name of each sync group member, the index of the group and its position in that.
    groups: HashMap<String, (usize, usize)>,
    tracker: Tracker,
    undelivered: Vec<NamedChange>,
}

/// What the supervisor must send for the alerts that have begun or ended.
pub(crate) struct Delivery {
    pub(crate) to_vrrp: Vec<ToVrrp>,
    pub(crate) mails: Vec<Alert>,
}

impl NodeAlerts {
    /// Applies a configuration. The alerts of removed instances end, and all if nothing monitors them.
    pub(crate) fn configure(&mut self, model: &Model) {
        self.peers = model.global.nodes.iter().map(|address| address.ip()).collect();
        let watched = if model.monitors_verdicts() { &model.instances[..] } else { &[] };
        let settings = watched.iter().map(|one| (one.name.clone(), one.notify.smtp_alert));
        let instances: HashMap<_, _> = Identity::of_all(watched).into_iter().zip(settings).collect();
        let has_nodes = !self.peers.is_empty();
        let ended = self
            .tracker
            .remove(|instance, kind| !instances.contains_key(&instance) || !(has_nodes || kind.is_outage()));
        self.queue(ended);
        self.instances = instances;
        self.groups.clear();
        for (index, group) in model.sync_groups.iter().enumerate().filter(|_| !watched.is_empty()) {
            self.groups.extend(group.members.iter().cloned().zip((0..).map(|position| (index, position))));
        }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        !self.instances.is_empty()
    }

    /// Records a poll. Only configured instances and addresses are accepted, and text is bounded and escaped.
    pub(crate) fn record(&mut self, now: Instant, mut round: PollRound) {
        round.conditions.retain(|one| {
            self.instances.contains_key(&one.instance)
                && one.peer.is_none_or(|peer| self.peers.contains(&peer))
        });
        for condition in &mut round.conditions {
            condition.sentence = visible_within(&condition.sentence, MAX_SENTENCE_LEN);
            if let Some(remedy) = &mut condition.remedy {
                *remedy = visible_within(remedy, MAX_SENTENCE_LEN);
            }
        }
        round.unknown = self.peers.iter().copied().filter(|peer| round.unknown.contains(peer)).collect();
        round.unresolved.retain(|(instance, _)| self.instances.contains_key(instance));
        let changes = self.tracker.record(now, round);
        self.queue(changes);
    }

    fn queue(&mut self, changes: Vec<Change>) {
        let named = changes.into_iter().filter_map(|change| {
            let (name, is_mailed) = self.instances.get(&change.condition.instance)?.clone();
            Some(NamedChange { name, is_mailed, change })
        });
        self.undelivered.extend(named);
    }

    /// Waits until alerts have begun or ended, logs them, and returns the messages to send. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Delivery {
        while self.undelivered.is_empty() {
            sleep_until(self.tracker.deadline()).await;
            let ended = self.tracker.remove(|_, _| true);
            self.queue(ended);
        }
        self.take_delivery()
    }

    fn take_delivery(&mut self) -> Delivery {
        let mut changes = std::mem::take(&mut self.undelivered);
        changes.sort_by_cached_key(|one| (one.change.condition.kind, one.name.clone()));
        messages::log(&changes);
        let updates = changes.iter().map(|NamedChange { change, .. }| {
            update(&change.condition, if change.is_over { AlertEvent::End } else { AlertEvent::Begin })
        });
        Delivery { to_vrrp: in_messages(updates), mails: messages::mails(&changes) }
    }

    /// Returns the messages from which a new VRRP process learns the raised alerts.
    pub(crate) fn resume_messages(&self) -> Vec<ToVrrp> {
        in_messages(self.raised().map(|alert| update(&alert.condition, AlertEvent::Resume)))
    }

    pub(crate) fn raised(&self) -> impl Iterator<Item = RaisedAlert> {
        self.tracker.raised()
    }

    /// Returns a health problem for each raised alert. Those of a sync group have the same object, so that they are
    /// merged. Adverts describe a split brain more precisely.
    pub(crate) fn problems(&self) -> impl Iterator<Item = Problem> {
        let named = self
            .raised()
            .filter_map(|alert| Some((&self.instances.get(&alert.condition.instance)?.0, alert)));
        let mut named: Vec<_> = named.collect();
        named.sort_by_key(|(name, _)| self.groups.get(*name));
        let mut first = HashMap::new();
        named.into_iter().map(move |(name, RaisedAlert { condition, since })| {
            let NodeCondition { kind, sentence, remedy, .. } = condition;
            // The members may differ from their peers in different settings.
            let group = self.groups.get(name).filter(|_| kind != NodeAlert::ConfigDrift);
            let object = group.map_or(name, |(group, _)| *first.entry((group, kind)).or_insert(name));
            let mut problem =
                Problem::new(kind.problem_code(), ObjectKind::Instance, object, since, sentence);
            if let Some(remedy) = remedy {
                problem = problem.with_remedy(&remedy);
            }
            problem.affecting([name]).with_provisional_cause()
        })
    }

    /// Returns the state for an upgrade handover.
    pub(crate) fn save(&self) -> Vec<Value> {
        self.tracker.entries().filter_map(|entry| serde_json::to_value(entry).ok()).collect()
    }

    /// Restores the state from an upgrade handover, except for kinds of alert that this version lacks.
    pub(crate) fn restore(&mut self, saved: &[Value]) {
        self.tracker.restore(kernel::now(), saved.iter().filter_map(|entry| Entry::deserialize(entry).ok()));
    }
}

fn update(condition: &NodeCondition, event: AlertEvent) -> NodeAlertUpdate {
    NodeAlertUpdate { instance: condition.instance, alert: (condition.kind, condition.peer), event }
}

fn in_messages(updates: impl Iterator<Item = NodeAlertUpdate>) -> Vec<ToVrrp> {
    let updates: Vec<NodeAlertUpdate> = updates.collect();
    updates.chunks(ALERTS_PER_MESSAGE).map(|chunk| ToVrrp::NodeAlerts(chunk.to_vec())).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vrrpd_proto::health::merge;

    use super::*;

    const PEER: [u8; 4] = [10, 0, 0, 2];

    fn identity(number: usize) -> Identity {
        serde_json::from_str(&number.to_string()).unwrap()
    }

    fn split_brain(instance: usize, peer: [u8; 4], sentence: &str) -> NodeCondition {
        let (instance, kind) = (identity(instance), NodeAlert::SplitBrain);
        NodeCondition { instance, kind, peer: Some(peer.into()), sentence: sentence.to_owned(), remedy: None }
    }

    /// Returns the alerts of a node with `count` instances after two polls that show `conditions`.
    fn alerts_after(count: usize, conditions: &[NodeCondition]) -> NodeAlerts {
        let instances = (0..count).map(|number| (identity(number), (format!("i{number}"), true))).collect();
        let mut alerts = NodeAlerts { peers: vec![PEER.into()], instances, ..NodeAlerts::default() };
        for seconds in [0, 5] {
            let round = PollRound { conditions: conditions.to_vec(), ..PollRound::default() };
            alerts.record(Instant::ZERO + Duration::from_secs(seconds), round);
        }
        alerts
    }

    #[test]
    fn only_configured_instances_and_nodes_raise_alerts_and_their_text_is_escaped() {
        let text = "\r\n.\r\n".repeat(10_000);
        let conditions =
            [split_brain(0, PEER, &text), split_brain(1, [10, 0, 0, 9], ""), split_brain(2, PEER, "")];
        let mut alerts = alerts_after(2, &conditions);
        assert_eq!(alerts.problems().map(|one| one.object().name.clone()).collect::<Vec<_>>(), ["i0"]);
        let [Alert { subject, body }] = &alerts.take_delivery().mails[..] else { panic!("not one email") };
        assert_eq!(subject, "VRRP Instance i0 - Conflict");
        assert!(body.len() < 998 && !body.contains(['\r', '\n']), "{body}");
    }

    #[test]
    fn the_members_of_a_sync_group_share_one_problem() {
        let mut alerts = alerts_after(3, &[0, 1, 2].map(|number| split_brain(number, PEER, "text")));
        alerts.groups = [("i2".to_owned(), (0, 0)), ("i1".to_owned(), (0, 1))].into();
        let describe = |one: &Problem| format!("{}: {}", one.object().name, one.affects().join(" "));
        assert_eq!(
            merge(alerts.problems()).iter().map(describe).collect::<Vec<_>>(),
            ["i0: i0", "i2: i1 i2"]
        );
    }

    #[test]
    fn thousands_of_alerts_are_one_email_and_many_small_messages() {
        let conditions: Vec<_> = (0..4000).map(|number| split_brain(number, PEER, "text")).collect();
        let Delivery { to_vrrp, mails } = alerts_after(4000, &conditions).take_delivery();
        assert_eq!((to_vrrp.len(), mails.len()), (63, 1));
        assert_eq!(mails[0].subject, "VRRP Instances - Conflicts: 4000 new, 0 resolved");
        assert!(mails[0].body.ends_with("\r\nand 3900 more"), "{}", mails[0].body);
    }

    #[test]
    fn a_configuration_without_nodes_ends_all_alerts() {
        let mut alerts = alerts_after(1, &[split_brain(0, PEER, "text")]);
        alerts.take_delivery();
        alerts.configure(&Model::default());
        assert_eq!(alerts.take_delivery().mails[0].subject, "VRRP Instance i0 - Conflict resolved");
        assert_eq!((alerts.raised().count(), alerts.tracker.deadline()), (0, None));
    }
}
