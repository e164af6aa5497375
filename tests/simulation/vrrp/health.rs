//! Health problems: each fault is reported by its root cause until it is repaired, and neither a start nor an ordinary
//! failover reports any.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, StoreLoss};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::{CommandInfo, Engine, OperatorAction, OperatorCommand, ServiceAction};
use vrrpd_proto::health::{Problem, merge};
use vrrpd_proto::takeover::services::Task;
use vrrpd_proto::vrrp::State;
use vrrpd_simulate::lan::{AgentBehavior, HostState, Lan, Random, wire};

use super::harness::conf::{ms, secs};
use super::harness::models::{SERVICES, address, fenced, instance, leased, leased_with, model, preempting};
use super::harness::seeds::seeds;
use super::history::History;

/// The promised time from a fault until its problem appears.
const DETECTION: Duration = secs(10);
const CHECK: &str = "vrrp_script haproxy {\n script /bin/true\n interval 1\n}\n";

fn pages(engine: &Engine, now: Instant) -> Vec<Vec<Problem>> {
    let (mut pages, mut from) = (Vec::new(), Some(0));
    while let Some(cursor) = from {
        let (page, next) = engine.problems(now, cursor);
        pages.push(page);
        from = next;
    }
    pages
}

fn problems(lan: &Lan<History>, host: usize) -> Vec<Problem> {
    let engine = lan.hosts()[host].engine();
    merge(engine.into_iter().flat_map(|engine| pages(engine, lan.now())).flatten())
}

/// Returns the severity, code and object of each problem.
fn names(problems: &[Problem]) -> Vec<String> {
    let name = |one: &Problem| format!("{} {} {}", one.severity().as_str(), one.code(), one.object().name);
    problems.iter().map(name).collect()
}

/// Runs the simulation for `time`, and asserts throughout that no host has a problem.
#[track_caller]
fn assert_stays_healthy(lan: &mut Lan<History>, time: Duration, context: &str) {
    let end = lan.now() + time;
    while lan.now() < end {
        for host in 0..lan.hosts().len() {
            assert_eq!(problems(lan, host), [], "{context}: host {host} at {}", lan.now());
        }
        lan.run_for(ms(20));
    }
}

fn started(models: impl IntoIterator<Item = Model>, seed: u64) -> Lan<History> {
    let mut lan = Lan::new(wire(models).unwrap(), seed, History::default()).unwrap();
    (0..lan.hosts().len()).for_each(|host| lan.start(host).unwrap());
    assert_stays_healthy(&mut lan, secs(20), "start");
    lan
}

fn plain(priority: u8, blocks: &str, lines: &str) -> Model {
    model(&(blocks.to_owned() + &instance("VI", 51, "eth0", priority, lines)))
}

fn pair(blocks: &str, lines: &str) -> Lan<History> {
    started([200, 100].map(|priority| plain(priority, blocks, lines)), 1)
}

fn set_link(lan: &mut Lan<History>, name: &str, up: bool) {
    lan.set_link(0, &IfName::new(name).unwrap(), up).unwrap();
}

fn command(lan: &mut Lan<History>, name: &str, action: OperatorAction) {
    let info = Arc::new(CommandInfo {
        by: "alice".to_owned(),
        reason: "new disk".to_owned(),
        ..CommandInfo::default()
    });
    lan.send_command(0, OperatorCommand { id: 1, names: vec![name.to_owned()], action, info }).unwrap();
}

/// Asserts that a fault that has just been injected gives `host` exactly the `expected` problem, whose start time is
/// that of the fault and stays the same. Returns the problem.
#[track_caller]
fn assert_reports(lan: &mut Lan<History>, host: usize, expected: &str) -> Problem {
    let injected = lan.now();
    lan.run_for(DETECTION);
    let first = problems(lan, host);
    assert_eq!(names(&first), [expected], "{first:?}");
    assert!(first[0].since() >= injected && first[0].since() <= injected + secs(7), "{injected} {first:?}");
    lan.run_for(secs(15));
    let mut later = problems(lan, host);
    assert_eq!(names(&later), [expected], "{later:?}");
    assert_eq!(later[0].since(), first[0].since());
    later.remove(0)
}

