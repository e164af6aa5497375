//! Watches the numbers in `track_file` files with inotify.
//!
//! The parent directories are watched, so that a file that is renamed into place or created later is seen.
//! Files that inotify cannot cover are polled each second: those on network or pseudo file systems, and
//! symlinks into another directory. A dead file server blocks any access forever, so each path is first
//! accessed from a helper thread.

use std::collections::{HashMap, VecDeque};
use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, InotifyEvent, WatchDescriptor};
use nix::sys::statfs::{
    AFS_SUPER_MAGIC, CGROUP2_SUPER_MAGIC, CODA_SUPER_MAGIC, DEBUGFS_MAGIC, FUSE_SUPER_MAGIC, FsType,
    NFS_SUPER_MAGIC, OCFS2_SUPER_MAGIC, PROC_SUPER_MAGIC, SMB_SUPER_MAGIC, SYSFS_MAGIC, statfs,
};
use tokio::task::JoinSet;
use tracing::{info, warn};
use vrrpd_host::resources::{blocking, shortage};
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
    inotify: Option<Watched<Inotify>>,
    directories: Vec<Directory>,
    files: Vec<WatchedFile>,
    updates: VecDeque<FileUpdate>,
    /// When to next poll files and retry unwatched directories.
    next_try: Instant,
    /// The polls in progress on helper threads, with the index of each file.
    polls: JoinSet<(usize, Reading)>,
}

/// The result of reading a tracked file.
#[derive(Debug)]
struct Reading {
    needs_polling: bool,
    /// The contents of a tracked file; `None` if it could not be opened for lack of resources.
    text: Option<Vec<u8>>,
}

