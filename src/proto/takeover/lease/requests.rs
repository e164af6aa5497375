//! A better node asks who has the lease to leave in order. It says so in the store, where everybody looks anyway: no advert leaves
//! from a node that may not serve, so no switch and no peer is misled, and who cannot take the lease cannot ask for it either.

use std::time::Duration;

use serde_json::Value;
use tracing::info;
use vrrpd_model::config::StoreLoss;
use vrrpd_model::units::{Instant, Priority};

use super::error::{self, Kind};
use super::etcd::{Post, Subject, base64, holder, holder_key, plain, refused};
use super::lease::{LATENESS, Lease, SELDOM, Wish};
use super::{Asker, Claim, Finding, LeaseId, Obstacle, login};

/// What stands behind a request for which an operator waits.
const ORDERED: &str = " ordered";
/// How long the store knows of a request, in seconds.
const LASTS: u32 = 4;
/// From one request to the next, so that there is always one for as long as somebody waits.
const AGAIN: Duration = Duration::from_secs(2);

impl Lease {
    /// The better node that asks for it. Without the store nobody could take it.
    pub fn asker(&self) -> Option<Asker> {
        self.asker.filter(|_| self.until.is_some() && !self.is_alone() && !self.is_silent())
    }

    /// Whether a worse node serves and nobody has it.
    pub fn is_unused_by_a_worse_node(&self) -> bool {
        matches!(self.obstacle(), Some((_, Obstacle::Unused(_))))
    }

    /// What the store says of the lease alone.
    pub(super) fn note_asker(&mut self, finding: Finding) -> Finding {
        let (finding, asker) = match finding {
            Finding::Wanted(ttl, asker) => (Finding::Ours(ttl), Some(asker)),
            other => (other, None),
        };
        self.asker = asker;
        finding
    }

    /// The store knows of our request.
    pub(super) fn is_requested(&mut self, now: Instant, node: String) {
        if !matches!(self.wish, Wish::Replace(..)) {
            return self.is_held(now, node);
        }
        if !matches!(self.obstacle, Obstacle::Asked(_)) {
            info!("({}) {node} has the lease, and is asked to leave", self.name);
        }
        (self.obstacle, self.ask_at) = (Obstacle::Asked(node), now + AGAIN);
        (self.outage, self.unused) = (None, None);
    }

    /// Nobody has the lease, though a worse node serves. It may have lost it a moment ago, or serve on while it does not reach the
    /// store, or have a lease by another name or in another store. It is replaced only where two may serve for a moment.
    pub(super) fn is_unused(&mut self, now: Instant) {
        if !matches!(self.wish, Wish::Replace(..)) {
            return self.is_free(now);
        }
        let since = *self.unused.get_or_insert(now);
        let is_replaced = self.alone.on_loss == StoreLoss::Vrrp;
        let is_over = is_replaced && now.since(since) > self.ttl + LATENESS;
        (self.obstacle, self.ask_at) =
            if is_over { (Obstacle::Turn, now) } else { (Obstacle::Unused(is_replaced), now + SELDOM) };
        self.outage = None;
    }
}