/// Asserts that all problems are gone `delay` after a repair, and do not return.
#[track_caller]
fn assert_clears(lan: &mut Lan<History>, delay: Duration) {
    lan.run_for(delay);
    assert_stays_healthy(lan, secs(20), "after the repair");
}

#[test]
fn a_link_that_is_down_is_the_only_problem_even_with_a_vmac() {
    for lines in ["", "use_vmac"] {
        let mut lan = pair("", lines);
        set_link(&mut lan, "eth0", false);
        let problem = assert_reports(&mut lan, 0, "critical interface_down eth0");
        assert_eq!(problem.cause(), "Interface eth0 is down");
        assert_eq!(problem.affects(), ["VI"]);
        assert_eq!(problems(&lan, 1), []);
        set_link(&mut lan, "eth0", true);
        assert_clears(&mut lan, ms(10));
    }
}

#[test]
fn a_failing_check_is_a_problem_with_any_weight() {
    for (weight, severity, effect) in [
        (0, "critical", ""),
        (-30, "warning", ", which lowers the priority by 30"),
        (20, "warning", ", which lowers the priority by 20"),
    ] {
        let mut lan = pair(CHECK, &format!("track_script {{\n haproxy weight {weight}\n}}"));
        lan.set_check(0, "haproxy", false).unwrap();
        let problem = assert_reports(&mut lan, 0, &format!("{severity} check_failed haproxy"));
        assert_eq!(problem.cause(), format!("Health check haproxy failed{effect}: exited with status 1"));
        lan.set_check(0, "haproxy", true).unwrap();
        assert_clears(&mut lan, secs(2));
    }
}

#[test]
fn a_check_with_init_fail_or_a_reversed_bonus_is_no_problem() {
    pair(&CHECK.replace("interval 1", "interval 1\n init_fail"), "track_script {\n haproxy\n}");
    pair(CHECK, "track_script {\n haproxy weight -10 reverse\n}");
}

#[test]
fn an_omitted_check_that_nothing_tracks_is_no_problem() {
    let mut lan = pair("", "");
    lan.reload(0, plain(200, "vrrp_script old {\n interval 1\n}\n", "")).unwrap();
    assert_stays_healthy(&mut lan, secs(5), "leftover script");
}

#[test]
fn a_check_that_the_configuration_omits_is_not_in_effect() {
    let lines = "track_script {\n haproxy\n}";
    let mut lan = pair(CHECK, lines);
    lan.reload(0, plain(200, "vrrp_script haproxy {\n interval 1\n}\n", lines)).unwrap();
    assert_eq!(assert_reports(&mut lan, 0, "warning check_disabled haproxy").affects(), ["VI"]);
    lan.reload(0, plain(200, CHECK, lines)).unwrap();
    assert_clears(&mut lan, ms(10));
}

#[test]
fn a_tracked_file_keeps_its_start_time_when_its_value_gets_worse() {
    let mut lan = pair("track_file load {\n file /run/load\n}\n", "track_file {\n load\n}");
    lan.set_file(0, "/run/load", -20).unwrap();
    let lowered = assert_reports(&mut lan, 0, "warning track_file_failed load");
    lan.set_file(0, "/run/load", -254).unwrap();
    lan.run_for(secs(1));
    let fault = problems(&lan, 0);
    assert_eq!(names(&fault), ["critical track_file_failed load"]);
    assert_eq!(fault[0].since(), lowered.since());
    lan.set_file(0, "/run/load", 5).unwrap();
    assert_clears(&mut lan, secs(1));
}

#[test]
fn a_bfd_session_that_goes_down_is_a_problem_at_once() {
    let mut lan = pair("bfd_instance uplink {\n neighbor_ip 192.0.2.254\n}\n", "track_bfd {\n uplink\n}");
    lan.set_session(0, "uplink", false).unwrap();
    lan.run_for(secs(1));
    assert_eq!(names(&problems(&lan, 0)), ["critical bfd_down uplink"]);
    lan.set_session(0, "uplink", true).unwrap();
    assert_clears(&mut lan, secs(3));
}

#[test]
fn a_whole_sync_group_is_listed_under_the_cause_of_one_member() {
    let sibling = instance("VJ", 52, "eth1", 100, "") + "vrrp_sync_group G {\n group {\n VI\n VJ\n }\n}\n";
    let mut lan = pair(&sibling, "");
    set_link(&mut lan, "eth1", false);
    assert_eq!(assert_reports(&mut lan, 0, "critical interface_down eth1").affects(), ["VI", "VJ"]);
}

