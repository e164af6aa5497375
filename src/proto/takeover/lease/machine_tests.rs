//! Tests of which queries the lease sends, and until when it permits the VIP.

use proptest::prelude::*;
use vrrpd_model::units::Priority;

use super::*;

const TTL: Duration = Duration::from_secs(6);
const SKEW: Duration = Duration::from_millis(400);
const SERVE: Wish = Wish::Serve(SKEW);

fn at(ms: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(1_000_000 + ms)
}

/// A lease with its counters for query IDs and lease IDs.
#[derive(Clone)]
struct Fixture {
    lease: Lease,
    questions: u32,
    leases: u64,
}

impl Fixture {
    fn new() -> Self {
        Self::with(StoreLoss::Release)
    }

    fn with(on_loss: StoreLoss) -> Self {
        Self { lease: Lease::new("web", TTL, on_loss), questions: 0, leases: 0 }
    }

    fn step(&mut self, ms: u64, wish: Wish) -> Option<(QuestionId, Question)> {
        let Self { lease, questions, leases } = self;
        lease.ends_now(at(ms));
        lease.go_on(at(ms), wish, questions, || {
            *leases += 1;
            LeaseId(*leases)
        })
    }

    /// Polls at time `ms`, expects a query, and answers it with `finding` after 2 ms.
    //=> respond
    fn ask(&mut self, ms: u64, wish: Wish, finding: Finding) -> Question {
        let (to, question) = self.step(ms, wish).unwrap_or_else(|| panic!("nothing is asked at {ms}"));
        self.lease.hear(at(ms + 2), Answer { to, sent: at(ms), finding });
        question
    }

    fn held() -> Self {
        Self::held_with(StoreLoss::Release)
    }

    fn held_with(on_loss: StoreLoss) -> Self {
        let mut fixture = Self::with(on_loss);
        assert_eq!(fixture.ask(0, SERVE, Finding::Free), Question::Look);
        assert_eq!(fixture.ask(2, SERVE, Finding::Ours(TTL)), Question::Take(LeaseId(1)));
        assert_eq!(fixture.lease.until(), Some(at(4_002)), "2 s before the store gives it away");
        fixture
    }
}

fn unknown() -> Finding {
    Finding::Unknown("no".to_owned())
}

fn held_by(node: &str) -> Finding {
    Finding::HeldBy(node.to_owned())
}

#[test]
fn a_free_lease_is_taken_and_renewed_once_a_second() {
    let mut fixture = Fixture::held();
    assert_eq!(fixture.lease.deadline(), Some(at(1_002)));
    assert_eq!(fixture.step(1_001, SERVE), None);
    assert_eq!(fixture.ask(1_002, SERVE, Finding::Ours(TTL)), Question::Renew(LeaseId(1)));
    assert_eq!((fixture.lease.until(), fixture.lease.ends()), (Some(at(5_002)), Some(at(7_002))));
}

#[test]
//=> a_waiting_node_applies_its_priority_delay_when_the_lease_becomes_free
fn who_finds_it_taken_waits_his_skew_when_it_becomes_free() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.ask(0, SERVE, held_by("10.0.0.1")), Question::Look);
    assert_eq!(fixture.lease.obstacle(), Some((at(0), &Obstacle::Holder("10.0.0.1".to_owned()))));
    assert_eq!(fixture.ask(102, SERVE, Finding::Free), Question::Look);
    assert_eq!((fixture.step(503, SERVE), fixture.lease.deadline()), (None, Some(at(504))));
    assert_eq!(fixture.ask(504, SERVE, held_by("10.0.0.3")), Question::Take(LeaseId(1)));
    assert_eq!(fixture.lease.until(), None, "a higher-priority node was faster");
    assert_eq!(
        fixture.ask(606, SERVE, Finding::Free),
        Question::Return(LeaseId(1)),
        "nothing is left behind"
    );
    assert_eq!(fixture.ask(608, SERVE, held_by("10.0.0.3")), Question::Look);
}

