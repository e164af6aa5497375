//! The kernel's table of virtual servers (IPVS).
//!
//! In: changes of the table, in their order; timeouts, synchronisation daemons. Out: the kernel's answer to each change,
//! the table as it is.
//! Never here: which real server gets traffic, what a refusal leads to.

mod decode;
mod encode;
mod error;
mod generic;
mod module;
mod numbers;
mod sync_daemon;
mod tunnel_support;
#[cfg(test)]
mod wire_tests;

use std::io;
use std::time::Duration;

use nix::errno::Errno;
use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::config::ReceiveBuffer;
use vrrpd_proto::balancer::{Change, Counted, DestinationId, DestinationSettings, ServiceId, TableEntry};

pub use self::error::IpvsError;
use self::error::{Order, refused, refused_change};
use self::generic::{GenericMessage, family_number};
pub use self::sync_daemon::{SyncDaemon, SyncRole};
use self::tunnel_support::TunnelSupport;
use super::netlink::{Attributes, Refusal, Requests};

/// The name by which generic netlink knows it.
const FAMILY: &str = "IPVS";

/// How long the kernel remembers connections on which nothing happens; zero leaves one as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeouts {
    /// TCP.
    pub tcp: Duration,
    /// TCP after a FIN.
    pub tcp_fin: Duration,
    /// UDP.
    pub udp: Duration,
}

/// The table of the network namespace in which this was opened.
pub struct Ipvs {
    requests: Requests<GenericMessage>,
    /// Number of the family.
    family: u16,
    tunnels: TunnelSupport,
}

impl Ipvs {
    /// Has the kernel load IPVS if need be, for which this waits.
    ///
    /// # Errors
    /// Why there is no IPVS, or that this process may not use it.
    pub fn open() -> Result<Self, IpvsError> {
        let unavailable = |error: io::Error| IpvsError::Unavailable(error.to_string());
        let mut requests = Requests::new().map_err(unavailable)?;
        let mut family = family_number(&mut requests, FAMILY);
        if family.as_ref().is_err_and(|error| error.raw_os_error() == Some(libc::ENOENT)) {
            module::load().map_err(IpvsError::Unavailable)?;
            family = family_number(&mut requests, FAMILY);
        }
        let mut ipvs =
            Self { requests, family: family.map_err(unavailable)?, tunnels: TunnelSupport::default() };
        // The number is told to everybody; this is not.
        ipvs.timeouts().map_err(unavailable)?;
        Ok(ipvs)
    }

    /// Makes the changes in their order; each has its own answer, in the same order.
    ///
    /// What is to be added and is there already stays as it is, which is right but for a line in the log, and so is the
    /// removal of what is gone. A real server that is to be changed and is missing comes into the table.
    pub fn perform(&mut self, changes: &[Change]) -> Vec<Result<(), IpvsError>> {
        let family = self.family;
        let messages = changes.iter().flat_map(messages);
        let messages = messages.map(|(command, about)| GenericMessage::new(family, command, about));
        let mut answers = self.requests.perform(messages, 0).into_iter();
        let results: Vec<_> = changes.iter().map(|change| outcome(change, &mut answers)).collect();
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

    /// Everything in the table, whoever put it there.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn table(&mut self) -> io::Result<Vec<TableEntry>> {
        let everything = self.message(numbers::CMD_GET_SERVICE, Attributes::default());
        let services = self.requests.dump(&everything)?;
        let services = services.iter().filter_map(|answer| decode::service(&answer.attributes));
        services
            .map(|(id, settings)| Ok(TableEntry { id, settings, destinations: self.destinations(&id)? }))
            .collect()
    }

    /// Whether a service is in the table.
    ///
    /// # Errors
    /// There is no table any more: its module was unloaded.
    pub fn has(&mut self, service: &ServiceId) -> io::Result<bool> {
        let about = encode::of_service(|list| encode::service_id(list, service));
        let question = self.message(numbers::CMD_GET_SERVICE, about);
        match self.requests.get(question) {
            Ok(_) => Ok(true),
            Err(error) if error.raw_os_error() == Some(libc::ESRCH) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// What was counted for everything in the table, whoever put it there.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn traffic(&mut self) -> io::Result<Counted> {
        let everything = self.message(numbers::CMD_GET_SERVICE, Attributes::default());
        let mut counted = Counted::default();
        for answer in self.requests.dump(&everything)? {
            let Some((service, _)) = decode::service(&answer.attributes) else { continue };
            counted.insert((service, None), decode::service_traffic(&answer.attributes));
            let all = self.message(
                numbers::CMD_GET_DEST,
                encode::of_service(|list| encode::service_id(list, &service)),
            );
            for answer in self.requests.dump(&all)? {
                if let Some((id, _)) = decode::destination(&answer.attributes, service.family) {
                    let traffic = decode::destination_traffic(&answer.attributes);
                    counted.insert((service, Some(id)), traffic);
                }
            }
        }
        Ok(counted)
    }

    /// The real servers of a service, none when it is not there.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn destinations(&mut self, of: &ServiceId) -> io::Result<Vec<(DestinationId, DestinationSettings)>> {
        let all =
            self.message(numbers::CMD_GET_DEST, encode::of_service(|list| encode::service_id(list, of)));
        let answers = self.requests.dump(&all)?;
        Ok(answers.iter().filter_map(|answer| decode::destination(&answer.attributes, of.family)).collect())
    }

