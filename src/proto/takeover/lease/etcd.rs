//! What is said to etcd by its JSON gateway (3.4 and later), and what its answers mean. The key of an address is bound to the
//! lease of who has it.

use std::time::Duration;

use serde_json::Value;

use super::error::{self, Kind};
use super::{Finding, LeaseId, Question, login, marks, requests};

/// An answer: its HTTP status, and what it says.
pub type Reply = (u16, Value);

/// What a question is about.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// Name of the takeover.
    pub takeover: &'a str,
    /// By what others know this node.
    pub node: &'a str,
    /// How long a lease is to last.
    pub ttl: Duration,
    /// Name under which this node has a [mark](super::Mark) that comes and goes with its lease.
    pub mark: Option<&'a str>,
}

/// Accepts a response if it comes from the etcd `cluster`, or reports an error on which all members agree. A null `cluster`
/// is set by the first response.
///
/// # Errors
/// Another endpoint is worth trying: this one has no leader or no JSON gateway, or is not a member of the cluster.
pub fn check_response((status, body): Reply, cluster: &mut Value) -> Result<Reply, String> {
    match error::kind(&body) {
        None if status == 200 => {}
        None | Some(Kind::Other) => return Err(refused(Ok((status, body)))),
        // A streaming response can have status 200 and still contain an error.
        Some(_) => return Ok((status.max(400), body)),
    }
    let theirs = &body.get("result").unwrap_or(&body)["header"]["cluster_id"];
    if theirs.is_null() {
        return Err("an answer that is none of etcd's".to_owned());
    }
    if cluster.is_null() {
        cluster.clone_from(theirs);
    }
    // Two clusters would grant the same VIP to two nodes.
    if cluster == theirs {
        Ok((status, body))
    } else {
        Err("it belongs to another etcd than before".to_owned())
    }
}

/// Whether a request to `path` must be committed to the disks of a quorum, which takes longer than a read.
pub fn is_write(path: &str) -> bool {
    !matches!(path, "/v3/kv/range" | "/v3/lease/keepalive")
}

/// Asks a question; `post` sends one request, which is JSON, and brings the answer, or says why there is none.
pub fn ask(
    question: Question,
    subject: Subject<'_>,
    post: &mut dyn FnMut(&str, String) -> Result<Reply, String>,
) -> Finding {
    let found = match question {
        Question::Look => look(subject, post),
        Question::Request(id, priority) => requests::ask(id, priority, subject, post),
        Question::Take(id) => take(id, subject, post),
        Question::Renew(id) => renew(id, subject, post),
        Question::Marks | Question::Mark(_) | Question::Unmark(_) => marks::ask(question, subject, post),
        Question::Return(id) => {
            marks::forget(id, subject, post).and_then(|()| revoke(id, post)).map(|()| Finding::Free)
        }
        Question::Probe(id) => probe(id, subject, post),
    };
    found.unwrap_or_else(Finding::Unknown)
}

/// The same, with the token of a lease that is ours: the revision at which its key was made, which grows with each change of hands.
pub fn ask_with_token(
    question: Question,
    subject: Subject<'_>,
    post: &mut dyn FnMut(&str, String) -> Result<Reply, String>,
) -> (Finding, Option<u64>) {
    let mut last = None;
    let finding = ask(question, subject, &mut |path, body| {
        let reply = post(path, body)?;
        last = revision(&reply.1, subject);
        Ok(reply)
    });
    let token = last.filter(|_| matches!(finding, Finding::Ours(_) | Finding::Wanted(..)));
    (finding, token)
}

/// That of a transaction which has made the key, or of the key that was found.
fn revision(said: &Value, subject: Subject<'_>) -> Option<u64> {
    let number = if said["succeeded"] == true {
        &said["header"]["revision"]
    } else {
        let range = said["responses"][0].get("response_range").unwrap_or(said);
        &key_in(range, subject)?["create_revision"]
    };
    number.as_str()?.parse().ok()
}

/// The key of who has the lease, among what a range has found.
fn key_in<'r>(range: &'r Value, subject: Subject<'_>) -> Option<&'r Value> {
    range["kvs"].as_array()?.iter().find(|one| !requests::is_one(one, subject))
}

/// Sends one request and returns the response.
pub(super) type Post<'p> = &'p mut dyn FnMut(&str, String) -> Result<Reply, String>;