#[test]
fn the_address_goes_when_the_lease_does() {
    for (finding, ends) in [(unknown(), 4_002), (Finding::Free, 1_004), (held_by("10.0.0.2"), 1_004)] {
        let mut fixture = Fixture::held();
        fixture.ask(1_002, SERVE, finding.clone());
        for ms in 1_004..4_002 {
            if let Some((to, _)) = fixture.step(ms, SERVE) {
                fixture.lease.hear(at(ms), Answer { to, sent: at(ms), finding: unknown() });
            }
            assert_eq!(fixture.lease.until().is_some(), ms < ends, "{finding:?} {ms}");
        }
        assert!(fixture.lease.ends_now(at(4_002)) || ends < 4_002);
        assert_eq!(fixture.lease.until(), None);
    }
}

#[test]
//=> keep_and_vrrp_hold_the_vip_until_etcd_names_another_holder
fn who_may_do_without_the_store_goes_on_until_it_names_another() {
    for on_loss in [StoreLoss::Keep, StoreLoss::Vrrp] {
        let mut fixture = Fixture::held_with(on_loss);
        for ms in 1_002..60_000 {
            if let Some((to, question)) = fixture.step(ms, SERVE) {
                assert_eq!(question, Question::Renew(LeaseId(1)));
                fixture.lease.hear(at(ms), Answer { to, sent: at(ms), finding: unknown() });
            }
            // The kernel's address lifetime has whole seconds, and up to 1.2 s pass between extensions.
            assert!(fixture.lease.ends().unwrap().since(at(ms)) > Duration::from_millis(4_700), "{ms}");
            assert_eq!(fixture.lease.is_alone(), ms >= 4_802, "{ms}");
        }
        let mut back = fixture.clone();
        back.ask(61_000, SERVE, Finding::Free);
        back.ask(61_002, SERVE, unknown());
        assert_eq!(
            back.ask(62_004, SERVE, Finding::Ours(TTL)),
            Question::Take(LeaseId(2)),
            "it may be granted late"
        );
        assert!(!back.lease.is_alone() && back.lease.until() == Some(at(66_004)));
        assert_eq!(back.ask(63_004, SERVE, Finding::Ours(TTL)), Question::Renew(LeaseId(2)));
        fixture.ask(61_000, SERVE, held_by("10.0.0.2"));
        assert_eq!(fixture.lease.until(), None);
    }
}

#[test]
//=> only_on_store_loss_vrrp_takes_the_vip_without_etcd
fn without_a_store_only_vrrp_begins_to_serve() {
    for on_loss in [StoreLoss::Release, StoreLoss::Keep, StoreLoss::Vrrp] {
        let mut fixture = Fixture::with(on_loss);
        for ms in 0..10_000 {
            if let Some((to, _)) = fixture.step(ms, SERVE) {
                fixture.lease.hear(at(ms), Answer { to, sent: at(ms), finding: unknown() });
            }
            let serves = on_loss == StoreLoss::Vrrp && ms >= 2_000;
            assert_eq!(
                (fixture.lease.until().is_some(), fixture.lease.is_alone()),
                (serves, serves),
                "{on_loss:?} {ms}"
            );
        }
    }
}

#[test]
//=> a_node_without_a_grant_outwaits_the_lease_of_a_dead_master
fn the_lease_of_a_dead_master_ends_before_who_has_replaced_it_gives_way() {
    for is_heard in [false, true] {
        let mut fixture = Fixture::with(StoreLoss::Vrrp);
        fixture.ask(0, SERVE, unknown());
        assert_eq!(fixture.step(2_002, SERVE), None);
        assert!(fixture.lease.is_alone());
        let (mut ms, mut last) = (3_002, 3_002);
        while fixture.lease.until().is_some() {
            if is_heard {
                fixture.lease.doubt();
            }
            if let Some((to, question)) = fixture.step(ms, SERVE) {
                assert_eq!(question, Question::Take(LeaseId(1)));
                fixture.lease.hear(at(ms), Answer { to, sent: at(ms), finding: held_by("10.0.0.1") });
                last = ms;
            }
            ms += 1;
        }
        assert!(if is_heard { last == 3_002 } else { (14_002..15_500).contains(&last) }, "{is_heard} {last}");
    }
}

