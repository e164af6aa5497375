//! Tests of fencing, as scenarios between a node, a mock etcd and mock agents.

use std::collections::BTreeMap;

use vrrpd_model::config::{FenceAction, FenceNode};

use super::*;
use crate::takeover::services::How;

const OURS: LeaseId = LeaseId(70);
const HOLDS: Situation = Situation { lease: Some(OURS), is_returning: false, is_clean: true };
const RESTS: Situation = Situation { lease: None, is_returning: false, is_clean: true };

fn at(millis: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(1_000_000 + millis)
}

fn mark(node: &str, lease: u64) -> Mark {
    Mark { node: node.to_owned(), lease: LeaseId(lease) }
}

/// Node `a` with its peers `b`, which is fenced by a reboot, and `c`, which is fenced by power-off.
struct Fixture {
    fencing: Fencing,
    situation: Situation,
    now: u64,
    questions: u32,
    calls: u32,
    open: BTreeMap<String, CallId>,
    /// The fencing records in the mock etcd.
    marks: Vec<Mark>,
    is_silent: bool,
    trace: String,
}

impl Fixture {
    fn new(situation: Situation, marks: &[Mark]) -> Self {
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
        let (calls, open, marks) = (0, BTreeMap::new(), marks.to_vec());
        let fencing = Fencing::new("web", settings);
        let trace = String::new();
        let mut fixture =
            Self { fencing, situation, now: 0, questions: 0, calls, open, marks, is_silent: false, trace };
        fixture.go_on();
        fixture.end("status a", 0);
        fixture.trace.clear();
        fixture
    }

    /// Polls the state machine and answers its queries until it sends no more.
    fn go_on(&mut self) {
        for _ in 0..10 {
            let mut orders = Vec::new();
            let next = [&mut self.questions, &mut self.calls];
            let asked = self.fencing.go_on(at(self.now), self.situation, next, &mut orders);
            for order in orders {
                let label = match order {
                    Order::Call(id, node, task) => {
                        let label = format!("{task} {}", node.name);
                        self.open.insert(label.clone(), id);
                        label
                    }
                    Order::End(id, How::ByForce) => format!("kill {}", self.call(id)),
                    Order::End(id, How::Politely) | Order::Late(id) => format!("end {}", self.call(id)),
                };
                self.trace += &format!("{label}, ");
            }
            let Some((to, question)) = asked else { break };
            if self.is_silent {
                break;
            }
            self.answer(to, question);
        }
        if self.fencing.take_resignation() {
            self.trace += "gives up, ";
        }
        if self.fencing.is_clear() {
            self.trace += "clear, ";
        }
        self.trace = self.trace.trim_end_matches(", ").to_owned() + "\n";
    }

    fn call(&self, id: CallId) -> &str {
        self.open.iter().find(|(_, known)| **known == id).unwrap().0
    }

    fn answer(&mut self, to: QuestionId, question: Question) {
        match question {
            Question::Mark(id) => {
                self.marks.retain(|mark| mark.node != "a");
                self.marks.push(mark("a", id.0));
            }
            // Node `c` has the lease.
            Question::Unmark(id) if id != LeaseId(99) => self.marks.retain(|mark| mark.lease != id),
            _ => {}
        }
        if question != Question::Marks {
            self.trace += &format!("{question:?}, ");
        }
        let finding = Finding::Marked(self.marks.clone());
        assert!(self.fencing.hear(at(self.now), &Answer { to, sent: at(self.now), finding }));
    }

    fn wait(&mut self, millis: u64) {
        self.now += millis;
        self.go_on();
    }

    /// Lets the agent of `call` exit with `status`.
    fn end(&mut self, call: &str, status: i32) {
        let id = self.open.remove(call).unwrap_or_else(|| panic!("`{call}` was not ordered: {}", self.trace));
        assert!(self.fencing.ended(at(self.now), id, Outcome::Exited(status)));
        self.go_on();
    }

