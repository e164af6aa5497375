//! The workers' write ends of the notify FIFOs. Each line is one non-blocking write.

use std::io;
use std::time::Duration;

use tokio::net::unix::pipe::{OpenOptions, Sender};
use tokio::time::timeout;
use tracing::{info, warn};
use vrrpd_model::units::any_bytes::{bytes_of, path_of};

use super::pending::Pending;
use crate::kernel::or_pending;

/// The writers for all notify FIFOs of a configuration. Every line goes to each of them.
#[derive(Debug, Default)]
pub struct FifoWriters {
    writers: Vec<Writer>,
}

impl FifoWriters {
    /// Opens the notify FIFOs at `paths`, and logs and skips any that fail. Needs a tokio runtime, and may wait for the
    /// disk.
    pub fn open(paths: &[String]) -> Self {
        let mut writers = Vec::new();
        for path in paths {
            match Writer::open(path) {
                Ok(writer) => writers.push(writer),
                Err(error) => warn!("Unable to open notify fifo {path}: {error}"),
            }
        }
        Self { writers }
    }

    /// Continues with the FIFOs of a reloaded configuration, since a path may now be a different FIFO. A path that was
    /// open before keeps its queued lines.
    pub fn replace(&mut self, next: Self) {
        let mut before = std::mem::replace(self, next).writers;
        for writer in &mut self.writers {
            if let Some(index) = before.iter().position(|old| old.path == writer.path) {
                writer.pending = before.swap_remove(index).pending;
            }
        }
        self.flush();
    }

    /// Combines [`Self::open`] and [`Self::replace`], for a caller that may wait for the disk.
    pub fn reopen(&mut self, paths: &[String]) {
        self.replace(Self::open(paths));
    }

    /// Writes `line` to every FIFO, or queues it for those that are full.
    pub fn write(&mut self, line: &str) {
        for writer in &mut self.writers {
            writer.write(line);
        }
    }

    /// Like [`Self::write`], for the FIFO at `path` only.
    pub fn write_to(&mut self, path: &str, line: &str) {
        if let Some(writer) = self.writers.iter_mut().find(|writer| writer.path == path) {
            writer.write(line);
        }
    }

    /// Returns the path of each open FIFO and the number of its queued lines.
    pub fn backlogs(&self) -> impl Iterator<Item = (&str, usize)> {
        self.writers.iter().map(|writer| (&*writer.path, writer.pending.len()))
    }

    /// Writes as many queued lines to each notify FIFO as it accepts without blocking.
    pub fn flush(&mut self) {
        self.writers.iter_mut().for_each(Writer::flush);
    }

    pub fn has_pending(&self) -> bool {
        self.writers.iter().any(|writer| !writer.pending.is_empty())
    }

    /// Waits until a notify FIFO with queued lines becomes writable; forever if no lines are queued. The
    /// first line after [`Self::reopen`] is always queued.
    pub async fn writable(&self) {
        let waiting = self.writers.iter().filter(|writer| !writer.pending.is_empty());
        let mut writable = waiting.map(|writer| writer.pipe.writable());
        let (first, second) = (writable.next(), writable.next());
        // The next write reports any error.
        tokio::select! {
            _ = or_pending(first) => {}
            _ = or_pending(second) => {}
        }
    }

    /// Writes the lines queued for the notify FIFOs, waiting at most `limit`. Logs how many remain unwritten.
    pub async fn finish(&mut self, limit: Duration) {
        let read = async {
            while self.has_pending() {
                self.writable().await;
                self.flush();
            }
        };
        if timeout(limit, read).await.is_err() {
            for writer in self.writers.drain(..).filter(|writer| !writer.pending.is_empty()) {
                warn!("notify fifo {}: the last {} lines were not read", writer.path, writer.pending.len());
            }
        }
    }
}

#[derive(Debug)]
struct Writer {
    path: String,
    pipe: Sender,
    pending: Pending,
}

impl Writer {
    /// Maximum number of lines written to a notify FIFO in one flush, at about 1 µs each. The next flush continues.
    const BURST: usize = 256;

    /// Opens a notify FIFO in read-write mode, as keepalived does, so that opening succeeds while it has no reader.
    fn open(path: &str) -> io::Result<Self> {
        let pipe = OpenOptions::new().read_write(true).open_sender(path_of(path))?;
        Ok(Self { path: path.to_owned(), pipe, pending: Pending::default() })
    }

    fn write(&mut self, line: &str) {
        if self.pending.push(bytes_of(line).into_owned()) {
            warn!("notify fifo {} is not being read; dropping the oldest queued lines", self.path);
        }
        self.flush();
    }

    fn flush(&mut self) {
        for _ in 0..Self::BURST {
            let Some(bytes) = self.pending.first() else { break };
            match self.pipe.try_write(bytes) {
                Ok(count) => self.pending.wrote(count),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(error) => {
                    warn!("notify fifo {}: {error}; dropped one line", self.path);
                    let len = bytes.len();
                    self.pending.wrote(len);
                }
            }
        }
        if let Some(lost) = self.pending.take_lost() {
            info!("notify fifo {} is being read again; {lost} lines were dropped", self.path);
        }
    }
}

#[cfg(test)]
mod tests;
