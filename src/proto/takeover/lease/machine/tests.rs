//! Tests of the lease state machine: which etcd queries it sends, and until when it lets the node hold the
//! VIP.

use proptest::prelude::*;

use super::*;

const TTL: Duration = Duration::from_secs(6);
const SKEW: Duration = Duration::from_millis(400);
const ACQUIRE: Intent = Intent::Acquire(SKEW, Priority::DEFAULT);

fn at(ms: u64) -> Instant {
    Instant::ZERO + Duration::from_millis(1_000_000 + ms)
}

/// Test fixture: the etcd lease state machine, with counters that generate query IDs and lease IDs.
#[derive(Clone)]
struct Fixture {
    lease: Lease,
    queries: u32,
    leases: u64,
}

impl Fixture {
    fn new() -> Self {
        Self::with(StoreLoss::Release)
    }

    /// Returns a backup that has announced its priority when the master resigned, a skew time before time 0.
    fn with(on_loss: StoreLoss) -> Self {
        let mut fixture = Self::unannounced(on_loss);
        let (sent, intent) = (at(0) - SKEW, Intent::Prepare(Priority::DEFAULT));
        let (query_id, query) =
            fixture.lease.poll(sent, intent, &mut fixture.queries, || LeaseId(0)).unwrap();
        assert_eq!(query, Query::Announce(LeaseId(0), Priority::DEFAULT));
        fixture.lease.handle_reply(sent, QueryReply { query_id, sent, response: Response::Announced });
        assert_eq!(fixture.lease.deadline(), None);
        fixture
    }

    fn unannounced(on_loss: StoreLoss) -> Self {
        Self { lease: Lease::new("web", TTL, on_loss), queries: 0, leases: 0 }
    }

    fn step(&mut self, ms: u64, intent: Intent) -> Option<(QueryId, Query)> {
        let Self { lease, queries, leases } = self;
        lease.expire_if_due(at(ms));
        lease.poll(at(ms), intent, queries, || {
            *leases += 1;
            LeaseId(*leases)
        })
    }

    /// Polls the lease at time `ms`, expects an etcd query, and answers it with `response` 2 ms later. Returns the
    /// query.
    fn respond(&mut self, ms: u64, intent: Intent, response: Response) -> Query {
        let (to, query) = self.step(ms, intent).unwrap_or_else(|| panic!("nothing is asked at {ms}"));
        self.lease.handle_reply(at(ms + 2), QueryReply { query_id: to, sent: at(ms), response });
        query
    }

    fn held() -> Self {
        Self::held_with(StoreLoss::Release)
    }

    fn held_with(on_loss: StoreLoss) -> Self {
        let mut fixture = Self::with(on_loss);
        assert_eq!(fixture.respond(0, ACQUIRE, Response::Free), Query::ReadHolder);
        assert_eq!(fixture.respond(2, ACQUIRE, Response::Granted(TTL)), Query::Acquire(LeaseId(1)));
        assert_eq!(
            fixture.lease.valid_until(),
            Some(at(4_002)),
            "2 s before etcd can grant it to another node"
        );
        fixture
    }
}

fn unknown() -> Response {
    Response::Failed("no".to_owned())
}

fn held_by(node: &str) -> Response {
    Response::HeldBy(node.to_owned())
}

#[test]
fn a_free_lease_is_taken_and_renewed_once_a_second() {
    let mut fixture = Fixture::held();
    assert_eq!(fixture.lease.deadline(), Some(at(1_002)));
    assert_eq!(fixture.step(1_001, ACQUIRE), None);
    assert_eq!(fixture.respond(1_002, ACQUIRE, Response::Granted(TTL)), Query::Renew(LeaseId(1)));
    assert_eq!((fixture.lease.valid_until(), fixture.lease.expires()), (Some(at(5_002)), Some(at(7_002))));
}

