//! Starts processes on a helper thread. A start blocks until the child has executed its program, which a busy CPU
//! or a slow file server can delay, and adverts must not wait for that.

use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use tokio::sync::{Mutex, oneshot};
use tokio::time::{sleep, timeout};
use vrrpd_host::resources::{blocking, shortage};

use super::ScriptPermission;
use super::group::Group;
use super::spawn::{Launch, Leader};

/// Starts processes one at a time, in the order of the requests.
#[derive(Clone, Debug, Default)]
pub struct Starter {
    turn: Arc<Mutex<()>>,
    /// Lock held while the start of a notify script is being retried. Later scripts wait for the lock, which
    /// preserves their order.
    retrying: Arc<Mutex<()>>,
}

impl Starter {
    /// The longest time that a start waits for earlier ones.
    const TURN_TIMEOUT: Duration = Duration::from_secs(1);
    /// The time after which later starts no longer wait for a child that hangs in `execve`, as on a dead file server.
    const EXEC_TIMEOUT: Duration = Duration::from_millis(100);

    /// Starts a script or agent as the leader of the process group `group`. Needs a tokio runtime.
    pub(crate) async fn start(&self, group: Group, launch: Launch) -> io::Result<Leader> {
        let turn = timeout(Self::TURN_TIMEOUT, self.turn.lock()).await;
        let leader_group = group.clone();
        let mut started = blocking::try_spawn(move || launch.spawn(leader_group))?;
        loop {
            match timeout(Self::EXEC_TIMEOUT, &mut started).await {
                Ok(result) => return result,
                Err(_) if group.has_leader() => break,
                Err(_) => {}
            }
        }
        drop(turn);
        started.await
    }

    /// Calls `start` for a script that runs only once, such as a notify script. Retries while the host lacks the
    /// resources, and holds the `retrying` lock from the first failure on.
    pub(crate) async fn retry<T, F: Future<Output = io::Result<T>>>(
        &self,
        permission: &ScriptPermission,
        start: impl Fn() -> F,
    ) -> io::Result<T> {
        let is_queued = self.retrying.try_lock().is_err();
        let mut place = if is_queued { Some(self.retrying.lock().await) } else { None };
        loop {
            match start().await {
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

/// Starts a script, and retries while the host lacks the resources. It leaves no idle pool thread behind, so that the
/// caller can fork afterwards.
///
/// # Errors
/// The script cannot be started, and not for lack of resources.
pub async fn start_without_pool(
    group: &Group,
    permission: &ScriptPermission,
    args: &[String],
) -> io::Result<Leader> {
    let start = || {
        let (launch, group) = (Launch::new(permission.clone(), args.to_vec()), group.clone());
        async {
            let (sender, receiver) = oneshot::channel();
            let thread = thread::Builder::new().spawn(move || drop(sender.send(launch.spawn(group))))?;
            let started = receiver.await.map_err(io::Error::other)?;
            drop(thread.join());
            started
        }
    };
    Starter::default().retry(permission, start).await
}
