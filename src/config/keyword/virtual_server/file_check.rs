//! The `FILE_CHECK` block: a health check that takes a weight from a tracked file.

use vrrpd_model::config::virtual_server::{Checker, FileCheck, RealServer};
use vrrpd_model::text::nearest;

use crate::context::Context;
use crate::draft::Seen;
use crate::keyword::line::{Line, LineResult, Rejected, number};
use crate::keyword::table::{Keyword, Table};
use crate::problem_kind::ProblemKind;
use crate::tree::Statement;

type Row = Keyword<FileDraft>;

/// The keywords of the `FILE_CHECK` block.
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
    /// The `track_file` keyword is present. An invalid value has already been reported.
    given: bool,
    weight: Option<i32>,
    reverse: bool,
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = FileDraft::default();
    FILE_CHECK.apply(statement.children(), &mut draft, &mut Seen::new(), context);
    let FileDraft { track_file, given, weight, reverse } = draft;
    match track_file {
        Some(track_file) => server.checkers.push(Checker::File(FileCheck { track_file, weight, reverse })),
        None if given => {}
        None => {
            let what = "has no `track_file` and is left out".to_owned();
            context.problems.add(statement.position(), ProblemKind::Adjusted { keyword: "FILE_CHECK", what });
        }
    }
}

/// Parses `track_file`. The file must already be defined.
fn track_file(draft: &mut FileDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    draft.given = true;
    if !line.context.defined.files.contains_key(&**word) {
        let names = line.context.defined.files.keys().map(String::as_str);
        let suggestion = nearest(word, names).map(str::to_owned);
        let problem = ProblemKind::Undefined { kind: "track_file", name: word.to_string(), suggestion };
        return Err(Rejected { position: word.position, problem });
    }
    draft.track_file = Some(word.to_string());
    Ok(())
}

fn weight(draft: &mut FileDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.weight = Some(number(line.first()?, -i64::from(i32::MAX), i64::from(i32::MAX))?);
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
