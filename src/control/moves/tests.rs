//! Tests of the verdicts on moves, with one observation per second.

mod commands;

use std::time::Duration;

use vrrpd_model::config::ClientProbeTiming;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Failback, OperatorReply, TargetOutcome};
use vrrpd_proto::track::{ClientProbeMonitor, FailureKind};
use vrrpd_proto::vrrp::AdminState;

use super::kind::MoveKind;
use super::outcome::Conclusion;
use super::verification::{Verdict, Verification};
use crate::api::Timestamp;
use crate::nodes::{
    Comparison, Evidence, FailoverObservation, GroupObservation, InstanceObservation, Outage, Role,
};

fn at(seconds: u64) -> Instant {
    Instant::ZERO + Duration::from_secs(seconds)
}

fn timestamp(seconds: u64) -> Timestamp {
    Timestamp(chrono::DateTime::UNIX_EPOCH + Duration::from_secs(seconds))
}

/// Returns the group `web` on the node `holder`. This node is lb1. The evidence is `+` for an answer, `-` for a
/// failure, `L` for a failure on the observer, `?` for no result and `.` for no observer.
fn group(holder: &str, evidence: char) -> GroupObservation {
    let is_own = holder == "lb1";
    let observer = if is_own { "lb2" } else { "lb1" }.to_owned();
    let error = "refused".to_owned();
    let is_verified = evidence == '+';
    let evidence = match evidence {
        '+' => {
            Evidence::Answered { holder: holder.to_owned(), observer, is_own: !is_own, began: timestamp(0) }
        }
        '-' => Evidence::Unanswered { observer, error, kind: FailureKind::Refused },
        'L' => Evidence::Unanswered { observer, error, kind: FailureKind::Local },
        '?' => Evidence::Pending,
        _ => Evidence::NoObserver(None),
    };
    let instance =
        InstanceObservation { name: "web".to_owned(), is_verified, has_early_answer: false, evidence };
    GroupObservation {
        name: "web".to_owned(),
        at: timestamp(0),
        role: if is_own { Role::Master } else { Role::Backup },
        admin: AdminState::Ordinary,
        is_unserving: false,
        is_paused: false,
        fails_own_test: false,
        holder_serves_others: false,
        holder: Some(holder.to_owned()),
        has_no_master: false,
        outranks_holder: (!is_own).then_some(true),
        is_healthy: true,
        preempts_at_once: true,
        acts_on_master: false,
        awaits_scripts: false,
        is_draining: false,
        successor: is_own.then(|| "lb2".to_owned()),
        has_own_probe: true,
        has_peer_probe: true,
        time_to_fail: Duration::from_secs(6),
        instances: vec![instance],
        failover: None,
    }
}

fn in_maintenance(evidence: char) -> GroupObservation {
    GroupObservation { admin: AdminState::Maintenance, ..group("lb2", evidence) }
}

fn on_hold(evidence: char) -> GroupObservation {
    GroupObservation { admin: AdminState::Hold, ..group("lb2", evidence) }
}

fn begin(kind: MoveKind, before: Vec<GroupObservation>) -> Verification {
    let moved = TargetOutcome::Moved(None, Duration::ZERO, Failback::MaintenanceOff);
    let conclusion = Conclusion::unreported(OperatorReply::Ended(vec![("web".into(), moved)]));
    Verification::new(kind, conclusion, before, at(0))
}

/// Returns the second in which the verification ends, and its result as text.
fn run(mut verification: Verification, observe: impl Fn(u64) -> Vec<GroupObservation>) -> (u64, String) {
    for second in 0..1000 {
        let outcome = match verification.observe(at(second), &observe(second)) {
            Verdict::Open | Verdict::PassedSoFar => continue,
            Verdict::Passed => verification.success(),
            Verdict::Failed => {
                let failed = verification.into_failure();
                match failed.obstacle() {
                    Some(obstacle) => failed.kept(&obstacle),
                    None => failed.undone(None, None),
                }
            }
        };
        return (second, format!("{outcome:?}"));
    }
    panic!("the verification does not end")
}

/// Returns the evidence of `second`. The last one lasts.
fn nth(evidence: &str, second: u64) -> char {
    evidence.chars().take(second as usize + 1).last().unwrap()
}

#[test]
fn a_move_away_waits_for_one_answer_or_for_fall_runs() {
    for (evidence, end, expected) in [
        ("+", 0, "web: lb2 is MASTER; it took over before this node released the VIP. This node"),
        ("?----+", 5, "web is served by lb2 (verified by lb1)"),
        ("?.", 1, "web: the move is unverified"),
        ("?-", 6, "The command was undone"),
        // A lost poll does not hide a failure.
        ("-.", 6, "the client probe from lb1 fails: refused"),
        ("?", 8, "no client probe has succeeded"),
    ] {
        let verification = begin(MoveKind::MaintenanceOn, vec![group("lb1", '+')]);
        let (second, text) = run(verification, |second| vec![in_maintenance(nth(evidence, second))]);
        assert!(second == end && text.contains(expected), "{evidence}: {second} {text}");
    }
}

