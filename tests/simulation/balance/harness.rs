//! A balancer in a simulated environment: real servers, an IPVS table, and a record of its actions and log.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tracing::field::{Field, Visit};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use vrrpd_config::{Level, Request, read};
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{
    Action, Balancer, Change, CheckId, Event, Notified, NotifyQueue, Outcome, ProbeKind, ServerProbe,
    ServerTransition, TableEntry,
};
use vrrpd_simulate::lan::Random;

use super::kernel::{InvalidChange, Kernel};

/// The simulated time at which every test starts.
const START: Instant = Instant::from_nanos(1_000_000_000_000);

pub(crate) struct Harness {
    pub(crate) balancer: Balancer,
    pub(crate) now: Instant,
    pub(crate) kernel: Kernel,
    /// The result of each health check probe, by [`label`]. Probes that are not listed pass.
    pub(crate) results: HashMap<String, Outcome>,
    /// Simulated duration of every health check probe.
    pub(crate) probe_duration: Duration,
    running_probes: BTreeMap<(Instant, CheckId), Arc<ServerProbe>>,
    /// Descriptions of the load balancer's actions since the test last drained this list.
    actions: Vec<String>,
    /// Queued notify scripts. They run only if the test dequeues them.
    pub(crate) scripts: NotifyQueue,
    /// The supervisor's record of the notifications.
    pub(crate) notified: Notified,
    /// The state changes that were published to status clients.
    pub(crate) state_changes: Vec<ServerTransition>,
    log: Arc<Mutex<Vec<String>>>,
    /// Writes to `log`. Creating one for each event would take most of the time of a simulation.
    subscriber: tracing::Dispatch,
    /// If set to N, the simulated kernel rejects one in N IPVS changes at random.
    pub(crate) rejection_rate: Option<(Random, u64)>,
    /// An IPVS scheduler that the simulated kernel lacks, so that it rejects services that use it.
    pub(crate) missing_scheduler: Option<&'static str>,
    /// Set when the simulated kernel rejects an IPVS change. While set, the load balancer's table is not
    /// compared with the kernel's.
    pub(crate) has_rejected: bool,
    /// Label and result of each health check probe that has finished since the test last drained this list.
    pub(crate) finished_probes: Vec<(String, Outcome)>,
    /// Start time in milliseconds and label of every health check probe.
    pub(crate) started_probes: Vec<(u64, String)>,
}

pub(crate) fn model(text: &str) -> Model {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    // `smtp_alert no` in a virtual server does not cover its real servers, so turn their mails off too.
    let quiet = if text.contains("smtp_alert no") { "global_defs {\nsmtp_alert_checker no\n}\n" } else { "" };
    std::fs::write(&file, format!("{quiet}{text}")).unwrap();
    let reading = read(&Request {
        file: &file,
        config_id: "",
        has_explicit_id: false,
        strict_includes: false,
        level: Level::Offline,
        vrrp_only: false,
        namespace: None,
    });
    reading.model.unwrap()
}

/// Returns the name of a probe in tests: `10.1.0.1:80`, followed by the path for HTTP, or a MISC_CHECK's
/// command.
pub(crate) fn label(probe: &ServerProbe) -> String {
    let target = &probe.target;
    match &probe.kind {
        ProbeKind::Misc { command, .. } => command.argv.join(" "),
        ProbeKind::Http(page) => format!("{}:{}{}", target.address, target.port, page.url.path),
        _ => format!("{}:{}", target.address, target.port),
    }
}

impl Harness {
    /// Simulates a daemon start with an empty IPVS table.
    pub(crate) fn new(text: &str) -> Self {
        Self::daemon_with_table(text, &[])
    }

    /// Simulates a daemon start with the existing IPVS entries `table`.
    pub(crate) fn daemon_with_table(text: &str, table: &[TableEntry]) -> Self {
        let mut harness = Self::over(text, table);
        harness.balancer.resume(Notified::default());
        harness
    }