#[test]
fn a_reload_that_removes_a_failed_instance_removes_its_problem() {
    let mut lan = pair(&instance("VJ", 52, "eth1", 100, ""), "");
    set_link(&mut lan, "eth1", false);
    assert_reports(&mut lan, 0, "critical interface_down eth1");
    lan.reload(0, plain(200, "", "")).unwrap();
    assert_clears(&mut lan, ms(10));
}

#[test]
fn many_failed_instances_are_paged_and_healthy_ones_are_not() {
    let block = |number: u16| {
        let (vrid, interface) = (u8::try_from(number % 200 + 1).unwrap(), format!("eth{}", number / 200));
        instance(&format!("VI{number}"), vrid, &interface, 100, "track_script {\n haproxy\n}")
            .replace("192.0.2.", &format!("10.0.{}.", number / 200))
    };
    let text: String = (0..600).map(block).collect();
    let mut lan =
        Lan::new(wire([model(&(CHECK.to_owned() + &text))]).unwrap(), 1, History::default()).unwrap();
    lan.start(0).unwrap();
    lan.run_for(secs(1));
    assert_eq!(pages(lan.hosts()[0].engine().unwrap(), lan.now()), [Vec::new()]);
    lan.set_check(0, "haproxy", false).unwrap();
    lan.run_for(secs(2));
    assert_eq!(pages(lan.hosts()[0].engine().unwrap(), lan.now()).len(), 3);
    assert_eq!(problems(&lan, 0).iter().map(|problem| problem.affects().len()).collect::<Vec<_>>(), [600]);
}

#[test]
fn a_master_that_hears_a_second_master_reports_split_brain() {
    let mut lan = pair("", "");
    lan.network.cut(0, 0, 1);
    assert_reports(&mut lan, 0, "critical split_brain VI");
    lan.network.heal();
    assert_clears(&mut lan, secs(12));
}

#[test]
fn maintenance_and_a_hold_name_the_operator() {
    for (begin, end, expected) in [
        (
            OperatorAction::EnterMaintenance { release: false, force: false },
            OperatorAction::LeaveMaintenance,
            "warning maintenance VI",
        ),
        (OperatorAction::SwitchOver { release: false }, OperatorAction::Return, "warning switchover_hold VI"),
    ] {
        let mut lan = pair("", "");
        command(&mut lan, "VI", begin);
        lan.run_for(DETECTION);
        let found = problems(&lan, 0);
        assert_eq!(names(&found), [expected]);
        assert!(found[0].cause().ends_with("(by alice: new disk)"), "{found:?}");
        assert_eq!(problems(&lan, 1), []);
        command(&mut lan, "VI", end);
        assert_clears(&mut lan, secs(5));
    }
}

const MAINTENANCE: OperatorAction = OperatorAction::EnterMaintenance { release: false, force: false };

#[test]
fn a_failure_in_maintenance_is_part_of_its_warning_until_the_maintenance_ends() {
    let lines = "track_script {\n haproxy\n}";
    let mut lan = pair(&(CHECK.to_owned() + SERVICES), lines);
    command(&mut lan, "VI", MAINTENANCE);
    lan.run_for(DETECTION);
    let assert_mentions = |lan: &mut Lan<History>, text: &str| {
        lan.run_for(DETECTION);
        let found = problems(lan, 0);
        assert_eq!(names(&found), ["warning maintenance VI"]);
        assert!(found[0].cause().contains(text), "{found:?}");
    };
    command(&mut lan, "app", OperatorAction::Service(ServiceAction::Unmanage));
    assert_mentions(&mut lan, "Service app is unmanaged");
    lan.reload(0, plain(200, &(CHECK.to_owned() + SERVICES), &format!("{lines}\n advert_int 2"))).unwrap();
    assert_mentions(&mut lan, "Configuration mismatch");
    lan.set_check(0, "haproxy", false).unwrap();
    assert_mentions(&mut lan, "Health check haproxy failed");
    command(&mut lan, "VI", OperatorAction::LeaveMaintenance);
    assert_eq!(names(&problems(&lan, 0)), ["critical check_failed haproxy", "warning service_unmanaged app"]);
}

