//! Value parsers and keyword rows that several virtual server blocks share, and the source positions of their
//! scripts.

use std::time::Duration;

use vrrpd_model::config::virtual_server::Defaults;

use crate::draft::{Commands, Located};
use crate::keyword::line::{Line, LineResult, Rejected, U32, number};
use crate::keyword::script::command;
use crate::keyword::script_kind::ScriptKind;
use crate::keyword::table::Keyword;
use crate::text::Word;
use crate::tree::Statement;

/// Longest delay or timeout accepted in a `virtual_server` block, in microseconds (about 30,000 years).
const MAX_MICROS: i64 = 999_999_999_999_000_000;

/// A `virtual_server` or `real_server` block that is being parsed, whose settings its nested blocks inherit.
pub(super) trait HasDefaults: Sized + 'static {
    fn defaults(&mut self) -> &mut Defaults;

    /// The keywords that `virtual_server` and `real_server` share.
    const SHARED_KEYWORDS: [Keyword<Self>; 8] = [
        Keyword::number("retry", "<1-4294967295>", 1..=U32, |d, n| d.defaults().retry = Some(n)),
        Keyword::seconds("delay_before_retry", delay, |d, time| d.defaults().delay_before_retry = Some(time)),
        Keyword::seconds("warmup", delay, |d, time| d.defaults().warmup = Some(time)),
        Keyword::seconds("connect_timeout", timeout, |d, time| d.defaults().connect_timeout = Some(time)),
        Keyword::seconds("delay_loop", period, |d, time| d.defaults().delay_loop = Some(time)),
        Keyword::boolean("smtp_alert", |d, yes| d.defaults().smtp_alert = Some(yes)),
        Keyword::words("virtualhost", "<name>", |d: &mut Self, l| {
            set_string(&mut d.defaults().virtualhost, l)
        })
        .bare_is_error(),
        Keyword::words("snmp_name", "<name>", |d: &mut Self, l| {
            l.at_most(1)?;
            set_string(&mut d.defaults().snmp_name, l)
        })
        .bare_is_error(),
    ];
}

/// Parses a delay in seconds that may be 0.
pub(super) fn delay(line: &mut Line<'_, '_>) -> Result<Duration, Rejected> {
    line.seconds(6, 0, MAX_MICROS)
}

/// Parses an interval in seconds that must not be 0.
pub(super) fn period(line: &mut Line<'_, '_>) -> Result<Duration, Rejected> {
    line.seconds(6, 1, MAX_MICROS)
}

/// Parses `connect_timeout`.
pub(super) fn timeout(line: &mut Line<'_, '_>) -> Result<Duration, Rejected> {
    line.seconds(6, 1, U32)
}

/// Parses an optional port. A missing or all-zero word gives 0.
pub(super) fn port(word: Option<&Word>) -> Result<u16, Rejected> {
    match word {
        None => Ok(0),
        Some(word) if !word.is_empty() && word.bytes().all(|byte| byte == b'0') => Ok(0),
        Some(word) => number(word, 1, 65_535),
    }
}

/// Parses a string value. Repeating the keyword is reported, and the last value applies.
pub(super) fn set_string(name: &mut Option<String>, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let what = "is set more than once; the last value is used";
    match name.replace(word.to_string()) {
        Some(earlier) if earlier == **word => line.adjusted_rejecting_reload(line.position(), what),
        Some(_) => line.adjusted(line.position(), what),
        None => {}
    }
    Ok(())
}

/// Returns the arguments and source position of each script in these statements and their nested blocks.
pub(super) fn commands(statements: &[Statement]) -> Commands {
    let mut found = Vec::new();
    collect(statements, &mut found);
    Commands(found)
}

fn is_server_script(keyword: &str) -> bool {
    matches!(ScriptKind::of(keyword), Some(ScriptKind::Server | ScriptKind::Check))
}

fn collect(statements: &[Statement], found: &mut Vec<Located<Vec<String>>>) {
    for statement in statements {
        if is_server_script(statement.keyword())
            && let Ok(Some(made)) = command(&statement.rest)
        {
            found.push(Located::new(made.argv, statement.rest.position));
        }
        collect(statement.children(), found);
    }
}
