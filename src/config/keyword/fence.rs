//! The `fence` block: how to fence one node.

use std::time::Duration;

use vrrpd_model::config::FenceAction;

use super::line::{Line, LineResult, expected};
use super::table::{Keyword, Table};
use super::vrrp_service::{param, read};
use crate::context::Context;
use crate::draft::{FenceDraft, Located, TakeoverDraft};
use crate::tree::Statement;

type Row = Keyword<FenceDraft>;

pub(super) static FENCE: Table<FenceDraft> = Table::new(
    "vrrp_takeover/fence",
    &[
        Row::unique("agent", "fence_<type>|<path>", agent),
        Row::unique("action", "reboot|off", |d, l| {
            l.at_most(1)?;
            let choices = [("reboot", FenceAction::Reboot), ("off", FenceAction::Off)];
            d.action = l.choice(&choices, "`reboot` or `off`")?;
            Ok(())
        }),
        Row::entries("params", "{ <name> <value> ... }", |d, l| param(&mut d.params, l)).non_repeatable(),
        Row::unique("timeout", "<seconds>", |d, l| {
            // The range is five seconds, the least that a fence agent needs, to one hour.
            const MIN_MICROS: i64 = 5_000_000;
            const MAX_MICROS: i64 = 3_600_000_000;
            l.at_most(1)?;
            d.timeout = l.seconds(3, MIN_MICROS, MAX_MICROS)?;
            Ok(())
        }),
    ],
);

/// Default `timeout` of a fence attempt.
pub(super) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn open(takeover: &mut TakeoverDraft, statement: &Statement, context: &mut Context<'_>) {
    let new = |name| FenceDraft { name, timeout: DEFAULT_TIMEOUT, ..FenceDraft::default() };
    read(&FENCE, &mut takeover.fences, new, |known| &known.name, statement, context);
}

fn agent(draft: &mut FenceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.only()?;
    let is_name = word.starts_with("fence_") && !word.contains('/');
    if !is_name && !word.starts_with('/') {
        return Err(expected(word, "the name of a fence agent, such as fence_ipmilan, or an absolute path"));
    }
    draft.agent = Some(Located::new(word.to_string(), word.position));
    Ok(())
}
