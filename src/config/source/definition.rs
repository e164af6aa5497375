//! Definitions (`$NAME=value`) and their substitution (`$NAME`, `${NAME}`).

use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::os::unix::ffi::OsStringExt;
use std::rc::Rc;

use vrrpd_host::random_u64;
use vrrpd_model::units::any_bytes;

use super::limits::MAX_LINE_BYTES;
use crate::text::{Segment, is_blank, offset};

/// Maximum number of substitutions on one line, including nested ones. Only a recursive definition needs
/// more.
const MAX_STEPS: usize = 1_000;

/// The `$NAME=value` definitions read so far.
#[derive(Debug, Default)]
pub(super) struct Definitions {
    /// The lines of each definition's value, by name.
    values: HashMap<Rc<str>, Rc<[Rc<str>]>>,
    rng: Rng,
}

/// The random number generator for `$_RANDOM`.
#[derive(Debug, Default)]
struct Rng {
    /// The state of the `$_RANDOM` generator, if `random_seed` has made its numbers reproducible.
    state: Cell<Option<u64>>,
}

impl Rng {
    fn next(&self) -> u64 {
        let Some(state) = self.state.get() else { return random_u64() };
        // splitmix64
        let next = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.state.set(Some(next));
        let mixed = (next ^ (next >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

/// The values of the built-in `$_PWD`, `$_INSTANCE` and `$_CONFIG_ID` definitions.
pub(super) struct Builtins<'a> {
    /// Value of `$_PWD`: the directory of the current file.
    pub(super) directory: &'a str,
    /// Value of `$_INSTANCE`: the configuration ID.
    pub(super) config_id: &'a str,
    /// Whether `$_CONFIG_ID` is the configuration ID too, instead of empty.
    pub(super) has_explicit_id: bool,
}

/// An error while substituting `$NAME` references.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum SubstitutionError {
    #[error("the line exceeds {MAX_LINE_BYTES} characters after substitution")]
    TooLong,
    #[error("the definition of `${0}` refers to itself")]
    Endless(Box<str>),
    #[error("`${0}` takes {1}")]
    Parameters(&'static str, &'static str),
}

/// The expansion of a `$NAME` reference that starts a line and whose value starts with an `@ID` condition.
pub(super) struct NamedCondition {
    /// The first line of the `$NAME` definition's value, which starts with the `@ID` condition.
    pub(super) text: String,
    /// Byte offset in the line at which the `$NAME` reference ends.
    pub(super) end: usize,
    /// The lines after the first, if the `$NAME` definition has a multi-line value.
    pub(super) further: Vec<Rc<str>>,
}

/// A configuration line after its `$NAME` references have been substituted.
#[derive(Debug)]
pub(super) struct Substituted {
    pub(super) text: String,
    pub(super) segments: Vec<Segment>,
    /// The lines after the first of a multi-line `$NAME` value. They are read as separate configuration lines.
    pub(super) further: Vec<Rc<str>>,
    pub(super) errors: Vec<SubstitutionError>,
    /// Number of `$NAME` references that were looked up while expanding this line.
    pub(super) steps: u32,
}

/// Parses `$NAME=value` into the name and the raw value. Returns `None` for any other line.
pub(super) fn definition(line: &str) -> Option<(&str, &str)> {
    let rest = line.strip_prefix('$')?;
    let name = identifier(rest)?;
    let value = rest[name.len()..].strip_prefix('=')?;
    Some((name, value.trim_start_matches(is_blank)))
}

/// Returns the name of a definition or loop variable at the start of `text`.
pub(super) fn identifier(text: &str) -> Option<&str> {
    let end = text.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_')).unwrap_or(text.len());
    let name = &text[..end];
    name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_').then_some(name)
}

/// A `$NAME` or `${NAME ...}` reference in a line.
struct Reference<'a> {
    start: usize,
    end: usize,
    name: &'a str,
    /// The arguments in a `${NAME ARG ...}` reference. A plain `$NAME` has none.
    parameters: Vec<&'a str>,
}

/// Finds the next `$NAME` or `${NAME}` reference at or after byte `from`, whether `NAME` is defined or not.
fn reference(text: &str, from: usize) -> Option<Reference<'_>> {
    let mut at = from;
    loop {
        let start = at + text.get(at..)?.find('$')?;
        at = start + 1;
        let rest = &text[at..];
        if let Some(inner) = rest.strip_prefix('{') {
            let Some(name) = identifier(inner) else { continue };
            let Some(close) = inner.find('}') else { continue };
            let Some(between) = inner.get(name.len()..close) else { continue };
            if !(between.is_empty() || between.starts_with([' ', '\t'])) {
                continue;
            }
            let parameters = between.split_ascii_whitespace().collect();
            return Some(Reference { start, end: at + 1 + close + 1, name, parameters });
        }
        let Some(name) = identifier(rest) else { continue };
        if matches!(rest[name.len()..].chars().next(), None | Some(' ' | '\t' | ',' | ')')) {
            return Some(Reference { start, end: at + name.len(), name, parameters: Vec::new() });
        }
    }
}

