//! Rejects an argument that is neither an option nor a subcommand, so that `vrrpd stop` does not start a daemon.

use std::path::Path;

use vrrpd_model::text::{nearest, visible};

use super::definition;
use crate::cli::flags::Flags;
use crate::cli::{Outcome, ProgramName};

/// Returns a usage error if the daemon's command line has a stray operand.
///
/// keepalived only warns about those, and command lines written for it must still start. An operand is therefore accepted with
/// `-t`, if it is empty like a quoted empty variable, and with `--dont-fork` if systemd starts the daemon (`is_service`) or if it
/// cannot be meant as a subcommand, like the file in `-g FILE`.
pub(in crate::cli) fn reject_operands(flags: &Flags, is_service: bool) -> Result<(), Outcome> {
    if flags.check_config || flags.config_test.is_some() {
        return Ok(());
    }
    let mut operands = flags.operands.iter().map(|operand| operand.to_string_lossy());
    let is_word = |operand: &str| operand.chars().all(|c| c.is_alphabetic() || c == '-' || c == '_');
    let is_accepted =
        |operand: &str| operand.is_empty() || flags.dont_fork && (is_service || !is_word(operand));
    operands.find(|operand| !is_accepted(operand)).map_or(Ok(()), |operand| Err(error(&operand)))
}

/// Returns the usage error for the unknown subcommand `word`.
pub(in crate::cli) fn error(word: &str) -> Outcome {
    let advice = advice(word).map(|advice| format!("; {advice}")).unwrap_or_default();
    Outcome::usage(format!(
        "unknown subcommand `{}`{advice}\nRun `vrrpd help` to list the subcommands.",
        visible(word)
    ))
}

fn advice(word: &str) -> Option<String> {
    let command = definition(ProgramName::Vrrpd);
    let meant = match word {
        "start" | "stop" | "restart" => {
            return Some(format!("use the service manager: `systemctl {word} vrrpd`"));
        }
        "validate" | "test" | "lint" | "configtest" | "check-config" => Some("check"),
        "diagnose" | "troubleshoot" => Some("doctor"),
        "format" => Some("fmt"),
        "failover" | "move" => Some("switchover"),
        "health" | "info" | "list" | "show" | "state" => Some("status"),
        "cluster" | "members" | "peers" => Some("nodes"),
        "history" | "log" | "logs" => Some("why"),
        "genhash" => Some("--genhash"),
        _ => nearest(word, command.get_subcommands().map(clap::Command::get_name)),
    };
    match meant {
        Some(meant) if meant == word => {
            Some("a subcommand must precede `--` and all other operands".to_owned())
        }
        Some(meant) => Some(format!("did you mean `vrrpd {meant}`?")),
        None => {
            Path::new(word).is_file().then(|| "a configuration file is selected with `-f FILE`".to_owned())
        }
    }
}
