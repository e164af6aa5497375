//! Who is fenced when, and when services may start, as stories between a node, its store and its agents.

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

/// Node `a` with the other nodes `b`, which is rebooted, and `c`, which is switched off.
struct Desk {
    fencing: Fencing,
    situation: Situation,
    now: u64,
    questions: u32,
    calls: u32,
    open: BTreeMap<String, CallId>,
    /// What the store has.
    marks: Vec<Mark>,
    is_silent: bool,
    trace: String,
}

impl Desk {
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
        let mut desk =
            Self { fencing, situation, now: 0, questions: 0, calls, open, marks, is_silent: false, trace };
        desk.go_on();
        desk.end("status a", 0);
        desk.trace.clear();
        desk
    }

    /// Until the store has nothing more to answer.
    fn go_on(&mut self) {
        for _ in 0..10 {
            let mut orders = Vec::new();
            let next = [&mut self.questions, &mut self.calls];
            let asked = self.fencing.go_on(at(self.now), self.situation, next, &mut orders);
            for order in orders {
                let word = match order {
                    Order::Call(id, node, task) => {
                        let word = format!("{task} {}", node.name);
                        self.open.insert(word.clone(), id);
                        word
                    }
                    Order::End(id, How::ByForce) => format!("kill {}", self.call(id)),
                    Order::End(id, How::Politely) | Order::Late(id) => format!("end {}", self.call(id)),
                };
                self.trace += &format!("{word}, ");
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

    /// The agent of this call ends.
    fn end(&mut self, call: &str, status: i32) {
        let id = self.open.remove(call).unwrap_or_else(|| panic!("`{call}` was not ordered: {}", self.trace));
        assert!(self.fencing.ended(at(self.now), id, Outcome::Exited(status)));
        self.go_on();
    }

    fn told(&mut self) -> String {
        std::mem::take(&mut self.trace)
    }
}

#[test]
fn services_start_at_once_where_only_our_own_mark_is_there() {
    let mut desk = Desk::new(RESTS, &[]);
    desk.marks = vec![mark("a", 70)];
    desk.situation = HOLDS;
    desk.wait(1);
    assert_eq!(desk.told(), "clear\n");
}

#[test]
fn a_lease_without_its_mark_gets_one_before_anything_starts() {
    let mut desk = Desk::new(RESTS, &[]);
    desk.situation = HOLDS;
    desk.wait(1);
    assert_eq!(desk.told(), "Mark(LeaseId(70)), clear\n");
}

#[test]
fn nothing_starts_while_the_store_does_not_say_who_may_run_something() {
    let mut desk = Desk::new(RESTS, &[]);
    (desk.situation, desk.is_silent) = (HOLDS, true);
    for _ in 0..51 {
        desk.wait(1_000);
        assert!(!desk.told().contains("clear"));
    }
    let (to, ..) = desk.fencing.asked.unwrap();
    let finding = Finding::Unknown("no leader".to_owned());
    desk.fencing.hear(at(desk.now), &Answer { to, sent: at(desk.now), finding });
    let says = desk.fencing.obstacle().map(|remark| remark.detail.clone()).unwrap();
    assert_eq!(says, "it does not say whose services may still run: no leader");
}

#[test]
fn who_may_still_run_services_is_rebooted_first() {
    let mut desk = Desk::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    assert!(!desk.fencing.is_clear());
    assert_eq!(desk.fencing.obstacle().map(|remark| remark.node.as_str()), Some("b"));
    desk.end("reboot b", 0);
    assert_eq!((desk.told().as_str(), desk.marks.len()), ("Unmark(LeaseId(60)), clear\n", 1));
    assert_eq!(desk.fencing.obstacle(), None);
}

#[test]
fn one_that_is_to_be_off_must_say_so() {
    let mut desk = Desk::new(HOLDS, &[mark("a", 70), mark("c", 60)]);
    desk.end("off c", 0);
    assert_eq!(desk.told(), "status c\n");
    desk.end("status c", 0);
    desk.wait(1_000);
    desk.end("status c", 2);
    assert_eq!(desk.told(), "\nstatus c\nUnmark(LeaseId(60)), clear\n");
}

#[test]
fn a_postponed_call_is_repeated_and_is_no_failed_attempt() {
    let mut desk = Desk::new(HOLDS, &[mark("a", 70), mark("c", 60)]);
    // Each call is postponed for longer than its timeout, and the periodic status call of this node falls into that time.
    for (call, status) in [("off c", 0), ("status c", 2)] {
        for _ in 0..35 {
            let open = std::mem::take(&mut desk.open);
            assert!(open.contains_key(call), "{}", desk.trace);
            assert!(open.into_values().all(|id| desk.fencing.postpone(at(desk.now), id)));
            desk.wait(1_000);
        }
        desk.end(call, status);
    }
    desk.end("status a", 0);
    let trace = desk.told();
    assert!(trace.contains("Unmark(LeaseId(60)), clear") && !trace.contains("gives up"), "{trace}");
    assert_eq!(desk.fencing.trouble(), None);
}

#[test]
fn two_tries_fail_and_another_node_may_try_for_ten_seconds() {
    let mut desk = Desk::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    desk.end("reboot b", 1);
    assert_eq!(desk.told(), "reboot b\n");
    // The second one hangs.
    for time in [19_999, 1, 1_000, 1_000] {
        desk.wait(time);
    }
    assert_eq!(desk.told(), "\nend reboot b\nkill reboot b\ngives up\n");
    assert!(desk.fencing.rests() && desk.fencing.obstacle().is_some());
    desk.situation = RESTS;
    desk.wait(9_999);
    assert!(desk.fencing.rests());
    desk.wait(1);
    assert!(!desk.fencing.rests() && desk.fencing.obstacle().is_none());
    desk.told();
    desk.situation = HOLDS;
    desk.wait(1);
    assert_eq!(desk.told(), "Mark(LeaseId(70)), reboot b\n");
}

#[test]
fn a_node_that_nobody_can_fence_is_left_to_others_at_once() {
    let desk = Desk::new(HOLDS, &[mark("a", 70), mark("e", 60)]);
    assert!(desk.fencing.rests() && !desk.fencing.is_clear());
}

#[test]
fn a_successor_of_who_served_need_not_look_again() {
    let mut desk = Desk::new(RESTS, &[]);
    desk.marks = vec![mark("a", 70), mark("b", 60)];
    desk.fencing.resume(OURS);
    desk.situation = HOLDS;
    desk.wait(1);
    assert_eq!(desk.told(), "clear\n");
}

#[test]
fn a_node_that_has_come_back_and_stopped_its_services_is_let_be() {
    // Half a reboot would leave it off.
    for (node, told) in [("b", "clear\n"), ("c", "end off c, clear\n")] {
        let mut desk = Desk::new(HOLDS, &[mark("a", 70), mark(node, 60)]);
        desk.marks.pop();
        desk.wait(1_000);
        assert_eq!(desk.told(), told);
    }
}

#[test]
fn each_failure_of_a_node_is_one_of_its_own() {
    let mut desk = Desk::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    (0..2).for_each(|_| desk.end("reboot b", 1));
    let says = |desk: &Desk| desk.fencing.obstacle().map(|remark| (remark.since, remark.detail.clone()));
    let first = says(&desk).unwrap();
    assert!(first.1.contains("cannot be fenced"), "{first:?}");
    // It comes back by itself and takes the lease; then it fails again.
    (desk.situation, desk.marks) = (RESTS, vec![mark("b", 61)]);
    desk.wait(60_000);
    desk.situation = HOLDS;
    desk.wait(1);
    let second = says(&desk).unwrap();
    assert!(second.0 > first.0 && second.1.contains("is being fenced"), "{second:?}");
    assert!(!desk.fencing.is_stuck());
}

#[test]
fn after_the_word_of_an_operator_nobody_waits_for_another_node_to_try() {
    let mut desk = Desk::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    (0..2).for_each(|_| desk.end("reboot b", 1));
    desk.situation = RESTS;
    desk.wait(1);
    assert!(desk.fencing.rests());
    desk.fencing.confirm(at(desk.now), 7, "b");
    (0..3).for_each(|_| desk.wait(10));
    assert_eq!(desk.fencing.take_confirmed(7), [("b".to_owned(), Confirmed::Done)]);
    assert!(!desk.fencing.rests());
}

#[test]
fn a_node_that_has_just_started_asks_often_until_it_knows_its_own_mark() {
    let mut desk = Desk::new(RESTS, &[]);
    for (has_heard, pause) in [(true, SELDOM), (false, AGAIN)] {
        (desk.fencing.has_heard, desk.fencing.marks) = (has_heard, None);
        desk.is_silent = true;
        desk.wait(1_000);
        let (to, ..) = desk.fencing.asked.unwrap();
        let finding = Finding::Unknown("no leader".to_owned());
        desk.fencing.hear(at(desk.now), &Answer { to, sent: at(desk.now), finding });
        assert_eq!(desk.fencing.ask_at, at(desk.now) + pause);
    }
}

#[test]
fn who_has_lost_the_lease_fences_nobody() {
    let mut desk = Desk::new(HOLDS, &[mark("a", 70), mark("b", 60)]);
    desk.situation = Situation { is_returning: true, ..RESTS };
    desk.wait(1);
    assert_eq!(desk.told(), "end reboot b\n");
    desk.end("reboot b", 0);
    assert!(!desk.fencing.is_clear());
    assert_eq!(desk.marks.len(), 2);
}

#[test]
fn our_own_mark_goes_when_nothing_runs_here_any_more() {
    let mut desk = Desk::new(Situation { is_clean: false, ..RESTS }, &[mark("a", 50), mark("b", 60)]);
    desk.wait(60_000);
    assert_eq!(desk.told(), "status a\n");
    desk.situation = RESTS;
    desk.wait(1);
    assert_eq!(desk.told(), "Unmark(LeaseId(50))\n");
    assert_eq!(desk.marks, [mark("b", 60)], "nobody is fenced without a lease");
}

#[test]
fn an_operator_says_that_a_node_is_off() {
    for (node, outcome) in [
        ("b", Confirmed::Done),
        ("c", Confirmed::Serves),
        ("delta", Confirmed::Unmarked),
        ("detla", Confirmed::Unknown(Some("delta".to_owned()))),
        ("a", Confirmed::Itself),
    ] {
        let mut desk = Desk::new(RESTS, &[mark("b", 60), mark("c", 99)]);
        desk.fencing.confirm(at(desk.now), 7, node);
        (0..3).for_each(|_| desk.wait(10));
        if node == "c" {
            assert_eq!(desk.fencing.take_confirmed(7), [], "its lease may end yet");
            (0..10).for_each(|_| desk.wait(1_000));
        }
        assert_eq!(desk.fencing.take_confirmed(7), [(node.to_owned(), outcome)]);
        assert_eq!(desk.marks.len(), if node == "b" { 1 } else { 2 });
    }
    // The power was pulled a moment ago.
    let mut desk = Desk::new(RESTS, &[mark("c", 99)]);
    desk.fencing.confirm(at(desk.now), 7, "c");
    (0..5).for_each(|_| desk.wait(1_000));
    desk.marks = vec![mark("c", 98)];
    (0..3).for_each(|_| desk.wait(1_000));
    assert_eq!(desk.fencing.take_confirmed(7), [("c".to_owned(), Confirmed::Done)]);
    let mut desk = Desk::new(RESTS, &[mark("b", 60)]);
    desk.is_silent = true;
    desk.fencing.confirm(at(desk.now), 7, "b");
    desk.wait(9_999);
    assert_eq!(desk.fencing.take_confirmed(7), []);
    desk.wait(1);
    assert_eq!(desk.fencing.take_confirmed(7), [("b".to_owned(), Confirmed::Silence)]);
}

#[test]
fn a_node_looks_once_a_minute_whether_others_could_fence_it() {
    let mut desk = Desk::new(RESTS, &[]);
    assert_eq!(desk.fencing.trouble(), None);
    for (status, is_well) in [(2, false), (1, false), (0, true)] {
        desk.wait(59_999);
        assert_eq!(desk.told(), "\n");
        desk.wait(1);
        desk.end("status a", status);
        assert_eq!(desk.fencing.trouble().is_none(), is_well, "{status}");
        desk.told();
    }
}

#[test]
fn a_fence_that_goes_leaves_no_agent_behind() {
    let mut desk = Desk::new(RESTS, &[]);
    desk.wait(60_000);
    let mut orders = Vec::new();
    desk.fencing.stop(&mut orders);
    assert_eq!(orders, [Order::End(desk.open["status a"], How::ByForce)]);
}
