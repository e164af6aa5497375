//! Tests of the judge's rules, and of the verdicts for repeated runs.

use super::difference::Aspect;
use super::*;
use crate::clock::SECOND;
use crate::observation::Traffic;
use crate::topology::{Node, Server};

const VIP: &str = "192.0.2.100";

type Change = fn(&mut Observation);

fn healthy() -> Observation {
    Observation {
        resolution: Duration::from_millis(50),
        traffic: [(VIP.into(), Traffic { is_reachable: true, ..Traffic::default() })].into(),
        configured: [VIP.into()].into(),
        holders: [(VIP.into(), [Node::A].into())].into(),
        running: [Node::A, Node::B].into(),
        servers_in_use: Some([Server::R1, Server::R2].into()),
        survived: [(Server::R1, true)].into(),
        ..Observation::default()
    }
}

fn changed(change: Change) -> Observation {
    let mut observation = healthy();
    change(&mut observation);
    observation
}

fn traffic(observation: &mut Observation) -> &mut Traffic {
    observation.traffic.get_mut(VIP).unwrap()
}

fn set_holders(observation: &mut Observation, resource: &str, nodes: &[Node]) {
    observation.holders.insert(resource.into(), nodes.iter().copied().collect());
}

fn judge_first(control: &Observation, tested: &Observation) -> Judgement {
    Judge::new(SECOND).next(control, tested, Duration::ZERO)
}

fn effects(judgement: Judgement) -> Vec<(Effect, Aspect)> {
    let Judgement::Compared(differences) = judgement else { panic!("not judged: {judgement:?}") };
    differences.iter().map(|difference| (difference.effect(), difference.aspect())).collect()
}

#[test]
fn harm_is_worse_in_the_tested_cluster_and_better_in_the_control() {
    let cases: [(Aspect, Change); 9] = [
        (Aspect::Reachable, |harmed| traffic(harmed).is_reachable = false),
        (Aspect::Outage, |harmed| traffic(harmed).outage = Duration::from_millis(1401)),
        (Aspect::ServiceOutage, |harmed| traffic(harmed).service_outage = 2 * SECOND),
        (Aspect::Moves, |harmed| traffic(harmed).moves = 2),
        (Aspect::Holders, |harmed| harmed.holders.clear()),
        (Aspect::Holders, |harmed| set_holders(harmed, VIP, &[Node::A, Node::B])),
        (Aspect::Holders, |harmed| set_holders(harmed, "a removed VIP", &[Node::A])),
        (Aspect::Running, |harmed| harmed.running = [Node::A].into()),
        (Aspect::ConnectionSurvived, |harmed| harmed.survived = [(Server::R1, false)].into()),
    ];
    for (aspect, change) in cases {
        let harmed = changed(change);
        assert_eq!(effects(judge_first(&healthy(), &harmed)), [(Effect::Worse, aspect)]);
        assert_eq!(effects(judge_first(&harmed, &healthy())), [(Effect::Better, aspect)]);
        assert_eq!(effects(judge_first(&harmed, &harmed)), []);
    }
}

#[test]
fn both_a_missing_and_an_additional_real_server_are_worse() {
    let fewer = changed(|fewer| fewer.servers_in_use = Some([Server::R1].into()));
    assert_eq!(effects(judge_first(&healthy(), &fewer)), [(Effect::Worse, Aspect::ServersInUse)]);
    assert_eq!(effects(judge_first(&fewer, &healthy())), [(Effect::Worse, Aspect::ServersInUse)]);
}

#[test]
fn chance_and_differences_that_no_client_sees_count_as_the_same() {
    let cases: [Change; 5] = [
        |tested| traffic(tested).outage = Duration::from_millis(1400),
        |tested| traffic(tested).moves = 1,
        |tested| set_holders(tested, VIP, &[Node::B]),
        |tested| tested.survived = [(Server::R2, false)].into(),
        |tested| tested.notifications = [("script".into(), vec!["MASTER".into()])].into(),
    ];
    for tested in cases.map(changed) {
        assert_eq!(Verdict::of(&[judge_first(&healthy(), &tested)]), Verdict::Same, "{tested:?}");
    }
}

#[test]
fn a_stall_of_either_client_prevents_a_judgement() {
    let stalled = changed(|stalled| stalled.resolution = 2 * SECOND);
    assert_eq!(judge_first(&healthy(), &stalled), Judgement::Overloaded);
    assert_eq!(judge_first(&stalled, &healthy()), Judgement::Overloaded);
}

#[test]
fn clusters_with_different_masters_are_judged_only_by_their_state_after_all_repairs() {
    let failing = changed(|control| control.has_failures = true);
    let unreachable = changed(|tested| traffic(tested).is_reachable = false);
    let slow = changed(|tested| traffic(tested).outage = 5 * SECOND);
    let mut judge = Judge::new(SECOND);
    judge.next(&healthy(), &changed(|tested| set_holders(tested, VIP, &[Node::B])), SECOND);

    assert_eq!(judge.next(&failing, &unreachable, SECOND), Judgement::Diverged);
    assert_eq!(effects(judge.next(&healthy(), &unreachable, SECOND)), [(Effect::Worse, Aspect::Reachable)]);
    assert_eq!(judge.next(&healthy(), &slow, SECOND), Judgement::Diverged);
    // The previous event ended in the same state on both clusters.
    assert_eq!(effects(judge.next(&healthy(), &slow, SECOND)), [(Effect::Worse, Aspect::Outage)]);
}

#[test]
fn an_event_is_worse_only_if_the_same_aspect_is_worse_in_every_judged_run() {
    let run = |change| judge_first(&healthy(), &changed(change));
    let same = run(|_| {});
    let outage = run(|tested| traffic(tested).outage = 5 * SECOND);
    let unreachable = run(|tested| traffic(tested).is_reachable = false);
    let moves = run(|tested| traffic(tested).moves = 5);
    let better = judge_first(&changed(|control| traffic(control).moves = 5), &healthy());
    let overloaded = Judgement::Overloaded;

    let cases = [
        (vec![&better], Verdict::Better),
        (vec![&outage, &outage], Verdict::Worse),
        (vec![&outage, &unreachable], Verdict::Worse),
        (vec![&outage, &overloaded, &outage], Verdict::Worse),
        (vec![&outage, &same, &outage], Verdict::NotRepeated),
        (vec![&outage, &moves], Verdict::NotRepeated),
        (vec![&outage], Verdict::Unconfirmed),
        (vec![&outage, &overloaded], Verdict::Unconfirmed),
        (vec![&overloaded], Verdict::Overloaded),
        (vec![&overloaded, &outage, &outage], Verdict::Worse),
    ];
    for (runs, expected) in cases {
        let runs: Vec<Judgement> = runs.into_iter().cloned().collect();
        assert_eq!(Verdict::of(&runs), expected, "{runs:?}");
    }
}
