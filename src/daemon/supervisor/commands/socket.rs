//! The Unix socket on which privileged users send commands, and the connections that wait for a reply.
//!
//! The supervisor listens itself, so that no other process stands between the peer credentials from the
//! kernel and the access check. The control process, which serves untrusted clients, cannot issue these
//! commands.

use std::collections::HashMap;
use std::fmt;
use std::fs;
use std::future::pending;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::unistd::{Uid, User, getegid, geteuid};
use tokio::io::AsyncReadExt;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};
use tracing::warn;
use vrrpd_control::{ControlCommand, Outcome, RefusalReason, read_command, write_outcome};
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::config::{ControlGroup, GlobalDefs};
use vrrpd_sys::os;

use crate::daemon::process::socket_file::SocketFile;

/// Maximum number of concurrent connections to the command socket. Further clients wait in the listen backlog.
const MAX_CONNECTIONS: usize = 16;
/// Timeout for the lookup of a client's user name, since a name service may not respond.
const NAME_LOOKUP_TIMEOUT: Duration = Duration::from_millis(200);

/// Identifies a command until its reply has been sent.
pub(crate) type CommandId = u32;

/// The user who sent a command, according to the socket's peer credentials.
#[derive(Clone, Debug)]
pub(crate) struct Requester {
    uid: u32,
    /// The name of the user who sent the command; `None` if the lookup has failed.
    name: Option<String>,
}

impl Requester {
    /// Whether the user is root or the daemon's own user, either of which controls this process anyway.
    pub(crate) fn is_root(&self) -> bool {
        self.uid == 0 || self.uid == geteuid().as_raw()
    }

    /// Returns the user name, or the uid if the name is unknown.
    pub(crate) fn name_or_uid(&self) -> String {
        self.name.clone().unwrap_or_else(|| format!("uid {}", self.uid))
    }
}

impl fmt::Display for Requester {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, "{name} (uid {})", self.uid),
            None => write!(f, "uid {}", self.uid),
        }
    }
}

/// A command from a user who has passed the access check.
#[derive(Debug)]
pub(crate) struct Received {
    pub(super) command: ControlCommand,
    pub(super) by: Requester,
    /// For `vrrpd upgrade`, a duplicate of the client's connection, on which the new binary replies.
    pub(super) connection: Option<OwnedFd>,
}

/// A command on its way from a connection task to the supervisor, with the channel for its reply.
type Submission = (Received, oneshot::Sender<Outcome>);

/// The command socket, and the clients that wait for a reply.
pub(crate) struct CommandSocket {
    path: PathBuf,
    /// The file that leads to the listening socket.
    file: Option<SocketFile>,
    /// Aborts the task that accepts connections on the command socket; `None` while that socket is closed.
    listening: Option<AbortHandle>,
    /// A duplicate of the listening command socket, kept so that an upgrade can pass it to the new binary. Right after
    /// an upgrade, it is the socket inherited from the old binary.
    socket: Option<OwnedFd>,
    group: Option<ControlGroup>,
    receiver: mpsc::Receiver<Submission>,
    sender: mpsc::Sender<Submission>,
    waiting: HashMap<CommandId, oneshot::Sender<Outcome>>,
    next: CommandId,
}

impl CommandSocket {
    /// Prepares the command socket without listening yet. `socket` is the listener that an upgrade has handed
    /// over, if any.
    pub(crate) fn new(path: PathBuf, socket: Option<OwnedFd>) -> Self {
        let (sender, receiver) = mpsc::channel(MAX_CONNECTIONS);
        Self {
            file: SocketFile::at(&path),
            path,
            listening: None,
            socket,
            group: None,
            receiver,
            sender,
            waiting: HashMap::new(),
            next: 0,
        }
    }

    /// Opens, reopens or closes the command socket according to `control` and `control_group`. Requires a
    /// tokio runtime.
    pub(crate) fn configure(&mut self, global: &GlobalDefs) {
        if SocketFile::is_lost(self.file, &self.path) {
            self.close();
        }
        let is_same = self.listening.is_some() && self.group == global.control_group;
        if global.control && is_same {
            return;
        }
        let inherited = self.socket.take_if(|_| self.listening.is_none() && global.control);
        self.close();
        if !global.control {
            return;
        }
        self.group.clone_from(&global.control_group);
        let gid = self.group.as_ref().and_then(|group| group.gid);
        match listen(&self.path, inherited, gid) {
            Ok(listener) => {
                self.file = SocketFile::at(&self.path);
                self.socket = listener.as_fd().try_clone_to_owned().ok();
                self.listening =
                    Some(tokio::spawn(accept(listener, gid, self.sender.clone())).abort_handle());
            }
            // The directory is shared with the status socket, whose failure has already been logged.
            Err(_) if !self.path.parent().is_some_and(Path::is_dir) => {}
            Err(error) => warn!("cannot listen for commands at {}: {error}", self.path.display()),
        }
    }

