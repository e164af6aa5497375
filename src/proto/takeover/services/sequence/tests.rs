//! Tests of service order, timeouts and failures, written as tables of events and the resulting commands.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use vrrpd_model::config::{Agent, OnFail, VrrpService};

use super::*;
use crate::takeover::services::{AgentSignal, ServiceState};
use crate::track::Outcome;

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
        on_fail: OnFail::Failover,
        has_default_start_timeout: false,
        has_default_stop_timeout: false,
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

/// The services of a `vrrp_takeover` block, with a simulated clock and a trace of their commands.
struct Node {
    takeover: Takeover,
    goal: Goal,
    now: u64,
    next: u32,
    calls: BTreeMap<String, CallId>,
    trace: String,
}

impl Node {
    fn new(settings: VrrpTakeover) -> Self {
        let takeover = Takeover::new(settings, false, |_| Condition::Stopped);
        Self { takeover, goal: Goal::Stop, now: 0, next: 0, calls: BTreeMap::new(), trace: String::new() }
    }

    /// Polls the service state machine and returns the agent calls and signals that it requests, as text.
    fn commands(&mut self) -> Vec<String> {
        let mut commands = Vec::new();
        self.takeover.poll(at(self.now), self.goal, &mut self.next, &mut commands);
        let label = |command: ServiceCommand| match command {
            ServiceCommand::Call(id, service, task) => {
                let action = if task == Task::Probe { "probe".to_owned() } else { task.to_string() };
                let label = format!("{action} {}", service.name);
                self.calls.insert(label.clone(), id);
                label
            }
            ServiceCommand::Signal(id, how) => {
                let call = self.calls.iter().find(|(_, other)| **other == id).unwrap().0;
                format!("{} {call}", if how == AgentSignal::Term { "end" } else { "kill" })
            }
            ServiceCommand::AssignVips => "addresses come".to_owned(),
            ServiceCommand::WithholdVips => "addresses go".to_owned(),
        };
        commands.into_iter().map(label).collect()
    }

    /// Runs one line of a test scenario: a target state, elapsed milliseconds, an operator's command, or an
    /// agent call with its result.
    fn play(&mut self, line: &str) {
        let now = at(self.now);
        match line.rsplit_once(' ') {
            None => match line {
                "serve" => self.goal = Goal::Run,
                "move" => self.goal = Goal::Move,
                "leave" => self.goal = Goal::Leave,
                "rest" => self.goal = Goal::Stop,
                time => self.now += time.parse::<u64>().unwrap(),
            },
            Some(("cleanup", name)) => self.takeover.cleanup(now, name).unwrap(),
            Some(("restart", name)) => self.takeover.restart(now, name).unwrap(),
            Some(("manage", name)) => self.takeover.set_managed(name, true).unwrap(),
            Some(("unmanage", name)) => self.takeover.set_managed(name, false).unwrap(),
            Some((call, status)) => {
                let id = self.calls.remove(call);
                let id = id.unwrap_or_else(|| panic!("`{call}` was not ordered:\n{}", self.trace));
                let result = match status {
                    "postponed" => CallResult::Postponed,
                    "unknown" => CallResult::Unknown,
                    "missing" => Outcome::NotStarted.into(),
                    "killed" => Outcome::Killed(9).into(),
                    status => Outcome::Exited(status.parse().unwrap()).into(),
                };
                assert!(self.takeover.has_call(id));
                self.takeover.handle_exit(now, id, result);
            }
        }
        let commands = self.commands();
        self.trace += format!("{line}: {}", commands.join(", ")).trim_end();
        self.trace.push('\n');
        assert!(self.takeover.deadline().is_none_or(|deadline| deadline > at(self.now)), "{}", self.trace);
    }

    /// Runs a test scenario of `EVENT: COMMANDS` lines, and asserts that each event causes exactly those commands.
    #[track_caller]
    fn expect(&mut self, scenario: &str) {
        self.trace.clear();
        let lines: Vec<&str> = scenario.trim().lines().map(str::trim).collect();
        lines.iter().for_each(|line| self.play(line.split_once(':').unwrap().0));
        assert_eq!(self.trace.lines().collect::<Vec<_>>(), lines);
    }