    /// Simulates a respawned checker process that finds the IPVS entries `table`, but no record of notifications.
    /// Nothing happens before the first [`Event::Due`].
    pub(crate) fn over(text: &str, table: &[TableEntry]) -> Self {
        let log = Arc::default();
        Self {
            balancer: Balancer::new(&model(text), table, START),
            now: START,
            kernel: Kernel::of(table.to_vec()),
            results: HashMap::new(),
            probe_duration: Duration::ZERO,
            running_probes: BTreeMap::new(),
            actions: Vec::new(),
            scripts: NotifyQueue::default(),
            notified: Notified::default(),
            state_changes: Vec::new(),
            subscriber: tracing_subscriber::registry().with(Log(Arc::clone(&log))).into(),
            log,
            rejection_rate: None,
            missing_scheduler: None,
            has_rejected: false,
            finished_probes: Vec::new(),
            started_probes: Vec::new(),
        }
    }

    pub(crate) fn fails(&mut self, label: &str) {
        self.results.insert(label.to_owned(), Outcome::Failed("connection refused".into()));
    }

    pub(crate) fn reports_weight(&mut self, label: &str, weight: u32) {
        self.results.insert(label.to_owned(), Outcome::Passed { weight: Some(weight) });
    }

    pub(crate) fn passes(&mut self, label: &str) {
        self.results.remove(label);
    }

    /// Replaces the load balancer as a respawn of the checker process would, keeping the IPVS table.
    pub(crate) fn replace_worker(&mut self, text: &str) {
        self.balancer = Balancer::new(&model(text), &self.kernel.entries(), self.now);
        self.balancer.resume(self.notified.clone());
        self.running_probes.clear();
        // The first event fills the table and the second sends the notifications.
        self.handle(Event::Due);
        self.handle(Event::Due);
    }

    pub(crate) fn handle(&mut self, event: Event) {
        tracing::dispatcher::with_default(&self.subscriber.clone(), || {
            let mut events = VecDeque::from([event]);
            while let Some(event) = events.pop_front() {
                let mut out = Vec::new();
                self.balancer.handle(self.now, event, &mut out);
                events.extend(out.into_iter().filter_map(|action| self.perform(action)));
            }
        });
        if !self.has_rejected {
            assert_eq!(
                Kernel::of(self.balancer.table()),
                self.kernel,
                "the balancer's table differs from the kernel's"
            );
        }
    }

    /// Applies a change to the simulated IPVS table. As in the checker process, removing an absent entry is
    /// not an error.
    fn change(&mut self, change: Change) -> Result<String, Box<Event>> {
        if let Some((random, one_in)) = &mut self.rejection_rate
            && random.draw() % *one_in == 0
        {
            self.has_rejected = true;
            return Err(Box::new(Event::Rejected(change, "No such process(3)".to_owned())));
        }
        if let Change::AddService(_, settings) | Change::SetService(_, settings) = &change
            && self.missing_scheduler == Some(&*settings.scheduler)
        {
            self.has_rejected = true;
            let reason = format!("no scheduler {}", settings.scheduler);
            return Err(Box::new(Event::Rejected(change, reason)));
        }
        let missing = |error: InvalidChange| Box::new(Event::Rejected(change.clone(), error.to_string()));
        let result = self.kernel.change(&change);
        if !self.has_rejected {
            return Ok(result.unwrap());
        }
        match &change {
            Change::SetDestination(service, server, settings) if result.is_err() => {
                self.kernel.change(&Change::AddDestination(*service, *server, *settings)).map_err(missing)
            }
            Change::RemoveDestination(..) | Change::RemoveService(_) => Ok(result.unwrap_or_default()),
            _ => result.map_err(missing),
        }
    }