#[test]
fn a_hold_is_no_problem_if_the_node_would_not_preempt_anyway() {
    for lines in ["nopreempt", ""] {
        let mut lan = pair("", lines);
        for host in [0, 1] {
            let action = OperatorAction::SwitchOver { release: false };
            lan.send_command(
                host,
                OperatorCommand { id: 1, names: Vec::new(), action, info: Arc::default() },
            )
            .unwrap();
            lan.run_for(DETECTION);
            assert_eq!(lan.holders(address(51))[0].host, 1 - host);
            assert_eq!(
                problems(&lan, host).len(),
                usize::from(lines.is_empty() && host == 0),
                "{lines} {host}"
            );
        }
    }
}

#[test]
fn the_members_of_a_sync_group_share_one_problem() {
    let sibling = |priority| {
        instance("VJ", 52, "eth0", priority, "") + "vrrp_sync_group G {\n group {\n VI\n VJ\n }\n}\n"
    };
    for action in [None, Some(MAINTENANCE), Some(OperatorAction::SwitchOver { release: false })] {
        let mut lan = started([200, 100].map(|priority| plain(priority, &sibling(priority), "")), 1);
        match action {
            Some(action) => command(&mut lan, "G", action),
            None => lan.network.cut(0, 0, 1),
        }
        lan.run_for(DETECTION);
        let found = problems(&lan, 0);
        assert_eq!(found.iter().map(Problem::affects).collect::<Vec<_>>(), [["VI", "VJ"]], "{found:?}");
    }
}

#[test]
fn an_etcd_outage_is_reported_by_the_backup_and_by_the_master() {
    for (host, on_loss) in [(1, StoreLoss::Release), (0, StoreLoss::Keep)] {
        let mut lan = started([200, 100].map(|priority| leased_with(on_loss, priority, "")), 1);
        lan.etcd.cut.push(host);
        assert_reports(&mut lan, host, "warning etcd_unavailable VI");
        lan.etcd.cut.clear();
        assert_clears(&mut lan, secs(7));
    }
}

#[test]
fn an_etcd_outage_is_critical_if_no_node_can_be_master() {
    let mut lan = started([200, 100].map(|priority| leased(priority, "")), 1);
    lan.etcd.is_down = true;
    assert_reports(&mut lan, 1, "critical etcd_unavailable VI");
    lan.etcd.is_down = false;
    assert_clears(&mut lan, secs(7));
}

#[test]
fn a_full_etcd_is_reported_by_the_backup() {
    let mut lan = started([200, 100].map(|priority| leased(priority, "")), 1);
    lan.etcd.is_full = true;
    assert!(assert_reports(&mut lan, 1, "warning etcd_unavailable VI").cause().ends_with("etcd is full"));
}

#[test]
fn a_lease_holder_whose_adverts_do_not_arrive_is_a_problem() {
    let mut lan = started([200, 100].map(|priority| leased(priority, "")), 1);
    lan.network.partition(0, &[&[0], &[1]]);
    assert_reports(&mut lan, 1, "warning lease_missing VI");
    lan.network.heal();
    assert_clears(&mut lan, secs(2));
}

#[test]
fn a_master_without_a_lease_is_a_problem_on_its_peer() {
    let mut lan =
        Lan::new(wire([plain(200, "", ""), leased(100, "")]).unwrap(), 1, History::default()).unwrap();
    lan.start(0).unwrap();
    lan.run_for(secs(10));
    lan.start(1).unwrap();
    assert_reports(&mut lan, 1, "warning lease_missing VI");
}

#[test]
fn a_node_that_cannot_be_fenced_is_a_problem_until_it_is() {
    let mut lan = started([fenced(0, 200), fenced(1, 150)], 1);
    lan.fence_agents = AgentBehavior::Fails;
    lan.crash(0).unwrap();
    lan.run_for(secs(70));
    let found = names(&problems(&lan, 1));
    assert_eq!(found, ["critical fencing_pending node0", "warning fencing_unavailable node1"]);
    lan.fence_agents = AgentBehavior::Works;
    assert_clears(&mut lan, secs(70));
}

