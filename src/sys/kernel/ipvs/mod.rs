//! Reads and changes the kernel's IPVS table, connection timeouts and sync daemons over generic netlink.

mod constants;
mod decode;
mod encode;
mod error;
mod generic;
mod sync_daemon;
mod tunnel_support;

use std::io;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::errno::Errno;
use tracing::{info, warn};
use vrrpd_model::config::ReceiveBuffer;
use vrrpd_proto::balancer::{
    Change, DestinationId, DestinationSettings, ServiceId, TableEntry, TrafficCounters,
};

pub use self::encode::Timeouts;
pub use self::error::IpvsError;
use self::error::{Operation, refused, refused_change};
use self::generic::{GenericMessage, family_number};
pub use self::sync_daemon::{SyncDaemon, SyncRole};
use self::tunnel_support::TunnelSupport;
use super::netlink::{Attributes, NetlinkError, Requests};

/// The generic netlink family name of IPVS.
const FAMILY: &str = "IPVS";

/// A handle to IPVS in the network namespace in which it was opened.
pub struct Ipvs {
    requests: Requests<GenericMessage>,
    /// The generic netlink family ID of IPVS.
    family: u16,
    tunnels: TunnelSupport,
}

impl Ipvs {
    /// Opens IPVS. If necessary, loads the `ip_vs` module and waits for that.
    ///
    /// # Errors
    /// The kernel has no IPVS, or this process may not use it.
    pub fn open() -> Result<Self, IpvsError> {
        let unavailable = |error: io::Error| IpvsError::Unavailable(error.to_string());
        let mut requests = Requests::new().map_err(unavailable)?;
        let mut family = family_number(&mut requests, FAMILY);
        if family.as_ref().is_err_and(|error| error.raw_os_error() == Some(libc::ENOENT)) {
            Self::load_module()?;
            family = family_number(&mut requests, FAMILY);
        }
        let mut ipvs =
            Self { requests, family: family.map_err(unavailable)?, tunnels: TunnelSupport::default() };
        // Resolving the family needs no privilege, but this query does.
        ipvs.timeouts().map_err(unavailable)?;
        Ok(ipvs)
    }

    /// Runs `modprobe ip_vs` and waits for it.
    ///
    /// # Errors
    /// The kernel has no such module, or this process lacks `CAP_SYS_MODULE`.
    pub fn load_module() -> Result<(), IpvsError> {
        let run = Command::new(MODPROBE).arg(MODULE).stdin(Stdio::null()).output();
        let output =
            run.map_err(|error| IpvsError::Unavailable(format!("cannot run {MODPROBE}: {error}")))?;
        if output.status.success() {
            return Ok(());
        }
        let stderr = String::from_utf8_lossy(&output.stderr);
        let why =
            stderr.lines().next().map_or_else(|| output.status.to_string(), |line| line.trim().to_owned());
        Err(IpvsError::Unavailable(format!("{MODPROBE} {MODULE}: {why}")))
    }

    /// Applies changes to the IPVS table in order, and returns one result for each.
    ///
    /// Adding an existing entry or removing a missing one is logged but succeeds. Changing a missing
    /// destination adds it.
    pub fn perform(&mut self, changes: &[Change]) -> Vec<Result<(), IpvsError>> {
        let family = self.family;
        let messages = changes.iter().flat_map(messages);
        let messages = messages.map(|(command, payload)| GenericMessage::new(family, command, payload));
        let mut replies = self.requests.perform(messages, 0).into_iter();
        let results: Vec<_> = changes.iter().map(|change| outcome(change, &mut replies)).collect();
        let accepted = changes.iter().zip(&results).filter(|(_, result)| result.is_ok());
        self.verify_tunnels(accepted.map(|(change, _)| change));
        results
    }

