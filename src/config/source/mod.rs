//! The preprocessor: turns files into logical [`Lines`] without comments, conditions, definitions, loops and
//! includes. Each byte keeps its source position.
//!
//! It interprets no keywords except `include_check` and `random_seed`, which affect how later lines are read.

mod comment;
mod condition;
mod definition;
mod depth;
mod encoding;
mod file;
mod format;
mod include;
mod lookalike;
#[cfg(any(test, fuzzing))]
pub(super) mod memory;
mod nesting;
mod opening;
mod pattern;
mod plain;
mod repeated;
mod sequence;
mod virtual_server;

use std::collections::{HashSet, VecDeque};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use vrrpd_model::units::any_bytes::bytes_of;

use self::condition::Judged;
use self::definition::{Definitions, Surroundings};
pub use self::encoding::decode_password;
pub(super) use self::file::{Disk, Files, Unreadable};
pub use self::format::{format, read_file};
pub(super) use self::include::Strictness;
use self::nesting::{Nesting, Ruling};
use self::repeated::Repeated;
use self::sequence::Loop;
use self::virtual_server::Begun;
use super::fault::Fault;
use super::incremental::KnownBlocks;
use super::problem::Problems;
use super::request::Request;
use super::text::{Lines, Origin, Segment, Text, is_blank, offset};

// Exceeding one of these limits makes the configuration unusable: a reload would otherwise remove the VIPs
// that are defined after that point.

/// Maximum length of a line in bytes, excluding its comment and trailing whitespace. It also applies after
/// substitution.
const MAX_LINE_BYTES: usize = 16_384;
/// Maximum length of a physical line in keepalived, which misreads a longer one but still starts.
pub(crate) const KEEPALIVED_MAX_LINE: usize = 1022;
/// Maximum nesting depth of includes.
const MAX_INCLUDE_DEPTH: usize = 64;
/// Maximum combined nesting depth of includes, loops and multi-line values.
const MAX_FRAMES: usize = 256;
/// Maximum total number of lines after expanding includes and loops, including definitions.
///
/// It is lower when fuzzing, because the fuzzer seeks out the slowest inputs.
const MAX_LINES: u32 = if cfg!(fuzzing) { 1_000 } else { 4_000_000 };
/// Maximum total number of substitutions. One line may need a thousand, and a loop may produce a million
/// lines.
const MAX_REFERENCES: u32 = if cfg!(fuzzing) { 20_000 } else { 3_000_000 };
/// Maximum total size of all files, counted each time they are read, plus substituted text. It bounds the
/// memory used by an include in a loop or by exponentially growing definitions.
const MAX_BYTES: u64 = 256 << 20;
/// Estimated memory overhead of a substituted line in bytes.
const LINE_OVERHEAD: u64 = 128;

/// Preprocesses the main file or files of `request` with their includes. Virtual servers that match a
/// fingerprint in `before` are skipped.
pub(super) fn read(
    request: &Request<'_>,
    files: &dyn Files,
    before: KnownBlocks<'_>,
    problems: &mut Problems,
) -> Lines {
    let strictness = if request.strict_includes { Strictness::ALL } else { Strictness::default() };
    let mut reader = Reader {
        files,
        config_id: request.config_id,
        problems,
        lines: Lines::default(),
        definitions: Definitions::default(),
        collecting: None,
        frames: Vec::new(),
        nesting: Nesting::default(),
        repeated: Repeated::default(),
        before,
        virtual_server: None,
        strictness,
        inputs: 0,
        references: 0,
        bytes: 0,
        given_up: false,
        told: HashSet::new(),
    };
    reader.main(request.file);
    reader.lines
}

struct Reader<'r> {
    files: &'r dyn Files,
    config_id: &'r str,
    problems: &'r mut Problems,
    lines: Lines,
    definitions: Definitions,
    /// The name and the lines so far of a multi-line definition that is still being read.
    collecting: Option<(String, Vec<Rc<str>>)>,
    /// The stack of line sources. The last one provides the next line.
    frames: Vec<Frame>,
    nesting: Nesting,
    repeated: Repeated,
    before: KnownBlocks<'r>,
    /// The `virtual_server` block that is being read, if it can be fingerprinted.
    virtual_server: Option<Begun>,
    strictness: Strictness,
    /// Number of lines read so far.
    inputs: u32,
    /// Number of substitutions so far.
    references: u32,
    /// Total size of the files read and the lines substituted so far.
    bytes: u64,
    /// A limit was exceeded, so reading has stopped.
    given_up: bool,
    /// The lookalike characters that have already been reported.
    told: HashSet<char>,
}

