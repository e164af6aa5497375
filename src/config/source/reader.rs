//! Drives preprocessing: takes lines from files, loops and multi-line values, and applies each step to them.

use std::borrow::Cow;
use std::collections::{HashSet, VecDeque};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use vrrpd_model::units::any_bytes::{self, bytes_of};

use super::body_cache::BodyCache;
use super::definition::{Builtins, Definitions, SubstitutionError};
use super::file::{Files, Unreadable};
use super::include::Strictness;
use super::input::{Input, OpenFile};
use super::limits::{
    KEEPALIVED_MAX_LINE, LINE_OVERHEAD, MAX_BYTES, MAX_CONFIG_IDS, MAX_FRAMES, MAX_INCLUDE_DEPTH,
    MAX_LINE_BYTES, MAX_LINES, MAX_REFERENCES,
};
use super::nesting::{Directive, Nesting};
use super::sequence::Loop;
use super::virtual_server::{BlockStart, ServerBlocks};
use super::{comment, condition, definition, encoding, include, lookalike, pattern, sequence};
use crate::incremental::KnownBlocks;
use crate::problem_kind::ProblemKind;
use crate::problems::Problems;
use crate::request::Request;
use crate::text::{Lines, Origin, Position, Segment, Text, is_blank, offset};

/// Preprocesses the main file or files of `request` with their includes. Virtual servers that match a
/// fingerprint in `before` are skipped.
pub(crate) fn read(
    request: &Request<'_>,
    files: &dyn Files,
    before: KnownBlocks<'_>,
    problems: &mut Problems,
) -> Lines {
    let strictness = if request.strict_includes { Strictness::ALL } else { Strictness::default() };
    let mut reader = Reader {
        files,
        config_id: request.config_id,
        has_explicit_id: request.has_explicit_id,
        problems,
        lines: Lines::default(),
        definitions: Definitions::default(),
        collecting: None,
        frames: Vec::new(),
        nesting: Nesting::default(),
        bodies: BodyCache::default(),
        server_blocks: ServerBlocks::new(before),
        strictness,
        inputs: 0,
        references: 0,
        bytes: 0,
        aborted: false,
        reported_characters: HashSet::new(),
    };
    reader.read_main_files(request.file);
    reader.lines
}

/// The state of the preprocessor.
struct Reader<'r> {
    files: &'r dyn Files,
    config_id: &'r str,
    has_explicit_id: bool,
    problems: &'r mut Problems,
    lines: Lines,
    definitions: Definitions,
    /// The name and the lines so far of a multi-line definition that is still being read.
    collecting: Option<(String, Vec<Rc<str>>)>,
    /// The stack of open files, loops and multi-line definitions. The last one provides the next line.
    frames: Vec<Frame>,
    nesting: Nesting,
    bodies: BodyCache,
    server_blocks: ServerBlocks<'r>,
    strictness: Strictness,
    /// Number of lines read so far.
    inputs: u32,
    /// Number of substitutions so far.
    references: u32,
    /// Total size of the files read and the lines substituted so far.
    bytes: u64,
    /// Whether reading the configuration has been aborted, for example because a size limit was exceeded.
    aborted: bool,
    /// The confusable characters, such as lookalikes of ASCII ones, that have already been reported in this
    /// configuration.
    reported_characters: HashSet<char>,
}

