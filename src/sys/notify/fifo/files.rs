//! Creates, validates, holds open and removes the notify FIFOs. The supervisor does this, because it outlives
//! every worker.
//!
//! While it holds a FIFO open, readers see no end of file and no line is lost, even if a worker crashes.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt, fchown};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::stat::{Mode, fchmod};
use nix::unistd::mkfifo;
use tokio::task::JoinHandle;
use tracing::{error, info};
use vrrpd_model::config::Fifo;
use vrrpd_model::units::any_bytes::path_of;

use super::reader::Reader;
use crate::script::{AccountError, Identity, ScriptPermissions};

/// Why a configured notify FIFO cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum FifoError {
    #[error("Unable to create notify fifo {0}: {1}")]
    NotMade(String, io::Error),
    #[error("Unable to open notify fifo {0}: {1}")]
    NotOpened(String, io::Error),
    /// The configured path of a notify FIFO is not a FIFO, or belongs to another user.
    #[error("notify fifo {0} is not a fifo we own - not using")]
    NotOurs(String),
    /// The user or group configured as the owner of a notify FIFO cannot be resolved.
    #[error("Cannot use notify fifo {0}: {1}")]
    Account(String, AccountError),
}

/// The notify FIFOs of the running configuration, with the scripts that read them.
#[derive(Debug)]
pub struct FifoFiles {
    held: Vec<Held>,
    /// The tasks that are terminating the scripts which read the notify FIFOs.
    ending: Vec<JoinHandle<()>>,
    /// The umask for new FIFOs.
    umask: u32,
    /// Whether the daemon is stopping. A script that reads a notify FIFO may then exit without being reported.
    stops: Arc<AtomicBool>,
}

#[derive(Debug)]
struct Held {
    fifo: Fifo,
    /// The notify FIFO, held open so that no line is lost while no other process has it open.
    file: File,
    /// Whether vrrpd created the notify FIFO, and must therefore remove it.
    made: bool,
    reader: Option<Reader>,
    /// Whether the newest configuration uses this notify FIFO. If not, it is removed once that configuration applies.
    wanted: bool,
}

impl FifoFiles {
    /// keepalived's default umask, which restricts a FIFO to its owner.
    const UMASK: u32 = 0o077;
    /// The mode with which keepalived creates a FIFO, before the umask.
    const MODE: u32 = 0o644;
    /// How long a script that reads a notify FIFO may take to exit after the last writer has closed the FIFO.
    const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

    /// Creates an empty set of notify FIFOs. `umask` is the configured umask, if any.
    pub fn new(umask: Option<u16>) -> Self {
        let umask = umask.map_or(Self::UMASK, u32::from);
        Self { held: Vec::new(), ending: Vec::new(), umask, stops: Arc::default() }
    }

    /// Records that the daemon is stopping, so that the exit of a reader script is no longer reported.
    pub fn stop(&self) {
        self.stops.store(true, Ordering::Relaxed);
    }

    /// Adopts a FIFO from the previous binary after an upgrade. `made` is whether vrrpd created it.
    pub fn adopt(&mut self, fifo: Fifo, file: File, made: bool) {
        self.held.push(Held { fifo, file, made, reader: None, wanted: false });
    }

    /// The open notify FIFOs, in the form that [`Self::adopt`] takes.
    pub fn held(&self) -> impl Iterator<Item = (&Fifo, &File, bool)> {
        self.held.iter().map(|held| (&held.fifo, &held.file, held.made))
    }

    /// Creates and opens `fifos`, and returns the paths of the usable ones in order.
    ///
    /// The FIFOs of the previous configuration stay until [`Self::commit`].
    pub fn prepare(&mut self, fifos: &[Fifo], permissions: &ScriptPermissions) -> Vec<String> {
        for held in &mut self.held {
            held.wanted = false;
        }
        let mut usable = Vec::new();
        for fifo in fifos {
            match self.hold(fifo, permissions) {
                Ok(()) => usable.push(fifo.path.clone()),
                Err(error) => error!("{error}"),
            }
        }
        usable
    }

    fn hold(&mut self, fifo: &Fifo, permissions: &ScriptPermissions) -> Result<(), FifoError> {
        let owner = permissions
            .owner(fifo.account.as_ref())
            .map_err(|error| FifoError::Account(fifo.path.clone(), error))?;
        let same = |held: &&mut Held| held.fifo.path == fifo.path && held.is_in_place();
        if let Some(held) = self.held.iter_mut().find(same) {
            if held.made {
                fchown(&held.file, Some(owner.uid), Some(owner.gid))
                    .map_err(|error| FifoError::NotOpened(fifo.path.clone(), error))?;
            }
            held.fifo = fifo.clone();
            held.wanted = true;
            return Ok(());
        }
        let held = self.make(fifo, &owner)?;
        self.held.push(held);
        Ok(())
    }

