//! The completion candidates for subcommands, options and their values.

use clap::{Arg, Command, ValueEnum};

use super::Candidate;
use super::names::Names;
use crate::cli::explain::{all_codes, configuration_codes, doctor_codes};
use crate::cli::info::SIGNAL_NAMES;
use crate::cli::{MessageFormat, ProgramName, definition};

const FAILOVER_GROUP: (&str, &str) =
    (vrrpd_config::lint::failover::GROUP, "The warnings that predict an outage");

pub(super) fn subcommands() -> Vec<Candidate> {
    let about = |command: &Command| command.get_about().map(ToString::to_string).unwrap_or_default();
    let root = definition(ProgramName::Vrrpd);
    root.get_subcommands().map(|command| (command.get_name().to_owned(), about(command))).collect()
}

/// Returns the options of `command`, each described by the first sentence of its help.
pub(super) fn options(command: &Command, only_long: bool) -> Vec<Candidate> {
    let mut candidates = Vec::new();
    for arg in command.get_arguments().filter(|arg| !arg.is_hide_set()) {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let summary =
            [". ", " [default"].iter().fold(&*help, |text, end| text.split(end).next().unwrap_or(text));
        let short = arg.get_short().filter(|_| !only_long).map(|short| format!("-{short}"));
        let long = arg.get_long().map(|long| format!("--{long}"));
        candidates.extend(short.into_iter().chain(long).map(|option| (option, summary.to_owned())));
    }
    candidates
}

/// Returns the values of `arg`, an argument of `subcommand`. `operands` are the positional arguments so far. `names` queries the
/// daemon, so it is called only if needed.
pub(super) fn of(
    subcommand: &str,
    arg: &Arg,
    operands: &[String],
    names: &dyn Fn() -> Names,
) -> Vec<Candidate> {
    let titled = |(code, title): (&str, &str)| (code.to_owned(), title.to_owned());
    match (subcommand, arg.get_id().as_str()) {
        ("status" | "why" | "watch", "name" | "names") => {
            let Names { instances, groups, virtual_servers, .. } = names();
            let servers = to_candidates(virtual_servers.into_keys(), "virtual server");
            [to_candidates(instances, "instance"), to_candidates(groups, "sync group"), servers].concat()
        }
        ("wait" | "switchover" | "maintenance" | "announce", "name" | "names") => {
            let Names { instances, groups, .. } = names();
            [to_candidates(instances, "instance"), to_candidates(groups, "sync group")].concat()
        }
        ("status", "expect") => {
            let states = |name: String| ["master", "backup"].map(|state| format!("{name}={state}"));
            to_candidates(names().instances.into_iter().flat_map(states), "")
        }
        ("service", "name") => to_candidates(names().services, "service"),
        (_, "virtual_server") => to_candidates(names().virtual_servers.into_keys(), "virtual server"),
        (_, "real_server") => {
            let real_servers = operands.first().and_then(|server| names().virtual_servers.remove(server));
            to_candidates(real_servers.unwrap_or_default(), "real server")
        }
        (_, "topic") => subcommands(),
        ("doctor", "allow" | "explain") => doctor_codes().map(titled).collect(),
        (_, "code" | "explain") => all_codes().chain([FAILOVER_GROUP]).map(titled).collect(),
        (_, "allow") => configuration_codes().map(titled).collect(),
        ("reload", "deny") => to_candidates(["warnings"], "Every warning of the plan"),
        (_, "deny") => {
            configuration_codes().chain([FAILOVER_GROUP, ("warnings", "Every warning")]).map(titled).collect()
        }
        (_, "signum") => to_candidates(SIGNAL_NAMES, ""),
        (_, "list_keywords") => to_candidates(["json"], ""),
        (_, "message_format") => {
            let formats = MessageFormat::value_variants().iter().filter_map(ValueEnum::to_possible_value);
            to_candidates(formats.map(|format| format.get_name().to_owned()), "")
        }
        _ => to_candidates(arg.get_possible_values().iter().map(|value| value.get_name()), ""),
    }
}

fn to_candidates(values: impl IntoIterator<Item = impl Into<String>>, description: &str) -> Vec<Candidate> {
    values.into_iter().map(|value| (value.into(), description.to_owned())).collect()
}
