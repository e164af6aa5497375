//! Marks of nodes that may still run something, as etcd keeps them: a key for each, bound to no lease, whose value is the number
//! of the lease that came with it. So nobody deletes a newer one by mistake, however late his request is.

use serde_json::Value;

use super::etcd::{Post, Subject, base64, plain, refused};
use super::{Finding, LeaseId, Mark, Question};

/// Asks a question about marks; each is answered with those that there are then.
pub(super) fn ask(question: Question, subject: Subject<'_>, post: Post<'_>) -> Result<Finding, String> {
    let all = all(subject);
    let (holder, own) = (base64(&holder(subject)), subject.mark.map(|node| key(subject, node)));
    let marks = match (question, own) {
        (Question::Mark(id), Some(own)) => {
            // Only for who has the lease.
            let ours =
                format!(r#"{{"key":"{holder}","target":"LEASE","result":"EQUAL","lease":"{}"}}"#, id.0);
            change(&[ours], &put(&own, id), &all, post)?
        }
        (Question::Unmark(id), _) => {
            let marks = list(&all, subject, post)?;
            let Some(mark) = marks.iter().find(|mark| mark.lease == id) else {
                return Ok(Finding::Marked(marks));
            };
            let key = key(subject, &mark.node);
            let mut conditions = vec![is(&key, id)];
            // Who has the lease runs something. Of itself a node knows better: its lease may be one that it had before it died.
            if subject.mark != Some(&mark.node) {
                let away = r#""target":"LEASE","result":"NOT_EQUAL""#;
                conditions.push(format!(r#"{{"key":"{holder}",{away},"lease":"{}"}}"#, id.0));
            }
            change(&conditions, &delete(&key), &all, post)?
        }
        _ => return list(&all, subject, post).map(Finding::Marked),
    };
    read(&marks, subject).map(Finding::Marked)
}

/// What makes the mark of this node, for a transaction that also takes its lease.
pub(super) fn with_lease(id: LeaseId, subject: Subject<'_>) -> String {
    subject.mark.map_or_else(String::new, |node| format!(",{}", put(&key(subject, node), id)))
}

/// Deletes the mark that came with a lease which is returned: nothing runs here any more.
pub(super) fn forget(id: LeaseId, subject: Subject<'_>, post: Post<'_>) -> Result<(), String> {
    let Some(node) = subject.mark else { return Ok(()) };
    let key = key(subject, node);
    change(&[is(&key, id)], &delete(&key), &all(subject), post).map(drop)
}

fn put(key: &str, id: LeaseId) -> String {
    format!(r#"{{"request_put":{{"key":"{key}","value":"{}"}}}}"#, base64(&id.0.to_string()))
}

fn delete(key: &str) -> String {
    format!(r#"{{"request_delete_range":{{"key":"{key}"}}}}"#)
}

fn is(key: &str, id: LeaseId) -> String {
    let value = base64(&id.0.to_string());
    format!(r#"{{"key":"{key}","target":"VALUE","result":"EQUAL","value":"{value}"}}"#)
}

/// Does something if all of this is so; the marks that there are then.
fn change(conditions: &[String], then: &str, all: &str, post: Post<'_>) -> Result<Value, String> {
    let (conditions, look) = (conditions.join(","), format!(r#"{{"request_range":{all}}}"#));
    let request = format!(r#"{{"compare":[{conditions}],"success":[{then},{look}],"failure":[{look}]}}"#);
    match post("/v3/kv/txn", request) {
        Ok((200, answer)) => {
            let last = answer["responses"].as_array().and_then(|responses| responses.last());
            Ok(last.map(|last| last["response_range"].clone()).unwrap_or_default())
        }
        other => Err(refused(other)),
    }
}

fn list(all: &str, subject: Subject<'_>, post: Post<'_>) -> Result<Vec<Mark>, String> {
    match post("/v3/kv/range", all.to_owned()) {
        Ok((200, range)) => read(&range, subject),
        other => Err(refused(other)),
    }
}

/// One that cannot be read is somebody's all the same.
fn read(range: &Value, subject: Subject<'_>) -> Result<Vec<Mark>, String> {
    if !range["header"].is_object() {
        return Err("an answer that is none of etcd's".to_owned());
    }
    let (folder, found) = (folder(subject), range["kvs"].as_array().map(Vec::as_slice).unwrap_or_default());
    let mark = |found: &Value| {
        let text = |what: &str| found[what].as_str().and_then(plain);
        let node = text("key")?.strip_prefix(&folder)?.to_owned();
        Some(Mark { node, lease: LeaseId(text("value")?.parse().ok()?) })
    };
    let marks: Option<Vec<Mark>> = found.iter().map(mark).collect();
    marks.ok_or_else(|| format!("a key below {folder} is none of vrrpd's"))
}

fn holder(subject: Subject<'_>) -> String {
    format!("/vrrpd/{}/holder", subject.takeover)
}

fn folder(subject: Subject<'_>) -> String {
    format!("/vrrpd/{}/mark/", subject.takeover)
}

fn key(subject: Subject<'_>, node: &str) -> String {
    base64(&(folder(subject) + node))
}

/// Everything that begins with the folder; the letter after `/` is `0`.
fn all(subject: Subject<'_>) -> String {
    let folder = folder(subject);
    let end = folder.trim_end_matches('/').to_owned() + "0";
    format!(r#"{{"key":"{}","range_end":"{}"}}"#, base64(&folder), base64(&end))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const SUBJECT: Subject<'_> =
        Subject { takeover: "web", node: "10.0.0.1", ttl: Duration::from_secs(6), mark: Some("node1") };

    /// The marks of `node1` by lease 7 and of `node2` by lease 8.
    fn range(nodes: &[(&str, &str)]) -> String {
        let kv = |(node, value): &(&str, &str)| {
            let key = base64(&format!("/vrrpd/web/mark/{node}"));
            format!(r#"{{"key":"{key}","value":"{}"}}"#, base64(value))
        };
        let kvs: Vec<String> = nodes.iter().map(kv).collect();
        format!(r#"{{"header":{{}},"kvs":[{}]}}"#, kvs.join(","))
    }

    fn ask_of(question: Question, answers: &[(&str, String)]) -> (Result<Finding, String>, Vec<String>) {
        let (mut answers, mut said) = (answers.iter(), Vec::new());
        let found = ask(question, SUBJECT, &mut |path, body| {
            let (asked, text) = answers.next().unwrap_or_else(|| panic!("{path} is asked"));
            assert_eq!(path, *asked);
            serde_json::from_str::<Value>(&body).unwrap_or_else(|error| panic!("{error}: {body}"));
            said.push(body);
            Ok((200, serde_json::from_str(text).unwrap()))
        });
        assert_eq!(answers.next(), None);
        (found, said)
    }

    #[test]
    fn marks_are_read_with_the_lease_that_they_came_with() {
        let long = "n".repeat(63);
        let (found, _) = ask_of(Question::Marks, &[("/v3/kv/range", range(&[("node1", "7"), (&long, "8")]))]);
        let marks =
            [("node1", 7), (&*long, 8)].map(|(node, id)| Mark { node: node.into(), lease: LeaseId(id) });
        assert_eq!(found, Ok(Finding::Marked(marks.into())));
        assert_eq!(
            ask_of(Question::Marks, &[("/v3/kv/range", range(&[]))]).0,
            Ok(Finding::Marked(Vec::new()))
        );
        for odd in [range(&[("node1", "x")]), "{}".to_owned()] {
            assert!(ask_of(Question::Marks, &[("/v3/kv/range", odd.clone())]).0.is_err(), "{odd}");
        }
    }

    #[test]
    fn a_mark_is_deleted_only_while_it_is_the_one_that_was_meant() {
        let both = range(&[("node1", "7"), ("node2", "8")]);
        let left = format!(r#"{{"responses":[{{}},{{"response_range":{}}}]}}"#, range(&[("node1", "7")]));
        let (found, said) =
            ask_of(Question::Unmark(LeaseId(8)), &[("/v3/kv/range", both.clone()), ("/v3/kv/txn", left)]);
        assert_eq!(found, Ok(Finding::Marked(vec![Mark { node: "node1".into(), lease: LeaseId(7) }])));
        assert!(
            said[1].contains(&base64("/vrrpd/web/mark/node2")) && said[1].contains("NOT_EQUAL"),
            "{said:?}"
        );
        let left = format!(r#"{{"responses":[{{}},{{"response_range":{}}}]}}"#, range(&[("node2", "8")]));
        let (_, said) =
            ask_of(Question::Unmark(LeaseId(7)), &[("/v3/kv/range", both.clone()), ("/v3/kv/txn", left)]);
        assert!(!said[1].contains("NOT_EQUAL"), "nothing runs here, whatever became of the lease: {said:?}");
        let (found, _) = ask_of(Question::Unmark(LeaseId(9)), &[("/v3/kv/range", both)]);
        assert!(
            matches!(found, Ok(Finding::Marked(marks)) if marks.len() == 2),
            "nothing is asked to be deleted"
        );
    }
}
