//! The queue of notify scripts, which keeps ten thousand failing real servers from starting ten thousand
//! processes.
//!
//! The scripts of one server run in sequence, and a newer script replaces a queued script, so the last state
//! is always reported. A script that runs longer than [`NotifyQueue::WAIT_TIMEOUT`] might never exit, so other
//! scripts stop waiting for it.

use std::collections::{HashMap, VecDeque};
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::Command;
use vrrpd_model::units::Instant;

/// A notify script to run for a state change of a real server or quorum. The upgrade handover stores it as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotifyScript {
    pub subject: NotifySubject,
    /// Whether the script is `quorum_up` or `notify_up`.
    pub is_up: bool,
    pub command: Command,
    /// The name of the real or virtual server, for the log. A script from an earlier process has none.
    #[serde(skip)]
    pub server: Option<String>,
}

/// Names the script for the log, without its arguments.
impl fmt::Display for NotifyScript {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keyword = match (self.subject.is_quorum(), self.is_up) {
            (true, true) => "quorum_up",
            (true, false) => "quorum_down",
            (false, true) => "notify_up",
            (false, false) => "notify_down",
        };
        write!(f, "{keyword} script {}", self.command)?;
        match &self.server {
            Some(server) => write!(f, " of {server}"),
            None => Ok(()),
        }
    }
}

/// Identifies the virtual or real server that a notify script is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NotifySubject {
    pub(super) pool: u32,
    pub(super) real: Option<(IpAddr, u16)>,
}

impl NotifySubject {
    /// Whether the subject is a virtual server.
    fn is_quorum(&self) -> bool {
        self.real.is_none()
    }
}

/// Identifies one run of a notify script; never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct NotifyId(u64);

/// A running notify script whose exit the queued scripts still wait for.
#[derive(Debug)]
struct Awaited {
    id: NotifyId,
    subject: NotifySubject,
    is_up: bool,
    until: Instant,
}

/// The queue that decides when each notify script starts.
#[derive(Debug, Default)]
pub struct NotifyQueue {
    /// The virtual and real servers that have a queued notify script, oldest first.
    order: VecDeque<NotifySubject>,
    waiting: HashMap<NotifySubject, NotifyScript>,
    /// The number of queued `notify_down` and `quorum_down` scripts.
    waiting_down: usize,
    /// The running notify scripts whose exit the queued scripts still wait for, oldest first; at most
    /// [`Self::MAX_AWAITED`].
    awaited: VecDeque<Awaited>,
    /// Until this time, `notify_up` and `quorum_up` scripts wait for `notify_down` and `quorum_down` scripts.
    down_first_until: Option<Instant>,
    /// From this time on, queued notify scripts start without waiting for running scripts, because the
    /// process is stopping.
    drain_at: Option<Instant>,
    running: usize,
    last: u64,
}

impl NotifyQueue {
    /// Maximum number of running notify scripts, not counting those older than [`Self::WAIT_TIMEOUT`].
    pub const MAX_AWAITED: usize = 64;
    /// How long queued notify scripts wait for a running script to exit.
    pub const WAIT_TIMEOUT: Duration = Duration::from_secs(10);
    /// Maximum number of running notify scripts, including those that hang.
    pub const MAX_RUNNING: usize = 1024;
    /// The longest time that a reload delays UP notify scripts for DOWN scripts. A DOWN script may first have
    /// to wait for an earlier script of the same server.
    const DOWN_FIRST_TIMEOUT: Duration = Self::WAIT_TIMEOUT.saturating_mul(2);
    /// How long queued notify scripts still wait for running scripts at shutdown.
    const STOP_WAIT_TIMEOUT: Duration = Duration::from_secs(1);

    /// Queues a notify script. If it replaces a queued script of the same server, returns that script.
    pub fn push(&mut self, script: NotifyScript) -> Option<NotifyScript> {
        let subject = script.subject;
        self.waiting_down += usize::from(!script.is_up);
        let replaced = self.waiting.insert(subject, script);
        match &replaced {
            Some(replaced) => self.waiting_down -= usize::from(!replaced.is_up),
            None => self.order.push_back(subject),
        }
        replaced
    }

