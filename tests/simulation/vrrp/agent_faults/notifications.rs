//! What the notify scripts of one node last received.

use std::collections::BTreeMap;

use vrrpd_proto::engine::{Action, Engine};
use vrrpd_proto::vrrp::{self, NoticeKind, State, Subject};
use vrrpd_simulate::lan::{Cause, Step};

use super::settings::SECOND;

/// The owner of a notify script, under any of its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Object {
    FirstInstance,
    SecondInstance,
    Group,
}

#[derive(Clone, Default)]
pub(super) struct Notifications {
    last: BTreeMap<Object, NoticeKind>,
}

impl Notifications {
    pub(super) fn record(&mut self, step: &Step<'_>) {
        if matches!(step.cause, Cause::Start) {
            self.last.clear();
        }
        for action in step.actions {
            if let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action
                && matches!(notice.kind, NoticeKind::Entered(_) | NoticeKind::Stopped | NoticeKind::Deleted)
            {
                let object = match notice.subject {
                    Subject::Group => Object::Group,
                    Subject::Instance(_) if &*notice.name == SECOND => Object::SecondInstance,
                    Subject::Instance(_) => Object::FirstInstance,
                };
                self.last.insert(object, notice.kind);
            }
        }
    }

    /// Describes an instance or sync group whose state differs from its last notification.
    pub(super) fn mismatch(&self, engine: &Engine) -> Option<String> {
        let mut states: Vec<State> =
            engine.instances().map(|instance| instance.election().reported_state()).collect();
        if !engine.model().sync_groups.is_empty() && states[0] == states[1] {
            states.push(states[0]);
        }
        let objects = [Object::FirstInstance, Object::SecondInstance, Object::Group];
        objects.into_iter().zip(states).find_map(|(object, state)| {
            let last = self.last.get(&object);
            (state != State::Init && last != Some(&NoticeKind::Entered(state)))
                .then(|| format!("{object:?} is {state}, but its last notification is {last:?}"))
        })
    }
}