    /// Performs an action of the load balancer and returns the resulting event, if any.
    fn perform(&mut self, action: Action) -> Option<Event> {
        let description = match action {
            Action::Change(change) => match self.change(change) {
                Ok(description) => description,
                Err(refused) => return Some(*refused),
            },
            Action::Check(id, probe) => {
                assert!(
                    !self.running_probes.keys().any(|(_, known)| *known == id),
                    "two concurrent probes of one check"
                );
                let since = u64::try_from(self.now.since(START).as_millis()).unwrap();
                self.started_probes.push((since, label(&probe)));
                self.running_probes.insert((self.now + self.probe_duration, id), probe);
                return None;
            }
            Action::Cancel(id) => {
                let before = self.running_probes.len();
                self.running_probes.retain(|(_, known), _| *known != id);
                assert_eq!(self.running_probes.len() + 1, before, "the cancelled probe was not running");
                return None;
            }
            Action::Run(hook) => {
                let line = format!("run {}", hook.command.argv.join(" "));
                self.scripts.push(hook);
                line
            }
            Action::AwaitDownScripts => {
                self.scripts.await_down_scripts(self.now);
                return None;
            }
            Action::Record(update) => {
                self.notified.apply(update);
                return None;
            }
            Action::Transition(turn) => {
                self.state_changes.push(turn);
                return None;
            }
            Action::FifoLine(line) => line.strip_suffix('\n').unwrap().to_owned(),
            Action::Mail { subject, body, .. } => format!("mail {subject} {body}"),
        };
        self.actions.push(description);
        None
    }

    /// Processes the next event and returns true, or advances the time to `end` and returns false.
    pub(crate) fn step(&mut self, end: Instant) -> bool {
        let next_probe = self.running_probes.first_key_value().map(|(key, _)| *key);
        let due = self.balancer.deadline();
        let Some(next) = next_probe.map(|(at, _)| at).into_iter().chain(due).min().filter(|at| *at <= end)
        else {
            self.now = end;
            return false;
        };
        self.now = next.max(self.now);
        match next_probe.filter(|(at, _)| *at <= self.now) {
            Some(key) => {
                let probe = self.running_probes.remove(&key).unwrap();
                let found = self.results.get(&label(&probe)).cloned();
                let found = found.unwrap_or(Outcome::Passed { weight: None });
                self.finished_probes.push((label(&probe), found.clone()));
                self.handle(Event::Checked(key.1, found));
            }
            None => self.handle(Event::Due),
        }
        true
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        while self.step(end) {}
    }

    pub(crate) fn run(&mut self, seconds: u64) {
        self.run_for(Duration::from_secs(seconds));
    }

    pub(crate) fn reload(&mut self, text: &str) {
        self.handle(Event::Reload(Box::new(model(text))));
    }

    /// Returns the load balancer's actions since the previous call, except health check probes.
    pub(crate) fn actions(&mut self) -> Vec<String> {
        std::mem::take(&mut self.actions)
    }

    /// Returns the log lines since the previous call.
    pub(crate) fn log(&mut self) -> Vec<String> {
        std::mem::take(&mut *self.log.lock().unwrap())
    }

    /// Asserts that the load balancer performed exactly these actions since they were last read.
    pub(crate) fn expect(&mut self, description: &[&str]) {
        let is = self.actions();
        assert_eq!(is, description, "\n{}\n", is.join("\n"));
    }

    /// Asserts that exactly these lines were logged since the log was last read.
    pub(crate) fn expect_log(&mut self, lines: &[&str]) {
        let is = self.log();
        assert_eq!(is, lines, "\n{}\n", is.join("\n"));
    }
}

/// A tracing layer that collects the message of each event.
struct Log(Arc<Mutex<Vec<String>>>);

struct Message<'m>(&'m mut Vec<String>);

impl Visit for Message<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        if field.name() == "message" {
            self.0.push(format!("{value:?}"));
        }
    }
}

impl<S: tracing::Subscriber> Layer<S> for Log {
    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        event.record(&mut Message(&mut self.0.lock().unwrap()));
    }
}
