//! Watches the numbers in `track_file` files with inotify.
//!
//! The parent directories are watched, so that a file that is renamed into place or created later is seen.
//! Files that inotify cannot cover are polled each second: those on network or pseudo file systems, and
//! symlinks into another directory. A hung disk or a dead file server blocks any access, so paths are accessed only
//! from helper threads, and a file keeps its last value meanwhile.

use std::collections::{HashMap, VecDeque};
use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use nix::errno::Errno;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, InotifyEvent, WatchDescriptor};
use nix::sys::statfs::{
    AFS_SUPER_MAGIC, CGROUP2_SUPER_MAGIC, CODA_SUPER_MAGIC, DEBUGFS_MAGIC, FUSE_SUPER_MAGIC, FsType,
    NFS_SUPER_MAGIC, OCFS2_SUPER_MAGIC, PROC_SUPER_MAGIC, SMB_SUPER_MAGIC, SYSFS_MAGIC, statfs,
};
use tokio::task::JoinSet;
use tracing::{info, warn};
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::TrackFile;
use vrrpd_model::units::Instant;
use vrrpd_model::units::any_bytes::path_of;
use vrrpd_proto::track::number_in_file;

use super::sys::Watched;
use super::{now, or_pending, sleep_until};

/// Maximum number of bytes read from a tracked file, as in keepalived.
const MAX_BYTES: u64 = 127;
/// Interval for polling files, and for retrying a directory that is missing or cannot be watched.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait for the file system when all tracked files are read or initialized at once. The value of
/// a slower file is reported once it has been read.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A new value of a tracked file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileUpdate {
    /// The path of the tracked file, as configured.
    pub path: String,
    /// The number that the tracked file contains; 0 if the file does not exist.
    pub value: i32,
}

/// Watches tracked files and reports changes of their values.
pub struct FileWatch {
    /// The inotify instance that watches tracked files. `None` if inotify is unavailable; then every file is polled.
    inotify: Option<Watched<Arc<Inotify>>>,
    directories: Vec<Directory>,
    files: Vec<WatchedFile>,
    updates: VecDeque<FileUpdate>,
    /// When to next poll files and retry unwatched directories.
    next_try: Instant,
    /// The polls in progress on helper threads, with the index of each file.
    polls: JoinSet<(usize, Reading)>,
    /// The reads in progress of files that inotify covers, at most one for each directory.
    reads: FuturesUnordered<Task<DirectoryReading>>,
}

/// The result of reading a tracked file.
#[derive(Debug)]
struct Reading {
    needs_polling: bool,
    is_symlink: bool,
    /// The contents of a tracked file; `None` if it could not be opened for lack of resources.
    text: Option<Vec<u8>>,
}

/// A helper thread's job: to watch a directory, and then to read some of its tracked files in order.
struct DirectoryJob {
    inotify: Option<Arc<Inotify>>,
    directory: usize,
    path: PathBuf,
    /// The index and the path of each file.
    files: Vec<(usize, String)>,
}

/// The result of a [`DirectoryJob`].
struct DirectoryReading {
    directory: usize,
    watch: Option<WatchDescriptor>,
    /// The index and the contents of each file.
    files: Vec<(usize, Reading)>,
}

impl DirectoryJob {
    fn run(self) -> DirectoryReading {
        let flags = AddWatchFlags::IN_CLOSE_WRITE
            | AddWatchFlags::IN_CREATE
            | AddWatchFlags::IN_DELETE
            | AddWatchFlags::IN_MOVE
            | AddWatchFlags::IN_DELETE_SELF
            | AddWatchFlags::IN_MOVE_SELF
            | AddWatchFlags::IN_ONLYDIR;
        // For a directory that is already watched, this returns the same descriptor.
        let watch = self.inotify.and_then(|inotify| inotify.add_watch(&self.path, flags).ok());
        let files = self.files.iter().map(|(file, path)| (*file, read_file(path))).collect();
        DirectoryReading { directory: self.directory, watch, files }
    }
}