#[test]
fn a_command_is_undone_only_toward_a_good_state() {
    let (before, after) = (|| group("lb1", '+'), || on_hold('-'));
    for (before, after, end, expected) in [
        (group("lb1", '.'), after(), 6, "no client probe was known to succeed"),
        (group("lb1", '-'), after(), 6, "no client probe was known to succeed"),
        (before(), GroupObservation { is_healthy: false, ..after() }, 6, "failing on this node"),
        (before(), GroupObservation { role: Role::Ineligible, ..after() }, 6, "failing on this node"),
        (
            before(),
            GroupObservation { outranks_holder: Some(false), is_healthy: false, ..after() },
            6,
            "`vrrpd switchover --release web` on lb2",
        ),
        (GroupObservation { acts_on_master: true, ..before() }, after(), 32, "`vrrpd switchover --back web`"),
        (before(), GroupObservation { acts_on_master: true, ..after() }, 32, "a notify script"),
    ] {
        let (second, text) = run(begin(MoveKind::Switchover, vec![before]), |_| vec![after.clone()]);
        assert!(second == end && text.contains(expected) && text.contains("not undone"), "{second} {text}");
    }
}

#[test]
fn a_check_that_failed_while_this_node_served_does_not_prevent_the_undo() {
    let failing = |group| vec![GroupObservation { is_healthy: false, ..group }];
    let (_, text) = run(begin(MoveKind::Switchover, failing(group("lb1", '+'))), |_| failing(on_hold('-')));
    assert!(text.contains("The command was undone"), "{text}");
}

#[test]
fn a_trial_move_is_undone_whatever_the_priorities_and_scripts() {
    let after = || on_hold('-');
    for (after, end, expected) in [
        (after(), 6, "The automatic switchover was undone"),
        (GroupObservation { outranks_holder: Some(false), ..after() }, 6, "was undone"),
        (GroupObservation { acts_on_master: true, ..after() }, 32, "was undone"),
        (GroupObservation { is_healthy: false, ..after() }, 6, "not undone, because a check"),
        (on_hold('L'), 6, "not undone, because the error is on lb1"),
        (
            GroupObservation { fails_own_test: true, ..after() },
            6,
            "not undone, because this node fails its own test",
        ),
        (
            GroupObservation { holder_serves_others: true, ..after() },
            6,
            "not undone, because lb2 passes its own test",
        ),
    ] {
        let (second, text) = run(begin_failover(Comparison::Inconclusive), |_| vec![after.clone()]);
        assert!(second == end && text.contains(expected), "{second} {text}");
    }
}

fn begin_failover(comparison: Comparison) -> Verification {
    let outage = Outage {
        observer: "lb2".to_owned(),
        error: "refused".to_owned(),
        reported_at: timestamp(0),
        comparison,
        own_tests: Vec::new(),
        successors: vec!["lb2".to_owned()],
        has_unserving_successor: false,
    };
    let failover = Some(FailoverObservation { outage: Some(outage), ..FailoverObservation::default() });
    begin(MoveKind::Failover, vec![GroupObservation { failover, ..group("lb1", '-') }])
}

#[test]
fn a_master_that_has_failed_its_own_test_does_not_take_the_vips_back() {
    let (_, text) = run(begin_failover(Comparison::MasterFails), |_| vec![on_hold('-')]);
    assert!(text.contains("not undone, because this node fails its own test"), "{text}");
}

