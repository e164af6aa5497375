//! References to the SNMP values that change at run time. The tables store them, and each request resolves them.

use serde::{Deserialize, Serialize};
use vrrpd_proto::vrrp::Counters;

use super::value::Value;

/// A reference to an SNMP value that changes at run time. Each `u32` is the index of an instance, server or
/// tracked object in the configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Variable {
    /// The state of an instance, as KEEPALIVED-MIB numbers it.
    State(u32),
    /// The effective priority of an instance.
    Priority(u32),
    /// Whether an instance's VIPs, routes and rules are installed.
    Installed(u32),
    /// The state of an instance, numbered as in VRRP-MIB and VRRPV3-MIB.
    Role(u32),
    /// The address of an instance's current master: an `InetAddress` if the `bool` is true, else an
    /// `IpAddress`.
    Master(u32, bool),
    /// The source address of an instance's adverts: an `InetAddress` if the `bool` is true, else an
    /// `IpAddress`.
    Source(u32, bool),
    /// When an instance left INIT or FAULT, measured from the loading of the configuration.
    Since(u32),
    /// The time since an instance left INIT or FAULT.
    UpTime(u32),
    /// Why an instance became MASTER.
    MasterReason(u32),
    /// The most frequent protocol error in the packets that an instance received.
    LastError(u32),
    /// A VRRP statistic of one instance.
    Counted(u32, Statistic, NumberType),
    /// A VRRP statistic summed over all instances.
    Total(Statistic, NumberType),
    /// An SNMP value of a virtual server, of its sorry server, or of one of its real servers.
    Server(u32, Server, ServerVariable),
    /// The ifIndex of an interface.
    IfIndex(String),
    /// The MAC address of an interface.
    MacAddress(String),
    /// The result of a `vrrp_script`.
    Script(u32),
    /// The number in a `track_file`.
    File(u32),
    /// The number of processes that a `vrrp_track_process` found.
    Processes(u32),
    /// Whether a `vrrp_track_process` has quorum.
    Quorum(u32),
}

/// The server that a row of an SNMP table describes, within one `virtual_server` block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Server {
    Virtual,
    Sorry,
    /// The real server at this index in the `virtual_server` block.
    Real(u32),
}

/// A dynamic value of a virtual server or real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ServerVariable {
    /// Whether any real server is up.
    IsAlive,
    /// The number of real servers that are up.
    Up,
    /// Whether the virtual server has quorum.
    HasQuorum,
    /// Whether this real server is up.
    RealIsUp,
    /// The real server's weight in the IPVS table.
    Weight,
    /// The number of the real server's health checks that have failed.
    Failed,
    /// The number of the real server's health checks that have no result yet.
    NotRun,
    /// An IPVS traffic counter or rate, selected by its index in `Traffic::counts`.
    Count(u8, NumberType),
    /// The number of active, inactive or persistent connections, by index in `Traffic::connections`.
    Connections(u8),
}

/// The SNMP type in which a 64-bit counter is exported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum NumberType {
    /// SNMP `Gauge32`, which saturates at its maximum.
    Gauge,
    /// SNMP `Counter32`, which wraps around.
    Counter,
    Counter64,
    /// The lower 32 bits of a 64-bit counter, as SNMP `Gauge32`.
    Low,
    /// The upper 32 bits of a 64-bit counter, as SNMP `Gauge32`.
    High,
}

impl NumberType {
    pub(crate) fn of(self, number: u64) -> Value {
        match self {
            Self::Gauge => Value::gauge(number),
            Self::Counter => Value::counter(number),
            Self::Counter64 => Value::Counter64(number),
            Self::Low => Value::gauge(number & u64::from(u32::MAX)),
            Self::High => Value::gauge(number >> 32),
        }
    }
}

/// A statistic in VRRP-MIB or VRRPV3-MIB.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Statistic {
    BecameMaster,
    Received,
    IntervalErrors,
    AuthFailures,
    HopLimitErrors,
    ReleasesReceived,
    ReleasesSent,
    TypeErrors,
    AddressListErrors,
    AuthTypeErrors,
    AuthMismatches,
    LengthErrors,
    ChecksumErrors,
    VersionErrors,
    /// Packets for a VRID that is not configured. vrrpd does not count them, so the value is always 0.
    VridErrors,
}

impl Statistic {
    pub(crate) const fn of(self, counters: &Counters) -> u64 {
        match self {
            Self::BecameMaster => counters.became_master,
            Self::Received => counters.received,
            Self::IntervalErrors => counters.interval_errors,
            Self::AuthFailures => counters.auth_failures,
            Self::HopLimitErrors => counters.hop_limit_errors,
            Self::ReleasesReceived => counters.release_received,
            Self::ReleasesSent => counters.release_sent,
            Self::TypeErrors => counters.type_errors,
            Self::AddressListErrors => counters.address_list_errors,
            Self::AuthTypeErrors => counters.auth_type_errors,
            Self::AuthMismatches => counters.auth_mismatches,
            Self::LengthErrors => counters.length_errors,
            Self::ChecksumErrors => counters.checksum_errors,
            Self::VersionErrors => counters.version_errors,
            Self::VridErrors => 0,
        }
    }
}
