//! Renders and writes dumps on a separate thread, so that a slow disk cannot delay the caller.

use std::borrow::Cow;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{mem, thread};

use tracing::warn;
use vrrpd_host::AtomicFile;
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::units::any_bytes::{bytes_of, readable};

use super::paths::{default_directory, existing_directory};
use super::source::render;
use super::{DumpFile, DumpSource};

/// Writes dumps one at a time. Its thread exists only while dumps are queued.
#[derive(Clone, Default)]
pub struct DumpWriter(Arc<Shared>);

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    /// Notified when the thread that writes the dumps exits.
    idle: Condvar,
}

#[derive(Default)]
struct Queue {
    /// The queued dumps, at most one for each file. A newer request replaces an older one.
    waiting: Vec<(DumpFile, DumpSource)>,
    is_running: bool,
}

impl DumpWriter {
    /// Queues a dump of `source` to `file`. Write errors are logged.
    pub fn write(&self, file: DumpFile, source: impl Into<DumpSource>) {
        let mut queue = self.0.queue();
        queue.waiting.retain(|(other, _)| *other != file);
        queue.waiting.push((file, source.into()));
        if mem::replace(&mut queue.is_running, true) {
            return;
        }
        drop(queue);
        let builder = thread::Builder::new().name("dump".to_owned());
        if let Err((shared, error)) =
            blocking::spawn_dedicated(builder, self.0.clone(), |shared| shared.work())
        {
            shortage::report("Cannot create a thread, writing the dump directly", &error);
            shared.work();
        }
    }

    /// Waits until all queued state dumps are written to their files, for at most `timeout`.
    pub fn finish(&self, timeout: Duration) {
        let queue = self.0.queue();
        // The caller can do nothing about a poisoned lock or a timeout.
        drop(self.0.idle.wait_timeout_while(queue, timeout, |queue| queue.is_running));
    }
}

impl Shared {
    /// Locks the queue. Poisoning is ignored, because no panic can leave the queue inconsistent.
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn work(&self) {
        while let Some((file, source)) = self.next() {
            write(file, &source);
        }
    }

    fn next(&self) -> Option<(DumpFile, DumpSource)> {
        let mut queue = self.queue();
        if queue.waiting.is_empty() {
            queue.is_running = false;
            self.idle.notify_all();
            return None;
        }
        Some(queue.waiting.remove(0))
    }
}

fn write(file: DumpFile, source: &DumpSource) {
    let Some(text) = render(file, source) else { return };
    // JSON must be valid UTF-8, even if the configuration is not.
    let bytes = match file {
        DumpFile::Json => Cow::Owned(readable(&text).into_owned().into_bytes()),
        _ => bytes_of(&text),
    };
    let directory = existing_directory(default_directory());
    for path in file.paths(&directory, &source.snapshot.model.global) {
        if let Err(error) = AtomicFile::publish(&path, &bytes) {
            warn!("Can't write dump file {}: {error}; what was there stays", path.display());
        }
    }
}
