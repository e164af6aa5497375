//! Order, deadlines and failures, as tables of what is ordered when.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::config::model::{Agent, VrrpService};
use crate::takeover::How;

fn at(millis: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(1_000_000 + millis)
}

fn service(name: &str) -> Arc<VrrpService> {
    let second = Duration::from_secs(1);
    Arc::new(VrrpService {
        name: name.to_owned(),
        agent: Agent::Program("/agent".to_owned()),
        params: Vec::new(),
        start_timeout: 5 * second,
        stop_timeout: 5 * second,
        timeout: 2 * second,
        interval: 10 * second,
    })
}

fn settings(above: &[&str], below: &[&str]) -> VrrpTakeover {
    let list = |names: &[&str]| names.iter().map(|name| service(name)).collect();
    let (above, below) = (list(above), list(below));
    let fail_time = Duration::from_secs(600);
    VrrpTakeover {
        name: "web".to_owned(),
        members: Vec::new(),
        above,
        below,
        fail_limit: 3,
        fail_time,
        lease: None,
        fence: None,
    }
}

/// A takeover, its clock, and what was ordered.
struct Node {
    takeover: Takeover,
    aim: Aim,
    now: u64,
    next: u32,
    calls: BTreeMap<String, CallId>,
    trace: String,
}

impl Node {
    fn new(settings: VrrpTakeover) -> Self {
        let takeover = Takeover::new(settings, false, |_| Condition::Stopped);
        Self { takeover, aim: Aim::Rest, now: 0, next: 0, calls: BTreeMap::new(), trace: String::new() }
    }

    /// What is ordered when the time is `now`, in words.
    fn orders(&mut self) -> Vec<String> {
        let mut orders = Vec::new();
        self.takeover.go_on(at(self.now), self.aim, &mut self.next, &mut orders);
        let word = |order: Order| match order {
            Order::Call(id, service, task) => {
                let word = format!("{task} {}", service.name);
                self.calls.insert(word.clone(), id);
                word
            }
            Order::End(id, how) => {
                let call = self.calls.iter().find(|(_, known)| **known == id).unwrap().0;
                format!("{} {call}", if how == How::Politely { "end" } else { "kill" })
            }
            Order::Release => "addresses come".to_owned(),
            Order::Withhold => "addresses go".to_owned(),
        };
        orders.into_iter().map(word).collect()
    }

    /// One line of a story: `serve`, `leave`, `rest`, `MILLIS`, or a call with how it ends.
    fn tell(&mut self, line: &str) {
        match line.rsplit_once(' ') {
            None => match line {
                "serve" => self.aim = Aim::Serve,
                "leave" => self.aim = Aim::Leave,
                "rest" => self.aim = Aim::Rest,
                time => self.now += time.parse::<u64>().unwrap(),
            },
            Some((call, status)) => {
                let id = self.calls.remove(call).unwrap_or_else(|| panic!("`{call}` was not ordered"));
                let outcome = status.parse().map_or(Outcome::Killed(9), Outcome::Exited);
                assert!(self.takeover.ended(at(self.now), id, outcome));
            }
        }
        let orders = self.orders();
        self.trace += format!("{line}: {}", orders.join(", ")).trim_end();
        self.trace.push('\n');
    }
}

fn story(above: &[&str], below: &[&str], lines: &[&str]) -> String {
    let mut node = Node::new(settings(above, below));
    lines.iter().for_each(|line| node.tell(line));
    node.trace
}

#[test]
fn one_that_a_reload_has_removed_and_that_does_not_stop_counts_until_it_does() {
    let mut node = Node::new(settings(&["fs"], &[]));
    ["serve", "start fs 0"].iter().for_each(|line| node.tell(line));
    node.takeover.reconfigure(settings(&["db"], &[]));
    ["rest", "stop db 0", "stop fs 1"].iter().for_each(|line| node.tell(line));
    assert!(node.takeover.is_at_rest() && !node.takeover.is_clean(), "{}", node.trace);
    node.takeover.reconfigure(settings(&["fs"], &[]));
    ["1", "stop fs 0"].iter().for_each(|line| node.tell(line));
    assert!(node.takeover.is_clean(), "{}", node.trace);
}