#[test]
//=> another_outage_restarts_the_wait_for_a_dead_master_s_lease
fn a_store_that_was_away_again_may_have_kept_the_lease_of_a_dead_master_for_longer() {
    let mut fixture = Fixture::with(StoreLoss::Vrrp);
    fixture.ask(0, SERVE, unknown());
    assert_eq!(fixture.step(2_002, SERVE), None);
    for ms in 3_002..26_000 {
        if let Some((to, _)) = fixture.step(ms, SERVE) {
            let finding = if (12_000..16_000).contains(&ms) { unknown() } else { held_by("10.0.0.1") };
            fixture.lease.hear(at(ms), Answer { to, sent: at(ms), finding });
        }
        assert!(fixture.lease.is_alone(), "{ms}");
    }
}

#[test]
//=> an_outage_is_counted_from_when_the_first_failed_query_was_sent
fn a_store_that_hangs_is_done_without_as_soon_as_one_that_refuses() {
    let mut fixture = Fixture::with(StoreLoss::Vrrp);
    let (to, _) = fixture.step(0, SERVE).unwrap();
    fixture.lease.hear(at(1_500), Answer { to, sent: at(0), finding: unknown() });
    fixture.step(1_999, SERVE);
    assert!(!fixture.lease.is_alone());
    fixture.step(2_000, SERVE);
    assert!(fixture.lease.is_alone());
}

#[test]
//=> a_reload_to_release_ends_a_hold_without_a_grant
fn a_reload_that_asks_for_release_ends_what_no_store_permits() {
    let mut fixture = Fixture::held_with(StoreLoss::Keep);
    let mut alone = fixture.clone();
    assert_eq!(alone.ask(1_002, SERVE, unknown()), Question::Renew(LeaseId(1)));
    for ms in 1_003..4_500 {
        alone.step(ms, SERVE);
    }
    alone.lease.reconfigure(TTL, StoreLoss::Release);
    fixture.lease.reconfigure(TTL, StoreLoss::Release);
    assert!(alone.lease.ends_now(at(4_500)) || alone.lease.until().is_none());
    assert_eq!(fixture.lease.until(), Some(at(4_002)));
}

#[test]
fn a_lost_answer_is_never_taken_for_a_lease() {
    let mut fixture = Fixture::new();
    fixture.ask(0, SERVE, Finding::Free);
    let (lost, question) = fixture.step(2, SERVE).unwrap();
    assert_eq!(question, Question::Take(LeaseId(1)));
    assert_eq!(fixture.step(2_001, SERVE), None);
    // The lost query may have acquired the lease, or may still do so.
    assert_eq!(fixture.ask(2_002, SERVE, unknown()), Question::Return(LeaseId(1)));
    fixture.lease.hear(at(2_050), Answer { to: lost, sent: at(2), finding: Finding::Ours(TTL) });
    assert_eq!(fixture.lease.until(), None);
    assert_eq!(fixture.ask(2_104, SERVE, Finding::Free), Question::Return(LeaseId(1)));
    assert_eq!(fixture.ask(2_106, SERVE, Finding::Free), Question::Look);
    assert_eq!(
        fixture.ask(2_508, SERVE, Finding::Ours(TTL)),
        Question::Take(LeaseId(2)),
        "a number is never used again"
    );
    assert!(fixture.lease.until().is_some());
}

