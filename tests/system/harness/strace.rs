//! Delays system calls of a node's VRRP process with strace, to make a race happen every time or to simulate a hung disk.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::harness::node::Node;
use crate::harness::notifier::{Lines, Notifier};

pub(crate) struct Strace {
    process: Child,
    trace: Lines,
}

impl Strace {
    /// Attaches strace, which applies `delay`, such as `delay_enter=30ms`, to each `call`.
    pub(crate) fn delay(node: &Node, call: &str, delay: &str, notifier: &Notifier) -> Self {
        let mut command = Command::new("strace");
        command.args(["-e", &format!("trace={call}"), "-e", &format!("inject={call}:{delay}")]);
        Self::attach(command, node, notifier)
    }

    /// Blocks every thread that opens, inspects or writes one of `paths`, until [`Self::detach`].
    pub(crate) fn hang_on(node: &Node, paths: &[&Path], notifier: &Notifier) -> Self {
        let mut command = Command::new("strace");
        command.args(["-f", "-e", "trace=%file,write", "-e", "inject=%file,write:delay_enter=30s"]);
        for path in paths {
            command.arg("-P").arg(path);
        }
        let strace = Self::attach(command, node, notifier);
        let attached = notifier.wait(Duration::from_secs(10), || strace.trace.text().contains("attached"));
        assert!(attached.is_some(), "{}", strace.trace.text());
        strace
    }

    /// Lets the delayed calls continue.
    pub(crate) fn detach(mut self) {
        self.process.kill().unwrap();
        self.wait();
    }

    fn attach(mut command: Command, node: &Node, notifier: &Notifier) -> Self {
        command.args(["-p", &node.worker().unwrap().to_string()]).stderr(Stdio::piped());
        let mut process = command.spawn().expect("strace is installed");
        let trace = Lines::default();
        trace.follow(process.stderr.take().unwrap(), notifier);
        Self { process, trace }
    }

    pub(crate) fn has_delayed(&self) -> bool {
        self.trace.text().contains("DELAYED")
    }

    /// Waits until the VRRP process has exited.
    pub(crate) fn wait(mut self) {
        self.process.wait().unwrap();
    }
}
