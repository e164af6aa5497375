//! Decides whether a move that no client probe has verified may be undone, and describes the result.

use vrrpd_model::text::name_argument;
use vrrpd_proto::track::FailureKind;
use vrrpd_proto::vrrp::AdminState;

use super::kind::MoveKind;
use super::watched_group::{Direction, Status, WatchedGroup};
use crate::api::{MoveState, Outcome};
use crate::nodes::{Evidence, GroupObservation, Role, probe_remedy};

/// A move after which some VIP is not verified, although a probe runs.
#[derive(Debug)]
pub(super) struct FailedMove {
    kind: MoveKind,
    /// The message for the move itself.
    move_text: String,
    /// All groups that have moved, including those that are served.
    groups: Vec<WatchedGroup>,
}

/// A node that has not answered a client probe as MASTER.
#[derive(Debug)]
pub(super) struct UnansweredMaster<'a> {
    pub(super) group: &'a WatchedGroup,
    pub(super) holder: &'a str,
    pub(super) observer: &'a str,
    pub(super) error: &'a str,
    pub(super) kind: FailureKind,
}

impl FailedMove {
    pub(super) fn new(kind: MoveKind, move_text: String, groups: Vec<WatchedGroup>) -> Self {
        Self { kind, move_text, groups }
    }

    pub(super) fn kind(&self) -> MoveKind {
        self.kind
    }

    pub(super) fn groups(&self) -> &[WatchedGroup] {
        &self.groups
    }

    /// Describes the first failure, for the log.
    pub(super) fn summary(&self) -> String {
        self.failures().into_iter().next().unwrap_or_default()
    }