impl Definitions {
    /// Defines or redefines `name`. Each element of `lines` becomes one input line where the name is used.
    pub(super) fn set(&mut self, name: &str, lines: Vec<Rc<str>>) {
        self.values.insert(name.into(), lines.into());
    }

    /// Applies `random_seed`, which makes all later values of `$_RANDOM` reproducible.
    pub(super) fn seed(&mut self, seed: u32) {
        self.rng.state.set(Some(seed.into()));
    }

    /// Returns the value of `name` if it is a single line.
    pub(super) fn single(&self, name: &str) -> Option<&str> {
        match self.values.get(name).map(|lines| &lines[..]) {
            Some([line]) => Some(line),
            _ => None,
        }
    }

    /// Expands a `$NAME` reference at the start of a line if its value is an `@ID` condition, as in
    /// `$MAIN priority 240`.
    pub(super) fn condition(&self, line: &str, builtins: &Builtins<'_>) -> Option<NamedCondition> {
        let start = line.len() - line.trim_start_matches(is_blank).len();
        let found = reference(line, start).filter(|found| found.start == start)?;
        self.leads_to_condition(found.name).then_some(())?;
        let done = self.substitute(line.get(start..found.end)?, 0, builtins);
        done.errors.is_empty().then_some(NamedCondition {
            text: done.text,
            end: found.end,
            further: done.further,
        })
    }

    /// Whether the value of `name` starts with `@`, directly or through nested references.
    fn leads_to_condition(&self, name: &str) -> bool {
        const MAX_INDIRECTIONS: usize = 16;
        let first = |name: &str| self.values.get(name).and_then(|lines| lines.first());
        let mut line = first(name);
        for _ in 0..MAX_INDIRECTIONS {
            let Some(text) = line.filter(|text| !text.starts_with('@')) else { break };
            line = reference(text, 0).filter(|found| found.start == 0).and_then(|found| first(found.name));
        }
        line.is_some_and(|text| text.starts_with('@'))
    }

    /// Substitutes every `$NAME` reference in `line`, which begins at byte `from` of its physical line.
    pub(super) fn substitute(&self, line: &str, from: u32, builtins: &Builtins<'_>) -> Substituted {
        let mut done = Substituted {
            text: line.to_owned(),
            segments: vec![Segment { at: 0, from, copied: true }],
            further: Vec::new(),
            errors: Vec::new(),
            steps: 0,
        };
        let (mut at, mut last) = (0, String::new());
        for _ in 0..MAX_STEPS {
            let Some(found) = reference(&done.text, at) else { return done };
            done.steps += 1;
            let (start, end) = (found.start, found.end);
            let Some(lines) = self.value(&found, &done.text, builtins, &mut done.errors) else {
                at = start + 1;
                continue;
            };
            let first = lines.first().map(|line| &**line).unwrap_or_default();
            last.clear();
            last.push_str(found.name);
            if done.text.len() - (end - start) + first.len() > MAX_LINE_BYTES {
                break;
            }
            if lines.len() > 1 {
                done.further = lines[1..].iter().cloned().chain(std::mem::take(&mut done.further)).collect();
            }
            replace(&mut done.segments, start, end, first.len());
            done.text.replace_range(start..end, first);
            at = start;
        }
        let why = if self.is_recursive(&last) {
            SubstitutionError::Endless(last.into())
        } else {
            SubstitutionError::TooLong
        };
        done.errors.push(why);
        done
    }

