//! Tracked files, processes and BFD sessions, and the settings for tracking link state.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::units::{IfName, Weight};

/// An entry of `track_file`, `track_process` or `track_bfd`, with defaults taken from the block that it
/// names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tracked {
    /// Name of a block in [`super::Model::track_files`], [`super::Model::track_processes`] or
    /// [`super::Model::bfd_instances`].
    pub name: String,
    /// The tracked object's weight: from the tracking entry's `weight`, or else from the block that defines the object.
    pub weight: Weight,
    /// Whether the tracked object's effect is inverted: set by `reverse` or `noreverse`, or else by its own block.
    pub reverse: bool,
}

/// A `track_file` block (old name `vrrp_track_file`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackFile {
    /// Name of the `track_file` block.
    pub name: String,
    /// `weight`: the default for `track_file` entries that name this block.
    pub weight: Weight,
    /// `weight N reverse`: by default, `track_file` entries invert the effect of the file's value.
    pub reverse: bool,
    /// `file`: path of the tracked file. Its directory existed when the configuration was read.
    pub path: String,
    /// `init_file`: the value to write to the tracked file at startup.
    pub initial: Option<InitialContent>,
}

/// `init_file`: the initial content of a tracked file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitialContent {
    /// The number that `init_file` writes to the tracked file. The default is 0.
    pub value: i32,
    /// `overwrite`: write the `init_file` value even if the tracked file already exists.
    pub overwrite: bool,
}

/// A `vrrp_track_process` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackProcess {
    /// Name of the `vrrp_track_process` block.
    pub name: String,
    /// `weight`: the default for `track_process` entries that name this block.
    pub weight: Weight,
    /// `weight N reverse`: by default, `track_process` entries invert the effect of the process's state.
    pub reverse: bool,
    /// First argument of `process`: the process name, or the path that the process was started with.
    pub process: String,
    /// The remaining arguments of `process`, which are matched against the process's command line.
    pub parameters: Vec<String>,
    /// `param_match`: how the parameters are compared with a process's arguments. `None` ignores the
    /// parameters.
    pub parameter_match: Option<ParameterMatch>,
    /// `full_command`: match against the command line instead of the process name. Parameters imply this.
    pub full_command: bool,
    /// `quorum`: minimum number of matching processes, 1 by default. If this and `quorum_max` are 0, no
    /// matching process may run.
    pub quorum: u32,
    /// `quorum_max`: maximum number of matching processes.
    pub quorum_max: Option<u32>,
    /// `terminate_delay`: how long the quorum must be missed before it is reported as lost.
    pub terminate_delay: Duration,
    /// `fork_delay`: how long the quorum must be met before it is reported as reached.
    pub fork_delay: Duration,
}

/// `param_match`: how the configured parameters are compared with a process's arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParameterMatch {
    /// A tracked process's arguments must equal the configured parameters. This is the default if there are parameters.
    Exact,
    /// `param_match partial`: a tracked process's arguments must start with the configured parameters.
    Partial,
    /// `param_match initial`: a tracked process's arguments must start with the configured parameters. The last
    /// parameter may be just a prefix of its argument.
    Initial,
}

/// One interface in `interface_up_down_delays`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpDownDelay {
    /// Interface name.
    pub name: IfName,
    /// How long the link must stay down before it is treated as down, at most 255 s.
    pub down: Duration,
    /// How long the link must stay up before it is treated as up, at most 255 s.
    pub up: Duration,
}

/// The method for polling an interface's link state every second, instead of waiting for netlink
/// notifications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Linkbeat {
    /// Poll the link state with the first of `MII`, `ETHTOOL` and `IOCTL` that the interface supports.
    Any,
    /// `MII`: poll the link state by reading the link bit of the PHY's status register.
    Mii,
    /// `ETHTOOL`: poll the link state by asking the network driver.
    Ethtool,
    /// `IOCTL`: poll the link state by reading the interface flags.
    Ioctl,
}

impl TrackProcess {
    /// Whether `count` matching processes satisfy `quorum` and `quorum_max`.
    pub fn is_met_by(&self, count: u32) -> bool {
        count >= self.quorum && self.quorum_max.is_none_or(|max| count <= max)
    }
}
