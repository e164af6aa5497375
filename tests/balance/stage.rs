//! The rules with a world around them: servers that answer or do not, a kernel, somebody who writes everything down.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tracing::field::{Field, Visit};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use vrrpd::config::model::Model;
use vrrpd::config::{Level, Request, read};
use vrrpd::units::Instant;
use vrrpd_proto::balancer::{
    Action, Balancer, Change, CheckId, Event, HookQueue, Outcome, Probe, ProbeKind, TableEntry, Turn,
};
use vrrpd_simulate::lan::Random;

use crate::kernel::Kernel;

/// When every stage begins.
const START: Instant = Instant::from_nanos(1_000_000_000_000);

pub(crate) struct Stage {
    pub(crate) balancer: Balancer,
    pub(crate) now: Instant,
    pub(crate) kernel: Kernel,
    /// What looks find, by [`label`]; all others pass.
    pub(crate) world: HashMap<String, Outcome>,
    /// How long a look takes.
    pub(crate) takes: Duration,
    looks: BTreeMap<(Instant, CheckId), Arc<Probe>>,
    /// What happened since it was last asked for, without the log.
    told: Vec<String>,
    /// The notify scripts; none runs unless the test takes it from here.
    pub(crate) scripts: HookQueue,
    /// What people who watch were told since somebody took it.
    pub(crate) turns: Vec<Turn>,
    log: Arc<Mutex<Vec<String>>>,
    /// The next changes that the kernel refuses: one in so many.
    pub(crate) refuses: Option<(Random, u64)>,
    /// The kernel rejects services with this scheduler.
    pub(crate) missing_scheduler: Option<&'static str>,
    /// Something was refused since this was last set to false.
    pub(crate) has_refused: bool,
    /// Looks that ended since somebody took them, with what they found.
    pub(crate) ended: Vec<(String, Outcome)>,
    /// Every look that began: its time since the start in milliseconds, and its label.
    pub(crate) begun: Vec<(u64, String)>,
}

pub(crate) fn model(text: &str) -> Model {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("keepalived.conf");
    // Who wants no mails about quorums wants none about real servers either, which their block does not say.
    let quiet = if text.contains("smtp_alert no") { "global_defs {\nsmtp_alert_checker no\n}\n" } else { "" };
    std::fs::write(&file, format!("{quiet}{text}")).unwrap();
    let reading = read(&Request {
        file: &file,
        config_id: "",
        strict_includes: false,
        level: Level::Offline,
        vrrp_only: false,
        namespace: None,
    });
    reading.model.unwrap()
}

/// What a look is called in tests: `10.1.0.1:80`, with the path of a page; the command of a program.
pub(crate) fn label(probe: &Probe) -> String {
    let target = &probe.target;
    match &probe.kind {
        ProbeKind::Misc { command, .. } => command.argv.join(" "),
        ProbeKind::Http(page) => format!("{}:{}{}", target.address, target.port, page.url.path),
        _ => format!("{}:{}", target.address, target.port),
    }
}

impl Stage {
    /// A daemon that starts over an empty table.
    pub(crate) fn new(text: &str) -> Self {
        Self::daemon_over(text, &[])
    }

    /// A daemon that starts over an existing table.
    pub(crate) fn daemon_over(text: &str, table: &[TableEntry]) -> Self {
        let mut stage = Self::over(text, table);
        stage.balancer.mark_daemon_start();
        stage
    }

    /// A respawned checker process over an existing table. Nothing happens before the first [`Event::Due`].
    pub(crate) fn over(text: &str, table: &[TableEntry]) -> Self {
        Self {
            balancer: Balancer::new(&model(text), table, START),
            now: START,
            kernel: Kernel::of(table.to_vec()),
            world: HashMap::new(),
            takes: Duration::ZERO,
            looks: BTreeMap::new(),
            told: Vec::new(),
            scripts: HookQueue::default(),
            turns: Vec::new(),
            log: Arc::default(),
            refuses: None,
            missing_scheduler: None,
            has_refused: false,
            ended: Vec::new(),
            begun: Vec::new(),
        }
    }

    pub(crate) fn fails(&mut self, label: &str) {
        self.world.insert(label.to_owned(), Outcome::Failed("connection refused".to_owned()));
    }

    pub(crate) fn says(&mut self, label: &str, weight: u32) {
        self.world.insert(label.to_owned(), Outcome::Passed { weight: Some(weight) });
    }

    pub(crate) fn passes(&mut self, label: &str) {
        self.world.remove(label);
    }

