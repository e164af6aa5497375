//! The `garp_group` block: interfaces that share a rate limit for address announcements.

use std::time::Duration;

use vrrpd_model::config::GarpGroup;

use super::line::{Line, LineResult, Rejected, warn_if_empty};
use super::table::{Keyword, Table};
use super::track::report_listed_twice;
use crate::text::Word;

type Row = Keyword<GarpGroupDraft>;

/// Maximum `garp_interval` and `gna_interval` in microseconds.
const MAX_MICROS: i64 = 4_294_967_295;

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
        .when_opened(|_, statement, context| warn_if_empty("interfaces", statement, context)),
    ],
);

/// A `garp_group` block that is being parsed.
#[derive(Debug, Default)]
pub(super) struct GarpGroupDraft {
    /// `garp_interval` or `gna_interval` is present.
    pub(super) has_interval: bool,
    pub(super) group: GarpGroup,
}

fn interval(draft: &mut GarpGroupDraft, line: &mut Line<'_, '_>) -> Result<Duration, Rejected> {
    let gap = line.seconds(6, 0, MAX_MICROS)?;
    draft.has_interval = true;
    Ok(gap)
}

fn interface(draft: &mut GarpGroupDraft, word: &Word, line: &mut Line<'_, '_>) -> LineResult {
    let name = line.interface(word)?;
    let first = *line.context.defined.grouped_interfaces.entry(name.clone()).or_insert(word.position);
    if first != word.position {
        report_listed_twice("interface", word, Some(first), line);
    } else {
        draft.group.interfaces.push(name);
    }
    Ok(())
}
