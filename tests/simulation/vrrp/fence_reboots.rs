//! A reboot by a fence agent takes seconds, in which the machine is switched off and on. Whatever happens meanwhile, the
//! machine does not get the VIP, and does not stay powered off.

use std::sync::Arc;

use vrrpd_proto::engine::{OperatorAction, OperatorCommand, OperatorReply, TargetOutcome};
use vrrpd_simulate::lan::{AgentBehavior, HostState, Lan};

use super::fences::{Invariants, active_node, await_next_active, is_waiting_for_fence, nodes_of};
use super::harness::conf::{ms, secs};
use super::harness::models::{address, fenced, preempting};

/// Cuts node 0 off until node 1 has begun to fence it. The agent cuts the power after 4 s and restores it after 8 s.
/// Node 2 is stopped, so that no other node can repeat the fencing.
fn fencing_has_begun() -> Lan<Invariants> {
    let mut lan = nodes_of(1, &|own, priority| preempting(fenced(own, priority)));
    lan.stop(2).unwrap();
    lan.run_for(secs(1));
    lan.fence_agents = AgentBehavior::Slow(secs(4));
    lan.network.partition(0, &[&[0], &[1]]);
    lan.etcd.cut.push(0);
    while !is_waiting_for_fence(&lan, 1) {
        lan.run_for(ms(10));
    }
    lan
}

fn heal(lan: &mut Lan<Invariants>) {
    lan.network.heal();
    lan.etcd.cut.clear();
}

/// Runs until node 0 loses power. It must not get the VIP before.
fn await_power_off(lan: &mut Lan<Invariants>) {
    let limit = lan.now() + secs(5);
    while lan.hosts()[0].state() != HostState::Off {
        assert!(lan.now() < limit, "the agent was ended");
        assert!(lan.holders(address(51)).iter().all(|holder| holder.host != 0));
        lan.run_for(ms(10));
    }
}

fn assert_node_0_returns(lan: &mut Lan<Invariants>) {
    lan.run_for(secs(120));
    assert_eq!((lan.hosts()[0].state(), active_node(lan)), (HostState::Running, Some(0)));
}

#[test]
fn a_master_that_returns_does_not_preempt_until_its_reboot_has_ended() {
    let mut lan = fencing_has_begun();
    heal(&mut lan);
    await_power_off(&mut lan);
    assert_eq!(active_node(&lan), Some(1));
    assert_node_0_returns(&mut lan);
}

#[test]
fn a_handover_is_refused_while_the_agent_runs() {
    let maintenance = OperatorAction::EnterMaintenance { release: false, force: false };
    for action in [OperatorAction::SwitchOver { release: false }, maintenance] {
        let mut lan = fencing_has_begun();
        heal(&mut lan);
        await_next_active(&mut lan, Some(0), secs(3));
        let command = OperatorCommand { id: 1, names: vec!["VI".to_owned()], action, info: Arc::default() };
        lan.send_command(1, command).unwrap();
        await_power_off(&mut lan);
        let refusal = OperatorReply::Ended(vec![("VI".into(), TargetOutcome::FenceAgentRunning)]);
        assert_eq!(lan.take_replies(1), [(1, refusal)]);
        assert_node_0_returns(&mut lan);
    }
}

#[test]
fn a_stop_waits_for_the_agent() {
    for has_returned in [false, true] {
        let mut lan = fencing_has_begun();
        if has_returned {
            heal(&mut lan);
            await_next_active(&mut lan, Some(0), secs(3));
        }
        lan.stop(1).unwrap();
        await_power_off(&mut lan);
        assert_eq!(active_node(&lan), has_returned.then_some(1));
        heal(&mut lan);
        lan.run_for(secs(6));
        assert_eq!(lan.hosts()[1].state(), HostState::Stopped);
        assert_node_0_returns(&mut lan);
    }
}

#[test]
fn a_node_that_loses_the_lease_switches_the_power_on_again() {
    let mut lan = fencing_has_begun();
    await_power_off(&mut lan);
    heal(&mut lan);
    let action = OperatorAction::EnterMaintenance { release: true, force: true };
    let command = OperatorCommand { id: 1, names: vec!["VI".to_owned()], action, info: Arc::default() };
    lan.send_command(1, command).unwrap();
    assert_node_0_returns(&mut lan);
}