    /// The worker dies, and another one finds the table.
    pub(crate) fn replace_worker(&mut self, text: &str) {
        self.balancer = Balancer::new(&model(text), &self.kernel.entries(), self.now);
        self.looks.clear();
        // The table first, then who is to be told of it.
        self.handle(Event::Due);
        self.handle(Event::Due);
    }

    pub(crate) fn handle(&mut self, event: Event) {
        let log = Log(Arc::clone(&self.log));
        let subscriber = tracing_subscriber::registry().with(log);
        tracing::subscriber::with_default(subscriber, || {
            let mut events = VecDeque::from([event]);
            while let Some(event) = events.pop_front() {
                let mut out = Vec::new();
                self.balancer.handle(self.now, event, &mut out);
                events.extend(out.into_iter().filter_map(|action| self.perform(action)));
            }
        });
        if !self.has_refused {
            assert_eq!(Kernel::of(self.balancer.table()), self.kernel, "what the rules believe");
        }
    }

    /// As the worker does it: what is there already, or gone already, is well.
    fn change(&mut self, change: Change) -> Result<String, Box<Event>> {
        if let Some((random, one_in)) = &mut self.refuses
            && random.draw() % *one_in == 0
        {
            self.has_refused = true;
            return Err(Box::new(Event::Refused(change, "No such process(3)".to_owned())));
        }
        if let Change::AddService(_, settings) | Change::SetService(_, settings) = &change
            && self.missing_scheduler == Some(&*settings.scheduler)
        {
            self.has_refused = true;
            let reason = format!("no scheduler {}", settings.scheduler);
            return Err(Box::new(Event::Refused(change, reason)));
        }
        let missing = |refused: String| Box::new(Event::Refused(change.clone(), refused));
        let result = self.kernel.change(&change);
        if !self.has_refused {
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

    /// Answers what came of it.
    fn perform(&mut self, action: Action) -> Option<Event> {
        let told = match action {
            Action::Change(change) => match self.change(change) {
                Ok(told) => told,
                Err(refused) => return Some(*refused),
            },
            Action::Check(id, probe) => {
                assert!(!self.looks.keys().any(|(_, known)| *known == id), "two looks of one check");
                let since = u64::try_from(self.now.since(START).as_millis()).unwrap();
                self.begun.push((since, label(&probe)));
                self.looks.insert((self.now + self.takes, id), probe);
                return None;
            }
            Action::Cancel(id) => {
                let before = self.looks.len();
                self.looks.retain(|(_, known), _| *known != id);
                assert_eq!(self.looks.len() + 1, before, "what is cancelled runs");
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
            Action::Turned(turn) => {
                self.turns.push(turn);
                return None;
            }
            Action::Tell(line) => line.strip_suffix('\n').unwrap().to_owned(),
            Action::Mail { subject, body } => format!("mail {subject} {body}"),
        };
        self.told.push(told);
        None
    }

    /// Lets the next thing happen, if it happens before `end`.
    pub(crate) fn step(&mut self, end: Instant) -> bool {
        let look = self.looks.first_key_value().map(|(key, _)| *key);
        let due = self.balancer.deadline();
        let Some(next) = look.map(|(at, _)| at).into_iter().chain(due).min().filter(|at| *at <= end) else {
            self.now = end;
            return false;
        };
        self.now = next.max(self.now);
        match look.filter(|(at, _)| *at <= self.now) {
            Some(key) => {
                let probe = self.looks.remove(&key).unwrap();
                let found = self.world.get(&label(&probe)).cloned();
                let found = found.unwrap_or(Outcome::Passed { weight: None });
                self.ended.push((label(&probe), found.clone()));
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

    /// What was ordered since the last call, without looks.
    pub(crate) fn told(&mut self) -> Vec<String> {
        std::mem::take(&mut self.told)
    }

    /// What was logged since the last call.
    pub(crate) fn log(&mut self) -> Vec<String> {
        std::mem::take(&mut *self.log.lock().unwrap())
    }

    /// What was ordered is this and nothing else.
    pub(crate) fn expect(&mut self, told: &[&str]) {
        let is = self.told();
        assert_eq!(is, told, "\n{}\n", is.join("\n"));
    }

    /// What was logged is this and nothing else.
    pub(crate) fn expect_log(&mut self, lines: &[&str]) {
        let is = self.log();
        assert_eq!(is, lines, "\n{}\n", is.join("\n"));
    }
}

/// Writes the text of each line down.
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