#[test]
//=> a_release_is_retried_until_etcd_confirms_it
fn it_is_returned_when_nobody_needs_it_until_the_store_has_heard_that() {
    let mut fixture = Fixture::held();
    assert_eq!(
        fixture.ask(1_002, Wish::Keep, Finding::Ours(TTL)),
        Question::Renew(LeaseId(1)),
        "services stop"
    );
    assert_eq!(fixture.ask(1_010, Wish::Leave, unknown()), Question::Return(LeaseId(1)));
    assert_eq!(fixture.lease.until(), None);
    assert_eq!(fixture.ask(1_112, Wish::Leave, Finding::Free), Question::Return(LeaseId(1)));
    assert_eq!(
        (fixture.step(9_000, Wish::Leave), fixture.lease.deadline()),
        (None, None),
        "no further query is due"
    );
}

#[test]
//=> a_lapsed_lease_is_renewed_while_services_stop
fn one_that_was_not_renewed_in_time_keeps_others_away_while_services_stop() {
    for (finding, then) in [(Finding::Ours(TTL), true), (held_by("10.0.0.2"), false)] {
        let mut fixture = Fixture::held();
        fixture.ask(1_002, SERVE, unknown());
        assert_eq!(fixture.ask(4_002, Wish::Keep, finding), Question::Renew(LeaseId(1)));
        assert_eq!(fixture.lease.until(), None, "no address comes back by it");
        let next = fixture.step(5_002, Wish::Keep).map(|(_, question)| question);
        assert_eq!(next, then.then_some(Question::Renew(LeaseId(1))));
        let next = fixture.step(5_010, Wish::Leave).map(|(_, question)| question);
        assert_eq!(next, then.then_some(Question::Return(LeaseId(1))));
    }
}

#[test]
//=> a_grant_that_is_no_longer_needed_is_released
fn one_that_comes_too_late_is_returned() {
    for wish in [Wish::Leave, Wish::Keep] {
        let mut fixture = Fixture::new();
        fixture.ask(0, SERVE, Finding::Free);
        let (to, _) = fixture.step(2, SERVE).unwrap();
        assert_eq!(fixture.step(3, wish), None);
        fixture.lease.hear(at(5), Answer { to, sent: at(2), finding: Finding::Ours(TTL) });
        assert_eq!((fixture.lease.until(), fixture.step(5, Wish::Keep)), (None, None));
        assert_eq!(fixture.ask(105, Wish::Leave, Finding::Free), Question::Return(LeaseId(1)));
    }
}

#[test]
//=> shutdown_releases_a_lease_that_is_being_acquired
fn the_end_of_the_daemon_returns_what_was_asked_for_last() {
    let mut fixture = Fixture::new();
    fixture.ask(0, SERVE, Finding::Free);
    assert_eq!(fixture.step(2, SERVE).unwrap().1, Question::Take(LeaseId(1)));
    assert_eq!(fixture.step(3, Wish::Leave), None, "its answer comes first");
    fixture.lease.hear_no_more(at(4));
    assert_eq!(fixture.step(4, Wish::Leave).unwrap().1, Question::Return(LeaseId(1)));
}

#[test]
//=> a_rival_master_triggers_a_rate_limited_early_renewal
fn a_lease_in_doubt_is_renewed_at_once_but_not_all_the_time() {
    let mut fixture = Fixture::held();
    fixture.lease.doubt();
    assert_eq!(fixture.step(50, SERVE), None);
    assert_eq!(fixture.ask(102, SERVE, Finding::Ours(TTL)), Question::Renew(LeaseId(1)));
    fixture.lease.doubt();
    assert_eq!(fixture.lease.deadline(), Some(at(202)));
}

#[test]
//=> time_in_suspend_counts_against_the_lease
fn a_suspended_machine_does_not_count_what_it_slept() {
    let mut fixture = Fixture::held();
    let (to, _) = fixture.step(1_002, SERVE).unwrap();
    fixture.lease.slept(Duration::from_secs(10));
    fixture.lease.hear(at(1_010), Answer { to, sent: at(1_002), finding: Finding::Ours(TTL) });
    assert!(fixture.lease.ends_now(at(1_010)));
}

