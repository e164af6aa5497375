//! Parses the entries of the `track_*` blocks.

use rustc_hash::FxHashMap;
use vrrpd_model::config::{TrackInterface, TrackScript, Tracked};
use vrrpd_model::text::nearest;
use vrrpd_model::units::Weight;

use super::line::{Line, LineResult, Rejected, expected};
use super::number::integer;
use crate::context::TrackDefaults;
use crate::draft::Located;
use crate::omitted_scripts::Tracker;
use crate::problem_kind::ProblemKind;
use crate::secrets::mask;
use crate::text::{Position, Word, is_blank};

/// Largest weight that does not overflow a priority.
const MAX_WEIGHT: i16 = 253;

/// Parses a `track_interface` entry: `IF [weight N [reverse]]`.
pub(super) fn interface(known: &mut Vec<Located<TrackInterface>>, line: &mut Line<'_, '_>) -> LineResult {
    let first = line.all().first().ok_or_else(|| line.missing("an interface"))?;
    let name = line.interface(first)?;
    if let Some(known) = known.iter().find(|known| known.value.name == name) {
        report_listed_twice("interface", first, Some(known.position), line);
        return Ok(());
    }
    let TrackDefaults { weight, reverse } =
        options(line, TrackDefaults::default(), &["reverse"], MAX_WEIGHT)?;
    known.push(Located::new(TrackInterface { name, weight, reverse }, first.position));
    Ok(())
}

/// Parses a `track_script` entry: `SCRIPT [weight N [reverse|noreverse]]`. The script must already be
/// defined.
pub(super) fn script(
    known: &mut Vec<Located<TrackScript>>,
    tracker: impl FnOnce() -> Tracker,
    line: &mut Line<'_, '_>,
) -> LineResult {
    let first = line.all().first().ok_or_else(|| line.missing("a script"))?;
    add_script(known, first, line).inspect_err(|_| {
        let (name, reason) = if line.context.scripts.contains_key(&**first) {
            (first.to_string(), "its track_script entry has an invalid option")
        } else {
            // The entry may be a command instead of a name, and every local user can read the name.
            let program = first.split(is_blank).next().unwrap_or_default();
            (mask(program, false), "no vrrp_script of this name is defined before the track_script entry")
        };
        line.context.defined.omitted_scripts.add_entry(&name, tracker(), reason);
    })
}

fn add_script(known: &mut Vec<Located<TrackScript>>, first: &Word, line: &mut Line<'_, '_>) -> LineResult {
    let script = defined("vrrp_script", first, &line.context.scripts)?;
    if let Some(known) = known.iter().find(|known| known.value.name == **first) {
        report_listed_twice("script", first, Some(known.position), line);
        return Ok(());
    }
    let TrackDefaults { weight, reverse } = options(line, script, &["reverse", "noreverse"], MAX_WEIGHT)?;
    known.push(Located::new(TrackScript { name: first.to_string(), weight, reverse }, first.position));
    Ok(())
}

/// Parses a `track_file` entry: `FILE [weight N [reverse|noreverse]]`. The file must already be defined.
pub(super) fn file(known: &mut Vec<Located<Tracked>>, line: &mut Line<'_, '_>) -> LineResult {
    let first = line.all().first().ok_or_else(|| line.missing("a file"))?;
    let file = defined("track_file", first, &line.context.defined.files)?;
    add_entry(known, "file", first, file, MAX_WEIGHT + 1, line)
}

/// Parses a `track_process` entry: `PROCESS [weight N [reverse|noreverse]]`. The process must already be
/// defined.
pub(super) fn process(known: &mut Vec<Located<Tracked>>, line: &mut Line<'_, '_>) -> LineResult {
    let first = line.all().first().ok_or_else(|| line.missing("a process"))?;
    let process = defined("vrrp_track_process", first, &line.context.defined.processes)?;
    add_entry(known, "process", first, process, MAX_WEIGHT + 1, line)
}