#[test]
fn an_obstacle_of_a_served_group_keeps_all_groups_where_they_are() {
    let db = |group| GroupObservation { name: "db".to_owned(), ..group };
    for (earlier, expected) in [('+', "The command was undone"), ('-', "To undo the move of db")] {
        let verification = begin(MoveKind::Switchover, vec![group("lb1", '+'), db(group("lb1", earlier))]);
        let (_, text) = run(verification, |_| vec![on_hold('-'), db(on_hold('+'))]);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn maintenance_is_undone_if_the_new_master_fails_during_the_drain() {
    let draining = |evidence| GroupObservation { is_draining: true, ..in_maintenance(evidence) };
    let no_master = GroupObservation { holder: None, has_no_master: true, ..draining('?') };
    for (after, end, expected) in [
        (draining('-'), 9, "the client probe from lb1 fails"),
        (no_master, 4, "the new master has stopped advertising"),
    ] {
        let verification = begin(MoveKind::MaintenanceOn, vec![group("lb1", '+')]);
        let (second, text) =
            run(verification, |second| vec![if second < 4 { draining('+') } else { after.clone() }]);
        assert!(second == end && text.contains(expected) && text.contains("was undone"), "{second} {text}");
    }
}

#[test]
fn an_answer_from_before_the_end_of_the_drain_does_not_count() {
    let observe = |second| {
        let mut group =
            GroupObservation { at: timestamp(second), is_draining: second < 3, ..in_maintenance('+') };
        if let Evidence::Answered { began, .. } = &mut group.instances[0].evidence {
            *began = timestamp(if second < 5 { 0 } else { 4 });
        }
        vec![group]
    };
    let (second, text) = run(begin(MoveKind::MaintenanceOn, vec![group("lb1", '+')]), observe);
    assert!(second == 5 && text.contains("web is served by lb2"), "{second} {text}");
}

#[test]
fn a_command_with_nothing_to_change_fails_while_clients_get_no_answer() {
    for (kind, state) in [
        (MoveKind::MaintenanceOn, in_maintenance as fn(char) -> GroupObservation),
        (MoveKind::Switchover, on_hold),
        (MoveKind::MaintenanceOff, |evidence| group("lb1", evidence)),
    ] {
        let (second, text) = run(begin(kind, vec![state('+')]), |_| vec![state('+')]);
        assert!(second == 0 && text.contains("state: Verified"), "{kind:?}: {second} {text}");

        let (_, text) = run(begin(kind, vec![state('-')]), |_| vec![state('-')]);
        assert!(text.contains("state: Failed") && text.contains("is MASTER, but"), "{kind:?}: {text}");
    }
}

#[test]
fn maintenance_of_a_backup_does_not_depend_on_the_master() {
    assert!(begin(MoveKind::MaintenanceOn, vec![group("lb2", '-')]).is_empty());
}

#[test]
fn a_return_is_verified_only_if_a_node_has_a_probe_and_this_one_preempts_at_once() {
    for before in [
        GroupObservation { has_own_probe: false, has_peer_probe: false, ..in_maintenance('.') },
        GroupObservation { preempts_at_once: false, ..in_maintenance('+') },
        GroupObservation { outranks_holder: Some(false), ..in_maintenance('+') },
        GroupObservation { role: Role::Ineligible, ..in_maintenance('+') },
    ] {
        assert!(begin(MoveKind::MaintenanceOff, vec![before.clone()]).is_empty(), "{before:?}");
    }
    let only_on_peer = GroupObservation { has_own_probe: false, ..in_maintenance('.') };
    assert!(!begin(MoveKind::MaintenanceOff, vec![only_on_peer]).is_empty());
}

#[test]
fn the_wait_for_a_return_begins_with_the_takeover() {
    let unfit = GroupObservation { successor: None, ..group("lb1", '-') };
    for (after, end, expected) in [
        (group("lb1", '+'), 4, "web is served by lb1 (verified by lb2)"),
        (group("lb1", '.'), 4, "unverified, because no other node"),
        (group("lb1", '-'), 10, "undone.\\nweb: lb2 is MASTER, and this node is in maintenance"),
        (unfit, 10, "run `vrrpd maintenance on --release web` on this node"),
        (GroupObservation { role: Role::Ineligible, ..group("lb2", '+') }, 4, "this node has not taken over"),
    ] {
        let verification = begin(MoveKind::MaintenanceOff, vec![in_maintenance('+')]);
        let (second, text) =
            run(verification, |second| vec![if second < 4 { group("lb2", '+') } else { after.clone() }]);
        assert!(second == end && text.contains(expected), "{second} {text}");
    }
}

#[test]
fn a_return_is_undone_although_the_last_polls_are_lost() {
    let unheard = GroupObservation { successor: None, has_peer_probe: false, ..group("lb1", '.') };
    let verification = begin(MoveKind::MaintenanceOff, vec![in_maintenance('+')]);
    let (_, text) =
        run(verification, |second| vec![if second < 4 { group("lb1", '-') } else { unheard.clone() }]);
    assert!(text.contains("The command was undone"), "{text}");
}

#[test]
fn a_verification_without_any_result_takes_as_long_as_notify_drain_expects() {
    for acts_on_master in [false, true] {
        let before = GroupObservation { acts_on_master, ..group("lb1", '+') };
        let (second, _) = run(begin(MoveKind::Switchover, vec![before]), |_| vec![on_hold('?')]);
        let mut monitor = ClientProbeMonitor::new(Instant::ZERO, ClientProbeTiming::default());
        monitor.set_acts_on_master(acts_on_master);
        assert_eq!(second, monitor.longest_verification().as_secs());
    }
}

#[test]
fn a_node_that_hears_a_higher_priority_only_after_the_command_stays_backup() {
    let hearing = |outranks_holder, group| vec![GroupObservation { outranks_holder, ..group }];
    let verification = begin(MoveKind::MaintenanceOff, hearing(None, in_maintenance('?')));
    let (second, text) = run(verification, |_| hearing(Some(false), group("lb2", '?')));
    assert!(second == 0 && text.contains("state: Unverified") && !text.contains("the move is"), "{text}");
}

#[test]
fn a_failed_undo_names_the_holder() {
    let mut verification = begin(MoveKind::Switchover, vec![group("lb1", '+')]);
    assert_eq!(verification.observe(at(6), &[group("lb2", '-')]), Verdict::Failed);
    let failed = verification.into_failure();
    for (observed, expected) in
        [(Some(&[group("lb3", '-')][..]), "web: lb3 is MASTER"), (None, "attempt, lb2 is MASTER")]
    {
        let text = format!("{:?}", failed.undone(observed, Some("The VRRP process exited")));
        assert!(text.contains("could not be undone") && text.contains(expected), "{text}");
    }
}