#[test]
//=> a_resumed_lease_is_renewed_or_released
fn a_successor_goes_on_with_what_its_predecessor_had() {
    for (until, question) in
        [(Some(at(3_000)), Question::Renew(LeaseId(7))), (None, Question::Return(LeaseId(7)))]
    {
        let mut fixture = Fixture::new();
        fixture.lease.resume(at(0), LeaseId(7), until);
        assert_eq!(fixture.ask(0, SERVE, unknown()), question);
        assert_eq!(fixture.lease.until(), until);
    }
}

#[test]
//=> an_outage_ends_with_a_grant_but_not_with_a_read
fn each_outage_of_the_store_is_told_once_and_one_that_is_full_once_as_well() {
    let mut fixture = Fixture::held();
    for ms in [1_002, 2_004] {
        assert!(!fixture.lease.is_silent());
        fixture.ask(ms, SERVE, unknown());
        assert!(fixture.lease.is_silent());
        assert_eq!(fixture.lease.outage(), None, "the lease is still valid");
        fixture.ask(ms + 102, SERVE, Finding::Ours(TTL));
        fixture.lease.next_query_at = at(2_004);
    }
    let mut fixture = Fixture::new();
    fixture.ask(0, SERVE, Finding::Free);
    fixture.ask(2, SERVE, unknown());
    assert_eq!(fixture.ask(104, SERVE, Finding::Free), Question::Return(LeaseId(1)));
    assert_eq!(fixture.ask(106, SERVE, Finding::Free), Question::Look);
    assert_eq!(fixture.lease.outage(), Some(&(at(4), "no".to_owned())), "a successful read does not end it");
}

#[test]
fn timeouts_scale_with_the_ttl_but_leave_time_to_retry_a_renewal() {
    let long = Duration::from_secs(40);
    let mut fixture = Fixture::new();
    fixture.lease.reconfigure(long, StoreLoss::Release);
    fixture.ask(0, SERVE, Finding::Free);
    let (to, _) = fixture.step(2, SERVE).unwrap();
    assert_eq!(fixture.step(9_000, SERVE), None);
    fixture.lease.hear(at(9_000), Answer { to, sent: at(2), finding: Finding::Ours(long) });
    assert_eq!(fixture.lease.until(), Some(at(38_002)));

    // The lease that was granted before this reload still expires after 6 s.
    let mut fixture = Fixture::held();
    fixture.lease.reconfigure(long, StoreLoss::Release);
    fixture.step(1_002, SERVE).unwrap();
    assert_eq!(fixture.lease.deadline(), Some(at(3_002)));
}

#[test]
//=> a_preempting_node_challenges_the_master_and_waits_for_it_to_step_down
fn who_would_replace_a_worse_node_asks_it_to_leave_and_takes_nothing_while_it_serves() {
    let best = Claim { priority: Priority::clamped(200), is_ordered: false };
    let replace = Wish::Replace(SKEW, best);
    for on_loss in [StoreLoss::Release, StoreLoss::Keep, StoreLoss::Vrrp] {
        let mut fixture = Fixture::with(on_loss);
        assert_eq!(fixture.ask(0, replace, held_by("10.0.0.1")), Question::Request(LeaseId(1), best));
        assert_eq!(fixture.lease.obstacle(), Some((at(0), &Obstacle::Asked("10.0.0.1".to_owned()))));
        assert_eq!(fixture.step(2_001, replace), None);
        assert_eq!(fixture.ask(2_002, replace, unknown()), Question::Request(LeaseId(2), best));
        // During an outage a preempting node never takes the VIP, whatever `on_store_loss` is.
        let (mut taken_at, mut in_vain) = (None, 0);
        for ms in 2_004..60_000 {
            if let Some((to, question)) = fixture.step(ms, replace) {
                let finding = if ms < 30_000 { unknown() } else { Finding::Free };
                in_vain += u32::from(ms < 30_000);
                fixture.lease.hear(at(ms), Answer { to, sent: at(ms), finding });
                if matches!(question, Question::Take(_)) {
                    taken_at.get_or_insert(ms);
                }
            }
            assert_eq!(
                (fixture.lease.until(), fixture.lease.is_elsewhere()),
                (None, false),
                "{on_loss:?} {ms}"
            );
        }
        assert!(in_vain < 30, "{in_vain}: a store that is of no use has enough to do");
        let is_late = taken_at.is_some_and(|ms| (41_000..43_000).contains(&ms));
        assert_eq!(is_late, on_loss == StoreLoss::Vrrp, "{on_loss:?}: {taken_at:?}");
        assert!(is_late || taken_at.is_none(), "{taken_at:?}");
    }
    // The lower-priority master has stopped advertising, so the lease is acquired normally.
    let mut fixture = Fixture::new();
    fixture.ask(0, replace, held_by("10.0.0.1"));
    assert_eq!(fixture.ask(3_000, SERVE, Finding::Free), Question::Look);
    assert_eq!(fixture.ask(3_002, SERVE, Finding::Ours(TTL)), Question::Take(LeaseId(2)));
}

