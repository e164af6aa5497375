//! Runs fence agents (`fence_*`). Their options are passed on standard input, so that passwords do not appear
//! in the process list.

use std::fs::File;
use std::io::{self, Seek, Write};

use nix::sys::memfd::{MFdFlags, memfd_create};
use vrrpd_model::config::FenceNode;
use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_proto::takeover::fence::{AgentAction, FenceCommand};
use vrrpd_proto::takeover::services::{AgentSignal, CallId};

use super::agents::{Agents, Label, Logs};
use super::permission::ScriptPermission;
use super::spawn::Launch;

/// Environment variable with the name of the node that a fence agent acts on.
pub const NODE_VARIABLE: &str = "VRRPD_FENCE";

impl Agents {
    /// Starts or signals a fence agent. Must be called within a runtime.
    pub fn fence(&mut self, command: FenceCommand) {
        match command {
            FenceCommand::Call(id, node, task) => self.call_for(id, &node, task, options(&node, task)),
            FenceCommand::Signal(id, how) => self.end(id, how),
            FenceCommand::TimedOut(id) => self.end(id, AgentSignal::Term),
        }
    }

    fn call_for(&mut self, id: CallId, node: &FenceNode, task: AgentAction, options: io::Result<File>) {
        let logs =
            if task == AgentAction::Status { Logs::Changes(node.name.clone()) } else { Logs::Failures };
        let label = Label { subject: format!("fence {}", node.name), action: task.to_string(), logs };
        let input = match options {
            Ok(input) => input,
            // Without its options the agent might act on the wrong node.
            Err(error) => return self.fail(id, label, &error),
        };
        let mut launch = Launch::new(ScriptPermission::for_agent(node.program()), Vec::new());
        launch.variables.push((NODE_VARIABLE.to_owned(), node.name.clone()));
        launch.stdin = Some(input);
        self.start(id, label, launch, Some(&node.name));
    }
}

/// A memfd with the options for the agent's standard input.
fn options(node: &FenceNode, task: AgentAction) -> io::Result<File> {
    let mut file = File::from(memfd_create(c"fence options", MFdFlags::MFD_CLOEXEC)?);
    writeln!(file, "action={task}")?;
    for (name, value) in &node.params {
        file.write_all(&[name.as_bytes(), b"=", &bytes_of(value), b"\n"].concat())?;
    }
    file.rewind()?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;
    use vrrpd_model::text::Secret;

    use vrrpd_model::config::FenceAction;
    use vrrpd_proto::takeover::services::CallResult;
    use vrrpd_proto::track::Outcome;

    use super::*;
    use crate::script::{AgentEvent, Orphan};

    fn node() -> FenceNode {
        FenceNode {
            name: "node1".to_owned(),
            agent: "/bin/true".to_owned(),
            action: FenceAction::Off,
            params: Vec::new(),
            timeout: Duration::from_secs(5),
        }
    }

    #[tokio::test]
    async fn an_agent_whose_options_cannot_be_written_is_not_started() {
        let mut agents = Agents::default();
        agents.call_for(CallId(7), &node(), AgentAction::Off, Err(io::Error::other("no memfd")));
        let result = CallResult::Ended(Outcome::NotStarted, Some(Secret::new("no memfd")));
        assert_eq!(agents.next().await, AgentEvent::Ended(CallId(7), result));
        agents.call_for(
            CallId(8),
            &node(),
            AgentAction::Off,
            Err(io::Error::from_raw_os_error(libc::EMFILE)),
        );
        assert_eq!(agents.next().await, AgentEvent::Ended(CallId(8), CallResult::Postponed));
    }

    #[tokio::test]
    async fn a_call_waits_for_the_agent_of_a_previous_worker_until_its_timeout() {
        let mut sleeper = tokio::process::Command::new("sleep").arg("60").process_group(0).spawn().unwrap();
        let orphan = Orphan::new(sleeper.id().unwrap().cast_signed(), None, std::future::pending());
        let (began, timeout) = (std::time::Instant::now(), Duration::from_millis(200));
        let mut agents = Agents::default();
        agents.adopt_fence("node1", orphan, timeout);
        agents.fence(FenceCommand::Call(CallId(7), node().into(), AgentAction::Off));
        assert!(matches!(agents.next().await, AgentEvent::Started(CallId(7), _)));
        assert!(began.elapsed() >= timeout);
        assert_eq!(sleeper.wait().await.unwrap().code(), None, "it was killed");
    }
}