    /// Whether the definition of `name` refers to itself, directly or indirectly.
    fn is_recursive(&self, name: &str) -> bool {
        let (mut seen, mut next) = (HashSet::new(), vec![name]);
        while let Some(one) = next.pop() {
            for line in self.values.get(one).into_iter().flat_map(|lines| lines.iter()) {
                let mut at = 0;
                while let Some(found) = reference(line, at) {
                    at = found.end;
                    if seen.insert(found.name) {
                        next.push(found.name);
                    }
                }
            }
        }
        seen.contains(name)
    }

    fn value(
        &self,
        found: &Reference<'_>,
        text: &str,
        builtins: &Builtins<'_>,
        errors: &mut Vec<SubstitutionError>,
    ) -> Option<Rc<[Rc<str>]>> {
        if let Some(lines) = self.values.get(found.name).filter(|_| found.parameters.is_empty()) {
            let last = text[found.end..].trim_matches(is_blank).is_empty();
            return (lines.len() == 1 || last).then(|| Rc::clone(lines));
        }
        let value = builtin(found, builtins, &self.rng, |what| errors.push(what))?;
        Some([Rc::from(value)].into())
    }
}

fn builtin(
    found: &Reference<'_>,
    builtins: &Builtins<'_>,
    rng: &Rng,
    mut report: impl FnMut(SubstitutionError),
) -> Option<String> {
    let plain = found.parameters.is_empty();
    match found.name {
        "_PWD" if plain => Some(builtins.directory.to_owned()),
        "_INSTANCE" if plain => Some(builtins.config_id.to_owned()),
        "_CONFIG_ID" if plain && builtins.has_explicit_id => Some(builtins.config_id.to_owned()),
        "_CONFIG_ID" if plain => Some(String::new()),
        "_HASH" if plain => Some("#".to_owned()),
        "_BANG" if plain => Some("!".to_owned()),
        "_RANDOM" => Some(random(&found.parameters, rng, report).to_string()),
        "_ENV" => {
            let [name] = found.parameters[..] else {
                report(SubstitutionError::Parameters("{_ENV}", "one name"));
                return None;
            };
            Some(std::env::var_os(name).map(|value| any_bytes::text_of(value.into_vec())).unwrap_or_default())
        }
        _ => None,
    }
}

/// Returns a random integer between the two bounds, which default to 0 and 32767.
fn random(parameters: &[&str], rng: &Rng, mut report: impl FnMut(SubstitutionError)) -> u64 {
    let numbers: Vec<Option<u64>> =
        parameters.iter().map(|word| word.parse::<u32>().ok().map(u64::from)).collect();
    let low = numbers.first().copied().flatten().unwrap_or(0);
    let high = numbers.get(1).copied().flatten().unwrap_or(32_767.max(low));
    if numbers.len() > 2 || numbers.contains(&None) || low > high {
        report(SubstitutionError::Parameters("{_RANDOM}", "at most two numbers, the smaller first"));
    }
    if low >= high {
        return low;
    }
    low + rng.next() % (high - low + 1)
}

