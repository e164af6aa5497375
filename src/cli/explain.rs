//! `vrrpd explain`: lists and explains the codes of configuration checks, of health problems and of `vrrpd doctor`.

use clap::builder::Styles;
use vrrpd_config::lint::{self, failover};
use vrrpd_model::text::nearest;
use vrrpd_proto::health::Code;

use super::help::wrap;
use super::stream::Terminal;

/// The argument of `vrrpd explain` is not a code.
#[derive(Debug, thiserror::Error)]
#[error(
    "unknown code `{code}`{}\nRun `vrrpd explain` to list the codes.",
    similar.map(|code| format!("; did you mean `{code}`?")).unwrap_or_default()
)]
pub(super) struct UnknownCode {
    code: String,
    similar: Option<&'static str>,
}

/// Iterates over the codes that `vrrpd check` reports, each with its title.
pub(super) fn configuration_codes() -> impl Iterator<Item = (&'static str, &'static str)> {
    lint::all().map(|lint| (lint.code, lint.title))
}

/// Iterates over the codes of health problems, each with its title.
pub(super) fn health_codes() -> impl Iterator<Item = (&'static str, &'static str)> {
    let mut codes: Vec<_> = Code::ALL.iter().map(|code| (code.as_str(), code.title())).collect();
    codes.sort_unstable();
    codes.into_iter()
}

/// Iterates over the codes that `vrrpd doctor` reports, each with its title.
pub(super) fn doctor_codes() -> impl Iterator<Item = (&'static str, &'static str)> {
    vrrpd_doctor::Code::all().map(|code| (code.as_str(), code.title()))
}

/// Iterates over the codes of all kinds, each with its title.
pub(super) fn all_codes() -> impl Iterator<Item = (&'static str, &'static str)> {
    configuration_codes().chain(health_codes()).chain(doctor_codes())
}

/// Lists all codes with their titles.
pub(super) fn list(terminal: Terminal) -> String {
    let sections = [
        (
            "Configuration errors and warnings, reported by `vrrpd check`:",
            configuration_codes().collect::<Vec<_>>(),
        ),
        ("Health problems, reported by `vrrpd status`:", health_codes().collect()),
        ("Faults of the host or the network, reported by `vrrpd doctor`:", doctor_codes().collect()),
    ];
    let column = sections.iter().flat_map(|(_, codes)| codes).map(|(code, _)| code.len()).max().unwrap_or(0);
    // In a pipe each code keeps to one line, for `grep`.
    let width = terminal.width.unwrap_or(usize::MAX);
    let styles = Styles::styled();
    let mut text = String::new();
    for (heading, mut codes) in sections {
        text += &wrap(&terminal.paint(styles.get_header(), heading), 0, width);
        codes.sort_unstable();
        for (code, title) in codes {
            let code = terminal.paint(styles.get_literal(), &format!("{code:column$}"));
            text += &wrap(&format!("  {code}  {title}"), column + 4, width);
        }
        text.push('\n');
    }
    let advice = "Run `vrrpd explain CODE` for details, or `vrrpd explain failover` for the codes of `--deny failover`.";
    text + &wrap(advice, 0, width)
}

/// Lists the members of the group `failover` with their titles.
fn list_failover_group(terminal: Terminal) -> String {
    let width = terminal.width.unwrap_or(usize::MAX);
    let column = failover::MEMBERS.iter().map(|code| code.len()).max().unwrap_or(0);
    let introduction = "`vrrpd check --deny failover` fails for these warnings, which predict that clients lose service, \
                        at once or in a failover:";

    let mut text = wrap(introduction, 0, width);
    for member in failover::MEMBERS.iter().filter_map(|code| lint::find(code)) {
        let code = terminal.paint(Styles::styled().get_literal(), &format!("{:column$}", member.code));
        text += &wrap(&format!("  {code}  {}", member.title), column + 4, width);
    }
    text
}

/// Explains one code of any kind, or the group `failover`.
pub(super) fn explain(code: &str, terminal: Terminal) -> Result<String, UnknownCode> {
    let prose = |text: &str| -> String {
        text.lines().map(|line| wrap(line, 0, terminal.width.unwrap_or(usize::MAX))).collect()
    };
    let heading = |title| prose(&terminal.paint(Styles::styled().get_literal(), &format!("{code}: {title}")));
    if code == failover::GROUP {
        return Ok(list_failover_group(terminal));
    }
    if let Some(lint) = lint::find(code) {
        let example = format!("{}\n", lint.example);
        let mut paragraphs = vec![heading(lint.title), prose(lint.why), example, prose(lint.remedy)];
        if failover::contains(code) {
            paragraphs.push(prose("`vrrpd check --deny failover` fails for this warning."));
        }
        return Ok(paragraphs.join("\n"));
    }
    if let Some(problem) = Code::from_name(code) {
        let severity = problem.severity().as_str();
        let kind = format!(
            "A health problem of a running node, usually with severity {severity}. `vrrpd status` shows the affected object \
             and the cause."
        );
        return Ok([heading(problem.title()), prose(&kind), prose(problem.remedy())].join("\n"));
    }
    if let Some(finding) = vrrpd_doctor::Code::from_name(code) {
        return Ok(
            [heading(finding.title()), prose(finding.explanation()), prose(finding.remedy())].join("\n")
        );
    }
    let similar = nearest(code, all_codes().map(|(code, _)| code).chain([failover::GROUP]));
    Err(UnknownCode { code: code.to_owned(), similar })
}
