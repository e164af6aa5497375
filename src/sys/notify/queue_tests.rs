//! Tests of the order of notify scripts, with a virtual clock.

use super::*;

const A: InstanceId = InstanceId(1);
const B: InstanceId = InstanceId(2);

/// Test fixture: a notify script queue that holds names. Its output is written as `name` for a start, `name!` for a
/// start that overlaps an earlier script, and `-n` for dropped scripts.
#[derive(Default)]
struct Fixture {
    queue: Queue<&'static str>,
    ids: HashMap<&'static str, RunId>,
}

impl Fixture {
    fn state(&mut self, ms: u64, instance: InstanceId, scripts: &[&'static str]) -> String {
        self.queue.state(at(ms), instance, scripts.to_vec());
        self.take_steps()
    }

    fn stop(&mut self, ms: u64, instance: InstanceId, scripts: &[&'static str]) -> String {
        self.queue.stop(at(ms), instance, scripts.to_vec());
        self.take_steps()
    }

    fn lower_priority_advert(&mut self, instance: InstanceId, script: &'static str) -> String {
        self.queue.lower_priority_advert(instance, script);
        self.take_steps()
    }

    fn ended(&mut self, ms: u64, script: &str) -> String {
        self.queue.ended(at(ms), self.ids[script]);
        self.take_steps()
    }

    fn due(&mut self, ms: u64) -> String {
        self.queue.due(at(ms));
        self.take_steps()
    }

    fn take_steps(&mut self) -> String {
        let ids = &mut self.ids;
        let words = self.queue.take_steps().into_iter().map(|step| match step {
            Step::Start(id, _, reason, script) => {
                ids.insert(script, id);
                if reason == StartReason::Overlapping { format!("{script}!") } else { script.to_owned() }
            }
            Step::Dropped(states) => format!("-{states}"),
        });
        words.collect::<Vec<_>>().join(" ")
    }
}

fn at(milliseconds: u64) -> Instant {
    Instant::from_nanos(milliseconds * 1_000_000)
}

#[test]
fn scripts_of_one_state_start_together_and_those_of_the_next_after_all_of_them() {
    let mut lab = Fixture::default();
    assert_eq!(lab.state(0, A, &["backup", "every1"]), "backup every1");
    assert_eq!(lab.state(10, A, &["master", "every2"]), "");
    assert_eq!(lab.ended(20, "every1"), "");
    assert_eq!(lab.ended(30, "backup"), "master every2");
    assert_eq!((lab.ended(40, "master"), lab.ended(50, "every2")), (String::new(), String::new()));
    assert!(lab.queue.is_empty() && lab.queue.deadline().is_none());
    assert_eq!(lab.state(60, A, &["fault"]), "fault");
}

#[test]
fn instances_do_not_wait_for_each_other() {
    let mut lab = Fixture::default();
    assert_eq!(lab.state(0, A, &["a1"]), "a1");
    assert_eq!(lab.state(0, A, &["a2"]), "");
    assert_eq!(lab.state(0, B, &["b1"]), "b1");
    assert_eq!(lab.ended(1, "b1"), "");
}

#[test]
fn a_script_that_never_ends_delays_the_next_state_by_ten_seconds_only() {
    let mut lab = Fixture::default();
    lab.state(0, A, &["endless"]);
    assert_eq!(lab.state(5_000, A, &["second"]), "");
    assert_eq!(lab.state(6_000, A, &["third"]), "");
    assert_eq!(lab.queue.deadline(), Some(at(10_000)));
    assert_eq!(lab.due(9_999), "");
    assert_eq!(lab.due(10_000), "second!", "the third waits for the second");
    assert_eq!(lab.queue.deadline(), Some(at(20_000)));
    assert_eq!(lab.ended(15_100, "second"), "third", "but no more for the first");
    assert_eq!(lab.state(15_200, A, &["fourth"]), "");
    assert_eq!(lab.ended(15_300, "endless"), "", "which is none of the fourth's concern");
    assert_eq!(lab.ended(15_400, "third"), "fourth");
}

#[test]
fn a_service_in_the_foreground_does_not_delay_the_script_that_stops_it() {
    let mut lab = Fixture::default();
    lab.state(0, A, &["master"]);
    assert_eq!(lab.state(3_600_000, A, &["backup"]), "backup!");
}

#[test]
fn stop_scripts_run_after_those_already_queued() {
    let mut lab = Fixture::default();
    lab.state(0, A, &["backup"]);
    lab.state(1, A, &["master"]);
    assert_eq!(lab.stop(2, A, &["stop", "every"]), "");
    assert!(lab.queue.is_stopping(), "though none of them has started");
    assert_eq!(lab.ended(3, "backup"), "master");
    assert_eq!(lab.ended(4, "master"), "stop every");
    assert!(lab.queue.is_stopping());
    assert_eq!((lab.ended(5, "stop"), lab.ended(6, "every")), (String::new(), String::new()));
    assert!(!lab.queue.is_stopping() && lab.queue.is_empty());
}

#[test]
fn a_stop_waits_one_second_for_a_script_that_does_not_end() {
    let mut lab = Fixture::default();
    lab.state(0, A, &["endless"]);
    lab.state(1, A, &["waiting"]);
    assert!(!lab.queue.is_stopping());
    assert_eq!(lab.stop(2, A, &["stop", "every"]), "");
    assert_eq!(lab.queue.deadline(), Some(at(1_002)));
    assert_eq!(lab.due(1_001), "");
    assert_eq!(lab.due(1_002), "waiting stop every");
    assert!(lab.queue.is_stopping());
    for script in ["waiting", "stop", "every"] {
        lab.ended(1_003, script);
    }
    assert!(!lab.queue.is_stopping() && !lab.queue.is_empty());
    assert_eq!(lab.queue.deadline(), None);
}

#[test]
fn a_stop_without_scripts_leaves_nothing_behind() {
    let mut lab = Fixture::default();
    assert_eq!(lab.stop(0, A, &[]), "");
    assert!(lab.queue.is_empty() && !lab.queue.is_stopping());
}

#[test]
fn oldest_states_are_dropped_when_the_queue_is_full() {
    let mut lab = Fixture::default();
    lab.state(0, A, &["endless"]);
    for _ in 0..InstanceQueue::<&str>::MAX_WAITING - 1 {
        assert_eq!(lab.state(1, A, &["old"]), "");
    }
    assert_eq!(lab.state(2_000, A, &["newer"]), "");
    assert_eq!(lab.state(3_000, A, &["newest"]), "-1");
    assert_eq!(lab.due(10_001), "old!");
}

#[test]
fn endless_scripts_are_bounded_except_by_a_stop() {
    let mut lab = Fixture::default();
    let mut started = 0;
    for round in 0..100 {
        let steps = [lab.state(round * 20_000, A, &["endless"]), lab.due(round * 20_000 + 19_999)].join(" ");
        started += steps.matches("endless").count();
    }
    assert_eq!(started, InstanceQueue::<&str>::MAX_ALIVE);
    assert_eq!(lab.queue.deadline(), None, "only the end of one can let another start");
    assert!(lab.ended(3_000_000, "endless").starts_with("endless"));
    assert_eq!(lab.stop(3_000_001, A, &["stop"]), "");
    assert!(lab.due(3_001_001).ends_with(" stop"));
}

#[test]
fn the_script_of_a_losing_advert_belongs_to_the_state_and_runs_once_at_a_time() {
    let mut lab = Fixture::default();
    lab.state(0, A, &["master"]);
    assert_eq!(lab.lower_priority_advert(A, "lower1"), "lower1");
    assert_eq!(lab.lower_priority_advert(A, "lower2"), "", "the one before still runs");
    lab.ended(1, "master");
    assert_eq!(lab.state(2, A, &["backup"]), "");
    assert_eq!(lab.ended(3, "lower1"), "backup");
    assert_eq!(lab.lower_priority_advert(A, "lower3"), "lower3");
    assert_eq!(lab.lower_priority_advert(B, "lower4"), "lower4", "without any state before");
}

#[test]
fn duplicate_exit_is_ignored() {
    let mut lab = Fixture::default();
    lab.state(0, A, &["one"]);
    lab.state(0, A, &["two"]);
    assert_eq!(lab.ended(1, "one"), "two");
    assert_eq!(lab.ended(2, "one"), "");
    assert!(!lab.queue.is_empty());
}

#[test]
fn a_shutdown_also_starts_scripts_of_queues_without_a_stop_notice() {
    let mut lab = Fixture::default();
    lab.state(0, B, &["endless"]);
    lab.state(1, B, &["deleted"]);
    lab.queue.stop_all(at(2));
    assert!(lab.queue.is_stopping());
    assert_eq!(lab.due(1_002), "deleted");
    lab.ended(1_003, "deleted");
    assert!(!lab.queue.is_stopping());
}

#[test]
fn the_start_and_the_end_of_a_wait_are_reported_once() {
    let mut lab = Fixture::default();
    lab.state(5, A, &["backup"]);
    assert_eq!(lab.queue.take_waits(), HashMap::from([(A, Some(at(10_005)))]));
    assert!(lab.queue.take_waits().is_empty());
    lab.ended(20, "backup");
    assert_eq!(lab.queue.take_waits(), HashMap::from([(A, None)]));
}
