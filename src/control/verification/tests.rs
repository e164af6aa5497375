//! Tests of the verdicts on moves, with one observation per second.

use std::time::Duration;

use vrrpd_proto::engine::{Failback, OperatorReply, TargetOutcome};
use vrrpd_proto::track::FailureKind;
use vrrpd_proto::vrrp::AdminState;

use super::*;
use crate::nodes::{InstanceObservation, Role};

fn at(seconds: u64) -> Instant {
    Instant::ZERO + Duration::from_secs(seconds)
}

/// Returns the unit `web` on the node `holder`. This node is lb1. The evidence is `+` for an answer, `-` for a failure,
/// `?` for no result and `.` for no observer.
fn unit(holder: &str, evidence: char) -> UnitObservation {
    let is_own = holder == "lb1";
    let observer = if is_own { "lb2" } else { "lb1" }.to_owned();
    let is_verified = evidence == '+';
    let evidence = match evidence {
        '+' => Evidence::Answered { holder: holder.to_owned(), observer },
        '-' => Evidence::Unanswered { observer, error: "refused".to_owned(), kind: FailureKind::Refused },
        '?' => Evidence::Pending,
        _ => Evidence::NoObserver { own_pause: None },
    };
    UnitObservation {
        name: "web".to_owned(),
        role: if is_own { Role::Master } else { Role::Backup },
        admin: AdminState::Ordinary,
        holder: Some(holder.to_owned()),
        outranks_holder: (!is_own).then_some(true),
        is_healthy: true,
        preempts: true,
        preempts_at_once: true,
        acts_on_master: false,
        successor: is_own.then(|| "lb2".to_owned()),
        has_own_probe: true,
        time_to_fail: Duration::from_secs(6),
        instances: vec![InstanceObservation { name: "web".to_owned(), is_verified, evidence }],
    }
}

fn in_maintenance(evidence: char) -> UnitObservation {
    UnitObservation { admin: AdminState::Maintenance, ..unit("lb2", evidence) }
}

fn begin(command: MoveCommand, before: Vec<UnitObservation>) -> MoveVerification {
    let moved = TargetOutcome::HandedOver(None, Duration::ZERO, Failback::MaintenanceOff);
    let conclusion = Conclusion::unreported(OperatorReply::Ended(vec![("web".into(), moved)]));
    MoveVerification::new(command, conclusion, before, at(0))
}

