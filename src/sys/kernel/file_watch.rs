//! Numbers in files (`track_file`), read again whenever somebody is done writing, moves, makes or deletes one.
//!
//! The folders are watched, not the files, so that a file which is renamed into place or does not exist yet is seen. Some
//! file systems take a watch and never tell: what others write to a network's, what the kernel shows as files. There, and
//! where a link leads to another folder, files are read each second. A file server may be dead, and whoever asks it waits
//! for ever: threads of their own ask first, and nobody else until they have an answer.

use std::collections::VecDeque;
use std::ffi::{OsStr, OsString};
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, WatchDescriptor};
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
use super::{now, rest_until};

/// Bytes read of a file, as keepalived does.
const MOST: u64 = 127;
/// How long to wait before a folder that is gone or cannot be watched is tried again.
const RETRY: Duration = Duration::from_secs(1);
/// Time to answer for whoever has the files when all of them are read. Later answers count when they come.
const PATIENCE: Duration = Duration::from_secs(1);

/// The number in a file is no longer what was told before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileFact {
    /// Path as configured.
    pub path: String,
    /// The number; 0 without a file.
    pub value: i32,
}

/// Follows the numbers in files.
pub struct FileWatch {
    /// Without it every file is read each second.
    inotify: Option<Watched<Inotify>>,
    folders: Vec<Folder>,
    files: Vec<Known>,
    facts: VecDeque<FileFact>,
    /// When folders that are not watched are tried next, and files read of whose changes nobody tells.
    next_try: Instant,
    /// Those files, each while it is being read.
    looks: JoinSet<(usize, Look)>,
}

/// What was found where a file is or should be.
#[derive(Debug)]
struct Look {
    is_untold: bool,
    /// `None` if the file could not be opened for lack of resources.
    text: Option<Vec<u8>>,
}

#[derive(Debug)]
struct Folder {
    path: PathBuf,
    watch: Option<WatchDescriptor>,
}

/// A file and what was told of it.
#[derive(Debug)]
struct Known {
    path: String,
    /// Place in the list of folders.
    folder: usize,
    name: OsString,
    /// `None` until somebody could read it.
    value: Option<i32>,
    /// Changes of it may come without a notice.
    is_untold: bool,
    /// It is being read beside the adverts.
    is_looked_at: bool,
    /// What was last said to be no number.
    invalid: Option<Vec<u8>>,
}

impl FileWatch {
    /// Watches, then reads all files; answers their numbers, but for those that cannot be read now. Needs the runtime that
    /// will wait for facts.
    pub fn start(files: &[TrackFile]) -> (Self, Vec<FileFact>) {
        let mut watch = Self {
            inotify: if files.is_empty() { None } else { open() },
            folders: Vec::new(),
            files: Vec::new(),
            facts: VecDeque::new(),
            next_try: now() + RETRY,
            looks: JoinSet::new(),
        };
        files.iter().for_each(|file| watch.add(&file.path));
        let answering = watch.answering_folders();
        answering.iter().for_each(|folder| watch.watch_folder(*folder));
        for file in 0..watch.files.len() {
            if answering.contains(&watch.files[file].folder) {
                watch.read(file);
            }
        }
        // A 0 is a fact too: an earlier watch may have told something else.
        let fact = |known: &Known| Some(FileFact { path: known.path.clone(), value: known.value? });
        let all = watch.files.iter().filter_map(fact).collect();
        watch.facts.clear();
        (watch, all)
    }

    /// Waits for the next fact. Cancel-safe.
    pub async fn next(&mut self) -> FileFact {
        loop {
            if let Some(fact) = self.facts.pop_front() {
                return fact;
            }
            let is_due = self.files.iter().any(|known| self.wants_a_look(known));
            tokio::select! {
                Some(Ok((file, look))) = self.looks.join_next() => self.looked(file, look),
                () = rest_until(self.next_try), if is_due => self.look(),
                () = readable(self.inotify.as_ref()) => self.take_notices(),
            }
        }
    }

    /// Whether it tells of this file.
    pub fn follows(&self, path: &str) -> bool {
        self.files.iter().any(|known| known.path == path)
    }

    fn add(&mut self, path: &str) {
        let whole = path_of(path);
        let parent = whole.parent().filter(|parent| !parent.as_os_str().is_empty());
        let parent = parent.unwrap_or(Path::new("."));
        let Some(name) = whole.file_name() else { return };
        let folder = self.folders.iter().position(|folder| folder.path == parent).unwrap_or_else(|| {
            self.folders.push(Folder { path: parent.to_owned(), watch: None });
            self.folders.len() - 1
        });
        self.files.push(Known {
            path: path.to_owned(),
            folder,
            name: name.to_owned(),
            value: None,
            is_untold: false,
            is_looked_at: false,
            invalid: None,
        });
    }

