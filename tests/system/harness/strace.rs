//! Delays a system call of a node's VRRP process with strace, to make a race happen every time.

use std::process::{Child, Command, Stdio};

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
