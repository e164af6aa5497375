//! Generates the configuration of a node. Whatever a scenario does not need keeps its default.

use std::path::{Path, PathBuf};

use super::cluster::Deployment;
use super::scenario::{Scenario, Setup, Variant};
use crate::pair::configuration::{block, global_defs, instances};
use crate::pair::lab::Lab;
use crate::pair::{Node, Program};

/// The argument of `drain_connections`. Every download ends sooner.
const DRAIN_SECONDS: u32 = 30;

/// keepalived has no commands, so an operator moves its VIPs by writing 1 to a tracked file.
#[derive(Clone, Copy)]
pub(super) enum TrackedFile {
    /// Lowers the priority below that of the peer, which then preempts.
    Switchover,
    /// Puts the instances into the FAULT state.
    Maintenance,
}

impl TrackedFile {
    pub(super) const ALL: [Self; 2] = [Self::Switchover, Self::Maintenance];

    pub(super) fn path(self, directory: &Path) -> PathBuf {
        directory.join(self.name())
    }

    fn name(self) -> &'static str {
        match self {
            Self::Switchover => "switchover",
            Self::Maintenance => "maintenance",
        }
    }

    fn definition(self, directory: &Path) -> String {
        let weight = match self {
            Self::Switchover => -60,
            Self::Maintenance => 0,
        };
        let body = format!("file {}\nweight {weight}", self.path(directory).display());
        block(&format!("track_file {}", self.name()), &body)
    }
}

impl Deployment for Scenario {
    fn program(&self) -> Program {
        self.setup().program()
    }

    fn configuration(&self, lab: &Lab, node: Node, directory: &Path) -> String {
        let mut text = global_defs(&global_settings(*self));
        let mut settings = vec![format!("priority {}", self.priority(node))];
        if self.setup() == Setup::Keepalived {
            text.extend(TrackedFile::ALL.map(|file| file.definition(directory)));
            settings.push(block("track_file", &TrackedFile::ALL.map(TrackedFile::name).join("\n")));
        }
        text + &instances(lab, node, &settings)
    }
}

fn global_settings(scenario: Scenario) -> Vec<String> {
    let mut lines = Vec::new();
    if scenario.setup() == Setup::Drain {
        lines.push(format!("drain_connections {DRAIN_SECONDS}"));
    }
    if scenario.variant() == Variant::FastHandover && scenario.setup() != Setup::Keepalived {
        lines.push("fast_handover".to_owned());
    }
    lines
}