/// Grants a lease and returns its remaining time.
fn grant(id: LeaseId, ttl: Duration, post: Post<'_>) -> Result<Duration, String> {
    match post("/v3/lease/grant", format!(r#"{{"ID":"{}","TTL":"{}"}}"#, id.0, ttl.as_secs())) {
        Ok((200, granted)) => Ok(seconds(&granted).ok_or("a lease without a time")?),
        // An earlier attempt timed out but took effect, so the lease may be about to expire.
        Ok((_, body)) if error::kind(&body) == Some(Kind::LeaseExists) => {
            Ok(keep_alive(id, post)?.ok_or("the lease has just ended")?)
        }
        other => Err(refused(other)),
    }
}

/// Revokes a lease. One that has expired counts as revoked.
fn revoke(id: LeaseId, post: Post<'_>) -> Result<(), String> {
    match post("/v3/lease/revoke", format!(r#"{{"ID":"{}"}}"#, id.0)) {
        Ok((200, _)) => Ok(()),
        Ok((_, body)) if error::kind(&body) == Some(Kind::LeaseNotFound) => Ok(()),
        other => Err(refused(other)),
    }
}

/// Sends the requests that acquire the lease, without changing any key. Returns the current holder.
fn probe(id: LeaseId, subject: Subject<'_>, post: Post<'_>) -> Result<Finding, String> {
    let holder = look(subject, post)?;
    grant(id, subject.ttl, post)?;
    // The comparison never succeeds, but etcd checks permissions and free space for the writes first.
    let (lease, key, mark) = (id.0, holder_key(subject), marks::with_lease(id, subject));
    let never = format!(r#"{{"key":"{key}","target":"LEASE","result":"EQUAL","lease":"{lease}"}}"#);
    let put = format!(r#"{{"request_put":{{"key":"{key}","lease":"{lease}"}}}}"#);
    let written = post("/v3/kv/txn", format!(r#"{{"compare":[{never}],"success":[{put}{mark}]}}"#));
    // If this fails, the lease expires by itself, and no key is attached to it.
    drop(revoke(id, post));
    match written {
        Ok((200, _)) => Ok(holder),
        other => Err(refused(other)),
    }
}

fn take(id: LeaseId, subject: Subject<'_>, post: Post<'_>) -> Result<Finding, String> {
    let (lease, key, node) = (id.0, holder_key(subject), base64(subject.node));
    let ttl = grant(id, subject.ttl, post)?;
    let is_free = format!(r#"{{"key":"{key}","target":"CREATE","result":"EQUAL","create_revision":"0"}}"#);
    let put = format!(r#"{{"request_put":{{"key":"{key}","value":"{node}","lease":"{lease}"}}}}"#);
    let mark = marks::with_lease(id, subject);
    let look = format!(r#"{{"request_range":{{"key":"{key}"}}}}"#);
    let mut take = |more: &str| {
        let request =
            format!(r#"{{"compare":[{is_free}],"success":[{put}{mark}{more}],"failure":[{look}]}}"#);
        post("/v3/kv/txn", request)
    };
    let answer = match take(&requests::forget(subject)) {
        Ok(reply) if login::is_denied(&reply) => take(""),
        answer => answer,
    };
    let Ok((200, answer)) = answer else { return Err(refused(answer)) };
    if answer["succeeded"] == true {
        return Ok(Finding::Ours(ttl));
    }
    // Sent twice, since the first answer was lost, it finds itself.
    holder(&answer["responses"][0]["response_range"], subject, Some((id, ttl)))
}

fn renew(
    id: LeaseId,
    subject: Subject<'_>,
    post: &mut dyn FnMut(&str, String) -> Result<Reply, String>,
) -> Result<Finding, String> {
    // The key may be gone though the lease is not, and only a member that belongs to a majority can tell.
    let ours = keep_alive(id, post)?.map(|ttl| (id, ttl));
    let range = requests::look(subject, post)?;
    Ok(match (holder(&range, subject, ours)?, requests::best(&range, subject)) {
        (Finding::Ours(ttl), Some(asker)) => Finding::Wanted(ttl, asker),
        (found, _) => found,
    })
}

/// For how long a lease counts from now on; `None` when it has ended.
fn keep_alive(
    id: LeaseId,
    post: &mut dyn FnMut(&str, String) -> Result<Reply, String>,
) -> Result<Option<Duration>, String> {
    let renewed = post("/v3/lease/keepalive", format!(r#"{{"ID":"{}"}}"#, id.0));
    let Ok((200, renewed)) = renewed else { return Err(refused(renewed)) };
    Ok(seconds(renewed.get("result").ok_or("no word of the lease")?))
}

fn look(
    subject: Subject<'_>,
    post: &mut dyn FnMut(&str, String) -> Result<Reply, String>,
) -> Result<Finding, String> {
    let range = requests::look(subject, post)?;
    Ok(match (holder(&range, subject, None)?, requests::goes_before(&range, subject)) {
        // Who had it has left for that node.
        (Finding::Free, Some(asker)) => Finding::HeldBy(asker.address.to_string()),
        (found, _) => found,
    })
}

/// Who has the key, as a range says.
pub(super) fn holder(
    range: &Value,
    subject: Subject<'_>,
    ours: Option<(LeaseId, Duration)>,
) -> Result<Finding, String> {
    if !range["header"].is_object() {
        return Err("an answer that is none of etcd's".to_owned());
    }
    let Some(found) = key_in(range, subject) else { return Ok(Finding::Free) };
    let lease = found["lease"].as_str().and_then(|lease| lease.parse().ok()).map(LeaseId);
    match ours.filter(|(id, _)| lease == Some(*id)) {
        Some((_, ttl)) => Ok(Finding::Ours(ttl)),
        None => Ok(Finding::HeldBy(
            found["value"].as_str().and_then(text).map_or_else(|| "somebody".to_owned(), |node| short(&node)),
        )),
    }
}

fn seconds(lease: &Value) -> Option<Duration> {
    let ttl = lease["TTL"].as_str()?.parse().ok()?;
    Some(Duration::from_secs(ttl))
}

pub(super) fn refused(answer: Result<Reply, String>) -> String {
    let (status, why) = match answer {
        Ok(answer) => answer,
        Err(why) => return why,
    };
    if let Some(message) = error::message(&why).map(short) {
        return match error::kind(&why).and_then(Kind::explanation) {
            Some(explanation) => format!("{message}: {explanation}"),
            None => message,
        };
    }
    // Some things are said in plain words.
    let line = why.as_str().and_then(|text| text.lines().next()).filter(|line| !line.trim().is_empty());
    let line = line.map(|line| format!(": {}", short(line.trim()))).unwrap_or_default();
    format!("HTTP status {status}{line}")
}

/// What fits into a line of the log: nobody knows who has written it.
fn short(text: &str) -> String {
    text.chars().filter(|one| !one.is_control()).take(200).collect()
}

pub(super) fn holder_key(subject: Subject<'_>) -> String {
    base64(&format!("/vrrpd/{}/holder", subject.takeover))
}

const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

pub(super) fn base64(text: &str) -> String {
    let mut coded = String::new();
    for three in text.as_bytes().chunks(3) {
        let bits = (0..3).fold(0, |bits, nth| bits << 8 | u32::from(three.get(nth).copied().unwrap_or(0)));
        for nth in 0..4 {
            let digit = char::from(DIGITS[(bits >> (18 - 6 * nth) & 63) as usize]);
            coded.push(if nth <= three.len() { digit } else { '=' });
        }
    }
    coded
}

/// What was coded so, as far as people can read it.
fn text(coded: &str) -> Option<String> {
    let text = plain(coded)?;
    Some(text.chars().filter(|one| !one.is_control()).take(64).collect())
}

/// What was coded so.
pub(super) fn plain(coded: &str) -> Option<String> {
    let (mut bytes, mut bits, mut count) = (Vec::new(), 0_u32, 0);
    for digit in coded.bytes().take_while(|digit| *digit != b'=') {
        let value = DIGITS.iter().position(|known| *known == digit)?;
        bits = bits << 6 | u32::try_from(value).ok()?;
        count += 6;
        if count >= 8 {
            count -= 8;
            bytes.push((bits >> count & 255) as u8);
        }
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUBJECT: Subject<'_> =
        Subject { takeover: "web", node: "10.0.0.1", ttl: Duration::from_secs(6), mark: None };
    const SIX: Duration = Duration::from_secs(6);

    /// What comes of a question when the requests are answered so, in this order.
    fn come_of(question: Question, answers: &[(&str, u16, &str)]) -> Finding {
        let mut answers = answers.iter();
        let finding = ask(question, SUBJECT, &mut |path, _| {
            let (asked, status, text) = answers.next().unwrap_or_else(|| panic!("{path} is asked"));
            assert_eq!(path, *asked);
            serde_json::from_str(text).map(|value| (*status, value)).map_err(|_| "cut off".to_owned())
        });
        assert_eq!(answers.next(), None);
        finding
    }

    #[test]
    fn answers_of_a_real_etcd_mean_what_they_say() {
        const GRANT: (&str, u16, &str) = ("/v3/lease/grant", 200, r#"{"header":{},"ID":"77","TTL":"6"}"#);
        const ALIVE: (&str, u16, &str) =
            ("/v3/lease/keepalive", 200, r#"{"result":{"header":{},"ID":"77","TTL":"6"}}"#);
        const OVER: (&str, u16, &str) = ("/v3/lease/keepalive", 200, r#"{"result":{"header":{},"ID":"77"}}"#);
        const THERE: (&str, u16, &str) =
            ("/v3/lease/grant", 412, r#"{"error":"etcdserver: lease already exists"}"#);
        const HELD: &str = r#"{"header":{},"kvs":[{"value":"MTAuMC4wLjE=","lease":"77"}],"count":"1"}"#;
        let range = |text| ("/v3/kv/range", 200, text);
        let held_by = |node: &str| Finding::HeldBy(node.to_owned());
        let unknown = |why: &str| Finding::Unknown(why.to_owned());
        let taken = format!(r#"{{"header":{{}},"responses":[{{"response_range":{HELD}}}]}}"#);
        let (ours, other) = (LeaseId(77), LeaseId(78));
        let no_lease = r#"{"error":"etcdserver: requested lease not found","code":5}"#;
        for (question, answers, want) in [
            (Question::Look, vec![range(r#"{"header":{}}"#)], Finding::Free),
            (Question::Look, vec![range(HELD)], held_by("10.0.0.1")),
            (Question::Look, vec![range("{}")], unknown("an answer that is none of etcd's")),
            (Question::Look, vec![range("{")], unknown("cut off")),
            (Question::Look, vec![("/v3/kv/range", 503, "{}")], unknown("HTTP status 503")),
            (
                Question::Take(ours),
                vec![GRANT, ("/v3/kv/txn", 200, r#"{"succeeded":true}"#)],
                Finding::Ours(SIX),
            ),
            (Question::Take(other), vec![GRANT, ("/v3/kv/txn", 200, &taken)], held_by("10.0.0.1")),
            (Question::Take(ours), vec![GRANT, ("/v3/kv/txn", 200, &taken)], Finding::Ours(SIX)),
            (
                Question::Take(ours),
                vec![GRANT, ("/v3/kv/txn", 404, no_lease)],
                unknown("etcdserver: requested lease not found"),
            ),
            (
                Question::Take(ours),
                vec![
                    THERE,
                    ("/v3/lease/keepalive", 200, r#"{"result":{"header":{},"ID":"77","TTL":"4"}}"#),
                    ("/v3/kv/txn", 200, r#"{"succeeded":true}"#),
                ],
                Finding::Ours(Duration::from_secs(4)),
            ),
            (Question::Take(ours), vec![THERE, OVER], unknown("the lease has just ended")),
            (
                Question::Look,
                vec![("/v3/kv/range", 500, "{\"error\":\"a\u{9b}2J\\u001b\\nb\"}")],
                unknown("a2Jb"),
            ),
            (Question::Renew(ours), vec![ALIVE, range(HELD)], Finding::Ours(SIX)),
            (Question::Renew(ours), vec![OVER, range(r#"{"header":{}}"#)], Finding::Free),
            (Question::Renew(ours), vec![OVER, range(HELD)], held_by("10.0.0.1")),
            (Question::Renew(other), vec![ALIVE, range(HELD)], held_by("10.0.0.1")),
            (Question::Renew(ours), vec![ALIVE, ("/v3/kv/range", 504, "{}")], unknown("HTTP status 504")),
            (Question::Return(ours), vec![("/v3/lease/revoke", 200, "{}")], Finding::Free),
            (Question::Return(ours), vec![("/v3/lease/revoke", 404, no_lease)], Finding::Free),
            (Question::Return(ours), vec![("/v3/lease/revoke", 500, "{}")], unknown("HTTP status 500")),
            (Question::Return(ours), vec![("/v3/lease/revoke", 404, "{}")], unknown("HTTP status 404")),
        ] {
            assert_eq!(come_of(question, &answers), want, "{question:?} {answers:?}");
        }
    }

    #[test]
    fn a_probe_succeeds_only_if_a_grant_and_a_write_do_and_revokes_its_lease() {
        let range = ("/v3/kv/range", 200, r#"{"header":{}}"#);
        let granted = ("/v3/lease/grant", 200, r#"{"TTL":"6"}"#);
        let written = ("/v3/kv/txn", 200, "{}");
        let revoked = ("/v3/lease/revoke", 200, "{}");
        let probe = |answers: &[_]| come_of(Question::Probe(LeaseId(77)), answers);
        assert_eq!(probe(&[range, granted, written, revoked]), Finding::Free);
        assert_eq!(probe(&[range, granted, written, ("/v3/lease/revoke", 504, "{}")]), Finding::Free);

        let full = ("/v3/lease/grant", 429, r#"{"message":"etcdserver: mvcc: database space exceeded"}"#);
        let denied = ("/v3/kv/txn", 403, r#"{"message":"etcdserver: permission denied"}"#);
        for (answers, cause) in
            [(&[range, full][..], "NOSPACE"), (&[range, granted, denied, revoked], "readwrite")]
        {
            let finding = probe(answers);
            assert!(matches!(&finding, Finding::Unknown(reason) if reason.contains(cause)), "{finding:?}");
        }
    }

    #[test]
    fn an_error_in_a_stream_with_status_200_is_an_error() {
        let body =
            serde_json::json!({"error": {"grpc_code": 16, "message": "etcdserver: invalid auth token"}});
        let reply = check_response((200, body), &mut Value::Null).unwrap();
        assert!(reply.0 != 200 && login::is_needed(&reply), "{reply:?}");
    }

    #[test]
    fn the_token_is_the_revision_of_the_key_and_only_for_who_has_it() {
        let range = r#"{"header":{"revision":"90"},"kvs":[{"lease":"77","create_revision":"41"}]}"#;
        let found = format!(r#"{{"header":{{"revision":"90"}},"responses":[{{"response_range":{range}}}]}}"#);
        let (granted, alive) = (r#"{"TTL":"6"}"#, r#"{"result":{"TTL":"6"}}"#);
        for (question, answers, want) in [
            (
                Question::Take(LeaseId(77)),
                [granted, r#"{"header":{"revision":"41"},"succeeded":true}"#],
                Some(41),
            ),
            (Question::Take(LeaseId(77)), [granted, &found], Some(41)),
            (Question::Take(LeaseId(78)), [granted, &found], None),
            (Question::Renew(LeaseId(77)), [alive, range], Some(41)),
            (Question::Renew(LeaseId(78)), [alive, range], None),
        ] {
            let mut texts = answers.iter();
            let mut post = |_: &str, _| Ok((200, serde_json::from_str(texts.next().unwrap()).unwrap()));
            assert_eq!(ask_with_token(question, SUBJECT, &mut post).1, want, "{question:?} {answers:?}");
        }
    }

    #[test]
    fn only_an_etcd_has_something_to_say() {
        let mut cluster = Value::Null;
        for (status, text, why) in [
            (200, r#"{"header":{"cluster_id":"7"}}"#, None),
            (200, r#"{"result":{"header":{"cluster_id":"7"}}}"#, None),
            (200, r#"{"header":{"cluster_id":"8"}}"#, Some("it belongs to another etcd than before")),
            (200, r#"{"header":{}}"#, Some("an answer that is none of etcd's")),
            (404, r#"{"error":"etcdserver: requested lease not found","code":5}"#, None),
            (404, r#"{"message":"etcdserver: requested lease not found","code":5}"#, None),
            (200, "{}", Some("an answer that is none of etcd's")),
            (200, "null", Some("an answer that is none of etcd's")),
            (302, "null", Some("HTTP status 302")),
            (404, "null", Some("HTTP status 404")),
            (503, r#"{"error":"etcdserver: no leader","code":14}"#, Some("etcdserver: no leader")),
        ] {
            let heard = check_response((status, serde_json::from_str(text).unwrap()), &mut cluster);
            assert_eq!(heard.err().as_deref(), why, "{status} {text}");
        }
    }

    #[test]
    fn texts_go_there_and_back() {
        for (plain, coded) in
            [("", ""), ("a", "YQ=="), ("ab", "YWI="), ("abc", "YWJj"), ("10.0.0.1", "MTAuMC4wLjE=")]
        {
            assert_eq!((base64(plain).as_str(), text(coded).as_deref()), (coded, Some(plain)));
        }
        assert_eq!(text("a*"), None);
    }
}
