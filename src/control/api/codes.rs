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
    #[allow(missing_docs, reason = "`FindingKind` describes the variants")]
    ReportedFindingKind {
        SplitBrain = "split_brain",
        NoMaster = "no_master",
        MasterFailing = "master_failing",
        ClientProbeFailed = "client_probe_failed",
        MasterUnreachable = "master_unreachable",
        AdvertsMissing = "adverts_missing",
        NoStandby = "no_standby",
        ConfigDrift = "config_drift",
        UnknownNode = "unknown_node",
        NodeDegraded = "node_degraded",
        Maintenance = "maintenance",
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
