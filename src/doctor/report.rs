//! The result of `vrrpd doctor`. Names from the kernel or the configuration are not escaped yet.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use vrrpd_model::config::virtual_server::Service;
use vrrpd_model::units::{Family, IfName, Priority, Vrid};

use super::code::{Code, Severity};
use super::difference::Difference;

/// Maximum number of senders, chains or findings of one kind that are listed for an instance.
pub(super) const MAX_LISTED: usize = 8;

/// The findings of one run, and what it could not check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The instances, in configuration order.
    pub instances: Vec<InstanceReport>,
    pub servers: Vec<ServerFinding>,
    /// The differences from keepalived that concern this node.
    pub migration: Vec<FileFinding>,
    /// Differences that are no warnings, because keepalived is not running and the node may never have used it.
    pub migration_notes: Vec<FileFinding>,
    /// The senders of adverts that belong to none of the instances, by interface and VRID.
    pub routers: Vec<Router>,
    /// The number of further routers, which are not listed.
    pub omitted_routers: usize,
    pub carp_hosts: Vec<CarpHost>,
    pub unchecked: Vec<Unchecked>,
    /// Whether no daemon has answered a status query. That is no finding, because the host may be about to get one.
    pub is_daemon_absent: bool,
    /// Whether keepalived runs in place of vrrpd.
    pub is_before_migration: bool,
}

impl Report {
    /// Counts the findings with this severity.
    pub fn count(&self, severity: Severity) -> usize {
        let of_instances = self.instances.iter().flat_map(|instance| &instance.findings);
        let all = of_instances.chain(self.servers.iter().map(|server| &server.finding));
        let all = all.chain(self.migration.iter().map(|one| &one.finding));
        all.filter(|finding| finding.severity == severity).count()
    }
}

/// The findings for one `vrrp_instance`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstanceReport {
    pub name: String,
    pub interface: Option<IfName>,
    pub vrid: Vrid,
    pub family: Family,
    pub is_multicast: bool,
    /// Whether every check was made, and a unicast node that holds the VIP saw an advert.
    pub is_checked: bool,
    /// The source address of the last advert for this virtual router, and whether this node sent it.
    pub master: Option<(IpAddr, bool)>,
    /// The priority in the last advert of another node.
    pub peer_priority: Option<Priority>,
    /// The running daemon's verdict on the VIPs.
    pub availability: Option<Availability>,
    /// See [`DaemonVerdict::holder`](super::DaemonVerdict::holder).
    pub holder: Option<String>,
    /// The known causes of that verdict and of the findings. They do not affect the exit status.
    pub causes: Vec<CauseAndRemedy>,
    pub findings: Vec<Finding>,
    /// What the run could not verify in the host's present state, and advice. Notes do not affect the exit status.
    pub notes: Vec<String>,
}

impl InstanceReport {
    pub fn has_error(&self) -> bool {
        self.findings.iter().any(|finding| finding.severity == Severity::Error)
    }

    pub fn has_finding(&self, code: Code) -> bool {
        self.findings.iter().any(|finding| finding.code == code)
    }

    /// Makes `mismatches` the only causes, and removes the guesses about why another host has the VIPs.
    pub(super) fn explain_split_brain(&mut self, mismatches: Vec<CauseAndRemedy>) {
        self.causes = mismatches;
        for finding in &mut self.findings {
            if finding.code == Code::DuplicateAddress {
                finding.notes.clear();
            }
        }
    }
}

/// The state of the VIPs of an instance, according to the running daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Availability {
    Held,
    NoStandby,
    /// The master has a failure that may not affect clients.
    Degraded,
    MasterFailing,
    NoMaster,
    SplitBrain,
    Unknown,
}

impl Availability {
    pub fn is_outage(self) -> bool {
        matches!(self, Self::MasterFailing | Self::NoMaster | Self::SplitBrain)
    }
}

/// A failure or a difference between the nodes, with its repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CauseAndRemedy {
    pub message: String,
    pub remedy: String,
}

/// A finding that concerns virtual servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerFinding {
    /// The first virtual server that is affected.
    pub service: Service,
    pub finding: Finding,
}

/// A finding that concerns a line of the configuration, a script or a systemd unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileFinding {
    pub file: PathBuf,
    /// The line number, or 0 for the whole file.
    pub line: u32,
    pub finding: Finding,
}

impl FileFinding {
    pub fn new(difference: Difference, file: PathBuf, line: u32, text: &str) -> Self {
        let code = Code::Migration(difference);
        let number = if line == 0 { String::new() } else { format!(":{line}") };
        let mut finding = Finding::new(code, format!("{}{number}: {text}", file.display()));
        finding.notes.push(code.remedy().to_owned());
        Self { file, line, finding }
    }
}

/// One fault, with its likely cause and repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub code: Code,
    /// The code's severity, or a warning if the evidence is inconclusive.
    pub severity: Severity,
    pub message: String,
    /// Likely causes and limits of the method, one line each.
    pub notes: Vec<String>,
    /// Shell commands that together repair the fault until the next reboot.
    pub commands: Vec<String>,
}

impl Finding {
    pub(super) fn new(code: Code, message: String) -> Self {
        Self { code, severity: code.severity(), message, notes: Vec::new(), commands: Vec::new() }
    }
}

/// Shortens `findings` to [`MAX_LISTED`], and notes the number of the others on the last.
pub(super) fn bounded(findings: impl IntoIterator<Item = Finding>) -> Vec<Finding> {
    let mut findings = findings.into_iter();
    let mut listed: Vec<Finding> = findings.by_ref().take(MAX_LISTED).collect();
    if let (Some(last), more @ 1..) = (listed.last_mut(), findings.count()) {
        last.notes.push(format!("{more} more findings of this kind are not listed"));
    }
    listed
}

/// A sender of adverts, with the contents of its last one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Router {
    pub interface: IfName,
    pub vrid: Vrid,
    pub source: IpAddr,
    pub destination: IpAddr,
    /// Whether this host is the sender.
    pub is_local: bool,
    pub version: u8,
    pub priority: u8,
    pub interval: Duration,
    pub addresses: Vec<IpAddr>,
}

/// A host that sends the adverts of CARP, which has the same protocol number as VRRP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CarpHost {
    pub interface: IfName,
    /// The virtual host ID, which selects the virtual MAC address as a VRID does.
    pub host_id: Vrid,
    pub source: IpAddr,
}

/// A check that was not made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unchecked {
    pub what: String,
    pub reason: String,
    /// Whether the reason is also one of the [`InstanceReport::causes`].
    pub repeats_cause: bool,
}
