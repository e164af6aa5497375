//! The `vrrp_service` block: a service that is started and stopped together with VIPs.

use std::time::Duration;

use vrrpd_model::config::{Agent, OnFail};

use super::cut_value;
use super::line::{Line, LineResult, Rejected, expected, only_name};
use super::table::{Keyword, Table};
use crate::context::Context;
use crate::draft::{Draft, Located, ServiceDraft};
use crate::problem_kind::ProblemKind;
use crate::tree::Statement;

type Row = Keyword<ServiceDraft>;

/// Maximum timeout and interval in microseconds: one day.
const MAX_MICROS: i64 = 86_400_000_000;

pub(super) static VRRP_SERVICE: Table<ServiceDraft> = Table::new(
    "vrrp_service",
    &[
        Row::unique("agent", "ocf:<provider>:<type>|systemd:<unit>|<path>", agent),
        Row::entries("params", "{ <name> <value> ... }", |d, l| param(&mut d.params, l)).non_repeatable(),
        Row::unique("start_timeout", "<seconds>", |d, l| {
            d.start_timeout = Some(timeout(l)?);
            Ok(())
        }),
        Row::unique("stop_timeout", "<seconds>", |d, l| {
            d.stop_timeout = Some(timeout(l)?);
            Ok(())
        }),
        Row::unique("interval", "<seconds>", |d, l| {
            l.at_most(1)?;
            let interval = l.seconds(3, 0, MAX_MICROS)?;
            if !interval.is_zero() && interval < MIN_INTERVAL {
                return Err(expected(l.first()?, "0, or at least 0.1 seconds"));
            }
            d.interval = Some(interval);
            Ok(())
        }),
        Row::unique("timeout", "<seconds>", |d, l| {
            d.timeout = Some(timeout(l)?);
            Ok(())
        }),
        Row::unique("on_fail", "failover|retry", |d, l| {
            l.at_most(1)?;
            let choices = [("failover", OnFail::Failover), ("retry", OnFail::Retry)];
            d.on_fail = l.choice(&choices, "`failover` or `retry`")?;
            Ok(())
        }),
    ],
);

/// Minimum `interval` between health checks of a service. Each check starts a process, so a shorter interval
/// is not useful.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn open(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    cut_value::check(statement, context);
    let new = |name| ServiceDraft { name, ..ServiceDraft::default() };
    read(&VRRP_SERVICE, &mut draft.services, new, |known| &known.name, statement, context);
}

/// Parses a `vrrp_service`, `vrrp_takeover` or `fence` block, whose name must be unique. Any problem in it
/// prevents the daemon from starting.
pub(super) fn read<D>(
    table: &'static Table<D>,
    drafts: &mut Vec<D>,
    new: fn(Located<String>) -> D,
    name_of: fn(&D) -> &Located<String>,
    statement: &Statement,
    context: &mut Context<'_>,
) {
    let kind = table.block.rsplit('/').next().unwrap_or_default();
    let before = context.problems.count();
    let Some(name) = only_name(kind, statement, context) else { return refuse(kind, statement, context) };
    if drafts.iter().any(|known| name_of(known).value == name.value) {
        context.problems.add(name.position, ProblemKind::Redefined { kind, name: name.value });
        return refuse(kind, statement, context);
    }
    let mut block = new(name);
    table.parse(statement, &mut block, context);
    if context.problems.count() > before {
        refuse(kind, statement, context);
    }
    drafts.push(block);
}

/// Reports a `vrrp_service`, `vrrp_takeover` or `fence` block as fatally invalid, because a service could
/// otherwise run on two nodes or on none.
fn refuse(kind: &'static str, statement: &Statement, context: &mut Context<'_>) {
    let name = statement.words.get(1).map(|word| word.to_string()).unwrap_or_default();
    let what = "contains errors".to_owned();
    context.problems.add(statement.position(), ProblemKind::Takeover { kind, name, what, suggestion: None });
}

fn timeout(line: &mut Line<'_, '_>) -> Result<Duration, Rejected> {
    const MIN_MICROS: i64 = 1_000_000;
    line.at_most(1)?;
    line.seconds(3, MIN_MICROS, MAX_MICROS)
}

fn agent(draft: &mut ServiceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.only()?;
    let is_name = |name: &str| {
        let plain = |c: char| c.is_ascii_alphanumeric() || "-_.@:\\".contains(c);
        !name.is_empty() && !name.starts_with('.') && !name.starts_with('-') && name.chars().all(plain)
    };
    let agent = match word.split_once(':') {
        Some(("ocf", rest)) => match rest.split_once(':') {
            Some((provider, kind)) if is_name(provider) && is_name(kind) && !kind.contains(':') => {
                Some(Agent::Ocf { provider: provider.to_owned(), kind: kind.to_owned() })
            }
            _ => None,
        },
        Some(("systemd", unit)) if is_name(unit) => {
            let is_whole = unit.rsplit_once('.').is_some_and(|(_, kind)| UNIT_TYPES.contains(&kind));
            Some(Agent::Systemd(if is_whole { unit.to_owned() } else { format!("{unit}.service") }))
        }
        _ if word.starts_with('/') => Some(Agent::Program(word.to_string())),
        _ => None,
    };
    let agent = agent.ok_or_else(|| expected(word, "ocf:PROVIDER:TYPE, systemd:UNIT or an absolute path"))?;
    draft.agent = Some(Located::new(agent, word.position));
    Ok(())
}

/// The systemd unit types that can be started and stopped.
const UNIT_TYPES: [&str; 7] = ["service", "mount", "target", "socket", "timer", "path", "swap"];

/// Parses an entry of `params`. Parameter names must be unique.
pub(super) fn param(params: &mut Vec<Located<(String, String)>>, line: &mut Line<'_, '_>) -> LineResult {
    let [name, rest @ ..] = line.all() else { return Err(line.missing("a name and a value")) };
    let [value] = rest else {
        // The message quotes no part of the value, which may be a secret.
        return Err(expected(name, "a name that is followed by one value, quoted if it contains spaces"));
    };
    if !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
        return Err(expected(name, "a parameter name"));
    }
    if params.iter().any(|known| known.value.0 == **name) {
        return Err(Rejected::listed_twice("parameter", name));
    }
    params.push(Located::new((name.to_string(), value.to_string()), name.position));
    Ok(())
}