#[test]
fn a_peer_s_fence_device_that_fails_is_a_warning_and_moves_nothing() {
    let mut lan = Lan::new(wire([fenced(0, 200), fenced(1, 150)]).unwrap(), 1, History::default()).unwrap();
    (0..2).for_each(|host| lan.start(host).unwrap());
    // The devices fail only between two checks of each node's own device.
    lan.run_for(secs(3));
    lan.fence_agents = AgentBehavior::Fails;
    lan.run_for(secs(30));
    lan.fence_agents = AgentBehavior::Works;

    for (host, peer) in [(0, "node1"), (1, "node0")] {
        let found = problems(&lan, host);
        assert_eq!(names(&found), ["warning fencing_unavailable VI"]);
        assert!(
            found[0].cause().starts_with(&format!("This node may be unable to fence {peer}")),
            "{found:?}"
        );
    }
    assert!(lan.holders(address(51)).iter().map(|holder| holder.host).eq([0]));
    assert_clears(&mut lan, secs(360));
}

#[test]
fn a_node_that_failed_to_fence_is_not_critical_once_another_has_taken_over() {
    let mut lan = started([fenced(0, 200), fenced(1, 150), fenced(2, 100)], 1);
    lan.fence_agents = AgentBehavior::Fails;
    lan.crash(0).unwrap();
    let run_until = |lan: &mut Lan<History>, is_done: &dyn Fn(&Lan<History>) -> bool| {
        let steps = (0..600).take_while(|_| {
            lan.run_for(ms(100));
            !is_done(lan)
        });
        assert!(steps.count() < 600);
    };
    let priority =
        |lan: &Lan<History>| lan.hosts()[1].engine().unwrap().view().statuses(0, 1)[0].1.priority.get();
    run_until(&mut lan, &|lan| priority(lan) == 1);
    lan.fence_agents = AgentBehavior::Works;
    run_until(&mut lan, &|lan| lan.holders(address(51)).iter().any(|holder| holder.host == 2));
    let found = names(&problems(&lan, 1));
    assert!(!found.is_empty() && found.iter().all(|one| one.starts_with("warning")), "{found:?}");
}

#[test]
fn a_service_that_does_not_start_is_a_problem_until_cleanup() {
    let mut lan = pair(SERVICES, "");
    lan.set_agent(0, "app", Task::Start, AgentBehavior::Fails).unwrap();
    lan.end_service(0, "app").unwrap();
    let problem = assert_reports(&mut lan, 0, "warning service_failed app");
    assert!(problem.cause().contains("lowest priority: start exited with status 1"), "{problem:?}");
    assert_eq!(problems(&lan, 1), []);
    lan.set_agent(0, "app", Task::Start, AgentBehavior::Works).unwrap();
    command(&mut lan, "app", OperatorAction::Service(ServiceAction::Cleanup));
    assert_clears(&mut lan, secs(1));
}

#[test]
fn a_service_that_does_not_stop_or_is_unmanaged_is_a_problem() {
    let mut lan = pair(SERVICES, "");
    lan.set_agent(0, "app", Task::Stop, AgentBehavior::Fails).unwrap();
    command(&mut lan, "app", OperatorAction::Service(ServiceAction::Restart));
    lan.run_for(secs(1));
    assert_eq!(names(&problems(&lan, 0)), ["critical service_stop_failed app"]);

    let mut lan = pair(SERVICES, "");
    command(&mut lan, "app", OperatorAction::Service(ServiceAction::Unmanage));
    assert_eq!(names(&problems(&lan, 0)), ["warning service_unmanaged app"]);
    command(&mut lan, "app", OperatorAction::Service(ServiceAction::Manage));
    assert_clears(&mut lan, ms(10));
}

/// Returns one of several configurations: with or without a lease, services and preemption.
fn variant(kind: u64, priority: u8) -> Model {
    let with_services = |mut leased: Model| {
        let services = plain(priority, SERVICES, "").takeovers.remove(0);
        leased.takeovers[0].above = services.above;
        leased.takeovers[0].below = services.below;
        leased
    };
    match kind % 8 {
        0 => plain(priority, CHECK, "track_script {\n haproxy weight 20\n}"),
        1 => plain(priority, SERVICES, ""),
        2 => leased(priority, ""),
        3 => preempting(leased(priority, "")),
        4 => with_services(leased(priority, "")),
        5 => preempting(with_services(leased(priority, ""))),
        6 => leased(priority, " advert_int 4\n"),
        _ => preempting(leased_with(StoreLoss::Vrrp, priority, "")),
    }
}

