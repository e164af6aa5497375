//! A thread pool for blocking work. It replaces tokio's, which panics when it cannot create a thread.
//!
//! The three entry points differ in what happens when no thread is available: [`try_spawn`] fails, [`run`] waits, and
//! [`spawn_or_run`] blocks the caller.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError, mpsc};
use std::task::{Context, Poll, ready};
use std::thread;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::shortage;

/// Maximum number of threads per pool. Further jobs are queued.
const MAX_THREADS: usize = 512;
/// How long a thread of the blocking pool may be idle before it exits.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

type Job = Box<dyn FnOnce() + Send>;

static THREAD_SETUP: OnceLock<Box<dyn Fn() + Send + Sync>> = OnceLock::new();

thread_local! {
    /// The calling thread's pool for blocking work. Each thread has its own pool, because a new thread inherits
    /// namespaces and capabilities from its creator.
    static POOL: Arc<Pool> = Arc::default();
}

/// Sets a function that every pool thread of this process calls first. Only the first call takes effect.
pub fn on_thread_start(setup: impl Fn() + Send + Sync + 'static) {
    THREAD_SETUP.get_or_init(|| Box::new(setup));
}

/// Starts `work` on a pool thread.
///
/// # Errors
/// No thread is idle and none can be created.
pub fn try_spawn<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> io::Result<Task<T>> {
    let (job, task) = package(work);
    submit(job).map(|()| task).map_err(|(_, error)| error)
}

/// Runs `work` on a pool thread, waiting as long as it takes for one to become available.
pub async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let (mut job, task) = package(work);
    while let Err((rejected, error)) = submit(job) {
        shortage::report("Cannot create a thread, retrying", &error);
        job = rejected;
        sleep(shortage::RETRY_INTERVAL).await;
    }
    task.await
}

/// Starts `work` on a pool thread, or runs it on the calling thread if none is available. Use it for work
/// that cannot wait until threads can be created again, such as an operator's command.
pub fn spawn_or_run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Task<T> {
    let (job, task) = package(work);
    if let Err((job, error)) = submit(job) {
        shortage::report("Cannot create a thread, running the task on the calling thread", &error);
        job();
    }
    task
}

/// Resolves a host name on a pool thread. An address literal needs no thread.
///
/// # Errors
/// The name cannot be resolved, or no thread is available.
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    let name = (host.to_owned(), port);
    Ok(try_spawn(move || name.to_socket_addrs())?.await?.collect())
}

/// Runs `work(state)` on a dedicated thread, outside the pool.
///
/// # Errors
/// The thread cannot be created. `state` is returned, so that the caller can retry or continue without the thread.
pub fn spawn_dedicated<S: Send + 'static>(
    builder: thread::Builder,
    state: S,
    work: impl FnOnce(S) + Send + 'static,
) -> Result<(), (S, io::Error)> {
    let (sender, receiver) = mpsc::channel();
    if let Err(error) = create_thread(builder, move || receiver.recv().map_or((), work)) {
        return Err((state, error));
    }
    // The thread keeps the receiver until it has the state.
    drop(sender.send(state));
    Ok(())
}

fn create_thread(builder: thread::Builder, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    #[cfg(test)]
    exhaustion::check()?;
    builder.spawn(work).map(drop)
}

/// A future for the result of a job on the thread pool. Dropping it does not cancel the job. A panic is
/// propagated to the awaiting task.
#[derive(Debug)]
pub struct Task<T>(oneshot::Receiver<thread::Result<T>>);

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        match ready!(Pin::new(&mut self.0).poll(context)) {
            Ok(Ok(value)) => Poll::Ready(value),
            Ok(Err(panic)) => resume_unwind(panic),
            // Unreachable: an accepted job always runs and sends its result.
            Err(_) => Poll::Pending,
        }
    }
}

/// Wraps `work` as a pool job, paired with a future for its result. The job runs in the context of the
/// caller's tokio runtime, so that it can register child processes and sockets there.
fn package<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> (Job, Task<T>) {
    let (sender, receiver) = oneshot::channel();
    let runtime = Handle::try_current().ok();
    let job = move || {
        let _context = runtime.as_ref().map(Handle::enter);
        // The future that awaits the result may have been dropped.
        drop(sender.send(catch_unwind(AssertUnwindSafe(work))));
    };
    (Box::new(job), Task(receiver))
}

/// Queues a job on the thread pool. Returns the job with the error if no thread can run it.
fn submit(job: Job) -> Result<(), (Job, io::Error)> {
    POOL.with(|pool| {
        let mut state = pool.lock();
        if state.queue.len() >= state.threads - state.busy && state.threads < MAX_THREADS {
            if let Err(error) = pool.add_thread() {
                return Err((job, error));
            }
            state.threads += 1;
        }
        state.queue.push_back(job);
        drop(state);
        pool.queued.notify_one();
        Ok(())
    })
}

#[derive(Default)]
struct Pool {
    state: Mutex<State>,
    queued: Condvar,
}

#[derive(Default)]
struct State {
    queue: VecDeque<Job>,
    threads: usize,
    /// Number of the pool's threads that are running a job.
    busy: usize,
}

impl Pool {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add_thread(self: &Arc<Self>) -> io::Result<()> {
        let pool = Arc::clone(self);
        create_thread(thread::Builder::new().name("blocking".to_owned()), move || pool.work())
    }

    fn work(&self) {
        if let Some(setup) = THREAD_SETUP.get() {
            setup();
        }
        let mut state = self.lock();
        loop {
            let waited = self.queued.wait_timeout_while(state, IDLE_TIMEOUT, |state| state.queue.is_empty());
            state = waited.unwrap_or_else(PoisonError::into_inner).0;
            let Some(job) = state.queue.pop_front() else { break };
            state.busy += 1;
            drop(state);
            job();
            state = self.lock();
            state.busy -= 1;
        }
        state.threads -= 1;
    }
}

/// Lets unit tests simulate a host that cannot create threads.
#[cfg(test)]
pub mod exhaustion {
    use std::cell::Cell;
    use std::io;

    thread_local!(static EXHAUSTED: Cell<bool> = const { Cell::new(false) });

    /// While set, the calling thread cannot create threads.
    pub fn set(exhausted: bool) {
        EXHAUSTED.set(exhausted);
    }

    pub(super) fn check() -> io::Result<()> {
        if EXHAUSTED.get() { Err(io::Error::from_raw_os_error(libc::EAGAIN)) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_blocked_job_does_not_delay_the_next() {
        let (release, released) = mpsc::channel();
        let blocked = try_spawn(move || released.recv()).unwrap();
        run(move || release.send(7)).await.unwrap();
        assert_eq!(blocked.await, Ok(7));
    }

    #[tokio::test]
    async fn without_threads_work_fails_waits_or_runs_on_the_caller() {
        let (caller, current) = (thread::current().id(), || thread::current().id());
        exhaustion::set(true);
        assert!(shortage::is_shortage(&try_spawn(current).unwrap_err()));
        assert_eq!(spawn_or_run(current).await, caller);
        let mut waiting = pin!(run(current));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        exhaustion::set(false);
        assert_ne!(waiting.await, caller);
    }

    #[tokio::test]
    async fn an_idle_thread_is_reused() {
        let first = run(|| thread::current().id()).await;
        exhaustion::set(true);
        assert_eq!(run(|| thread::current().id()).await, first);
    }
}
