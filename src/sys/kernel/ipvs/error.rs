//! IPVS errors, formatted as in keepalived's log.

use nix::errno::Errno;
use vrrpd_model::config::virtual_server::Protocol;
use vrrpd_proto::balancer::{Change, DestinationId, Selector, ServiceId};

use crate::kernel::netlink::NetlinkError;

/// Why IPVS is unavailable, or why a command failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IpvsError {
    /// The kernel has no IPVS, or this process may not use it.
    #[error("IPVS: Can't initialize ipvs: {0}")]
    Unavailable(String),
    /// The kernel rejected an IPVS command. `line` is the log line in keepalived's wording.
    #[error("{line}")]
    Refused { refusal: NetlinkError, line: String },
}

/// An IPVS command, with the number of its legacy `IP_VS_SO_SET_*` socket option. keepalived logs that option's name,
/// which ends in the variant's name in upper case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Add = 1154,
    Edit = 1155,
    Del = 1156,
    Flush = 1157,
    AddDest = 1159,
    DelDest = 1160,
    EditDest = 1161,
    Timeout = 1162,
    StartDaemon = 1163,
    StopDaemon = 1164,
}

impl Operation {
    /// keepalived's description of `errno` for this command.
    fn reason(self, errno: Errno) -> &'static str {
        match (self, errno) {
            (Self::Add, Errno::EEXIST) => "Service already exists",
            (Self::Add | Self::Edit, Errno::ENOENT) => "Scheduler or persistence engine not found",
            (Self::AddDest, Errno::EEXIST) => "Destination already exists",
            (Self::DelDest, Errno::ENOENT) => "No such destination",
            (Self::StartDaemon, Errno::EEXIST) => "Daemon has already run",
            _ => errno.desc(),
        }
    }
}

/// The error for a rejected command. `about` names the affected entry, and may be empty.
pub(super) fn refused(operation: Operation, about: &str, refusal: NetlinkError) -> IpvsError {
    let why = match &refusal {
        NetlinkError::NoAnswer => refusal.to_string(),
        NetlinkError::Errno { errno, .. } => {
            // The kernel returns ESRCH for a missing service, but keepalived's library reports ENOENT.
            let errno = Some(Errno::from_raw(*errno)).filter(|errno| *errno != Errno::ESRCH);
            let errno = errno.unwrap_or(Errno::ENOENT);
            format!("{}({})", operation.reason(errno), errno as i32)
        }
    };
    let about = if about.is_empty() { String::new() } else { format!(" ({about})") };
    let name = format!("{operation:?}").to_uppercase();
    let line = format!("IPVS cmd IP_VS_SO_SET_{name}({}) error: {why}{about}", operation as u16);
    IpvsError::Refused { refusal, line }
}

/// The error for a change to the IPVS table that the kernel rejected.
pub(super) fn refused_change(change: &Change, refusal: NetlinkError) -> IpvsError {
    let (operation, about) = match change {
        Change::AddService(id, _) => (Operation::Add, service(id)),
        Change::SetService(id, _) => (Operation::Edit, service(id)),
        Change::RemoveService(id) => (Operation::Del, service(id)),
        Change::AddDestination(of, id, _) => (Operation::AddDest, destination(of, id)),
        Change::SetDestination(of, id, _) => (Operation::EditDest, destination(of, id)),
        Change::RemoveDestination(of, id) => (Operation::DelDest, destination(of, id)),
        Change::Flush => (Operation::Flush, String::new()),
    };
    refused(operation, &about, refusal)
}

fn service(id: &ServiceId) -> String {
    match id.selector {
        Selector::Fwmark(mark) => format!("Fwm {mark}"),
        Selector::Address { protocol, address, port } => {
            let protocol = match protocol {
                Protocol::Tcp => "tcp",
                Protocol::Udp => "udp",
                Protocol::Sctp => "sctp",
            };
            format!("{address}:{protocol}:{port}")
        }
    }
}

fn destination(of: &ServiceId, id: &DestinationId) -> String {
    format!("{} -> {}:{}", service(of), id.address, id.port)
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::Family;

    use super::*;

    #[test]
    fn refusals_read_as_in_the_log_of_keepalived() {
        let refusal = |errno: Errno| NetlinkError::Errno { errno: errno as i32, text: None };
        let address = |address: &str, protocol, port| {
            let address = address.parse().unwrap();
            ServiceId { family: Family::of(address), selector: Selector::Address { protocol, address, port } }
        };
        let marked = ServiceId { family: Family::V4, selector: Selector::Fwmark(5) };
        let [v4, v6] = [("10.0.0.100", Protocol::Tcp), ("fd00::100", Protocol::Sctp)]
            .map(|(ip, protocol)| address(ip, protocol, 80));
        let real = |address: &str, port| DestinationId { address: address.parse().unwrap(), port };
        let cases = [
            (
                refused_change(
                    &Change::RemoveDestination(v4, real("10.1.1.2", 8080)),
                    refusal(Errno::ENOENT),
                ),
                "IPVS cmd IP_VS_SO_SET_DELDEST(1160) error: No such destination(2) (10.0.0.100:tcp:80 -> 10.1.1.2:8080)",
            ),
            (
                refused_change(&Change::RemoveDestination(v6, real("fd00:1::2", 80)), refusal(Errno::ESRCH)),
                "IPVS cmd IP_VS_SO_SET_DELDEST(1160) error: No such destination(2) (fd00::100:sctp:80 -> fd00:1::2:80)",
            ),
            (
                refused_change(&Change::RemoveService(marked), refusal(Errno::ESRCH)),
                "IPVS cmd IP_VS_SO_SET_DEL(1156) error: No such file or directory(2) (Fwm 5)",
            ),
            (
                refused(Operation::Add, "Fwm 5", refusal(Errno::ENOENT)),
                "IPVS cmd IP_VS_SO_SET_ADD(1154) error: Scheduler or persistence engine not found(2) (Fwm 5)",
            ),
            (
                refused(Operation::StartDaemon, "", refusal(Errno::EEXIST)),
                "IPVS cmd IP_VS_SO_SET_STARTDAEMON(1163) error: Daemon has already run(17)",
            ),
        ];
        for (error, line) in cases {
            assert_eq!(error.to_string(), line);
        }
    }
}
