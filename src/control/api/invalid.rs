//! The validation errors of operator commands.

use vrrpd_proto::engine::ServiceAction;

/// Why an operator command is invalid. Each number is the limit that was exceeded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidCommand {
    /// The request is not valid JSON, or has an unknown command or field.
    #[error("{0}")]
    Malformed(String),
    #[error("--for applies to `unmanage`, not to `{0}`")]
    DurationNotAllowed(ServiceAction),
    #[error("--for takes from one second to 366 days")]
    DurationOutOfRange,
    #[error("a node is to be named")]
    NoNode,
    #[error("--back cannot be combined with --release, --force or --for")]
    BackWithOptions,
    #[error("a reason has at most {0} bytes")]
    ReasonTooLong(usize),
    #[error("the end of a maintenance needs nothing but names")]
    MaintenanceOffWithOptions,
    #[error("there are --for and --until-boot")]
    DurationAndUntilBoot,
    #[error("an instance or a sync group is to be named, or --all")]
    NoInstance,
    #[error("an order has at most {0} names, or --all")]
    TooManyNames(usize),
    #[error("there are names and --all")]
    NamesAndAll,
    #[error("a weight is a number from 0 to {0}")]
    WeightTooHigh(u32),
    #[error("`ready` has no end")]
    ReadyWithDuration,
    #[error("an order counts for at least a second")]
    ZeroDuration,
    #[error("a reason is one line of at most {0} bytes")]
    ReasonNotOneLine(usize),
}