/// Parses a `track_bfd` entry: `BFD [weight N [reverse|noreverse]]`. The session must already be defined.
pub(super) fn bfd(known: &mut Vec<Located<Tracked>>, line: &mut Line<'_, '_>) -> LineResult {
    let first = line.all().first().ok_or_else(|| line.missing("a bfd_instance"))?;
    let all = &line.context.defined.bfd_instances;
    let Some(bfd) = all.get(&**first).filter(|bfd| bfd.for_vrrp) else {
        let ours = all.iter().filter(|(_, bfd)| bfd.for_vrrp).map(|(name, _)| name.as_str());
        return Err(undefined("bfd_instance", first, ours));
    };
    add_entry(known, "bfd_instance", first, bfd.weight, MAX_WEIGHT, line)
}

fn add_entry(
    known: &mut Vec<Located<Tracked>>,
    kind: &'static str,
    first: &Word,
    defined: TrackDefaults,
    max: i16,
    line: &mut Line<'_, '_>,
) -> LineResult {
    if let Some(known) = known.iter().find(|known| known.value.name == **first) {
        report_listed_twice(kind, first, Some(known.position), line);
        return Ok(());
    }
    let TrackDefaults { weight, reverse } = options(line, defined, &["reverse", "noreverse"], max)?;
    known.push(Located::new(Tracked { name: first.to_string(), weight, reverse }, first.position));
    Ok(())
}

/// Returns the default weight of the tracked script, file, process or BFD session `name`. Fails if it is undefined.
fn defined(
    kind: &'static str,
    name: &Word,
    known: &FxHashMap<String, TrackDefaults>,
) -> Result<TrackDefaults, Rejected> {
    known.get(&**name).copied().ok_or_else(|| undefined(kind, name, known.keys().map(String::as_str)))
}

/// Creates the error for a reference to an undefined block, suggesting the most similar of the `known` names.
pub(super) fn undefined<'n>(
    kind: &'static str,
    name: &Word,
    known: impl Iterator<Item = &'n str>,
) -> Rejected {
    let suggestion = nearest(name, known).map(str::to_owned);
    let problem = ProblemKind::Undefined { kind, name: name.to_string(), suggestion };
    Rejected { position: name.position, problem }
}

/// Reports a duplicate entry, with the position of the first one if it is known.
pub(super) fn report_listed_twice(
    kind: &'static str,
    word: &Word,
    first: Option<Position>,
    line: &mut Line<'_, '_>,
) {
    let problem = ProblemKind::ListedTwice { kind, name: word.to_string() };
    line.context.problems.add_related(
        word.position,
        problem,
        first.map(|first| (first, "first listed here")),
    );
}

/// Overrides the defaults in `options` with the valid options after the name of a tracked object.
fn options(
    line: &mut Line<'_, '_>,
    mut options: TrackDefaults,
    senses: &[&str],
    max: i16,
) -> Result<TrackDefaults, Rejected> {
    let mut words = line.arguments().iter();
    let Some(keyword) = words.next() else { return Ok(options) };
    if &**keyword != "weight" {
        return Err(line.unknown_option(keyword));
    }
    let value = words.next().ok_or_else(|| line.missing("a number after `weight`"))?;
    options.weight = weight(value, max, line).unwrap_or(options.weight);
    if let Some(sense) = words.next() {
        if senses.contains(&&**sense) {
            options.reverse = &**sense == "reverse";
        } else {
            line.reject(line.unknown_option(sense));
        }
    }
    Ok(options)
}

/// Parses the weight of a `track_*` entry. `track_bfd` rejects ±254. Other entries accept ±254, and reduce
/// the value with a warning if it exceeds `max`.
fn weight(word: &Word, max: i16, line: &mut Line<'_, '_>) -> Option<Weight> {
    let tolerates_254 = line.keyword != "track_bfd";
    let highest = if tolerates_254 { MAX_WEIGHT + 1 } else { MAX_WEIGHT };
    let value = integer(word)
        .and_then(|value| i16::try_from(value).ok())
        .filter(|value| (-highest..=highest).contains(value));
    let Some(value) = value else {
        line.reject(expected(word, "a weight of -253 to 253"));
        return None;
    };
    let limited = value.clamp(-max, max);
    if value.abs() > max {
        let what = format!("weight must be -{max} to {max}; {limited} is used instead of {value}");
        line.adjusted_rejecting_reload(word.position, what);
    }
    Weight::new(limited)
}
