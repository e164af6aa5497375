//! The background tasks that start child processes and wait for them.

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;

/// A set of tokio tasks that report progress of type `P` and end with a result of type `R`. Dropping the set aborts
/// the tasks.
#[derive(Debug)]
pub(crate) struct Tasks<P, R> {
    sender: UnboundedSender<P>,
    progress: UnboundedReceiver<P>,
    running: JoinSet<R>,
}

/// A progress report or the final result of a task that runs a child process.
#[derive(Debug)]
pub(crate) enum TaskEvent<P, R> {
    Progress(P),
    Finished(R),
}

impl<P, R> Default for Tasks<P, R> {
    fn default() -> Self {
        let (sender, progress) = unbounded_channel();
        Self { sender, progress, running: JoinSet::new() }
    }
}

impl<P, R: Send + 'static> Tasks<P, R> {
    pub(crate) fn spawn(&mut self, task: impl Future<Output = R> + Send + 'static) {
        self.running.spawn(task);
    }

    /// Returns a function through which a task reports progress. Reports are discarded once the task set is dropped.
    pub(crate) fn reporter(&self) -> impl Fn(P) + use<P, R> {
        let sender = self.sender.clone();
        move |progress| drop(sender.send(progress))
    }

    /// Waits for the next event of any task; forever if there is none. A task's progress reports precede its result.
    /// Cancel-safe.
    pub(crate) async fn next(&mut self) -> TaskEvent<P, R> {
        loop {
            tokio::select! {
                biased;
                Some(progress) = self.progress.recv() => return TaskEvent::Progress(progress),
                // The tasks neither panic nor get cancelled.
                Some(joined) = self.running.join_next() => if let Ok(result) = joined {
                    return TaskEvent::Finished(result);
                },
            }
        }
    }
}
