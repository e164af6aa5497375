//! Tests of notify scripts with real processes.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use tokio::time::timeout;
use vrrpd_model::config::{Command, NotifyScripts};
use vrrpd_model::units::Priority;
use vrrpd_proto::vrrp::{Reason, State, Subject};

use super::*;
use crate::script::{own_account, write_executable};

const A: InstanceId = InstanceId(1);
const LIMIT: Duration = Duration::from_secs(10);
const MASTER: NoticeKind = NoticeKind::Entered(State::Master);
const BACKUP: NoticeKind = NoticeKind::Entered(State::Backup);

/// A temporary directory with scripts that write to `log`, and a virtual clock.
struct Fixture {
    directory: TempDir,
    runner: NotifyRunner,
    now: Instant,
}

impl Fixture {
    fn new() -> Self {
        let runner = NotifyRunner::new(ScriptPermissions::default(), Duration::from_secs(10));
        Self { directory: tempfile::tempdir().unwrap(), runner, now: Instant::ZERO }
    }

    /// A script that runs `text`, in which `$L` is the log file.
    fn script(&self, name: &str, text: &str) -> Option<Box<Command>> {
        let path = self.directory.path().join(name);
        write_executable(&path, &format!("#!/bin/sh\nL={}\n{text}\n", self.path("log").display()));
        let account = Some(own_account());
        Some(Box::new(Command { argv: vec![path.to_str().unwrap().to_owned(), "a b".to_owned()], account }))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn notify(&mut self, kind: NoticeKind, scripts: &Arc<NotifyScripts>) {
        let scripts = Arc::clone(scripts);
        let notice = Notice {
            name: "VI_1".into(),
            kind,
            subject: Subject::Instance(Priority::DEFAULT),
            scripts,
            reason: Reason::Start,
            cause: None,
        };
        self.runner.notice(self.now, A, &notice, None);
        self.drive();
    }

    /// Starts the scripts that are due, as the worker's event loop does.
    fn drive(&mut self) {
        while self.runner.deadline().is_some_and(|due| due <= self.now) {
            self.runner.due(self.now, |_| {});
        }
    }

    async fn one_ends(&mut self) {
        let mut has_ended = false;
        while !has_ended {
            let event = timeout(LIMIT, self.runner.next()).await.expect("a script ends in time");
            has_ended = matches!(event, NotifyRunEvent(TaskEvent::Finished(_)));
            self.runner.ended(self.now, event);
            self.drive();
        }
    }

    async fn all_end(&mut self) {
        while !self.runner.queue.is_empty() {
            self.one_ends().await;
        }
    }

    fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap_or_default()
    }
}

#[tokio::test]
async fn scripts_of_successive_states_run_in_order_with_keepaliveds_arguments() {
    let mut lab = Fixture::new();
    let scripts = Arc::new(NotifyScripts {
        master: lab.script("master", "sleep 0.1; echo \"master $#:$*\" >>$L"),
        backup: lab.script("backup", "echo \"backup $#:$*\" >>$L"),
        ..NotifyScripts::default()
    });
    lab.notify(MASTER, &scripts);
    lab.notify(BACKUP, &scripts);
    let generic = NotifyScripts {
        every: lab.script("every", "echo \"$#:$1:$2:$3:$4:$5\" >>$L"),
        ..NotifyScripts::default()
    };
    lab.notify(NoticeKind::Entered(State::Fault), &Arc::new(generic));
    lab.all_end().await;
    assert_eq!(lab.log(), "master 1:a b\nbackup 1:a b\n5:a b:INSTANCE:VI_1:FAULT:100\n");
}

#[tokio::test]
async fn a_script_that_never_ends_is_left_running_until_the_end_of_the_stop() {
    let mut lab = Fixture::new();
    let scripts = Arc::new(NotifyScripts {
        master: lab.script("master", "echo started >>$L; sleep 600 & wait"),
        backup: lab.script("backup", "echo backup >>$L"),
        stop: lab.script("stop", "echo stop >>$L"),
        ..NotifyScripts::default()
    });
    lab.notify(MASTER, &scripts);
    lab.notify(BACKUP, &scripts);
    assert_eq!(lab.runner.deadline(), Some(lab.now + Duration::from_secs(10)));
    lab.now = lab.now + Duration::from_secs(10);
    lab.drive();
    lab.one_ends().await;
    assert!(!lab.runner.queue.is_empty(), "the first still runs");
    lab.notify(NoticeKind::Stopped, &scripts);
    assert!(lab.runner.is_stopping());
    lab.now = lab.now + Duration::from_secs(1);
    lab.drive();
    while lab.runner.is_stopping() {
        let event =
            timeout(LIMIT, lab.runner.next()).await.expect("the stop does not wait for the endless script");
        lab.runner.ended(lab.now, event);
        lab.drive();
    }
    assert!(!lab.runner.queue.is_empty());
    lab.runner.kill_all();
    lab.all_end().await;
    // The endless script may have written its first line at any time.
    let log = lab.log();
    let ended: Vec<&str> = log.lines().filter(|line| *line != "started").collect();
    assert_eq!(ended, ["backup", "stop"]);
}

