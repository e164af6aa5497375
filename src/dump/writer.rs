//! The thread on which dumps are made and written: a disk may take its time, and the caller has none.

use std::borrow::Cow;
use std::mem;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use tracing::warn;
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::units::any_bytes::{bytes_of, readable};

use super::file::replace;
use super::place::default_folder;
use super::{DumpFile, Subject, text};

/// Writes dumps, one after the other. The thread lives as long as there is something to write.
#[derive(Clone, Default)]
pub struct DumpWriter(Arc<Shared>);

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    /// Told when the thread ends.
    idle: Condvar,
}

#[derive(Default)]
struct Queue {
    /// At most one for each file: of two that wait the later one counts.
    waiting: Vec<(DumpFile, Subject)>,
    runs: bool,
}

impl DumpWriter {
    /// Has `file` written as `subject` has it, soon. What goes wrong is logged.
    pub fn write(&self, file: DumpFile, subject: impl Into<Subject>) {
        let mut queue = self.0.queue();
        queue.waiting.retain(|(other, _)| *other != file);
        queue.waiting.push((file, subject.into()));
        if mem::replace(&mut queue.runs, true) {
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

    /// Waits until everything is written, but no longer than `patience`.
    pub fn finish(&self, patience: Duration) {
        let queue = self.0.queue();
        // Nobody could do anything about a poisoned lock or a slow disk.
        drop(self.0.idle.wait_timeout_while(queue, patience, |queue| queue.runs));
    }
}

impl Shared {
    /// A panic while it was held left a list that is whole.
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn work(&self) {
        while let Some((file, subject)) = self.next() {
            write(file, &subject);
        }
    }

    fn next(&self) -> Option<(DumpFile, Subject)> {
        let mut queue = self.queue();
        if queue.waiting.is_empty() {
            queue.runs = false;
            self.idle.notify_all();
            return None;
        }
        Some(queue.waiting.remove(0))
    }
}

fn write(file: DumpFile, subject: &Subject) {
    let Some(text) = text(file, subject) else { return };
    // JSON is UTF-8 whatever a configuration is.
    let bytes = match file {
        DumpFile::Json => Cow::Owned(readable(&text).into_owned().into_bytes()),
        DumpFile::ParentData | DumpFile::Data | DumpFile::CheckData | DumpFile::BfdData | DumpFile::Stats => {
            bytes_of(&text)
        }
    };
    for path in file.paths(&default_folder(), &subject.snapshot.model.global) {
        if let Err(error) = replace(&path, &bytes) {
            warn!("Can't write dump file {}: {error}; what was there stays", path.display());
        }
    }
}