/// A source of input lines.
enum Frame {
    File(OpenFile),
    /// The remaining lines of a multi-line value, with the position of the reference.
    Value {
        lines: VecDeque<Rc<str>>,
        origin: Origin,
        from: u32,
    },
    /// A `~SEQ` or `~LST` loop with the text that it repeats.
    Loop {
        rounds: Loop,
        input: Input,
    },
}

struct OpenFile {
    /// Index of the file in [`Lines`].
    index: u16,
    path: Arc<Path>,
    directory: PathBuf,
    /// The directory as text, for `$_PWD`.
    directory_text: Rc<str>,
    text: Text,
    /// Byte offset of the next line in `text`.
    position: usize,
    number: u32,
    /// The include strictness to restore at the end of this file.
    outer_strictness: Strictness,
}

/// A line that is being preprocessed.
#[derive(Clone)]
struct Input {
    text: Text,
    origin: Origin,
    /// Offset of the first byte in the physical line. If `copied` is set, the other bytes follow it there.
    from: u32,
    copied: bool,
}

impl Input {
    fn skip(mut self, bytes: usize) -> Self {
        if bytes > 0 {
            self.from += if self.copied { offset(bytes) } else { 0 };
            self.text = self.text.slice(bytes..self.text.len());
        }
        self
    }

    /// Returns the source map segment of a line without substitutions.
    fn segment(&self) -> Segment {
        Segment { at: 0, from: self.from, copied: self.copied }
    }
}