    /// Returns a MASTER whose services are all running.
    fn serving(settings: VrrpTakeover) -> Self {
        let takeover = Takeover::new(settings.clone(), true, |_| Condition::Running);
        let mut node = Self { takeover, ..Self::new(settings) };
        node.expect("serve:");
        node
    }

    fn states(&self) -> Vec<(ServiceState, u32)> {
        self.takeover.statuses().map(|status| (status.state, status.failure_count)).collect()
    }
}

fn trace_of(above: &[&str], below: &[&str], lines: &[&str]) -> String {
    let mut node = Node::new(settings(above, below));
    lines.iter().for_each(|line| node.play(line));
    node.trace
}

#[test]
fn a_removed_service_whose_stop_failed_is_tracked_until_it_stops() {
    let mut node = Node::new(settings(&["fs"], &[]));
    ["serve", "start fs 0"].iter().for_each(|line| node.play(line));
    node.takeover.reconfigure(settings(&["db"], &[]));
    ["rest", "probe db 7", "stop fs 1"].iter().for_each(|line| node.play(line));
    assert!(node.takeover.is_stopped() && !node.takeover.is_clean(), "{}", node.trace);
    node.takeover.reconfigure(settings(&["fs"], &[]));
    ["1", "probe fs 0", "stop fs 0"].iter().for_each(|line| node.play(line));
    assert!(node.takeover.is_clean(), "{}", node.trace);
}