    //=> take_trace
    fn told(&mut self) -> String {
        std::mem::take(&mut self.trace)
    }
}

#[test]
//=> services_start_at_once_if_only_our_own_record_exists
fn services_start_at_once_where_only_our_own_mark_is_there() {
    let mut fixture = Fixture::new(RESTS, &[]);
    fixture.marks = vec![mark("a", 70)];
    fixture.situation = HOLDS;
    fixture.wait(1);
    assert_eq!(fixture.told(), "clear\n");
}

#[test]
//=> a_missing_own_record_is_written_before_services_start
fn a_lease_without_its_mark_gets_one_before_anything_starts() {
    let mut fixture = Fixture::new(RESTS, &[]);
    fixture.situation = HOLDS;
    fixture.wait(1);
    assert_eq!(fixture.told(), "Mark(LeaseId(70)), clear\n");
}

#[test]
//=> services_do_not_start_while_records_cannot_be_read
fn nothing_starts_while_the_store_does_not_say_who_may_run_something() {
    let mut fixture = Fixture::new(RESTS, &[]);
    (fixture.situation, fixture.is_silent) = (HOLDS, true);
    for _ in 0..51 {
        fixture.wait(1_000);
        assert!(!fixture.told().contains("clear"));
    }
    let (to, ..) = fixture.fencing.asked.unwrap();
    let finding = Finding::Unknown("no leader".to_owned());
    fixture.fencing.hear(at(fixture.now), &Answer { to, sent: at(fixture.now), finding });
    let says = fixture.fencing.obstacle().map(|remark| remark.detail.clone()).unwrap();
    assert_eq!(says, "it does not say whose services may still run: no leader");
}

#[test]
//=> a_node_with_a_record_is_rebooted_before_services_start
fn who_may_still_run_services_is_rebooted_first() {
    let mut fixture = Fixture::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    assert!(!fixture.fencing.is_clear());
    assert_eq!(fixture.fencing.obstacle().map(|remark| remark.node.as_str()), Some("b"));
    fixture.end("reboot b", 0);
    assert_eq!((fixture.told().as_str(), fixture.marks.len()), ("Unmark(LeaseId(60)), clear\n", 1));
    assert_eq!(fixture.fencing.obstacle(), None);
}

#[test]
//=> power_off_is_verified_by_status
fn one_that_is_to_be_off_must_say_so() {
    let mut fixture = Fixture::new(HOLDS, &[mark("a", 70), mark("c", 60)]);
    fixture.end("off c", 0);
    assert_eq!(fixture.told(), "status c\n");
    fixture.end("status c", 0);
    fixture.wait(1_000);
    fixture.end("status c", 2);
    assert_eq!(fixture.told(), "\nstatus c\nUnmark(LeaseId(60)), clear\n");
}

#[test]
fn a_postponed_call_is_repeated_and_is_no_failed_attempt() {
    let mut fixture = Fixture::new(HOLDS, &[mark("a", 70), mark("c", 60)]);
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
    let trace = fixture.told();
    assert!(trace.contains("Unmark(LeaseId(60)), clear") && !trace.contains("gives up"), "{trace}");
    assert_eq!(fixture.fencing.trouble(), None);
}

#[test]
fn two_tries_fail_and_another_node_may_try_for_ten_seconds() {
    let mut fixture = Fixture::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    fixture.end("reboot b", 1);
    assert_eq!(fixture.told(), "reboot b\n");
    // The second attempt hangs.
    for time in [19_999, 1, 1_000, 1_000] {
        fixture.wait(time);
    }
    assert_eq!(fixture.told(), "\nend reboot b\nkill reboot b\ngives up\n");
    assert!(fixture.fencing.rests() && fixture.fencing.obstacle().is_some());
    fixture.situation = RESTS;
    fixture.wait(9_999);
    assert!(fixture.fencing.rests());
    fixture.wait(1);
    assert!(!fixture.fencing.rests() && fixture.fencing.obstacle().is_none());
    fixture.told();
    fixture.situation = HOLDS;
    fixture.wait(1);
    assert_eq!(fixture.told(), "Mark(LeaseId(70)), reboot b\n");
}

