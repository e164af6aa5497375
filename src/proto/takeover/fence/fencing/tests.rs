//! Tests of fencing, as scenarios between a node, a mock etcd and mock agents.

use std::collections::BTreeMap;

use vrrpd_model::config::{FenceAction, FenceNode};

use super::*;
use crate::takeover::fence::describe_wait;
use crate::takeover::services::AgentSignal;

const OURS: LeaseId = LeaseId(70);
const HAS_LEASE: NodeState = NodeState { lease: Some(OURS), ..NO_LEASE };
const NO_LEASE: NodeState =
    NodeState { lease: None, has_unconfirmed_lease: false, is_clean: true, failed_stop: None };

fn at(millis: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(1_000_000 + millis)
}

fn record(node: &str, lease: u64) -> FencingRecord {
    FencingRecord { node: node.to_owned(), lease: LeaseId(lease) }
}

/// A test fixture for node `a`. Its peer `b` is fenced by a reboot, and its peer `c` by a power-off.
struct Fixture {
    fencing: Fencing,
    node_state: NodeState,
    now: u64,
    queries: u32,
    calls: u32,
    open: BTreeMap<String, CallId>,
    /// The fencing records in the mock etcd.
    records: Vec<FencingRecord>,
    is_unreachable: bool,
    /// Whether the test answers the checks of the peers' devices. Otherwise they succeed at once, and are not traced.
    answers_peer_checks: bool,
    trace: String,
}

impl Fixture {
    fn new(node_state: NodeState, records: &[FencingRecord]) -> Self {
        let node = |(name, action): (&str, FenceAction)| {
            Arc::new(FenceNode {
                name: name.to_owned(),
                agent: "/agent".to_owned(),
                action,
                params: Vec::new(),
                timeout: Duration::from_secs(20),
            })
        };
        let off = ["c", "delta"].map(|name| (name, FenceAction::Off));
        let nodes = [("a", FenceAction::Reboot), ("b", FenceAction::Reboot)].into_iter().chain(off);
        let settings = Arc::new(Fences { own: "a".to_owned(), nodes: nodes.map(node).collect() });
        let (calls, open, records) = (0, BTreeMap::new(), records.to_vec());
        let fencing = Fencing::new("web", settings);
        let trace = String::new();
        let mut fixture = Self {
            fencing,
            node_state,
            now: 0,
            queries: 0,
            calls,
            open,
            records,
            is_unreachable: false,
            answers_peer_checks: false,
            trace,
        };
        fixture.poll();
        fixture.end("status a", 0);
        fixture.trace.clear();
        fixture
    }

    /// Polls the fencing state machine and answers its etcd queries, until it sends no more.
    fn poll(&mut self) {
        for _ in 0..10 {
            let mut commands = Vec::new();
            let next = [&mut self.queries, &mut self.calls];
            let request = self.fencing.poll(at(self.now), self.node_state, next, &mut commands);
            for command in commands {
                let label = match command {
                    FenceCommand::Call(id, ..) if !self.answers_peer_checks && self.is_peer_check(id) => {
                        self.fencing.handle_exit(at(self.now), id, Outcome::Exited(0));
                        continue;
                    }
                    FenceCommand::Call(id, node, action) => {
                        let label = format!("{action} {}", node.name);
                        self.open.insert(label.clone(), id);
                        label
                    }
                    FenceCommand::Signal(id, AgentSignal::Kill) => format!("kill {}", self.call(id)),
                    FenceCommand::Signal(id, AgentSignal::Term) | FenceCommand::TimedOut(id) => {
                        format!("end {}", self.call(id))
                    }
                };
                self.trace += &format!("{label}, ");
            }
            let Some((to, query)) = request else { break };
            if self.is_unreachable {
                break;
            }
            self.answer(to, query);
        }
        if self.fencing.take_resignation() {
            self.trace += "gives up, ";
        }
        if self.fencing.is_clear() {
            self.trace += "clear, ";
        }
        self.trace = self.trace.trim_end_matches(", ").to_owned() + "\n";
    }

    fn is_peer_check(&self, id: CallId) -> bool {
        self.fencing.peer_checks.call().is_some_and(|call| call.is(id))
    }

    fn call(&self, id: CallId) -> &str {
        self.open.iter().find(|(_, other)| **other == id).unwrap().0
    }