#[test]
fn a_waiting_node_applies_its_priority_delay_when_the_lease_becomes_free() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.respond(0, ACQUIRE, held_by("10.0.0.1")), Query::ReadHolder);
    assert_eq!(fixture.lease.blocked_by(), Some((at(0), &BlockedBy::Holder("10.0.0.1".to_owned()))));
    assert_eq!(fixture.respond(102, ACQUIRE, Response::Free), Query::ReadHolder);
    assert_eq!((fixture.step(503, ACQUIRE), fixture.lease.deadline()), (None, Some(at(504))));
    assert_eq!(fixture.respond(504, ACQUIRE, Response::Free), Query::ReadHolder);
    assert_eq!(fixture.respond(506, ACQUIRE, held_by("10.0.0.3")), Query::Acquire(LeaseId(1)));
    assert_eq!(fixture.lease.valid_until(), None, "a higher-priority node was faster");
    assert_eq!(
        fixture.respond(608, ACQUIRE, Response::Free),
        Query::Release(LeaseId(1)),
        "nothing is left behind"
    );
    assert_eq!(fixture.respond(610, ACQUIRE, held_by("10.0.0.3")), Query::ReadHolder);
}

#[test]
fn a_candidate_waits_for_other_announcements_and_briefly_for_a_better_candidate() {
    for (response, acquires_at) in [(Response::Free, 206), (Response::Outranked, 506)] {
        let mut fixture = Fixture::unannounced(StoreLoss::Release);
        assert_eq!(fixture.respond(0, ACQUIRE, Response::Free), Query::ReadHolder);
        let announcement = fixture.respond(2, ACQUIRE, Response::Announced);
        assert_eq!(announcement, Query::Announce(LeaseId(1), Priority::DEFAULT));
        let mut now = 4;
        while fixture.respond(now, ACQUIRE, response.clone()) == Query::ReadHolder {
            now = fixture.lease.deadline().unwrap().since(at(0)).as_millis().try_into().unwrap();
        }
        assert_eq!(now, acquires_at, "{response:?}");
    }
}

#[test]
fn the_vip_is_removed_when_the_lease_ends() {
    for (response, ends) in [(unknown(), 4_002), (Response::Free, 1_004), (held_by("10.0.0.2"), 1_004)] {
        let mut fixture = Fixture::held();
        fixture.respond(1_002, ACQUIRE, response.clone());
        for ms in 1_004..4_002 {
            if let Some((to, _)) = fixture.step(ms, ACQUIRE) {
                fixture
                    .lease
                    .handle_reply(at(ms), QueryReply { query_id: to, sent: at(ms), response: unknown() });
            }
            assert_eq!(fixture.lease.valid_until().is_some(), ms < ends, "{response:?} {ms}");
        }
        assert!(fixture.lease.expire_if_due(at(4_002)) || ends < 4_002);
        assert_eq!(fixture.lease.valid_until(), None);
    }
}

#[test]
fn keep_and_vrrp_hold_the_vip_until_etcd_names_another_holder() {
    for on_loss in [StoreLoss::Keep, StoreLoss::Vrrp] {
        let mut fixture = Fixture::held_with(on_loss);
        for ms in 1_002..60_000 {
            if let Some((to, query)) = fixture.step(ms, ACQUIRE) {
                assert_eq!(query, Query::Renew(LeaseId(1)));
                fixture
                    .lease
                    .handle_reply(at(ms), QueryReply { query_id: to, sent: at(ms), response: unknown() });
            }
            // The kernel's address lifetime has whole seconds, and up to 1.2 s pass between extensions.
            assert!(fixture.lease.expires().unwrap().since(at(ms)) > Duration::from_millis(4_700), "{ms}");
            assert_eq!(fixture.lease.is_held_without_etcd(), ms >= 4_802, "{ms}");
        }
        let mut back = fixture.clone();
        back.respond(61_000, ACQUIRE, Response::Free);
        back.respond(61_002, ACQUIRE, unknown());
        assert_eq!(
            back.respond(62_004, ACQUIRE, Response::Granted(TTL)),
            Query::Acquire(LeaseId(2)),
            "it may be granted late"
        );
        assert!(!back.lease.is_held_without_etcd() && back.lease.valid_until() == Some(at(66_004)));
        assert_eq!(back.respond(63_004, ACQUIRE, Response::Granted(TTL)), Query::Renew(LeaseId(2)));
        fixture.respond(61_000, ACQUIRE, held_by("10.0.0.2"));
        assert_eq!(fixture.lease.valid_until(), None);
    }
}

