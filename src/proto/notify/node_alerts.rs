//! Orders the alerts about other nodes (`nodes`) among the other notifications of an instance.
//!
//! The supervisor raises and clears these alerts, and the engine never sees them. This filter adds two guarantees: an
//! instance that stops leaves no alert raised, and a split brain is not reported as over while the other node's
//! replies still show it.

use std::collections::HashMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::vrrp::{Conflict, Instance, InstanceId, NodeAlert, Notice, NoticeKind, State, Subject};

/// What has happened to an alert about other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlertEvent {
    Begin,
    End,
    /// An earlier VRRP process has reported the beginning.
    Resume,
}

/// The raised alerts about other nodes, through which all notifications of instances pass.
#[derive(Debug, Default)]
pub struct NodeAlertFilter {
    instances: HashMap<InstanceId, Raised>,
}

/// The raised alerts of one instance.
#[derive(Debug)]
struct Raised {
    alerts: Vec<(NodeAlert, Option<IpAddr>)>,
    /// The state in the instance's last notification.
    state: State,
    /// The ends of conflicts that wait for the end of [`NodeAlert::SplitBrain`]; at most one of each kind.
    delayed: Vec<(Conflict, Notice)>,
}

impl NodeAlertFilter {
    /// Records that the alert `what` of `instance` has begun or ended, and passes the resulting notifications to `deliver`.
    pub fn record(
        &mut self,
        id: InstanceId,
        instance: &Instance,
        (what, peer): (NodeAlert, Option<IpAddr>),
        event: AlertEvent,
        mut deliver: impl FnMut(Notice),
    ) {
        let (settings, state) = (instance.settings(), instance.election().reported_state());
        let raised =
            self.instances.entry(id).or_insert(Raised { alerts: Vec::new(), state, delayed: Vec::new() });
        let was_raised = raised.alerts.iter().any(|(other, _)| *other == what);
        let is_over = event == AlertEvent::End;
        raised.alerts.retain(|(other, _)| *other != what);
        raised.alerts.extend((!is_over).then_some((what, peer)));
        if is_over && what == NodeAlert::SplitBrain {
            raised.release(&mut deliver);
        }
        if raised.alerts.is_empty() {
            self.instances.remove(&id);
        }
        if event != AlertEvent::Resume && was_raised == is_over {
            deliver(Notice {
                name: settings.name.as_str().into(),
                kind: NoticeKind::NodeAlert { what, peer, state, is_over },
                subject: Subject::Instance(instance.election().priority()),
                scripts: settings.notify.clone(),
                reason: instance.election().reason(),
                cause: None,
            });
        }
    }

    /// Passes a notification from the engine to `deliver`, after those that must precede it, or delays it.
    pub fn pass(&mut self, id: InstanceId, notice: Notice, mut deliver: impl FnMut(Notice)) {
        let Some(raised) = self.instances.get_mut(&id).filter(|_| notice.subject != Subject::Group) else {
            return deliver(notice);
        };
        match notice.kind {
            NoticeKind::Entered(state) => {
                raised.state = state;
                raised.release(&mut deliver);
            }
            NoticeKind::Stopped | NoticeKind::Deleted => {
                raised.release(&mut deliver);
                for (what, peer) in raised.alerts.iter().copied() {
                    let kind = NoticeKind::NodeAlert { what, peer, state: raised.state, is_over: true };
                    deliver(Notice { kind, cause: None, ..notice.clone() });
                }
                self.instances.remove(&id);
            }
            NoticeKind::Conflict { what, state: State::Master, is_over: true } if raised.outlasts(what) => {
                return raised.delayed.push((what, notice));
            }
            NoticeKind::Conflict { what, is_over: false, .. } => {
                let same_kind = raised.delayed.iter().position(|(ended, _)| ended.code() == what.code());
                match same_kind.map(|index| raised.delayed.remove(index)) {
                    // Its end was not reported, so the conflict simply continues.
                    Some((ended, _)) if ended.peer() == what.peer() => return,
                    Some((_, end)) => deliver(end),
                    None => {}
                }
            }
            _ => {}
        }
        deliver(notice);
    }
}

impl Raised {
    /// Whether the ended `conflict` is a split brain that the replies of the other node still show.
    fn outlasts(&self, conflict: Conflict) -> bool {
        conflict.shows_master() && self.alerts.iter().any(|(what, _)| *what == NodeAlert::SplitBrain)
    }

    fn release(&mut self, deliver: &mut impl FnMut(Notice)) {
        for (_, end) in self.delayed.drain(..) {
            deliver(end);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Instant, Priority, Seconds, Vrid};

    use super::*;
    use crate::notify::fifo_line;
    use crate::vrrp::Reason;

    const ID: InstanceId = InstanceId(1);

    /// A filter, and the FIFO lines that it has delivered, without their first two words.
    #[derive(Default)]
    struct Site {
        filter: NodeAlertFilter,
        lines: Vec<String>,
    }

    fn line(notice: &Notice) -> String {
        fifo_line(notice).unwrap().trim_end().splitn(3, ' ').last().unwrap().to_owned()
    }

    impl Site {
        fn record(&mut self, what: NodeAlert, event: AlertEvent) {
            let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
            let settings = VrrpInstance::with_defaults("web", Vrid::new(1).unwrap(), interval);
            let instance = Instance::new(Arc::new(settings), Instant::ZERO);
            let alert = (what, Some([10, 1, 0, 2].into()));
            self.filter.record(ID, &instance, alert, event, |notice| self.lines.push(line(&notice)));
        }

        fn pass(&mut self, kind: NoticeKind) {
            let subject = Subject::Instance(Priority::DEFAULT);
            let (name, scripts) = ("web".into(), Arc::default());
            let notice = Notice { name, kind, subject, scripts, reason: Reason::Start, cause: None };
            self.filter.pass(ID, notice, |notice| self.lines.push(line(&notice)));
        }

        fn second_master(&mut self, is_over: bool) {
            let what = Conflict::SecondMaster([10, 0, 0, 2].into(), Priority::DEFAULT);
            self.pass(NoticeKind::Conflict { what, state: State::Master, is_over });
        }
    }

    #[test]
    fn a_split_brain_in_the_adverts_ends_only_with_that_in_the_replies() {
        let mut site = Site::default();
        site.second_master(false);
        site.record(NodeAlert::SplitBrain, AlertEvent::Begin);
        for is_over in [true, false, true] {
            site.second_master(is_over);
        }
        assert_eq!(site.lines.len(), 2, "{:?}", site.lines);
        site.record(NodeAlert::SplitBrain, AlertEvent::End);
        let ends =
            ["MASTER 100 CONFLICT END second_master 10.0.0.2", "INIT 100 CONFLICT END split_brain 10.1.0.2"];
        assert_eq!(site.lines[2..], ends);
    }

    #[test]
    fn other_alerts_delay_no_conflict() {
        let mut site = Site::default();
        site.record(NodeAlert::NoStandby, AlertEvent::Resume);
        site.second_master(true);
        assert_eq!(site.lines, ["MASTER 100 CONFLICT END second_master 10.0.0.2"]);
    }

    #[test]
    fn an_instance_that_stops_ends_its_alerts_once() {
        let mut site = Site::default();
        site.record(NodeAlert::ConfigDrift, AlertEvent::Resume);
        site.pass(NoticeKind::Entered(State::Backup));
        site.pass(NoticeKind::Stopped);
        site.record(NodeAlert::ConfigDrift, AlertEvent::End);
        assert_eq!(site.lines, ["BACKUP 100", "BACKUP 100 CONFLICT END config_drift 10.1.0.2", "STOP 100"]);
    }
}
