//! Processes begun beside the event loop: how long that takes is for the processor and for the file server of the program
//! to say, and no advert waits for them.

use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::ScriptPermission;
use super::spawn::{Group, Leader};
use crate::resources::blocking;

/// Starts one process after the other, in the order in which they were asked for.
#[derive(Clone, Debug)]
pub(crate) struct Starter {
    turn: Arc<Semaphore>,
}

impl Default for Starter {
    fn default() -> Self {
        Self { turn: Arc::new(Semaphore::new(1)) }
    }
}

impl Starter {
    /// How long one whose program does not come, from a dead file server, holds up those behind it.
    const PATIENCE: Duration = Duration::from_secs(1);

    /// Starts the cleared program as the leader of `group`; what it writes to its standard error goes to `errors`. Needs the
    /// runtime.
    ///
    /// # Errors
    /// The system's reason, when no process could be started.
    pub(crate) async fn start(
        &self,
        group: Group,
        permission: ScriptPermission,
        args: Vec<String>,
        errors: Option<File>,
    ) -> io::Result<Leader> {
        self.start_with(group, permission, args, Vec::new(), [None, errors]).await
    }

    /// The same with these variables in its environment, and with something to read and a place for its complaints.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub(crate) async fn start_with(
        &self,
        group: Group,
        permission: ScriptPermission,
        args: Vec<String>,
        variables: Vec<(String, String)>,
        files: [Option<File>; 2],
    ) -> io::Result<Leader> {
        let turn = timeout(Self::PATIENCE, self.turn.acquire()).await;
        let start = move || {
            let args = args.iter().map(String::as_str);
            Leader::start_in(group, &permission, args, &variables, files.each_ref().map(Option::as_ref))
        };
        let started = blocking::try_spawn(start)?.await;
        drop(turn);
        started
    }
}
