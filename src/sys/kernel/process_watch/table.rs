//! Matches the processes in `/proc` against the `vrrp_track_process` blocks.

use std::collections::HashMap;
use std::fs;
use std::io;
use std::sync::Arc;

use vrrpd_host::resources::shortage;
use vrrpd_model::config::TrackProcess;
use vrrpd_proto::track::{matches_process, needs_command_line};

/// The number of running processes that match a `vrrp_track_process` block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessCount {
    pub block: Arc<TrackProcess>,
    pub count: u32,
}

/// The `vrrp_track_process` blocks with their counts, and the processes that match them.
#[derive(Debug)]
pub(super) struct Table {
    blocks: Vec<(Arc<TrackProcess>, u32)>,
    /// The indices of the matching `vrrp_track_process` blocks, by PID. Processes without a match have no
    /// entry.
    matches: HashMap<u32, Vec<usize>>,
    changed: Vec<ProcessCount>,
    /// A resource shortage has prevented reading `/proc`, so the next scan must report every process count.
    is_stale: bool,
}

impl Table {
    pub(super) fn new(blocks: &[TrackProcess]) -> Self {
        let blocks = blocks.iter().map(|block| (Arc::new(block.clone()), 0)).collect();
        Self { blocks, matches: HashMap::new(), changed: Vec::new(), is_stale: false }
    }

    /// The current process count of each `vrrp_track_process` block.
    pub(super) fn counts(&self) -> impl Iterator<Item = ProcessCount> {
        self.blocks.iter().map(|(of, count)| ProcessCount { block: of.clone(), count: *count })
    }

    /// The process counts that have changed since the caller last cleared this list.
    pub(super) fn changed(&mut self) -> &mut Vec<ProcessCount> {
        &mut self.changed
    }

    /// Whether the process counts may be outdated until the next successful [`Self::scan`].
    pub(super) fn is_stale(&self) -> bool {
        self.is_stale
    }

    /// Counts all processes again. A resource shortage leaves the counts unchanged.
    pub(super) fn scan(&mut self) {
        match self.try_scan() {
            Ok(()) if std::mem::take(&mut self.is_stale) => self.changed = self.counts().collect(),
            Ok(()) => {}
            Err(error) => self.mark_stale(&error),
        }
    }

    fn mark_stale(&mut self, error: &io::Error) {
        shortage::report("track_process: cannot read /proc, keeping the last counts", error);
        self.is_stale = true;
    }

    fn try_scan(&mut self) -> io::Result<()> {
        let Some(entries) = unless_gone(fs::read_dir("/proc"))? else { return Ok(()) };
        let mut wanted_by = HashMap::new();
        for entry in entries.flatten() {
            let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
            let blocks = self.matching_blocks(pid)?;
            if !blocks.is_empty() {
                wanted_by.insert(pid, blocks);
            }
        }
        self.matches = wanted_by;
        let mut counts = vec![0; self.blocks.len()];
        for block in self.matches.values().flatten() {
            counts[*block] += 1;
        }
        for (block, count) in counts.into_iter().enumerate() {
            self.set(block, count);
        }
        Ok(())
    }

    /// Matches one process against the `vrrp_track_process` blocks again, after an `exec` or a rename.
    pub(super) fn refresh(&mut self, pid: u32) {
        match self.matching_blocks(pid) {
            Ok(blocks) => self.put(pid, blocks),
            Err(error) => self.mark_stale(&error),
        }
    }

    /// Records a fork: the child matches the same `vrrp_track_process` blocks as its parent.
    pub(super) fn copy(&mut self, parent: u32, child: u32) {
        if let Some(blocks) = self.matches.get(&parent).cloned() {
            self.put(child, blocks);
        }
    }

    /// Records that a process has exited.
    pub(super) fn forget(&mut self, pid: u32) {
        self.put(pid, Vec::new());
    }

    fn put(&mut self, pid: u32, blocks: Vec<usize>) {
        let before = self.matches.remove(&pid).unwrap_or_default();
        for block in before.iter().filter(|block| !blocks.contains(block)) {
            self.set(*block, self.blocks[*block].1.saturating_sub(1));
        }
        for block in blocks.iter().filter(|block| !before.contains(block)) {
            self.set(*block, self.blocks[*block].1 + 1);
        }
        if !blocks.is_empty() {
            self.matches.insert(pid, blocks);
        }
    }

    fn set(&mut self, block: usize, count: u32) {
        let (of, current) = &mut self.blocks[block];
        if *current != count {
            *current = count;
            self.changed.push(ProcessCount { block: of.clone(), count });
        }
    }

    fn matching_blocks(&self, pid: u32) -> io::Result<Vec<usize>> {
        let stat = unless_gone(fs::read(format!("/proc/{pid}/stat")))?;
        let Some(name) = stat.as_deref().and_then(name_in) else { return Ok(Vec::new()) };
        let reads = self.blocks.iter().any(|(block, _)| needs_command_line(block));
        let line = if reads { unless_gone(fs::read(format!("/proc/{pid}/cmdline")))? } else { None };
        let line = line.unwrap_or_default();
        Ok((0..self.blocks.len()).filter(|at| matches_process(&self.blocks[*at].0, &name, &line)).collect())
    }
}

/// Turns an error from reading `/proc/PID` into `None`, since the process has exited or is hidden. Only a resource
/// shortage stays an error.
fn unless_gone<T>(read: io::Result<T>) -> io::Result<Option<T>> {
    match read {
        Err(error) if shortage::is_shortage(&error) => Err(error),
        read => Ok(read.ok()),
    }
}

/// The process name in the contents of `/proc/PID/stat`; `None` for a zombie.
fn name_in(stat: &[u8]) -> Option<Vec<u8>> {
    let (open, close) =
        (stat.iter().position(|byte| *byte == b'(')?, stat.iter().rposition(|byte| *byte == b')')?);
    let ended = matches!(stat.get(close + 2), Some(b'Z' | b'X'));
    (!ended).then(|| stat.get(open + 1..close).map(<[u8]>::to_vec)).flatten()
}