#[derive(Debug)]
struct Directory {
    path: PathBuf,
    watch: Option<WatchDescriptor>,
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
    is_being_polled: bool,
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
        };
        for file in files {
            watch.add(&file.path);
        }
        let responsive = watch.responsive_directories();
        for directory in &responsive {
            watch.watch_directory(*directory);
        }
        for file in 0..watch.files.len() {
            if responsive.contains(&watch.files[file].directory) {
                watch.read(file);
            }
        }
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
            let is_due = self.files.iter().any(|tracked| self.should_poll(tracked));
            tokio::select! {
                Some(Ok((file, reading))) = self.polls.join_next() => self.finish_poll(file, reading),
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
                self.directories.push(Directory { path: parent.to_owned(), watch: None });
                self.directories.len() - 1
            });
        let (path, name) = (path.to_owned(), name.to_owned());
        self.files.push(WatchedFile { path, directory, name, ..WatchedFile::default() });
    }

    /// The indices of the directories whose tracked files, including symlink targets, can be read within the
    /// timeout.
    fn responsive_directories(&self) -> Vec<usize> {
        let (sender, receiver) = mpsc::channel();
        for directory in 0..self.directories.len() {
            let files = self.files.iter().filter(|tracked| tracked.directory == directory);
            let (paths, sender) =
                (files.map(|tracked| tracked.path.clone()).collect::<Vec<_>>(), sender.clone());
            blocking::spawn_or_run(move || {
                for path in &paths {
                    drop(read_file(path));
                }
                // The receiver is gone if the timeout has passed.
                let _ = sender.send(directory);
            });
        }
        drop(sender);
        let until = std::time::Instant::now() + RESPONSE_TIMEOUT;
        let next = || receiver.recv_timeout(until.saturating_duration_since(std::time::Instant::now())).ok();
        let responsive: Vec<usize> = std::iter::from_fn(next).collect();
        for directory in (0..self.directories.len()).filter(|directory| !responsive.contains(directory)) {
            let path = self.directories[directory].path.display();
            warn!(
                "directory {path} does not respond; its tracked files take effect as soon as they can be read"
            );
        }
        responsive
    }

    /// Adds an inotify watch on a directory. The caller must have just accessed it successfully, since this
    /// blocks on a dead file server.
    fn watch_directory(&mut self, directory: usize) {
        let Some(inotify) = &self.inotify else { return };
        let flags = AddWatchFlags::IN_CLOSE_WRITE
            | AddWatchFlags::IN_CREATE
            | AddWatchFlags::IN_DELETE
            | AddWatchFlags::IN_MOVE
            | AddWatchFlags::IN_DELETE_SELF
            | AddWatchFlags::IN_MOVE_SELF
            | AddWatchFlags::IN_ONLYDIR;
        let directory = &mut self.directories[directory];
        if directory.watch.is_none() {
            directory.watch = inotify.get().add_watch(&directory.path, flags).ok();
        }
    }

    /// Whether a file must be polled, because inotify does not cover it or its directory is not watched.
    fn should_poll(&self, tracked: &WatchedFile) -> bool {
        !tracked.is_being_polled
            && (tracked.needs_polling || self.directories[tracked.directory].watch.is_none())
    }

    fn start_polls(&mut self) {
        for file in 0..self.files.len() {
            if self.should_poll(&self.files[file]) {
                self.files[file].is_being_polled = true;
                let path = self.files[file].path.clone();
                self.polls.spawn(blocking::run(move || (file, read_file(&path))));
            }
        }
        self.next_try = now() + POLL_INTERVAL;
    }

    fn finish_poll(&mut self, file: usize, reading: Reading) {
        self.files[file].is_being_polled = false;
        if reading.needs_polling {
            self.apply_reading(file, reading);
        } else {
            // inotify covers the file from now on, but it may have changed since the poll.
            self.watch_directory(self.files[file].directory);
            self.read(file);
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
            return self.read_where(|_| true);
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
            return self.read_where(|tracked| tracked.directory == directory);
        }
        // A symlink may point into the same directory, as with a configuration volume in a container.
        let is_affected = |tracked: &WatchedFile| {
            Some(&tracked.name) == name.as_ref() || path_of(&tracked.path).is_symlink()
        };
        self.read_where(|tracked| tracked.directory == directory && is_affected(tracked));
    }

    /// Reads the tracked files that satisfy `is_affected`. Files that need polling are scheduled for a helper
    /// thread instead.
    fn read_where(&mut self, is_affected: impl Fn(&WatchedFile) -> bool) {
        for file in 0..self.files.len() {
            match &self.files[file] {
                tracked if !is_affected(tracked) => {}
                tracked if tracked.needs_polling => self.next_try = now(),
                _ => self.read(file),
            }
        }
    }

    fn read(&mut self, file: usize) {
        let reading = read_file(&self.files[file].path);
        self.apply_reading(file, reading);
    }

    /// Records the result of reading a tracked file. A missing or unreadable file counts as 0. A number
    /// beyond 32 bits or a resource shortage leaves the value unchanged.
    fn apply_reading(&mut self, file: usize, Reading { needs_polling, text }: Reading) {
        let tracked = &mut self.files[file];
        tracked.needs_polling = needs_polling;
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
    match OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path_of(path)) {
        Err(error) if shortage::is_shortage(&error) => {
            shortage::report(format_args!("Cannot read tracked file {path}, keeping its last value"), &error);
            // Poll the file, because no inotify event announces the end of the shortage.
            Reading { needs_polling: true, text: None }
        }
        opened => Reading {
            needs_polling: needs_polling(&path_of(path)),
            text: Some(opened.and_then(content).unwrap_or_default()),
        },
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

fn open() -> Option<Watched<Inotify>> {
    let opened = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK).map_err(io::Error::from);
    let warn = |error: &_| warn!("inotify is unavailable, so tracked files are polled every second: {error}");
    opened.and_then(Watched::new).inspect_err(warn).ok()
}

/// Reads the start of a file that was opened with `O_NONBLOCK`, so that a FIFO cannot block.
fn content(file: File) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    file.take(MAX_BYTES).read_to_end(&mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests;