    fn answer(&mut self, to: QueryId, query: Query) {
        match query {
            Query::WriteRecord(id) | Query::CreateRecord(id) => {
                self.records.retain(|record| record.node != "a");
                self.records.push(record("a", id.0));
            }
            // Node `c` has the lease.
            Query::DeleteRecord(id) if id != LeaseId(99) => self.records.retain(|record| record.lease != id),
            _ => {}
        }
        if query != Query::ListRecords {
            self.trace += &format!("{query:?}, ");
        }
        let response = Response::Records(self.records.clone());
        assert!(
            self.fencing
                .handle_reply(at(self.now), &QueryReply { query_id: to, sent: at(self.now), response })
        );
    }

    fn wait(&mut self, millis: u64) {
        self.now += millis;
        self.poll();
    }

    /// Simulates the exit of the fence agent labelled `call` with `status`.
    fn end(&mut self, call: &str, status: i32) {
        let id = self.open.remove(call).unwrap_or_else(|| panic!("`{call}` was not ordered: {}", self.trace));
        assert!(self.fencing.handle_exit(at(self.now), id, Outcome::Exited(status)));
        self.poll();
    }

    fn take_trace(&mut self) -> String {
        std::mem::take(&mut self.trace)
    }
}

#[test]
fn services_start_at_once_if_only_our_own_record_exists() {
    let mut fixture = Fixture::new(NO_LEASE, &[]);
    fixture.records = vec![record("a", 70)];
    fixture.node_state = HAS_LEASE;
    fixture.wait(1);
    assert_eq!(fixture.take_trace(), "clear\n");
}

#[test]
fn a_missing_own_record_is_written_before_services_start() {
    let mut fixture = Fixture::new(NO_LEASE, &[]);
    fixture.node_state = HAS_LEASE;
    fixture.wait(1);
    assert_eq!(fixture.take_trace(), "WriteRecord(LeaseId(70)), clear\n");
}

#[test]
fn a_backup_has_a_record_only_from_a_failed_stop_until_its_services_have_stopped() {
    let mut fixture = Fixture::new(NodeState { is_clean: false, ..NO_LEASE }, &[]);
    assert!(fixture.records.is_empty(), "a probe or stop in progress is no reason for fencing");
    for id in [5, 6] {
        fixture.node_state.failed_stop = Some(LeaseId(id));
        fixture.wait(1);
    }
    fixture.node_state = NO_LEASE;
    fixture.wait(1);
    assert_eq!(fixture.take_trace(), "CreateRecord(LeaseId(5))\n\nDeleteRecord(LeaseId(5))\n");
}

#[test]
fn services_do_not_start_while_records_cannot_be_read() {
    let mut fixture = Fixture::new(NO_LEASE, &[]);
    (fixture.node_state, fixture.is_unreachable) = (HAS_LEASE, true);
    for _ in 0..51 {
        fixture.wait(1_000);
        assert!(!fixture.take_trace().contains("clear"));
    }
    let (to, ..) = fixture.fencing.in_flight.unwrap();
    let response = Response::Failed("no leader".to_owned());
    fixture
        .fencing
        .handle_reply(at(fixture.now), &QueryReply { query_id: to, sent: at(fixture.now), response });
    let detail = fixture.fencing.blocker().map(|problem| problem.detail.clone()).unwrap();
    assert_eq!(detail, "the fencing records cannot be read: no leader");
    assert_eq!(describe_wait(&fixture.fencing.blocker().unwrap().node), "the fencing records in etcd");
}

#[test]
fn a_node_with_a_record_is_rebooted_before_services_start() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("b", 60)]);
    assert!(!fixture.fencing.is_clear());
    assert_eq!(fixture.fencing.blocker().map(|problem| problem.node.as_str()), Some("b"));
    fixture.end("reboot b", 0);
    assert_eq!(
        (fixture.take_trace().as_str(), fixture.records.len()),
        ("DeleteRecord(LeaseId(60)), clear\n", 1)
    );
    assert_eq!(fixture.fencing.blocker(), None);
}

#[test]
fn power_off_is_verified_by_status() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("c", 60)]);
    fixture.end("off c", 0);
    assert_eq!(fixture.take_trace(), "status c\n");
    fixture.end("status c", 0);
    fixture.wait(1_000);
    fixture.end("status c", 2);
    assert_eq!(fixture.take_trace(), "\nstatus c\nDeleteRecord(LeaseId(60)), clear\n");
}

#[test]
fn a_node_that_stays_powered_on_is_not_fenced() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("c", 60)]);
    for _ in 0..2 {
        fixture.end("off c", 0);
        fixture.wait(19_000);
        fixture.end("status c", 0);
    }
    assert_eq!(fixture.take_trace(), "status c\n\noff c\nstatus c\n\ngives up\n");
}

