//! Starts processes on a helper thread. `posix_spawn` blocks until the child calls `exec`, which a busy CPU
//! or a slow file server can delay, and adverts must not wait for that.

use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, Semaphore};
use tokio::time::{sleep, timeout};
use vrrpd_host::resources::{blocking, shortage};

use super::ScriptPermission;
use super::spawn::{Group, Leader};

/// Starts processes one at a time, in the order of the requests.
#[derive(Clone, Debug)]
pub struct Starter {
    turn: Arc<Semaphore>,
    /// Lock held while the start of a notify script is being retried. Later scripts wait for the lock, which
    /// preserves their order.
    retrying: Arc<Mutex<()>>,
}

impl Default for Starter {
    fn default() -> Self {
        Self { turn: Arc::new(Semaphore::new(1)), retrying: Arc::default() }
    }
}

impl Starter {
    /// The longest time for which a stalled process start, as on a dead file server, delays later starts.
    const TURN_TIMEOUT: Duration = Duration::from_secs(1);

    /// Starts the permitted program as the leader of `group`, with its standard error redirected to `errors`.
    /// Needs a tokio runtime.
    pub(crate) async fn start(
        &self,
        group: Group,
        permission: ScriptPermission,
        args: Vec<String>,
        errors: Option<File>,
    ) -> io::Result<Leader> {
        self.start_with(group, permission, args, Vec::new(), [None, errors]).await
    }

    /// Like [`Self::start`], with extra environment `variables`. `files` are the standard input and standard
    /// error.
    pub(crate) async fn start_with(
        &self,
        group: Group,
        permission: ScriptPermission,
        args: Vec<String>,
        variables: Vec<(String, String)>,
        files: [Option<File>; 2],
    ) -> io::Result<Leader> {
        let turn = timeout(Self::TURN_TIMEOUT, self.turn.acquire()).await;
        let start = move || {
            let args = args.iter().map(String::as_str);
            Leader::start_in(group, &permission, args, &variables, files.each_ref().map(Option::as_ref))
        };
        let started = blocking::try_spawn(start)?.await;
        drop(turn);
        started?.executed().await
    }

    /// Starts a notify script. While the host lacks the resources for that, it retries: a state change is reported only once.
    ///
    /// # Errors
    /// The script cannot be started for another reason.
    pub async fn start_retrying(
        &self,
        group: Group,
        permission: ScriptPermission,
        args: Vec<String>,
        variables: Vec<(String, String)>,
    ) -> io::Result<Leader> {
        let is_queued = self.retrying.try_lock().is_err();
        let mut place = if is_queued { Some(self.retrying.lock().await) } else { None };
        loop {
            let start = self.start_with(
                group.clone(),
                permission.clone(),
                args.clone(),
                variables.clone(),
                [None, None],
            );
            match start.await {
                Err(error) if shortage::is_shortage(&error) => {
                    let script = permission.called.display();
                    shortage::report(format_args!("Cannot start script {script}, retrying"), &error);
                }
                started => return started,
            }
            if place.is_none() {
                place = Some(self.retrying.lock().await);
            }
            sleep(shortage::RETRY_INTERVAL).await;
        }
    }
}
