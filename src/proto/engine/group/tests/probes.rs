//! Tests of how the results of probes, and their absence, affect instances.

use vrrpd_model::config::{Probe, ProbeEndpoint, ProbeHost, Test};

use super::*;
use crate::track::{RunResult, SavedCheck};

const CHECK: ScriptId = ScriptId(0);
const REFUSED: &str = "tcp localhost:80 failed: connection refused";

/// Returns a configuration whose instance `V2` tracks a probe of `port` with `fall 2`.
fn model(port: u16) -> Model {
    let mut model = with_script(Model { instances: members(&[150, 150]), ..Model::default() });
    model.scripts[0].test =
        Test::Probes(vec![Probe::Tcp(ProbeEndpoint { host: ProbeHost::Localhost, port })]);
    model.scripts[0].fall = NonZeroU32::new(2).unwrap();
    model
}

fn report(host: &mut Host, milliseconds: u64, passes: bool) -> Vec<String> {
    host.run_until(milliseconds);
    let result = RunResult::of_probes(at(milliseconds), (!passes).then(|| REFUSED.into()));
    host.handle(milliseconds, Event::Probed(vec![(CHECK, result)]))
}

/// Returns a master whose check last passed at 4 s.
fn master() -> Host {
    let mut host = Host::started(model(80));
    for second in 0..=4 {
        report(&mut host, second * 1_000, true);
    }
    assert_eq!(host.states(), ALL_MASTER);
    host
}

fn state_at(host: &mut Host, milliseconds: u64) -> State {
    host.run_until(milliseconds);
    host.states()[1]
}

#[test]
fn an_instance_waits_for_the_first_result_but_not_for_a_checker_process_that_has_failed() {
    let mut host = Host::started(model(80));
    assert_eq!(state_at(&mut host, 60_000), State::Init, "and the engine runs no script");
    host.handle(60_000, Event::ProbesExpected);
    assert_eq!([63_000, 63_250].map(|time| state_at(&mut host, time)), [State::Init, State::Fault]);
}

#[test]
fn a_failing_probe_is_the_cause_of_the_fault_and_of_the_problem() {
    let mut host = master();
    assert!(report(&mut host, 5_000, false).is_empty());
    assert_eq!(report(&mut host, 6_000, false), ["V2 sends 0", "V2 removes", "V2 FAULT"]);
    assert_eq!(host.causes, [format!("V2: check check failed: {REFUSED}")]);
    let (problems, _) = host.engine.problems(at(6_000), 0);
    assert_eq!(problems[0].cause(), format!("Health check check failed: {REFUSED}"));
    assert!(problems[0].special_remedy().unwrap().contains("`probe`"));
}

#[test]
fn a_check_without_results_fails_as_not_run_and_recovers() {
    let mut host = master();
    assert_eq!([7_000, 7_250].map(|time| state_at(&mut host, time)), [State::Master, State::Fault]);
    assert_eq!(host.causes, ["V2: check check failed: not run: no result from the checker process for 3 s"]);
    assert_eq!(report(&mut host, 9_000, true), ["V2 BACKUP"]);
}

#[test]
fn neither_an_upgrade_nor_a_pause_fails_a_check() {
    let mut upgrading = master();
    upgrading.handle(4_500, Event::ProbesSuspended);
    assert_eq!(state_at(&mut upgrading, 60_000), State::Master);
    let mut paused = master();
    paused.handle(7_200, Event::WokeLate(Duration::from_millis(2_500)));
    paused.handle(7_200, Event::Due);
    paused.handle(7_300, Event::Due);
    assert!(paused.engine.view().checks().all(|check| check.last_failure().is_none()));
}

#[test]
fn a_reload_keeps_an_unchanged_check_and_ignores_results_for_a_changed_one() {
    let mut host = master();
    report(&mut host, 5_000, false);
    host.handle(5_500, Event::Reload(Box::new(model(80))));
    report(&mut host, 6_000, false);
    assert_eq!(host.states()[1], State::Fault, "the first failure still counts");
    host.handle(6_500, Event::Reload(Box::new(model(81))));
    report(&mut host, 7_000, true);
    assert!(host.engine.view().checks().all(|check| !check.has_result()));
}

#[test]
fn a_new_state_is_saved_before_it_takes_effect_and_is_resumed() {
    let (mut first, mut actions) = (Host::started(model(80)), Vec::new());
    let result = RunResult::of_probes(at(0), Some(REFUSED.into()));
    first.engine.handle(at(0), Event::Probed(vec![(CHECK, result)]), &mut actions);
    let saved = SavedCheck { is_up: false, since: at(0) };
    assert_eq!(actions[0], Action::SaveCheck(CHECK, saved));
    let mut second = Host::gathering(model(80));
    second.handle(0, Event::Start(&first.engine.view().save()));
    assert_eq!(second.states()[1], State::Fault);
}