#[test]
//=> a_node_without_a_fence_block_is_left_to_others_at_once
fn a_node_that_nobody_can_fence_is_left_to_others_at_once() {
    let fixture = Fixture::new(HOLDS, &[mark("a", 70), mark("e", 60)]);
    assert!(fixture.fencing.rests() && !fixture.fencing.is_clear());
}

#[test]
//=> a_resumed_lease_needs_no_fencing
fn a_successor_of_who_served_need_not_look_again() {
    let mut fixture = Fixture::new(RESTS, &[]);
    fixture.marks = vec![mark("a", 70), mark("b", 60)];
    fixture.fencing.resume(OURS);
    fixture.situation = HOLDS;
    fixture.wait(1);
    assert_eq!(fixture.told(), "clear\n");
}

#[test]
//=> fencing_ends_when_the_node_deletes_its_own_record
fn a_node_that_has_come_back_and_stopped_its_services_is_let_be() {
    // An interrupted reboot would leave the node off.
    for (node, told) in [("b", "clear\n"), ("c", "end off c, clear\n")] {
        let mut fixture = Fixture::new(HOLDS, &[mark("a", 70), mark(node, 60)]);
        fixture.marks.pop();
        fixture.wait(1_000);
        assert_eq!(fixture.told(), told);
    }
}

#[test]
//=> a_new_failure_of_the_same_node_is_reported_separately
fn each_failure_of_a_node_is_one_of_its_own() {
    let mut fixture = Fixture::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    (0..2).for_each(|_| fixture.end("reboot b", 1));
    let says =
        |fixture: &Fixture| fixture.fencing.obstacle().map(|remark| (remark.since, remark.detail.clone()));
    let first = says(&fixture).unwrap();
    assert!(first.1.contains("cannot be fenced"), "{first:?}");
    // The node recovers by itself, acquires the lease and fails again.
    (fixture.situation, fixture.marks) = (RESTS, vec![mark("b", 61)]);
    fixture.wait(60_000);
    fixture.situation = HOLDS;
    fixture.wait(1);
    let second = says(&fixture).unwrap();
    assert!(second.0 > first.0 && second.1.contains("is being fenced"), "{second:?}");
    assert!(!fixture.fencing.is_stuck());
}

#[test]
//=> a_manual_confirmation_ends_the_backoff
fn after_the_word_of_an_operator_nobody_waits_for_another_node_to_try() {
    let mut fixture = Fixture::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    (0..2).for_each(|_| fixture.end("reboot b", 1));
    fixture.situation = RESTS;
    fixture.wait(1);
    assert!(fixture.fencing.rests());
    fixture.fencing.confirm(at(fixture.now), 7, "b");
    (0..3).for_each(|_| fixture.wait(10));
    assert_eq!(fixture.fencing.take_confirmed(7), [("b".to_owned(), Confirmed::Done)]);
    assert!(!fixture.fencing.rests());
}

#[test]
//=> a_starting_node_retries_quickly_until_it_has_read_the_records
fn a_node_that_has_just_started_asks_often_until_it_knows_its_own_mark() {
    let mut fixture = Fixture::new(RESTS, &[]);
    for (has_heard, pause) in [(true, SELDOM), (false, AGAIN)] {
        (fixture.fencing.has_heard, fixture.fencing.marks) = (has_heard, None);
        fixture.is_silent = true;
        fixture.wait(1_000);
        let (to, ..) = fixture.fencing.asked.unwrap();
        let finding = Finding::Unknown("no leader".to_owned());
        fixture.fencing.hear(at(fixture.now), &Answer { to, sent: at(fixture.now), finding });
        assert_eq!(fixture.fencing.ask_at, at(fixture.now) + pause);
    }
}