/// Returns the second in which the verification ends, and its result as text.
fn run(mut verification: MoveVerification, observe: impl Fn(u64) -> Vec<UnitObservation>) -> (u64, String) {
    for second in 0..1000 {
        let outcome = match verification.observe(at(second), observe(second)) {
            Verdict::Open(open) => {
                verification = open;
                continue;
            }
            Verdict::Passed(outcome) => outcome,
            Verdict::Failed(failed) => match failed.obstacle() {
                Some(obstacle) => failed.kept(&obstacle),
                None => failed.undone(None, None),
            },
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
        ("+", 0, "Done(\"web: lb2 is MASTER; it took over before this node released the VIP. This node"),
        ("?----+", 5, "web is served by lb2 (verified by lb1)"),
        ("?.", 1, "web: the move is unverified"),
        ("?-", 6, "The command was undone"),
        // A lost poll does not hide a failure.
        ("-.", 6, "the client probe from lb1 fails: refused"),
        ("?", 8, "no client probe has succeeded"),
    ] {
        let verification = begin(MoveCommand::MaintenanceOn, vec![unit("lb1", '+')]);
        let (second, text) = run(verification, |second| vec![unit("lb2", nth(evidence, second))]);
        assert!(second == end && text.contains(expected), "{evidence}: {second} {text}");
    }
}

#[test]
fn a_move_is_undone_only_toward_a_good_state() {
    let (before, after) = (|| unit("lb1", '+'), || unit("lb2", '-'));
    for (before, after, end, expected) in [
        (unit("lb1", '.'), after(), 6, "no client probe was known to succeed"),
        (unit("lb1", '-'), after(), 6, "no client probe was known to succeed"),
        (before(), UnitObservation { is_healthy: false, ..after() }, 6, "failing on this node"),
        (before(), UnitObservation { role: Role::Ineligible, ..after() }, 6, "failing on this node"),
        (
            before(),
            UnitObservation { outranks_holder: Some(false), ..after() },
            6,
            "`vrrpd switchover web` on lb2",
        ),
        (UnitObservation { acts_on_master: true, ..before() }, after(), 32, "`vrrpd switchover --back web`"),
        (before(), UnitObservation { acts_on_master: true, ..after() }, 32, "a notify script"),
    ] {
        let (second, text) = run(begin(MoveCommand::Switchover, vec![before]), |_| vec![after.clone()]);
        assert!(second == end && text.contains(expected) && text.contains("not undone"), "{second} {text}");
    }
}

#[test]
fn an_obstacle_of_a_served_unit_keeps_all_units_where_they_are() {
    let other = |holder, evidence| UnitObservation { name: "db".to_owned(), ..unit(holder, evidence) };
    for (earlier, expected) in [('+', "The command was undone"), ('-', "To undo the move of db")] {
        let verification = begin(MoveCommand::Switchover, vec![unit("lb1", '+'), other("lb1", earlier)]);
        let (_, text) = run(verification, |_| vec![unit("lb2", '-'), other("lb2", '+')]);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn maintenance_on_a_backup_waits_only_for_a_master_that_has_never_answered() {
    for before in [unit("lb2", '-'), in_maintenance('+'), in_maintenance('.')] {
        assert!(begin(MoveCommand::MaintenanceOn, vec![before]).is_empty());
    }
    let repeated = begin(MoveCommand::MaintenanceOn, vec![in_maintenance('-')]);
    let (_, text) = run(repeated, |_| vec![in_maintenance('-')]);
    assert!(text.starts_with("Failed") && text.contains("an earlier command has moved web"), "{text}");
}

#[test]
fn a_return_is_verified_only_if_this_node_has_a_probe_and_preempts_at_once() {
    for before in [
        unit("lb2", '+'),
        UnitObservation { has_own_probe: false, ..in_maintenance('.') },
        UnitObservation { preempts_at_once: false, ..in_maintenance('+') },
        UnitObservation { outranks_holder: Some(false), ..in_maintenance('+') },
        UnitObservation { role: Role::Ineligible, ..in_maintenance('+') },
    ] {
        assert!(begin(MoveCommand::MaintenanceOff, vec![before.clone()]).is_empty(), "{before:?}");
    }
}

#[test]
fn the_wait_for_a_return_begins_with_the_takeover() {
    let unfit = UnitObservation { successor: None, ..unit("lb1", '-') };
    for (after, end, expected) in [
        (unit("lb1", '+'), 4, "web is served by lb1 (verified by lb2)"),
        (unit("lb1", '.'), 4, "unverified, because no other node"),
        (unit("lb1", '-'), 10, "undone.\\nweb: lb2 is MASTER, and this node is in maintenance"),
        (unfit, 10, "run `vrrpd maintenance on web` on this node"),
        (UnitObservation { role: Role::Ineligible, ..unit("lb2", '+') }, 4, "this node has not taken over"),
    ] {
        let verification = begin(MoveCommand::MaintenanceOff, vec![in_maintenance('+')]);
        let (second, text) =
            run(verification, |second| vec![if second < 4 { unit("lb2", '+') } else { after.clone() }]);
        assert!(second == end && text.contains(expected), "{second} {text}");
    }
}

#[test]
fn a_node_that_hears_a_higher_priority_only_after_the_command_stays_backup() {
    let hearing = |outranks_holder, unit| vec![UnitObservation { outranks_holder, ..unit }];
    let verification = begin(MoveCommand::MaintenanceOff, hearing(None, in_maintenance('?')));
    let (second, text) = run(verification, |_| hearing(Some(false), unit("lb2", '?')));
    assert!(second == 0 && text.starts_with("Done") && !text.contains("the move is"), "{text}");
}

#[test]
fn a_failed_undo_names_the_holder() {
    let verification = begin(MoveCommand::Switchover, vec![unit("lb1", '+')]);
    let Verdict::Failed(failed) = verification.observe(at(6), vec![unit("lb2", '-')]) else { panic!() };
    for (observed, expected) in
        [(Some(&[unit("lb3", '-')][..]), "web: lb3 is MASTER"), (None, "attempt, lb2 is MASTER")]
    {
        let text = format!("{:?}", failed.undone(observed, Some("The VRRP process exited")));
        assert!(text.contains("could not be undone") && text.contains(expected), "{text}");
    }
}