#[test]
fn fencing_moves_on_to_the_next_node_when_the_first_deletes_its_record() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("c", 60), record("b", 50)]);
    fixture.records.remove(1);
    fixture.wait(1_000);
    fixture.end("off c", 1);
    assert_eq!(fixture.take_trace(), "end off c\nreboot b\n");
}

#[test]
fn reloaded_fence_blocks_are_checked_at_once_and_used_for_the_next_fencing() {
    let mut fixture = Fixture::new(NO_LEASE, &[record("b", 60)]);
    let mut settings = fixture.fencing.settings.clone();
    Arc::make_mut(&mut Arc::make_mut(&mut settings).nodes[1]).action = FenceAction::Off;
    fixture.fencing.reconfigure(&settings);
    fixture.node_state = HAS_LEASE;
    fixture.wait(1);
    assert_eq!(fixture.take_trace(), "status a, WriteRecord(LeaseId(70)), off b\n");
}

#[test]
fn a_postponed_call_is_repeated_and_is_no_failed_attempt() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("c", 60)]);
    // Each call is postponed for longer than its timeout, and the periodic status call of this node falls into that time.
    for (call, status) in [("off c", 0), ("status c", 2)] {
        for _ in 0..35 {
            let open = std::mem::take(&mut fixture.open);
            assert!(open.contains_key(call), "{}", fixture.trace);
            assert!(open.into_values().all(|id| fixture.fencing.postpone(at(fixture.now), id)));
            fixture.wait(1_000);
        }
        fixture.end(call, status);
    }
    fixture.end("status a", 0);
    let trace = fixture.take_trace();
    assert!(trace.contains("DeleteRecord(LeaseId(60)), clear") && !trace.contains("gives up"), "{trace}");
    assert_eq!(fixture.fencing.self_check_problem(), None);
}

#[test]
fn two_tries_fail_and_another_node_may_try_for_ten_seconds() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("b", 60)]);
    fixture.end("reboot b", 1);
    assert_eq!(fixture.take_trace(), "reboot b\n");
    // The second attempt hangs.
    for time in [19_999, 1, 1_000, 1_000] {
        fixture.wait(time);
    }
    assert_eq!(fixture.take_trace(), "\nend reboot b\nkill reboot b\ngives up\n");
    assert!(fixture.fencing.is_backing_off() && fixture.fencing.blocker().is_some());
    fixture.node_state = NO_LEASE;
    fixture.wait(9_999);
    assert!(fixture.fencing.is_backing_off());
    fixture.wait(1);
    assert!(!fixture.fencing.is_backing_off() && fixture.fencing.blocker().is_none());
    fixture.take_trace();
    fixture.node_state = HAS_LEASE;
    fixture.wait(1);
    assert_eq!(fixture.take_trace(), "WriteRecord(LeaseId(70)), reboot b\n");
}

#[test]
fn a_node_without_a_fence_block_is_left_to_others_at_once() {
    let fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("e", 60)]);
    assert!(fixture.fencing.is_backing_off() && !fixture.fencing.is_clear());
}

#[test]
fn a_resumed_lease_needs_no_fencing() {
    let mut fixture = Fixture::new(NO_LEASE, &[]);
    fixture.records = vec![record("a", 70), record("b", 60)];
    fixture.fencing.resume(OURS);
    fixture.node_state = HAS_LEASE;
    fixture.wait(1);
    assert_eq!(fixture.take_trace(), "clear\n");
}

#[test]
fn fencing_ends_when_the_node_deletes_its_own_record() {
    // An interrupted reboot would leave the node off.
    for (node, trace) in [("b", "clear\n"), ("c", "end off c, clear\n")] {
        let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record(node, 60)]);
        fixture.records.pop();
        fixture.wait(1_000);
        assert_eq!(fixture.take_trace(), trace);
    }
}

#[test]
fn a_new_failure_of_the_same_node_is_reported_separately() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("b", 60)]);
    (0..2).for_each(|_| fixture.end("reboot b", 1));
    let detail =
        |fixture: &Fixture| fixture.fencing.blocker().map(|problem| (problem.since, problem.detail.clone()));
    let first = detail(&fixture).unwrap();
    assert!(first.1.contains("cannot be fenced"), "{first:?}");
    // The node recovers by itself, acquires the lease and fails again.
    (fixture.node_state, fixture.records) = (NO_LEASE, vec![record("b", 61)]);
    fixture.wait(60_000);
    fixture.node_state = HAS_LEASE;
    fixture.wait(1);
    let second = detail(&fixture).unwrap();
    assert!(second.0 > first.0 && second.1.contains("is being fenced"), "{second:?}");
    assert!(!fixture.fencing.is_stuck());
}