    /// The folders whose files can be read without waiting, links in them included.
    fn answering_folders(&self) -> Vec<usize> {
        let (teller, answers) = mpsc::channel();
        for folder in 0..self.folders.len() {
            let files = self.files.iter().filter(|known| known.folder == folder);
            let (paths, teller) = (files.map(|known| known.path.clone()).collect::<Vec<_>>(), teller.clone());
            blocking::spawn_or_run(move || {
                paths.iter().for_each(|path| drop(look_at(path)));
                // Nobody hears of one that answers too late.
                let _ = teller.send(folder);
            });
        }
        drop(teller);
        let until = std::time::Instant::now() + PATIENCE;
        let next = || answers.recv_timeout(until.saturating_duration_since(std::time::Instant::now())).ok();
        let answering: Vec<usize> = std::iter::from_fn(next).collect();
        for (_, silent) in self.folders.iter().enumerate().filter(|(folder, _)| !answering.contains(folder)) {
            warn!("{} gives no answer; its files count as soon as they can be read", silent.path.display());
        }
        answering
    }

    /// Only one that has just answered.
    fn watch_folder(&mut self, folder: usize) {
        let Some(inotify) = &self.inotify else { return };
        let flags = AddWatchFlags::IN_CLOSE_WRITE
            | AddWatchFlags::IN_CREATE
            | AddWatchFlags::IN_DELETE
            | AddWatchFlags::IN_MOVE
            | AddWatchFlags::IN_DELETE_SELF
            | AddWatchFlags::IN_MOVE_SELF
            | AddWatchFlags::IN_ONLYDIR;
        let folder = &mut self.folders[folder];
        if folder.watch.is_none() {
            folder.watch = inotify.get().add_watch(&folder.path, flags).ok();
        }
    }

    /// Its changes may come without a word, or its folder may be back.
    fn wants_a_look(&self, known: &Known) -> bool {
        !known.is_looked_at && (known.is_untold || self.folders[known.folder].watch.is_none())
    }

    fn look(&mut self) {
        for file in 0..self.files.len() {
            if self.wants_a_look(&self.files[file]) {
                self.files[file].is_looked_at = true;
                let path = self.files[file].path.clone();
                self.looks.spawn(blocking::run(move || (file, look_at(&path))));
            }
        }
        self.next_try = now() + RETRY;
    }

    fn looked(&mut self, file: usize, look: Look) {
        self.files[file].is_looked_at = false;
        if look.is_untold {
            self.take_look(file, look);
        } else {
            // From now on it is told of, and may have changed since the look.
            self.watch_folder(self.files[file].folder);
            self.read(file);
        }
    }

    fn take_notices(&mut self) {
        loop {
            let Some(inotify) = &self.inotify else { return };
            match inotify.get().read_events() {
                Ok(events) => {
                    events.iter().for_each(|event| self.take(event.wd, event.mask, event.name.as_deref()))
                }
                Err(Errno::EINTR) => {}
                Err(Errno::EAGAIN) => return inotify.drained(),
                Err(error) => {
                    warn!("tracked files are read each second from now on: {error}");
                    self.inotify = None;
                    self.folders.iter_mut().for_each(|folder| folder.watch = None);
                    return;
                }
            }
        }
    }

    fn take(&mut self, watch: WatchDescriptor, mask: AddWatchFlags, name: Option<&OsStr>) {
        if mask.contains(AddWatchFlags::IN_Q_OVERFLOW) {
            return self.read_where(|_| true);
        }
        let Some(folder) = self.folders.iter().position(|folder| folder.watch == Some(watch)) else { return };
        let gone = AddWatchFlags::IN_IGNORED | AddWatchFlags::IN_DELETE_SELF | AddWatchFlags::IN_MOVE_SELF;
        if mask.intersects(gone) {
            warn!("{} is gone; looking for it each second", self.folders[folder].path.display());
            self.folders[folder].watch = None;
            if let Some(inotify) = &self.inotify {
                // One that was only moved away would go on telling.
                let _gone_already = inotify.get().rm_watch(watch);
            }
            return self.read_where(|known| known.folder == folder);
        }
        // What a link leads to may be in the same folder, as where a container's configuration is mounted.
        let concerned = |known: &Known| Some(&*known.name) == name || path_of(&known.path).is_symlink();
        self.read_where(|known| known.folder == folder && concerned(known));
    }

