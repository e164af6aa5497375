//! The `FILE_CHECK` block: a health check that takes a weight from a tracked file.

use vrrpd_model::config::virtual_server::{Checker, FileCheck, RealServer};

use crate::context::Context;
use crate::keyword::line::{I32, Line, LineResult, number};
use crate::keyword::table::{Keyword, Table};
use crate::keyword::track::undefined;
use crate::tree::Statement;

type Row = Keyword<FileDraft>;

pub(super) static FILE_CHECK: Table<FileDraft> = Table::new(
    "virtual_server/real_server/FILE_CHECK",
    &[
        Row::words("track_file", "<name>", track_file),
        Row::words("weight", "<-2147483647..2147483647> [reverse|noreverse]", weight).bare_is_error(),
    ],
);

/// A `FILE_CHECK` block that is being parsed.
#[derive(Default)]
pub(super) struct FileDraft {
    track_file: Option<String>,
    /// The `track_file` keyword is present. If its value is invalid, the error has already been reported.
    given: bool,
    weight: Option<i32>,
    reverse: bool,
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = FileDraft::default();
    FILE_CHECK.parse(statement, &mut draft, context);
    let FileDraft { track_file, given, weight, reverse } = draft;
    match track_file {
        Some(track_file) => server.checkers.push(Checker::File(FileCheck { track_file, weight, reverse })),
        None if given => {}
        None => context.adjusted(statement.position(), "FILE_CHECK", "has no `track_file` and is ignored"),
    }
}

/// Parses `track_file`. The file must already be defined.
fn track_file(draft: &mut FileDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    draft.given = true;
    if !line.context.defined.files.contains_key(&**word) {
        let names = line.context.defined.files.keys().map(String::as_str);
        return Err(undefined("track_file", word, names));
    }
    draft.track_file = Some(word.to_string());
    Ok(())
}

fn weight(draft: &mut FileDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.weight = Some(number(line.first()?, -I32, I32)?);
    draft.reverse = match line.arguments().get(1) {
        None => false,
        Some(word) => match &**word {
            "reverse" => true,
            "noreverse" => false,
            _ => return Err(line.unknown_option(word)),
        },
    };
    Ok(())
}