#[test]
fn only_on_store_loss_vrrp_takes_the_vip_without_etcd() {
    for on_loss in [StoreLoss::Release, StoreLoss::Keep, StoreLoss::Vrrp] {
        let mut fixture = Fixture::with(on_loss);
        for ms in 0..10_000 {
            if let Some((to, _)) = fixture.step(ms, ACQUIRE) {
                fixture
                    .lease
                    .handle_reply(at(ms), QueryReply { query_id: to, sent: at(ms), response: unknown() });
            }
            let holds_vip = on_loss == StoreLoss::Vrrp && ms >= 2_000;
            assert_eq!(
                (fixture.lease.valid_until().is_some(), fixture.lease.is_held_without_etcd()),
                (holds_vip, holds_vip),
                "{on_loss:?} {ms}"
            );
        }
    }
}

#[test]
fn a_node_without_a_grant_outwaits_the_lease_of_a_dead_master() {
    for has_rival in [false, true] {
        let mut fixture = Fixture::with(StoreLoss::Vrrp);
        fixture.respond(0, ACQUIRE, unknown());
        assert_eq!(fixture.step(2_002, ACQUIRE), None);
        assert!(fixture.lease.is_held_without_etcd());
        let (mut ms, mut last) = (3_002, 3_002);
        while fixture.lease.valid_until().is_some() {
            if has_rival {
                fixture.lease.record_rival();
            }
            if let Some((to, query)) = fixture.step(ms, ACQUIRE) {
                assert_eq!(query, Query::Acquire(LeaseId(1)));
                fixture.lease.handle_reply(
                    at(ms),
                    QueryReply { query_id: to, sent: at(ms), response: held_by("10.0.0.1") },
                );
                last = ms;
            }
            ms += 1;
        }
        assert!(
            if has_rival { last == 3_002 } else { (14_002..15_500).contains(&last) },
            "{has_rival} {last}"
        );
    }
}

#[test]
fn another_outage_restarts_the_wait_for_a_dead_master_s_lease() {
    let mut fixture = Fixture::with(StoreLoss::Vrrp);
    fixture.respond(0, ACQUIRE, unknown());
    assert_eq!(fixture.step(2_002, ACQUIRE), None);
    for ms in 3_002..26_000 {
        if let Some((to, _)) = fixture.step(ms, ACQUIRE) {
            let response = if (12_000..16_000).contains(&ms) { unknown() } else { held_by("10.0.0.1") };
            fixture.lease.handle_reply(at(ms), QueryReply { query_id: to, sent: at(ms), response });
        }
        assert!(fixture.lease.is_held_without_etcd(), "{ms}");
    }
}

#[test]
fn an_outage_is_counted_from_when_the_first_failed_query_was_sent() {
    let mut fixture = Fixture::with(StoreLoss::Vrrp);
    let (to, _) = fixture.step(0, ACQUIRE).unwrap();
    fixture.lease.handle_reply(at(1_500), QueryReply { query_id: to, sent: at(0), response: unknown() });
    fixture.step(1_999, ACQUIRE);
    assert!(!fixture.lease.is_held_without_etcd());
    fixture.step(2_000, ACQUIRE);
    assert!(fixture.lease.is_held_without_etcd());
}

#[test]
fn a_reload_to_release_ends_a_hold_without_a_grant() {
    let mut fixture = Fixture::held_with(StoreLoss::Keep);
    let mut without_etcd = fixture.clone();
    assert_eq!(without_etcd.respond(1_002, ACQUIRE, unknown()), Query::Renew(LeaseId(1)));
    for ms in 1_003..4_500 {
        without_etcd.step(ms, ACQUIRE);
    }
    without_etcd.lease.reconfigure(TTL, StoreLoss::Release);
    fixture.lease.reconfigure(TTL, StoreLoss::Release);
    assert!(without_etcd.lease.expire_if_due(at(4_500)) || without_etcd.lease.valid_until().is_none());
    assert_eq!(fixture.lease.valid_until(), Some(at(4_002)));
}