#[derive(Debug, Default)]
struct Directory {
    path: PathBuf,
    watch: Option<WatchDescriptor>,
    /// The indices of the tracked files that must be read again, in the order of their changes.
    changed: Vec<usize>,
    is_being_read: bool,
}

/// A tracked file and its last reported value.
#[derive(Debug, Default)]
struct WatchedFile {
    path: String,
    /// Index of the parent directory in `FileWatch::directories`.
    directory: usize,
    name: OsString,
    /// The number in the tracked file; `None` until the file has been read once.
    value: Option<i32>,
    /// The tracked file may change without an inotify event.
    needs_polling: bool,
    is_symlink: bool,
    /// A helper thread is reading the tracked file. A second read could return its result first.
    is_being_read: bool,
    /// The invalid contents of the tracked file that were logged last, to avoid repeating the warning.
    invalid: Option<Vec<u8>>,
}

impl FileWatch {
    /// Starts watching the tracked files, then reads them. Returns the values of those that can be read now.
    /// Must be called within a tokio runtime.
    pub fn start(files: &[TrackFile]) -> (Self, Vec<FileUpdate>) {
        let mut watch = Self {
            inotify: if files.is_empty() { None } else { open() },
            directories: Vec::new(),
            files: Vec::new(),
            updates: VecDeque::new(),
            next_try: now() + POLL_INTERVAL,
            polls: JoinSet::new(),
            reads: FuturesUnordered::new(),
        };
        for file in files {
            watch.add(&file.path);
        }
        watch.read_all();
        // A value of 0 is reported too, since a previous watcher may have reported another.
        let update =
            |tracked: &WatchedFile| Some(FileUpdate { path: tracked.path.clone(), value: tracked.value? });
        let all = watch.files.iter().filter_map(update).collect();
        watch.updates.clear();
        (watch, all)
    }

    /// Waits until the value of a tracked file changes. Cancel-safe.
    pub async fn next(&mut self) -> FileUpdate {
        loop {
            if let Some(update) = self.updates.pop_front() {
                return update;
            }
            self.start_reads();
            let is_due = self.files.iter().any(|tracked| self.should_poll(tracked));
            tokio::select! {
                Some(Ok((file, reading))) = self.polls.join_next() => self.finish_poll(file, reading),
                Some(reading) = self.reads.next() => self.finish_read(reading),
                () = sleep_until(self.next_try), if is_due => self.start_polls(),
                // The read reports any error again.
                _ = or_pending(self.inotify.as_ref().map(Watched::readable)) => self.read_events(),
            }
        }
    }

    /// Replaces this watch with the result of [`Self::start`] for a reloaded configuration. Returns the values of the
    /// files that were not watched before; [`Self::next`] reports every change of the others.
    pub fn replace(&mut self, (mut next, mut values): (Self, Vec<FileUpdate>)) -> Vec<FileUpdate> {
        let previous: HashMap<&str, _> =
            self.files.iter().map(|tracked| (&*tracked.path, tracked.value)).collect();
        for tracked in &mut next.files {
            if let Some(&value) = previous.get(&*tracked.path)
                && value != tracked.value
            {
                // Either value may be the newer one, so the file is read again.
                tracked.value = value;
                tracked.needs_polling = true;
                next.next_try = now();
            }
        }
        values.retain(|update| !previous.contains_key(&*update.path));
        let is_watched = |update: &FileUpdate| next.files.iter().any(|tracked| tracked.path == update.path);
        next.updates = self.updates.drain(..).filter(is_watched).collect();
        *self = next;
        values
    }

    fn add(&mut self, path: &str) {
        let whole = path_of(path);
        let parent = directory_of(&whole);
        let Some(name) = whole.file_name() else { return };
        let directory =
            self.directories.iter().position(|directory| directory.path == parent).unwrap_or_else(|| {
                self.directories.push(Directory { path: parent.to_owned(), ..Directory::default() });
                self.directories.len() - 1
            });
        let (path, name) = (path.to_owned(), name.to_owned());
        self.files.push(WatchedFile { path, directory, name, ..WatchedFile::default() });
    }