/// Asks who has the lease to leave, if anybody has it.
pub(super) fn ask(
    id: LeaseId,
    Claim { priority, is_ordered }: Claim,
    subject: Subject<'_>,
    post: Post<'_>,
) -> Result<Finding, String> {
    let (lease, holder_key) = (id.0, holder_key(subject));
    match post("/v3/lease/grant", format!(r#"{{"ID":"{lease}","TTL":"{LASTS}"}}"#)) {
        Ok((200, _)) => {}
        // Asked twice, since it was slow.
        Ok((_, said)) if error::kind(&said) == Some(Kind::LeaseExists) => {}
        other => return Err(refused(other)),
    }
    let is_held =
        format!(r#"{{"key":"{holder_key}","target":"CREATE","result":"GREATER","create_revision":"0"}}"#);
    let order = if is_ordered { ORDERED } else { "" };
    let key = base64(&(folder(subject) + subject.node));
    let words = base64(&format!("{priority} {}{order}", subject.node));
    let put = format!(r#"{{"request_put":{{"key":"{key}","value":"{words}","lease":"{lease}"}}}}"#);
    let look = format!(r#"{{"request_range":{{"key":"{holder_key}"}}}}"#);
    match post("/v3/kv/txn", format!(r#"{{"compare":[{is_held}],"success":[{put},{look}]}}"#)) {
        Ok((200, answer)) if answer["succeeded"] == true => {
            holder(&answer["responses"][1]["response_range"], subject, None)
        }
        Ok((200, _)) => Ok(Finding::Free),
        other => Err(refused(other)),
    }
}

/// Forgets all requests, for a transaction by which a node takes the lease.
pub(super) fn forget(subject: Subject<'_>) -> String {
    let [first, end] = [folder(subject), after(subject)].map(|key| base64(&key));
    format!(r#",{{"request_delete_range":{{"key":"{first}","range_end":"{end}"}}}}"#)
}

/// The key of who has the lease, and all requests. A role that has that key alone is enough for who asks nobody to leave.
pub(super) fn look(subject: Subject<'_>, post: Post<'_>) -> Result<Value, String> {
    let key = holder_key(subject);
    let both = format!(r#"{{"key":"{key}","range_end":"{}"}}"#, base64(&after(subject)));
    let answer = match post("/v3/kv/range", both) {
        Ok(reply) if login::is_denied(&reply) => post("/v3/kv/range", format!(r#"{{"key":"{key}"}}"#)),
        answer => answer,
    };
    match answer {
        Ok((200, range)) => Ok(range),
        other => Err(refused(other)),
    }
}

/// Whether what such a range has found is a request.
pub(super) fn is_one(found: &Value, subject: Subject<'_>) -> bool {
    let key = found["key"].as_str().and_then(plain);
    key.is_some_and(|key| key.starts_with(&folder(subject)))
}

/// The best node that asks, as such a range says.
pub(super) fn best(range: &Value, subject: Subject<'_>) -> Option<Asker> {
    askers(range, subject).max_by_key(|asker| (asker.claim.priority, asker.address))
}

/// Who has asked for it while this node has not: one that leaves any master in peace would be faster after its last word. Those who
/// have asked settle it among themselves.
pub(super) fn goes_before(range: &Value, subject: Subject<'_>) -> Option<Asker> {
    let has_asked = askers(range, subject).any(|asker| asker.address.to_string() == subject.node);
    best(range, subject).filter(|_| !has_asked)
}

/// What nobody can read is no request.
fn askers(range: &Value, subject: Subject<'_>) -> impl Iterator<Item = Asker> {
    let found = range["kvs"].as_array().into_iter().flatten().filter(move |one| is_one(one, subject));
    found.filter_map(|found| {
        let words = plain(found["value"].as_str()?)?;
        let (priority, address) = words.split_once(' ')?;
        let ordered = address.strip_suffix(ORDERED);
        let (address, is_ordered) = (ordered.unwrap_or(address).parse().ok()?, ordered.is_some());
        let priority = Priority::new(priority.parse().ok()?)?;
        Some(Asker { address, claim: Claim { priority, is_ordered } })
    })
}

/// Where requests are, one a node: beside the key of who has the lease, so that one look finds everything.
fn folder(subject: Subject<'_>) -> String {
    format!("/vrrpd/{}/holder/", subject.takeover)
}

/// The first key behind all of them.
fn after(subject: Subject<'_>) -> String {
    format!("/vrrpd/{}/holder0", subject.takeover)
}

#[cfg(test)]
mod tests {
    use super::super::Question;
    use super::*;
    use crate::takeover::lease::etcd;

    const TTL: Duration = Duration::from_secs(6);

    /// What comes of a question when the requests are answered so; the last one, as it was sent.
    fn come_of(question: Question, answers: &[(u16, String)]) -> (Finding, String) {
        let subject = Subject { takeover: "web", node: "10.0.0.2", ttl: TTL, mark: None };
        let (mut answers, mut last) = (answers.iter(), String::new());
        let finding = etcd::ask(question, subject, &mut |_, body| {
            last = body;
            let (status, text) = answers.next().unwrap();
            Ok((*status, serde_json::from_str(text).unwrap()))
        });
        assert!(answers.next().is_none());
        (finding, last)
    }

    fn found(key: &str, value: &str, lease: u32) -> String {
        format!(r#"{{"key":"{}","value":"{}","lease":"{lease}"}}"#, base64(key), base64(value))
    }

    fn asker(last: u8, priority: u8, is_ordered: bool) -> Asker {
        let claim = Claim { priority: Priority::clamped(priority.into()), is_ordered };
        Asker { address: [10, 0, 0, last].into(), claim }
    }

    #[test]
    fn a_request_is_found_by_who_has_the_lease_and_by_nobody_else() {
        let holder = found("/vrrpd/web/holder", "10.0.0.1", 77);
        let request = |words: &str| found("/vrrpd/web/holder/10.0.0.2", words, 78);
        let other = found("/vrrpd/web/holder/10.0.0.3", "150 10.0.0.3", 80);
        let (asker, ordered) = (asker(2, 200, false), asker(2, 200, true));
        let held_by = Finding::HeldBy("10.0.0.1".to_owned());
        for (lease, kvs, want) in [
            (77, format!("{holder},{}", request("200 10.0.0.2")), Finding::Wanted(TTL, asker)),
            (77, format!("{holder},{other},{}", request("200 10.0.0.2")), Finding::Wanted(TTL, asker)),
            (77, format!("{holder},{}", request("200 10.0.0.2 ordered")), Finding::Wanted(TTL, ordered)),
            (77, holder.clone(), Finding::Ours(TTL)),
            (77, request("200 10.0.0.2"), Finding::Free),
            (79, format!("{holder},{}", request("200 10.0.0.2")), held_by.clone()),
            // Whoever wrote that.
            (77, format!("{holder},{}", request("0 10.0.0.2")), Finding::Ours(TTL)),
            (77, format!("{holder},{}", request("256 10.0.0.2")), Finding::Ours(TTL)),
            (77, format!("{holder},{}", request("200")), Finding::Ours(TTL)),
            (77, format!("{holder},{}", request("200 \u{1b}")), Finding::Ours(TTL)),
        ] {
            let alive = r#"{"result":{"header":{},"TTL":"6"}}"#.to_owned();
            let range = format!(r#"{{"header":{{}},"kvs":[{kvs}]}}"#);
            let renewed = come_of(Question::Renew(LeaseId(lease)), &[(200, alive), (200, range)]);
            assert_eq!(renewed.0, want, "{kvs}");
        }
        let request = Question::Request(LeaseId(78), asker.claim);
        let granted = (200, r#"{"header":{},"ID":"78","TTL":"5"}"#.to_owned());
        let there = (412, r#"{"error":"etcdserver: lease already exists"}"#.to_owned());
        let range = format!(r#"{{"response_range":{{"header":{{}},"kvs":[{holder}]}}}}"#);
        let held = (200, format!(r#"{{"succeeded":true,"responses":[{{"response_put":{{}}}},{range}]}}"#));
        let free = (200, r#"{"header":{}}"#.to_owned());
        for (answers, want) in [
            ([granted.clone(), held.clone()], held_by.clone()),
            ([there, held], held_by),
            ([granted, free], Finding::Free),
        ] {
            let (finding, asked) = come_of(request, &answers);
            assert_eq!(finding, want);
            assert!(asked.contains(&base64("200 10.0.0.2")) && asked.contains(r#""lease":"78""#), "{asked}");
        }
    }

    /// What node 2 makes of a free lease.
    #[test]
    fn a_free_lease_is_for_who_has_asked_for_it() {
        let request =
            |last: u8| found(&format!("/vrrpd/web/holder/10.0.0.{last}"), &format!("200 10.0.0.{last}"), 78);
        for (kvs, want) in [
            (String::new(), Finding::Free),
            (request(3), Finding::HeldBy("10.0.0.3".to_owned())),
            (format!("{},{}", request(2), request(3)), Finding::Free),
        ] {
            let range = format!(r#"{{"header":{{}},"kvs":[{kvs}]}}"#);
            assert_eq!(come_of(Question::Look, &[(200, range)]).0, want, "{kvs}");
        }
    }

    /// As etcd says to a role that has `/vrrpd/web/holder` alone, which was enough before anybody asked.
    #[test]
    fn a_role_for_one_key_is_enough_to_serve() {
        let denied = || (403, r#"{"error":"etcdserver: permission denied","code":7}"#.to_owned());
        let range = format!(r#"{{"header":{{}},"kvs":[{}]}}"#, found("/vrrpd/web/holder", "10.0.0.2", 77));
        let (finding, last) = come_of(Question::Look, &[denied(), (200, range.clone())]);
        assert_eq!(finding, Finding::HeldBy("10.0.0.2".to_owned()));
        assert!(!last.contains("range_end"), "{last}");
        let alive = (200, r#"{"result":{"header":{},"TTL":"6"}}"#.to_owned());
        let (finding, _) = come_of(Question::Renew(LeaseId(77)), &[alive, denied(), (200, range)]);
        assert_eq!(finding, Finding::Ours(TTL));
        let granted = (200, r#"{"header":{},"ID":"77","TTL":"6"}"#.to_owned());
        let taken = (200, r#"{"succeeded":true}"#.to_owned());
        let (finding, last) = come_of(Question::Take(LeaseId(77)), &[granted, denied(), taken]);
        assert_eq!(finding, Finding::Ours(TTL));
        assert!(!last.contains("delete"), "{last}");
    }
}
