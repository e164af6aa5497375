//! Applies one edit to all nodes by following the text of a plan's `procedure`.

use std::collections::VecDeque;

use vrrpd_proto::engine::OperatorAction as Command;
use vrrpd_simulate::lan::Host;

use super::events::Loader;
use super::preview::is_in_maintenance;
use super::settings::Edit;

#[derive(Clone, Debug)]
pub(super) enum Instruction {
    /// Run a `maintenance` command for these instances and sync groups.
    Run(Command, Vec<String>),
    Load(Edit, Loader),
}

/// The remaining instructions, each with its node. Each is repeated until it has taken effect.
#[derive(Debug, Default)]
pub(super) struct Rollout {
    steps: VecDeque<(usize, Instruction)>,
}

impl Rollout {
    /// Without a `procedure`, the `nodes` load the edit in the given order.
    pub(super) fn new(procedure: &[String], load: &Instruction, nodes: &[usize], master: usize) -> Self {
        if procedure.is_empty() {
            return Self { steps: nodes.iter().map(|node| (*node, load.clone())).collect() };
        }
        let backups: Vec<usize> = nodes.iter().copied().filter(|node| *node != master).collect();
        let mut steps = VecDeque::new();
        for line in procedure {
            let mut roles = [(line.find("master"), &[master][..]), (line.find("backup"), &backups[..])];
            roles.sort_unstable();
            for &node in roles.iter().filter(|(mention, _)| mention.is_some()).flat_map(|(_, nodes)| *nodes) {
                steps.extend(line.split('`').nth(1).map(|command| (node, parse(command))));
                steps.extend(line.contains("reload").then(|| (node, load.clone())));
            }
        }
        Self { steps }
    }

    pub(super) fn current(&self) -> Option<&(usize, Instruction)> {
        self.steps.front()
    }

    /// Drops the instructions of `node` up to and including its reload.
    pub(super) fn record_load(&mut self, node: usize) {
        self.steps.retain(|(other, step)| {
            *other != node || matches!(step, Instruction::Run(Command::LeaveMaintenance, _))
        });
    }

    /// Makes a repetition of the current command use `--force`, because a backup may have become the last master.
    pub(super) fn record_attempt(&mut self) {
        if let Some((_, Instruction::Run(Command::EnterMaintenance { force, .. }, _))) =
            self.steps.front_mut()
        {
            *force = true;
        }
    }

    /// Drops the current command if it has taken effect on `host`, and returns whether it has.
    pub(super) fn complete_command(&mut self, host: &Host) -> bool {
        let Some((_, Instruction::Run(command, names))) = self.current() else { return false };
        let model = host.model();
        let is_complete = names.iter().all(|name| {
            let group = model.sync_groups.iter().find(|group| group.name == *name);
            let name = group.map_or(name, |group| &group.members[0]);
            let instance = model.instances.iter().find(|instance| instance.name == *name);
            instance
                .is_some_and(|one| is_in_maintenance(host, one) != (*command == Command::LeaveMaintenance))
        });
        if is_complete {
            self.steps.pop_front();
        }
        is_complete
    }
}

fn parse(command: &str) -> Instruction {
    let enter = |force| Command::EnterMaintenance { release: force, force };
    let words: Vec<&str> = command.split(' ').collect();
    let (action, names) = match &words[..] {
        ["vrrpd", "maintenance", "on", "--force", "--release", names @ ..] => (enter(true), names),
        ["vrrpd", "maintenance", "on", names @ ..] => (enter(false), names),
        ["vrrpd", "maintenance", "off", names @ ..] => (Command::LeaveMaintenance, names),
        _ => panic!("the procedure has an unknown command: {command}"),
    };
    Instruction::Run(action, names.iter().map(ToString::to_string).collect())
}