#[test]
fn ordinary_failovers_raise_no_problem() {
    for seed in seeds(16) {
        let models = [200, 150, 100].map(|priority| variant(seed, priority));
        let mut lan = started(models.clone(), seed);
        let mut random = Random::new(seed);
        for round in 0..4 {
            let [holder] = lan.holders(address(51))[..] else { panic!("seed {seed}: not one holder") };
            let (host, step) = (holder.host, random.below(4));
            let context = format!("seed {seed}, round {round}, step {step} on host {host}");
            match step {
                0 => lan.stop(host),
                1 => lan.crash(host),
                2 => lan.upgrade(host),
                _ => lan.reload(host, models[host].clone()),
            }
            .unwrap();
            assert_stays_healthy(&mut lan, secs(3) + random.up_to(secs(20)), &context);
            if lan.hosts()[host].state() != HostState::Running {
                lan.start(host).unwrap();
            }
            assert_stays_healthy(&mut lan, secs(30), &context);
        }
    }
}

#[test]
fn a_failing_role_check_is_a_problem_only_on_a_master_without_any_role() {
    let checks = ["writer", "reader"]
        .map(|name| format!("vrrp_script {name} {{\n script /bin/true\n selects_role\n}}\n"));
    let mut lan = pair(&checks.concat(), "track_script {\n writer weight 5\n reader weight 10\n }");
    for (host, check) in [(0, "reader"), (1, "reader"), (1, "writer")] {
        lan.set_check(host, check, false).unwrap();
    }
    assert_stays_healthy(&mut lan, DETECTION, "the master has one role");

    lan.set_check(0, "writer", false).unwrap();
    lan.run_for(DETECTION);
    assert_eq!(names(&problems(&lan, 0)), ["warning check_failed reader", "warning check_failed writer"]);

    let mut lan = pair(&checks[0], "track_script {\n writer\n }");
    lan.set_check(0, "writer", false).unwrap();
    assert_stays_healthy(&mut lan, DETECTION, "a FAULT from a role check");
    let in_fault = lan.hosts()[0].engine().unwrap().view().snapshot().instances[0].state;
    assert_eq!(in_fault, State::Fault);
}

#[test]
fn the_vip_of_a_killed_daemon_is_reported_until_that_daemon_is_back() {
    for (lines, expected) in [("", "critical duplicate_address VI"), ("use_vmac", "critical split_brain VI")]
    {
        let mut lan = pair("", lines);
        lan.kill_daemon(0).unwrap();
        assert_reports(&mut lan, 1, expected);
        lan.respawn_worker(0).unwrap();
        assert_clears(&mut lan, DETECTION);
    }
}

#[test]
fn selects_role_is_suggested_only_on_a_backup_whose_check_has_never_passed() {
    let suggests_role = |lan: &Lan<History>, host| {
        let [problem] = &problems(lan, host)[..] else { panic!("{:?}", problems(lan, host)) };
        problem.special_remedy().unwrap_or(problem.code().remedy()).contains("selects_role")
    };
    let lines = "track_script {\n haproxy weight -10\n }";

    let mut lan = pair(CHECK, lines);
    for host in [0, 1] {
        lan.set_check(host, "haproxy", false).unwrap();
    }
    lan.run_for(DETECTION);
    assert_eq!([0, 1].map(|host| suggests_role(&lan, host)), [false, false]);

    for host in [0, 1] {
        lan.crash(host).unwrap();
        lan.start(host).unwrap();
    }
    lan.run_for(DETECTION);
    assert_eq!([0, 1].map(|host| suggests_role(&lan, host)), [false, true]);
}

#[test]
fn a_healthy_object_that_is_tracked_with_reverse_needs_no_repair() {
    let mut lan = pair(CHECK, "");
    lan.reload(0, plain(200, CHECK, "track_script {\n haproxy weight 10 reverse\n}")).unwrap();
    let problem = assert_reports(&mut lan, 0, "warning check_failed haproxy");
    assert!(problem.special_remedy().unwrap().starts_with("With `reverse`"), "{problem:?}");
}