#[test]
fn a_lost_response_never_counts_as_a_grant() {
    let mut fixture = Fixture::new();
    fixture.respond(0, ACQUIRE, Response::Free);
    let (lost, query) = fixture.step(2, ACQUIRE).unwrap();
    assert_eq!(query, Query::Acquire(LeaseId(1)));
    assert_eq!(fixture.step(2_001, ACQUIRE), None);
    // The lost query may have acquired the lease, or may still do so.
    assert_eq!(fixture.respond(2_002, ACQUIRE, unknown()), Query::Release(LeaseId(1)));
    fixture.lease.handle_reply(
        at(2_050),
        QueryReply { query_id: lost, sent: at(2), response: Response::Granted(TTL) },
    );
    assert_eq!(fixture.lease.valid_until(), None);
    assert_eq!(fixture.respond(2_104, ACQUIRE, Response::Free), Query::Release(LeaseId(1)));
    assert_eq!(fixture.respond(2_106, ACQUIRE, Response::Free), Query::ReadHolder);
    fixture.respond(2_108, ACQUIRE, Response::Announced);
    for ms in [2_110, 2_508] {
        assert_eq!(fixture.respond(ms, ACQUIRE, Response::Free), Query::ReadHolder);
    }
    assert_eq!(
        fixture.respond(2_510, ACQUIRE, Response::Granted(TTL)),
        Query::Acquire(LeaseId(3)),
        "a number is never used again"
    );
    assert!(fixture.lease.valid_until().is_some());
}

#[test]
fn a_release_is_retried_until_etcd_confirms_it() {
    let mut fixture = Fixture::held();
    assert_eq!(
        fixture.respond(1_002, Intent::Keep, Response::Granted(TTL)),
        Query::Renew(LeaseId(1)),
        "services stop"
    );
    assert_eq!(fixture.respond(1_010, Intent::Release, unknown()), Query::Release(LeaseId(1)));
    assert_eq!(fixture.lease.valid_until(), None);
    assert_eq!(fixture.respond(1_112, Intent::Release, Response::Free), Query::Release(LeaseId(1)));
    assert_eq!(
        (fixture.step(9_000, Intent::Release), fixture.lease.deadline()),
        (None, None),
        "no further query is due"
    );
}

#[test]
fn a_lapsed_lease_is_renewed_while_services_stop() {
    for (response, then) in [(Response::Granted(TTL), true), (held_by("10.0.0.2"), false)] {
        let mut fixture = Fixture::held();
        fixture.respond(1_002, ACQUIRE, unknown());
        assert_eq!(fixture.respond(4_002, Intent::Keep, response), Query::Renew(LeaseId(1)));
        assert_eq!(fixture.lease.valid_until(), None, "no address comes back by it");
        let next = fixture.step(5_002, Intent::Keep).map(|(_, query)| query);
        assert_eq!(next, then.then_some(Query::Renew(LeaseId(1))));
        let next = fixture.step(5_010, Intent::Release).map(|(_, query)| query);
        assert_eq!(next, then.then_some(Query::Release(LeaseId(1))));
    }
}

#[test]
fn a_grant_that_is_no_longer_needed_is_released() {
    for intent in [Intent::Release, Intent::Keep] {
        let mut fixture = Fixture::new();
        fixture.respond(0, ACQUIRE, Response::Free);
        let (to, _) = fixture.step(2, ACQUIRE).unwrap();
        assert_eq!(fixture.step(3, intent), None);
        fixture
            .lease
            .handle_reply(at(5), QueryReply { query_id: to, sent: at(2), response: Response::Granted(TTL) });
        assert_eq!((fixture.lease.valid_until(), fixture.step(5, Intent::Keep)), (None, None));
        assert_eq!(fixture.respond(105, Intent::Release, Response::Free), Query::Release(LeaseId(1)));
    }
}

#[test]
fn shutdown_releases_a_lease_that_is_being_acquired() {
    let mut fixture = Fixture::new();
    fixture.respond(0, ACQUIRE, Response::Free);
    assert_eq!(fixture.step(2, ACQUIRE).unwrap().1, Query::Acquire(LeaseId(1)));
    assert_eq!(fixture.step(3, Intent::Release), None, "its answer comes first");
    fixture.lease.abandon_query(at(4));
    assert_eq!(fixture.step(4, Intent::Release).unwrap().1, Query::Release(LeaseId(1)));
}

