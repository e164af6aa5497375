//! The codes and kinds of problems, conflicts, findings and errors in the API.

use std::fmt;

use serde::{Deserialize, Serialize};
use vrrpd_proto::health::{Code, ObjectKind};

use super::open_enum::open_enum;

/// The code of a health problem.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum ProblemCode {
    /// A code that this version knows.
    Known(Code),
    /// A code that a later version has added.
    Other(String),
}

impl ProblemCode {
    /// Returns the name in JSON and in metric labels.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Known(code) => code.as_str(),
            Self::Other(name) => name,
        }
    }

    /// Returns the code, unless a later version has added it.
    pub fn known(&self) -> Option<Code> {
        match self {
            Self::Known(code) => Some(*code),
            Self::Other(_) => None,
        }
    }

    pub(crate) fn is(&self, code: Code) -> bool {
        self.known() == Some(code)
    }
}

impl From<String> for ProblemCode {
    fn from(name: String) -> Self {
        Code::from_name(&name).map_or(Self::Other(name), Self::Known)
    }
}

impl From<ProblemCode> for String {
    fn from(code: ProblemCode) -> Self {
        code.as_str().to_owned()
    }
}

impl fmt::Display for ProblemCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

open_enum! {
    /// The type of object that a health problem concerns.
    #[allow(missing_docs, reason = "`ObjectKind` describes the variants")]
    ReportedObjectKind {
        Instance = "instance",
        Interface = "interface",
        Check = "check",
        TrackFile = "track_file",
        TrackProcess = "track_process",
        BfdSession = "bfd_session",
        Takeover = "takeover",
        Service = "service",
        Node = "node",
        VirtualServer = "virtual_server",
        RealServer = "real_server",
        File = "file",
        Process = "process",
        SyncGroup = "sync_group",
        Route = "route",
    }
}

impl From<ObjectKind> for ReportedObjectKind {
    fn from(kind: ObjectKind) -> Self {
        match kind {
            ObjectKind::Instance => Self::Instance,
            ObjectKind::Interface => Self::Interface,
            ObjectKind::Check => Self::Check,
            ObjectKind::TrackFile => Self::TrackFile,
            ObjectKind::TrackProcess => Self::TrackProcess,
            ObjectKind::BfdSession => Self::BfdSession,
            ObjectKind::Takeover => Self::Takeover,
            ObjectKind::Service => Self::Service,
            ObjectKind::Node => Self::Node,
            ObjectKind::VirtualServer => Self::VirtualServer,
            ObjectKind::RealServer => Self::RealServer,
            ObjectKind::File => Self::File,
            ObjectKind::Process => Self::Process,
            ObjectKind::SyncGroup => Self::SyncGroup,
            ObjectKind::Route => Self::Route,
        }
    }
}

open_enum! {
    /// The kind of a conflict with another host, or of an alert about another node.
    #[allow(missing_docs, reason = "`Conflict` and `NodeAlert` of the protocol describe the variants")]
    ConflictKind {
        SecondMaster = "second_master",
        AddressClaimed = "address_claimed",
        ForeignRouter = "foreign_router",
        Disagreement = "disagreement",
        AdvertsBlocked = "adverts_blocked",
        SplitBrain = "split_brain",
        NoStandby = "no_standby",
        ConfigDrift = "config_drift",
        MasterUnreachable = "master_unreachable",
    }
}

open_enum! {
    /// The kind of a conclusion from comparing the nodes.
    FindingKind {
        /// A VIP is on several nodes.
        SplitBrain = "split_brain",
        /// No node holds the VIP.
        NoMaster = "no_master",
        /// Critical if a check has been failing on the master, and no failover has followed. A warning if something
        /// else that the master tracks is failing, a failover may still follow, or only backups have a VIP or a virtual
        /// server.
        MasterFailing = "master_failing",
        /// Critical if the client probe fails on every node that runs it. A warning if it succeeds on another node.
        ClientProbeFailed = "client_probe_failed",
        /// The master still advertises, but no longer answers polls.
        MasterUnreachable = "master_unreachable",
        /// A member of a sync group does not hear the master that the other members hear.
        AdvertsMissing = "adverts_missing",
        /// No other node could take over from the master.
        NoStandby = "no_standby",
        /// The running configurations differ in a way that `vrrpd check --cluster` reports.
        ConfigDrift = "config_drift",
        /// A node does not answer.
        UnknownNode = "unknown_node",
        /// A switchover to a node would be refused, but a standby is not known to be missing.
        NodeDegraded = "node_degraded",
        /// A node is in maintenance.
        Maintenance = "maintenance",
    }
}

impl FindingKind {
    /// Returns the problem code that has the same name. `unknown_node` and `node_degraded` have none, because they
    /// are never listed among this node's problems.
    pub(crate) fn code(&self) -> Option<Code> {
        Code::from_name(self.as_str())
    }
}

open_enum! {
    /// Why the API has rejected a request.
    ErrorCode {
        /// The request is malformed.
        BadRequest = "bad_request",
        /// The path does not support the HTTP method.
        Method = "method",
        /// The user may not run the command.
        NotPermitted = "not_permitted",
        /// The daemon has too many connections, or another command is in progress.
        Busy = "busy",
        /// A process of the daemon does not respond.
        WorkerSilent = "worker_silent",
        /// The configuration has no `nodes` line.
        NoNodes = "no_nodes",
        /// The `timeout` parameter is invalid.
        Timeout = "timeout",
        /// The node has no instance or other object with the requested name.
        UnknownName = "unknown_name",
        /// The `names` parameter is invalid.
        UnknownNames = "unknown_names",
        /// The daemon does not serve the path.
        UnknownPath = "unknown_path",
        /// The condition to wait for is invalid.
        UnknownState = "unknown_state",
    }
}