impl Reader<'_> {
    fn main(&mut self, file: &Path) {
        let name = file.to_string_lossy();
        let wildcard = name.contains(['*', '?', '[']) && !self.files.exists(file);
        let paths = if wildcard {
            let found = pattern::find(&name, Path::new(""), self.files).unwrap_or_default();
            let paths: Result<Vec<Vec<PathBuf>>, _> = found.into_iter().map(|found| found.paths).collect();
            match paths {
                Ok(paths) => paths.concat(),
                Err(why) => return self.about_file(file, Fault::NoMainFile { why: why.to_string() }),
            }
        } else {
            vec![file.to_owned()]
        };
        if paths.is_empty() {
            self.about_file(file, Fault::NoMainFile { why: "no file matches".into() });
        }
        if paths.len() > 1 {
            self.about_file(file, Fault::SeveralMainFiles { count: paths.len() });
        }
        for path in paths {
            let opened = match self.open(&path) {
                // A pattern may also match the scripts that are kept beside the configuration.
                Err(Unreadable::Executable) if !wildcard => self.open_executable(&path),
                opened => opened,
            };
            match opened {
                Ok(()) => self.run(),
                Err(why) => self.about_file(&path, Fault::NoMainFile { why: why.to_string() }),
            }
            if self.given_up {
                return;
            }
        }
        self.finish_definition();
    }

    fn run(&mut self) {
        loop {
            self.plain_lines();
            self.end_virtual_server();
            let virtual_server = self.next_virtual_server();
            let Some(input) = self.next_input() else { return };
            self.inputs += 1;
            if self.inputs > MAX_LINES {
                return self.give_up(&input, Fault::TooManyLines { most: MAX_LINES });
            }
            self.input(input);
            if let Some(begun) = virtual_server {
                self.begin_virtual_server(begun);
            }
        }
    }

    /// Returns the next line of the innermost source, popping exhausted sources.
    fn next_input(&mut self) -> Option<Input> {
        loop {
            let next = match self.frames.last_mut()? {
                Frame::File(file) => file.next_line(),
                Frame::Value { lines, origin, from } => lines.pop_front().map(|line| Input {
                    text: String::from(&*line).into(),
                    origin: *origin,
                    from: *from,
                    copied: false,
                }),
                Frame::Loop { rounds, input } => rounds.next().map(|values| {
                    for (name, value) in values {
                        self.definitions.set(&name, vec![value.into()]);
                    }
                    input.clone()
                }),
            };
            if next.is_some() {
                return next;
            }
            if let Some(Frame::File(file)) = self.frames.pop() {
                self.strictness = file.outer_strictness;
            }
        }
    }

    /// Applies all preprocessing steps to one line, in the same order as keepalived.
    fn input(&mut self, input: Input) {
        let most = KEEPALIVED_MAX_LINE;
        if input.copied && input.from == 0 && input.text.len() > most && bytes_of(&input.text).len() > most {
            if self.without_comment(&input.text).len() > MAX_LINE_BYTES {
                return self.give_up(&input, Fault::LineTooLong { most: MAX_LINE_BYTES });
            }
            self.report(&input, Fault::LongEnd { most });
        }
        if input.text.contains('\0') {
            return self.report(&input, Fault::NulByte);
        }
        let escaped_start = input.text.trim_start_matches(is_blank).starts_with(['\\']);
        let mut input = input;
        let stripped = self.without_comment(&input.text);
        // keepalived uses such lines as internal markers and crashes on them. Treat them as ordinary words.
        if !(escaped_start && stripped.is_empty()) {
            input.text = stripped;
        }
        if self.continues_definition(&input.text) {
            return self.quotes(&input);
        }
        let whole = input.clone();
        let Some(input) = self.conditional(input) else { return self.quotes(&whole) };
        if input.text.is_empty() || self.defines(&input.text) {
            return self.quotes(&whole);
        }
        match sequence::parse(&input.text, &self.definitions) {
            None => self.substitute(input),
            Some(Err(bad @ sequence::Bad::TooManyRounds)) => {
                self.give_up(&input, Fault::Endless { why: bad.to_string() });
            }
            Some(Err(bad)) => self.report(&input, Fault::BadLoop { why: bad.to_string() }),
            Some(Ok((rounds, start))) => {
                let input = input.skip(start);
                self.push(Frame::Loop { rounds, input: input.clone() }, &input);
            }
        }
    }

    /// Evaluates and strips the line's condition, which may come from a definition. Returns `None` if the
    /// condition is false.
    fn conditional(&mut self, input: Input) -> Option<Input> {
        let named = if input.text.trim_start_matches(is_blank).starts_with('$') {
            let directory = self.directory_text();
            let builtins = Surroundings { directory: &directory, config_id: self.config_id };
            self.definitions.condition(&input.text, &builtins)
        } else {
            None
        };
        let Some(named) = named else {
            return match condition::judge(&input.text, self.config_id) {
                Judged::Kept(start) => Some(input.skip(start)),
                Judged::Dropped => None,
            };
        };
        if !named.further.is_empty() {
            let (origin, from) = (input.origin, input.from);
            self.push(Frame::Value { lines: named.further.into(), origin, from }, &input);
        }
        let length = named.text.len();
        let line = named.text + input.text.get(named.end..).unwrap_or_default();
        match condition::judge(&line, self.config_id) {
            Judged::Dropped => None,
            Judged::Kept(start) if start >= length => Some(input.skip(named.end + start - length)),
            Judged::Kept(start) => {
                let text = line.get(start..).unwrap_or_default().to_owned().into();
                Some(Input { text, copied: false, ..input })
            }
        }
    }

    /// Checks a skipped line for an unclosed quote, as keepalived does.
    fn quotes(&mut self, input: &Input) {
        let physical = input.copied && input.from == 0;
        if let Some(at) = comment::open_quote(&input.text).filter(|_| physical) {
            self.problems.add(self.lines.next(), Fault::UnclosedQuote);
            self.lines.push_nothing(input.origin, offset(at));
        }
    }

    fn without_comment(&self, line: &Text) -> Text {
        match comment::strip(line, self.nesting.in_global_defs()) {
            std::borrow::Cow::Borrowed(text) => line.slice(0..text.len()),
            std::borrow::Cow::Owned(text) => text.into(),
        }
    }

    /// Appends the line to a pending multi-line definition. Returns whether there was one.
    fn continues_definition(&mut self, line: &str) -> bool {
        let Some((_, lines)) = &mut self.collecting else { return false };
        if line.is_empty() {
            self.finish_definition();
            return true;
        }
        match line.strip_suffix('\\') {
            Some(part) => lines.push(part.into()),
            None => {
                lines.push(line.into());
                self.finish_definition();
            }
        }
        true
    }

    fn finish_definition(&mut self) {
        if let Some((name, lines)) = self.collecting.take() {
            self.definitions.set(&name, lines);
        }
    }

    fn defines(&mut self, line: &str) -> bool {
        let Some((name, value)) = definition::definition(line) else { return false };
        match value.strip_suffix('\\') {
            Some("") => self.collecting = Some((name.to_owned(), Vec::new())),
            Some(part) => self.collecting = Some((name.to_owned(), vec![part.into()])),
            None => self.definitions.set(name, vec![value.into()]),
        }
        true
    }

    fn substitute(&mut self, input: Input) {
        if !input.text.contains('$') {
            return self.finished(input, None);
        }
        let directory = self.directory_text();
        let builtins = Surroundings { directory: &directory, config_id: self.config_id };
        let done = self.definitions.substitute(&input.text, input.from, &builtins);
        self.references = self.references.saturating_add(done.steps);
        if self.references > MAX_REFERENCES {
            return self.give_up(&input, Fault::TooManyReferences { most: MAX_REFERENCES });
        }
        self.bytes += done.text.len() as u64 + LINE_OVERHEAD;
        if self.bytes > MAX_BYTES {
            return self.give_up(&input, Fault::TooMuchText { most: MAX_BYTES });
        }
        for (_, trouble) in &done.trouble {
            let why = trouble.to_string();
            match trouble {
                definition::Trouble::TooLong => return self.give_up(&input, Fault::Endless { why }),
                definition::Trouble::Endless(_) => {
                    return self.report(&input, Fault::EndlessDefinition { why });
                }
                definition::Trouble::Parameters(..) => self.report(&input, Fault::Substitution { why }),
            }
        }
        let segments = if input.copied { done.segments } else { vec![input.segment()] };
        let text = comment::strip(&done.text, self.nesting.in_global_defs()).into_owned();
        if !done.further.is_empty() {
            let (origin, from) = (input.origin, input.from);
            self.push(Frame::Value { lines: done.further.into(), origin, from }, &input);
        }
        self.finished(Input { text: text.into(), ..input }, Some(segments.into()));
    }

    /// Processes an include, or emits the line for the parser. `segments` is its source map if it was
    /// substituted.
    fn finished(&mut self, input: Input, segments: Option<Box<[Segment]>>) {
        if input.text.is_empty() {
            return;
        }
        if let Some((strictness, pattern)) =
            include::parse(input.text.trim_start_matches(is_blank), self.strictness)
        {
            let (place, pattern) = (self.lines.next(), pattern.to_owned());
            self.lines.push_nothing(input.origin, input.from);
            self.virtual_server = None;
            return self.include(place, strictness, &pattern);
        }
        match self.nesting.read(&input.text, self.strictness) {
            Some(Ruling::Includes(strictness)) => self.strictness = strictness,
            Some(Ruling::Seed(seed)) => self.definitions.seed(seed),
            None => {}
        }
        match segments {
            Some(segments) => self.lines.push_substituted(input.text, input.origin, segments),
            None => {
                let run = input.segment();
                self.lines.push(input.text, input.origin, run);
            }
        }
    }

    fn directory(&self) -> &Path {
        self.file().map_or(Path::new(""), |file| &file.directory)
    }

    /// Returns the file that is currently being read.
    fn file(&self) -> Option<&OpenFile> {
        self.frames.iter().rev().find_map(|frame| match frame {
            Frame::File(file) => Some(file),
            Frame::Value { .. } | Frame::Loop { .. } => None,
        })
    }

    /// Returns the directory of the current file, for `$_PWD`.
    fn directory_text(&self) -> Rc<str> {
        self.file().map_or_else(|| "".into(), |file| Rc::clone(&file.directory_text))
    }

    fn push(&mut self, frame: Frame, input: &Input) {
        if self.frames.len() >= MAX_FRAMES {
            return self.give_up(input, Fault::NestedTooDeep { most: MAX_FRAMES });
        }
        self.frames.push(frame);
    }

    /// Reports a problem that makes the configuration incomplete, and stops reading.
    fn give_up(&mut self, input: &Input, fault: Fault) {
        self.report(input, fault);
        self.stop();
    }

    fn stop(&mut self) {
        self.frames.clear();
        self.given_up = true;
    }

    /// Reports a problem with a line that is not passed to the parser.
    fn report(&mut self, input: &Input, fault: Fault) {
        self.problems.add(self.lines.next(), fault);
        self.lines.push_nothing(input.origin, input.from);
    }

    fn about_file(&mut self, path: &Path, fault: Fault) {
        let place = self.lines.whole_file(path);
        self.problems.add(place, fault);
    }
}

impl OpenFile {
    fn next_line(&mut self) -> Option<Input> {
        let rest = self.text.get(self.position..).filter(|rest| !rest.is_empty())?;
        let (start, length) = (offset(self.position), rest.find('\n').unwrap_or(rest.len()));
        let line = self.text.slice(self.position..self.position + length);
        self.position += length + 1;
        self.number = self.number.saturating_add(1);
        let origin = Origin { file: self.index, number: self.number, start };
        Some(Input { text: line, origin, from: 0, copied: true })
    }
}