    /// How long connections are remembered.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn timeouts(&mut self) -> io::Result<Timeouts> {
        let question = self.message(numbers::CMD_GET_CONFIG, Attributes::default());
        let answer = self.requests.get(question)?;
        let seconds =
            |kind| Duration::from_secs(decode::number(&answer.attributes, kind).unwrap_or_default().into());
        Ok(Timeouts {
            tcp: seconds(numbers::ABOUT_TIMEOUT_TCP),
            tcp_fin: seconds(numbers::ABOUT_TIMEOUT_TCP_FIN),
            udp: seconds(numbers::ABOUT_TIMEOUT_UDP),
        })
    }

    /// Has connections remembered for so long.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn set_timeouts(&mut self, timeouts: &Timeouts) -> Result<(), IpvsError> {
        let answer = self.order(numbers::CMD_SET_CONFIG, encode::timeouts(timeouts));
        answer.map_err(|refusal| refused(Order::Timeout, "", refusal))
    }

    /// Starts one end of the synchronisation.
    ///
    /// # Errors
    /// The kernel's refusal: EEXIST when that end runs already.
    pub fn start_sync_daemon(&mut self, role: SyncRole, daemon: &SyncDaemon) -> Result<(), IpvsError> {
        let about = Attributes::default().nested(numbers::ABOUT_DAEMON, &sync_daemon::whole(role, daemon));
        let answer = self.order(numbers::CMD_NEW_DAEMON, about);
        answer.map_err(|refusal| refused(Order::StartDaemon, "", refusal))
    }

    /// Stops one end of the synchronisation; one that does not run is right.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn stop_sync_daemon(&mut self, role: SyncRole) -> Result<(), IpvsError> {
        let about = Attributes::default().nested(numbers::ABOUT_DAEMON, &sync_daemon::role(role));
        match self.order(numbers::CMD_DEL_DAEMON, about) {
            Err(refusal) if !refusal.is(Errno::ESRCH) => Err(refused(Order::StopDaemon, "", refusal)),
            _ => Ok(()),
        }
    }

    /// The ends of the synchronisation that run, whoever started them.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn sync_daemons(&mut self) -> io::Result<Vec<(SyncRole, SyncDaemon)>> {
        let all = self.message(numbers::CMD_GET_DAEMON, Attributes::default());
        let answers = self.requests.dump(&all)?;
        Ok(answers.iter().filter_map(|answer| sync_daemon::read(&answer.attributes)).collect())
    }

    /// Room for the kernel's answers.
    pub fn set_receive_buffer(&self, wanted: ReceiveBuffer) {
        self.requests.set_receive_buffer(wanted);
    }

    fn order(&mut self, command: u8, about: Attributes) -> Result<(), Refusal> {
        let message = self.message(command, about);
        self.requests.perform(std::iter::once(message), 0).pop().unwrap_or(Err(Refusal::NoAnswer))
    }

    fn message(&self, command: u8, about: Attributes) -> GenericMessage {
        GenericMessage::new(self.family, command, about)
    }
}

/// The commands that a change takes.
fn messages(change: &Change) -> impl Iterator<Item = (u8, Attributes)> {
    use encode::{destination_id, of_destination, of_service, service_id, whole_destination, whole_service};
    let (command, about) = match change {
        Change::AddService(id, settings) => {
            (numbers::CMD_NEW_SERVICE, of_service(|list| whole_service(list, id, settings)))
        }
        Change::SetService(id, settings) => {
            (numbers::CMD_SET_SERVICE, of_service(|list| whole_service(list, id, settings)))
        }
        Change::RemoveService(id) => (numbers::CMD_DEL_SERVICE, of_service(|list| service_id(list, id))),
        Change::AddDestination(service, id, settings) => {
            (numbers::CMD_NEW_DEST, of_destination(service, |list| whole_destination(list, id, settings)))
        }
        Change::SetDestination(service, id, settings) => {
            (numbers::CMD_SET_DEST, of_destination(service, |list| whole_destination(list, id, settings)))
        }
        Change::RemoveDestination(service, id) => {
            (numbers::CMD_DEL_DEST, of_destination(service, |list| destination_id(list, id)))
        }
        Change::Flush => (numbers::CMD_FLUSH, Attributes::default()),
    };
    // The second adds one that is missing and does nothing to one that is there. To wait for the answer to the first would
    // be to send what follows without it.
    let changes = matches!(change, Change::SetDestination(..));
    let second = changes.then(|| (numbers::CMD_NEW_DEST, about.clone()));
    std::iter::once((command, about)).chain(second)
}

/// What became of a change, by the next answers: as many as it took commands.
fn outcome(
    change: &Change,
    answers: &mut impl Iterator<Item = Result<(), Refusal>>,
) -> Result<(), IpvsError> {
    let mut next = || answers.next().unwrap_or(Err(Refusal::NoAnswer));
    let (answer, fine): (_, &[Errno]) = match change {
        Change::AddService(..) | Change::AddDestination(..) => (next(), &[Errno::EEXIST]),
        // The kernel's numbers for a real server that is not there, and for a service.
        Change::RemoveService(..) | Change::RemoveDestination(..) => (next(), &[Errno::ENOENT, Errno::ESRCH]),
        Change::SetDestination(..) => {
            let (changed, added) = (next(), next());
            let is_missing = changed.as_ref().is_err_and(|refusal| refusal.is(Errno::ENOENT));
            (if is_missing { added } else { changed }, &[])
        }
        Change::SetService(..) | Change::Flush => (next(), &[]),
    };
    let Err(refusal) = answer else { return Ok(()) };
    let is_fine = fine.iter().any(|errno| refusal.is(*errno));
    let error = refused_change(change, refusal);
    if is_fine {
        info!("{error}");
        return Ok(());
    }
    Err(error)
}