    /// Delays `notify_up` and `quorum_up` scripts until the queued and running `notify_down` and
    /// `quorum_down` scripts have exited.
    pub fn await_down_scripts(&mut self, now: Instant) {
        self.down_first_until = self.has_down_scripts().then(|| now + Self::DOWN_FIRST_TIMEOUT);
    }

    /// Whether [`Self::await_down_scripts`] is still in effect.
    pub fn awaits_down_scripts(&self) -> bool {
        self.down_first_until.is_some()
    }

    fn has_down_scripts(&self) -> bool {
        self.waiting_down > 0 || self.awaited.iter().any(|script| !script.is_up)
    }

    /// Begins the shutdown: shortly after `now`, every queued notify script may start.
    pub fn stop(&mut self, now: Instant) {
        self.drain_at = Some(now + Self::STOP_WAIT_TIMEOUT);
    }

    /// Removes and returns the next notify script that may start. The caller must report its exit to
    /// [`Self::ended`].
    pub fn next(&mut self, now: Instant) -> Option<(NotifyId, NotifyScript)> {
        self.expire(now);
        if self.awaited.len() >= Self::MAX_AWAITED || self.running >= Self::MAX_RUNNING {
            return None;
        }
        let is_down_first = self.down_first_until.is_some();
        if is_down_first && self.waiting_down == 0 {
            return None;
        }
        let may_start = |subject: &NotifySubject| {
            let is_held = is_down_first && self.waiting[subject].is_up;
            !is_held && self.awaited.iter().all(|script| script.subject != *subject)
        };
        let index = self.order.iter().position(may_start)?;
        let subject = self.order.remove(index)?;
        let script = self.waiting.remove(&subject)?;
        self.waiting_down -= usize::from(!script.is_up);
        Some((self.add_running(now, &script), script))
    }

    /// Makes queued scripts wait for a script that was started at `since`, possibly by an earlier process. Scripts must be
    /// added oldest first, and their exit must be reported to [`Self::ended`].
    pub fn add_running(&mut self, since: Instant, script: &NotifyScript) -> NotifyId {
        self.last += 1;
        let (id, until) = (NotifyId(self.last), since + Self::WAIT_TIMEOUT);
        self.awaited.push_back(Awaited { id, subject: script.subject, is_up: script.is_up, until });
        self.running += 1;
        id
    }

    fn expire(&mut self, now: Instant) {
        let drains = self.drain_at.is_some_and(|at| at <= now);
        self.awaited.retain(|script| !drains && script.until > now);
        self.down_first_until =
            self.down_first_until.filter(|until| !drains && *until > now && self.has_down_scripts());
    }

    /// Records that a notify script has exited, or could not be started.
    pub fn ended(&mut self, id: NotifyId) {
        self.running = self.running.saturating_sub(1);
        self.awaited.retain(|script| script.id != id);
    }

    /// Returns when to call [`Self::next`] again even if no notify script has exited.
    pub fn deadline(&self) -> Option<Instant> {
        let oldest = self.awaited.front().filter(|_| !self.is_empty())?;
        Instant::earliest(&[Some(oldest.until), self.down_first_until, self.drain_at])
    }

    /// Whether no notify script is queued. Some may still be running.
    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(pool: u32, label: &str) -> NotifyScript {
        let command = Command { argv: vec![label.to_owned()], account: None };
        NotifyScript {
            subject: NotifySubject { pool, real: None },
            is_up: label.contains("up"),
            command,
            server: None,
        }
    }

    fn start(queue: &mut NotifyQueue, now: Instant) -> Vec<(NotifyId, String)> {
        let next = || queue.next(now).map(|(id, script)| (id, script.command.argv[0].clone()));
        std::iter::from_fn(next).collect()
    }

    fn labels(started: &[(NotifyId, String)]) -> Vec<&str> {
        started.iter().map(|(_, label)| &**label).collect()
    }

    #[test]
    fn scripts_of_one_server_run_in_sequence_and_the_latest_replaces_waiting_ones() {
        let (mut queue, now) = (NotifyQueue::default(), Instant::ZERO);
        queue.push(script(1, "a down"));
        queue.push(script(2, "b down"));
        let first = start(&mut queue, now);
        assert_eq!(labels(&first), ["a down", "b down"]);
        for label in ["a up", "a down again", "a up again"] {
            queue.push(script(1, label));
        }
        assert!(start(&mut queue, now).is_empty());
        queue.ended(first[1].0);
        assert!(start(&mut queue, now).is_empty(), "the script of another server has exited");
        queue.ended(first[0].0);
        assert_eq!(labels(&start(&mut queue, now)), ["a up again"]);
        assert!(queue.is_empty());
    }