    fn make(&self, fifo: &Fifo, owner: &Identity) -> Result<Held, FifoError> {
        let path = &fifo.path;
        let made = match mkfifo(&*path_of(path), Mode::S_IRUSR | Mode::S_IWUSR) {
            Ok(()) => true,
            Err(Errno::EEXIST) => false,
            Err(error) => return Err(FifoError::NotMade(path.clone(), error.into())),
        };
        let not_opened = |error| FifoError::NotOpened(path.clone(), error);
        let file = open(path).map_err(|error| match error.raw_os_error() {
            // A symlink, a directory or a socket.
            Some(libc::ELOOP | libc::EISDIR | libc::ENXIO) => FifoError::NotOurs(path.clone()),
            _ => not_opened(error),
        })?;
        let found = file.metadata().map_err(not_opened)?;
        let uids = [Identity::own().uid, owner.uid];
        if !found.file_type().is_fifo() || !uids.contains(&found.uid()) {
            return Err(FifoError::NotOurs(path.clone()));
        }
        if made {
            fchown(&file, Some(owner.uid), Some(owner.gid)).map_err(not_opened)?;
            let mode = Mode::from_bits_truncate(Self::MODE & !self.umask);
            fchmod(file.as_fd(), mode).map_err(|error| not_opened(error.into()))?;
        }
        Ok(Held { fifo: fifo.clone(), file, made, reader: None, wanted: true })
    }

    /// Terminates the scripts that read the notify FIFOs, so that a reload can restart them as keepalived does. Call
    /// this before writing any line for the new configuration, or an exiting script could consume it. Unread lines stay
    /// in the FIFO.
    pub fn end_readers(&mut self) {
        let readers = self.held.iter_mut().filter_map(|held| held.reader.take());
        self.ending.extend(readers.map(|reader| reader.end_after(Duration::ZERO)));
    }

    /// Waits until the scripts that read the notify FIFOs have exited after being terminated. Cancel-safe.
    pub async fn wait_for_readers(&mut self) {
        while let Some(reader) = self.ending.last_mut() {
            // A task that failed has ended too.
            let _ = reader.await;
            self.ending.pop();
        }
    }

    /// Activates the configuration of the last [`Self::prepare`]: removes obsolete FIFOs and starts the
    /// reader scripts. Needs a tokio runtime.
    pub fn commit(&mut self, permissions: &mut ScriptPermissions) {
        for mut gone in self.held.extract_if(.., |held| !held.wanted) {
            gone.remove();
        }
        for held in self.held.iter_mut().filter(|held| held.reader.is_none()) {
            if let Some(command) = &held.fifo.reader {
                held.reader = Reader::start(command, &held.fifo.path, permissions, self.stops.clone());
            }
        }
    }

    /// Closes the notify FIFOs and removes those that vrrpd created. The scripts that read them get time to read the
    /// remaining lines, and are then terminated.
    pub async fn finish(&mut self) {
        let mut readers = Vec::new();
        for mut held in self.held.drain(..) {
            held.remove();
            readers.extend(held.reader.take());
        }
        // With all writers closed, the readers get end of file after the last line.
        self.ending.extend(readers.into_iter().map(|reader| reader.end_after(Self::DRAIN_TIMEOUT)));
        self.wait_for_readers().await;
    }
}

impl Drop for FifoFiles {
    fn drop(&mut self) {
        self.held.iter_mut().for_each(Held::remove);
    }
}

impl Held {
    /// Whether the notify FIFO that is held open is still the file at its configured path.
    fn is_in_place(&self) -> bool {
        let (Ok(ours), Ok(there)) = (self.file.metadata(), fs::symlink_metadata(path_of(&self.fifo.path)))
        else {
            return false;
        };
        (ours.dev(), ours.ino()) == (there.dev(), there.ino())
    }

    fn remove(&mut self) {
        if std::mem::take(&mut self.made)
            && self.is_in_place()
            && let Err(error) = fs::remove_file(path_of(&self.fifo.path))
        {
            info!("Cannot remove notify fifo {}: {error}", self.fifo.path);
        }
    }
}

/// Opens a FIFO without waiting for a reader and without following a symlink.
fn open(path: &str) -> io::Result<File> {
    let flags = libc::O_NONBLOCK | libc::O_NOFOLLOW;
    File::options().read(true).write(true).custom_flags(flags).open(path_of(path))
}