/// A source of input lines.
enum Frame {
    File(OpenFile),
    /// The files that an `include` has matched and that are still to be read.
    Queued(VecDeque<OpenFile>),
    /// The remaining lines of a multi-line definition, with the position of the `$NAME` reference that
    /// inserted them.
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

impl Reader<'_> {
    fn read_main_files(&mut self, file: &Path) {
        let name = file.to_string_lossy();
        let wildcard = name.contains(['*', '?', '[']) && !self.files.exists(file);
        let paths = if wildcard {
            let found = pattern::find(&name, Path::new(""), None, self.files).unwrap_or_default();
            let paths: Result<Vec<Vec<PathBuf>>, _> = found.into_iter().map(|found| found.paths).collect();
            match paths {
                Ok(paths) => paths.concat(),
                Err(why) => return self.report_file(file, ProblemKind::NoMainFile { why: why.to_string() }),
            }
        } else {
            vec![file.to_owned()]
        };
        if paths.is_empty() {
            self.report_file(file, ProblemKind::NoMainFile { why: "no file matches the pattern".into() });
        }
        if paths.len() > 1 {
            self.report_file(file, ProblemKind::SeveralMainFiles { count: paths.len() });
        }
        for path in paths {
            let opened = match self.open(&path) {
                // A pattern may also match the scripts that are kept beside the configuration.
                Err(Unreadable::Executable) if !wildcard => self.open_executable(&path),
                opened => opened,
            };
            match opened {
                Ok(file) => {
                    self.frames.push(Frame::File(file));
                    self.run();
                }
                Err(why) => self.report_file(&path, ProblemKind::NoMainFile { why: why.to_string() }),
            }
            if self.aborted {
                return;
            }
        }
        self.finish_definition();
    }

    fn run(&mut self) {
        loop {
            let mut server_start = None;
            if let Some(Frame::File(file)) = self.frames.last_mut() {
                if self.collecting.is_none() {
                    let max_lines = MAX_LINES.saturating_sub(self.inputs);
                    self.inputs +=
                        self.bodies.read_plain_lines(file, &mut self.nesting, &mut self.lines, max_lines);
                }
                if self.nesting.at_root() {
                    self.server_blocks.end(file, &mut self.lines);
                    server_start =
                        BlockStart::of_next_line(file, &self.lines).filter(|_| self.collecting.is_none());
                }
            } else if self.nesting.at_root() {
                self.server_blocks.abandon();
            }
            let Some(input) = self.next_input() else { return };
            self.inputs += 1;
            if self.inputs > MAX_LINES {
                return self.abort(&input, ProblemKind::TooManyLines { most: MAX_LINES });
            }
            self.preprocess(input);
            if let (Some(start), Some(Frame::File(file))) = (server_start, self.frames.last_mut())
                && let Some(skipped) =
                    self.server_blocks.begin(start, file, &mut self.lines, MAX_LINES - self.inputs)
            {
                self.inputs += skipped;
                self.nesting.brace(false);
            }
        }
    }

