//! Tests of FIFO writers with readers that read, stall or are absent.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::OpenOptionsExt;
use std::time::Duration;

use nix::sys::stat::Mode;
use tempfile::TempDir;
use tokio::time::timeout;

use super::*;

const LIMIT: Duration = Duration::from_secs(10);

fn fifo(directory: &TempDir, name: &str) -> String {
    let path = directory.path().join(name);
    nix::unistd::mkfifo(&path, Mode::S_IRUSR | Mode::S_IWUSR).unwrap();
    path.to_str().unwrap().to_owned()
}

fn reader(path: &str) -> File {
    File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path).unwrap()
}

/// Returns the text that is waiting in a FIFO, without blocking.
fn read(file: &mut File) -> String {
    let mut text = Vec::new();
    // The read ends with `WouldBlock`, because the FIFO still has a writer.
    let _ = file.read_to_end(&mut text);
    String::from_utf8(text).unwrap()
}

/// Writes all buffered lines to the FIFOs, waiting whenever they are full.
async fn drain(writers: &mut FifoWriters) {
    while writers.has_pending() {
        timeout(LIMIT, writers.writable()).await.expect("there is room");
        writers.flush();
    }
}

#[tokio::test]
async fn every_fifo_gets_every_line_with_or_without_a_reader() {
    let directory = tempfile::tempdir().unwrap();
    let paths = [fifo(&directory, "a"), fifo(&directory, "b")];
    let mut writers = FifoWriters::default();
    writers.reopen(&paths);
    let mut early = reader(&paths[0]);
    writers.write("one\n");
    writers.write("two\n");
    drain(&mut writers).await;
    let mut late = reader(&paths[1]);
    assert_eq!((read(&mut early), read(&mut late)), ("one\ntwo\n".to_owned(), "one\ntwo\n".to_owned()));
    assert!(!writers.has_pending());
}

#[tokio::test]
async fn a_reader_that_stalls_makes_lines_wait_and_gets_them_all_later() {
    let directory = tempfile::tempdir().unwrap();
    let path = fifo(&directory, "a");
    let mut writers = FifoWriters::default();
    writers.reopen(std::slice::from_ref(&path));
    let mut file = reader(&path);
    let line = |n: usize| format!("INSTANCE \"VI_{n}\" MASTER 100\n");
    writers.write(&line(0));
    drain(&mut writers).await;
    for n in 1..5000 {
        writers.write(&line(n));
    }
    assert!(writers.has_pending(), "more than a pipe takes");
    // Reopening on a reload loses no lines either.
    writers.reopen(std::slice::from_ref(&path));
    let mut output = String::new();
    while writers.has_pending() {
        output.push_str(&read(&mut file));
        timeout(LIMIT, writers.writable()).await.expect("there is room again");
        writers.flush();
    }
    output.push_str(&read(&mut file));
    assert!(output == (0..5000).map(line).collect::<String>(), "all lines, in order");
}

#[tokio::test]
async fn path_that_is_not_a_fifo_is_skipped() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file").to_str().unwrap().to_owned();
    std::fs::write(&file, "kept").unwrap();
    let mut writers = FifoWriters::default();
    writers.reopen(&[file.clone(), directory.path().join("missing").to_str().unwrap().to_owned()]);
    writers.write("line\n");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "kept");
    assert!(writers.writers.is_empty());
}
