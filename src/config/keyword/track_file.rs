//! The `track_file` block (formerly `vrrp_track_file`): a file that contains a number, which adjusts instance
//! priorities.

use std::os::unix::ffi::OsStringExt;
use std::path::Path;

use vrrpd_model::config::{InitialContent, TrackFile};
use vrrpd_model::units::Weight;
use vrrpd_model::units::any_bytes::{path_of, text_of};

use super::line::{Line, LineResult, Rejected, expected, number};
use super::number::integer;
use super::table::{Keyword, Table};
use crate::context::{Context, TrackDefaults};
use crate::text::Position;

type Row = Keyword<FileDraft>;

/// Maximum weight, and the largest useful number in a tracked file.
const MAX_WEIGHT: i64 = 254;

pub(super) static TRACK_FILE: Table<FileDraft> = Table::new(
    "track_file",
    &[
        Row::unique("file", "<path>", file),
        Row::words("weight", "<-254..254> [reverse]", |d, l| weight(&mut d.weight, DEFAULT_FILE_WEIGHT, l))
            .bare_is_error(),
        Row::words("init_file", "[<number>] [overwrite]", init_file).bare_is_allowed(),
        Row::boolean("selects_role", |d, yes| d.selects_role = yes),
    ],
);

pub(crate) const DEFAULT_FILE_WEIGHT: i16 = 1;

/// A `track_file` block that is being parsed.
#[derive(Debug, Default)]
pub(super) struct FileDraft {
    path: Option<(String, Position)>,
    weight: WeightDraft,
    initial: Option<InitialContent>,
    selects_role: bool,
}

/// The parsed `weight` keyword of a `track_file` or `vrrp_track_process` block.
#[derive(Debug, Default)]
pub(super) struct WeightDraft {
    value: Option<i16>,
    reverse: bool,
}

impl WeightDraft {
    pub(super) fn finish(self, default: i16) -> TrackDefaults {
        let Self { value, reverse } = self;
        let weight = Weight::new(value.unwrap_or(default)).unwrap_or_default();
        TrackDefaults { weight, reverse }
    }
}

impl FileDraft {
    pub(super) fn selects_role(&self) -> bool {
        self.selects_role
    }

    /// Returns the tracked file's settings and the default weight of entries that refer to it, or the reason
    /// why the file cannot be watched.
    pub(super) fn finish(
        self,
        name: &str,
        context: &Context<'_>,
    ) -> Result<(TrackFile, TrackDefaults), (Option<Position>, String)> {
        let Self { path, weight, initial, selects_role: _ } = self;
        let Some((path, position)) = path else {
            return Err((None, "has no `file` and is ignored".to_owned()));
        };
        let named = path_of(&path);
        let directory = match named.parent() {
            // keepalived cannot resolve a file that is directly in `/`.
            Some(root) if root == Path::new("/") => None,
            Some(here) if here.as_os_str().is_empty() => Some(Path::new(".")),
            other => other,
        };
        if !directory.is_some_and(|directory| context.host.is_directory(directory)) {
            let why = format!("is ignored, because the directory of `{path}` cannot be watched");
            return Err((Some(position), why));
        }
        // Make the path absolute, because the daemon changes its working directory.
        let whole = std::path::absolute(path_of(&path)).ok().filter(|_| context.host.is_real());
        let whole = whole.map(|path| text_of(path.into_os_string().into_vec()));
        let path = whole.unwrap_or_else(|| path.clone());
        let known = weight.finish(DEFAULT_FILE_WEIGHT);
        let TrackDefaults { weight, reverse } = known;
        let file = TrackFile { name: name.to_owned(), weight, reverse, path, initial };
        Ok((file, known))
    }
}

fn file(draft: &mut FileDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    draft.path = Some((word.to_string(), word.position));
    Ok(())
}

/// Parses `weight N [reverse]` in a `track_file` or `vrrp_track_process` block. Repeating the keyword is an
/// error unless the earlier value was the default.
pub(super) fn weight(weight: &mut WeightDraft, default: i16, line: &mut Line<'_, '_>) -> LineResult {
    if weight.value.is_some_and(|value| value != default) {
        return Err(Rejected::repeated(line.position(), "weight"));
    }
    weight.value = Some(number(line.first()?, -MAX_WEIGHT, MAX_WEIGHT)?);
    weight.reverse |= line.reverse()?;
    Ok(())
}

/// Parses `init_file`. Each argument is a number or `overwrite`.
fn init_file(draft: &mut FileDraft, line: &mut Line<'_, '_>) -> LineResult {
    let overwrite = line.arguments().iter().any(|word| &**word == "overwrite");
    let mut initial = InitialContent { value: 0, overwrite };
    for word in line.arguments().iter().filter(|word| &***word != "overwrite") {
        let Some(value) = integer(word).and_then(|value| i32::try_from(value).ok()) else {
            return Err(expected(word, "a number or `overwrite`"));
        };
        initial.value = value;
        if i64::from(value).abs() > MAX_WEIGHT {
            line.adjusted_with_warning(
                word.position,
                format!("value {value} is outside the range that can change a priority"),
            );
        }
    }
    draft.initial = Some(initial);
    Ok(())
}