#[test]
fn services_start_from_top_to_bottom_and_stop_the_other_way_round() {
    let lines =
        ["serve", "start fs 0", "start db 0", "start app 0", "leave", "stop app 0", "stop db 0", "stop fs 0"];
    insta::assert_snapshot!(trace_of(&["fs", "db"], &["app"], &lines), @"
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
fn a_node_that_lost_its_vips_stops_all_services() {
    let lines = ["serve", "start fs 0", "start app 0", "rest", "stop app 0", "stop fs 0"];
    insta::assert_snapshot!(trace_of(&["fs"], &["app"], &lines), @"
    serve: start fs
    start fs 0: addresses come, start app
    start app 0:
    rest: addresses go, stop app
    stop app 0: stop fs
    stop fs 0:
    ");
}

#[test]
fn a_start_in_progress_finishes_before_the_service_is_stopped() {
    Node::new(settings(&["fs", "db"], &[])).expect(
        "serve: start fs
        start fs 0: start db
        rest:
        4000:
        start db 0: stop db
        stop db 0: stop fs
        serve:
        stop fs 0: start fs
        start fs 0: start db",
    );
}

#[test]
fn a_service_in_an_unknown_state_is_stopped_only_if_its_probe_does_not_find_it_stopped() {
    for (status, stops) in [(7, false), (5, false), (0, true), (1, true), (3, true)] {
        let settings = settings(&["fs"], &[]);
        let takeover = Takeover::new(settings.clone(), false, |_| Condition::Unknown);
        let mut node = Node { takeover, ..Node::new(settings) };
        node.expect(&format!("rest: probe fs\nprobe fs {status}:{}", if stops { " stop fs" } else { "" }));
        assert_eq!(node.takeover.is_clean(), !stops);
    }
}

#[test]
fn a_service_found_running_out_of_order_is_restarted_in_order() {
    let settings = settings(&["fs", "db"], &[]);
    let takeover = Takeover::new(settings.clone(), false, |_| Condition::Unknown);
    Node { takeover, ..Node::new(settings) }.expect(
        "serve: probe fs
        probe fs 7: probe db
        probe db 0: stop db
        stop db 0: start fs",
    );
}

#[test]
fn a_failed_stop_blocks_a_move_and_the_services_can_start_again() {
    let mut node = Node::serving(settings(&["fs", "db"], &["app"]));
    node.expect(
        "move: stop app
        stop app 0: addresses go, stop db
        stop db 1:",
    );
    assert!(node.takeover.is_blocked() && !node.takeover.is_stopped());
    node.expect(
        "serve: probe db
        probe db 0: addresses come, start app
        start app 0:",
    );
    assert!(node.takeover.is_complete() && !node.takeover.has_failed_stop());
    assert_eq!(node.states()[1], (ServiceState::Running, 1));
}

#[test]
fn without_a_fence_a_failed_stop_during_recovery_is_retried_and_the_node_does_not_give_up() {
    let mut node = Node::serving(settings(&[], &["db"]));
    node.expect(
        "10000: monitor db
        monitor db 1: stop db
        stop db 1:
        1000: probe db
        probe db 1: stop db
        stop db 1:
        1999:",
    );
    assert_eq!(node.states(), [(ServiceState::StopFailed, 3)]);
    assert!(!node.takeover.is_giving_up() && node.takeover.is_blocked());
    node.expect("1: probe db\nprobe db 7: start db\nstart db 0:");
    assert!(node.takeover.is_complete());
}

#[test]
fn on_fail_retry_backs_off_and_touches_neither_the_vip_nor_other_services() {
    let mut settings = settings(&["cloud"], &["app"]);
    Arc::make_mut(&mut settings.above[0]).on_fail = OnFail::Retry;
    Arc::make_mut(&mut settings.below[0]).interval = Duration::ZERO;
    let mut node = Node::serving(settings);
    node.expect("10000: monitor cloud\nmonitor cloud 7:");
    for delay in [1, 2, 4, 8, 16, 32, 60] {
        let almost = delay * 1000 - 1;
        node.expect(&format!("{almost}:\n1: probe cloud\nprobe cloud 7: start cloud\nstart cloud 6:"));
    }
    assert_eq!(node.states(), [(ServiceState::Retrying, 8), (ServiceState::Running, 0)]);
    node.expect("cleanup cloud: probe cloud\nprobe cloud 0:");
    assert!(node.takeover.is_complete());
}

#[test]
fn a_restart_includes_later_services_and_counts_no_failure() {
    let mut node = Node::serving(settings(&["fs"], &["db", "app"]));
    node.expect(
        "restart db: stop app
        stop app 0: stop db
        stop db 0: start db
        start db 0: start app
        start app 0:",
    );
    assert_eq!(node.states(), [(ServiceState::Running, 0); 3]);
}

#[test]
fn an_unmanaged_service_is_left_alone_until_the_vip_leaves() {
    let mut node = Node::serving(settings(&["fs", "db"], &[]));
    node.expect("unmanage db:\n10000: monitor fs\nmonitor fs 0:");
    assert_eq!(node.takeover.restart(at(0), "fs"), Err(ServiceError::Unmanaged("db".to_owned())));
    node.expect("manage db: probe db\nprobe db 7: start db\nstart db 0:");
    assert_eq!(node.states(), [(ServiceState::Running, 0); 2]);
    node.expect("unmanage db:\n10000: monitor fs\nmonitor fs 7:\nleave: addresses go, stop db");
    assert!(node.takeover.abstains());
}

#[test]
fn a_cleanup_ends_the_penalties_which_a_successor_inherits() {
    let mut first = Node::new(settings(&["fs", "db"], &[]));
    first.expect("serve: start fs\nstart fs 1: stop fs\nstop fs 0:");
    first.takeover.finish_giving_up(at(0));
    let mut node = Node::new(settings(&["fs", "db"], &[]));
    node.takeover.restore(first.takeover.failure_record());
    node.expect("cleanup db: probe db\nprobe db 7:");
    assert_eq!(node.states(), [(ServiceState::Failed, 1), (ServiceState::Stopped, 0)]);
    assert!(node.takeover.abstains() && node.takeover.penalty_until().is_some());
    node.expect("cleanup fs: probe fs\nprobe fs 7:");
    assert_eq!(node.states(), [(ServiceState::Stopped, 0); 2]);
    assert!(!node.takeover.abstains() && node.takeover.penalty_until().is_none());
}

#[test]
fn a_call_that_the_host_cannot_launch_is_no_failure_of_the_service() {
    let mut node = Node::serving(settings(&["fs"], &[]));
    node.expect("10000: monitor fs\nmonitor fs postponed:");
    (0..5).for_each(|_| node.expect("1000: monitor fs\nmonitor fs postponed:"));
    node.expect("leave: addresses go, stop fs\nstop fs postponed:\n1000: stop fs\nstop fs 0:");
    assert_eq!(node.states(), [(ServiceState::Stopped, 0)]);
}

#[test]
fn a_stop_that_the_host_cannot_launch_fails_after_its_timeout() {
    let mut node = Node::serving(settings(&["fs", "db"], &[]));
    node.expect("leave: addresses go, stop db\nstop db postponed:");
    (0..4).for_each(|_| node.expect("1000: stop db\nstop db postponed:"));
    node.expect("1000: stop fs\nstop fs 0:");
    assert_eq!(node.states(), [(ServiceState::Stopped, 0), (ServiceState::StopFailed, 1)]);
    assert!(node.takeover.is_stopped());
}

#[test]
fn the_node_gives_up_if_the_agent_is_killed_or_missing_at_a_start() {
    for result in ["killed", "missing"] {
        let mut node = Node::new(settings(&["fs"], &[]));
        node.expect(&format!("serve: start fs\nstart fs {result}: stop fs\nstop fs 0:"));
        assert!(node.takeover.is_giving_up(), "{result}");
    }
}

#[test]
fn with_interval_0_an_inconclusive_probe_leads_to_a_start_on_a_master_and_a_stop_elsewhere() {
    let mut settings = settings(&["fs", "db"], &[]);
    Arc::make_mut(&mut settings.above[0]).interval = Duration::ZERO;
    let takeover = Takeover::new(settings.clone(), false, |_| Condition::Unknown);
    for status in [0, 3] {
        for (first, then, action) in
            [("serve", "serve", "start"), ("serve", "rest", "stop"), ("rest", "rest", "stop")]
        {
            let mut node = Node { takeover: takeover.clone(), ..Node::new(settings.clone()) };
            node.expect(&format!("{first}: probe fs\nprobe fs {status}: probe db"));
            assert!(node.takeover.conditions().all(|(_, saved)| saved != Condition::Stopped));
            node.expect(&format!("{then}:\nprobe db 7: {action} fs"));
        }
    }
}

#[test]
fn an_unmanaged_service_that_the_operator_has_started_is_stopped_when_the_node_leaves() {
    let mut node = Node::new(settings(&["fs"], &["db"]));
    node.expect("serve: start fs\nunmanage db:\nstart fs 0: addresses come");
    assert_eq!(node.takeover.restart(at(0), "db"), Err(ServiceError::NotActive));
    node.expect("leave: probe db\nprobe db 0: stop db\nstop db 0: addresses go, stop fs");
}

#[test]
fn an_adopted_start_is_awaited_and_then_probed() {
    let mut first = Node::new(settings(&["fs"], &[]));
    first.expect("serve: start fs");
    let mut node = Node { calls: first.calls, next: first.next, ..Node::new(settings(&["fs"], &[])) };
    node.takeover.adopt(first.takeover.running_call().unwrap());
    node.expect("serve:\n4000:\nstart fs unknown: probe fs\nprobe fs 0: addresses come");
}

#[test]
fn a_start_that_hangs_is_ended_and_the_node_gives_up() {
    let lines = ["serve", "4999", "1", "1000", "1000", "stop fs 0", "599999", "1"];
    insta::assert_snapshot!(trace_of(&["fs"], &[], &lines), @"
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
fn a_hung_stop_is_abandoned_after_its_timeout() {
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
        "probe db 0",
        "stop db 0",
        "start fs 0",
    ];
    insta::assert_snapshot!(trace_of(&["fs", "db"], &[], &lines), @"
    serve: start fs
    start fs 0: start db
    start db 0: addresses come
    leave: addresses go, stop db
    5000: end stop db
    1000: kill stop db
    1000: stop fs
    stop fs 0:
    serve: probe db
    probe db 0: stop db
    stop db 0: start fs
    start fs 0: start db
    ");
}

#[test]
fn a_failed_service_restarts_with_the_services_after_it() {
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
    insta::assert_snapshot!(trace_of(&["fs"], &["db"], &lines), @"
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
fn the_node_gives_up_at_the_third_failure() {
    let round = ["10000", "monitor fs 7", "stop fs 0", "start fs 0"];
    let lines = ["serve", "start fs 0"].into_iter().chain(round).chain(round).chain([
        "10000",
        "monitor fs 7",
        "stop fs 0",
    ]);
    insta::assert_snapshot!(trace_of(&["fs"], &[], &lines.collect::<Vec<_>>()), @"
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
        [(None, 1, true), (None, 2, false), (None, 6, false), (Some(unit), 5, false)]
    {
        let mut settings = settings(&["fs"], &[]);
        agent.into_iter().for_each(|agent| Arc::make_mut(&mut settings.above[0]).agent = agent);
        let mut node = Node::new(settings);
        for line in ["serve", "start fs 0", "10000", &format!("monitor fs {status}"), "stop fs 0"] {
            node.play(line);
        }
        assert_eq!(node.trace.ends_with("stop fs 0: start fs\n"), starts, "{}", node.trace);
        assert_eq!(node.takeover.is_giving_up(), !starts, "{status}");
    }
}

#[test]
fn a_reload_restarts_a_changed_service_and_those_after_it() {
    let mut node = Node::new(settings(&["fs", "db"], &["app"]));
    for line in ["serve", "start fs 0", "start db 0", "start app 0"] {
        node.play(line);
    }
    let mut changed = settings(&["fs", "db"], &["app"]);
    Arc::make_mut(&mut changed.above[0]).stop_timeout = Duration::from_secs(1);
    Arc::make_mut(&mut changed.above[1]).params.push(("disk".to_owned(), "sdb".to_owned()));
    node.takeover.reconfigure(changed);
    node.trace.clear();
    for line in ["0", "probe db 7", "stop app 0", "stop db 0", "start db 0", "start app 0", "0"] {
        node.play(line);
    }
    insta::assert_snapshot!(node.trace, @"
    0: probe db
    probe db 7: stop app
    stop app 0: addresses go, stop db
    stop db 0: start db
    start db 0: addresses come, start app
    start app 0:
    0:
    ");
}

#[test]
fn a_changed_service_whose_probe_finds_the_former_process_is_probed_again() {
    let mut node = Node::new(settings(&["db"], &[]));
    for line in ["serve", "start db 0"] {
        node.play(line);
    }
    let mut changed = settings(&["db"], &[]);
    Arc::make_mut(&mut changed.above[0]).params.push(("disk".to_owned(), "sdb".to_owned()));
    node.takeover.reconfigure(changed);
    node.trace.clear();
    for line in ["0", "probe db 0", "stop db 0", "probe db 7", "start db 0"] {
        node.play(line);
    }
    insta::assert_snapshot!(node.trace, @"
    0: probe db
    probe db 0: addresses go, stop db
    stop db 0: probe db
    probe db 7: start db
    start db 0: addresses come
    ");
}

/// Generates random test steps: a request to start or stop the services, a delay, or a resource agent's result.
fn endings() -> impl Strategy<Value = Vec<(u8, u8)>> {
    prop::collection::vec((0..12_u8, 0..8_u8), 0..200)
}

proptest! {
    /// Checks three invariants under random agent results: the VIP is assigned only while the services ordered before
    /// it run; only one start or stop runs at a time; and a node that gives up its services eventually stops them.
    #[test]
    fn service_order_holds_and_leaving_always_completes(endings in endings()) {
        let mut node = Node::new(settings(&["a", "b"], &["c"]));
        for (what, which) in endings {
            match what {
                0 => node.goal = Goal::Run,
                1 => node.goal = Goal::Leave,
                2 => node.goal = if which < 4 { Goal::Stop } else { Goal::Move },
                3 => node.now += 1_000 * u64::from(which),
                _ => {
                    let call = node.calls.keys().nth(usize::from(which)).cloned();
                    let id = call.and_then(|call| node.calls.remove(&call));
                    let status = i32::from(what % 4 == 0);
                    id.into_iter().for_each(|id| {
                        node.takeover.handle_exit(at(node.now), id, Outcome::Exited(status).into());
                    });
                }
            }
            node.commands();
            check(&node);
        }
        // From here on no agent exits, so every call times out.
        node.goal = Goal::Leave;
        for _ in 0..60 {
            node.now += 1_000;
            node.commands();
            check(&node);
        }
        prop_assert!(node.takeover.is_stopped(), "{:?}", node.takeover);
    }
}

fn check(node: &Node) {
    let services = &node.takeover.services;
    let busy = services.iter().filter_map(Service::exclusive_call).count();
    assert!(busy <= 1, "{services:?}");
    assert!(node.takeover.deadline().is_none_or(|deadline| deadline > at(node.now)), "{services:?}");
    if services.iter().any(|one| one.call().is_some()) || node.takeover.is_blocked() {
        return;
    }
    let address = node.takeover.settings.above.len();
    assert!(
        !node.takeover.permits_vips || services[..address].iter().all(Service::is_running),
        "{services:?}"
    );
    let first = services.iter().position(|service| !service.is_running()).unwrap_or(services.len());
    assert!(!services[first..].iter().any(Service::is_running), "{services:?}");
}
