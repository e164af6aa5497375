//! Opens the main file and included files.

use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;

use vrrpd_model::units::any_bytes;

use super::include::Strictness;
use super::{
    Frame, MAX_BYTES, MAX_INCLUDE_DEPTH, OpenFile, Reader, Unreadable, encoding, lookalike, pattern,
};
use crate::fault::Fault;
use crate::text::{Origin, Position, Text, offset};

impl Reader<'_> {
    /// Queues the files that an include names, so that they are read before the next line.
    pub(super) fn include(&mut self, place: Position, strictness: Strictness, pattern: &str) {
        let depth = self.frames.iter().filter(|frame| matches!(frame, Frame::File(_))).count();
        if depth >= MAX_INCLUDE_DEPTH {
            return self.lose(place, Fault::IncludeTooDeep { most: MAX_INCLUDE_DEPTH });
        }
        let directory = self.directory().to_owned();
        let Some(alternatives) = pattern::find(pattern, &directory, self.files) else {
            return self.lose(place, Fault::TooManyAlternatives { most: pattern::MOST });
        };
        let several = alternatives.len() > 1;
        let mut opened = Vec::new();
        for found in &alternatives {
            let paths = match &found.paths {
                Ok(paths) => paths,
                Err(why) => {
                    let (path, why) = (found.pattern.clone(), why.to_string());
                    return self.lose(place, Fault::IncludeLost { path, why });
                }
            };
            if paths.is_empty() {
                let strict = if several { strictness.brace } else { strictness.wildcard };
                if strict || (several && !found.wildcard) {
                    let pattern = found.pattern.clone();
                    self.problems.add(place, Fault::IncludeWithoutMatch { pattern, strict });
                }
            }
            for path in paths {
                if self.is_open(path) {
                    let path = path.display().to_string();
                    self.problems.add(place, Fault::IncludeLoop { path });
                } else if let Err(why) = self.open(path) {
                    let strict = match why {
                        Unreadable::Missing if several => strictness.brace,
                        Unreadable::Missing => strictness.matched,
                        _ => strictness.read,
                    };
                    let (path, lost, why) = (path.display().to_string(), why.loses_text(), why.to_string());
                    if lost && !strict {
                        return self.lose(place, Fault::IncludeLost { path, why });
                    }
                    self.problems.add(place, Fault::IncludeUnread { path, why, strict });
                } else {
                    opened.extend(self.frames.pop());
                }
            }
        }
        // Frames form a stack, so push the first file last.
        self.frames.extend(opened.into_iter().rev());
    }

    /// Reports an include whose content is unavailable, and stops reading.
    fn lose(&mut self, place: Position, fault: Fault) {
        self.problems.add(place, fault);
        self.stop();
    }

    /// Opens a file and makes it the source of the next lines.
    pub(super) fn open(&mut self, path: &Path) -> Result<(), Unreadable> {
        let bytes = self.files.read(path, MAX_BYTES.saturating_sub(self.bytes))?;
        self.push_file(path, bytes)
    }

    /// Like [`Self::open`], for a main file that has an execute bit, such as the temporary copy that Ansible validates.
    pub(super) fn open_executable(&mut self, path: &Path) -> Result<(), Unreadable> {
        let bytes = self.files.read_executable(path, MAX_BYTES.saturating_sub(self.bytes))?;
        self.about_file(path, Fault::ExecutableMainFile);
        self.push_file(path, bytes)
    }

    fn push_file(&mut self, path: &Path, bytes: Vec<u8>) -> Result<(), Unreadable> {
        self.bytes += bytes.len() as u64;
        let decoded = encoding::decode(bytes);
        let (text, lookalikes) = lookalike::replace(decoded.text);
        let text = Text::from(text);
        let path: Arc<Path> = path.into();
        let index = self.lines.file(Arc::clone(&path), text.clone());
        let index = index.ok_or(Unreadable::TooMany(usize::from(u16::MAX)))?;
        let lone = decoded.lone_return.map(|at| (at, '\r', Fault::LoneReturn));
        let odd = lookalikes
            .into_iter()
            .map(|found| (found.at, found.character, Fault::Lookalike { what: found.what }));
        for (at, character, fault) in lone.into_iter().chain(odd) {
            if self.told.insert(character) {
                self.about_byte(index, &text, at, fault);
            }
        }
        let directory = path.parent().map(Path::to_owned).unwrap_or_default();
        self.frames.push(Frame::File(OpenFile {
            index,
            directory_text: any_bytes::text_of(directory.as_os_str().as_bytes().to_vec()).into(),
            directory,
            path,
            text,
            position: 0,
            number: 0,
            outer_strictness: self.strictness,
        }));
        Ok(())
    }

    /// Reports a problem at a byte offset of a file whose lines have not been read yet.
    fn about_byte(&mut self, file: u16, text: &str, at: usize, fault: Fault) {
        let before = text.get(..at).unwrap_or_default();
        let start = before.rfind('\n').map_or(0, |newline| newline + 1);
        let number = offset(before.bytes().filter(|byte| *byte == b'\n').count()) + 1;
        self.problems.add(self.lines.next(), fault);
        self.lines.push_nothing(Origin { file, number, start: offset(start) }, offset(at - start));
    }

    /// Whether the file is being read already.
    fn is_open(&self, path: &Path) -> bool {
        self.frames.iter().any(|frame| matches!(frame, Frame::File(file) if *file.path == *path))
    }
}
