//! The socket for those who may steer, and the orders that wait for their outcome.
//!
//! The supervisor listens itself: no other process stands between the kernel, which says who speaks, and the decision
//! whether he may. The process that answers strangers has no way to order anything.

use std::collections::HashMap;
use std::fmt;
use std::fs;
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
use vrrpd_control::{Order, Outcome, Refused, hear_order, tell_outcome};
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::config::{ControlGroup, GlobalDefs};
use vrrpd_sys::os;

/// Connections at a time; more wait until the kernel refuses them.
const CONNECTIONS: usize = 16;
/// Time to find the name of a user: a name service may not answer.
const NAMING: Duration = Duration::from_millis(200);

/// Number of an order that waits for its outcome.
pub(in crate::daemon) type OrderNumber = u32;

/// Who gave an order, by what the kernel says of him.
#[derive(Clone, Debug)]
pub(in crate::daemon) struct Who {
    uid: u32,
    /// `None` when nobody knows it.
    name: Option<String>,
}

impl Who {
    /// Whether he may do what he likes with this process anyway.
    pub(in crate::daemon) fn is_root(&self) -> bool {
        self.uid == 0 || self.uid == geteuid().as_raw()
    }

    /// For people who know who is who.
    pub(in crate::daemon) fn short(&self) -> String {
        self.name.clone().unwrap_or_else(|| format!("uid {}", self.uid))
    }
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, "{name} (uid {})", self.uid),
            None => write!(f, "uid {}", self.uid),
        }
    }
}

/// An order of somebody who may give it.
#[derive(Debug)]
pub(in crate::daemon) struct Ordered {
    pub(in crate::daemon) number: OrderNumber,
    pub(in crate::daemon) order: Order,
    pub(in crate::daemon) by: Who,
    /// His connection, when another program will answer.
    pub(in crate::daemon) line: Option<OwnedFd>,
}

/// An order with the place where its outcome is waited for.
type Given = (Order, Who, Option<OwnedFd>, oneshot::Sender<Outcome>);

/// Who takes orders, and who waits for what came of them.
pub(in crate::daemon) struct Steering {
    path: PathBuf,
    /// Ends the listening; `None` while nobody can order anything.
    listening: Option<AbortHandle>,
    /// The same socket, for the next program; or that of the program before this one until somebody listens.
    socket: Option<OwnedFd>,
    group: Option<ControlGroup>,
    given: mpsc::Receiver<Given>,
    give: mpsc::Sender<Given>,
    waiting: HashMap<OrderNumber, oneshot::Sender<Outcome>>,
    next: OrderNumber,
}

impl Steering {
    /// Nobody listens yet: [`Self::follow`] decides that.
    /// `socket` was open in the program before this one.
    pub(in crate::daemon) fn new(path: PathBuf, socket: Option<OwnedFd>) -> Self {
        let (give, given) = mpsc::channel(CONNECTIONS);
        Self { path, listening: None, socket, group: None, given, give, waiting: HashMap::new(), next: 0 }
    }

    /// Listens as this configuration says, from now on. Needs the runtime.
    pub(in crate::daemon) fn follow(&mut self, global: &GlobalDefs) {
        let is_same = self.listening.is_some() && self.group == global.control_group;
        if global.control && is_same {
            return;
        }
        let left_open = self.socket.take_if(|_| self.listening.is_none() && global.control);
        self.close();
        if !global.control {
            return;
        }
        self.group.clone_from(&global.control_group);
        let gid = self.group.as_ref().and_then(|group| group.gid);
        let opened = match left_open {
            Some(socket) => listen_on(socket),
            None => listen(&self.path),
        };
        let opened = opened.and_then(|listener| permit(&self.path, gid).map(|()| listener));
        match opened {
            Ok(listener) => {
                self.socket = listener.as_fd().try_clone_to_owned().ok();
                self.listening = Some(tokio::spawn(accept(listener, gid, self.give.clone())).abort_handle());
            }
            // Whoever made no folder has said why.
            Err(_) if !self.path.parent().is_some_and(Path::is_dir) => {}
            Err(error) => warn!("nobody can steer this daemon: {}: {error}", self.path.display()),
        }
    }

