//! Tests of the FIFO files and their reader scripts.

use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt, chown};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use tempfile::TempDir;
use vrrpd_model::config::{Account, Command, Fifo};
use vrrpd_sys::notify::{FifoFiles, FifoWriters};
use vrrpd_sys::script::ScriptPermissions;
use vrrpd_test_support::sandbox;

use crate::harness::script::write_executable;

const DAEMON: u32 = 1;

fn account(user: &str) -> Option<Account> {
    Some(Account { user: user.to_owned(), group: None })
}

/// A temporary directory with FIFOs in it.
struct Fixture {
    directory: TempDir,
    files: FifoFiles,
    permissions: ScriptPermissions,
}

impl Fixture {
    fn new() -> Self {
        sandbox::enter();
        let directory = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o755)).tempdir();
        Self {
            directory: directory.unwrap(),
            files: FifoFiles::new(None),
            permissions: ScriptPermissions::default(),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn fifo(&self, name: &str, account: Option<Account>) -> Fifo {
        Fifo {
            path: self.path(name).to_str().unwrap().to_owned(),
            account,
            reader: None,
            instances_only: false,
            virtual_servers_only: false,
        }
    }

    /// A FIFO whose reader runs `text`, in which `$F` is the FIFO and `$L` a log.
    fn read_by(&self, name: &str, text: &str) -> Fifo {
        let script = self.path(&format!("{name}.sh"));
        write_executable(&script, &format!("#!/bin/sh\nF=$2\nL={}\n{text}\n", self.path("log").display()));
        let argv = vec![script.to_str().unwrap().to_owned(), "word".to_owned()];
        Fifo { reader: Some(Command { argv, account: account("root") }), ..self.fifo(name, None) }
    }

    fn prepare(&mut self, fifos: &[Fifo]) -> Vec<String> {
        self.files.prepare(fifos, &self.permissions)
    }

    fn settle(&mut self) {
        self.files.commit(&mut self.permissions);
    }

    fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    async fn wait_for_log(&self, text: &str) {
        let until = Instant::now() + Duration::from_secs(10);
        while !self.log().contains(text) {
            assert!(Instant::now() < until, "`{text}` is not in: {}", self.log());
            // Poll, since there is no event for a file that has grown.
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

fn stat(path: &std::path::Path) -> (bool, u32, u32) {
    let found = fs::symlink_metadata(path).unwrap();
    (found.file_type().is_fifo(), found.mode() & 0o777, found.uid())
}

#[tokio::test]
async fn fifo_is_created_for_its_owner_and_removed_at_shutdown() {
    let mut lab = Fixture::new();
    let fifos = [lab.fifo("a", account("root")), lab.fifo("b", account("daemon"))];
    assert_eq!(lab.prepare(&fifos), [fifos[0].path.clone(), fifos[1].path.clone()]);
    lab.settle();
    assert_eq!(stat(&lab.path("a")), (true, 0o600, 0));
    assert_eq!(stat(&lab.path("b")), (true, 0o600, DAEMON));
    lab.files.finish().await;
    assert!(!lab.path("a").exists() && !lab.path("b").exists());
}

#[tokio::test]
async fn configured_umask_is_applied() {
    let mut lab = Fixture::new();
    lab.files = FifoFiles::new(Some(0o027));
    let fifo = lab.fifo("a", account("root"));
    lab.prepare(&[fifo]);
    assert_eq!(stat(&lab.path("a")), (true, 0o640, 0));
}

#[tokio::test]
async fn existing_path_is_used_only_if_it_is_our_fifo_and_is_not_removed() {
    let mut lab = Fixture::new();
    let made = |name: &str, uid: u32| {
        mkfifo(&lab.path(name), Mode::S_IRUSR | Mode::S_IWUSR).unwrap();
        chown(lab.path(name), Some(uid), None).unwrap();
    };
    made("ours", 0);
    made("theirs", DAEMON);
    made("elsewhere", 0);
    std::os::unix::fs::symlink(lab.path("elsewhere"), lab.path("link")).unwrap();
    fs::write(lab.path("file"), "kept").unwrap();
    fs::create_dir(lab.path("directory")).unwrap();
    let names = ["ours", "theirs", "link", "file", "directory", "missing/x"];
    let root: Vec<Fifo> = names.iter().map(|name| lab.fifo(name, account("root"))).collect();
    assert_eq!(lab.prepare(&root), [root[0].path.clone()]);
    let daemon: Vec<Fifo> = ["ours", "theirs"].iter().map(|name| lab.fifo(name, account("daemon"))).collect();
    assert_eq!(lab.prepare(&daemon), [daemon[0].path.clone(), daemon[1].path.clone()]);
    lab.settle();
    lab.files.finish().await;
    assert_eq!(stat(&lab.path("ours")), (true, 0o600, 0));
    assert_eq!(stat(&lab.path("theirs")), (true, 0o600, DAEMON));
    assert_eq!(fs::read_to_string(lab.path("file")).unwrap(), "kept");
}

#[tokio::test]
async fn a_reload_keeps_the_fifos_that_stay_and_removes_the_others() {
    let mut lab = Fixture::new();
    let fifos = [lab.fifo("a", account("root")), lab.fifo("b", account("root"))];
    lab.prepare(&fifos);
    lab.settle();
    let inode = fs::metadata(lab.path("a")).unwrap().ino();
    lab.prepare(&[lab.fifo("a", account("daemon"))]);
    assert!(lab.path("b").exists(), "until the new configuration runs");
    lab.settle();
    assert!(!lab.path("b").exists());
    assert_eq!(fs::metadata(lab.path("a")).unwrap().ino(), inode);
    assert_eq!(stat(&lab.path("a")), (true, 0o600, DAEMON));
    drop(lab.files);
    assert!(!lab.directory.path().join("a").exists());
}

#[tokio::test]
async fn reader_gets_the_last_line_before_it_is_terminated() {
    let mut lab = Fixture::new();
    let fifo = lab
        .read_by("a", "while read line; do sleep 0.1; echo \"$# $1: $line\" >>$L; done <$F; echo end >>$L");
    let paths = lab.prepare(std::slice::from_ref(&fifo));
    lab.settle();
    let mut writers = FifoWriters::default();
    writers.reopen(&paths);
    writers.write("one\n");
    writers.writable().await;
    writers.flush();
    lab.wait_for_log("one").await;
    writers.write("two\n");
    writers.write("three\n");
    drop(writers);
    lab.files.finish().await;
    assert_eq!(lab.log(), "2 word: one\n2 word: two\n2 word: three\nend\n");
}

#[tokio::test]
async fn a_reader_that_ignores_sigterm_is_killed_and_replaced_at_a_reload() {
    let mut lab = Fixture::new();
    let fifo =
        lab.read_by("a", "trap '' TERM; echo \"started $$\" >>$L; exec 3<>$F; while :; do sleep 600; done");
    lab.prepare(std::slice::from_ref(&fifo));
    lab.settle();
    lab.wait_for_log("started").await;
    lab.files.end_readers();
    lab.files.wait_for_readers().await;
    lab.prepare(std::slice::from_ref(&fifo));
    lab.settle();
    let began = Instant::now();
    while lab.log().lines().count() < 2 {
        assert!(began.elapsed() < Duration::from_secs(10), "no second reader");
        // Poll, since there is no event for a file that has grown.
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let pids: Vec<PathBuf> =
        lab.log().lines().map(|line| PathBuf::from("/proc").join(line.replace("started ", ""))).collect();
    assert!(!pids[0].exists() && pids[1].exists(), "the first is gone before the second starts");
    lab.files.finish().await;
    assert!(!pids[1].exists());
}