#[test]
fn a_manual_confirmation_ends_the_backoff() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("b", 60)]);
    (0..2).for_each(|_| fixture.end("reboot b", 1));
    fixture.node_state = NO_LEASE;
    fixture.wait(1);
    assert!(fixture.fencing.is_backing_off());
    fixture.fencing.confirm(at(fixture.now), 7, "b");
    (0..3).for_each(|_| fixture.wait(10));
    assert_eq!(fixture.fencing.take_confirmed(7), [("b".to_owned(), ConfirmationResult::Done)]);
    assert!(!fixture.fencing.is_backing_off());
}

#[test]
fn a_starting_node_retries_quickly_until_it_has_read_the_records() {
    let mut fixture = Fixture::new(NO_LEASE, &[]);
    for (has_read, pause) in [(true, SLOW_RETRY_INTERVAL), (false, RETRY_INTERVAL)] {
        (fixture.fencing.has_read_records, fixture.fencing.records) = (has_read, None);
        fixture.is_unreachable = true;
        fixture.wait(1_000);
        let (to, ..) = fixture.fencing.in_flight.unwrap();
        let response = Response::Failed("no leader".to_owned());
        fixture
            .fencing
            .handle_reply(at(fixture.now), &QueryReply { query_id: to, sent: at(fixture.now), response });
        assert_eq!(fixture.fencing.next_query_at, at(fixture.now) + pause);
    }
}

#[test]
fn losing_the_lease_cancels_fencing() {
    let mut fixture = Fixture::new(HAS_LEASE, &[record("a", 70), record("b", 60)]);
    fixture.node_state = NodeState { has_unconfirmed_lease: true, ..NO_LEASE };
    fixture.wait(1);
    assert_eq!(fixture.take_trace(), "end reboot b\n");
    fixture.end("reboot b", 0);
    assert!(!fixture.fencing.is_clear());
    assert_eq!(fixture.records.len(), 2);
}

#[test]
fn our_own_record_is_deleted_once_services_have_stopped() {
    let mut fixture =
        Fixture::new(NodeState { is_clean: false, ..NO_LEASE }, &[record("a", 50), record("b", 60)]);
    fixture.wait(60_000);
    assert_eq!(fixture.take_trace(), "status a\n");
    fixture.node_state = NO_LEASE;
    fixture.wait(1);
    assert_eq!(fixture.take_trace(), "DeleteRecord(LeaseId(50))\n");
    assert_eq!(fixture.records, [record("b", 60)], "a node without the lease does not fence");
}

#[test]
fn a_manual_confirmation_has_the_right_result_for_each_node() {
    for (node, outcome) in [
        ("b", ConfirmationResult::Done),
        ("c", ConfirmationResult::HoldsLease),
        ("delta", ConfirmationResult::NoRecord),
        ("detla", ConfirmationResult::Unknown(Some("delta".to_owned()))),
        ("a", ConfirmationResult::LocalNode),
    ] {
        let mut fixture = Fixture::new(NO_LEASE, &[record("b", 60), record("c", 99)]);
        fixture.fencing.confirm(at(fixture.now), 7, node);
        (0..3).for_each(|_| fixture.wait(10));
        if node == "c" {
            assert_eq!(fixture.fencing.take_confirmed(7), [], "its lease may end yet");
            (0..10).for_each(|_| fixture.wait(1_000));
        }
        assert_eq!(fixture.fencing.take_confirmed(7), [(node.to_owned(), outcome)]);
        assert_eq!(fixture.records.len(), if node == "b" { 1 } else { 2 });
    }
    // The node lost power a moment ago, so its lease has not expired yet.
    let mut fixture = Fixture::new(NO_LEASE, &[record("c", 99)]);
    fixture.fencing.confirm(at(fixture.now), 7, "c");
    (0..5).for_each(|_| fixture.wait(1_000));
    fixture.records = vec![record("c", 98)];
    (0..3).for_each(|_| fixture.wait(1_000));
    assert_eq!(fixture.fencing.take_confirmed(7), [("c".to_owned(), ConfirmationResult::Done)]);
    let mut fixture = Fixture::new(NO_LEASE, &[record("b", 60)]);
    fixture.is_unreachable = true;
    fixture.fencing.confirm(at(fixture.now), 7, "b");
    fixture.wait(9_999);
    assert_eq!(fixture.fencing.take_confirmed(7), []);
    fixture.wait(1);
    assert_eq!(fixture.fencing.take_confirmed(7), [("b".to_owned(), ConfirmationResult::TimedOut)]);
}

