//! Rate limiting for email alerts. The first alerts of a period are sent at once, and the rest as one digest
//! at its end.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::units::{Backoff, Instant};

use super::{Action, MailedChange};

/// Number of email alerts per rate limit period that are sent individually; enough for the failure of a whole
/// rack.
const MAX_IMMEDIATE: usize = 50;
/// Maximum number of servers listed in an email digest.
const MAX_DIGEST_LINES: usize = 500;

/// Limits the rate of email alerts and collects the excess for a digest.
#[derive(Debug)]
pub(super) struct MailLimiter {
    sent: usize,
    /// End of the current rate limit period, when the email digest is sent.
    end: Instant,
    /// The length of the email rate limit period, which grows while alerts keep coming.
    periods: Backoff,
    /// The latest delayed alert about each server, in the order of the servers' first alerts.
    delayed: Vec<Alert>,
    /// The position in `delayed` of each server's alert.
    positions: HashMap<String, usize>,
}

#[derive(Debug)]
struct Alert {
    change: MailedChange,
    body: String,
}

impl Default for MailLimiter {
    fn default() -> Self {
        let periods = Backoff::new(Duration::from_secs(10), Duration::from_secs(300));
        Self { sent: 0, end: Instant::ZERO, periods, delayed: Vec::new(), positions: HashMap::new() }
    }
}

impl MailLimiter {
    /// Sends an email alert, or delays it for the digest. A delayed alert replaces any earlier delayed alert
    /// about the same server.
    pub(super) fn post(&mut self, now: Instant, change: MailedChange, body: String, out: &mut Vec<Action>) {
        if now >= self.end && self.delayed.is_empty() {
            self.sent = 0;
            self.periods.reset();
            self.end = now + self.periods.next_pause();
        }
        if self.sent < MAX_IMMEDIATE {
            self.sent += 1;
            return out.push(change.into_mail(body));
        }

        if let Some(&position) = self.positions.get(change.server()) {
            self.delayed[position] = Alert { change, body };
        } else {
            self.positions.insert(change.server().to_owned(), self.delayed.len());
            self.delayed.push(Alert { change, body });
        }
    }

    /// Returns when the digest of delayed email alerts is due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        (!self.delayed.is_empty()).then_some(self.end)
    }

    /// Sends the digest of delayed email alerts if the rate limit period has ended.
    pub(super) fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.deadline().is_some_and(|end| end <= now) {
            self.flush(out);
            self.end = now + self.periods.next_pause();
        }
    }

    /// Sends the delayed email alerts now.
    pub(super) fn flush(&mut self, out: &mut Vec<Action>) {
        self.positions.clear();
        let mut alerts = std::mem::take(&mut self.delayed);
        if alerts.len() > 1 {
            out.push(digest(&alerts));
        } else if let Some(Alert { change, body }) = alerts.pop() {
            out.push(change.into_mail(body));
        }
    }
}

/// Returns one email that lists the servers of all `alerts`.
fn digest(alerts: &[Alert]) -> Action {
    let up = alerts.iter().filter(|alert| alert.change.is_up()).count();
    let down = alerts.len() - up;
    let subject = format!("Real and virtual servers - {up} UP, {down} DOWN");

    let mut lines: Vec<String> =
        alerts.iter().take(MAX_DIGEST_LINES).map(|alert| alert.change.subject()).collect();
    if alerts.len() > MAX_DIGEST_LINES {
        lines.push(format!("and {} more", alerts.len() - MAX_DIGEST_LINES));
    }
    Action::Mail { subject, body: lines.join("\r\n"), change: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn post(
        mails: &mut MailLimiter,
        now: Instant,
        servers: std::ops::Range<usize>,
        state: &str,
    ) -> Vec<Action> {
        let mut out = Vec::new();
        for server in servers {
            let change = MailedChange::new(format!("RS {server}"), state == "UP");
            mails.post(now, change, "=> so <=".to_owned(), &mut out);
        }
        out
    }

    fn due(mails: &mut MailLimiter, now: Instant) -> Vec<(String, String)> {
        let mut out = Vec::new();
        mails.due(now, &mut out);
        let mail = |action| match action {
            Action::Mail { subject, body, .. } => (subject, body),
            other => panic!("{other:?}"),
        };
        out.into_iter().map(mail).collect()
    }

    #[test]
    fn first_alerts_are_immediate_and_the_rest_form_a_digest_of_latest_states() {
        let (mut mails, now) = (MailLimiter::default(), Instant::ZERO + Duration::from_secs(1000));
        assert_eq!(post(&mut mails, now, 0..MAX_IMMEDIATE, "DOWN").len(), MAX_IMMEDIATE);
        assert_eq!(mails.deadline(), None);
        assert_eq!(post(&mut mails, now, 100..103, "DOWN"), []);
        assert_eq!(post(&mut mails, now, 101..102, "UP"), []);
        let end = now + Duration::from_secs(10);
        assert_eq!(mails.deadline(), Some(end));
        let body = "RS 100 - DOWN\r\nRS 101 - UP\r\nRS 102 - DOWN".to_owned();
        assert_eq!(due(&mut mails, end), [("Real and virtual servers - 1 UP, 2 DOWN".to_owned(), body)]);
        // Alerts keep coming, so the next period is longer. A single delayed alert keeps its subject and
        // body.
        assert_eq!(post(&mut mails, end, 7..8, "UP"), []);
        let next = end + Duration::from_secs(20);
        assert_eq!(due(&mut mails, next - Duration::from_secs(1)), []);
        assert_eq!(due(&mut mails, next), [("RS 7 - UP".to_owned(), "=> so <=".to_owned())]);
        let calm = next + Duration::from_secs(40);
        assert_eq!(post(&mut mails, calm, 0..1, "DOWN").len(), 1, "after a quiet period");
    }

    #[test]
    fn digest_is_truncated() {
        let (mut mails, now) = (MailLimiter::default(), Instant::ZERO);
        post(&mut mails, now, 0..10_000, "DOWN");
        let sent = due(&mut mails, now + Duration::from_secs(10));
        assert_eq!(sent[0].0, "Real and virtual servers - 0 UP, 9950 DOWN");
        assert_eq!(sent[0].1.lines().count(), MAX_DIGEST_LINES + 1);
        assert!(sent[0].1.ends_with("and 9450 more"));
    }
}