    /// Watches all directories and reads their files, except those that do not respond within the timeout.
    fn read_all(&mut self) {
        let (sender, receiver) = mpsc::channel();
        for directory in 0..self.directories.len() {
            let files = (0..self.files.len()).filter(|file| self.files[*file].directory == directory);
            let (job, sender) = (self.job(directory, files), sender.clone());
            // The receiver is gone if the timeout has passed.
            blocking::spawn_or_run(move || drop(sender.send(job.run())));
        }
        drop(sender);

        let deadline = now() + RESPONSE_TIMEOUT;
        let mut unresponsive: Vec<usize> = (0..self.directories.len()).collect();
        while let Ok(reading) = receiver.recv_timeout(deadline.since(now())) {
            unresponsive.retain(|directory| *directory != reading.directory);
            self.directories[reading.directory].watch = reading.watch;
            for (file, contents) in reading.files {
                self.apply_reading(file, contents);
            }
        }

        for directory in unresponsive {
            let path = self.directories[directory].path.display();
            warn!(
                "directory {path} does not respond; its tracked files take effect as soon as they can be read"
            );
        }
    }

    fn job(&self, directory: usize, files: impl IntoIterator<Item = usize>) -> DirectoryJob {
        DirectoryJob {
            inotify: self.inotify.as_ref().map(|inotify| Arc::clone(inotify.get())),
            directory,
            path: self.directories[directory].path.clone(),
            files: files.into_iter().map(|file| (file, self.files[file].path.clone())).collect(),
        }
    }

    /// Starts reading the changed files. Each directory has its own job, so a hung disk delays no file on another one.
    fn start_reads(&mut self) {
        for directory in 0..self.directories.len() {
            if self.directories[directory].is_being_read {
                continue;
            }

            let mut batch = Vec::new();
            for file in std::mem::take(&mut self.directories[directory].changed) {
                if self.files[file].is_being_read {
                    self.directories[directory].changed.push(file);
                } else if self.files[file].needs_polling {
                    self.start_poll(file);
                } else {
                    self.files[file].is_being_read = true;
                    batch.push(file);
                }
            }

            if !batch.is_empty() {
                self.directories[directory].is_being_read = true;
                let job = self.job(directory, batch);
                // An operator must be able to move the VIPs while no thread can be created.
                self.reads.push(blocking::spawn_or_run(move || job.run()));
            }
        }
    }

    fn finish_read(&mut self, DirectoryReading { directory, watch, files }: DirectoryReading) {
        self.directories[directory].is_being_read = false;
        for (file, reading) in files {
            self.apply_reading(file, reading);
        }

        // The last events of a removed directory must be handled while its descriptor is still known.
        self.read_events();
        let watch = watch.filter(|_| self.inotify.is_some());
        if self.directories[directory].watch != watch {
            // The events of the new descriptor have been ignored until now.
            self.directories[directory].watch = watch;
            self.mark_changed(|tracked| tracked.directory == directory);
        }
    }

    /// Whether a file must be polled, because inotify does not cover it or its directory is not watched.
    fn should_poll(&self, tracked: &WatchedFile) -> bool {
        !tracked.is_being_read
            && (tracked.needs_polling || self.directories[tracked.directory].watch.is_none())
    }

    fn start_polls(&mut self) {
        for file in 0..self.files.len() {
            if self.should_poll(&self.files[file]) {
                self.start_poll(file);
            }
        }
        self.next_try = now() + POLL_INTERVAL;
    }

    fn start_poll(&mut self, file: usize) {
        self.files[file].is_being_read = true;
        let path = self.files[file].path.clone();
        self.polls.spawn(blocking::run(move || (file, read_file(&path))));
    }

    fn finish_poll(&mut self, file: usize, reading: Reading) {
        self.apply_reading(file, reading);
        let tracked = &self.files[file];
        if !tracked.needs_polling && self.directories[tracked.directory].watch.is_none() {
            // The read also tries to watch the directory.
            self.queue_read(file);
        }
    }

