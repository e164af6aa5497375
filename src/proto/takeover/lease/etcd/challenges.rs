//! Preemption requests (challenges): the etcd keys with which higher-priority nodes request that the lease
//! holder step down.

use std::time::Duration;

use vrrpd_model::units::Priority;

use super::api::{Api, Compare, Op, Range, RangeResponse, Txn};
use super::error::Result;
use super::{Subject, holder};
use crate::takeover::lease::{Challenge, Challenger, LeaseId, Response};

/// Suffix of a preemption request's value in etcd if an operator command is waiting for the preemption.
const MANUAL_SUFFIX: &str = " ordered";
/// How long etcd keeps a preemption request that is not repeated.
const CHALLENGE_TTL: Duration = Duration::from_secs(4);

/// Writes this node's preemption request to etcd if another node holds the lease. Returns the lease holder.
pub(super) fn write(
    api: &mut Api<'_>,
    subject: Subject<'_>,
    id: LeaseId,
    challenge: Challenge,
) -> Result<Response> {
    api.grant(id, CHALLENGE_TTL)?;
    let holder_key = subject.holder_key();
    let suffix = if challenge.is_manual { MANUAL_SUFFIX } else { "" };
    let value = format!("{} {}{suffix}", challenge.priority, subject.node);
    let put = Op::put(&(subject.challenge_prefix() + subject.node), &value, Some(id));
    let txn = api.txn(&Txn {
        compare: vec![Compare::exists(&holder_key)],
        success: vec![put, Op::Get(Range::key(&holder_key))],
        failure: Vec::new(),
    })?;
    Ok(if txn.succeeded { holder::response(&txn.into_range()?, subject) } else { Response::Free })
}

/// Of the nodes whose preemption requests are in the etcd response `range`, returns the node that would win a
/// VRRP election.
pub(super) fn strongest(range: &RangeResponse, subject: Subject<'_>) -> Option<Challenger> {
    parse(range, subject).max_by_key(|challenger| (challenger.challenge.priority, challenger.address))
}

/// Returns the higher-priority node for which a free etcd lease is reserved, because it has requested
/// preemption. Without the reservation, a `nopreempt` backup could acquire the lease first when its holder
/// steps down.
///
/// Returns `None` if this node has requested preemption too; such nodes compete by priority.
pub(super) fn reservation(range: &RangeResponse, subject: Subject<'_>) -> Option<Challenger> {
    let is_challenger =
        parse(range, subject).any(|challenger| challenger.address.to_string() == subject.node);
    strongest(range, subject).filter(|_| !is_challenger)
}