/// Updates a configuration line's source map after its bytes `start..end` were replaced by `length` bytes.
fn replace(segments: &mut Vec<Segment>, start: usize, end: usize, length: usize) {
    let (start, end, length) = (offset(start), offset(end), offset(length));
    let physical = |byte: u32| {
        let after = segments.partition_point(|segment| segment.at <= byte);
        let segment = segments[after.saturating_sub(1)];
        (if segment.copied { segment.from + (byte - segment.at) } else { segment.from }, segment.copied)
    };
    let (origin, _) = physical(start);
    let (resume, copied) = physical(end);
    let tail: Vec<Segment> = segments.iter().copied().filter(|segment| segment.at > end).collect();
    segments.retain(|segment| segment.at < start);
    segments.push(Segment { at: start, from: origin, copied: false });
    if length > 0 || start > 0 {
        segments.push(Segment { at: start + length, from: resume, copied });
    } else {
        *segments = vec![Segment { at: 0, from: resume, copied }];
    }
    segments.extend(
        tail.into_iter().map(|segment| Segment { at: segment.at - (end - start) + length, ..segment }),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    fn substituted(definitions: &[(&str, &[&str])], line: &str) -> (String, Vec<String>) {
        let mut all = Definitions::default();
        for (name, lines) in definitions {
            all.set(name, lines.iter().map(|line| Rc::from(*line)).collect());
        }
        let done = all.substitute(
            line,
            0,
            &Builtins { directory: "/etc", config_id: "node1", has_explicit_id: true },
        );
        (done.text, done.further.iter().map(|line| line.to_string()).collect())
    }

    #[test]
    fn a_reference_ends_where_keepalived_ends_it() {
        let definitions: &[(&str, &[&str])] =
            &[("X", &["v"]), ("LATE", &["<$X>"]), ("DEEP", &["${LATE} $X"])];
        let cases = [
            ("state $X", "state v"),
            ("state ${X}d", "state vd"),
            ("$X,d ($X)", "v,d (v)"),
            ("\"${X}\" \"$X\"", "\"v\" \"$X\""),
            ("$Xd $X.d $NOPE ${NOPE} ${X 1} $", "$Xd $X.d $NOPE ${NOPE} ${X 1} $"),
            ("${DEEP}", "<$X> v"),
            (r"\$X", r"\v"),
            ("$_PWD/$_INSTANCE ${_HASH}", "$_PWD/node1 #"),
            ("${_CONFIG_ID}.conf ${_CONFIG_ID 1}", "node1.conf ${_CONFIG_ID 1}"),
        ];
        for (line, want) in cases {
            assert_eq!(substituted(definitions, line).0, want, "{line}");
        }
    }

    #[test]
    fn lines_of_a_value_become_lines_and_must_end_the_line() {
        let definitions: &[(&str, &[&str])] = &[("M", &["a {", "b", "}"])];
        assert_eq!(substituted(definitions, "x $M"), ("x a {".into(), vec!["b".into(), "}".into()]));
        assert_eq!(substituted(definitions, "$M extra"), ("$M extra".into(), vec![]));
    }

    #[test]
    fn a_definition_that_uses_itself_ends() {
        for value in ["${A}", "${A}${A}", "x${A}"] {
            let mut all = Definitions::default();
            all.set("A", vec![value.into()]);
            let done =
                all.substitute("${A}", 0, &Builtins { directory: "", config_id: "", has_explicit_id: false });
            assert_eq!(done.errors.last().cloned(), Some(SubstitutionError::Endless("A".into())), "{value}");
        }
    }

    #[test]
    fn random_numbers_keep_their_bounds() {
        let rng = Rng::default();
        for _ in 0..100 {
            assert!((7..=9).contains(&random(&["7", "9"], &rng, |_| panic!("unexpected error"))));
        }
        let mut error_count = 0;
        random(&["9", "3"], &rng, |_| error_count += 1);
        random(&["1", "2", "3"], &rng, |_| error_count += 1);
        random(&["x"], &rng, |_| error_count += 1);
        assert_eq!(error_count, 3);
    }

    #[test]
    fn a_seed_gives_the_same_numbers_at_each_reading() {
        let read = |seed| {
            let mut all = Definitions::default();
            all.seed(seed);
            let builtins = Builtins { directory: "", config_id: "", has_explicit_id: false };
            all.substitute("$_RANDOM $_RANDOM ${_RANDOM 5 500000}", 0, &builtins).text
        };
        assert_eq!(read(7), read(7));
        assert_ne!(read(7), read(8));
        assert_ne!(read(7).split(' ').next(), read(7).split(' ').nth(1), "successive numbers differ");
    }

    #[test]
    fn definitions_are_distinguished_from_references() {
        assert_eq!(definition("$X=a b"), Some(("X", "a b")));
        assert_eq!(definition("$_x1=  v"), Some(("_x1", "v")));
        assert_eq!(definition("$X ="), None);
        assert_eq!(definition("$1X=v"), None);
        assert_eq!(definition("$A-B=v"), None);
    }
}