    fn read_events(&mut self) {
        loop {
            let Some(inotify) = &self.inotify else { return };
            match inotify.get().read_events() {
                Ok(events) => events.into_iter().for_each(|event| self.handle_event(event)),
                Err(Errno::EINTR) => {}
                Err(Errno::EAGAIN) => return inotify.drained(),
                Err(error) => {
                    warn!("inotify failed, so tracked files are now polled every second: {error}");
                    self.inotify = None;
                    for directory in &mut self.directories {
                        directory.watch = None;
                    }
                    return;
                }
            }
        }
    }

    fn handle_event(&mut self, event: InotifyEvent) {
        if event.mask.contains(AddWatchFlags::IN_Q_OVERFLOW) {
            return self.mark_changed(|_| true);
        }
        // Several paths to one directory, such as /run and /var/run, share a watch descriptor.
        for directory in 0..self.directories.len() {
            if self.directories[directory].watch == Some(event.wd) {
                self.handle_event_in(directory, &event);
            }
        }
    }

    fn handle_event_in(&mut self, directory: usize, InotifyEvent { wd, mask, name, .. }: &InotifyEvent) {
        let gone = AddWatchFlags::IN_IGNORED | AddWatchFlags::IN_DELETE_SELF | AddWatchFlags::IN_MOVE_SELF;
        if mask.intersects(gone) {
            warn!(
                "directory {} of a tracked file has disappeared; checking for it every second",
                self.directories[directory].path.display()
            );
            self.directories[directory].watch = None;
            if let Some(inotify) = &self.inotify {
                // A directory that was only renamed would keep producing events.
                let _gone_already = inotify.get().rm_watch(*wd);
            }
            return self.mark_changed(|tracked| tracked.directory == directory);
        }
        // A symlink may point into the same directory, as with a configuration volume in a container.
        let is_affected = |tracked: &WatchedFile| Some(&tracked.name) == name.as_ref() || tracked.is_symlink;
        self.mark_changed(|tracked| tracked.directory == directory && is_affected(tracked));
    }

    /// Queues a read of each tracked file that satisfies `is_affected`.
    fn mark_changed(&mut self, is_affected: impl Fn(&WatchedFile) -> bool) {
        for file in 0..self.files.len() {
            if is_affected(&self.files[file]) {
                self.queue_read(file);
            }
        }
    }

    fn queue_read(&mut self, file: usize) {
        let changed = &mut self.directories[self.files[file].directory].changed;
        if !changed.contains(&file) {
            changed.push(file);
        }
    }

    /// Records the result of reading a tracked file. A missing or unreadable file counts as 0. A number
    /// beyond 32 bits or a resource shortage leaves the value unchanged.
    fn apply_reading(&mut self, file: usize, Reading { needs_polling, is_symlink, text }: Reading) {
        if is_symlink && !self.files[file].is_symlink {
            // The events of its target have been ignored until now.
            self.queue_read(file);
        }

        let tracked = &mut self.files[file];
        tracked.is_being_read = false;
        tracked.needs_polling = needs_polling;
        tracked.is_symlink = is_symlink;
        let Some(text) = text else { return };
        let number = number_in_file(&text);
        let logged = std::mem::replace(&mut tracked.invalid, number.is_none().then(|| text.clone()));
        match number {
            Some(value) if tracked.value != Some(value) => {
                tracked.value = Some(value);
                self.updates.push_back(FileUpdate { path: tracked.path.clone(), value });
            }
            Some(_) => {}
            None if logged.as_ref() == Some(&text) => {}
            None => warn!(
                "Invalid number {} read from {} - ignoring",
                String::from_utf8_lossy(&text).trim(),
                tracked.path
            ),
        }
    }
}

