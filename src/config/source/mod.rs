//! The file layer: from files to logical lines.
//!
//! In: the main file's name. Out: [`Lines`] without comments, conditions, definitions and includes, each byte with
//! the place it came from.
//! Never here: what a keyword means, but for `include_check`, which changes how the lines after it are read.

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
use super::problem::Problems;
use super::request::Request;
use super::text::{Lines, Origin, Segment, Text, is_blank, offset};
use super::unchanged::Before;

// A file that meets one of these limits was not read whole, so it cannot be used: what stands behind the limit would
// lose its addresses.

/// Longest line in bytes, without its newline, its comment and blanks at its end, also after substitution.
const LONGEST: usize = 16_384;
/// Longest physical line of keepalived, which loses the beginning of a longer one and serves all the same.
pub(crate) const LONGEST_OF_KEEPALIVED: usize = 1022;
/// Includes inside includes.
const DEEPEST: usize = 64;
/// Includes, loops and multi-line values that wait for each other.
const MOST_FRAMES: usize = 256;
/// All lines together, after includes and loops, those that only define something too.
///
/// A fuzzer finds what takes longest, and must not wait for it.
const MOST_LINES: u32 = if cfg!(fuzzing) { 1_000 } else { 4_000_000 };
/// References to definitions on all lines together: one line may take a thousand, and a loop has a million lines.
const MOST_REFERENCES: u32 = if cfg!(fuzzing) { 20_000 } else { 3_000_000 };
/// All files together, each as often as it is read, and what definitions make of their lines: an include in a loop must
/// not fill the memory, nor a definition that names others twice.
const MOST_BYTES: u64 = 256 << 20;
/// What the memory holds of a line besides its text.
const LINE_COST: u64 = 128;

/// Reads the main file or files of `request` and all that they include, but for what is as it was `before`.
pub(super) fn read(
    request: &Request<'_>,
    files: &dyn Files,
    before: Before<'_>,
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
    /// A definition whose last line ended in `\`.
    collecting: Option<(String, Vec<Rc<str>>)>,
    /// Where the next line comes from: the last of them.
    frames: Vec<Frame>,
    nesting: Nesting,
    repeated: Repeated,
    before: Before<'r>,
    /// The one that is open.
    virtual_server: Option<Begun>,
    strictness: Strictness,
    /// Lines taken so far.
    inputs: u32,
    /// References to definitions so far.
    references: u32,
    /// Bytes of the files read and of the lines made so far.
    bytes: u64,
    /// A limit was met: nothing more is read.
    given_up: bool,
    /// Characters of which it was said what they are.
    told: HashSet<char>,
}

/// Something that gives lines.
enum Frame {
    File(OpenFile),
    /// Further lines of a multi-line value, with the place of their use.
    Value {
        lines: VecDeque<Rc<str>>,
        origin: Origin,
        from: u32,
    },
    /// The rest of a line after `~SEQ` or `~LST`.
    Loop {
        rounds: Loop,
        input: Input,
    },
}

struct OpenFile {
    /// Its index in [`Lines`].
    index: u16,
    path: Arc<Path>,
    folder: PathBuf,
    /// The same for `$_PWD`.
    folder_text: Rc<str>,
    text: Text,
    /// Bytes of `text` that were read.
    position: usize,
    number: u32,
    /// Holds again when the file ends.
    outer_strictness: Strictness,
}

/// A line on its way through the steps.
#[derive(Clone)]
struct Input {
    text: Text,
    origin: Origin,
    /// Where its first byte came from, and whether the others follow it.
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

    /// The only run of a line without substitution.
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
            if self.inputs > MOST_LINES {
                return self.give_up(&input, Fault::TooManyLines { most: MOST_LINES });
            }
            self.input(input);
            virtual_server.into_iter().for_each(|begun| self.begin_virtual_server(begun));
        }
    }

    /// The next line of the innermost frame; ends frames that have none left.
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

    /// All steps of one line, in keepalived's order.
    fn input(&mut self, input: Input) {
        let most = LONGEST_OF_KEEPALIVED;
        if input.copied && input.from == 0 && input.text.len() > most && bytes_of(&input.text).len() > most {
            if self.without_comment(&input.text).len() > LONGEST {
                return self.give_up(&input, Fault::LineTooLong { most: LONGEST });
            }
            self.report(&input, Fault::LongEnd { most });
        }
        if input.text.contains('\0') {
            return self.report(&input, Fault::NulByte);
        }
        let escaped_start = input.text.trim_start_matches(is_blank).starts_with(['\\']);
        let mut input = input;
        let stripped = self.without_comment(&input.text);
        // keepalived uses such lines as its own marks and crashes; here they are words like any other.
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

    /// A line without its condition, which may stand in a definition; `None` when it is not for this configuration.
    fn conditional(&mut self, input: Input) -> Option<Input> {
        let named = if input.text.trim_start_matches(is_blank).starts_with('$') {
            let folder = self.folder_text();
            let around = Surroundings { folder: &folder, config_id: self.config_id };
            self.definitions.condition(&input.text, &around)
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

    /// A line that goes no further is looked at for its quotes all the same, as in keepalived.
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

    /// Whether the line went into a multi-line definition.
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
        let folder = self.folder_text();
        let around = Surroundings { folder: &folder, config_id: self.config_id };
        let done = self.definitions.substitute(&input.text, input.from, &around);
        self.references = self.references.saturating_add(done.steps);
        if self.references > MOST_REFERENCES {
            return self.give_up(&input, Fault::TooManyReferences { most: MOST_REFERENCES });
        }
        self.bytes += done.text.len() as u64 + LINE_COST;
        if self.bytes > MOST_BYTES {
            return self.give_up(&input, Fault::TooMuchText { most: MOST_BYTES });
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

    /// An include, or a line for the tree; with its segments when it was substituted.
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

    fn folder(&self) -> &Path {
        self.file().map_or(Path::new(""), |file| &file.folder)
    }

    /// The file that is read.
    fn file(&self) -> Option<&OpenFile> {
        self.frames.iter().rev().find_map(|frame| match frame {
            Frame::File(file) => Some(file),
            Frame::Value { .. } | Frame::Loop { .. } => None,
        })
    }

    /// The folder of the file that is read, for `$_PWD`.
    fn folder_text(&self) -> Rc<str> {
        self.file().map_or_else(|| "".into(), |file| Rc::clone(&file.folder_text))
    }

    fn push(&mut self, frame: Frame, input: &Input) {
        if self.frames.len() >= MOST_FRAMES {
            return self.give_up(input, Fault::NestedTooDeep { most: MOST_FRAMES });
        }
        self.frames.push(frame);
    }

    /// Reads nothing more: what follows is not known, and what was read is not the configuration.
    fn give_up(&mut self, input: &Input, fault: Fault) {
        self.report(input, fault);
        self.stop();
    }

    fn stop(&mut self) {
        self.frames.clear();
        self.given_up = true;
    }

    /// Reports about a line that goes no further.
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
