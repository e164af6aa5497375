//! Which health problem accounts for which other one. `doctor`, `status`, `why` and the status page share this table.

use super::code::Code;

/// The codes that another problem can account for. None of them accounts for another.
pub const EFFECTS: [Code; 3] = [Code::SplitBrain, Code::NoStandby, Code::ConfigDrift];

/// Whether the problem `cause` accounts for `effect` on the same instance. `is_critical` is the severity of `cause`.
pub fn explains(cause: Code, is_critical: bool, effect: Code) -> bool {
    match (cause, effect) {
        (Code::ConfigMismatch | Code::VridMismatch | Code::MasterNotInPeers, Code::ConfigDrift) => true,
        // As warnings, these codes stand for conditions under which the election works.
        (Code::ConfigMismatch | Code::VridMismatch, Code::SplitBrain | Code::NoStandby)
        | (Code::AdvertsBlocked | Code::AdvertSendFailed | Code::DuplicateAddress, Code::SplitBrain) => {
            is_critical
        }
        _ => false,
    }
}
