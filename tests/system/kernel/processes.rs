//! Process tracking, including in a PID namespace, from which the kernel ignores subscriptions to process
//! events.

use std::process::Command;
use std::time::Duration;

use vrrpd::config::model::{ReceiveBuffer, TrackProcess};
use vrrpd::units::Weight;
use vrrpd_sys::kernel::ProcessWatch;

use super::fixtures::block_on;

/// Tests that the exit of a tracked process is detected. Another test reruns this one in a PID namespace.
#[test]
fn the_end_of_a_process_is_noticed() {
    let name = format!("trp{}", std::process::id());
    let directory = tempfile::TempDir::new().unwrap();
    // Copy with `cp`: a child of another test could inherit our descriptor, and executing the file would fail
    // with `ETXTBSY`.
    let copied = Command::new("cp").arg("/bin/sleep").arg(directory.path().join(&name)).status().unwrap();
    assert!(copied.success());
    let mut sleeper = Command::new(directory.path().join(&name)).arg("100").spawn().unwrap();
    let block = TrackProcess {
        name: "p".into(),
        weight: Weight::FAULT,
        reverse: false,
        process: name,
        parameters: Vec::new(),
        parameter_match: None,
        full_command: false,
        quorum: 1,
        quorum_max: None,
        terminate_delay: Duration::ZERO,
        fork_delay: Duration::ZERO,
    };
    let (mut watch, initial) = ProcessWatch::start(&[block], ReceiveBuffer::default());
    assert_eq!(initial.iter().map(|event| event.count).collect::<Vec<_>>(), [1]);
    sleeper.kill().unwrap();
    sleeper.wait().unwrap();
    assert_eq!(block_on(watch.next()).count, 0);
}

#[test]
fn the_end_of_a_process_is_noticed_in_another_pid_namespace() {
    let mut command = Command::new("unshare");
    command.args(["--pid", "--fork", "--mount-proc"]).arg(std::env::current_exe().unwrap());
    command.args(["--exact", "kernel::processes::the_end_of_a_process_is_noticed"]);
    let output = command.output().expect("util-linux is installed");
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && stdout.contains("1 passed"), "{stdout}");
}