#[test]
fn a_rival_master_triggers_a_rate_limited_early_renewal() {
    let mut fixture = Fixture::held();
    fixture.lease.record_rival();
    assert_eq!(fixture.step(50, ACQUIRE), None);
    assert_eq!(fixture.respond(102, ACQUIRE, Response::Granted(TTL)), Query::Renew(LeaseId(1)));
    fixture.lease.record_rival();
    assert_eq!(fixture.lease.deadline(), Some(at(202)));
}

#[test]
fn time_in_suspend_counts_against_the_lease() {
    let mut fixture = Fixture::held();
    let (to, _) = fixture.step(1_002, ACQUIRE).unwrap();
    fixture.lease.account_for_suspend(Duration::from_secs(10));
    fixture.lease.handle_reply(
        at(1_010),
        QueryReply { query_id: to, sent: at(1_002), response: Response::Granted(TTL) },
    );
    assert!(fixture.lease.expire_if_due(at(1_010)));
}

#[test]
fn a_resumed_lease_is_renewed_or_released() {
    for (until, query) in [(Some(at(3_000)), Query::Renew(LeaseId(7))), (None, Query::Release(LeaseId(7)))] {
        let mut fixture = Fixture::new();
        fixture.lease.resume(at(0), LeaseId(7), until);
        assert_eq!(fixture.respond(0, ACQUIRE, unknown()), query);
        assert_eq!(fixture.lease.valid_until(), until);
    }
}

#[test]
fn an_outage_ends_with_a_grant_but_not_with_a_read() {
    let mut fixture = Fixture::held();
    for ms in [1_002, 2_004] {
        assert!(!fixture.lease.is_failing());
        fixture.respond(ms, ACQUIRE, unknown());
        assert!(fixture.lease.is_failing());
        assert_eq!(fixture.lease.outage(), None, "the lease is still valid");
        fixture.respond(ms + 102, ACQUIRE, Response::Granted(TTL));
        fixture.lease.next_query_at = at(2_004);
    }
    let mut fixture = Fixture::new();
    fixture.respond(0, ACQUIRE, Response::Free);
    fixture.respond(2, ACQUIRE, unknown());
    assert_eq!(fixture.respond(104, ACQUIRE, Response::Free), Query::Release(LeaseId(1)));
    assert_eq!(fixture.respond(106, ACQUIRE, Response::Free), Query::ReadHolder);
    assert_eq!(fixture.lease.outage(), Some(&(at(4), "no".to_owned())), "a successful read does not end it");
}

#[test]
fn timeouts_scale_with_the_ttl_but_leave_time_to_retry_a_renewal() {
    let long = Duration::from_secs(40);
    let mut fixture = Fixture::new();
    fixture.lease.reconfigure(long, StoreLoss::Release);
    fixture.respond(0, ACQUIRE, Response::Free);
    let (to, _) = fixture.step(2, ACQUIRE).unwrap();
    assert_eq!(fixture.step(9_000, ACQUIRE), None);
    fixture
        .lease
        .handle_reply(at(9_000), QueryReply { query_id: to, sent: at(2), response: Response::Granted(long) });
    assert_eq!(fixture.lease.valid_until(), Some(at(38_002)));

    // The lease that was granted before this reload still expires after 6 s.
    let mut fixture = Fixture::held();
    fixture.lease.reconfigure(long, StoreLoss::Release);
    fixture.step(1_002, ACQUIRE).unwrap();
    assert_eq!(fixture.lease.deadline(), Some(at(3_002)));
}