#[test]
//=> the_holder_sees_a_challenger_while_the_challenge_lasts
fn who_has_the_lease_hears_of_a_better_node_for_as_long_as_that_one_asks() {
    let claim = Claim { priority: Priority::clamped(200), is_ordered: false };
    let asker = Asker { address: "10.0.0.2".parse().unwrap(), claim };
    let mut fixture = Fixture::held();
    for (ms, finding, want) in [
        (1_002, Finding::Wanted(TTL, asker), Some(asker)),
        (2_002, unknown(), None),
        (2_104, Finding::Wanted(TTL, asker), Some(asker)),
        (3_104, Finding::Ours(TTL), None),
    ] {
        assert_eq!(fixture.ask(ms, SERVE, finding), Question::Renew(LeaseId(1)));
        assert_eq!((fixture.lease.asker(), fixture.lease.until().is_some()), (want, true), "{ms}");
    }
}

/// Generates any well-formed response, whether plausible or not.
fn any_finding() -> impl Strategy<Value = Finding> {
    let ttl = prop_oneof![0..10_u64, Just(u64::MAX), any::<u64>()].prop_map(Duration::from_secs);
    let claim = Claim { priority: Priority::clamped(200), is_ordered: false };
    let asker = Asker { address: [10, 0, 0, 9].into(), claim };
    prop_oneof![
        Just(Finding::Free),
        Just(held_by("10.0.0.9")),
        Just(unknown()),
        Just(Finding::Marked(Vec::new())),
        ttl.clone().prop_map(Finding::Ours),
        ttl.prop_map(move |ttl| Finding::Wanted(ttl, asker)),
    ]
}

proptest! {
    #[test]
    //=> arbitrary_responses_cause_no_busy_loop_and_no_unbounded_hold
    fn a_store_that_lies_keeps_nobody_busy_and_no_address_for_ever(
        on_loss in prop::sample::select(&[StoreLoss::Release, StoreLoss::Keep, StoreLoss::Vrrp]),
        findings in prop::collection::vec(prop::option::weighted(0.9, any_finding()), 1..60),
    ) {
        let (mut fixture, mut now) = (Fixture::with(on_loss), 0);
        for finding in findings {
            match (fixture.step(now, SERVE), finding) {
                (Some((to, _)), Some(finding)) => {
                    fixture.lease.hear(at(now + 2), Answer { to, sent: at(now), finding });
                    now += 2;
                }
                _ => {
                    let next = fixture.lease.deadline().unwrap();
                    prop_assert!(next > at(now));
                    now = next.since(at(0)).as_millis().try_into().unwrap();
                }
            }
            prop_assert!(fixture.lease.ends().is_none_or(|ends| ends <= at(now) + MAX_TTL));
        }
    }
}
