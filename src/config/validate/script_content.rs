//! Warns about the content of the scripts that have passed validation.

use vrrpd_host::script::{BadHeader, Operation};
use vrrpd_model::config::Command;

use crate::context::Context;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Reports the faults in a command's scripts. The command stays in the configuration, so that it works as soon as its
/// file is repaired or its interpreter is installed, as in keepalived.
pub(super) fn check(command: &Command, position: Position, context: &mut Context<'_>) {
    let (Some(scripts), Some(path)) = (context.host.scripts(), command.argv.first()) else { return };
    match scripts.bad_header(path) {
        None | Some(BadHeader::Absent | BadHeader::ByteOrderMark) => {}
        Some(why @ (BadHeader::ReturnInPath | BadHeader::Interpreter(_))) => {
            context
                .problems
                .add(position, ProblemKind::Script { path: path.clone(), why: why.to_string(), noted: true });
        }
        Some(why @ (BadHeader::ReturnInArgument | BadHeader::AbsentWithReturn | BadHeader::NotInPath(_))) => {
            context.warn(position, "script", format!("`{path}` {why}"));
        }
    }
    for found in scripts.occurrences(&command.argv) {
        if found.operation != Operation::NamesKeepalived {
            continue;
        }
        let place = found.place.map(|(file, line)| format!("{}:{line}", file.display()));
        // Thousands of instances may share one script.
        if place.clone().is_none_or(|place| context.defined.reported_script_lines.insert(place)) {
            context.problems.add(position, ProblemKind::NamesKeepalived { place });
        }
    }
}

/// Whether the kernel refuses to execute the command because of its `#!` line.
pub(super) fn lacks_interpreter(command: &Command, context: &Context<'_>) -> bool {
    let header = command.argv.first().and_then(|name| context.host.scripts()?.bad_header(name));
    header.is_some_and(|header| header.prevents_execution())
}
