//! The `garp_group` block: interfaces that share a rate limit for address announcements.

use std::time::Duration;

use vrrpd_model::config::GarpGroup;
use vrrpd_model::units::IfName;

use super::line::{Line, LineResult, Rejected, expected};
use super::table::{Keyword, Table};
use super::track::report_listed_twice;
use crate::context::Context;
use crate::problem_kind::ProblemKind;
use crate::text::Word;
use crate::tree::Statement;

type Row = Keyword<GarpGroupDraft>;

/// Maximum `garp_interval` and `gna_interval` in microseconds.
const MAX_MICROS: i64 = 4_294_967_295;

/// The keywords of the `garp_group` block.
pub(super) static GARP_GROUP: Table<GarpGroupDraft> = Table::new(
    "garp_group",
    &[
        Row::words("garp_interval", "<seconds>", |g, l| {
            g.group.gaps.arp = interval(g, l)?;
            Ok(())
        }),
        Row::words("gna_interval", "<seconds>", |g, l| {
            g.group.gaps.na = interval(g, l)?;
            Ok(())
        }),
        Row::words("interface", "<interface>", |g, l| interface(g, l.first()?, l)),
        Row::entries("interfaces", "{ <interface> ... }", |g, l| {
            l.all().iter().try_for_each(|word| interface(g, word, l))
        })
        .when_opened(warn_if_empty),
    ],
);

/// A `garp_group` block that is being parsed.
#[derive(Debug, Default)]
pub(super) struct GarpGroupDraft {
    /// `garp_interval` or `gna_interval` is present.
    pub(super) has_interval: bool,
    /// The settings parsed so far.
    pub(super) group: GarpGroup,
}

fn interval(draft: &mut GarpGroupDraft, line: &mut Line<'_, '_>) -> Result<Duration, Rejected> {
    let gap = line.seconds(6, 0, MAX_MICROS)?;
    draft.has_interval = true;
    Ok(gap)
}

fn interface(draft: &mut GarpGroupDraft, word: &Word, line: &mut Line<'_, '_>) -> LineResult {
    let name = IfName::new(word).ok_or_else(|| expected(word, "an interface name of 1 to 15 characters"))?;
    line.context.check_interface(&name, word.position);
    let first = *line.context.defined.grouped_interfaces.entry(name.clone()).or_insert(word.position);
    if first != word.position {
        report_listed_twice("interface", word, Some(first), line);
    } else {
        draft.group.interfaces.push(name);
    }
    Ok(())
}

fn warn_if_empty(_: &mut GarpGroupDraft, statement: &Statement, context: &mut Context<'_>) {
    if statement.block.as_ref().is_none_or(|block| block.statements.is_empty()) {
        let (keyword, what) = ("interfaces", "is empty".to_owned());
        context.problems.add(statement.position(), ProblemKind::Doubtful { keyword, what });
    }
}