#[tokio::test]
async fn a_script_that_fails_only_in_its_repetition_is_no_problem() {
    let mut lab = Fixture::new();
    let scripts = Arc::new(NotifyScripts {
        backup: lab.script("backup", "until [ -e $L.go ]; do sleep 0.01; done"),
        master: lab.script("master", "echo master >>$L; mkdir $L.once"),
        ..NotifyScripts::default()
    });
    lab.notify(BACKUP, &scripts);
    lab.notify(MASTER, &scripts);
    lab.now = lab.now + Duration::from_secs(10);
    lab.drive();
    lab.one_ends().await;
    fs::write(lab.path("log.go"), "").unwrap();
    lab.all_end().await;
    assert_eq!(lab.log(), "master\nmaster\n");
    assert!(lab.runner.failure(A).is_none());

    lab.notify(MASTER, &scripts);
    lab.all_end().await;
    assert!(lab.runner.failure(A).is_some());
}

#[tokio::test]
async fn a_script_that_cannot_be_started_holds_nothing_up() {
    let mut lab = Fixture::new();
    let broken = lab.script("broken", "");
    write_executable(&lab.path("broken"), "#!/nonexistent/interpreter\n");
    let missing = Some(Box::new(Command { argv: vec!["/nonexistent".to_owned()], account: None }));
    let scripts = Arc::new(NotifyScripts {
        master: broken,
        backup: lab.script("backup", "echo \"$#:$3\" >>$L"),
        every: missing,
        ..NotifyScripts::default()
    });
    lab.notify(MASTER, &scripts);
    lab.notify(BACKUP, &scripts);
    lab.all_end().await;
    assert_eq!(lab.log(), "1:\n");
}

#[tokio::test]
async fn a_hundred_instances_start_a_few_scripts_at_a_time() {
    let mut lab = Fixture::new();
    let scripts =
        Arc::new(NotifyScripts { master: lab.script("master", "exit 0"), ..NotifyScripts::default() });
    for number in 0..100 {
        let notice = Notice {
            name: "VI".into(),
            kind: MASTER,
            subject: Subject::Instance(Priority::DEFAULT),
            scripts: Arc::clone(&scripts),
            reason: Reason::Start,
            cause: None,
        };
        lab.runner.notice(lab.now, InstanceId(number), &notice, None);
    }
    let mut reported = Vec::new();
    lab.runner.due(lab.now, |instance| reported.push(instance));
    assert_eq!(lab.runner.groups.len(), NotifyRunner::BURST);
    assert_eq!(reported, [InstanceId(0), InstanceId(1)], "the next worker need not repeat these");
    assert_eq!(lab.runner.deadline(), Some(lab.now), "the others are ready");
    lab.drive();
    let started = (lab.runner.groups.len(), lab.runner.deadline());
    assert_eq!(started, (NotifyRunner::MAX_STARTING, None), "until one of these has ended or waits");
    lab.all_end().await;
}

#[tokio::test]
async fn a_script_that_waits_at_shutdown_still_gets_the_whole_child_wait_time() {
    let mut lab = Fixture::new();
    let scripts = Arc::new(NotifyScripts {
        master: lab.script("master", "true"),
        backup: lab.script("backup", "true"),
        ..NotifyScripts::default()
    });
    lab.notify(MASTER, &scripts);
    assert!(lab.runner.is_stopping(), "the process must not exit before the script is spawned");
    lab.notify(BACKUP, &scripts);
    for (child_wait_time, total) in [(0, 2), (1, 2), (5, 6)] {
        assert_eq!(lab.runner.stop(lab.now, Duration::from_secs(child_wait_time)).as_secs(), total);
    }
    lab.all_end().await;
    assert_eq!(lab.runner.stop(lab.now, Duration::from_secs(5)).as_secs(), 5);
}
