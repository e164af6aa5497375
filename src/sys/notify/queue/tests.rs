//! Tests of the order of notify scripts, with a virtual clock.

use super::*;
use crate::notify::instance_queue::MAX_WAITING;

const A: InstanceId = InstanceId(1);
const B: InstanceId = InstanceId(2);

/// Test fixture: a notify script queue that holds names. Its output is written as `name` for a start, `name!` for a
/// start that overlaps an earlier script, `name+` for a repetition, and `-n` for dropped scripts.
struct Fixture {
    queue: Queue<&'static str>,
    ids: HashMap<&'static str, RunId>,
    wait: Duration,
}

impl Default for Fixture {
    fn default() -> Self {
        Self::waiting(1)
    }
}

impl Fixture {
    fn waiting(seconds: u64) -> Self {
        Self { queue: Queue::default(), ids: HashMap::new(), wait: Duration::from_secs(seconds) }
    }

    /// Returns a queue in which `master` has exited at 4 s, while `fault` and `backup` have run since 0 and 2 s.
    fn with_two_overtaken_scripts() -> Self {
        let mut lab = Self::default();
        lab.state(0, A, &["fault"]);
        lab.state(2_000, A, &["backup"]);
        assert_eq!(lab.state(3_500, A, &["master"]), "master!");
        assert_eq!(lab.ended(4_000, "master"), "");
        lab
    }

    fn state(&mut self, ms: u64, instance: InstanceId, scripts: &[&'static str]) -> String {
        self.queue.state(at(ms), instance, scripts.to_vec(), self.wait);
        self.queue.set_repeatable(instance, scripts.to_vec());
        self.take_steps()
    }

    fn stop(&mut self, ms: u64, instance: InstanceId, scripts: &[&'static str]) -> String {
        self.queue.stop(at(ms), instance, scripts.to_vec(), self.wait);
        self.take_steps()
    }

    fn lower_priority_advert(&mut self, instance: InstanceId, script: &'static str) -> String {
        self.queue.lower_priority_advert(at(0), instance, script);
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
                match reason {
                    StartReason::Due => script.to_owned(),
                    StartReason::Overlapping => format!("{script}!"),
                    StartReason::Repetition => format!("{script}+"),
                }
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
fn the_wait_is_limited_from_the_start_of_the_earlier_script_and_from_the_state_change() {
    for seconds in [1, 10] {
        let (mut lab, wait) = (Fixture::waiting(seconds), seconds * 1_000);
        lab.state(0, A, &["endless"]);
        assert_eq!(lab.state(500, A, &["second"]), "");
        assert_eq!(lab.state(600, A, &["third"]), "");
        assert_eq!(lab.due(wait - 1), "");
        assert_eq!(lab.due(wait), "second!");
        assert_eq!(lab.due(wait + 599), "");
        assert_eq!(lab.due(wait + 600), "third!");
    }
}

#[test]
fn the_current_scripts_run_once_more_after_the_last_earlier_script() {
    let mut lab = Fixture::with_two_overtaken_scripts();
    assert_eq!(lab.ended(5_000, "backup"), "");
    assert_eq!(lab.queue.with_queued().count(), 0, "an upgrade must not wait for the repetition");
    assert_eq!(lab.ended(6_000, "fault"), "master+");
    assert_eq!(lab.ended(7_000, "master"), "");
    assert!(lab.queue.is_empty() && lab.queue.deadline().is_none());
}

#[test]
fn nothing_is_repeated_if_a_current_script_finishes_last() {
    let mut lab = Fixture::default();
    lab.state(0, A, &["backup"]);
    lab.state(2_000, A, &["master", "every"]);
    for script in ["master", "backup", "every"] {
        assert_eq!(lab.ended(3_000, script), "");
    }
    assert!(lab.queue.is_empty());
}

#[test]
fn a_service_in_the_foreground_neither_causes_nor_delays_a_repetition() {
    let mut lab = Fixture::with_two_overtaken_scripts();
    assert_eq!(lab.ended(60_001, "fault"), "");
    assert_eq!(lab.ended(62_001, "backup"), "");

    let mut lab = Fixture::with_two_overtaken_scripts();
    assert_eq!(lab.ended(5_000, "backup"), "");
    assert_eq!(lab.due(59_999), "");
    assert_eq!(lab.due(60_000), "master+");
    assert_eq!(lab.ended(60_010, "master"), "");
    assert_eq!(lab.ended(60_020, "fault"), "");
}

#[test]
fn a_state_without_scripts_or_a_shutdown_cancels_the_repetition() {
    let events: [fn(&mut Queue<&'static str>); 3] = [
        |queue| queue.state(at(5_500), A, Vec::new(), Duration::from_secs(1)),
        |queue| queue.stop_all(at(5_500)),
        Queue::cancel_repetitions,
    ];
    for event in events {
        let mut lab = Fixture::with_two_overtaken_scripts();
        lab.ended(5_000, "backup");
        event(&mut lab.queue);
        assert_eq!(lab.ended(6_000, "fault"), "");
    }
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
    let mut lab = Fixture::waiting(10);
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
    let mut lab = Fixture::waiting(10);
    lab.state(0, A, &["endless"]);
    for _ in 0..MAX_WAITING - 1 {
        assert_eq!(lab.state(1, A, &["old"]), "");
    }
    assert_eq!(lab.state(2_000, A, &["newer"]), "");
    assert_eq!(lab.state(3_000, A, &["newest"]), "-1");
    assert_eq!(lab.due(10_000), "old!");
}

#[test]
fn endless_scripts_never_block_a_later_state() {
    let mut lab = Fixture::default();
    for round in 0..100 {
        assert!(lab.state(round * 1_000, A, &["endless"]).starts_with("endless"), "{round}");
    }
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
    let mut lab = Fixture::waiting(10);
    lab.state(0, B, &["endless"]);
    lab.state(1, B, &["deleted"]);
    lab.queue.stop_all(at(2));
    assert!(lab.queue.is_stopping());
    assert_eq!(lab.due(1_002), "deleted");
    lab.ended(1_003, "deleted");
    assert!(!lab.queue.is_stopping());
}