#[test]
//=> losing_the_lease_cancels_fencing
fn who_has_lost_the_lease_fences_nobody() {
    let mut fixture = Fixture::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    fixture.situation = Situation { is_returning: true, ..RESTS };
    fixture.wait(1);
    assert_eq!(fixture.told(), "end reboot b\n");
    fixture.end("reboot b", 0);
    assert!(!fixture.fencing.is_clear());
    assert_eq!(fixture.marks.len(), 2);
}

#[test]
//=> our_own_record_is_deleted_once_services_have_stopped
fn our_own_mark_goes_when_nothing_runs_here_any_more() {
    let mut fixture = Fixture::new(Situation { is_clean: false, ..RESTS }, &[mark("a", 50), mark("b", 60)]);
    fixture.wait(60_000);
    assert_eq!(fixture.told(), "status a\n");
    fixture.situation = RESTS;
    fixture.wait(1);
    assert_eq!(fixture.told(), "Unmark(LeaseId(50))\n");
    assert_eq!(fixture.marks, [mark("b", 60)], "a node without the lease does not fence");
}

#[test]
//=> a_manual_confirmation_has_the_right_result_for_each_node
fn an_operator_says_that_a_node_is_off() {
    for (node, outcome) in [
        ("b", Confirmed::Done),
        ("c", Confirmed::Serves),
        ("delta", Confirmed::Unmarked),
        ("detla", Confirmed::Unknown(Some("delta".to_owned()))),
        ("a", Confirmed::Itself),
    ] {
        let mut fixture = Fixture::new(RESTS, &[mark("b", 60), mark("c", 99)]);
        fixture.fencing.confirm(at(fixture.now), 7, node);
        (0..3).for_each(|_| fixture.wait(10));
        if node == "c" {
            assert_eq!(fixture.fencing.take_confirmed(7), [], "its lease may end yet");
            (0..10).for_each(|_| fixture.wait(1_000));
        }
        assert_eq!(fixture.fencing.take_confirmed(7), [(node.to_owned(), outcome)]);
        assert_eq!(fixture.marks.len(), if node == "b" { 1 } else { 2 });
    }
    // The node lost power a moment ago, so its lease has not expired yet.
    let mut fixture = Fixture::new(RESTS, &[mark("c", 99)]);
    fixture.fencing.confirm(at(fixture.now), 7, "c");
    (0..5).for_each(|_| fixture.wait(1_000));
    fixture.marks = vec![mark("c", 98)];
    (0..3).for_each(|_| fixture.wait(1_000));
    assert_eq!(fixture.fencing.take_confirmed(7), [("c".to_owned(), Confirmed::Done)]);
    let mut fixture = Fixture::new(RESTS, &[mark("b", 60)]);
    fixture.is_silent = true;
    fixture.fencing.confirm(at(fixture.now), 7, "b");
    fixture.wait(9_999);
    assert_eq!(fixture.fencing.take_confirmed(7), []);
    fixture.wait(1);
    assert_eq!(fixture.fencing.take_confirmed(7), [("b".to_owned(), Confirmed::Silence)]);
}

#[test]
//=> a_node_checks_its_own_fence_device_every_minute
fn a_node_looks_once_a_minute_whether_others_could_fence_it() {
    let mut fixture = Fixture::new(RESTS, &[]);
    assert_eq!(fixture.fencing.trouble(), None);
    for (status, is_well) in [(2, false), (1, false), (0, true)] {
        fixture.wait(59_999);
        assert_eq!(fixture.told(), "\n");
        fixture.wait(1);
        fixture.end("status a", status);
        assert_eq!(fixture.fencing.trouble().is_none(), is_well, "{status}");
        fixture.told();
    }
}

#[test]
fn a_fence_that_goes_leaves_no_agent_behind() {
    let mut fixture = Fixture::new(RESTS, &[]);
    fixture.wait(60_000);
    let mut orders = Vec::new();
    fixture.fencing.stop(&mut orders);
    assert_eq!(orders, [Order::End(fixture.open["status a"], How::ByForce)]);
}