    /// The socket, for the next program.
    pub(in crate::daemon) fn socket(&self) -> Option<BorrowedFd<'_>> {
        self.socket.as_ref().map(AsFd::as_fd)
    }

    fn close(&mut self) {
        let listening = self.listening.take();
        if self.socket.take().is_some() || listening.is_some() {
            listening.iter().for_each(AbortHandle::abort);
            // What cannot be removed is replaced by the next daemon.
            drop(fs::remove_file(&self.path));
            drop(self.path.parent().map(fs::remove_dir));
        }
    }

    /// Waits for an order. Cancel-safe.
    pub(in crate::daemon) async fn next(&mut self) -> Ordered {
        let Some((order, by, line, outcome)) = self.given.recv().await else {
            // We hold a sender ourselves.
            return std::future::pending().await;
        };
        self.next = self.next.wrapping_add(1);
        self.waiting.insert(self.next, outcome);
        Ordered { number: self.next, order, by, line }
    }

    /// This came of an order.
    pub(in crate::daemon) fn answer(&mut self, number: OrderNumber, outcome: Outcome) {
        if let Some(waiting) = self.waiting.remove(&number) {
            // Who gave it may have left.
            drop(waiting.send(outcome));
        }
    }
}

/// Nobody can order anything any more.
impl Drop for Steering {
    fn drop(&mut self) {
        self.close();
    }
}

fn listen(path: &Path) -> io::Result<UnixListener> {
    // Of a predecessor that was killed: the pid file says that it is gone.
    drop(fs::remove_file(path));
    // The umask of the daemon lets nobody else in until the mode is right.
    UnixListener::bind(path)
}

fn listen_on(socket: OwnedFd) -> io::Result<UnixListener> {
    UnixListener::from_std(socket.into())
}

/// The kernel lets only those connect who may write to the socket: root, or the members of a group too.
fn permit(path: &Path, gid: Option<u32>) -> io::Result<()> {
    // One that was open before may have had another group.
    chown(path, None, gid.or_else(|| Some(getegid().as_raw())))?;
    fs::set_permissions(path, fs::Permissions::from_mode(if gid.is_some() { 0o660 } else { 0o600 }))
}

async fn accept(listener: UnixListener, gid: Option<u32>, give: mpsc::Sender<Given>) {
    let room = Arc::new(Semaphore::new(CONNECTIONS));
    loop {
        let Ok(place) = room.clone().acquire_owned().await else { return };
        match listener.accept().await {
            Ok((stream, _)) => {
                let give = give.clone();
                tokio::spawn(async move {
                    take_order(stream, gid, give).await;
                    drop(place);
                });
            }
            Err(error) => {
                shortage::report("Cannot accept a command on the control socket, retrying", &error);
                sleep(Duration::from_secs(1)).await;
            }
        }
    }
}

async fn take_order(mut stream: UnixStream, gid: Option<u32>, give: mpsc::Sender<Given>) {
    let outcome = match admitted(&stream, gid).await {
        Err(outcome) => outcome,
        Ok(by) => match hear_order(&mut stream).await {
            Err(outcome) => outcome,
            Ok(order) => {
                let (tell, told) = oneshot::channel();
                let line =
                    matches!(order, Order::Upgrade {}).then(|| stream.as_fd().try_clone_to_owned().ok());
                let line = line.flatten();
                // The supervisor outlives us.
                drop(give.send((order, by, line, tell)).await);
                tokio::select! {
                    outcome = told => outcome.unwrap_or_else(|_| {
                        Outcome::refused(Refused::Unanswered, "the daemon has ended")
                    }),
                    // Who gave it is gone; it is carried out all the same.
                    _ = stream.read_u8() => return,
                }
            }
        },
    };
    tell_outcome(&mut stream, outcome).await;
}

/// Whoever holds a connection that somebody else has made has no more rights than that one: the kernel remembers who connected.
async fn admitted(stream: &UnixStream, gid: Option<u32>) -> Result<Who, Outcome> {
    let no = || Outcome::refused(Refused::NotPermitted, "this user may not steer the daemon");
    let who = stream.peer_cred().map_err(|_| no())?;
    let is_member = |gid: u32| {
        who.gid() == gid || os::peer_groups(stream.as_fd()).is_ok_and(|groups| groups.contains(&gid))
    };
    let uid = who.uid();
    if uid != 0 && uid != geteuid().as_raw() && !gid.is_some_and(is_member) {
        return Err(no());
    }
    // The name is optional: without a thread for the lookup, the command is logged with the numeric uid.
    let name = match blocking::try_spawn(move || User::from_uid(Uid::from_raw(uid)).ok().flatten()) {
        Ok(lookup) => timeout(NAMING, lookup).await.ok().flatten(),
        Err(_) => None,
    };
    Ok(Who { uid, name: name.map(|user| user.name) })
}