    /// Returns the next line of the innermost file, loop or multi-line definition, and closes those that have
    /// ended.
    fn next_input(&mut self) -> Option<Input> {
        loop {
            let next = match self.frames.last_mut()? {
                Frame::File(file) => file.next_line(),
                Frame::Queued(files) => match files.pop_front() {
                    Some(file) => {
                        self.frames.push(Frame::File(file));
                        continue;
                    }
                    None => None,
                },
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
    fn preprocess(&mut self, mut input: Input) {
        let most = KEEPALIVED_MAX_LINE;
        if input.copied && input.from == 0 && input.text.len() > most && bytes_of(&input.text).len() > most {
            if self.without_comment(&input.text).len() > MAX_LINE_BYTES {
                return self.abort(&input, ProblemKind::LineTooLong { most: MAX_LINE_BYTES });
            }
            self.report(&input, ProblemKind::LongEnd { most });
        }
        if input.text.contains('\0') {
            return self.report(&input, ProblemKind::NulByte);
        }
        let escaped_start = input.text.trim_start_matches(is_blank).starts_with(['\\']);
        let stripped = self.without_comment(&input.text);
        // keepalived uses such lines as internal markers and crashes on them. Treat them as ordinary words.
        if !(escaped_start && stripped.is_empty()) {
            input.text = stripped;
        }
        if self.continues_definition(&input.text) {
            return self.check_quotes(&input);
        }
        let whole = input.clone();
        let Some(input) = self.apply_condition(input) else { return self.check_quotes(&whole) };
        if input.text.is_empty() || self.try_define(&input.text) {
            return self.check_quotes(&whole);
        }
        match sequence::parse(&input.text, &self.definitions) {
            None => self.substitute(input),
            Some(Err(bad @ sequence::LoopError::TooManyRounds)) => {
                self.abort(&input, ProblemKind::Endless { why: bad.to_string() });
            }
            Some(Err(bad)) => self.report(&input, ProblemKind::BadLoop { why: bad.to_string() }),
            Some(Ok((rounds, start))) => {
                let input = input.skip(start);
                self.push(Frame::Loop { rounds, input: input.clone() }, &input);
            }
        }
    }

    /// Evaluates and strips the line's `@ID` condition, which may come from a `$NAME` definition. Returns
    /// `None` if the condition does not match.
    fn apply_condition(&mut self, input: Input) -> Option<Input> {
        let named = if input.text.trim_start_matches(is_blank).starts_with('$') {
            let directory = self.directory_text();
            let builtins = self.builtins(&directory);
            self.definitions.condition(&input.text, &builtins)
        } else {
            None
        };
        let Some(named) = named else {
            return self.evaluate_condition(&input.text).map(|start| input.skip(start));
        };
        if !named.further.is_empty() {
            let (origin, from) = (input.origin, input.from);
            self.push(Frame::Value { lines: named.further.into(), origin, from }, &input);
        }
        let length = named.text.len();
        let line = named.text + input.text.get(named.end..).unwrap_or_default();
        let start = self.evaluate_condition(&line)?;
        if start >= length {
            return Some(input.skip(named.end + start - length));
        }
        let text = line.get(start..).unwrap_or_default().to_owned().into();
        Some(Input { text, copied: false, ..input })
    }

    fn builtins<'d>(&'d self, directory: &'d str) -> Builtins<'d> {
        Builtins { directory, config_id: self.config_id, has_explicit_id: self.has_explicit_id }
    }

    /// Calls [`condition::evaluate`], and records the node that the condition names.
    fn evaluate_condition(&mut self, line: &str) -> Option<usize> {
        if let Some(id) = condition::named_node(line)
            && self.lines.config_ids().len() <= MAX_CONFIG_IDS
        {
            self.lines.note_config_id(id);
        }
        condition::evaluate(line, self.config_id, self.has_explicit_id)
    }

    /// Reports an unclosed quote in a configuration line that the preprocessor skips, because keepalived does too.
    fn check_quotes(&mut self, input: &Input) {
        let physical = input.copied && input.from == 0;
        if let Some(at) = comment::open_quote(&input.text).filter(|_| physical) {
            self.problems.add(self.lines.next(), ProblemKind::UnclosedQuote);
            self.lines.push_hidden(input.origin, offset(at));
        }
    }

    fn without_comment(&self, line: &Text) -> Text {
        match comment::strip(line, self.nesting.in_global_defs()) {
            Cow::Borrowed(text) => line.slice(0..text.len()),
            Cow::Owned(text) => text.into(),
        }
    }

    /// Appends the line to a pending multi-line definition. Returns whether there was one.
    fn continues_definition(&mut self, line: &str) -> bool {
        let Some((_, lines)) = &mut self.collecting else { return false };
        match line.strip_suffix('\\') {
            Some(part) => lines.push(part.into()),
            None if line.is_empty() => self.finish_definition(),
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

    fn try_define(&mut self, line: &str) -> bool {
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
            return self.emit(input, None);
        }
        let directory = self.directory_text();
        let builtins = self.builtins(&directory);
        let done = self.definitions.substitute(&input.text, input.from, &builtins);
        self.references = self.references.saturating_add(done.steps);
        if self.references > MAX_REFERENCES {
            return self.abort(&input, ProblemKind::TooManyReferences { most: MAX_REFERENCES });
        }
        self.bytes += done.text.len() as u64 + LINE_OVERHEAD;
        if self.bytes > MAX_BYTES {
            return self.abort(&input, ProblemKind::TooMuchText { most: MAX_BYTES });
        }
        for error in &done.errors {
            let why = error.to_string();
            match error {
                SubstitutionError::TooLong => {
                    return self.abort(&input, ProblemKind::Endless { why });
                }
                SubstitutionError::Endless(_) => {
                    return self.report(&input, ProblemKind::EndlessDefinition { why });
                }
                SubstitutionError::Parameters(..) => self.report(&input, ProblemKind::Substitution { why }),
            }
        }
        let segments = if input.copied { done.segments } else { vec![input.segment()] };
        let text = comment::strip(&done.text, self.nesting.in_global_defs()).into_owned();
        if !done.further.is_empty() {
            let (origin, from) = (input.origin, input.from);
            self.push(Frame::Value { lines: done.further.into(), origin, from }, &input);
        }
        self.emit(Input { text: text.into(), ..input }, Some(segments.into()));
    }

    /// Processes an include, or emits the line for the parser. `segments` is the line's source map if it had
    /// `$NAME` substitutions.
    fn emit(&mut self, input: Input, segments: Option<Box<[Segment]>>) {
        if input.text.is_empty() {
            return;
        }
        if let Some((strictness, pattern)) =
            include::parse(input.text.trim_start_matches(is_blank), self.strictness)
        {
            let (position, pattern) = (self.lines.next(), pattern.to_owned());
            self.lines.push_hidden(input.origin, input.from);
            self.server_blocks.abandon();
            // `$_PWD` has expanded to a directory of this host, which must not be moved below another root.
            let uses_pwd = segments.is_some() && Path::new(&pattern).starts_with(&*self.directory_text());
            let root = if uses_pwd { None } else { self.files.root() };
            return self.include(position, strictness, &pattern, root);
        }
        match self.nesting.read(&input.text, self.strictness) {
            Some(Directive::Includes(strictness)) => self.strictness = strictness,
            Some(Directive::Seed(seed)) => self.definitions.seed(seed),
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

    /// Returns the file that is currently being read.
    fn file(&self) -> Option<&OpenFile> {
        self.include_chain().next()
    }

    /// Iterates over the current file and those that include it.
    fn include_chain(&self) -> impl Iterator<Item = &OpenFile> {
        self.frames.iter().rev().filter_map(|frame| match frame {
            Frame::File(file) => Some(file),
            Frame::Queued(_) | Frame::Value { .. } | Frame::Loop { .. } => None,
        })
    }

    /// Returns the directory of the current file, for `$_PWD`.
    fn directory_text(&self) -> Rc<str> {
        self.file().map_or_else(|| "".into(), |file| Rc::clone(&file.directory_text))
    }

    fn push(&mut self, frame: Frame, input: &Input) {
        if self.frames.len() >= MAX_FRAMES {
            return self.abort(input, ProblemKind::NestedTooDeep { most: MAX_FRAMES });
        }
        self.frames.push(frame);
    }

    /// Reports a problem that makes the configuration incomplete, and stops reading.
    fn abort(&mut self, input: &Input, problem: ProblemKind) {
        self.report(input, problem);
        self.stop();
    }

    fn stop(&mut self) {
        self.frames.clear();
        self.aborted = true;
    }

    /// Reports a problem with a line that is not passed to the parser.
    fn report(&mut self, input: &Input, problem: ProblemKind) {
        self.problems.add(self.lines.next(), problem);
        self.lines.push_hidden(input.origin, input.from);
    }

    fn report_file(&mut self, path: &Path, problem: ProblemKind) {
        let position = self.lines.whole_file(path);
        self.problems.add(position, problem);
    }

    /// Queues the files that an include names, so that they are read before the next line.
    fn include(&mut self, position: Position, strictness: Strictness, pattern: &str, root: Option<&Path>) {
        if self.include_chain().count() >= MAX_INCLUDE_DEPTH {
            return self.abort_include(position, ProblemKind::IncludeTooDeep { most: MAX_INCLUDE_DEPTH });
        }
        let directory = self.file().and_then(|file| file.path.parent()).unwrap_or(Path::new(""));
        let Some(alternatives) = pattern::find(pattern, directory, root, self.files) else {
            let problem = ProblemKind::TooManyAlternatives { most: pattern::MAX_ALTERNATIVES };
            return self.abort_include(position, problem);
        };
        let several = alternatives.len() > 1;
        let mut opened = VecDeque::new();
        for found in &alternatives {
            let paths = match &found.paths {
                Ok(paths) => paths,
                Err(why) => {
                    let (path, why) = (found.pattern.clone(), why.to_string());
                    return self.abort_include(position, ProblemKind::IncludeLost { path, why });
                }
            };
            let strict = if several { strictness.brace } else { strictness.wildcard };
            if paths.is_empty() {
                let pattern = found.pattern.clone();
                self.problems.add(position, ProblemKind::IncludeWithoutMatch { pattern, strict });
            }
            for path in paths {
                if self.is_open(path) {
                    let path = path.display().to_string();
                    self.problems.add(position, ProblemKind::IncludeLoop { path });
                    continue;
                }
                match self.open(path) {
                    Ok(file) => opened.push_back(file),
                    Err(why) => {
                        let strict = match why {
                            Unreadable::Missing if several => strictness.brace,
                            Unreadable::Missing => strictness.matched,
                            _ => strictness.read,
                        };
                        let (path, lost, why) =
                            (path.display().to_string(), why.loses_text(), why.to_string());
                        if lost && !strict {
                            return self.abort_include(position, ProblemKind::IncludeLost { path, why });
                        }
                        self.problems.add(position, ProblemKind::IncludeUnread { path, why, strict });
                    }
                }
            }
        }
        if let Some(first) = opened.pop_front() {
            self.frames.extend([Frame::Queued(opened), Frame::File(first)]);
        }
    }

    /// Reports why an `include` cannot be processed, and stops reading the configuration.
    fn abort_include(&mut self, position: Position, problem: ProblemKind) {
        self.problems.add(position, problem);
        self.stop();
    }

    fn open(&mut self, path: &Path) -> Result<OpenFile, Unreadable> {
        let bytes = self.files.read(path, MAX_BYTES.saturating_sub(self.bytes))?;
        self.decode_file(path, bytes)
    }

    /// Like [`Self::open`], for a main configuration file that has an execute bit, such as the temporary copy
    /// that Ansible validates.
    fn open_executable(&mut self, path: &Path) -> Result<OpenFile, Unreadable> {
        let bytes = self.files.read_executable(path, MAX_BYTES.saturating_sub(self.bytes))?;
        self.report_file(path, ProblemKind::ExecutableMainFile);
        self.decode_file(path, bytes)
    }

    fn decode_file(&mut self, path: &Path, bytes: Vec<u8>) -> Result<OpenFile, Unreadable> {
        self.bytes += bytes.len() as u64;
        let decoded = encoding::decode(bytes);
        let (text, lookalikes) = lookalike::replace(decoded.text);
        let text = Text::from(text);
        let path: Arc<Path> = path.into();
        let index = self.lines.file(Arc::clone(&path), text.clone());
        let index = index.ok_or(Unreadable::TooMany(usize::from(u16::MAX)))?;
        let lone = decoded.lone_return.map(|at| (at, '\r', ProblemKind::LoneReturn));
        let odd = lookalikes
            .into_iter()
            .map(|found| (found.at, found.character, ProblemKind::Lookalike { what: found.what }));
        for (at, character, problem) in lone.into_iter().chain(odd) {
            if self.reported_characters.insert(character) {
                self.report_byte(index, &text, at, problem);
            }
        }
        // `$_PWD` is absolute even if the file was named by a relative path, as in keepalived.
        let absolute = std::path::absolute(&path).unwrap_or_else(|_| path.to_path_buf());
        let absolute_directory = absolute.parent().or(path.parent()).unwrap_or(Path::new(""));
        Ok(OpenFile {
            index,
            directory_text: any_bytes::text_of(absolute_directory.as_os_str().as_bytes().to_vec()).into(),
            path,
            text,
            position: 0,
            number: 0,
            outer_strictness: self.strictness,
        })
    }

    /// Reports a problem at a byte offset of a file whose lines have not been read yet.
    fn report_byte(&mut self, file: u16, text: &str, at: usize, problem: ProblemKind) {
        let before = text.get(..at).unwrap_or_default();
        let start = before.rfind('\n').map_or(0, |newline| newline + 1);
        let number = offset(before.bytes().filter(|byte| *byte == b'\n').count()) + 1;
        self.problems.add(self.lines.next(), problem);
        self.lines.push_hidden(Origin { file, number, start: offset(start) }, offset(at - start));
    }

    /// Whether the file is already being read, so that including it would recurse.
    fn is_open(&self, path: &Path) -> bool {
        self.include_chain().any(|file| *file.path == *path)
    }
}