    /// Returns the first failed probe of each election group whose new master is known.
    fn unanswered_masters(&self) -> Vec<UnansweredMaster<'_>> {
        let mut found = Vec::new();
        for group in self.groups.iter().filter(|group| group.status() == Status::Unanswered) {
            let Some(holder) = &group.latest().holder else { continue };
            for evidence in group.latest().evidence() {
                if let Evidence::Unanswered { observer, error, kind } = evidence {
                    found.push(UnansweredMaster { group, holder, observer, error, kind: *kind });
                    break;
                }
            }
        }
        found
    }

    /// Returns the new masters that are known to be the cause of their failed probes.
    pub(super) fn faulty_masters(&self) -> Vec<UnansweredMaster<'_>> {
        let mut masters = self.unanswered_masters();
        masters.retain(|master| {
            master.group.direction() != Direction::Unchanged
                && master.kind != FailureKind::Local
                && self.doubt(master).is_none()
                && (self.kind == MoveKind::Failover || unverified_before(master.group).is_none())
        });
        masters
    }

    /// Describes why this node, whose own service or path fails, cannot judge its successor.
    fn doubt(&self, master: &UnansweredMaster<'_>) -> Option<String> {
        let group = master.group;
        if group.direction() != Direction::Away {
            return None;
        }
        let has_response = matches!(master.kind, FailureKind::Response | FailureKind::Slow);
        let is_known_to_be_worse = self.kind == MoveKind::Failover && group.trial().is_none();
        if is_known_to_be_worse || group.latest().fails_own_test && !has_response {
            Some("this node fails its own test".to_owned())
        } else if group.latest().holder_serves_others && !has_response {
            Some(format!("{} passes its own test, and answers other hosts", master.holder))
        } else {
            None
        }
    }

    /// Returns why the state before the move is not known to be good, or cannot be restored. One obstacle keeps all
    /// groups where they are.
    pub(super) fn obstacle(&self) -> Option<String> {
        self.groups.iter().find_map(|group| self.obstacle_for(group))
    }

    fn obstacle_for(&self, group: &WatchedGroup) -> Option<String> {
        let (name, latest) = (group.name(), group.latest());
        let was_held_back = group.before().admin != AdminState::Ordinary;
        if group.direction() == Direction::Unchanged || group.direction() == Direction::Back && !was_held_back
        {
            return Some(format!("an earlier command has moved {name}"));
        }
        if !matches!(group.status(), Status::Passed | Status::Unanswered) {
            return Some(format!("{name} is not where it was moved to"));
        }

        let failing_here = format!("a check or another tracked object of {name} is failing on this node");
        // A check that was failing before the move, as during a long `rise`, has not kept this node from serving.
        let has_new_failure = group.before().is_healthy && !latest.is_healthy;
        if group.direction() == Direction::Away && latest.role != Role::Backup {
            Some(failing_here)
        } else if latest.has_no_master {
            // Any master is better than none.
            None
        } else if let Some(doubt) = self.doubt_about(group) {
            Some(doubt)
        } else if self.kind == MoveKind::Failover {
            // The peer would preempt a node whose priority has fallen since, and move the VIPs a third time.
            has_new_failure.then_some(failing_here).or_else(|| self.own_error())
        } else if group.acts_on_master() {
            Some(format!("a notify script, FIFO or service acts when {name} becomes MASTER"))
        } else if let Some(instance) = unverified_before(group) {
            Some(format!("no client probe was known to succeed for {instance} before the command"))
        } else if group.direction() == Direction::Back {
            let previous = group.before().holder.as_deref().unwrap_or("the previous master");
            let takes_over = latest.successor.is_some() && latest.successor == group.before().holder;
            (!takes_over)
                .then(|| format!("{previous} is not known to be healthy and next in the election of {name}"))
        } else {
            has_new_failure.then_some(failing_here)
        }
    }

    fn doubt_about(&self, group: &WatchedGroup) -> Option<String> {
        let master =
            self.unanswered_masters().into_iter().find(|master| master.group.name() == group.name())?;
        self.doubt(&master)
    }

    /// Describes a failure that shows nothing about the new master, because the probe could not even be sent.
    fn own_error(&self) -> Option<String> {
        let master =
            self.unanswered_masters().into_iter().find(|master| master.kind == FailureKind::Local)?;
        Some(format!("the error is on {}", master.observer))
    }

    /// Returns the outcome of a move that stays in effect because of `obstacle`.
    pub(super) fn kept(&self, obstacle: &str) -> Outcome {
        let mut lines = vec![self.move_text.clone()];
        lines.extend(self.failures());
        let steps: Vec<String> = self.groups.iter().filter_map(|group| self.manual_undo(group)).collect();
        if !steps.is_empty() {
            lines.push(format!("The move was not undone, because {obstacle}."));
        }
        lines.extend(steps);
        lines.extend(self.remedy());
        Outcome::Moved { state: MoveState::Failed, message: lines.join("\n") }
    }

    /// Returns the outcome after an attempt to undo the move. `observed` is the state after that attempt, if it is
    /// known, and `error` is the message of an attempt that has failed.
    pub(super) fn undone(&self, observed: Option<&[GroupObservation]>, error: Option<&str>) -> Outcome {
        let subject =
            if self.kind == MoveKind::Failover { "The automatic switchover" } else { "The command" };
        let mut lines = self.failures();
        lines.push(match error {
            None => format!("{subject} was undone."),
            Some(error) => format!("{subject} could not be undone. {}.", error.trim_end_matches('.')),
        });
        for group in &self.groups {
            let current = observed.and_then(|groups| groups.iter().find(|one| one.name == group.name()));
            lines.push(match current {
                Some(current) => format!("{}: {}", group.name(), describe_state(current)),
                None if error.is_none() => format!("{}: {}", group.name(), describe_state(group.before())),
                None => format!("{}: before the attempt, {}", group.name(), describe_state(group.latest())),
            });
        }
        lines.extend(self.remedy());

        let state = if error.is_none() { MoveState::Undone } else { MoveState::Failed };
        Outcome::Moved { state, message: lines.join("\n") }
    }

    fn failures(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for group in &self.groups {
            let (name, state) = (group.name(), describe_state(group.latest()));
            match group.status() {
                Status::Unanswered => lines.extend(unanswered_instances(group)),
                Status::NotMoved => lines.push(format!(
                    "{name}: this node has not taken over, and {state}; `vrrpd why {}` shows the cause",
                    name_argument(name)
                )),
                Status::Lost => lines.push(format!("{name} has moved again before it was verified: {state}")),
                Status::Open | Status::Dropped | Status::Passed => {}
            }
        }
        lines
    }

    /// Returns the commands that move `group` back, unless it is no longer where this command has moved it.
    ///
    /// Without `--release`, a switchover would wait for a `preempt_delay`, or in vain for a node with `nopreempt`.
    fn manual_undo(&self, group: &WatchedGroup) -> Option<String> {
        if !matches!(group.status(), Status::Passed | Status::Unanswered) {
            return None;
        }
        let (name, latest) = (name_argument(group.name()), group.latest());
        let preempts = latest.preempts_at_once && latest.outranks_holder != Some(false);
        let release = format!("`vrrpd switchover --release {name}`");
        let on_holder = format!("{release} on {}", latest.holder.as_deref().unwrap_or("the new master"));

        let steps = match (latest.role.is_master(), latest.admin) {
            (true, _) if group.before().admin == AdminState::Maintenance => {
                format!("`vrrpd maintenance on --release {name}` on this node")
            }
            (true, _) => format!("{release} on this node"),
            (false, AdminState::Maintenance) if preempts || latest.has_no_master => {
                format!("`vrrpd maintenance off {name}` on this node")
            }
            (false, AdminState::Maintenance) => {
                format!("`vrrpd maintenance off {name}` on this node, and then {on_holder}")
            }
            (false, AdminState::Hold) if preempts => format!("`vrrpd switchover --back {name}` on this node"),
            (false, AdminState::Hold) => on_holder,
            // No command on this node is in effect.
            (false, AdminState::Ordinary | AdminState::Yielding) => return None,
        };
        Some(format!("To undo the move of {}, run {steps}.", group.name()))
    }

    /// Returns the remedy for the first probe that has failed.
    fn remedy(&self) -> Option<String> {
        let masters = self.unanswered_masters();
        masters.first().map(|master| probe_remedy(master.kind, master.holder, master.observer))
    }
}