#[test]
fn services_start_from_top_to_bottom_and_stop_the_other_way_round() {
    let lines =
        ["serve", "start fs 0", "start db 0", "start app 0", "leave", "stop app 0", "stop db 0", "stop fs 0"];
    insta::assert_snapshot!(story(&["fs", "db"], &["app"], &lines), @"
    serve: start fs
    start fs 0: start db
    start db 0: addresses come, start app
    start app 0:
    leave: stop app
    stop app 0: addresses go, stop db
    stop db 0: stop fs
    stop fs 0:
    ");
}

#[test]
fn one_that_has_lost_its_addresses_stops_everything_after_them() {
    let lines = ["serve", "start fs 0", "start app 0", "rest", "stop app 0", "stop fs 0"];
    insta::assert_snapshot!(story(&["fs"], &["app"], &lines), @"
    serve: start fs
    start fs 0: addresses come, start app
    start app 0:
    rest: addresses go, stop app
    stop app 0: stop fs
    stop fs 0:
    ");
}

#[test]
fn a_better_node_ends_a_takeover_at_any_step() {
    let lines =
        ["serve", "start fs 0", "rest", "start db killed", "stop db 0", "serve", "stop fs 0", "start fs 0"];
    insta::assert_snapshot!(story(&["fs", "db"], &[], &lines), @"
    serve: start fs
    start fs 0: start db
    rest: end start db
    start db killed: stop db
    stop db 0: stop fs
    serve:
    stop fs 0: start fs
    start fs 0: start db
    ");
}

#[test]
fn a_start_that_hangs_is_ended_and_the_node_gives_up() {
    let lines = ["serve", "4999", "1", "1000", "1000", "stop fs 0", "599999", "1"];
    insta::assert_snapshot!(story(&["fs"], &[], &lines), @"
    serve: start fs
    4999:
    1: end start fs
    1000: kill start fs
    1000: stop fs
    stop fs 0:
    599999:
    1:
    ");
}

#[test]
fn a_stop_that_hangs_holds_up_nobody_for_ever() {
    let lines = [
        "serve",
        "start fs 0",
        "start db 0",
        "leave",
        "5000",
        "1000",
        "1000",
        "stop fs 0",
        "serve",
        "stop db 0",
        "start fs 0",
    ];
    insta::assert_snapshot!(story(&["fs", "db"], &[], &lines), @"
    serve: start fs
    start fs 0: start db
    start db 0: addresses come
    leave: addresses go, stop db
    5000: end stop db
    1000: kill stop db
    1000: stop fs
    stop fs 0:
    serve: stop db
    stop db 0: start fs
    start fs 0: start db
    ");
}

#[test]
fn a_service_that_fails_starts_again_with_what_stands_below_it() {
    let lines = [
        "serve",
        "start fs 0",
        "start db 0",
        "10000",
        "monitor fs 7",
        "monitor db killed",
        "stop db 0",
        "stop fs 0",
        "start fs 0",
        "start db 0",
    ];
    insta::assert_snapshot!(story(&["fs"], &["db"], &lines), @"
    serve: start fs
    start fs 0: addresses come, start db
    start db 0:
    10000: monitor fs, monitor db
    monitor fs 7: kill monitor db
    monitor db killed: stop db
    stop db 0: addresses go, stop fs
    stop fs 0: start fs
    start fs 0: addresses come, start db
    start db 0:
    ");
}

#[test]
fn the_third_failure_in_time_is_the_last() {
    let round = ["10000", "monitor fs 7", "stop fs 0", "start fs 0"];
    let lines = ["serve", "start fs 0"].into_iter().chain(round).chain(round).chain([
        "10000",
        "monitor fs 7",
        "stop fs 0",
    ]);
    insta::assert_snapshot!(story(&["fs"], &[], &lines.collect::<Vec<_>>()), @"
    serve: start fs
    start fs 0: addresses come
    10000: monitor fs
    monitor fs 7: addresses go, stop fs
    stop fs 0: start fs
    start fs 0: addresses come
    10000: monitor fs
    monitor fs 7: addresses go, stop fs
    stop fs 0: start fs
    start fs 0: addresses come
    10000: monitor fs
    monitor fs 7: addresses go, stop fs
    stop fs 0:
    ");
}

#[test]
fn a_service_that_cannot_run_here_is_not_started_again() {
    let unit = Agent::Systemd("fs.service".to_owned());
    for (agent, status, starts) in
        [(None, 1, true), (None, 2, false), (None, 6, false), (Some(unit), 3, true)]
    {
        let mut settings = settings(&["fs"], &[]);
        agent.into_iter().for_each(|agent| Arc::make_mut(&mut settings.above[0]).agent = agent);
        let mut node = Node::new(settings);
        for line in ["serve", "start fs 0", "10000", &format!("monitor fs {status}"), "stop fs 0"] {
            node.tell(line);
        }
        assert_eq!(node.trace.ends_with("stop fs 0: start fs\n"), starts, "{}", node.trace);
        assert_eq!(node.takeover.gives_up(), !starts, "{status}");
    }
}

#[test]
fn a_reload_restarts_what_it_changes_and_what_stands_below_that() {
    let mut node = Node::new(settings(&["fs", "db"], &["app"]));
    for line in ["serve", "start fs 0", "start db 0", "start app 0"] {
        node.tell(line);
    }
    let mut changed = settings(&["fs", "db"], &["app"]);
    Arc::make_mut(&mut changed.above[0]).stop_timeout = Duration::from_secs(1);
    Arc::make_mut(&mut changed.above[1]).params.push(("disk".to_owned(), "sdb".to_owned()));
    node.takeover.reconfigure(changed);
    node.trace.clear();
    for line in ["0", "stop app 0", "stop db 0", "start db 0", "start app 0", "0"] {
        node.tell(line);
    }
    insta::assert_snapshot!(node.trace, @"
    0: stop app
    stop app 0: addresses go, stop db
    stop db 0: start db
    start db 0: addresses come, start app
    start app 0:
    0:
    ");
}

/// What an agent may come to: done, failed, or nothing in time.
fn endings() -> impl Strategy<Value = Vec<(u8, u8)>> {
    prop::collection::vec((0..12_u8, 0..8_u8), 0..200)
}

proptest! {
    /// Whatever agents do: an address is there only while everything above it runs, one thing changes at a time, and
    /// in the end the node serves, or has given up, or rests.
    #[test]
    fn the_order_holds_and_nobody_waits_for_ever(endings in endings()) {
        let mut node = Node::new(settings(&["a", "b"], &["c"]));
        for (what, which) in endings {
            match what {
                0 => node.aim = Aim::Serve,
                1 => node.aim = Aim::Leave,
                2 => node.aim = Aim::Rest,
                3 => node.now += 1_000 * u64::from(which),
                _ => {
                    let call = node.calls.keys().nth(usize::from(which)).cloned();
                    let id = call.and_then(|call| node.calls.remove(&call));
                    let status = i32::from(what % 4 == 0);
                    id.into_iter().for_each(|id| {
                        node.takeover.ended(at(node.now), id, Outcome::Exited(status));
                    });
                }
            }
            node.orders();
            check(&node);
        }
        // From here on nobody answers: everything runs into its deadline.
        node.aim = Aim::Leave;
        for _ in 0..60 {
            node.now += 1_000;
            node.orders();
            check(&node);
        }
        prop_assert!(node.takeover.is_at_rest(), "{:?}", node.takeover);
    }
}

fn check(node: &Node) {
    let services = &node.takeover.services;
    let busy = services.iter().filter(|one| one.call.as_ref().is_some_and(|call| call.task != Task::Monitor));
    let busy = busy.count();
    assert!(busy <= 1, "{services:?}");
    let ends = services.iter().any(|one| one.call.as_ref().is_some_and(|call| call.patience.has_ended()));
    if busy > 0 || ends {
        // On its way.
        return;
    }
    let address = node.takeover.settings.above.len();
    let runs = |service: &Service| service.condition == Condition::Running;
    assert!(!node.takeover.is_open || services[..address].iter().all(runs), "{services:?}");
    let first = services.iter().position(|service| !runs(service)).unwrap_or(services.len());
    assert!(!services[first..].iter().any(runs), "{services:?}");
}