    /// Those of whose changes nobody tells have their turn at once, but not here.
    fn read_where(&mut self, concerned: impl Fn(&Known) -> bool) {
        for file in 0..self.files.len() {
            match &self.files[file] {
                known if !concerned(known) => {}
                known if known.is_untold => self.next_try = now(),
                _ => self.read(file),
            }
        }
    }

    fn read(&mut self, file: usize) {
        let look = look_at(&self.files[file].path);
        self.take_look(file, look);
    }

    /// A missing or unreadable file counts as 0. A number beyond 32 bits or a resource shortage leaves the value unchanged.
    fn take_look(&mut self, file: usize, Look { is_untold, text }: Look) {
        let known = &mut self.files[file];
        known.is_untold = is_untold;
        let Some(text) = text else { return };
        let number = number_in_file(&text);
        let said = std::mem::replace(&mut known.invalid, number.is_none().then(|| text.clone()));
        match number {
            Some(value) if known.value != Some(value) => {
                known.value = Some(value);
                self.facts.push_back(FileFact { path: known.path.clone(), value });
            }
            Some(_) => {}
            None if said.as_ref() == Some(&text) => {}
            None => warn!(
                "Invalid number {} read from {} - ignoring",
                String::from_utf8_lossy(&text).trim(),
                known.path
            ),
        }
    }
}

/// Writes the files that `init_file` asks for: those that are missing, and others only if they may be overwritten. One that
/// is still being written after a moment is left to itself.
pub fn write_initial_contents(files: &[TrackFile]) {
    let (teller, ends) = mpsc::channel::<()>();
    for file in files.iter().filter(|file| file.initial.is_some()) {
        let write = |(file, _done): (TrackFile, mpsc::Sender<()>)| write_initial_content(&file);
        let job = (file.clone(), teller.clone());
        if let Err((job, _)) = blocking::spawn_dedicated(thread::Builder::new(), job, write) {
            write(job);
        }
    }
    drop(teller);
    if ends.recv_timeout(PATIENCE) == Err(mpsc::RecvTimeoutError::Timeout) {
        warn!("a tracked file cannot be initialised now; nobody waits for it");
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
        Ok(()) => info!("initialised {} with {}", file.path, initial.value),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => warn!("cannot initialise {}: {error}", file.path),
    }
}

fn look_at(path: &str) -> Look {
    match OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path_of(path)) {
        Err(error) if shortage::is_shortage(&error) => {
            shortage::report(format_args!("Cannot read tracked file {path}, keeping its last value"), &error);
            // Poll the file, because no inotify event announces the end of the shortage.
            Look { is_untold: true, text: None }
        }
        opened => Look {
            is_untold: is_untold(&path_of(path)),
            text: Some(opened.and_then(content).unwrap_or_default()),
        },
    }
}

/// Whether a file may change, or come back, without a notice of its folder.
fn is_untold(path: &Path) -> bool {
    /// Of `statfs(2)`, where nix has no name for it: CIFS, SMB2, Ceph, 9P, GFS2.
    const OTHERS: [u32; 5] = [0xff53_4d42, 0xfe53_4d42, 0x00c3_6400, 0x0102_1997, 0x0116_1970];
    const SILENT: [FsType; 10] = [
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
    let is_silent = |path: &Path| {
        let kind = statfs(path).map(|found| found.filesystem_type());
        // One that gives no answer is none that tells.
        kind.map_or(true, |kind| SILENT.contains(&kind) || OTHERS.contains(&(kind.0 as u32)))
    };
    let folder = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let folder = match folder.canonicalize() {
        Ok(folder) => folder,
        Err(error) => return error.kind() != io::ErrorKind::NotFound,
    };
    match path.canonicalize() {
        Ok(real) => is_silent(&real) || real.parent() != Some(&folder),
        Err(_) => is_silent(&folder) || path.is_symlink(),
    }
}

async fn readable(inotify: Option<&Watched<Inotify>>) {
    match inotify {
        // An error is what reading will meet as well.
        Some(inotify) => drop(inotify.readable().await),
        None => std::future::pending().await,
    }
}

fn open() -> Option<Watched<Inotify>> {
    let opened = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK).map_err(io::Error::from);
    match opened.and_then(Watched::new) {
        Ok(inotify) => Some(inotify),
        Err(error) => {
            warn!("tracked files are read each second, as they cannot be watched: {error}");
            None
        }
    }
}

/// Does not wait, whatever stands at that path.
fn content(file: File) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    file.take(MOST).read_to_end(&mut text)?;
    Ok(text)
}

#[cfg(test)]
#[path = "file_watch_tests.rs"]
mod tests;