/// Returns an instance that a node probes, and that was not verified before the move.
fn unverified_before(group: &WatchedGroup) -> Option<&str> {
    let is_probed = |evidence: &Evidence| !matches!(evidence, Evidence::NoObserver(_) | Evidence::Awaited(_));
    for (before, (name, evidence)) in group.before().instances.iter().zip(group.evidence()) {
        if !before.is_verified && (is_probed(&before.evidence) || is_probed(evidence)) {
            return Some(name);
        }
    }
    None
}

fn unanswered_instances(group: &WatchedGroup) -> Vec<String> {
    let Some(holder) = &group.latest().holder else {
        let has_moved = group.direction() != Direction::Unchanged;
        let state = if has_moved {
            "the new master has stopped advertising"
        } else {
            "no node is known to be MASTER"
        };
        return vec![format!("{}: {state}", group.name())];
    };

    let role = if group.direction() == Direction::Unchanged { "is MASTER" } else { "took over" };
    let mut lines = Vec::new();
    for (name, evidence) in group.evidence() {
        match evidence {
            Evidence::Answered { .. } | Evidence::Awaited(_) | Evidence::NoObserver(_) => {}
            Evidence::Unanswered { observer, error, .. } => lines.push(format!(
                "{name}: {holder} {role}, but the client probe from {observer} fails: {error}"
            )),
            Evidence::Pending => {
                lines.push(format!("{name}: {holder} {role}, but no client probe has succeeded since"))
            }
        }
    }
    lines
}

/// Returns a clause that names the master, and this node's maintenance or hold.
fn describe_state(group: &GroupObservation) -> String {
    let master = match &group.holder {
        Some(holder) if group.role.is_master() => format!("this node ({holder}) is MASTER"),
        Some(holder) => format!("{holder} is MASTER"),
        None => "no node is known to be MASTER".to_owned(),
    };
    match group.admin {
        AdminState::Hold if group.is_paused => format!("{master}, and automatic moves are paused"),
        AdminState::Hold if group.is_unserving => format!("{master}, and this node is unserving"),
        AdminState::Maintenance => format!("{master}, and this node is in maintenance"),
        AdminState::Hold => format!("{master}, and this node does not preempt after its switchover"),
        AdminState::Ordinary | AdminState::Yielding => master,
    }
}
