//! `vrrp_script`: a periodic health check that instances can track.

use std::num::NonZeroU32;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Command;
use crate::units::Weight;

/// What one run of a `vrrp_script` does.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Test {
    /// Run a command; exit status 0 is success.
    Run(Command),
    /// `script "</path"`: success when the file can be opened for reading.
    Readable(String),
}

/// A `vrrp_script` block.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VrrpScript {
    /// Block name.
    pub name: String,
    /// `script`: the command to run or the file to test.
    pub test: Test,
    /// `interval`: time between starts; default 1 s.
    pub interval: Duration,
    /// `timeout`: a run that takes longer is killed and has failed; default the interval.
    pub timeout: Option<Duration>,
    /// `weight`; default 0.
    pub weight: Weight,
    /// `weight N reverse`.
    pub reverse: bool,
    /// `rise`: successes in a row from down to up; default 1.
    pub rise: NonZeroU32,
    /// `fall`: failures in a row from up to down; default 1.
    pub fall: NonZeroU32,
    /// `init_fail`: treat the script as failed until it first succeeds.
    pub init_fail: bool,
    /// Failures are ignored until the first success, because keepalived would disable this script or because
    /// it uses shell syntax although no shell runs it. [`Self::is_same`] ignores this derived flag.
    pub unproven: bool,
}

impl VrrpScript {
    /// Whether both blocks have the same configured settings.
    pub fn is_same(&self, other: &Self) -> bool {
        *self == Self { unproven: self.unproven, ..other.clone() }
    }
}