/// Writes the initial value (`init_file`) to each tracked file that is missing or has `overwrite` set. A write that
/// takes too long continues in the background.
pub fn write_initial_contents(files: &[TrackFile]) {
    let (sender, finished) = mpsc::channel::<()>();
    for file in files.iter().filter(|file| file.initial.is_some()) {
        let write = |(file, _done): (TrackFile, mpsc::Sender<()>)| write_initial_content(&file);
        let job = (file.clone(), sender.clone());
        if let Err((job, _)) = blocking::spawn_dedicated(thread::Builder::new(), job, write) {
            write(job);
        }
    }
    drop(sender);
    if finished.recv_timeout(RESPONSE_TIMEOUT) == Err(mpsc::RecvTimeoutError::Timeout) {
        warn!("timed out writing the initial value of a tracked file; continuing without it");
    }
}

fn write_initial_content(file: &TrackFile) {
    let Some(initial) = file.initial else { return };
    let mut options = OpenOptions::new();
    options.write(true).mode(0o600).custom_flags(libc::O_NONBLOCK);
    if initial.overwrite {
        options.create(true).truncate(true);
    } else {
        options.create_new(true);
    }
    let written = options.open(path_of(&file.path)).and_then(|mut open| writeln!(open, "{}", initial.value));
    match written {
        Ok(()) => info!("initialized tracked file {} with {}", file.path, initial.value),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => warn!("cannot initialize tracked file {}: {error}", file.path),
    }
}

fn read_file(path: &str) -> Reading {
    let is_symlink = path_of(path).is_symlink();
    match OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path_of(path)) {
        Err(error) if shortage::is_shortage(&error) => {
            shortage::report(format_args!("Cannot read tracked file {path}, keeping its last value"), &error);
            // Poll the file, because no inotify event announces the end of the shortage.
            Reading { needs_polling: true, is_symlink, text: None }
        }
        opened => {
            // The file is read at once, because its next writer may truncate it.
            let text = Some(opened.and_then(content).unwrap_or_default());
            Reading { needs_polling: needs_polling(&path_of(path)), is_symlink, text }
        }
    }
}

/// Whether a file may change or reappear without an inotify event on its directory.
fn needs_polling(path: &Path) -> bool {
    /// `statfs(2)` magic numbers that nix does not define: CIFS, SMB2, Ceph, 9P, GFS2.
    const OTHERS: [u32; 5] = [0xff53_4d42, 0xfe53_4d42, 0x00c3_6400, 0x0102_1997, 0x0116_1970];
    const WITHOUT_EVENTS: [FsType; 10] = [
        NFS_SUPER_MAGIC,
        SMB_SUPER_MAGIC,
        FUSE_SUPER_MAGIC,
        AFS_SUPER_MAGIC,
        CODA_SUPER_MAGIC,
        OCFS2_SUPER_MAGIC,
        PROC_SUPER_MAGIC,
        SYSFS_MAGIC,
        DEBUGFS_MAGIC,
        CGROUP2_SUPER_MAGIC,
    ];
    let lacks_events = |path: &Path| {
        let kind = statfs(path).map(|found| found.filesystem_type());
        // A file system on which `statfs` fails is not trusted to send events.
        kind.map_or(true, |kind| WITHOUT_EVENTS.contains(&kind) || OTHERS.contains(&(kind.0 as u32)))
    };
    let directory = match directory_of(path).canonicalize() {
        Ok(directory) => directory,
        Err(error) => return error.kind() != io::ErrorKind::NotFound,
    };
    match path.canonicalize() {
        Ok(real) => lacks_events(&real) || real.parent() != Some(&directory),
        Err(_) => lacks_events(&directory) || path.is_symlink(),
    }
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn open() -> Option<Watched<Arc<Inotify>>> {
    let opened = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK).map_err(io::Error::from);
    let warn = |error: &_| warn!("inotify is unavailable, so tracked files are polled every second: {error}");
    opened.map(Arc::new).and_then(Watched::new).inspect_err(warn).ok()
}

/// Reads the start of a file that was opened with `O_NONBLOCK`, so that a FIFO cannot block.
fn content(file: File) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    file.take(MAX_BYTES).read_to_end(&mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests;