#[test]
fn a_node_checks_its_own_fence_device_every_minute() {
    let mut fixture = Fixture::new(NO_LEASE, &[]);
    assert_eq!(fixture.fencing.self_check_problem(), None);
    for (status, is_well) in [(2, false), (1, false), (0, true)] {
        fixture.wait(59_999);
        assert_eq!(fixture.take_trace(), "\n");
        fixture.wait(1);
        fixture.end("status a", status);
        assert_eq!(fixture.fencing.self_check_problem().is_none(), is_well, "{status}");
        fixture.take_trace();
    }
}

#[test]
fn stopping_kills_all_fence_agents() {
    let mut fixture = Fixture::new(NO_LEASE, &[]);
    fixture.wait(60_000);
    let mut commands = Vec::new();
    fixture.fencing.stop(&mut commands);
    assert_eq!(commands, [FenceCommand::Signal(fixture.open["status a"], AgentSignal::Kill)]);
}

/// Returns a backup whose only peer is `b`, and whose first check of that peer's device is running.
fn checking_b() -> Fixture {
    let mut fixture = Fixture::new(NO_LEASE, &[]);
    let mut settings = fixture.fencing.settings.clone();
    Arc::make_mut(&mut settings).nodes.truncate(2);
    fixture.fencing.reconfigure(&settings);
    fixture.answers_peer_checks = true;
    fixture.wait(5_000);
    fixture.end("status a", 0);
    fixture.wait(5_000);
    assert_eq!(fixture.take_trace(), "status a\n\nstatus b\n");
    fixture
}

/// Follows the deadlines until the next check of `b` starts, and returns the seconds until then. No such check may
/// overlap with one of this node's own device.
fn seconds_until_b_is_checked(fixture: &mut Fixture) -> u64 {
    let start = fixture.now;
    while !fixture.open.contains_key("status b") {
        let delay = fixture.fencing.deadline().unwrap().since(at(fixture.now));
        assert!(!delay.is_zero() && fixture.now < start + 7_200_000, "{}", fixture.trace);
        fixture.wait(delay.as_millis().try_into().unwrap());
        if fixture.open.contains_key("status a") {
            assert!(!fixture.open.contains_key("status b"));
            fixture.end("status a", 0);
        }
    }
    (fixture.now - start) / 1_000
}

#[test]
fn a_peer_s_device_is_reported_after_two_failures_and_affects_nothing_else() {
    let mut fixture = checking_b();
    // The columns are the exit status, whether a problem follows, and the least time until the next check.
    for (status, is_reported, pause) in
        [(1, false, 10), (2, false, 3_600), (1, false, 10), (1, true, 300), (1, true, 300), (0, false, 3_600)]
    {
        fixture.end("status b", status);
        let reported: Vec<_> = fixture.fencing.peer_check_problems().map(|problem| &problem.node).collect();
        assert_eq!(reported, if is_reported { vec!["b"] } else { vec![] });
        assert!(fixture.fencing.self_check_problem().is_none() && !fixture.fencing.is_stuck());

        let waited = seconds_until_b_is_checked(&mut fixture);
        assert!((pause..=pause + 35).contains(&waited), "{waited} s after status {status}");
    }
}

#[test]
fn a_peer_s_device_that_does_not_answer_is_reported() {
    let mut fixture = checking_b();
    for _ in 0..2 {
        seconds_until_b_is_checked(&mut fixture);
        fixture.wait(20_000);
        fixture.end("status b", 0);
    }
    assert!(fixture.fencing.peer_check_problems().any(|problem| problem.detail.contains("timed out")));
}

#[test]
fn fencing_ends_the_check_of_a_peer_s_device_and_does_not_wait_for_it() {
    let mut fixture = checking_b();
    fixture.records = vec![record("a", 70), record("b", 60)];
    fixture.node_state = HAS_LEASE;
    fixture.wait(1);
    fixture.wait(10_000);
    assert_eq!(fixture.take_trace(), "reboot b, kill status b\n\n");

    // The agent of another `vrrp_takeover` block has the same effect.
    let mut fixture = checking_b();
    fixture.fencing.set_switching_power(true);
    fixture.wait(1);
    fixture.wait(10_000);
    fixture.fencing.set_switching_power(false);
    fixture.wait(5_000);
    assert_eq!(fixture.take_trace(), "kill status b\n\nstatus b\n");
}