    /// Logs a warning if the kernel has ignored the tunnel options of an accepted change.
    fn verify_tunnels<'c>(&mut self, accepted: impl Iterator<Item = &'c Change>) {
        let mut tunnels = std::mem::take(&mut self.tunnels);
        for change in accepted {
            if let Some(warning) =
                tunnels.verify(change, |service| self.destinations(service).unwrap_or_default())
            {
                warn!("{warning}");
            }
        }
        self.tunnels = tunnels;
    }

    /// Reads the whole IPVS table, including the entries of other programs.
    pub fn table(&mut self) -> io::Result<Vec<TableEntry>> {
        let services = self.dump(constants::CMD_GET_SERVICE, Attributes::default())?;
        let services = services.iter().filter_map(|reply| decode::service(&reply.attributes));
        services
            .map(|(id, settings)| Ok(TableEntry { id, settings, destinations: self.destinations(&id)? }))
            .collect()
    }

    /// Whether `service` is in the kernel's IPVS table.
    ///
    /// # Errors
    /// The query failed, for example because the `ip_vs` module was unloaded.
    pub fn has(&mut self, service: &ServiceId) -> io::Result<bool> {
        match self.requests.get(self.message(constants::CMD_GET_SERVICE, encode::service(service, None))) {
            Ok(_) => Ok(true),
            Err(error) if error.raw_os_error() == Some(libc::ESRCH) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Reads the counters of all services and destinations, including those of other programs.
    pub fn traffic(&mut self) -> io::Result<TrafficCounters> {
        let mut counted = TrafficCounters::default();
        for reply in self.dump(constants::CMD_GET_SERVICE, Attributes::default())? {
            let Some((service, _)) = decode::service(&reply.attributes) else { continue };
            counted.insert((service, None), decode::service_traffic(&reply.attributes));
            for reply in self.dump(constants::CMD_GET_DEST, encode::service(&service, None))? {
                if let Some((id, _)) = decode::destination(&reply.attributes, service.family) {
                    let traffic = decode::destination_traffic(&reply.attributes);
                    counted.insert((service, Some(id)), traffic);
                }
            }
        }
        Ok(counted)
    }

    /// Reads the destinations of a service; empty if the service does not exist.
    pub fn destinations(&mut self, of: &ServiceId) -> io::Result<Vec<(DestinationId, DestinationSettings)>> {
        let replies = self.dump(constants::CMD_GET_DEST, encode::service(of, None))?;
        Ok(replies.iter().filter_map(|reply| decode::destination(&reply.attributes, of.family)).collect())
    }

    pub fn timeouts(&mut self) -> io::Result<Timeouts> {
        let reply = self.requests.get(self.message(constants::CMD_GET_CONFIG, Attributes::default()))?;
        let seconds =
            |kind| Duration::from_secs(decode::number(&reply.attributes, kind).unwrap_or_default().into());
        Ok(Timeouts {
            tcp: seconds(constants::ABOUT_TIMEOUT_TCP),
            tcp_fin: seconds(constants::ABOUT_TIMEOUT_TCP_FIN),
            udp: seconds(constants::ABOUT_TIMEOUT_UDP),
        })
    }

    pub fn set_timeouts(&mut self, timeouts: &Timeouts) -> Result<(), IpvsError> {
        let reply = self.execute(constants::CMD_SET_CONFIG, encode::timeouts(timeouts));
        reply.map_err(|refusal| refused(Operation::Timeout, "", refusal))
    }

    /// Starts a connection sync daemon.
    ///
    /// # Errors
    /// EEXIST if a daemon with this role is already running.
    pub fn start_sync_daemon(&mut self, role: SyncRole, daemon: &SyncDaemon) -> Result<(), IpvsError> {
        let payload =
            Attributes::default().nested(constants::ABOUT_DAEMON, &sync_daemon::whole(role, daemon));
        let reply = self.execute(constants::CMD_NEW_DAEMON, payload);
        reply.map_err(|refusal| refused(Operation::StartDaemon, "", refusal))
    }

    /// Stops a connection sync daemon. It is not an error if none is running.
    pub fn stop_sync_daemon(&mut self, role: SyncRole) -> Result<(), IpvsError> {
        let payload = Attributes::default().nested(constants::ABOUT_DAEMON, &sync_daemon::role(role));
        match self.execute(constants::CMD_DEL_DAEMON, payload) {
            Err(refusal) if !refusal.is(Errno::ESRCH) => Err(refused(Operation::StopDaemon, "", refusal)),
            _ => Ok(()),
        }
    }

    /// The running sync daemons, including those started by other programs.
    pub fn sync_daemons(&mut self) -> io::Result<Vec<(SyncRole, SyncDaemon)>> {
        let replies = self.dump(constants::CMD_GET_DAEMON, Attributes::default())?;
        Ok(replies.iter().filter_map(|reply| sync_daemon::read(&reply.attributes)).collect())
    }

    pub fn set_receive_buffer(&self, wanted: ReceiveBuffer) {
        self.requests.set_receive_buffer(wanted);
    }

    fn execute(&mut self, command: u8, payload: Attributes) -> Result<(), NetlinkError> {
        self.requests.perform_one(self.message(command, payload), 0)
    }

    fn dump(&mut self, command: u8, payload: Attributes) -> io::Result<Vec<GenericMessage>> {
        self.requests.dump(&self.message(command, payload))
    }

    fn message(&self, command: u8, payload: Attributes) -> GenericMessage {
        GenericMessage::new(self.family, command, payload)
    }
}

/// The netlink commands that implement a change to the IPVS table.
fn messages(change: &Change) -> impl Iterator<Item = (u8, Attributes)> {
    use encode::{destination, service};
    let (command, payload) = match change {
        Change::AddService(id, new) => (constants::CMD_NEW_SERVICE, service(id, Some(new))),
        Change::SetService(id, new) => (constants::CMD_SET_SERVICE, service(id, Some(new))),
        Change::RemoveService(id) => (constants::CMD_DEL_SERVICE, service(id, None)),
        Change::AddDestination(of, id, new) => (constants::CMD_NEW_DEST, destination(of, id, Some(new))),
        Change::SetDestination(of, id, new) => (constants::CMD_SET_DEST, destination(of, id, Some(new))),
        Change::RemoveDestination(of, id) => (constants::CMD_DEL_DEST, destination(of, id, None)),
        Change::Flush => (constants::CMD_FLUSH, Attributes::default()),
    };
    // A set command is followed by an add command, which creates a missing destination and does nothing to an
    // existing one. Waiting for the first reply instead would reorder the add behind later changes.
    let changes = matches!(change, Change::SetDestination(..));
    let second = changes.then(|| (constants::CMD_NEW_DEST, payload.clone()));
    std::iter::once((command, payload)).chain(second)
}

/// The result of a change to the IPVS table. Consumes one netlink reply for each of its commands.
fn outcome(
    change: &Change,
    replies: &mut impl Iterator<Item = Result<(), NetlinkError>>,
) -> Result<(), IpvsError> {
    let mut next = || replies.next().unwrap_or(Err(NetlinkError::NoAnswer));
    let (reply, harmless): (_, &[Errno]) = match change {
        Change::AddService(..) | Change::AddDestination(..) => (next(), &[Errno::EEXIST]),
        // The kernel returns ENOENT for a missing destination and ESRCH for a missing service.
        Change::RemoveService(..) | Change::RemoveDestination(..) => (next(), &[Errno::ENOENT, Errno::ESRCH]),
        Change::SetDestination(..) => {
            let (changed, added) = (next(), next());
            let is_missing = changed.as_ref().is_err_and(|refusal| refusal.is(Errno::ENOENT));
            (if is_missing { added } else { changed }, &[])
        }
        Change::SetService(..) | Change::Flush => (next(), &[]),
    };
    let Err(refusal) = reply else { return Ok(()) };
    let is_harmless = harmless.iter().any(|errno| refusal.is(*errno));
    let error = refused_change(change, refusal);
    if is_harmless {
        info!("{error}");
        return Ok(());
    }
    Err(error)
}

/// The path of `modprobe` on all distributions, and the kernel's own default.
const MODPROBE: &str = "/sbin/modprobe";
const MODULE: &str = "ip_vs";

#[cfg(test)]
mod tests;