#[test]
fn a_preempting_node_challenges_the_master_and_waits_for_it_to_step_down() {
    let best = Challenge { priority: Priority::clamped(200), is_manual: false };
    let replace = Intent::Preempt(SKEW, best);
    for on_loss in [StoreLoss::Release, StoreLoss::Keep, StoreLoss::Vrrp] {
        let mut fixture = Fixture::with(on_loss);
        assert_eq!(fixture.respond(0, replace, held_by("10.0.0.1")), Query::Challenge(LeaseId(1), best));
        assert_eq!(
            fixture.lease.blocked_by(),
            Some((at(0), &BlockedBy::ChallengedHolder("10.0.0.1".to_owned())))
        );
        assert_eq!(fixture.step(2_001, replace), None);
        assert_eq!(fixture.respond(2_002, replace, unknown()), Query::Challenge(LeaseId(2), best));
        // During an outage a preempting node never takes the VIP, whatever `on_store_loss` is.
        let (mut taken_at, mut in_vain) = (None, 0);
        for ms in 2_004..60_000 {
            if let Some((to, query)) = fixture.step(ms, replace) {
                let response = if ms < 30_000 { unknown() } else { Response::Free };
                in_vain += u32::from(ms < 30_000);
                fixture.lease.handle_reply(at(ms), QueryReply { query_id: to, sent: at(ms), response });
                if matches!(query, Query::Acquire(_)) {
                    taken_at.get_or_insert(ms);
                }
            }
            assert_eq!(
                (fixture.lease.valid_until(), fixture.lease.is_held_by_unreachable_node()),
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
    fixture.respond(0, replace, held_by("10.0.0.1"));
    assert_eq!(fixture.respond(1_000, ACQUIRE, Response::Free), Query::ReadHolder);
    assert_eq!(fixture.respond(1_002, ACQUIRE, Response::Granted(TTL)), Query::Acquire(LeaseId(2)));
}

#[test]
fn the_holder_sees_a_challenger_while_the_challenge_lasts() {
    let claim = Challenge { priority: Priority::clamped(200), is_manual: false };
    let challenger = Challenger { address: "10.0.0.2".parse().unwrap(), challenge: claim };
    let mut fixture = Fixture::held();
    for (ms, response, want) in [
        (1_002, Response::Challenged(TTL, challenger), Some(challenger)),
        (2_002, unknown(), None),
        (2_104, Response::Challenged(TTL, challenger), Some(challenger)),
        (3_104, Response::Granted(TTL), None),
    ] {
        assert_eq!(fixture.respond(ms, ACQUIRE, response), Query::Renew(LeaseId(1)));
        assert_eq!((fixture.lease.challenger(), fixture.lease.valid_until().is_some()), (want, true), "{ms}");
    }
}

/// Generates any well-formed response, whether plausible or not.
fn any_response() -> impl Strategy<Value = Response> {
    let ttl = prop_oneof![0..10_u64, Just(u64::MAX), any::<u64>()].prop_map(Duration::from_secs);
    let claim = Challenge { priority: Priority::clamped(200), is_manual: false };
    let challenger = Challenger { address: [10, 0, 0, 9].into(), challenge: claim };
    prop_oneof![
        Just(Response::Free),
        Just(Response::Outranked),
        Just(Response::Announced),
        Just(held_by("10.0.0.9")),
        Just(unknown()),
        Just(Response::Records(Vec::new())),
        ttl.clone().prop_map(Response::Granted),
        ttl.prop_map(move |ttl| Response::Challenged(ttl, challenger)),
    ]
}

proptest! {
    #[test]
    fn arbitrary_responses_cause_no_busy_loop_and_no_unbounded_hold(
        on_loss in prop::sample::select(&[StoreLoss::Release, StoreLoss::Keep, StoreLoss::Vrrp]),
        responses in prop::collection::vec(prop::option::weighted(0.9, any_response()), 1..60),
    ) {
        let (mut fixture, mut now) = (Fixture::with(on_loss), 0);
        for response in responses {
            match (fixture.step(now, ACQUIRE), response) {
                (Some((to, _)), Some(response)) => {
                    fixture.lease.handle_reply(at(now + 2), QueryReply { query_id: to, sent: at(now), response });
                    now += 2;
                }
                _ => {
                    let next = fixture.lease.deadline().unwrap();
                    prop_assert!(next > at(now));
                    now = next.since(at(0)).as_millis().try_into().unwrap();
                }
            }
            prop_assert!(fixture.lease.expires().is_none_or(|ends| ends <= at(now) + MAX_TTL));
        }
    }
}