/// Returns the unicast node with the address 192.0.2.`own`.
fn unicast(priority: u8, own: u8, peer: u8, lines: &str) -> Model {
    plain(
        priority,
        "",
        &format!("unicast_src_ip 192.0.2.{own}\nunicast_peer {{\n 192.0.2.{peer}\n}}\n{lines}"),
    )
}

#[test]
fn a_backup_whose_unicast_peer_lacks_its_master_is_a_problem_unless_a_comment_allows_it() {
    let mut lan = started([unicast(200, 1, 2, ""), unicast(100, 2, 1, "")], 1);
    lan.reload(1, unicast(100, 2, 21, "")).unwrap();
    lan.run_for(DETECTION);
    let found = problems(&lan, 1);
    assert_eq!(names(&found), ["warning master_not_in_peers VI"]);
    assert!(
        found[0].cause().starts_with("`unicast_peer` of VI does not list the MASTER 192.0.2.1"),
        "{found:?}"
    );

    let mut allowing = unicast(100, 2, 21, "");
    allowing.allowed_lints.allow("peers-one-sided", "VI");
    lan.reload(1, allowing).unwrap();
    assert_clears(&mut lan, secs(5));
}

#[test]
fn an_ipv6_master_that_sends_from_its_link_local_address_counts_as_listed() {
    let node = |priority, own, peer| {
        let lines = format!("version 3\nunicast_src_ip fe80::{own}\nunicast_peer {{\n {peer}\n}}");
        model(&instance("VI", 51, "eth0", priority, &lines).replace("192.0.2.51/24", "2001:db8::51/64"))
    };
    let lan = started([node(200, 1, "fe80::2"), node(100, 2, "2001:db8::1")], 1);
    let backup = lan.hosts()[1].engine().unwrap().instances().next().unwrap();
    assert!(backup.election().master().unwrap().address.to_string().starts_with("fe80:"));
}

/// Makes the backup miss the adverts for 5 s, and returns the master's problems 10 s later.
fn after_brief_takeover(lan: &mut Lan<History>) -> Vec<Problem> {
    lan.network.firewalls.push(1);
    lan.run_for(secs(5));
    lan.network.firewalls.clear();
    lan.run_for(DETECTION);
    problems(lan, 0)
}

#[test]
fn a_unicast_master_with_a_notify_script_reports_a_brief_takeover_for_15_minutes() {
    for script in ["notify_master /bin/true", "notify /bin/true"] {
        let mut lan = started([unicast(200, 1, 2, script), unicast(100, 2, 1, script)], 1);
        lan.network.drops_announcements = true;
        for _ in 0..2 {
            let found = after_brief_takeover(&mut lan);
            assert_eq!(names(&found), ["warning brief_takeover VI"], "{script}");
            assert!(found[0].cause().starts_with("192.0.2.2 was also MASTER of VI"), "{found:?}");
            assert_eq!(problems(&lan, 1), []);

            lan.run_for(secs(14 * 60));
            assert_eq!(problems(&lan, 0), found);
            assert_clears(&mut lan, secs(60));
        }
    }
}

#[test]
fn a_brief_takeover_is_no_problem_with_the_remedy_or_without_a_cloud_setup() {
    let remedy = "notify_master /bin/true\nnotify_master_rx_lower_pri /bin/true\nhigher_prio_send_advert";
    for models in [
        [unicast(200, 1, 2, remedy), unicast(100, 2, 1, remedy)],
        [unicast(200, 1, 2, ""), unicast(100, 2, 1, "")],
        [200, 100].map(|priority| plain(priority, "", "notify_master /bin/true")),
    ] {
        assert_eq!(after_brief_takeover(&mut started(models, 1)), []);
    }
}

#[test]
fn a_failover_and_a_failback_are_no_brief_takeover() {
    for lines in ["", "higher_prio_send_advert", "fast_handover", "fast_handover\ndrain_connections 10"] {
        let lines = format!("notify_master /bin/true\n{lines}");
        let mut lan = started([unicast(200, 1, 2, &lines), unicast(100, 2, 1, &lines)], 1);
        lan.stop(0).unwrap();
        assert_stays_healthy(&mut lan, secs(30), &lines);
        lan.start(0).unwrap();
        assert_stays_healthy(&mut lan, secs(30), &lines);
        assert_eq!(lan.holders(address(51))[0].host, 0);
    }
}
