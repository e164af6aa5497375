//! The `client_probe` line of a `vrrp_instance`.
//!
//! It has the arguments of `probe`, and options of its own. An invalid line is only ignored, because monitoring must
//! not stop the daemon.

use vrrpd_model::text::nearest;

use super::client_options::ClientOptions;
use super::kind::{arguments_of, parse_arguments};
use crate::draft::InstanceDraft;
use crate::invalid_probe::InvalidProbe;
use crate::keyword::line::{Line, LineResult, Rejected};
use crate::problem_kind::ProblemKind;

pub(in crate::keyword) fn parse(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let mut arguments = arguments_of(line).map_err(not_fatal)?.with_client_options();
    let probe = parse_arguments(&mut arguments, line).map_err(not_fatal)?;
    let position = line.first()?.position;
    for interface in probe.interfaces() {
        if !line.context.accepts_interface(interface, position) {
            let what = format!("names the interface {interface}, which does not exist; the line is ignored");
            return Err(line.ignored(position, what));
        }
    }
    draft.client_probes.push(arguments.into_client_options().into_line(probe));
    Ok(())
}

fn not_fatal(rejected: Rejected) -> Rejected {
    let problem = match rejected.problem {
        ProblemKind::Probe {
            error: InvalidProbe::Surplus(word) | InvalidProbe::UnknownOption(word),
            suggestion,
        } => {
            let suggestion = suggestion.or_else(|| nearest(&word, ClientOptions::TIMING).map(str::to_owned));
            ProblemKind::ClientProbe { error: InvalidProbe::UnknownClientOption(word), suggestion }
        }
        ProblemKind::Probe { error, suggestion } => {
            let suggestion = suggestion.map(|text| match text.strip_prefix("probe ") {
                Some(arguments) => format!("client_probe {arguments}"),
                None => text,
            });
            ProblemKind::ClientProbe { error, suggestion }
        }
        other => other,
    };
    Rejected { position: rejected.position, problem }
}