    /// Returns the listening socket, so that an upgrade can hand it over.
    pub(crate) fn socket(&self) -> Option<BorrowedFd<'_>> {
        self.socket.as_ref().map(AsFd::as_fd)
    }

    fn close(&mut self) {
        let listening = self.listening.take().inspect(AbortHandle::abort);
        if self.socket.take().is_some() || listening.is_some() {
            // If the file cannot be removed, the next daemon replaces it.
            drop(fs::remove_file(&self.path));
            drop(self.path.parent().map(fs::remove_dir));
        }
    }

    /// Waits for the next command. Cancel-safe.
    pub(crate) async fn next(&mut self) -> (CommandId, Received) {
        // The channel is never closed, because `self` holds a sender.
        let Some((received, reply)) = self.receiver.recv().await else { return pending().await };
        self.next = self.next.wrapping_add(1);
        self.waiting.insert(self.next, reply);
        (self.next, received)
    }

    /// Sends the reply to a command, if it is still pending.
    pub(crate) fn reply(&mut self, id: CommandId, outcome: Outcome) {
        if let Some(waiting) = self.waiting.remove(&id) {
            // The client may have disconnected.
            drop(waiting.send(outcome));
        }
    }
}

impl Drop for CommandSocket {
    fn drop(&mut self) {
        self.close();
    }
}

/// Binds the command socket, or uses the `inherited` one. Only root and the members of the group `gid` can connect.
fn listen(path: &Path, inherited: Option<OwnedFd>, gid: Option<u32>) -> io::Result<UnixListener> {
    let listener = if let Some(socket) = inherited {
        UnixListener::from_std(socket.into())?
    } else {
        // Any existing file belongs to a dead daemon, since this one holds the pid file.
        drop(fs::remove_file(path));
        // The daemon's umask keeps other users out until the mode has been set.
        UnixListener::bind(path)?
    };
    // An inherited socket may have another group.
    chown(path, None, gid.or_else(|| Some(getegid().as_raw())))?;
    fs::set_permissions(path, fs::Permissions::from_mode(if gid.is_some() { 0o660 } else { 0o600 }))?;
    Ok(listener)
}

async fn accept(listener: UnixListener, gid: Option<u32>, sender: mpsc::Sender<Submission>) {
    let semaphore = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(permit) = semaphore.clone().acquire_owned().await {
        match listener.accept().await {
            Ok((stream, _)) => {
                let sender = sender.clone();
                tokio::spawn(async move {
                    serve_client(stream, gid, sender).await;
                    drop(permit);
                });
            }
            Err(error) => {
                shortage::report("Cannot accept a command on the control socket, retrying", &error);
                sleep(Duration::from_secs(1)).await;
            }
        }
    }
}

async fn serve_client(mut stream: UnixStream, gid: Option<u32>, sender: mpsc::Sender<Submission>) {
    let received = match receive(&mut stream, gid).await {
        Ok(received) => received,
        Err(refusal) => return write_outcome(&mut stream, refusal).await,
    };
    let (reply_sender, reply) = oneshot::channel();
    // The receiver is dropped only at shutdown, which the next step reports.
    drop(sender.send((received, reply_sender)).await);
    let outcome = tokio::select! {
        outcome = reply => outcome,
        // The client has disconnected. Its command is executed anyway.
        _ = stream.read_u8() => return,
    };
    let ended =
        |_| Outcome::refused(RefusalReason::Unavailable, "vrrpd shut down before the command completed");
    write_outcome(&mut stream, outcome.unwrap_or_else(ended)).await;
}

/// Reads an operator command from a client that has passed the access check. An error is the reply to send.
async fn receive(stream: &mut UnixStream, gid: Option<u32>) -> Result<Received, Outcome> {
    let by = authorize(stream, gid).await?;
    let command = read_command(stream).await?;
    let is_upgrade = matches!(command, ControlCommand::Upgrade {});
    let connection = if is_upgrade { stream.as_fd().try_clone_to_owned().ok() } else { None };
    Ok(Received { command, by, connection })
}

/// Checks whether a client may send operator commands. The kernel reports the credentials of the process that
/// called `connect`, even if another process holds the socket now.
async fn authorize(stream: &UnixStream, gid: Option<u32>) -> Result<Requester, Outcome> {
    let denied = || {
        Outcome::refused(
            RefusalReason::NotPermitted,
            "Permission denied: only root and members of `control_group` may run this command",
        )
    };
    let credentials = stream.peer_cred().map_err(|_| denied())?;
    let is_member = |gid: u32| {
        credentials.gid() == gid || os::peer_groups(stream.as_fd()).is_ok_and(|groups| groups.contains(&gid))
    };
    let uid = credentials.uid();
    if uid != 0 && uid != geteuid().as_raw() && !gid.is_some_and(is_member) {
        return Err(denied());
    }
    // The name is optional: without a thread for the lookup, the command is logged with the numeric uid.
    let name = match blocking::try_spawn(move || User::from_uid(Uid::from_raw(uid)).ok().flatten()) {
        Ok(lookup) => timeout(NAME_LOOKUP_TIMEOUT, lookup).await.ok().flatten(),
        Err(_) => None,
    };
    Ok(Requester { uid, name: name.map(|user| user.name) })
}