/// Returns the nodes whose preemption requests are in the etcd response `range`, ignoring malformed values.
pub(super) fn parse(range: &RangeResponse, subject: Subject<'_>) -> impl Iterator<Item = Challenger> {
    range.kvs.iter().filter(move |entry| holder::is_challenge(entry, subject)).filter_map(|entry| {
        let value = entry.value.decode()?;
        let (priority, address) = value.split_once(' ')?;
        let manual = address.strip_suffix(MANUAL_SUFFIX);
        let priority = Priority::new(priority.parse().ok()?)?;
        let challenge = Challenge { priority, is_manual: manual.is_some() };
        Some(Challenger { address: manual.unwrap_or(address).parse().ok()?, challenge })
    })
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::prelude::BASE64_STANDARD;

    use super::*;
    use crate::takeover::lease::{Query, etcd};

    const TTL: Duration = Duration::from_secs(6);

    /// Runs a query against canned responses. Returns its result and the body of the last request.
    fn run_with(query: Query, responses: &[(u16, String)]) -> (Response, String) {
        let subject = Subject { takeover: "web", node: "10.0.0.2", ttl: TTL, fence_name: None };
        let (mut responses, mut last) = (responses.iter(), String::new());
        let (response, _) = etcd::run(query, subject, &mut |_, body| {
            last = body;
            let (status, text) = responses.next().unwrap();
            Ok((*status, serde_json::from_str(text).unwrap()))
        });
        assert!(responses.next().is_none());
        (response, last)
    }

    fn base64(text: &str) -> String {
        BASE64_STANDARD.encode(text)
    }

    fn found(key: &str, value: &str, lease: u32) -> String {
        format!(r#"{{"key":"{}","value":"{}","lease":"{lease}"}}"#, base64(key), base64(value))
    }

    fn challenger(last: u8, priority: u8, is_manual: bool) -> Challenger {
        let challenge = Challenge { priority: Priority::clamped(priority.into()), is_manual };
        Challenger { address: [10, 0, 0, last].into(), challenge }
    }

    #[test]
    fn a_challenge_is_reported_only_to_the_holder() {
        let holder = found("/vrrpd/web/holder", "10.0.0.1", 77);
        let request = |value: &str| found("/vrrpd/web/holder/10.0.0.2", value, 78);
        let other = found("/vrrpd/web/holder/10.0.0.3", "150 10.0.0.3", 80);
        let (challenger, manual) = (challenger(2, 200, false), challenger(2, 200, true));
        let held_by = Response::HeldBy("10.0.0.1".to_owned());
        for (lease, kvs, want) in [
            (77, format!("{holder},{}", request("200 10.0.0.2")), Response::Challenged(TTL, challenger)),
            (
                77,
                format!("{holder},{other},{}", request("200 10.0.0.2")),
                Response::Challenged(TTL, challenger),
            ),
            (77, format!("{holder},{}", request("200 10.0.0.2 ordered")), Response::Challenged(TTL, manual)),
            (77, holder.clone(), Response::Granted(TTL)),
            (77, request("200 10.0.0.2"), Response::Free),
            (79, format!("{holder},{}", request("200 10.0.0.2")), held_by.clone()),
            // Malformed challenges are ignored.
            (77, format!("{holder},{}", request("0 10.0.0.2")), Response::Granted(TTL)),
            (77, format!("{holder},{}", request("256 10.0.0.2")), Response::Granted(TTL)),
            (77, format!("{holder},{}", request("200")), Response::Granted(TTL)),
            (77, format!("{holder},{}", request("200 \u{1b}")), Response::Granted(TTL)),
        ] {
            let alive = r#"{"result":{"header":{},"TTL":"6"}}"#.to_owned();
            let range = format!(r#"{{"header":{{}},"kvs":[{kvs}]}}"#);
            let renewed = run_with(Query::Renew(LeaseId(lease)), &[(200, alive), (200, range)]);
            assert_eq!(renewed.0, want, "{kvs}");
        }
        let request = Query::Challenge(LeaseId(78), challenger.challenge);
        let granted = (200, r#"{"header":{},"ID":"78","TTL":"5"}"#.to_owned());
        let renewed = (200, r#"{"result":{"header":{},"ID":"78","TTL":"5"}}"#.to_owned());
        let exists = (412, r#"{"error":"etcdserver: lease already exists"}"#.to_owned());
        let range = format!(r#"{{"response_range":{{"header":{{}},"kvs":[{holder}]}}}}"#);
        let held = (200, format!(r#"{{"succeeded":true,"responses":[{{"response_put":{{}}}},{range}]}}"#));
        let free = (200, r#"{"header":{}}"#.to_owned());
        for (responses, want) in [
            (vec![granted.clone(), held.clone()], held_by.clone()),
            (vec![exists, renewed, held], held_by),
            (vec![granted, free], Response::Free),
        ] {
            let (response, body) = run_with(request, &responses);
            assert_eq!(response, want);
            assert!(body.contains(&base64("200 10.0.0.2")) && body.contains(r#""lease":"78""#), "{body}");
        }
    }

    /// Checks that node 10.0.0.2 treats a free lease as taken if only another node has requested preemption.
    #[test]
    fn a_free_lease_is_reserved_for_challengers() {
        let request =
            |last: u8| found(&format!("/vrrpd/web/holder/10.0.0.{last}"), &format!("200 10.0.0.{last}"), 78);
        for (kvs, want) in [
            (String::new(), Response::Free),
            (request(3), Response::HeldBy("10.0.0.3".to_owned())),
            (format!("{},{}", request(2), request(3)), Response::Free),
        ] {
            let range = format!(r#"{{"header":{{}},"kvs":[{kvs}]}}"#);
            assert_eq!(run_with(Query::ReadHolder, &[(200, range)]).0, want, "{kvs}");
        }
    }

    /// Checks the view of node 10.0.0.2.
    #[test]
    fn an_announcement_outranks_a_worse_one_but_is_no_challenge() {
        let announced = |last: u8, priority: u8| {
            let key = format!("/vrrpd/web/holder/candidate/10.0.0.{last}");
            found(&key, &format!("candidate {priority} 10.0.0.{last}"), 78)
        };
        let range = |kvs: &[String]| (200, format!(r#"{{"header":{{}},"kvs":[{}]}}"#, kvs.join(",")));
        for (other, want) in [
            (announced(1, 101), Response::Outranked),
            (announced(3, 100), Response::Outranked),
            (announced(1, 100), Response::Free),
            (announced(3, 99), Response::Free),
            (announced(3, 0), Response::Free),
        ] {
            let response = run_with(Query::ReadHolder, &[range(&[announced(2, 100), other.clone()])]).0;
            assert_eq!(response, want, "{other}");
        }

        let alive = (200, r#"{"result":{"header":{},"TTL":"6"}}"#.to_owned());
        let held = range(&[found("/vrrpd/web/holder", "10.0.0.2", 77), announced(3, 200)]);
        assert_eq!(run_with(Query::Renew(LeaseId(77)), &[alive, held]).0, Response::Granted(TTL));
    }

    /// Checks that a node can hold the lease if its etcd role grants only the key `/vrrpd/web/holder`. Roles that were
    /// set up before vrrpd used further keys for preemption must keep working.
    #[test]
    fn a_role_for_the_holder_key_is_enough_to_hold_the_lease() {
        let denied = || (403, r#"{"error":"etcdserver: permission denied","code":7}"#.to_owned());
        let range = format!(r#"{{"header":{{}},"kvs":[{}]}}"#, found("/vrrpd/web/holder", "10.0.0.2", 77));
        let (response, last) = run_with(Query::ReadHolder, &[denied(), (200, range.clone())]);
        assert_eq!(response, Response::HeldBy("10.0.0.2".to_owned()));
        assert!(!last.contains("range_end"), "{last}");
        let alive = (200, r#"{"result":{"header":{},"TTL":"6"}}"#.to_owned());
        let (response, _) = run_with(Query::Renew(LeaseId(77)), &[alive, denied(), (200, range)]);
        assert_eq!(response, Response::Granted(TTL));
        let granted = (200, r#"{"header":{},"ID":"77","TTL":"6"}"#.to_owned());
        let announcement = Query::Announce(LeaseId(77), Priority::DEFAULT);
        assert_eq!(run_with(announcement, &[granted.clone(), denied()]).0, Response::Announced);
        let taken = (200, r#"{"succeeded":true}"#.to_owned());
        let (response, last) = run_with(Query::Acquire(LeaseId(77)), &[granted, denied(), taken]);
        assert_eq!(response, Response::Granted(TTL));
        assert!(!last.contains("delete"), "{last}");
    }
}
