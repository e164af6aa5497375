//! The main loop of the etcd client process. It handles one query at a time and may block, so it needs no async runtime.

use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use caps::CapsHashSet;
use nix::poll::{PollFd, PollFlags, poll};
use vrrpd_proto::takeover::lease::{Query, QueryReply, Response};
use vrrpd_sys::checker::VerifyingClient;
use vrrpd_sys::kernel;
use vrrpd_sys::seccomp::Profile;

use super::client::Client;
use super::resolver::Resolver;
use super::secrets::{FileWatch, Secrets};
use super::transport::Transport;
use crate::daemon::ipc::channel;
use crate::daemon::ipc::etcd::{FromClient, Request};
use crate::daemon::process::confinement::Confinement;
use crate::daemon::subprocess::role;
use crate::exit::Exit;

/// Idle time after which the etcd client process exits.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an idle etcd client process waits for its host name lookups, whose results later client processes
/// need.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval in milliseconds at which an idle etcd client process polls for the results of host name lookups.
const LOOKUP_POLL_INTERVAL: u8 = 100;
/// Delay before unreadable credential files are read again, if lease renewals fail because of them.
const URGENT_REREAD_INTERVAL: Duration = Duration::from_secs(1);
/// Delay before unreadable etcd credential files are tried again, when no lease renewal needs them. Each attempt starts
/// a new etcd client process.
const REREAD_INTERVAL: Duration = Duration::from_secs(10);

/// Runs etcd queries until the process is idle. Termination signals stay blocked, so that the VRRP process
/// can still revoke its lease.
pub(crate) fn run(confinement: Confinement) -> Exit {
    if work(confinement).is_ok() { Exit::Success } else { Exit::Failure }
}

fn work(confinement: Confinement) -> io::Result<()> {
    let mut worker = role::supervisor()?;
    worker.set_read_timeout(Some(IDLE_TIMEOUT))?;
    // A read error means that the worker has exited or has no further query.
    let Ok(mut request) = channel::read::<Request>(&mut worker) else { return Ok(()) };
    let (started, store) = (kernel::now(), request.query.etcd.clone());
    let mut files = FileWatch::new(&store.access, started);
    let Secrets { mut tls, mut tls_files, credentials } = Secrets::read(&store.access);
    confinement.apply(&CapsHashSet::new(), Profile::Etcd)?;
    let has_unusable_tls_file = tls.is_err();
    // The previous content comes from an unprivileged process, so it must not be parsed as root.
    let previous_files = request.previous_tls_files.as_deref().filter(|old| Some(*old) != tls_files.as_ref());
    let mut previous_tls = previous_files.and_then(|old| VerifyingClient::new(old).ok());
    if let Err(error) = &tls
        && let Some(previous) = previous_tls.take()
    {
        channel::write(
            &mut worker,
            &FromClient::Warning(format!("Using the previous etcd TLS files: {error}")),
        )?;
        tls = Ok(Some(previous));
    }
    let password = request.previous_password.take();
    let transport = tls.map(|tls| {
        let transport = Transport::new(store, tls, Resolver::new());
        transport.with_previous_tls(previous_tls).with_last_member(request.last_member)
    });
    let mut client = transport.map(|transport| Client::new(transport, credentials, password));
    loop {
        let sent = kernel::now();
        let (response, token) = match &mut client {
            Ok(client) => client.run(&request),
            Err(error) => (Response::Failed(error.to_string()), None),
        };
        let succeeded = !matches!(response, Response::Failed(_));
        if let Ok(client) = &mut client {
            send_reports(client, &mut worker)?;
        }
        let has_wrong_tls_file = has_unusable_tls_file || client.as_ref().is_ok_and(Client::has_tls_mismatch);
        if let Some(accepted) = tls_files.take_if(|_| succeeded && !has_wrong_tls_file) {
            channel::write(&mut worker, &FromClient::TlsAccepted(accepted.into()))?;
        }
        let reply = QueryReply { query_id: request.query.id, sent, response };
        let used_fallback = has_wrong_tls_file || client.as_ref().is_ok_and(Client::uses_previous_password);
        channel::write(&mut worker, &FromClient::Reply { reply, token, used_fallback })?;

        let now = kernel::now();
        let is_urgent = !succeeded && matches!(request.query.query, Query::Renew(_));
        let interval = if is_urgent { URGENT_REREAD_INTERVAL } else { REREAD_INTERVAL };
        let has_wrong_file = has_wrong_tls_file || client.as_ref().is_ok_and(Client::is_password_missing);
        let is_rejected = !succeeded && client.as_ref().is_ok_and(Client::is_rejected);
        if files.needs_reread(now, succeeded, is_rejected)
            || (has_wrong_file && now.since(started) >= interval)
        {
            // Only a new process has the privileges to read the files.
            return Ok(());
        }
        if let Ok(client) = &mut client {
            finish_lookups(client, &mut worker)?;
        }
        if matches!(request.query.query, Query::Probe(_)) {
            // The next probe must read the credentials and log in again, just as a failover would.
            return Ok(());
        }
        let Ok(next) = channel::read(&mut worker) else { return Ok(()) };
        request = next;
    }
}

fn send_reports(client: &mut Client, worker: &mut UnixStream) -> io::Result<()> {
    client.take_reports().iter().try_for_each(|report| channel::write(worker, report))
}

/// Reports the lookups in progress as they finish. Returns as soon as the next query arrives.
fn finish_lookups(client: &mut Client, worker: &mut UnixStream) -> io::Result<()> {
    let deadline = kernel::now() + LOOKUP_TIMEOUT;
    while client.is_resolving()
        && kernel::now() < deadline
        && poll(&mut [PollFd::new(worker.as_fd(), PollFlags::POLLIN)], LOOKUP_POLL_INTERVAL) == Ok(0)
    {
        send_reports(client, worker)?;
    }
    Ok(())
}