    #[test]
    fn hanging_script_delays_the_next_for_ten_seconds() {
        let (mut queue, now) = (NotifyQueue::default(), Instant::ZERO);
        queue.push(script(1, "down"));
        let endless = start(&mut queue, now);
        assert_eq!(queue.deadline(), None);
        queue.push(script(1, "up"));
        let later = now + NotifyQueue::WAIT_TIMEOUT;
        assert_eq!(queue.deadline(), Some(later));
        assert!(start(&mut queue, later - Duration::from_millis(1)).is_empty());
        assert_eq!(labels(&start(&mut queue, later)), ["up"]);
        queue.push(script(1, "down"));
        queue.ended(endless[0].0);
        assert!(start(&mut queue, later).is_empty(), "the second one still runs");
    }

    #[test]
    fn concurrent_scripts_are_limited() {
        let (mut queue, mut now, mut completed) = (NotifyQueue::default(), Instant::ZERO, 0);
        for server in 0..10_000 {
            queue.push(script(server, "down"));
        }
        let mut running = start(&mut queue, now);
        while let Some((id, _)) = running.pop() {
            assert!(running.len() < NotifyQueue::MAX_AWAITED);
            completed += 1;
            queue.ended(id);
            running.extend(start(&mut queue, now));
        }
        assert_eq!(completed, 10_000);
        // The limit also holds if no script ever exits.
        for server in 0..10_000 {
            queue.push(script(server, "down"));
        }
        let mut endless = 0;
        for _ in 0..100 {
            let started = start(&mut queue, now).len();
            assert!(started <= NotifyQueue::MAX_AWAITED);
            endless += started;
            now = now + NotifyQueue::WAIT_TIMEOUT;
        }
        assert_eq!(endless, NotifyQueue::MAX_RUNNING);
    }

    #[test]
    fn up_scripts_of_a_reload_wait_for_down_scripts() {
        let (mut queue, now) = (NotifyQueue::default(), Instant::ZERO);
        queue.push(script(1, "old down"));
        let old = start(&mut queue, now);
        queue.await_down_scripts(now);
        queue.push(script(2, "new up"));
        queue.push(script(3, "other down"));
        let other = start(&mut queue, now);
        assert_eq!(labels(&other), ["other down"]);
        queue.ended(other[0].0);
        assert!(start(&mut queue, now).is_empty());
        queue.ended(old[0].0);
        assert_eq!(labels(&start(&mut queue, now)), ["new up"]);

        queue.push(script(4, "later down"));
        queue.push(script(5, "later up"));
        assert_eq!(labels(&start(&mut queue, now)), ["later down", "later up"]);
    }

    #[test]
    fn hanging_down_scripts_delay_up_scripts_for_a_bounded_time() {
        for (count, delay) in [(1, NotifyQueue::WAIT_TIMEOUT), (3, NotifyQueue::DOWN_FIRST_TIMEOUT)] {
            let (mut queue, mut now) = (NotifyQueue::default(), Instant::ZERO);
            queue.push(script(0, "down"));
            queue.await_down_scripts(now);
            queue.push(script(9, "up"));
            let mut more = 1..count;
            while !labels(&start(&mut queue, now)).contains(&"up") {
                now = queue.deadline().unwrap();
                more.next().and_then(|pool| queue.push(script(pool, "down")));
            }
            assert_eq!(now, Instant::ZERO + delay);
        }
    }

    #[test]
    fn every_waiting_script_starts_one_second_after_a_stop() {
        let (mut queue, now) = (NotifyQueue::default(), Instant::ZERO);
        for pool in 0..200 {
            queue.push(script(pool, "up"));
        }
        assert_eq!(start(&mut queue, now).len(), NotifyQueue::MAX_AWAITED);
        for pool in 0..200 {
            queue.push(script(pool, "down"));
        }
        queue.stop(now);
        assert!(start(&mut queue, now).is_empty());
        let later = queue.deadline().unwrap();
        assert_eq!(later, now + Duration::from_secs(1));
        assert_eq!(labels(&start(&mut queue, later)), ["down"; 200]);
    }
}
